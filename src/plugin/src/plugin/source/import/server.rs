//! Conversions of images, directives, volumes and Sentinel settings that several sources share.

use serde_json::{Value, json};

use super::{
    conversion::Conversion,
    shard_image,
    tree::{self, join},
};
use crate::api::{MASTER_NAME, image, rule::DUKE_REPLICAS_MAX};

pub(super) const PASSWORD: &str = "a new password is generated in the Secret pipeline-<NAME>-auth; to keep yours, put it in a \
                                   Secret and set spec.auth.secret";
pub(super) const COMMANDS: &str = "the default user can run all data commands, including FLUSHALL and FLUSHDB; restrict it \
                                   with spec.defaultUserPermissions";
pub(super) const EXPOSED: &str =
    "these Service options are not converted; see spec.services and spec.networking.external";
pub(super) const VERSION_UNKNOWN: &str =
    "the server version is unknown; set spec.pipeline.image to the running version or a newer one";
pub(super) const EXISTING_CLAIM: &str =
    "each data pod has its own PVC; restore the data into data-pipeline-<NAME>-0 first";
pub(super) const CLAIM: &str = "pipeline.storage.persistentVolumeClaim";
pub(super) const EMPTY_DIR: &str = "pipeline.storage.emptyDir";
/// The Valkey version for sources that name none.
const VALKEY_VERSION: &str = "8.1";

/// Sets the server image, unless its version is unsupported.
pub(super) fn image(job: &mut Conversion, from: &str, name: &str) {
    if job.shards.is_some() {
        return shard_image::keep_or_raise(job, from, name, image::tag(name));
    }
    let major = image::tag(name).and_then(|tag| tag.split(['.', '-']).next()?.parse::<u32>().ok());
    if major.is_some_and(|major| major < 7) {
        job.omit(
            from,
            format!(
                "{name} is too old; the default, {}, is used and can read its data",
                image::REDIS
            ),
        );
    } else {
        job.set("pipeline.image", name);
    }
}

/// Replaces a vendor's image, which needs its start script, with the official one of the same series.
pub(super) fn official_image(job: &mut Conversion, from: &str, is_valkey: bool, tag: Option<&str>) {
    let tag = tag.or(job.default_series);
    let numbers = tag.and_then(|tag| tag.trim_start_matches('v').split(['-', '@']).next());
    let numbers = numbers.filter(|it| it.starts_with(|c: char| c.is_ascii_digit()));
    let series = numbers.map(|it| it.split('.').take(2).collect::<Vec<_>>().join("."));
    if series.is_none() {
        if job.shards.is_some() {
            return shard_image::assume(job, from, is_valkey);
        }
        job.omit(from, VERSION_UNKNOWN);
    }
    let repository = if is_valkey {
        "valkey/valkey"
    } else {
        "library/redis"
    };
    if let Some(series) = series
        .as_deref()
        .or_else(|| is_valkey.then_some(VALKEY_VERSION))
    {
        image(job, from, &format!("docker.io/{repository}:{series}"));
    }
}

/// Takes directives that are written as a file, a list of lines or a map.
pub(super) fn directives(job: &mut Conversion, from: &str) -> Vec<String> {
    let lines: Vec<String> = match job.peek(from) {
        Some(Value::String(_)) => job
            .text(from)
            .unwrap_or_default()
            .lines()
            .map(str::to_owned)
            .collect(),
        Some(Value::Object(map)) => {
            // `save: ""` is a setting, although it looks empty.
            let lines = map
                .iter()
                .flat_map(|(name, value)| map_lines(name, value))
                .collect();
            job.discard(from);
            lines
        }
        Some(_) | None => job.take(from).unwrap_or_default(),
    };
    let lines = lines.iter().map(|line| line.trim());
    lines
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

fn map_lines(name: &str, value: &Value) -> Vec<String> {
    let text = match value {
        Value::Null => return Vec::new(),
        Value::Array(items) => return items.iter().flat_map(|it| map_lines(name, it)).collect(),
        Value::Bool(flag) => if *flag { "yes" } else { "no" }.to_owned(),
        Value::String(text) if text.is_empty() => "\"\"".to_owned(),
        Value::String(_) | Value::Number(_) | Value::Object(_) => tree::text(value),
    };
    vec![format!("{name} {text}")]
}

pub(super) fn copy_directives(job: &mut Conversion, from: &str, section: &str) {
    let lines = directives(job, from);
    job.set(&join(section, "customConfig"), lines);
}

/// Converts a complete PVC template. Its name is dropped, so that PVCs get the documented names.
pub(super) fn claim_template(job: &mut Conversion, from: &str) {
    job.copy_keys(from, CLAIM, "spec metadata.labels metadata.annotations");
    for key in ["apiVersion", "kind", "metadata.name", "status"] {
        job.discard(&join(from, key));
    }
}

/// Records that the source has chosen to run without PVCs.
pub(super) fn decline_claims(job: &mut Conversion) {
    job.set(EMPTY_DIR, json!({}));
}

/// Converts the persistence sections of a chart. Later sections take precedence.
pub(super) fn chart_claim(job: &mut Conversion, sections: &[String], default_size: &str) {
    let size = join(CLAIM, "spec.resources.requests.storage");
    job.set(&size, default_size);
    storage_class(job, "global.defaultStorageClass");
    for from in sections {
        let given = job.text(&join(from, "size"));
        job.set(&size, given);
        job.copy_keys(
            from,
            &join(CLAIM, "spec"),
            "accessModes selector dataSource",
        );
        job.copy_keys(from, &join(CLAIM, "metadata"), "labels annotations");
        storage_class(job, &join(from, "storageClass"));
    }
    storage_class(job, "global.storageClass");
}

/// Converts a StatefulSet's `persistentVolumeClaimRetentionPolicy`.
pub(super) fn retention(job: &mut Conversion, from: &str) {
    if job.text(&join(from, "whenDeleted")).as_deref() == Some("Delete") {
        job.set("pipeline.storage.keepAfterDeletion", false);
    }
    let path = join(from, "whenScaled");
    if job.text(&path).as_deref() == Some("Delete") {
        job.omit(&path, "scaling down keeps the PVCs; delete them yourself");
    }
}

fn storage_class(job: &mut Conversion, from: &str) {
    // Charts write "-" for the empty class, which disables dynamic provisioning.
    let class = job
        .text(from)
        .map(|it| if it == "-" { String::new() } else { it });
    job.set(&join(CLAIM, "spec.storageClassName"), class);
}

/// Enables authentication with the Secret and key at the given paths, or with a generated password.
pub(super) fn password(job: &mut Conversion, [secret, key, inline]: [&str; 3], default_key: &str) {
    let key = job.text(key).unwrap_or_else(|| default_key.to_owned());
    job.discard(inline);
    job.set("auth", json!({}));
    match job.text(secret) {
        Some(name) => job.set("auth.secret", json!({ "name": name, "keys": [key] })),
        None => job.omit(inline, PASSWORD),
    }
}

/// Enables TLS. `files` are the paths that name the certificate, key and CA in the Secret.
pub(super) fn tls(job: &mut Conversion, secret: &str, files: [&str; 3], client_auth: &str) {
    job.set("tls.clientAuth", client_auth);
    job.copy(secret, "tls.secretName");
    for (path, key) in files.into_iter().zip(["tls.crt", "tls.key", "ca.crt"]) {
        if job.text(path).is_some_and(|given| given != key) {
            job.omit(
                path,
                format!("the Secret must have this file under the key {key}; add it"),
            );
        }
    }
    job.omit("tls", "servers accept TLS on port 6380, and the certificate must include the new Service names; update the clients");
}

/// Converts a load balancer for the master, whose type is in the field `key` of the section `from`.
/// The caller checks that there is a password, without which a Pipeline cannot be exposed.
pub(super) fn load_balancer(job: &mut Conversion, from: &str, key: &str) {
    let (path, to) = (join(from, key), "networking.external");
    // Dropping a templated restriction would open the group to more clients than before.
    let has_template = job
        .peek(from)
        .is_some_and(|it| it.to_string().contains("{{"));
    if has_template || job.shards.is_some() || job.peek(&path).is_none_or(|it| it != "LoadBalancer")
    {
        return;
    }
    job.discard(&path);
    job.set(to, json!({}));
    job.copy_keys(
        from,
        to,
        "annotations externalTrafficPolicy loadBalancerClass",
    );
    job.copy(
        &join(from, "loadBalancerSourceRanges"),
        &join(to, "sourceRanges"),
    );
    job.omit(
        &path,
        "a new load balancer exposes the master; give clients its address. Before you apply it, make sure that \
         spec.networking.external has sourceRanges, and allowPlaintext unless the group requires TLS",
    );
}

pub(super) fn master_name(job: &mut Conversion, from: &str, default: &str) {
    let name = job.text(from).unwrap_or_else(|| default.to_owned());
    if name != MASTER_NAME {
        job.set("duke.masterNames", json!([name]));
    }
}

pub(super) fn duke_count(job: &mut Conversion, from: &str) {
    match job.take::<i32>(from) {
        Some(2) => job.omit(from, "2 Dukes cannot tolerate a failure, so 3 are used"),
        count => job.set("duke.replicas", count.filter(|count| *count > 0)),
    }
}

/// Converts the quorum of a chart that runs one Sentinel per server.
pub(super) fn chart_quorum(job: &mut Conversion, servers: i32) {
    if let Some(quorum) = job.take::<i32>("sentinel.quorum") {
        job.set("duke.quorum", quorum);
        job.set("duke.replicas", servers.clamp(3, DUKE_REPLICAS_MAX));
    }
}

pub(super) fn sentinel_settings(job: &mut Conversion, from: &str) {
    for (old, new) in [
        ("downAfterMilliseconds", "downAfterMilliseconds"),
        ("failoverTimeout", "failoverTimeoutMilliseconds"),
        ("parallelSyncs", "parallelSyncs"),
        ("quorum", "quorum"),
    ] {
        let number = job.take::<i32>(&join(from, old));
        job.set(&join("duke", new), number);
    }
}

/// Whether chart values leave the image open or name a Redis or Valkey server, and have no key of Redis Cluster or `KeyDB`.
pub(super) fn may_be_server(values: &Value) -> bool {
    let repository = tree::first_text(values, &["image.repository"]);
    repository.is_none_or(|it| {
        (it.contains("redis") || it.contains("valkey")) && !it.ends_with("-cluster")
    }) && ["cluster.nodes", "replica.activeReplica"]
        .iter()
        .all(|path| tree::get(values, path).is_none())
}
