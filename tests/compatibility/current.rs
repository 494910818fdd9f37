//! Collects the public surface of the working tree by running its code.

use std::{collections::BTreeMap, time::Duration};

use duke_core::{Engine, Secrets, Time, settings};
use jiff::Timestamp;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::ResourceExt as _;
use pipeline_operator::{
    api::{
        ConditionType, PipelineStatus, Reason, VERSION, access::ClientAccess, condition::Kinds,
        crd, label, mover, resolved::Resolved, sharded,
    },
    cli,
    controller::{
        plan::{status::figures::Figures, step::answer::OrderAnswer},
        report::event,
    },
    metrics::{Metrics, Outcome},
    plugin,
    render::{self, AddressFamily, Known, Objects, Passwords, RANDOM_BYTES},
};
use serde_json::{Value, json};

use crate::{
    RELEASES, agent, examples, plugin_output, read, resolved, stored_objects,
    surface::{Surface, fields, items, word},
};
use clap::CommandFactory as _;

/// The released label keys, role values and annotation keys.
const LABELS: &[&str] = &[
    label::ACCEPT_DATA_LOSS,
    label::CANDIDATE,
    label::CLASS,
    label::CLOSED_BECAUSE,
    label::COMPONENT,
    label::DEFAULT_IMAGE,
    label::EXTERNAL,
    label::EXTERNAL_HOST,
    label::FAILED_RESIZE,
    label::FILES_REQUESTED,
    label::GROWN_MEMORY,
    label::HASH,
    label::IS_DEFAULT_CLASS,
    label::KEPT_FOR,
    label::LIVE_DIRECTIVES,
    label::MADE_FOR,
    label::OUTDATED,
    label::OUTDATED_CLAIMS,
    label::PASSWORD_SOURCE,
    label::PIPELINE,
    label::REFRESHED_AFTER,
    label::RESIZING,
    label::RESTARTED_AT,
    label::ROLE,
    label::ROLE_DUKE,
    label::ROLE_MASTER,
    label::ROLE_OUT_OF_SYNC,
    label::ROLE_REPLICA,
    label::ROTATE_PASSWORDS,
    label::ROTATED_FOR,
    label::SHARD,
    label::SHARDED_PIPELINE,
    label::SWITCHOVER_TO,
    label::TEMPLATE,
    mover::TASK,
    sharded::SLOT_MAP,
    sharded::SLOT_OWNER,
    sharded::SPREAD_AT,
];

/// Reasons of events that are only literals in private code: their source file, and the reasons.
const LITERALS: [(&str, &str); 2] = [
    (
        "src/controller/report/event.rs",
        "ExpandingVolume ResizedPod",
    ),
    (
        "src/controller/report/backup.rs",
        "BackupCompleted RestoreIncomplete",
    ),
];

pub(crate) fn surface() -> Surface {
    let mut surface = Surface::default();
    add_crd(&mut surface, crd::definition(), "crd columns");
    add_crd(
        &mut surface,
        crd::sharded_definition(),
        "sharded crd columns",
    );
    add_crd(&mut surface, crd::class_definition(), "class crd columns");
    add_objects(&mut surface);
    add_template_hashes(&mut surface);
    add_resolved_defaults(&mut surface);
    agent::add_command_line(&mut surface);
    plugin_output::add(&mut surface);
    surface.add("labels and annotations", LABELS);
    add_conditions(&mut surface);
    surface.add_metrics(&metrics());
    surface.add_command("command pipeline-operator", &cli::Arguments::command());
    surface.add_command("command kubectl pipeline", &plugin::command());
    add_chart(&mut surface, "pipelineoperator", "chart");
    add_chart(&mut surface, "pipeline", "group chart");
    surface
}

fn add_chart(surface: &mut Surface, chart: &str, subject: &str) {
    let schema = serde_json::from_str(&read(&format!("charts/{chart}/values.schema.json")));
    let schema = schema.expect("the schema is JSON");
    surface.add_schema(&format!("{subject} values"), &schema);
    let values = serde_saphyr::from_str(&read(&format!("charts/{chart}/values.yaml")));
    for (name, value) in fields(&values.expect("the values are YAML")) {
        surface.add_values(&format!("{subject} defaults"), name, value);
    }
}

/// Adds the conditions of both kinds, and the reasons of their conditions and events.
fn add_conditions(surface: &mut Surface) {
    surface.add("conditions", condition_types());
    let of_clusters = ConditionType::ALL
        .iter()
        .filter(|it| !matches!(it.row().kinds, Kinds::Pipeline(_)));
    surface.add("sharded conditions", of_clusters.map(|it| it.as_str()));
    for subject in ["condition reasons", "sharded reasons"] {
        surface.add(subject, condition_reasons());
    }
    let source = read("src/sharded/plan/status.rs");
    let is_phase = |name: &&str| {
        source.contains(&format!("Reason::{name},")) || source.contains(&format!("\"{name}\""))
    };
    surface.add(
        "sharded phases",
        condition_reasons()
            .into_iter()
            .chain(["Ready"])
            .filter(is_phase),
    );
    surface.add("event reasons", event_reasons());
    for (file, names) in LITERALS {
        let source = read(file);
        let is_used = |name: &&str| source.contains(&format!("\"{name}\""));
        surface.add("event reasons", names.split(' ').filter(is_used));
    }
}

/// Adds the defaults that the operator applies, which the CRD does not show.
fn add_resolved_defaults(surface: &mut Surface) {
    for (name, spec) in [
        ("an empty spec", json!({})),
        ("two data pods", json!({ "pipeline": { "replicas": 2 } })),
    ] {
        let pipeline = resolved(&json!({ "metadata": { "name": "demo" }, "spec": spec }));
        let (data, duke) = (&pipeline.data, &pipeline.duke);
        let defaults = json!({
            "binding": pipeline.binding, "discovery": pipeline.discovery, "durability": pipeline.durability,
            "pipeline": { "budget": data.has_budget, "gracePeriod": data.grace_period, "pullPolicy": data.container.pull_policy },
            "duke": { "budget": duke.has_budget, "quorum": duke.quorum, "settings": duke.settings },
        });
        surface.add_values(&format!("defaults for {name}"), "spec", &defaults);
    }
}

/// The served version of the CRD.
pub(crate) fn crd_version() -> Value {
    served_version(&crd::definition())
}

fn served_version(crd: &CustomResourceDefinition) -> Value {
    let mut versions = crd.spec.versions.iter();
    json!(versions.find(|it| it.name == VERSION && it.served))
}

fn add_crd(surface: &mut Surface, crd: CustomResourceDefinition, of_columns: &str) {
    let version = served_version(&crd);
    let subject = format!("crd {}/{VERSION}", crd.name_any());
    let names = crd.spec.names;
    let aliases = [names.short_names, names.categories].into_iter().flatten();
    surface.add(&subject, aliases.flatten().chain([names.kind.clone()]));
    let subresources = fields(&version["subresources"]);
    surface.add(&subject, subresources.map(|(name, _)| format!("/{name}")));
    let columns = items(&version["additionalPrinterColumns"]);
    surface.add(of_columns, columns.map(|column| word(&column["name"])));
    surface.add_schema(&names.kind, &version["schema"]["openAPIV3Schema"]);
}

pub(crate) fn objects(pipeline: &Resolved) -> Objects {
    let passwords = Passwords::complete(Known::default(), &[7; RANDOM_BYTES]);
    render::objects(pipeline, &passwords, &ClientAccess::Open, &BTreeMap::new())
}

/// Adds the objects of a Pipeline that has every feature enabled.
fn add_objects(surface: &mut Surface) {
    let enabled = json!({ "enabled": true });
    let pipeline = resolved(&json!({
        "metadata": { "name": "demo" },
        "spec": {
            "auth": {}, "tls": {}, "networking": { "networkPolicy": enabled },
            "monitoring": { "podMonitor": enabled, "prometheusRule": enabled },
            "pipeline": { "exporter": enabled, "storage": { "persistentVolumeClaim": { "spec": {
                "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } },
            } } } },
        },
    }));
    let all = objects(&pipeline);
    let slices = render::slices(&pipeline, AddressFamily::V4, None, &[], &[]);
    let issuer = serde_json::from_value(json!({ "name": "ca" })).expect("the issuer is valid");
    let rendered = json!([
        all.users,
        all.client,
        all.data_config,
        all.duke_config,
        all.data_service,
        all.replicas_service,
        all.pods_service,
        all.duke_service,
        all.data_budget,
        all.duke_budget,
        all.data_policy,
        all.duke_policy,
        all.stateful_set,
        all.deployment,
        all.pod_monitor,
        all.prometheus_rule,
        slices.redis,
        slices.duke,
        slices.metrics,
        render::binding::Published::default().secret(&pipeline, Some(b"password"), None),
        render::tls::certificate::wanted(&pipeline, &issuer),
    ]);
    for object in items(&rendered) {
        let (kind, name) = (word(&object["kind"]), word(&object["metadata"]["name"]));
        let (subject, spec) = (format!("object {kind}/{name}"), &object["spec"]);
        surface.add(&subject, metadata(object));
        surface.add(&subject, fields(&object["data"]).map(|(key, _)| key));
        let port = |it: &Value| format!("{}:{}", word(&it["name"]), it["port"]);
        surface.add(&subject, items(&spec["ports"]).map(port));
        if let Some(pod) = spec.get("template") {
            let subject = format!("{subject} pods");
            surface.add(&subject, metadata(pod));
            let containers = ["containers", "initContainers"].map(|key| items(&pod["spec"][key]));
            let containers = containers.into_iter().flatten();
            surface.add(&subject, containers.map(|it| word(&it["name"])));
            let claims = items(&spec["volumeClaimTemplates"]);
            surface.add(&subject, claims.map(|it| word(&it["metadata"]["name"])));
        }
    }
    let names = &pipeline.names;
    let secrets = [names.ca_secret(), names.tls_secret(), names.issued_secret()];
    surface.add("tls secrets", secrets);
}

/// Labels as `key=value`, and annotation keys as `@key`.
fn metadata(object: &Value) -> impl Iterator<Item = String> {
    let labels = fields(&object["metadata"]["labels"]);
    let labels = labels.map(|(key, value)| format!("{key}={}", word(value)));
    labels.chain(fields(&object["metadata"]["annotations"]).map(|(key, _)| format!("@{key}")))
}

/// If one of these hashes changes, an operator upgrade restarts the pods of that example.
fn add_template_hashes(surface: &mut Surface) {
    let examples = RELEASES.iter().flat_map(|it| examples(it, "Pipeline"));
    // These include shards, whose spec only the operator writes.
    let files = [
        ("e84b0af0", "stored.json"),
        ("e64697aa", "planned.json"),
        ("e3b53e21", "stored.json"),
        ("466ab30d", "stored.json"),
    ];
    let stored = files
        .into_iter()
        .flat_map(|(release, file)| stored_objects(release, file, "Pipeline"));
    for example in examples.chain(stored) {
        let pipeline = resolved(&example);
        let all = objects(&pipeline);
        let annotations = [all.stateful_set.annotations(), all.deployment.annotations()];
        let subject = format!("pod template hashes of example {}", pipeline.name);
        surface.add(&subject, annotations.map(|it| &it[label::MADE_FOR]));
    }
}

fn condition_types() -> impl Iterator<Item = &'static str> {
    ConditionType::of_pipeline().map(ConditionType::as_str)
}

fn condition_reasons() -> Vec<&'static str> {
    Reason::ALL.iter().map(|it| it.as_str()).collect()
}

/// The status of a group after a failover, with one condition.
fn status(phase: &str, (kind, holds, reason): (&str, &str, &str)) -> PipelineStatus {
    let (pod, time) = ("pipeline-demo-1", "2026-12-20T20:00:00Z");
    let status = json!({
        "phase": phase, "master": pod, "lastMaster": { "pod": pod, "address": "10.0.0.1:6379" },
        "conditions": [{ "type": kind, "status": holds, "reason": reason, "message": "", "lastTransitionTime": time }],
        "failovers": [{
            "to": pod, "epoch": 2, "kind": "Outage", "time": time, "timings": { "election": 5, "selection": 2, "promotion": 3 },
        }],
        "nodes": [{ "pod": pod, "lagBytes": 0, "revision": "" }],
        "backup": { "store": "", "backups": [{ "id": "", "time": time, "sizeBytes": 1 }] },
    });
    serde_json::from_value(status).expect("the status loads")
}

/// The reasons of the events for steps, for annotations, and for each condition as it fails and recovers.
fn event_reasons() -> impl Iterator<Item = String> {
    let mut events = vec![event::of_unreadable("")];
    for annotation in [
        label::ACCEPT_DATA_LOSS,
        label::ROTATE_PASSWORDS,
        label::SWITCHOVER_TO,
    ] {
        events.extend([true, false].map(|granted| {
            event::of_answer(&OrderAnswer {
                annotation,
                order: String::new(),
                granted,
                note: String::new(),
            })
        }));
    }
    let masterless = [Reason::NoMajority, Reason::NoMaster, Reason::TooFewReplicas];
    for phase in ["Hibernating", "Hibernated"] {
        let stopping = status(phase, ("Ready", "False", Reason::Hibernating.as_str()));
        events.extend(event::of_change(&PipelineStatus::default(), &stopping));
    }
    let of_backups = [
        Reason::ArchiveLagging,
        Reason::BackupFailed,
        Reason::BackupOverdue,
        Reason::PruneFailed,
    ];
    for kind in condition_types() {
        let reasons = match kind {
            "MasterAvailable" => masterless.map(Reason::as_str).to_vec(),
            "Archiving" | "BackedUp" => of_backups.map(Reason::as_str).to_vec(),
            _ => condition_reasons(),
        };
        let healthy = status("Ready", (kind, "True", Reason::AsWanted.as_str()));
        events.extend(event::of_change(&PipelineStatus::default(), &healthy));
        for reason in reasons {
            let mut failing = status("Degraded", (kind, "False", reason));
            failing.master = None;
            events.extend(event::of_change(&healthy, &failing));
            events.extend(event::of_change(&failing, &healthy));
        }
    }
    let reasons = events.into_iter().map(|event| event.reason);
    reasons.chain(event::OF_STEPS.map(str::to_owned))
}

/// The metrics pages of the operator, a Duke and an agent.
pub(crate) fn metrics() -> String {
    let operator = Metrics::new();
    operator.lead(true);
    operator.api_answered(Some(200));
    operator.reconciled(Outcome::Success, Duration::ZERO);
    operator.stepped("SeedDuke", Outcome::Error);
    operator.announced(Duration::ZERO);
    let figures = Figures {
        certificate_expiry: Some(Timestamp::UNIX_EPOCH),
        archive_lag_millis: Some(0),
        standby_lag_millis: Some(0),
        ..Figures::default()
    };
    let status = status("Ready", ("Ready", "True", Reason::AsWanted.as_str()));
    operator.show("shop", "demo", &status, Some(figures));
    let cluster = json!({ "readyShards": 1, "servedSlots": 1, "slotMap": { "shards": [] } });
    let cluster = serde_json::from_value(cluster).expect("the status loads");
    operator.show_sharded("shop", "demo", 1, &cluster);
    let settings = settings::parse("duke group mymaster\nduke state duke.state\n");
    let settings = settings.expect("the configuration is valid");
    let duke = Engine::new(settings, Secrets::default(), None, 1, Time::default());
    let duke = duke.metrics().expect("a managed Duke has metrics");
    let agent = read("sentinel/agent/surface/metrics.txt");
    [operator.text(), duke, agent].concat()
}
