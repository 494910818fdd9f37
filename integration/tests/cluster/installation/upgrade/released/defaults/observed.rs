//! Reads what the group `demo` of either kind has, from its objects and from its servers as an application sees them.

use anyhow::{Context as _, Result};
use integration::scene::{Scene, patiently};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Secret};
use kube::{
    Api, ResourceExt as _,
    api::{DynamicObject, ListParams},
};
use pipeline_model::api::label::COMPONENT;
use serde_json::{Value, json};

use crate::bed::SETTLE;

/// Everything for which a new group has a default.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Protections {
    pub(super) password: Option<String>,
    pub(super) claims: Vec<Claim>,
    pub(super) servers: Vec<Server>,
    /// One for each shard.
    pub(super) durabilities: Vec<Value>,
}

#[derive(Debug, Eq, PartialEq)]
pub(super) struct Claim {
    name: String,
    uid: Option<String>,
    pub(super) size: Value,
}

#[derive(Debug, Eq, PartialEq)]
pub(super) struct Server {
    pod: String,
    pub(super) needs_login: bool,
    pub(super) has_aof: bool,
    /// The amount depends on the release, and on whether the agents can delay writes.
    pub(super) has_maxmemory: bool,
    pub(super) resources: Value,
}

/// A data pod or a Duke.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Process {
    pod: String,
    pub(super) uid: Option<String>,
    restarts: i32,
    /// The agent can restart a server without its container.
    run_id: Option<String>,
}

impl Protections {
    pub(super) async fn of(scene: &Scene) -> Result<Self> {
        let secrets: Api<Secret> = Api::namespaced(scene.client.clone(), &scene.namespace);
        let secret = secrets.get_opt("pipeline-demo-auth").await?;
        let password = secret.and_then(|it| it.data?.remove("password"));
        let password = password.map(|it| String::from_utf8(it.0)).transpose()?;
        let mut servers = Vec::new();
        for pod in pods(scene).await?.iter().filter(|pod| is_data(pod)) {
            servers.push(Box::pin(Server::of(scene, pod, password.as_deref())).await?);
        }
        let claims: Api<PersistentVolumeClaim> =
            Api::namespaced(scene.client.clone(), &scene.namespace);
        let claims = claims.list(&ListParams::default()).await?;
        let claims = claims.iter().map(|claim| Claim {
            name: claim.name_any(),
            uid: claim.uid(),
            size: json!(claim.spec)["resources"]["requests"]["storage"].take(),
        });
        let pipelines = pipelines(scene).await?;
        let durabilities = pipelines.iter().map(|it| &it.data["status"]["durability"]);
        Ok(Self {
            password,
            claims: claims.collect(),
            servers,
            durabilities: durabilities.cloned().collect(),
        })
    }
}

impl Server {
    async fn of(scene: &Scene, pod: &Pod, password: Option<&str>) -> Result<Self> {
        let name = pod.name_any();
        let info = ask(scene, &name, password, &["INFO"]).await?;
        let anonymous = ask(scene, &name, None, &["DBSIZE"]).await;
        Ok(Self {
            pod: name,
            needs_login: format!("{anonymous:?}").contains("NOAUTH"),
            has_aof: field(&info, "aof_enabled")? == "1",
            has_maxmemory: field(&info, "maxmemory")? != "0",
            resources: json!(pod.spec)["containers"][1]["resources"].take(),
        })
    }
}

pub(super) async fn processes(scene: &Scene, password: Option<&str>) -> Result<Vec<Process>> {
    let mut all = Vec::new();
    for pod in pods(scene).await? {
        let name = pod.name_any();
        let run_id = if is_data(&pod) {
            let info = ask(scene, &name, password, &["INFO", "server"]).await?;
            Some(field(&info, "run_id")?.to_owned())
        } else {
            None
        };
        let containers = pod.status.and_then(|it| it.container_statuses);
        all.push(Process {
            pod: name,
            uid: pod.metadata.uid,
            restarts: containers.iter().flatten().map(|it| it.restart_count).sum(),
            run_id,
        });
    }
    Ok(all)
}

/// The Pipeline, or those of the shards.
pub(super) async fn pipelines(scene: &Scene) -> Result<Vec<DynamicObject>> {
    Ok(scene.pipelines().list(&ListParams::default()).await?.items)
}

/// Sends a command to the master of its key. Retries, because a cluster refuses commands for a moment after it has started.
pub(super) async fn ask_master(
    scene: &Scene,
    password: Option<&str>,
    words: &[&str],
) -> Result<String> {
    patiently("a master answers", SETTLE, async || {
        let pipelines = pipelines(scene).await?;
        let first = pipelines.first().context("there is no Pipeline")?;
        let master = first.data["status"]["master"].as_str();
        let master = master.context("there is no master")?;
        Box::pin(ask(scene, master, password, &[&["-c"], words].concat())).await
    })
    .await
}

async fn ask(scene: &Scene, pod: &str, password: Option<&str>, words: &[&str]) -> Result<String> {
    let login = password.map(|it| ["--no-auth-warning", "--pass", it]);
    let login = login.iter().flatten();
    let words: Vec<&str> = login.chain(words).copied().collect();
    scene.redis(pod, &words).await
}

async fn pods(scene: &Scene) -> Result<Vec<Pod>> {
    let pods: Api<Pod> = Api::namespaced(scene.client.clone(), &scene.namespace);
    Ok(pods.list(&ListParams::default()).await?.items)
}

fn is_data(pod: &Pod) -> bool {
    pod.labels().get(COMPONENT).map(String::as_str) == Some("pipeline")
}

fn field<'a>(info: &'a str, name: &str) -> Result<&'a str> {
    let mut lines = info.lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    value.with_context(|| format!("INFO has no {name}: {info}"))
}
