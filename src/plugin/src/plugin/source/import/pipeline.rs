//! Converts a Pipeline to the template of a `ShardedPipeline`, which runs next to it during a migration.

use serde_json::{Map, Value, json};

use super::{
    conversion::{Conversion, Endpoints},
    server,
    tree::{self, join},
};
use crate::{
    api::{GROUP, Pipeline, label, names::Names},
    kubernetes::decode::Decode as _,
    plugin::cluster::protection,
    render::client,
};

const STATE: &str = "not copied, because it describes the state of the old Pipeline";
/// The fields that defaults and opt-outs set.
const PROTECTIONS: [&str; 8] = [
    "auth",
    "durability",
    "internalTls",
    "noPassword",
    "pipeline.config",
    "pipeline.resources",
    "pipeline.storage",
    "tls",
];
const UNSUPPORTED: &[(&str, &str)] = &[
    (
        "spec.bootstrap spec.hibernated spec.paused spec.readOnly spec.shard spec.standby",
        STATE,
    ),
    (
        "spec.backup",
        "not copied, because the store holds the old backups; set spec.backup with a prefix of its own",
    ),
    (
        "spec.services.additional",
        "not copied, because these Services belong to the old Pipeline",
    ),
    (
        "spec.durability=Synchronous",
        "shards do not support Synchronous; set spec.durability to Acked and use WAIT",
    ),
    ("pipeline.config.databases", "a cluster has only database 0"),
];

/// Other operators have a kind of this name too.
pub(super) fn is_supported(object: &Value) -> bool {
    tree::first_text(object, &["apiVersion"]).is_some_and(|it| it.starts_with(GROUP))
}

/// Writes the defaults that the Pipeline got, and the opt-outs for those that it lacks, into its spec.
pub(super) fn with_stated_protections(object: &Value) -> Value {
    let source = Pipeline::decode_value(object).ok();
    let stated = json!(source.as_ref().and_then(protection::spec_of_copy));
    let mut object = object.clone();
    for path in PROTECTIONS {
        if let Some(value) = tree::get(&stated, path) {
            let path = join("spec", path);
            tree::remove(&mut object, &path);
            tree::insert(&mut object, &path, value.clone());
        }
    }
    object
}

/// `name` is that of the result.
pub(super) fn convert(mut job: Conversion, name: &str) -> Conversion {
    job.is_pipeline = true;
    let old = tree::text(&job.metadata["name"]);
    if old == name {
        let why = "a ShardedPipeline cannot have the name of a Pipeline in its namespace; pass another --name";
        job.omit("metadata.name", why);
    }
    job.metadata["name"] = name.into();
    // Unlike other operators, this one does not copy the object's labels to the pods.
    job.unset("inheritedMetadata");
    job.endpoints = endpoints(&job, &Names::new(&old));
    // These mean something even when they are empty.
    for path in ["spec.networking.external", "spec.backup"] {
        if job.peek(path).is_some_and(Value::is_object) {
            job.replace(path, true.into());
        }
    }
    job.reject(&[("spec.networking.external", server::EXPOSED)]);
    job.reject(UNSUPPORTED);
    bindings(&mut job, name);
    if let Some(image) = job.text("spec.pipeline.image") {
        server::image(&mut job, "spec.pipeline.image", &image);
    }
    let spec: Map<String, Value> = job
        .peek("spec")
        .and_then(Value::as_object)
        .cloned()
        .unwrap_or_default();
    for (key, value) in spec.iter().filter(|(_, value)| !value.is_null()) {
        let from = join("spec", key);
        job.discard(&from);
        job.set_checked(&from, key, value);
        if value
            .to_string()
            .contains(&format!("\"{}\"", label::PIPELINE))
        {
            job.omit(
                &from,
                "a selector appears to match the old pods; rewrite it",
            );
        }
    }
    if job.result("noPassword").is_none_or(|it| it != true) && job.result("auth.secret").is_none() {
        job.set("auth", json!({}));
        job.omit("spec.auth", server::PASSWORD);
    }
    job
}

/// The old Pipeline owns the Secrets of `spec.bindings`. The result publishes its own, with the passwords that clients have.
fn bindings(job: &mut Conversion, name: &str) {
    let path = "spec.bindings";
    let Some(Value::Array(mut entries)) = job.peek(path).cloned() else {
        return;
    };
    for entry in &mut entries {
        let Some(old) = entry["secretName"].as_str().map(str::to_owned) else {
            continue;
        };
        let (field, new) = (format!("{path}[{old}]"), format!("{old}-{name}"));
        let why = format!(
            "this Secret belongs to the old Pipeline, so the new one is named {new}; switch the applications to it \
             when you move them"
        );
        job.omit(&field, why);
        entry["secretName"] = new.into();
        if tree::remove(entry, "generatePassword").is_some_and(|it| it == true) {
            let why = format!(
                "user {} keeps its password, whose Secret is deleted with the old Pipeline; copy that Secret and name the copy \
                 in the user's passwordSecret",
                tree::text(&entry["user"])
            );
            job.omit(&join(&field, "generatePassword"), why);
        }
    }
    job.replace(path, entries.into());
}

/// Only a user with `replication: true` may replicate from a Pipeline.
fn endpoints(job: &Conversion, old: &Names) -> Endpoints {
    let has_tls = job.peek("spec.tls").is_some_and(Value::is_object);
    let port = if has_tls { 6380 } else { 6379 };
    let has_replicas = job.peek("spec.pipeline.replicas").is_none_or(|it| it != 1);
    let users = job.peek("spec.auth.users").and_then(Value::as_array);
    let user = users.and_then(|all| all.iter().find(|it| it["replication"] == true));
    let (secret, key, note) = if let Some(user) = user {
        let secret = tree::text(&user["passwordSecret"]["name"]);
        let note = format!(
            "the Secret {secret} also needs the key username, with the value {}",
            tree::text(&user["name"])
        );
        (secret, user["passwordSecret"]["keys"][0].clone(), note)
    } else {
        let secret = format!("{}-replication", old.pipeline());
        let note = format!(
            "add a user with `replication: true` to auth.users of the old Pipeline, and put its username and password \
             into the Secret {secret}"
        );
        (secret, Value::Null, note)
    };
    Endpoints {
        source: json!({
            "address": format!("{}:{port}", old.data()),
            "replicaAddress": has_replicas.then(|| format!("{}:{port}", old.replicas_service())),
            "secretName": secret,
            "passwordKey": key,
        }),
        chart_password: Some((old.auth_secret(), client::PASSWORD.to_owned())),
        chart_certificate: Some(old.tls_secret()),
        login_note: Some(note),
        sentinel_note: None,
    }
}
