//! Writes what kubelets and Kubernetes' controllers would: running pods, workload status and the master's EndpointSlice.
//!
//! Pods exist before the operator first sees their Pipeline. That skips the writes of a bootstrap, which is not measured.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    core::v1::{Pod, PodTemplateSpec, Secret},
    discovery::v1::EndpointSlice,
};
use kube::{
    Api, Client, Resource, ResourceExt as _,
    api::{ApiResource, DynamicObject},
    runtime::{WatchStreamExt as _, watcher},
};
use pipeline_model::{
    api::{
        Pipeline, PipelineSpec, REDIS_PORT,
        access::ClientAccess,
        label::{self, Component},
    },
    controller::resolve::{Defaults, resolve},
    render::{self, Known, Passwords, RANDOM_BYTES, server_config, service, tls, user},
};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout, timeout_at};

use super::{
    TIMEOUT,
    servers::{DATA, DUKES, Group, Servers},
};

pub(super) const NAMESPACE: &str = "default";
const REVISION: &str = "1";
/// How many requests are in flight at once.
const CONCURRENCY: usize = 16;

/// The HTTP method and content type of a write.
type Verb = (&'static str, &'static str);
pub(super) const CREATE: Verb = ("POST", "application/json");
const MERGE: Verb = ("PATCH", "application/merge-patch+json");
const APPLY: Verb = ("PATCH", "application/apply-patch+yaml");

/// Sends a write and returns the reply unparsed, because parsing is slow in an unoptimised testbed.
pub(super) async fn write(
    client: &Client,
    (method, content): Verb,
    path: &str,
    body: &Value,
) -> Result<String> {
    let request = http::Request::builder()
        .method(method)
        .uri(format!("{path}?fieldManager=fleet&fieldValidation=Ignore"))
        .header("content-type", content)
        .body(serde_json::to_vec(body)?)?;
    let reply = timeout(TIMEOUT, client.request_text(request)).await;
    let what = || format!("{method} {path}");
    reply.with_context(what)?.with_context(what)
}

fn path<K: Resource<DynamicType = ()>>() -> String {
    K::url_path(&(), Some(NAMESPACE))
}

/// The present state and every change of some objects.
pub(super) type Changes = stream::BoxStream<'static, DynamicObject>;

pub(super) fn watch<K: Resource<DynamicType = ()>>(
    client: &Client,
    config: watcher::Config,
) -> Changes {
    let api = Api::namespaced_with(client.clone(), NAMESPACE, &ApiResource::erase::<K>(&()));
    let changes = watcher(api, config).default_backoff().applied_objects();
    // The watcher recovers from errors, and each caller has a timeout.
    changes.filter_map(async |change| change.ok()).boxed()
}

/// Adds groups until there are `size`.
pub(super) async fn grow(client: &Client, servers: &Servers, size: u16) -> Result<()> {
    stream::iter(u16::try_from(servers.groups().len())?..size)
        .map(|index| Box::pin(create(client, servers, index)))
        .buffer_unordered(CONCURRENCY)
        .try_collect()
        .await
}

async fn create(client: &Client, servers: &Servers, index: u16) -> Result<()> {
    let name = format!("g{index}");
    let mut pipeline = json!(Pipeline::new(&name, PipelineSpec::default()));
    // The modelled servers have no volumes, and no password for clients.
    pipeline["metadata"] = crate::scene::without_defaults(&name);
    let stored = write(client, CREATE, &path::<Pipeline>(), &pipeline).await?;
    let pipeline = serde_json::from_str(&stored)?;
    Box::pin(start_group(client, servers, index, &pipeline, None)).await
}

/// Starts the pods and modelled servers of a stored Pipeline. It creates the users Secret unless that is passed.
pub(super) async fn start_group(
    client: &Client,
    servers: &Servers,
    index: u16,
    pipeline: &Pipeline,
    users: Option<&Secret>,
) -> Result<()> {
    let resolved = resolve(pipeline, &Defaults::default());
    let resolved = resolved.ok().context("the default spec is invalid")?;
    let passwords = Passwords::complete(Known::default(), &[1; RANDOM_BYTES]);
    let objects = render::objects(&resolved, &passwords, &ClientAccess::Open, &BTreeMap::new());
    if users.is_none() {
        write(client, CREATE, &path::<Secret>(), &json!(objects.users)).await?;
    }
    let users = users.unwrap_or(&objects.users);
    let file = |key| tls::text(users, key).with_context(|| format!("the users Secret lacks {key}"));
    let config = server_config::text(&resolved.data) + &file(user::REPLICATION_CONF)?;
    let (acl, shard) = (file(user::USERS_ACL)?, pipeline.spec.shard.clone());
    let group = servers.add(index, resolved.names, shard, &config, &acl);
    for pod in DATA {
        run_pod(client, &group, pod, &objects.stateful_set.spec.template).await?;
    }
    for pod in DUKES {
        run_pod(client, &group, pod, &objects.deployment.spec.template).await?;
    }
    select_master(client, &group).await
}

async fn run_pod(
    client: &Client,
    group: &Group,
    number: u16,
    template: &PodTemplateSpec,
) -> Result<()> {
    let (name, role) = if DUKES.contains(&number) {
        (format!("{}-{number}", group.names.duke()), label::ROLE_DUKE)
    } else if number == group.master() {
        (group.names.pod(number), label::ROLE_MASTER)
    } else {
        (group.names.pod(number), label::ROLE_REPLICA)
    };
    let mut pod = json!(template);
    pod["metadata"]["name"] = json!(name);
    pod["metadata"]["labels"][label::ROLE] = json!(role);
    pod["metadata"]["labels"]["controller-revision-hash"] = json!(REVISION);
    pod["spec"]["nodeName"] = json!(format!("node-{}", number % 3));
    write(client, CREATE, &path::<Pod>(), &pod).await?;

    let now = Timestamp::now().to_string();
    let statuses = |key: &str, state: Value| -> Value {
        let containers = pod["spec"][key].as_array().into_iter().flatten();
        containers.map(|it| json!({ "name": it["name"], "image": it["image"], "ready": true, "state": state })).collect()
    };
    let conditions = ["PodScheduled", "Initialized", "ContainersReady", "Ready"]
        .map(|kind| json!({ "type": kind, "status": "True", "lastTransitionTime": now }));
    let status = json!({ "status": {
        "phase": "Running", "podIP": group.address(number), "conditions": conditions,
        "initContainerStatuses": statuses("initContainers", json!({ "terminated": { "exitCode": 0 } })),
        "containerStatuses": statuses("containers", json!({ "running": { "startedAt": now } })),
    } });
    let path = format!("{}/{name}/status", path::<Pod>());
    write(client, MERGE, &path, &status).await.map(drop)
}

/// Points the master's Service at the master, as the EndpointSlice controller does.
pub(super) async fn select_master(client: &Client, group: &Group) -> Result<()> {
    let name = group.names.data();
    let mut labels = json!(label::all(group.names.pipeline(), Component::Data));
    labels[label::SERVICE_NAME] = json!(name);
    labels[label::SLICE_MANAGER] = json!(label::SLICE_CONTROLLER);
    let owner = json!({ "apiVersion": "v1", "kind": "Service", "name": name, "uid": name, "controller": true });
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": { "name": name, "labels": labels, "ownerReferences": [owner] },
        "ports": [{ "name": service::REDIS, "port": REDIS_PORT }],
        "endpoints": [{ "addresses": [group.address(group.master())], "conditions": { "ready": true } }],
    });
    let path = format!("{}/{name}", path::<EndpointSlice>());
    write(client, APPLY, &path, &slice).await.map(drop)
}

/// Reports each StatefulSet and Deployment as rolled out, until `size` Pipelines are Ready.
pub(super) async fn until_ready(client: &Client, size: u16) -> Result<()> {
    let all_ready = async {
        let mut pipelines = watch::<Pipeline>(client, watcher::Config::default());
        let (mut ready, mut reason) = (BTreeSet::new(), Value::Null);
        let (mut most, mut deadline) = (0, Instant::now() + TIMEOUT);
        while ready.len() < size.into() {
            let next = timeout_at(deadline, pipelines.next()).await;
            let next =
                next.with_context(|| format!("{} of {size} are Ready: {reason}", ready.len()))?;
            let pipeline = next.context("the watch ended")?;
            let status = &pipeline.data["status"];
            if status["phase"] == "Ready" {
                ready.insert(pipeline.name_any());
            } else {
                ready.remove(&pipeline.name_any());
                reason = status["phaseReason"].clone();
            }
            if ready.len() > most {
                (most, deadline) = (ready.len(), Instant::now() + TIMEOUT);
            }
        }
        Ok(())
    };
    tokio::select! {
        ended = all_ready => ended,
        ended = roll_out::<StatefulSet>(client) => ended,
        ended = roll_out::<Deployment>(client) => ended,
    }
}

async fn roll_out<K: Resource<DynamicType = ()>>(client: &Client) -> Result<()> {
    let report = |workload: DynamicObject| async move {
        let (generation, count) = (
            workload.metadata.generation,
            &workload.data["spec"]["replicas"],
        );
        if workload.data["status"]["observedGeneration"].as_i64() == generation {
            return Ok(());
        }
        let status = json!({ "status": {
            "observedGeneration": generation, "updateRevision": REVISION,
            "replicas": count, "updatedReplicas": count, "readyReplicas": count, "availableReplicas": count,
        } });
        let path = format!("{}/{}/status", path::<K>(), workload.name_any());
        write(client, MERGE, &path, &status).await.map(drop)
    };
    let workloads = watch::<K>(client, watcher::Config::default().labels(label::PIPELINE));
    workloads
        .map(Ok)
        .try_for_each_concurrent(CONCURRENCY, report)
        .await
}
