//! Converts a `ValkeyCluster` of the Valkey project's operator to the template of a `ShardedPipeline`.

use serde_json::{Value, json};

use super::{conversion::Conversion, follow, placement, pods, server, shards, tree};
use crate::api::{
    image,
    label::{self, Component},
};

mod users;

/// Settings of the old workloads.
const UNNEEDED: &str = "spec.workloadType spec.probes spec.podDisruptionBudget exporter.image \
    shard.mode=Disabled primaries.mode=Disabled pods.mode=Disabled";
/// Newer paths, each with the older one that the conversion reads.
const ALIASES: [(&str, &str); 4] = [
    ("spec.replicasPerShard", "spec.replicas"),
    ("spec.acl.users", "spec.users"),
    ("spec.networking.tls", "spec.tls"),
    ("spec.tls.certificates.server", "spec.tls.certificate"),
];

const UNSUPPORTED: &[(&str, &str)] = &[
    (
        "spec.containers",
        "add them to spec.pipeline.podTemplate, where the server's container is named pipeline",
    ),
    (
        "spread.primaries spread.pods zone.pinning",
        "each shard spreads its own pods over nodes and zones, and the operator spreads the masters over the nodes",
    ),
];

/// Other operators have a kind of this name too.
pub(super) fn is_supported(object: &Value) -> bool {
    tree::first_text(object, &["apiVersion"]).is_some_and(|it| it.starts_with("valkey.io/"))
}

pub(super) fn convert(mut job: Conversion) -> Conversion {
    job.endpoints = follow::valkey_cluster(&job);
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
    shards::report_placement(&mut job);
    spread(&mut job);
    placement::share_with_dukes(&mut job);
    let template = [
        ("podSecurityContext", "securityContext"),
        ("serviceAccountName", "serviceAccountName"),
    ];
    pods::copy(&mut job, "spec", Component::Data, &template);
    if job.is_enabled("spec.exporter", true) {
        job.set("pipeline.exporter.enabled", true);
        job.copy_keys("spec.exporter", "pipeline.exporter", "resources args");
        let keys = [("securityContext", "securityContext")];
        pods::container(
            &mut job,
            "spec.exporter",
            (Component::Data, "exporter"),
            &keys,
        );
    }
    job.reject(UNSUPPORTED);
    job
}

fn topology(job: &mut Conversion) {
    let masters = job.take("spec.shards");
    shards::set_masters(job, "spec.shards", masters);
    // The source does not count the master.
    let replicas = job.take::<u16>("spec.replicas").unwrap_or(0);
    job.set("pipeline.replicas", i32::from(replicas) + 1);
}

/// Converts the rules that keep the pods of one shard apart.
fn spread(job: &mut Conversion) {
    let mut is_required = |axis: &str| {
        let path = format!("spec.scheduling.{axis}.spread.shard.mode");
        match job.text(&path)?.as_str() {
            "Required" => Some(true),
            "Preferred" => Some(false),
            _ => {
                job.omit(&path, "must be Required, Preferred or Disabled");
                None
            }
        }
    };
    let (nodes, zones) = (is_required("node"), is_required("zone"));
    job.set("pipeline.hardAntiAffinity", nodes.filter(|it| *it));
    if let Some(is_required) = zones {
        let otherwise = if is_required {
            "DoNotSchedule"
        } else {
            "ScheduleAnyway"
        };
        let constraint =
            json!({ "maxSkew": 1, "topologyKey": label::ZONE, "whenUnsatisfiable": otherwise });
        job.set(
            "pipeline.podTemplate.spec.topologySpreadConstraints",
            json!([constraint]),
        );
    }
}

fn data(job: &mut Conversion) {
    // That operator's default is an earlier release of Valkey 9.
    let name = job.text("spec.image");
    server::image(job, "spec.image", name.as_deref().unwrap_or(image::SHARDED));
    job.copy_keys(
        "spec",
        "pipeline",
        "resources terminationGracePeriodSeconds",
    );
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
    users::convert(job);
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
