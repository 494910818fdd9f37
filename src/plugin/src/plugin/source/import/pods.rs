//! Conversions of pod, container and exporter settings that several sources share.

use serde_json::{Map, Value, json};

use super::{
    conversion::Conversion,
    tree::{self, join},
};
use crate::api::label::Component;

/// Security settings that every Pipeline has.
pub(super) const RESTRICTED: &str = "runAsNonRoot=true allowPrivilegeEscalation=false readOnlyRootFilesystem=true \
    seccompProfile.type=RuntimeDefault capabilities.drop=[\"ALL\"]";

/// Reasons for settings that no source can keep. Sections precede the keys that occur in them.
pub(super) const UNSUPPORTED: &[(&str, &str)] = &[
    (
        "bootstrapNode externalMaster externalPrimary",
        "to replicate from that server, set spec.standby.source.address to its host:port",
    ),
    (
        "serviceMonitor.namespace podMonitor.namespace",
        "the PodMonitor is created in the Pipeline's namespace; check that Prometheus selects it",
    ),
    (
        "scrapeTimeout relabelings relabellings metricRelabelings podTargetLabels honorLabels sampleLimit targetLimit \
         telemetryPath serviceMonitor.timeout serviceMonitor.annotations podMonitor.annotations",
        "the built-in PodMonitor has no such option; if you need it, disable spec.monitoring.podMonitor and create your own",
    ),
    (
        "master.annotations primary.annotations replica.annotations sentinel.annotations redis.annotations \
         secretAnnotations authSecretAnnotations configmap.labels",
        "to label or annotate all of the Pipeline's objects, use spec.inheritedMetadata",
    ),
    (
        "podAffinityPreset",
        "write the rule in spec.pipeline.affinity",
    ),
    (
        "exporter.script",
        "mount the script with podTemplate and name it in spec.pipeline.exporter.args",
    ),
    (
        "restore",
        "to start from an RDB file or a running server, set spec.bootstrap.rdb or spec.standby",
    ),
    (
        "customLivenessProbe customStartupProbe startupConfigMap",
        "the probe may depend on the old pods; if you still need it, set it in podTemplate",
    ),
    (
        "customReadinessProbe",
        "readiness cannot be customised: a pod is ready while it is in sync",
    ),
    (
        "hostNetwork hostPort",
        "the host network is not supported; connect through the Services",
    ),
    (
        "port ports containerPorts",
        "ports are fixed: 6379 (TLS: 6380), 26379 for Sentinel and 9121 for metrics; update the clients",
    ),
    (
        "command args customCommand customArgs preExecCmds",
        "start commands depend on the old image; use spec.pipeline.config or spec.pipeline.command",
    ),
    (
        "lifecycle lifecycleHooks",
        "hooks are not converted; the agent switches over before a master stops",
    ),
];

/// Copies `(source key, pod spec key)` pairs from the section `from` into a pod template.
pub(super) fn copy(job: &mut Conversion, from: &str, pods: Component, keys: &[(&str, &str)]) {
    for (old, new) in keys {
        let path = join(from, old);
        drop_root(job, &path);
        job.copy(&path, &format!("{}.podTemplate.spec.{new}", pods.as_str()));
    }
}

/// Copies `(source key, container key)` pairs into one of the operator's containers.
pub(super) fn container(
    job: &mut Conversion,
    from: &str,
    (pods, name): (Component, &str),
    keys: &[(&str, &str)],
) {
    for &(old, new) in keys {
        let path = join(from, old);
        drop_root(job, &path);
        let Some(mut value) = job.take::<Value>(&path) else {
            continue;
        };
        if let ("env", Some(variables)) = (new, value.as_array_mut()) {
            variables.retain(|variable| {
                let name = variable["name"].as_str().unwrap_or_default();
                let is_for_script = ["BITNAMI_", "REDIS_", "VALKEY_"]
                    .iter()
                    .any(|it| name.starts_with(it));
                if is_for_script {
                    job.omit(
                        &format!("{path}[{name}]"),
                        "only the old image's start script reads this; use spec.pipeline.config",
                    );
                }
                !is_for_script
            });
        }
        if !tree::is_empty(&value) {
            let to = join(pods.as_str(), "podTemplate.spec.containers");
            job.set_checked(&path, &to, &json!([{ "name": name, new: value }]));
        }
    }
}

/// The kubelet would refuse UID 0, because the pods have `runAsNonRoot`.
fn drop_root(job: &mut Conversion, context: &str) {
    let path = join(context, "runAsUser");
    if job.peek(&path).is_some_and(|user| user == 0) {
        job.discard(&path);
        job.omit(&path, "the pods run as a non-root user");
    }
}

/// Converts pull Secrets, which charts accept as names or as references, for both kinds of pod.
pub(super) fn pull_secrets(job: &mut Conversion, from: &str) {
    for secret in job.take::<Vec<Value>>(from).unwrap_or_default() {
        let reference = json!({ "name": tree::text(secret.get("name").unwrap_or(&secret)) });
        for to in ["pipeline.imagePullSecrets", "duke.imagePullSecrets"] {
            let known = job.result(to).and_then(Value::as_array);
            if known.is_none_or(|all| !all.contains(&reference)) {
                job.set(to, json!([reference]));
            }
        }
    }
}

/// Uses an existing service account. One that the chart created disappears with the release.
pub(super) fn service_account(job: &mut Conversion, from: &str) {
    if job.take(&join(from, "create")) == Some(false) {
        job.copy(
            &join(from, "name"),
            "pipeline.podTemplate.spec.serviceAccountName",
        );
    }
    if job.discard(from) {
        job.omit(
            from,
            "create the service account yourself and name it in podTemplate",
        );
    }
}

/// Converts the exporter section of a chart, and returns whether it is enabled.
pub(super) fn chart_exporter(job: &mut Conversion, from: &str) -> bool {
    if !job.is_enabled(from, false) {
        return false;
    }
    job.set("pipeline.exporter.enabled", true);
    job.copy_keys(from, "pipeline.exporter", "resources");
    let flags: Map<String, Value> = job.take(&join(from, "extraArgs")).unwrap_or_default();
    let flags = flags
        .iter()
        .map(|(flag, value)| format!("--{flag}={}", tree::text(value)));
    job.set("pipeline.exporter.args", flags.collect::<Value>());
    for monitor in ["serviceMonitor", "podMonitor"].map(|key| join(from, key)) {
        if job.is_enabled(&monitor, false) {
            job.set("monitoring.podMonitor.enabled", true);
            job.copy_keys(&monitor, "monitoring.podMonitor", "interval labels");
            job.copy(
                &join(&monitor, "additionalLabels"),
                "monitoring.podMonitor.labels",
            );
        }
    }
    true
}

/// Enables the built-in alerts in place of a chart's.
pub(super) fn alerts(job: &mut Conversion, from: &str) {
    if job.is_enabled(from, false) {
        job.set("monitoring.prometheusRule.enabled", true);
        job.copy(
            &join(from, "additionalLabels"),
            "monitoring.prometheusRule.labels",
        );
        if job.discard(from) {
            job.omit(
                from,
                "the built-in alerts are enabled; move custom rules to your own PrometheusRule",
            );
        }
    }
}
