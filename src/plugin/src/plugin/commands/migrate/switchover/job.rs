//! Starts the Job that runs a [`Script`], and waits for its outcome. The Job owns its Secret and its rights.

use std::time::Duration;

use anyhow::{Context as _, bail};
use k8s_openapi::api::core::v1::{ContainerStateTerminated, Pod};
use kube::{
    Resource as _, ResourceExt as _,
    api::{DynamicObject, ListParams, LogParams, PostParams},
};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::script::{Action, Change, Script, Transfer, resource};
use crate::{
    api::{
        Pipeline, ShardedPipeline, label,
        mover::{COMPONENT, TASK},
    },
    kubernetes::{decode::Decode as _, request::Api},
    plugin::{
        cluster::{Cluster, edit, group::Group, session},
        commands::migrate::{access, inventory},
        output::progress::{POLL, Progress, START_MAX},
    },
    render,
};

pub(super) const SCRIPT_PATH: &str = "/etc/switchover/script.json";
const NAME: &str = "switchover";
const RBAC: &str = "rbac.authorization.k8s.io";
/// Removes the Secret even if the plugin has ended.
const FINISHED_SECONDS: u32 = 600;
/// A Job that takes longer has its log shown.
const QUIET: Duration = Duration::from_secs(10);

fn name(group: &str) -> String {
    format!("{NAME}-{group}")
}

fn jobs(cluster: &Cluster) -> Api<DynamicObject> {
    inventory::api(cluster, &resource("batch", "Job"))
}

/// The rights of the Job: only what the script does, on the objects that it names.
fn rules(script: &Script) -> Vec<Value> {
    let rule = |api: &str, resources: &[&str], names: Vec<&Value>, verbs: &[&str]| {
        json!({
            "apiGroups": [api], "resources": resources, "resourceNames": names, "verbs": verbs,
        })
    };
    let services = script.services.iter().map(|it| &it["metadata"]["name"]);
    let mut rules = vec![
        rule(
            "",
            &["services"],
            services.collect(),
            &["create", "get", "patch", "update"],
        ),
        rule(
            inventory::API,
            &[&Pipeline::plural(&()), &ShardedPipeline::plural(&())],
            vec![&json!(script.group)],
            &["get", "patch"],
        ),
    ];
    // A rule without names covers every object.
    rules.retain(|it| it["resourceNames"] != json!([]));
    rules.extend(script.changes.iter().chain(&script.dukes).map(|it| {
        let verb = match it.action {
            Action::Patch(_) => "patch",
            Action::Delete(_) => "delete",
        };
        rule(
            &it.api,
            &[&it.resource().plural],
            vec![&json!(it.name)],
            &[verb],
        )
    }));
    rules
}

/// The API group and the content of each object that the Job needs.
fn belongings(name: &str, script: &Script) -> [(&'static str, Value); 4] {
    let binding = json!({
        "kind": "RoleBinding",
        "roleRef": { "apiGroup": RBAC, "kind": "Role", "name": name },
        "subjects": [{ "kind": "ServiceAccount", "name": name }],
    });
    let data = json!({ "script.json": json!(script).to_string() });
    [
        ("", json!({ "kind": "ServiceAccount" })),
        ("", json!({ "kind": "Secret", "stringData": data })),
        (RBAC, json!({ "kind": "Role", "rules": rules(script) })),
        (RBAC, binding),
    ]
}

async fn create(
    cluster: &Cluster,
    (api, mut object): (&str, Value),
    metadata: &Value,
    dry_run: bool,
) -> anyhow::Result<DynamicObject> {
    let kind = object["kind"].as_str().unwrap_or_default().to_owned();
    let resource = resource(api, &kind);
    (object["apiVersion"], object["metadata"]) = (json!(resource.api_version), metadata.clone());
    let parameters = PostParams {
        dry_run,
        ..edit::post_parameters()
    };
    let (api, object) = (
        inventory::api(cluster, &resource),
        DynamicObject::decode_value(&object)?,
    );
    let created = api.create(&parameters, &object).await;
    created.with_context(|| format!("creating the {kind} of the switchover's Job"))
}

/// Has the API server check that the user may create the Job's objects, and grant its rights.
pub(crate) async fn check(cluster: &Cluster, script: &Script) -> anyhow::Result<()> {
    let metadata = json!({ "generateName": NAME });
    // The API server checks a binding against its Role, which does not exist.
    for object in belongings(NAME, script).into_iter().take(3) {
        Box::pin(create(cluster, object, &metadata, true)).await?;
    }
    Ok(())
}

/// The operator's image, under the constraints of a data pod.
fn pod(group: &Group, data: &Pod, transfer: Transfer) -> anyhow::Result<Pod> {
    let mut pod = session::pod::like_data_pod(&group.view(), data, None, NAME)?;
    let container = session::pod::mover(&mut pod)?;
    container.command = Some(["/pipeline-operator", NAME].map(str::to_owned).into());
    if transfer == Transfer::Keys {
        // It holds whole values, and its speed decides how long writes wait.
        let own = container.resources.get_or_insert_default();
        own.limits = group
            .view()
            .spec
            .pipeline
            .resources
            .and_then(|it| it.limits);
    }
    let folder = SCRIPT_PATH.trim_end_matches("/script.json");
    container.volume_mounts = Some(vec![render::pod::mount(NAME, folder, true)]);
    let (spec, name) = (pod.spec.get_or_insert_default(), name(&group.name()));
    spec.volumes = Some(vec![render::pod::secret_volume(NAME, name.clone(), &[])]);
    spec.automount_service_account_token = Some(true);
    spec.service_account_name = Some(name);
    spec.restart_policy = Some("OnFailure".to_owned());
    Ok(pod)
}

/// Runs a switchover, and returns its outcome. `old` are the pods of the old deployment.
pub(crate) async fn run(
    cluster: &Cluster,
    group: &Group,
    old: &[Pod],
    script: &Script,
) -> anyhow::Result<String> {
    let (name, own) = (name(&group.name()), inventory::pods(cluster, group).await?);
    let data = own.iter().find(|it| inventory::is_data_pod(it));
    let pod = pod(
        group,
        data.with_context(|| format!("{group} has no data pod"))?,
        script.transfer,
    )?;
    let template = json!({
        "metadata": { "labels": pod.metadata.labels, "annotations": pod.metadata.annotations },
        "spec": pod.spec,
    });
    let spec = json!({
        "suspend": true,
        // A terminating pod continues, so its replacement must wait.
        "podReplacementPolicy": "Failed",
        "ttlSecondsAfterFinished": FINISHED_SECONDS,
        "template": template,
    });
    let job = ("batch", json!({ "kind": "Job", "spec": spec }));
    let job = Box::pin(create(cluster, job, &json!({ "name": name }), false)).await?;
    let owner = json!({ "apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": job.uid() });
    // The Job of a return outlives the group.
    let pods = [old, &own, std::slice::from_ref(&pod)].concat();
    Box::pin(access::admit(cluster, group, &owner, &pods)).await?;
    let metadata = json!({ "name": name, "ownerReferences": [owner] });
    for object in belongings(&name, script) {
        Box::pin(create(cluster, object, &metadata, false)).await?;
    }
    let start = Action::Patch(json!({ "spec": { "suspend": false } }));
    super::apply(cluster, &Change::new("batch", "Job", &name, start)).await?;
    let outcome = Box::pin(finish(cluster, &group.name())).await?;
    outcome.context("the switchover's Job was deleted; repeat this command")
}

fn ended(pod: &Pod) -> Option<&ContainerStateTerminated> {
    let mut all = pod.status.as_ref()?.container_statuses.iter().flatten();
    let main = all.find(|it| it.name == COMPONENT)?;
    let last = || main.last_state.as_ref()?.terminated.as_ref();
    let state = main.state.as_ref()?;
    (state.terminated.as_ref()).or_else(|| last().filter(|_| state.running.is_none()))
}

/// Waits for the group's Job, if it has one, and removes it. Returns its outcome.
pub(crate) async fn finish(cluster: &Cluster, group: &str) -> anyhow::Result<Option<String>> {
    let (name, mut progress) = (name(group), Progress::new());
    let own = format!("{}={group},{TASK}={NAME}", label::PIPELINE);
    let own = ListParams::default().labels(&own);
    loop {
        let job = jobs(cluster).get_opt(&name).await;
        let Some(job) = job.context("reading the switchover's Job")? else {
            return Ok(None);
        };
        let mut pods = cluster.pods.list(&own).await.context("listing pods")?.items;
        // The pod of an earlier Job may not be deleted yet.
        let uid = job.metadata.uid.as_ref();
        pods.retain(|pod| pod.owner_references().iter().any(|it| Some(&it.uid) == uid));
        let ends = || pods.iter().filter_map(ended);
        let outcome = ends().find(|it| it.exit_code == 0);
        let conditions = job.data["status"]["conditions"].as_array();
        let has_failed = conditions
            .into_iter()
            .flatten()
            .any(|it| it["type"] == "Failed");
        // An interrupted command can leave it suspended.
        if outcome.is_some() || has_failed || job.data["spec"]["suspend"] == true {
            let failure = ends().find_map(|it| it.message.clone());
            remove(cluster, &name).await?;
            return Ok(outcome.map_or(failure, |it| it.message.clone()));
        }
        let has_started = pods.iter().any(|pod| {
            let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
            phase != Some("Pending")
        });
        // The code of an unknown command.
        if ends().any(|it| it.exit_code == 2) {
            remove(cluster, &name).await?;
            bail!(
                "the operator is older than this plugin; upgrade it, restart the group and repeat this command"
            );
        }
        if !has_started && progress.elapsed() > START_MAX {
            remove(cluster, &name).await?;
            bail!("the pod of job/{name} does not start; see why with: kubectl events");
        }
        let line = match pods.first().filter(|_| progress.elapsed() > QUIET) {
            Some(pod) => last_line(cluster, pod).await,
            None => String::new(),
        };
        progress.show(format!("  waiting for job/{name}{line}"));
        sleep(POLL / 5).await;
    }
}

async fn last_line(cluster: &Cluster, pod: &Pod) -> String {
    let parameters = LogParams {
        container: Some(COMPONENT.to_owned()),
        tail_lines: Some(1),
        ..LogParams::default()
    };
    let log = cluster.pods.logs(&pod.name_any(), &parameters).await;
    let line = log.ok().filter(|it| !it.trim().is_empty());
    line.map(|it| format!(": {}", it.trim()))
        .unwrap_or_default()
}

/// Frees the names for the next Job.
async fn remove(cluster: &Cluster, name: &str) -> anyhow::Result<()> {
    for (api, kind) in [
        ("", "ServiceAccount"),
        ("", "Secret"),
        (RBAC, "Role"),
        (RBAC, "RoleBinding"),
        ("batch", "Job"),
    ] {
        super::apply(cluster, &Change::new(api, kind, name, Action::Delete(None))).await?;
    }
    Ok(())
}
