//! Converts the values of the Valkey project's chart. Absent values take the chart's defaults where
//! those matter to clients or data.

use serde_json::{Map, Value, json};

use self::layout::Layout;
use crate::{
    api::label::Component,
    plugin::source::import::{
        conversion::Conversion,
        follow, placement, pods, server,
        tree::{self, join},
    },
};

mod layout;
mod sentinel;
mod users;

/// The version for values that name none: the newest tested one that the chart installs.
const NEWEST: &str = "9.1";
/// The size of a PVC that replaces a volume of unknown size.
const CLAIM_SIZE: &str = "8Gi";

/// Defaults, and settings of the chart's own objects and scripts.
const UNNEEDED: &str = "nameOverride fullnameOverride initResources startupProbe livenessProbe readinessProbe deploymentStrategy \
    podDisruptionBudget workloadAnnotations replicationUser disklessSync dataStorage.subPath dataStorage.volumeName \
    dataStorage.keepPvc service.enabled exporter.image exporter.port=9121 http=9121 serviceMonitor.port podMonitor.port \
    clusterDomain=cluster.local pullPolicy=IfNotPresent automount=false fsGroup=1000 runAsUser=1000 runAsGroup=1000 \
    type=ClusterIP port=6379 nodePort=0 accessModes=[\"ReadWriteOnce\"] valkeyLogLevel=notice replicaCount=1 \
    honorLabels=false sampleLimit=false targetLimit=false persistence.subPath persistence.keepOnUninstall \
    metrics.service.port=9121 terminationGracePeriodSeconds=30";

const UNSUPPORTED: &[(&str, &str)] = &[
    (
        "metrics.service",
        "there is no separate Service for metrics; scrape the pods with spec.monitoring.podMonitor",
    ),
    (
        "haproxy",
        "no proxy is needed; connect its clients to the master's Service",
    ),
    (
        "tls.volume",
        "put the certificate in a Secret and set spec.tls.secretName",
    ),
    ("service", server::EXPOSED),
    (
        "networkPolicy",
        "list the clients in spec.networking.networkPolicy",
    ),
    (
        "extraSecretValkeyConfigs",
        "this Secret is not in the input; copy its directives to spec.pipeline.customConfig",
    ),
    (
        "extraValkeySecrets extraValkeyConfigs extraExporterSecrets extraStorage",
        "add the volumes and their mounts to podTemplate",
    ),
    (
        "replicaCount",
        "these were independent servers; the Pipeline has one, and spec.pipeline.replicas adds replicas of it",
    ),
];

/// `major` is the chart's major version, if a wrapper states it.
pub(super) fn convert(mut job: Conversion, major: Option<u32>) -> Conversion {
    let layout = Layout::of(&job, major);
    let has_sentinels = layout == Layout::Current && job.is_enabled("sentinel", false);
    job.endpoints = if has_sentinels {
        follow::valkey_with_sentinels(&job)
    } else {
        follow::valkey(&job)
    };
    // Before pruning, because users and variables can have any name.
    let has_password = users::convert(&mut job);
    variables(&mut job, "env");
    variables(&mut job, "metrics.exporter.extraEnvs");
    if layout == Layout::Current {
        layout::rename_current_keys(&mut job);
    }
    // Early versions name the section `storage`, and create a PVC whenever it has a size.
    if job.peek("dataStorage").is_none() && job.peek("storage").is_some_and(Value::is_object) {
        job.rename("storage", "dataStorage");
        job.default_to("dataStorage.enabled", true);
    }
    job.prune(UNNEEDED);
    job.prune(pods::RESTRICTED);
    image(&mut job);
    // The chart refuses Sentinels without replicas.
    if job.is_enabled("replica", has_sentinels) {
        replicated(&mut job, layout);
    } else {
        standalone(&mut job, layout);
    }
    if let Some(level) = job.text("valkeyLogLevel") {
        job.set(
            "pipeline.customConfig",
            json!([format!("loglevel {level}")]),
        );
    }
    server::copy_directives(&mut job, "valkeyConfig", "pipeline");
    if has_password {
        server::load_balancer(&mut job, "service", "type");
    }
    tls(&mut job);
    if has_sentinels {
        sentinel::convert(&mut job);
    }
    templates(&mut job);
    if !has_sentinels {
        placement::share_with_dukes(&mut job);
    }
    metrics(&mut job);
    job.reject(UNSUPPORTED);
    job.reject(pods::UNSUPPORTED);
    job
}

/// The chart runs the official image without its start script, so the image is kept.
fn image(job: &mut Conversion) {
    let repository = job.text("image.repository");
    let repository = repository.as_deref().unwrap_or("valkey/valkey");
    // Early versions had no `registry`, and the repository included it.
    let has_registry = repository
        .split_once('/')
        .is_some_and(|(host, _)| host.contains(['.', ':']));
    let registries = [job.text("global.imageRegistry"), job.text("image.registry")];
    let name = match registries.into_iter().flatten().next() {
        Some(registry) => format!("{registry}/{repository}"),
        None if has_registry => repository.to_owned(),
        None => format!("docker.io/{repository}"),
    };
    let tag = job.text("image.tag");
    let tag = tag.as_deref().or(job.default_series);
    if tag.is_none() {
        job.omit("image.tag", server::VERSION_UNKNOWN);
    }
    server::image(
        job,
        "image.tag",
        &format!("{name}:{}", tag.unwrap_or(NEWEST)),
    );
    job.copy("image.pullPolicy", "pipeline.imagePullPolicy");
    pods::pull_secrets(job, "global.imagePullSecrets");
    pods::pull_secrets(job, "imagePullSecrets");
}

fn replicated(job: &mut Conversion, layout: Layout) {
    let path = "replica.replicas";
    let count = job.take::<i32>(path);
    if count.is_some() && layout == Layout::Unknown {
        let why = "the master is added to this number, as before version 1.0 of the chart; for a later version, lower \
                   spec.pipeline.replicas by 1";
        job.omit(path, why);
    }
    let master = i32::from(layout != Layout::Current);
    job.set(
        "pipeline.replicas",
        count.map_or(3, |it| it.saturating_add(master)),
    );
    job.discard("dataStorage");
    let mut sections = Vec::from_iter(persistence(job, layout));
    sections.push("replica.persistence".to_owned());
    server::chart_claim(job, &sections, CLAIM_SIZE);
    server::retention(job, "replica.persistentVolumeClaimRetentionPolicy");
    job.copy(
        "replica.service.annotations",
        "services.replicas.annotations",
    );
    let lag: u32 = job.take("replica.minReplicasMaxLag").unwrap_or(10);
    if let Some(count @ 1..) = job.take::<u32>("replica.minReplicasToWrite") {
        let lines = [
            format!("min-replicas-to-write {count}"),
            format!("min-replicas-max-lag {lag}"),
        ];
        job.set("pipeline.customConfig", json!(lines));
    }
}

fn standalone(job: &mut Conversion, layout: Layout) {
    job.set("pipeline.replicas", 1);
    job.set("duke.replicas", 1);
    let path = |key| join("dataStorage", key);
    let has_size = job
        .peek(&path("requestedSize"))
        .is_some_and(|it| !tree::is_empty(it));
    let is_enabled = job.take(&path("enabled"));
    let mut has_volume = is_enabled == Some(true) && has_size;
    // The chart mounts these whether or not the section is enabled.
    for key in ["persistentVolumeClaimName", "hostPath"] {
        if job.discard(&path(key)) {
            job.omit(&path(key), server::EXISTING_CLAIM);
            has_volume = true;
        }
    }
    let is_declined =
        is_enabled == Some(false) || job.peek("persistence.enabled") == Some(&Value::Bool(false));
    let mut sections = Vec::from_iter(persistence(job, layout));
    if has_volume {
        job.rename(&path("requestedSize"), &path("size"));
        job.rename(&path("className"), &path("storageClass"));
        sections.push("dataStorage".to_owned());
    } else {
        job.prune("requestedSize className dataStorage.accessModes dataStorage.annotations dataStorage.labels");
    }
    if !sections.is_empty() {
        server::chart_claim(job, &sections, CLAIM_SIZE);
    } else if is_declined {
        server::decline_claims(job);
    }
}

/// The section `persistence`, if it asks for a volume. Before 1.0 only forks have it, and their data must not end up without one.
fn persistence(job: &mut Conversion, layout: Layout) -> Option<String> {
    let section = "persistence";
    job.peek(section)
        .filter(|it| it.is_object() && !tree::is_empty(it))?;
    if !job.is_enabled(section, true) {
        return None;
    }
    if layout != Layout::Current {
        let why = "before version 1.0, only forks of the Valkey project's chart have this section; check the Pipeline's volume";
        job.omit(section, why);
    }
    for path in ["existingClaim", "hostPath"].map(|key| join(section, key)) {
        if job.discard(&path) {
            job.omit(&path, server::EXISTING_CLAIM);
        }
    }
    Some(section.to_owned())
}

fn tls(job: &mut Conversion) {
    if !job.is_enabled("tls", false) {
        return;
    }
    let client_auth = if job.take("tls.requireClientCertificate") == Some(true) {
        "Require"
    } else {
        "None"
    };
    job.default_to("tls.serverPublicKey", "server.crt");
    job.default_to("tls.serverKey", "server.key");
    job.discard("tls.dhParamKey");
    let files = ["tls.serverPublicKey", "tls.serverKey", "tls.caPublicKey"];
    server::tls(job, "tls.existingSecret", files, client_auth);
}

/// Rewrites a map of environment variables as the list that containers have.
fn variables(job: &mut Conversion, path: &str) {
    let map: Map<String, Value> = job.take(path).unwrap_or_default();
    if !map.is_empty() {
        let list = map
            .iter()
            .map(|(name, value)| json!({ "name": name, "value": tree::text(value) }));
        job.replace(path, list.collect());
    }
}

fn templates(job: &mut Conversion) {
    let kind = Component::Data;
    for (from, to) in [
        ("resources", "pipeline.resources"),
        ("commonLabels", "inheritedMetadata.labels"),
        ("podLabels", "pipeline.podTemplate.metadata.labels"),
        (
            "podAnnotations",
            "pipeline.podTemplate.metadata.annotations",
        ),
        ("service.annotations", "services.master.annotations"),
        ("clusterDomain", "networking.clusterDomain"),
    ] {
        job.copy(from, to);
    }
    placement::convert(job, "", kind);
    job.copy_keys("", "pipeline", "terminationGracePeriodSeconds");
    pods::service_account(job, "serviceAccount");
    pods::copy(
        job,
        "",
        kind,
        &[
            ("podSecurityContext", "securityContext"),
            ("runtimeClassName", "runtimeClassName"),
            ("extraContainers", "containers"),
            ("extraInitContainers", "initContainers"),
            ("extraVolumes", "volumes"),
        ],
    );
    pods::container(
        job,
        "",
        (kind, kind.as_str()),
        &[
            ("securityContext", "securityContext"),
            ("env", "env"),
            ("extraVolumeMounts", "volumeMounts"),
        ],
    );
}

fn metrics(job: &mut Conversion) {
    for section in ["serviceMonitor", "podMonitor", "prometheusRule"] {
        let path = |key| format!("metrics.{section}.{key}");
        job.rename(&path("extraLabels"), &path("additionalLabels"));
    }
    if !pods::chart_exporter(job, "metrics") {
        return;
    }
    let from = "metrics.exporter";
    job.copy_keys(from, "pipeline.exporter", "args resources");
    job.copy(&join(from, "extraEnvs"), "pipeline.exporter.env");
    pods::container(
        job,
        from,
        (Component::Data, "exporter"),
        &[
            ("securityContext", "securityContext"),
            ("extraVolumeMounts", "volumeMounts"),
        ],
    );
    pods::alerts(job, "metrics.prometheusRule");
}
