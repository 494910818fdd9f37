//! Converts the charts' server sections to one kind of data pod.

use serde_json::{Value, json};

use crate::{
    api::label::Component,
    plugin::source::import::{
        conversion::Conversion,
        placement, pods, server,
        tree::{self, join},
    },
};

/// Each `resourcesPreset`, with the CPU and memory of its requests and of its limits.
const PRESETS: [(&str, [&str; 4]); 6] = [
    ("micro", ["250m", "256Mi", "375m", "384Mi"]),
    ("small", ["500m", "512Mi", "750m", "768Mi"]),
    ("medium", ["500m", "1Gi", "750m", "1536Mi"]),
    ("large", ["1", "2Gi", "1500m", "3Gi"]),
    ("xlarge", ["1", "3Gi", "3", "6Gi"]),
    ("2xlarge", ["1", "3Gi", "6", "12Gi"]),
];

/// Converts the sections in use: the master's, the replicas', or both in that order.
pub(super) fn convert(job: &mut Conversion, sections: &[&str]) {
    storage(job, sections);
    for from in sections {
        let service = if *from == "replica" {
            "replicas"
        } else {
            "master"
        };
        job.copy(
            &join(from, "service.annotations"),
            &format!("services.{service}.annotations"),
        );
    }
    if let [master, replica] = sections {
        prefer_replica(job, master, replica);
    }
    let commands: Vec<String> = sections
        .iter()
        .map(|it| join(it, "disableCommands"))
        .collect();
    if commands.iter().all(|path| job.peek(path).is_none()) {
        job.omit(&commands[0], server::COMMANDS);
    }
    pods::service_account(job, "serviceAccount");
    for from in sections {
        section(job, from);
    }
    if let [_, replica] = sections {
        report_extra_node(job, replica);
    }
    if pods::chart_exporter(job, "metrics") {
        resources(job, "metrics", "pipeline.exporter");
        pod_metadata(job, "metrics");
        job.copy("metrics.extraEnvVars", "pipeline.exporter.env");
        pods::container(
            job,
            "metrics",
            (Component::Data, "exporter"),
            &[("containerSecurityContext", "securityContext")],
        );
        pods::alerts(job, "metrics.prometheusRule");
    }
}

/// The charts' anti-affinity applies within each section, so their master can share a node with a replica.
fn report_extra_node(job: &mut Conversion, replica: &str) {
    if job
        .result("pipeline.hardAntiAffinity")
        .is_some_and(|it| it == true)
    {
        let count = job
            .result("pipeline.replicas")
            .map(tree::text)
            .unwrap_or_default();
        let why = format!(
            "the master can no longer share a node with a replica, so the Pipeline needs {count} nodes; if you have fewer, \
             lower spec.pipeline.replicas or remove spec.pipeline.hardAntiAffinity"
        );
        job.omit(&join(replica, "podAntiAffinityPreset"), why);
    }
}

/// Drops the master's settings that the replicas also have, and reports those that differ.
fn prefer_replica(job: &mut Conversion, master: &str, replica: &str) {
    let settings = job.peek(replica).and_then(Value::as_object).cloned();
    for (key, value) in settings
        .iter()
        .flatten()
        .filter(|(_, it)| !tree::is_empty(it))
    {
        let path = join(master, key);
        let differs = job.peek(&path) != Some(value);
        if job.discard(&path) && differs {
            job.omit(
                &path,
                format!("all data pods are identical, so {replica}.{key} is used"),
            );
        }
    }
}

fn section(job: &mut Conversion, from: &str) {
    let (kind, template) = (Component::Data, "pipeline.podTemplate.spec");
    resources(job, from, "pipeline");
    pod_metadata(job, from);
    job.copy_keys(from, "pipeline", "terminationGracePeriodSeconds");
    job.copy_keys(from, template, "automountServiceAccountToken dnsConfig dnsPolicy hostAliases initContainers shareProcessNamespace");
    job.copy(&join(from, "extraPodSpec"), template);
    pods::service_account(job, &join(from, "serviceAccount"));
    pods::copy(
        job,
        from,
        kind,
        &[
            ("podSecurityContext", "securityContext"),
            ("sidecars", "containers"),
            ("extraVolumes", "volumes"),
        ],
    );
    pods::container(
        job,
        from,
        (kind, kind.as_str()),
        &[
            ("containerSecurityContext", "securityContext"),
            ("extraEnvVars", "env"),
            ("extraVolumeMounts", "volumeMounts"),
        ],
    );
    affinity_presets(job, from);
    placement::convert(job, from, kind);
    let retention = join(from, "persistentVolumeClaimRetentionPolicy");
    if job.is_enabled(&retention, false) {
        server::retention(job, &retention);
    }
}

fn pod_metadata(job: &mut Conversion, from: &str) {
    job.copy(
        &join(from, "podLabels"),
        "pipeline.podTemplate.metadata.labels",
    );
    job.copy(
        &join(from, "podAnnotations"),
        "pipeline.podTemplate.metadata.annotations",
    );
}

fn affinity_presets(job: &mut Conversion, from: &str) {
    let (pod, node) = (
        join(from, "podAntiAffinityPreset"),
        join(from, "nodeAffinityPreset"),
    );
    // An explicit affinity disables the presets.
    if job
        .peek(&join(from, "affinity"))
        .is_some_and(|it| !tree::is_empty(it))
    {
        job.discard(&pod);
        job.discard(&node);
    }
    if job.peek(&pod).is_some_and(|it| it == "hard") {
        job.discard(&pod);
        job.set("pipeline.hardAntiAffinity", true);
    }
    let Some(preset) = job.take::<Value>(&node) else {
        return;
    };
    let term = json!({ "matchExpressions": [{ "key": preset["key"], "operator": "In", "values": preset["values"] }] });
    let affinity = match preset["type"].as_str() {
        Some("hard") => {
            json!({ "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [term] } })
        }
        Some("soft") => {
            json!({ "preferredDuringSchedulingIgnoredDuringExecution": [{ "weight": 1, "preference": term }] })
        }
        Some(_) | None => return job.omit(&node, "type must be soft or hard"),
    };
    job.set_checked(&node, "pipeline.affinity.nodeAffinity", &affinity);
}

/// The charts' default preset is pruned. Its limit of 192Mi shows that the data fits the Pipeline's default.
pub(super) fn note_default_preset(job: &mut Conversion, section: &str) {
    let preset = job.peek(&join(section, "resourcesPreset"));
    job.fits_default_memory = preset.is_some_and(|it| it == "nano");
}

/// Explicit resources take precedence over a preset.
pub(super) fn resources(job: &mut Conversion, from: &str, to: &str) {
    let (path, to) = (join(from, "resourcesPreset"), join(to, "resources"));
    let own = job.take::<Value>(&join(from, "resources"));
    let name = job.text(&path);
    let preset = PRESETS
        .iter()
        .find(|(known, _)| name.as_deref() == Some(known));
    let preset = preset.map(|(_, [cpu, memory, cpu_limit, memory_limit])| {
        json!({ "requests": { "cpu": cpu, "memory": memory }, "limits": { "cpu": cpu_limit, "memory": memory_limit } })
    });
    match own.or(preset) {
        Some(_) if job.result(&to).is_some() => job.omit(
            &join(from, "resources"),
            format!("conflicts with other resources; check spec.{to}"),
        ),
        Some(resources) => job.set_checked(&join(from, "resources"), &to, &resources),
        None if name.is_some() => job.omit(&path, format!("unknown preset; set spec.{to}")),
        None => {}
    }
}

/// All data pods get PVCs if any server had one, so that no data ends up only in memory.
fn storage(job: &mut Conversion, sections: &[&str]) {
    let paths = sections.iter().map(|it| join(it, "persistence"));
    let (with, without): (Vec<_>, Vec<_>) =
        paths.partition(|it| job.take(&join(it, "enabled")).unwrap_or(true));
    for path in &without {
        if with.is_empty() {
            server::decline_claims(job);
            job.copy_keys(path, server::EMPTY_DIR, "medium sizeLimit");
        } else {
            job.omit(path, "all data pods are identical, so all get a PVC");
        }
        job.discard(path);
    }
    if let [master, replica] = with.as_slice() {
        prefer_replica(job, master, replica);
    }
    if !with.is_empty() {
        server::chart_claim(job, &with, "8Gi");
    }
    job.prune(
        "global.storageClass global.defaultStorageClass persistence.medium persistence.sizeLimit",
    );
}
