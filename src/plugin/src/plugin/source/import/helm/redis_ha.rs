//! Converts the values of the redis-ha chart. Absent values take the chart's defaults where those
//! matter to clients or data.

use serde_json::{Value, json};

use crate::{
    api::{MASTER_NAME, label::Component},
    plugin::source::import::{
        conversion::Conversion, follow, input, placement, pods, server, tree,
    },
};

/// Defaults, and settings of the chart's own objects and scripts.
const UNNEEDED: &str = "nameOverride fullnameOverride global.compatibility podManagementPolicy updateStrategy minReadySeconds \
    configmapTest rbac init splitBrainDetection podDisruptionBudget livenessProbe readinessProbe startupProbe \
    automountToken=false runAsUser=1000 fsGroup=1000 pullPolicy=IfNotPresent redis.port=6379 sentinel.port=26379 \
    sentinel.quorum=2 sentinel.authKey sentinel.authClients resolveHostnames announceHostnames tlsReplication config.maxmemory=0 \
    config.down-after-milliseconds=10000 config.failover-timeout=180000 config.parallel-syncs=5 config.maxclients=10000 \
    exporter.image exporter.tag exporter.port=9121 exporter.portName exporter.address scrapePath=/metrics disableAPICheck \
    hostPath.chown restore.timeout restore.existingSecret=false prometheusRule.interval podSecurityPolicy source=false \
    preStop.exec.command=[\"/bin/sh\",\"/readonly-config/trigger-failover-if-master.sh\"]";

/// The chart's directives that differ from a Pipeline's defaults.
const DIRECTIVES: [(&str, &str); 4] = [
    ("min-replicas-to-write", "1"),
    ("min-replicas-max-lag", "5"),
    ("maxmemory-policy", "volatile-lru"),
    ("save", "900 1"),
];

const UNSUPPORTED: &[(&str, &str)] = &[
    (
        "haproxy",
        "not needed: point its clients at the Service pipeline-<NAME>, which routes to the master",
    ),
    ("disableCommands", server::COMMANDS),
    (
        "affinity",
        "a template string cannot be converted; set spec.pipeline.affinity",
    ),
    ("hostPath", "host paths are not supported; use a PVC"),
    (
        "networkPolicy",
        "list the clients in spec.networking.networkPolicy",
    ),
    ("ro_replicas", "every replica can be promoted"),
    ("sysctlImage", "set sysctls on the nodes or in podTemplate"),
    (
        "sentinel.auth sentinel.password sentinel.existingSecret",
        "add the Sentinels' login to spec.duke.users",
    ),
    (
        "sentinel.customConfig",
        "set the failover timings in spec.duke",
    ),
];

pub(super) fn convert(mut job: Conversion) -> Conversion {
    job.endpoints = follow::redis_ha(&job);
    job.prune(UNNEEDED);
    job.prune(pods::RESTRICTED);
    let replicas = job.take("replicas").unwrap_or(3);
    job.set("pipeline.replicas", replicas);
    data(&mut job);
    access(&mut job);
    templates(&mut job);
    job.copy_keys("sentinel", "duke", "resources");
    server::copy_directives(&mut job, "sentinel.config", "duke");
    server::chart_quorum(&mut job, replicas);
    server::master_name(&mut job, "redis.masterGroupName", MASTER_NAME);
    pods::chart_exporter(&mut job, "exporter");
    pods::alerts(&mut job, "prometheusRule");
    job.reject(UNSUPPORTED);
    job.reject(pods::UNSUPPORTED);
    job
}

fn data(job: &mut Conversion) {
    match (job.text("image.repository"), job.text("image.tag")) {
        (Some(name), Some(tag)) => server::image(job, "image.tag", &format!("{name}:{tag}")),
        (name, tag) => server::official_image(
            job,
            "image.tag",
            name.is_some_and(|it| it.contains("valkey")),
            tag.as_deref(),
        ),
    }
    job.copy("image.pullPolicy", "pipeline.imagePullPolicy");
    job.copy_keys(
        "redis",
        "pipeline",
        "resources terminationGracePeriodSeconds",
    );
    // A custom file replaces the whole map.
    let mut lines = server::directives(job, "redis.customConfig");
    if lines.is_empty() {
        let unset = DIRECTIVES
            .iter()
            .filter(|(name, _)| job.peek(&tree::join("redis.config", name)).is_none());
        lines.extend(unset.map(|(name, value)| format!("{name} {value}")));
        lines.extend(server::directives(job, "redis.config"));
    }
    job.discard("redis.config");
    job.set("pipeline.customConfig", lines);
    if job.peek("redis.disableCommands").is_none() {
        job.omit("redis.disableCommands", server::COMMANDS);
    }
    if job.is_enabled("persistentVolume", true) {
        server::chart_claim(job, &["persistentVolume".to_owned()], "10Gi");
        job.discard("emptyDir");
    } else {
        server::decline_claims(job);
        job.copy("emptyDir", server::EMPTY_DIR);
    }
}

fn access(job: &mut Conversion) {
    let paths = ["existingSecret", "authKey", "redisPassword"];
    if job.take("auth") == Some(true) {
        server::password(job, paths, "auth");
        if job.peek("haproxy.enabled").is_some_and(|it| it == true) {
            server::load_balancer(job, "haproxy.service", "type");
        }
    }
    if job.peek("sentinel.auth").is_none_or(|it| it == false) {
        job.prune("sentinel.password sentinel.existingSecret");
    }
    if job.discard("redis.tlsPort") {
        let client_auth = match job
            .take::<Value>("redis.authClients")
            .as_ref()
            .map(tree::text)
            .as_deref()
        {
            Some("no" | "false") => "None",
            Some("optional") => "Optional",
            Some(_) | None => "Require",
        };
        if job.peek("tls.certFile").is_none() {
            job.omit(
                "tls.secretName",
                "the Secret must have the keys tls.crt and tls.key; add them",
            );
        }
        server::tls(
            job,
            "tls.secretName",
            ["tls.certFile", "tls.keyFile", "tls.caCertFile"],
            client_auth,
        );
        if job.peek("redis.port").is_none_or(|port| port != 0) {
            job.set("tls.plaintext", "Allowed");
        }
        job.prune("port=0");
    }
    for path in paths.into_iter().chain(["tls", "redis.authClients"]) {
        job.discard(path);
    }
}

/// The chart takes `affinity` as a string of YAML, which replaces its other affinity settings.
fn parse_affinity(job: &mut Conversion) {
    let text = job.peek("affinity").and_then(Value::as_str);
    // The chart's own example selects its pods with these two expressions.
    let text = text.map(|it| {
        it.replace("{{ template \"redis-ha.name\" . }}", "redis-ha")
            .replace("{{ .Release.Name }}", "redis-ha")
    });
    let text = text.filter(|it| !it.contains("{{"));
    match text.and_then(|it| input::objects(&it, &mut job.omitted).ok()?.pop()) {
        Some(affinity) => {
            job.replace("affinity", affinity);
            job.discard("additionalAffinities");
            job.discard("hardAntiAffinity");
        }
        None => job.set("pipeline.hardAntiAffinity", true),
    }
}

fn templates(job: &mut Conversion) {
    let kind = Component::Data;
    if job.is_enabled("topologySpreadConstraints", false) {
        let path = |key| tree::join("topologySpreadConstraints", key);
        let constraint = json!({
            "maxSkew": job.take::<i32>(&path("maxSkew")).unwrap_or(1),
            "topologyKey": job.text(&path("topologyKey")).as_deref().unwrap_or("topology.kubernetes.io/zone"),
            "whenUnsatisfiable": job.text(&path("whenUnsatisfiable")).as_deref().unwrap_or("ScheduleAnyway"),
        });
        job.set(
            "pipeline.podTemplate.spec.topologySpreadConstraints",
            json!([constraint]),
        );
    }
    parse_affinity(job);
    job.copy_keys("global", "pipeline.podTemplate.spec", "priorityClassName");
    placement::convert(job, "", kind);
    placement::affinity(job, "additionalAffinities", kind);
    placement::share_with_dukes(job);
    for (from, to) in [
        ("extraLabels", "inheritedMetadata.labels"),
        ("labels", "pipeline.podTemplate.metadata.labels"),
        (
            "podAnnotations",
            "pipeline.podTemplate.metadata.annotations",
        ),
        (
            "redis.podAnnotations",
            "pipeline.podTemplate.metadata.annotations",
        ),
        ("serviceLabels", "services.master.labels"),
    ] {
        job.copy(from, to);
    }
    pods::pull_secrets(job, "imagePullSecrets");
    pods::service_account(job, "serviceAccount");
    pods::copy(
        job,
        "",
        kind,
        &[
            ("securityContext", "securityContext"),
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
            ("containerSecurityContext", "securityContext"),
            ("redis.extraVolumeMounts", "volumeMounts"),
            ("redis.envFrom", "envFrom"),
        ],
    );
}
