//! Converts a `ValkeyCluster` of the Valkey project's operator to the template of a `ShardedPipeline`.

use serde_json::{Value, json};

use super::{conversion::Conversion, manifest, placement, pods, server, tree};
use crate::api::{label::Component, shard::SHARDS_MAX};

/// Settings of the old workloads.
const UNNEEDED: &str = "spec.workloadType spec.probes spec.podDisruptionBudget exporter.image";
/// Newer paths, each with the older one that the conversion reads.
const ALIASES: [(&str, &str); 4] = [
    ("spec.replicasPerShard", "spec.replicas"),
    ("spec.acl.users", "spec.users"),
    ("spec.networking.tls", "spec.tls"),
    ("spec.tls.certificates.server", "spec.tls.certificate"),
];

/// Other operators have a kind of this name too.
pub(super) fn is_supported(object: &Value) -> bool {
    tree::first_text(object, &["apiVersion"]).is_some_and(|it| it.starts_with("valkey.io/"))
}

pub(super) fn convert(origin: String, object: Value) -> Conversion {
    let mut job = manifest::start(origin, object);
    job.prune(UNNEEDED);
    for (newer, older) in ALIASES {
        job.rename(newer, older);
    }
    topology(&mut job);
    data(&mut job);
    access(&mut job);
    for from in ["spec", "spec.scheduling"] {
        placement::convert(&mut job, from, Component::Data);
    }
    placement::share_with_dukes(&mut job);
    let template = [
        ("podSecurityContext", "securityContext"),
        ("serviceAccountName", "serviceAccountName"),
    ];
    pods::copy(&mut job, "spec", Component::Data, &template);
    if job.is_enabled("spec.exporter", true) {
        job.set("pipeline.exporter.enabled", true);
        job.copy_keys("spec.exporter", "pipeline.exporter", "resources args");
    }
    job.reject(&[(
        "spec.containers",
        "add them to spec.template.pipeline.podTemplate, where the server's container is named pipeline",
    )]);
    job
}

fn topology(job: &mut Conversion) {
    let given = job.take::<u16>("spec.shards");
    let shards = given.unwrap_or(3).clamp(1, SHARDS_MAX);
    if given != Some(shards) {
        let why = format!("must be between 1 and {SHARDS_MAX}, so {shards} is used");
        job.omit("spec.shards", why);
    }
    job.shards = Some(shards);
    // The source does not count the master.
    let replicas = job.take::<u16>("spec.replicas").unwrap_or(0);
    if replicas == 0 {
        let why = "each shard needs a replica, so it gets one";
        job.omit("spec.replicas", why);
    }
    job.set("pipeline.replicas", i32::from(replicas.max(1)) + 1);
}

fn data(job: &mut Conversion) {
    let keys = "image resources terminationGracePeriodSeconds";
    job.copy_keys("spec", "pipeline", keys);
    pods::pull_secrets(job, "spec.imagePullSecrets");
    server::copy_directives(job, "spec.config", "pipeline");
    if let Some(size) = job.text("spec.persistence.size") {
        let claim = json!({ "spec": { "resources": { "requests": { "storage": size } } } });
        job.set(server::CLAIM, claim);
        let spec = tree::join(server::CLAIM, "spec");
        job.copy_keys("spec.persistence", &spec, "storageClassName");
        if job.text("spec.persistence.reclaimPolicy").as_deref() == Some("Delete") {
            job.set("pipeline.storage.keepAfterDeletion", false);
        }
    }
}

fn access(job: &mut Conversion) {
    if job.discard("spec.users") {
        job.set("auth", json!({}));
        let why = "the default user gets a generated password; declare each user in spec.template.auth.users";
        job.omit("spec.users", why);
    }
    if job.peek("spec.tls").is_some_and(|it| !tree::is_empty(it)) {
        let client_auth = match job.text("spec.tls.clientAuth.mode").as_deref() {
            Some("Required") => "Require",
            Some("Disabled") => "None",
            Some(_) | None => "Optional",
        };
        // The keys in the Secret are fixed, and equal to a Pipeline's.
        server::tls(job, "spec.tls.certificate.secretName", [""; 3], client_auth);
    }
}
