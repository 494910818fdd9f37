//! From a `RedisFailover` of the archived redis-operator to a Pipeline. Pure.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{
    fields::{Fields, Omissions},
    placement,
};
use crate::{
    api::{
        AuthSpec, ClaimMetadata, ClaimTemplate, DataSpec, DukeSpec, ExporterSpec, PasswordSecret,
        Pipeline, PipelineSpec, StorageSpec,
    },
    controller::resolve::SERVER_CONFIG,
};

const SIDECARS: &str =
    "a Pipeline's pods take no containers or volumes of yours; run them in pods of their own";
const SECURITY: &str =
    "not needed: all pods run without any privilege, as Pod Security `restricted` asks for";
const SERVICE_ACCOUNT: &str = "not needed: the pods have no access to the API server";
const PROBES: &str = "not needed: a pod is ready while its server is the master or follows it";
const NETWORK: &str = "pods are in the cluster's own network, and found by its DNS";
const PULL_SECRETS: &str =
    "name them in the namespace's service account `default`: imagePullSecrets";
const PORT: &str = "servers listen on 6379, with TLS on 6380; let clients ask there";
const SPREAD: &str = "pods are spread over zones and nodes already; see hardAntiAffinity";
const PRIORITY: &str = "its pods have the cluster's default priority class (globalDefault)";
const ANNOTATIONS: &str = "pods and Services have no annotations of yours; select pods by their label \
                           kubernetes.lol/pipeline";
const STARTUP: &str = "put directives into customConfig; there is no script before the start";
const RENAMES: &str = "the operator needs the commands under their own names; clients cannot take the group over \
                       anyway";
const BUDGET: &str =
    "there is always a disruption budget: it keeps drains from taking the last copy";

/// Why a field of `redis` or `sentinel` has no equivalent.
const REASONS: &[(&str, &str)] = &[
    ("containerSecurityContext", SECURITY),
    ("customCommandRenames", RENAMES),
    ("customLivenessProbe", PROBES),
    ("customReadinessProbe", PROBES),
    ("customStartupProbe", PROBES),
    ("disablePodDisruptionBudget", BUDGET),
    ("dnsPolicy", NETWORK),
    ("extraContainers", SIDECARS),
    ("extraVolumeMounts", SIDECARS),
    ("extraVolumes", SIDECARS),
    ("hostNetwork", NETWORK),
    ("imagePullSecrets", PULL_SECRETS),
    ("initContainers", SIDECARS),
    ("podAnnotations", ANNOTATIONS),
    ("port", PORT),
    ("priorityClassName", PRIORITY),
    ("securityContext", SECURITY),
    ("serviceAccountName", SERVICE_ACCOUNT),
    ("serviceAnnotations", ANNOTATIONS),
    ("startupConfigMap", STARTUP),
    ("topologySpreadConstraints", SPREAD),
];

/// Reads one.
pub(super) fn read(mut object: Fields, omitted: &mut Omissions) -> Pipeline {
    let mut metadata = object.section("metadata", omitted);
    let mut spec = object.section("spec", omitted);
    let mut pipeline = Pipeline::new(
        &metadata.text("name", omitted).unwrap_or_default(),
        PipelineSpec::default(),
    );
    pipeline.metadata.namespace = metadata.text("namespace", omitted);
    pipeline.metadata.labels = labels(&mut metadata, omitted);
    let mut redis = spec.section("redis", omitted);
    let mut sentinel = spec.section("sentinel", omitted);
    pipeline.spec = PipelineSpec {
        auth: auth(spec.section("auth", omitted), omitted),
        hard_anti_affinity: spec.take("hardAntiAffinity", omitted).unwrap_or_default(),
        node_affinity: spec.take("nodeAffinity", omitted),
        tolerations: spec.take("tolerations", omitted).unwrap_or_default(),
        pipeline: data(&mut redis, omitted),
        duke: dukes(&mut sentinel, omitted),
        ..PipelineSpec::default()
    };
    redis.finish(REASONS, omitted);
    sentinel.finish(REASONS, omitted);
    let reasons = [
        (
            "bootstrapNode",
            "a Pipeline starts without data; copy it when both run, or restore a volume",
        ),
        (
            "labelWhitelist",
            "a Pipeline's labels are copied to nothing; select pods by their label kubernetes.lol/pipeline",
        ),
    ];
    spec.finish(&reasons, omitted);
    pipeline
}

/// A Pipeline that carried the marks of a tool that keeps other objects would be deleted by it as one too many.
fn labels(metadata: &mut Fields, omitted: &mut Omissions) -> Option<BTreeMap<String, String>> {
    const MARKS: [&str; 3] = [
        "app.kubernetes.io/instance",
        "app.kubernetes.io/managed-by",
        "argocd.argoproj.io/instance",
    ];
    let mut labels: BTreeMap<String, String> = metadata.take("labels", omitted)?;
    for mark in MARKS {
        if labels.remove(mark).is_some() {
            let why = "it is the mark of a tool like Argo CD or Helm, which may delete what it does not know";
            omitted.add(format!("{}.{mark}", metadata.path("labels")), why);
        }
    }
    Some(labels).filter(|labels| !labels.is_empty())
}

fn auth(mut auth: Fields, omitted: &mut Omissions) -> Option<AuthSpec> {
    let name = auth.text("secretPath", omitted);
    auth.finish(&[], omitted);
    let keys = vec!["password".to_owned()];
    name.map(|name| AuthSpec {
        secret: Some(PasswordSecret { name, keys }),
        ..AuthSpec::default()
    })
}

fn data(redis: &mut Fields, omitted: &mut Omissions) -> DataSpec {
    DataSpec {
        installer_resources: None,
        replicas: redis.take("replicas", omitted).unwrap_or(3),
        image: server_image(redis, omitted),
        image_pull_policy: redis.take("imagePullPolicy", omitted),
        resources: redis.take("resources", omitted),
        custom_config: redis.take("customConfig", omitted).unwrap_or_default(),
        command: command(redis, omitted),
        exporter: exporter(redis, omitted),
        shutdown_config_map: redis.text("shutdownConfigMap", omitted),
        termination_grace_period_seconds: redis.take("terminationGracePeriod", omitted),
        storage: storage(redis, omitted),
        affinity: placement::take(redis, omitted),
        tolerations: redis.take("tolerations", omitted),
        hard_anti_affinity: redis.take("hardAntiAffinity", omitted),
        ..DataSpec::default()
    }
}

/// A command of one's own, which has to read the file that the operator writes.
fn command(redis: &mut Fields, omitted: &mut Omissions) -> Vec<String> {
    const THERE: &str = "/redis/redis.conf";
    let mut words: Vec<String> = redis.take("command", omitted).unwrap_or_default();
    for word in &mut words {
        *word = word.replace(THERE, SERVER_CONFIG);
    }
    if !words.is_empty() && !words.iter().any(|word| word.contains(SERVER_CONFIG)) {
        let why = format!(
            "it has to read {SERVER_CONFIG}; write one that does into spec.pipeline.command"
        );
        omitted.add(redis.path("command"), why);
        return Vec::new();
    }
    words
}

/// The image with its tag; early manifests have the version in a field of its own.
fn server_image(redis: &mut Fields, omitted: &mut Omissions) -> Option<String> {
    let path = redis.path("image");
    let name = redis.text("image", omitted);
    let version = redis.text("version", omitted);
    let image = match (name, version) {
        (None, None) => return None,
        (Some(name), None) => name,
        (name, Some(version)) => {
            let name = name.unwrap_or_else(|| "docker.io/library/redis".to_owned());
            format!("{name}:{version}")
        }
    };
    super::recent(image, path, omitted)
}

/// Early manifests merely say whether there is one.
fn exporter(redis: &mut Fields, omitted: &mut Omissions) -> Option<ExporterSpec> {
    let path = redis.path("exporter");
    let value: Value = redis.take("exporter", omitted)?;
    if let Value::Bool(enabled) = value {
        return enabled.then(|| ExporterSpec {
            enabled,
            ..ExporterSpec::default()
        });
    }
    let Value::Object(fields) = value else {
        omitted.add(path, "cannot be read; write `enabled: true` into it");
        return None;
    };
    let mut exporter = Fields::new(path, fields);
    let spec = ExporterSpec {
        enabled: exporter.take("enabled", omitted).unwrap_or_default(),
        image: exporter.text("image", omitted),
        image_pull_policy: exporter.take("imagePullPolicy", omitted),
        resources: exporter.take("resources", omitted),
        ..ExporterSpec::default()
    };
    let reasons = [
        (
            "args",
            "the exporter has the group's own user and its defaults",
        ),
        (
            "env",
            "the exporter has the group's own user and its defaults",
        ),
        ("containerSecurityContext", SECURITY),
    ];
    exporter.finish(&reasons, omitted);
    Some(spec)
}

/// What said nothing of it lost its volumes with the `RedisFailover`; with a Pipeline it keeps them.
fn storage(redis: &mut Fields, omitted: &mut Omissions) -> Option<StorageSpec> {
    if !redis.has("storage") {
        return None;
    }
    let mut storage = redis.section("storage", omitted);
    let mut claim: Option<ClaimTemplate> = storage.take("persistentVolumeClaim", omitted);
    if let Some(claim) = &mut claim {
        // The claims are called data-pipeline-<NAME>-<N>, as the documentation says.
        let metadata = claim.metadata.take();
        let metadata = metadata.map(|known| ClaimMetadata {
            name: None,
            ..known
        });
        claim.metadata = metadata.filter(|known| *known != ClaimMetadata::default());
    }
    let spec = StorageSpec {
        keep_after_deletion: storage.take("keepAfterDeletion", omitted).unwrap_or(true),
        empty_dir: storage.take("emptyDir", omitted),
        persistent_volume_claim: claim,
        ..StorageSpec::default()
    };
    storage.finish(&[], omitted);
    Some(spec)
}

fn dukes(sentinel: &mut Fields, omitted: &mut Omissions) -> DukeSpec {
    let mut replicas = sentinel.take("replicas", omitted).unwrap_or(3);
    if replicas == 2 {
        let why = "of two none may fail: there are three Dukes instead";
        omitted.add(sentinel.path("replicas"), why);
        replicas = 3;
    }
    let dukes = DukeSpec {
        replicas,
        exporter: exporter(sentinel, omitted),
        resources: sentinel.take("resources", omitted),
        custom_config: sentinel.take("customConfig", omitted).unwrap_or_default(),
        affinity: placement::take(sentinel, omitted),
        tolerations: sentinel.take("tolerations", omitted),
        hard_anti_affinity: sentinel.take("hardAntiAffinity", omitted),
        ..DukeSpec::default()
    };
    for (key, why) in [
        (
            "image",
            "Dukes have an image of their own; leave it out, or name a mirror of it in spec.duke.image",
        ),
        ("command", "Dukes have a program of their own"),
        ("configCopy", "not needed"),
        ("imagePullPolicy", "that of the Dukes' own image stands"),
    ] {
        if sentinel.take::<Value>(key, omitted).is_some() {
            omitted.add(sentinel.path(key), why);
        }
    }
    dukes
}
