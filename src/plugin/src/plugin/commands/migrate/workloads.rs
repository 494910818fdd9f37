//! Finds, stops and starts the Deployments and StatefulSets of the old pods.

use std::{collections::BTreeSet, fmt};

use anyhow::{Context as _, bail};
use k8s_openapi::api::core::v1::Pod;
use kube::{ResourceExt as _, api::DynamicObject};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{
    inventory,
    switchover::script::{Action, Change, resource},
};
use crate::plugin::cluster::{Cluster, workload};

#[derive(Clone, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub(super) struct Workload {
    /// A kind of the API group `apps`.
    pub(super) kind: String,
    pub(super) name: String,
    pub(super) replicas: i64,
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.to_lowercase(), self.name)
    }
}

/// The kind and name of the workload that runs a pod, if the command can scale it.
pub(super) fn owner(pod: &Pod) -> Option<(&str, &str)> {
    let found = workload::Workload::of(pod)?;
    let is_scalable = found.controller.api_version == "apps/v1"
        && ["Deployment", "ReplicaSet", "StatefulSet"].contains(&found.kind);
    is_scalable.then_some((found.kind, found.name))
}

pub(super) async fn read(
    cluster: &Cluster,
    kind: &str,
    name: &str,
) -> anyhow::Result<Option<DynamicObject>> {
    let found = inventory::api(cluster, &resource("apps", kind))
        .get_opt(name)
        .await;
    found.with_context(|| format!("reading the {kind} {name}"))
}

/// The workloads of these pods, with their objects. Fails if another operator would start one again.
pub(super) async fn of(
    cluster: &Cluster,
    pods: &[Pod],
) -> anyhow::Result<Vec<(Workload, DynamicObject)>> {
    let mut workloads = Vec::new();
    for (kind, name) in pods.iter().filter_map(owner).collect::<BTreeSet<_>>() {
        let found = read(cluster, kind, name).await?;
        let found = found.with_context(|| format!("the {kind} {name} is being deleted"))?;
        let workload = Workload {
            kind: kind.to_owned(),
            name: name.to_owned(),
            replicas: found.data["spec"]["replicas"].as_i64().unwrap_or(1),
        };
        if let Some(owner) = found.owner_references().first() {
            let (kind, name) = (owner.kind.to_lowercase(), &owner.name);
            bail!(
                "{workload} belongs to {kind}/{name}, whose operator would undo the move. Release it, which keeps the pods running: \
                 kubectl delete {kind} {name} --cascade=orphan"
            );
        }
        workloads.push((workload, found));
    }
    Ok(workloads)
}

/// Scales a workload. Its PVCs remain.
pub(super) fn scale(workload: &Workload, replicas: i64) -> Change {
    let mut patch = json!({ "spec": { "replicas": replicas } });
    if workload.kind == "StatefulSet" {
        patch["spec"]["persistentVolumeClaimRetentionPolicy"] = json!({ "whenScaled": "Retain" });
    }
    Change::new("apps", &workload.kind, &workload.name, Action::Patch(patch))
}

/// Scales the workloads to zero, and deletes their pods, because a StatefulSet would stop one at a time.
pub(super) fn stop(workloads: &[Workload], pods: &[Pod]) -> Vec<Change> {
    let owned = pods.iter().filter(|it| owner(it).is_some());
    let names: BTreeSet<String> = owned.map(Pod::name_any).collect();
    let deletions = names
        .iter()
        .map(|it| Change::new("", "Pod", it, Action::Delete(None)));
    let scaled = workloads.iter().map(|it| scale(it, 0));
    scaled.chain(deletions).collect()
}

/// The first workload whose pods are not all ready.
pub(super) async fn unready<'a>(
    cluster: &Cluster,
    workloads: &'a [Workload],
) -> anyhow::Result<Option<&'a Workload>> {
    for workload in workloads {
        let found = read(cluster, &workload.kind, &workload.name).await?;
        let ready = found.and_then(|it| it.data["status"]["readyReplicas"].as_i64());
        if ready.unwrap_or(0) < workload.replicas {
            return Ok(Some(workload));
        }
    }
    Ok(None)
}
