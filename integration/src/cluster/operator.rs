//! The operator of this source tree, brought into a cluster as a user would bring it.

use std::{path::Path, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::{apps::v1::Deployment, coordination::v1::Lease, core::v1::Pod};
use kube::{
    Api, ResourceExt as _,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::json;

use super::Cluster;
use crate::{
    place, process,
    scene::{eventually, patiently},
    servers,
};

/// The operator's Deployment and its namespace, as `example/operator.yaml` has them.
pub const DEPLOYMENT: (&str, &str) = ("pipelineoperator", "default");

/// How many of it run as installed.
pub const REPLICAS: i32 = 2;
/// How long its pods may take to come and go; a busy machine, not a promise.
const PATIENCE: Duration = Duration::from_mins(5);

/// The manifest that installs it, in the source tree in `folder`.
///
/// # Errors
/// When the path is no text.
pub fn manifest(folder: &Path) -> Result<String> {
    let path = folder.join("example/operator.yaml").into_os_string();
    path.into_string()
        .ok()
        .context("the source tree's path is text")
}

/// Applies this tree's manifest and replaces the operator's pods: those of an earlier run may run an earlier build.
///
/// # Errors
/// When the API server refuses, or the new pods are not ready within five minutes.
pub async fn install(cluster: &Cluster) -> Result<()> {
    let (name, namespace) = DEPLOYMENT;
    let deployment = format!("deployment/{name}");
    let file = manifest(place::workspace())?;
    let kubectl = async |words: &[&str]| run(cluster, words).await;
    kubectl(&["apply", "--server-side", "--force-conflicts", "-f", &file]).await?;
    // Applying the manifest leaves the variable of an earlier run in place.
    let image = servers::stand_in()?.map_or_else(|| "-".to_owned(), |it| format!("={}", it.image));
    let variable = format!("REDIS_IMAGE{image}");
    kubectl(&["set", "env", &deployment, "-n", namespace, &variable]).await?;
    kubectl(&["rollout", "restart", &deployment, "-n", namespace]).await?;
    let status = ["rollout", "status", &deployment, "-n", namespace];
    kubectl(&[&status[..], &["--timeout=5m"]].concat()).await
}

/// Takes everything away that the manifest of the source tree in `folder` names, its definitions and all Pipelines, too.
///
/// # Errors
/// When the API server refuses.
pub async fn remove(cluster: &Cluster, folder: &Path) -> Result<()> {
    run(
        cluster,
        &["delete", "--ignore-not-found", "-f", &manifest(folder)?],
    )
    .await?;
    // Whoever is installed next would wait for its end.
    let (name, namespace) = DEPLOYMENT;
    let lease = [
        "delete",
        "--ignore-not-found",
        "lease",
        name,
        "-n",
        namespace,
    ];
    run(cluster, &lease).await
}

async fn run(cluster: &Cluster, words: &[&str]) -> Result<()> {
    process::run(cluster.kubectl().args(words)).await.map(drop)
}

/// Scales the operator and waits until exactly so many of its pods are there and ready. None is a fault:
/// the groups are on their own.
///
/// # Errors
/// When it is not installed, or its pods do not come or go.
pub async fn scale(cluster: &Cluster, replicas: i32) -> Result<()> {
    let client = cluster.client().await?;
    let (name, namespace) = DEPLOYMENT;
    let deployments: Api<Deployment> = Api::namespaced(client, namespace);
    let patch = json!({ "spec": { "replicas": replicas } });
    deployments
        .patch(name, &PatchParams::default(), &Patch::Merge(&patch))
        .await?;
    let wanted = usize::try_from(replicas)?;
    eventually(&format!("{replicas} operators run"), PATIENCE, async || {
        let status = deployments.get(name).await?.status.unwrap_or_default();
        let found = pods(cluster).await?.len();
        ensure!(found == wanted, "{found} pods");
        let ready = status.ready_replicas.unwrap_or(0);
        ensure!(
            ready == replicas && status.updated_replicas.unwrap_or(0) == replicas,
            "{status:?}"
        );
        Ok(())
    })
    .await
}

/// The operator's pods.
async fn pods(cluster: &Cluster) -> Result<Vec<Pod>> {
    let (name, namespace) = DEPLOYMENT;
    let pods: Api<Pod> = Api::namespaced(cluster.client().await?, namespace);
    let selector = ListParams::default().labels(&format!("app.kubernetes.io/name={name}"));
    Ok(pods.list(&selector).await?.items)
}

/// Waits until one of the operator's pods holds the Lease, and returns it.
///
/// # Errors
/// When none does within five minutes.
pub async fn leader(cluster: &Cluster) -> Result<Pod> {
    let (name, namespace) = DEPLOYMENT;
    let leases: Api<Lease> = Api::namespaced(cluster.client().await?, namespace);
    patiently("a running operator holds the Lease", PATIENCE, async || {
        let spec = leases.get(name).await?.spec.unwrap_or_default();
        let holder = spec.holder_identity.unwrap_or_default();
        let mut pods = pods(cluster).await?.into_iter();
        let leader = pods.find(|pod| holder.starts_with(&pod.name_any()));
        leader.with_context(|| format!("the Lease is held by {holder:?}"))
    })
    .await
}

/// Replaces operators until the leader is neither on the standby's node nor on `avoided`. Returns the leader's node.
///
/// # Errors
/// When that is still not so after five attempts.
pub async fn isolate_leader(cluster: &Cluster, avoided: &str) -> Result<String> {
    let node_of = |pod: &Pod| pod.spec.as_ref().and_then(|it| it.node_name.clone());
    scale(cluster, REPLICAS).await?;
    for _ in 0..5 {
        let leader = leader(cluster).await?;
        let node = node_of(&leader).context("the leader has no node")?;
        let all = pods(cluster).await?;
        let on_node = all.iter().filter_map(node_of).filter(|it| *it == node);
        if on_node.count() == 1 && node != avoided {
            return Ok(node);
        }
        run(cluster, &["cordon", &node]).await?;
        let replace = async {
            let name = leader.name_any();
            run(cluster, &["delete", "pod", "-n", DEPLOYMENT.1, &name]).await?;
            scale(cluster, REPLICAS).await
        };
        let replaced = replace.await;
        run(cluster, &["uncordon", &node]).await?;
        replaced?;
    }
    bail!("the leading operator still has no node of its own")
}
