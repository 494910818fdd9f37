//! Writes what kubelets and Kubernetes' controllers would: running pods, workload status and the master's EndpointSlice.
//!
//! Pods exist before the operator first sees their Pipeline. That skips the writes of a bootstrap, which is not measured.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    core::v1::{PersistentVolumeClaim, Pod, PodTemplateSpec, Secret},
    discovery::v1::EndpointSlice,
};
use kube::{
    Api, Client, Resource, ResourceExt as _,
    api::{ApiResource, DynamicObject},
    runtime::{WatchStreamExt as _, watcher},
};
use pipeline_model::{
    api::{
        Pipeline, REDIS_PORT,
        access::ClientAccess,
        defaults::Record,
        label::{self, Component},
    },
    controller::resolve::{Defaults, resolve},
    render::{self, Known, Passwords, duke_config, server_config, service, tls, user},
};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};

use super::{
    TIMEOUT, protections,
    requests::{APPLY, CREATE, MERGE, NAMESPACE, path, write},
    servers::{DATA, DUKES, Group, Servers, Startup},
};

const REVISION: &str = "1";
/// How many requests are in flight at once.
const CONCURRENCY: usize = 16;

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

/// Adds groups until there are `size`. Plain groups decline the defaults.
pub(super) async fn grow(
    client: &Client,
    servers: &Servers,
    size: u16,
    is_plain: bool,
) -> Result<()> {
    stream::iter(u16::try_from(servers.groups().len())?..size)
        .map(|index| Box::pin(create(client, servers, index, is_plain)))
        .buffer_unordered(CONCURRENCY)
        .try_collect()
        .await
}

async fn create(client: &Client, servers: &Servers, index: u16, is_plain: bool) -> Result<()> {
    let name = format!("g{index}");
    let mut manifest = json!({ "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": { "name": name }, "spec": {} });
    if is_plain {
        manifest["metadata"] = crate::scene::without_defaults(&name);
    }
    let stored = write(client, CREATE, &path::<Pipeline>(), &manifest).await?;
    let mut pipeline: Pipeline = serde_json::from_str(&stored)?;
    if !is_plain {
        // The rendered objects carry the record, from which the operator reads the group's defaults.
        let record = Record::for_new_group(&pipeline.spec).text();
        pipeline
            .annotations_mut()
            .extend(record.map(|it| (label::DEFAULTS.to_owned(), it)));
        pipeline = pipeline.as_new_group();
    }
    Box::pin(start_group(client, servers, index, &pipeline, None)).await
}

/// Starts the pods and modelled servers of a stored Pipeline with its effective spec. It creates the users Secret unless that is passed.
pub(super) async fn start_group(
    client: &Client,
    servers: &Servers,
    index: u16,
    pipeline: &Pipeline,
    users: Option<&Secret>,
) -> Result<()> {
    let resolved = resolve(pipeline, &Defaults::default());
    let resolved = resolved.ok().context("the default spec is invalid")?;
    let passwords = Passwords::complete(Known::default(), &rand::random());
    let clients = if pipeline.spec.auth.is_some() {
        passwords.access(user::Identity::Client)
    } else {
        ClientAccess::Open
    };
    let objects = render::objects(&resolved, &passwords, &clients, &BTreeMap::new());
    if users.is_none() {
        write(client, CREATE, &path::<Secret>(), &json!(objects.users)).await?;
    }
    let users = users.unwrap_or(&objects.users);
    let file = |key| tls::text(users, key).with_context(|| format!("the users Secret lacks {key}"));
    let bundle = match &objects.client {
        Some(password) => Some(Box::pin(protections::create(client, &resolved, password)).await?),
        None => None,
    };
    let startup = Startup {
        config: server_config::text(&resolved.data) + &file(user::REPLICATION_CONF)?,
        acl: file(user::USERS_ACL)?,
        duke_config: duke_config::text(&resolved, bundle.as_ref().map(|it| it.encryption)),
        tls: bundle,
    };
    let group = servers.add(index, resolved.names, pipeline.spec.shard.clone(), &startup)?;
    let data = &objects.stateful_set.spec;
    let claim = data.volume_claim_templates.iter().flatten().next();
    for pod in DATA {
        run_pod(client, &group, pod, &data.template, claim).await?;
    }
    for pod in DUKES {
        run_pod(client, &group, pod, &objects.deployment.spec.template, None).await?;
    }
    select_master(client, &group).await
}

async fn run_pod(
    client: &Client,
    group: &Group,
    number: u16,
    template: &PodTemplateSpec,
    claim: Option<&PersistentVolumeClaim>,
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
    if let Some(claim) = claim {
        let volume = protections::bind_claim(client, &group.names, &name, claim).await?;
        let volumes = pod["spec"]["volumes"].as_array_mut();
        volumes.context("a data pod has volumes")?.push(volume);
    }
    write(client, CREATE, &path::<Pod>(), &pod).await?;

    let now = Timestamp::now().to_string();
    let statuses = |key: &str, state: Value| -> Value {
        let containers = pod["spec"][key].as_array().into_iter().flatten();
        let status = |it: &Value| {
            let id = format!(
                "{:032x}{:032x}",
                rand::random::<u128>(),
                rand::random::<u128>()
            );
            json!({
                "name": it["name"], "image": it["image"], "imageID": it["image"], "containerID": format!("containerd://{id}"),
                "ready": true, "started": true, "state": state, "resources": it["resources"], "volumeMounts": it["volumeMounts"],
            })
        };
        containers.map(status).collect()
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

/// What keeps a group with this status from being measured.
fn trouble(status: &Value) -> Option<String> {
    if status["phase"] != "Ready" {
        return Some(format!(
            "has the phase {}: {}",
            status["phase"], status["phaseReason"]
        ));
    }
    let mut conditions = status["conditions"].as_array()?.iter();
    let condition = conditions.find(|it| it["type"] == "MemorySafe" && it["status"] != "True")?;
    Some(format!(
        "is Ready, but not MemorySafe: {}",
        condition["message"]
    ))
}

/// Reports each StatefulSet and Deployment as rolled out, until `size` Pipelines are Ready.
pub(super) async fn until_ready(client: &Client, size: u16) -> Result<()> {
    let all_ready = async {
        let mut pipelines = watch::<Pipeline>(client, watcher::Config::default());
        // The groups that have a status.
        let mut troubles = BTreeMap::<String, Option<String>>::new();
        let (mut ready, mut most, mut deadline) = (0, 0, Instant::now() + TIMEOUT);
        while ready < usize::from(size) {
            let next = timeout_at(deadline, pipelines.next()).await;
            let next = next.with_context(|| {
                let mut all = troubles.iter();
                let first = all.find_map(|(name, why)| Some(format!("{name} {}", why.as_ref()?)));
                let first = first.as_deref().unwrap_or("the others have no status");
                format!("{ready} of {size} are Ready; {first}")
            })?;
            let pipeline = next.context("the watch ended")?;
            // The API server gives each new group a status without a phase.
            let Some(status) = pipeline
                .data
                .get("status")
                .filter(|it| it["phase"].is_string())
            else {
                continue;
            };
            let found = trouble(status);
            ready += usize::from(found.is_none());
            let before = troubles.insert(pipeline.name_any(), found);
            ready -= usize::from(before.is_some_and(|it| it.is_none()));
            if troubles.len() + ready > most {
                (most, deadline) = (troubles.len() + ready, Instant::now() + TIMEOUT);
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
