//! Converts the resources of OT-CONTAINER-KIT's operator: a `RedisReplication` with its `RedisSentinel`, or a single `Redis`.

use serde_json::{Value, json};

use super::{
    conversion::Conversion,
    follow, placement, pods, server,
    tree::{self, join},
};
use crate::api::{MASTER_NAME, image, label::Component};

/// Defaults, and settings of the old workloads and images.
pub(super) const UNNEEDED: &str = "updateStrategy podManagementPolicy ignoreAnnotations minReadySeconds livenessProbe readinessProbe pdb \
    serviceType=ClusterIP sentinel.persistentVolumeClaimRetentionPolicy redisExporter.image redisExporter.port=9121 sentinel.image \
    sentinel.imagePullPolicy redisPort=6379 redisReplicationName redisReplicationPassword resolveHostnames announceHostnames \
    quorum=2 parallelSyncs=1 failoverTimeout=10000 downAfterMilliseconds=5000";

pub(super) const ADDITIONAL: &str = "spec.redisConfig.additionalRedisConfig";

const UNSUPPORTED: &[(&str, &str)] = &[
    (
        "additionalRedisConfig",
        "this ConfigMap is not in the input; add it, or copy its directives to customConfig",
    ),
    (
        "additionalSentinelConfig",
        "set the failover timings in spec.duke",
    ),
    ("acl", "declare each user in spec.auth.users"),
    ("service", server::EXPOSED),
    ("initContainer", "add it to podTemplate.spec.initContainers"),
];

/// Whether a resource is a `Redis` or a `RedisReplication`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Topology {
    Standalone,
    Replicated,
}

/// Embeds each `RedisSentinel` in the `RedisReplication` that it monitors, and its ConfigMap too.
pub(super) fn with_sentinels(mut objects: Vec<Value>) -> Vec<Value> {
    embed_config_maps(&mut objects);
    let (sentinels, mut rest): (Vec<_>, Vec<_>) = objects
        .into_iter()
        .partition(|it| it["kind"] == "RedisSentinel");
    for sentinel in sentinels {
        let is_monitored = |it: &&mut Value| {
            it["kind"] == "RedisReplication"
                && it["metadata"]["name"]
                    == sentinel["spec"]["redisSentinelConfig"]["redisReplicationName"]
                && it["metadata"]["namespace"] == sentinel["metadata"]["namespace"]
        };
        let Some(replication) = rest.iter_mut().find(is_monitored) else {
            rest.push(sentinel);
            continue;
        };
        let mut spec = sentinel["spec"].clone();
        let mut embedded = json!({ "masterGroupName": "myMaster", "size": tree::remove(&mut spec, "clusterSize") });
        let parts =
            ["kubernetesConfig", "redisSentinelConfig"].map(|key| tree::remove(&mut spec, key));
        for part in parts
            .into_iter()
            .flatten()
            .chain([spec])
            .filter(Value::is_object)
        {
            tree::merge(&mut embedded, part);
        }
        tree::insert(replication, "spec.sentinel", embedded);
    }
    rest
}

/// Replaces each reference to a ConfigMap in the input with the lines of the file that servers include.
fn embed_config_maps(objects: &mut [Value]) {
    let maps: Vec<Value> = objects
        .iter()
        .filter(|it| it["kind"] == "ConfigMap")
        .cloned()
        .collect();
    let paths = ["spec", "spec.redisLeader", "spec.redisFollower"]
        .map(|it| join(it, "redisConfig.additionalRedisConfig"));
    for object in objects {
        for path in &paths {
            let map = maps.iter().find(|map| {
                tree::get(object, path) == Some(&map["metadata"]["name"])
                    && object["metadata"]["namespace"] == map["metadata"]["namespace"]
            });
            if let Some(text) = map.and_then(|it| it["data"]["redis-additional.conf"].as_str()) {
                tree::insert(object, path, text.lines().collect());
            }
        }
    }
}

/// Converts the settings under `spec`.
pub(super) fn convert(mut job: Conversion, topology: Topology) -> Conversion {
    job.endpoints = follow::redis_replication(&job, topology == Topology::Standalone);
    if topology == Topology::Standalone {
        job.set("pipeline.replicas", 1);
        job.set("duke.replicas", 1);
    }
    job.prune(UNNEEDED);
    convert_servers(job)
}

/// Converts the settings that a `RedisCluster` has too.
pub(super) fn convert_servers(mut job: Conversion) -> Conversion {
    section(&mut job, "spec", Component::Data);
    if job.peek("spec.sentinel").is_some() {
        sentinel(&mut job);
    } else {
        placement::share_with_dukes(&mut job);
    }
    data(&mut job);
    job.reject(UNSUPPORTED);
    job.reject(pods::UNSUPPORTED);
    job
}

fn data(job: &mut Conversion) {
    let replicas = job.take::<i32>("spec.clusterSize");
    job.set("pipeline.replicas", replicas);
    if job.peek("spec.kubernetesConfig.redisSecret.name").is_some() {
        server::load_balancer(job, "spec.kubernetesConfig.service", "serviceType");
    }
    job.copy_keys("spec", "pipeline", "terminationGracePeriodSeconds");
    job.copy_keys(
        "spec.kubernetesConfig",
        "pipeline",
        "resources imagePullPolicy",
    );
    job.copy(
        "spec.kubernetesConfig.service.annotations",
        "services.master.annotations",
    );
    job.copy(
        "spec.redisConfig.maxMemoryPercentOfLimit",
        "pipeline.memory.maxMemoryPercent",
    );
    pods::pull_secrets(job, "spec.kubernetesConfig.imagePullSecrets");
    let from = "spec.kubernetesConfig.image";
    match job.text(from).unwrap_or_default() {
        name if name.is_empty() || name.contains("opstree/") => {
            server::official_image(job, from, name.contains("valkey"), image::tag(&name));
        }
        name => server::image(job, from, &name),
    }
    if let Some(name) = job.text("spec.kubernetesConfig.redisSecret.name") {
        job.set("auth.secret.name", name);
        let key = job.text("spec.kubernetesConfig.redisSecret.key");
        job.set("auth.secret.keys", key.map(|key| json!([key])));
    }
    if job.peek("spec.TLS").is_some_and(|it| !tree::is_empty(it)) {
        server::tls(
            job,
            "spec.TLS.secret.secretName",
            ["spec.TLS.cert", "spec.TLS.key", "spec.TLS.ca"],
            "Optional",
        );
    }
    server::claim_template(job, "spec.storage.volumeClaimTemplate");
    job.copy(
        "spec.storage.keepAfterDelete",
        "pipeline.storage.keepAfterDeletion",
    );
    server::retention(
        job,
        "spec.kubernetesConfig.persistentVolumeClaimRetentionPolicy",
    );
    // That operator enables the AOF whenever there is a volume.
    if job.result(server::CLAIM).is_some() {
        job.set("pipeline.customConfig", json!(["appendonly yes"]));
    }
    if job.peek(ADDITIONAL).is_some_and(Value::is_array) {
        server::copy_directives(job, ADDITIONAL, "pipeline");
    }
    server::copy_directives(job, "spec.redisConfig.dynamicConfig", "pipeline");
}

fn sentinel(job: &mut Conversion) {
    let from = "spec.sentinel";
    section(job, from, Component::Duke);
    job.copy_keys(from, "duke", "resources imagePullSecrets");
    server::duke_count(job, "spec.sentinel.size");
    server::master_name(job, "spec.sentinel.masterGroupName", MASTER_NAME);
    server::sentinel_settings(job, from);
    if let Some(secret) = job.take::<Value>("spec.sentinel.redisSecret") {
        if job.peek("spec.kubernetesConfig.redisSecret") == Some(&secret) {
            job.set("auth.discovery", "Password");
        } else {
            job.omit(
                "spec.sentinel.redisSecret",
                "add the Sentinels' login to spec.duke.users",
            );
        }
    }
}

/// The fields that servers and Sentinels have in common.
fn section(job: &mut Conversion, from: &str, kind: Component) {
    let to = kind.as_str();
    // In early versions this is the pod's security context, not the container's.
    if job.peek(&join(from, "securityContext.fsGroup")).is_some() {
        job.rename(
            &join(from, "securityContext"),
            &join(from, "podSecurityContext"),
        );
    }
    placement::convert(job, from, kind);
    pods::copy(
        job,
        from,
        kind,
        &[
            ("podSecurityContext", "securityContext"),
            ("serviceAccountName", "serviceAccountName"),
            ("storage.volumeMount.volume", "volumes"),
        ],
    );
    pods::container(
        job,
        from,
        (kind, to),
        &[
            ("securityContext", "securityContext"),
            ("env", "env"),
            ("storage.volumeMount.mountPath", "volumeMounts"),
        ],
    );
    let path = join(from, "sidecars");
    if let Some(mut sidecars) = job.take::<Vec<Value>>(&path) {
        for sidecar in &mut sidecars {
            if let Some(mounts) = tree::remove(sidecar, "mountPath") {
                tree::insert(sidecar, "volumeMounts", mounts);
            }
        }
        job.set_checked(
            &path,
            &join(to, "podTemplate.spec.containers"),
            &sidecars.into(),
        );
    }
    let exporter = join(from, "redisExporter");
    if job.is_enabled(&exporter, false) {
        job.set(&join(to, "exporter.enabled"), true);
        job.copy_keys(
            &exporter,
            &join(to, "exporter"),
            "resources imagePullPolicy env",
        );
        pods::container(
            job,
            &exporter,
            (kind, "exporter"),
            &[("securityContext", "securityContext")],
        );
    }
}
