//! Writes a group as values of the chart `pipeline`. What the chart has no value for goes under `spec`.

use anyhow::Context as _;
use serde_json::{Value, json};

use super::tree;
use crate::api::{Pipeline, quantity, share, yaml};

/// The sections that mean nothing when they are empty, unlike `tls` or `emptyDir`. Inner ones come first.
const SECTIONS: [&str; 8] = [
    "pipeline.resources.limits",
    "pipeline.resources.requests",
    "pipeline.resources",
    "pipeline.config",
    "pipeline.storage",
    "pipeline",
    "duke",
    "auth",
];

pub(super) fn write(stated: &Pipeline, shards: Option<i32>) -> anyhow::Result<String> {
    let mut spec = super::without_nulls(json!(stated.spec));
    // The chart would replace the operator's defaults with its own.
    let effective = json!(stated.as_new_group().spec);
    let size = |path: &str| {
        let text = tree::get(&effective, path)?.as_str()?;
        let bytes = quantity::milli(text)? / 1000;
        Some(share::quantity(bytes.try_into().ok()?))
    };
    let memory = size("pipeline.resources.limits.memory");
    let memory = memory.unwrap_or_else(|| "unlimited".to_owned());
    let mut values = json!({ "fullnameOverride": stated.metadata.name, "memory": memory });
    let mut drop = |path: &str, value: Option<Value>| {
        let is_implied =
            tree::get(&spec, path).is_some_and(|it| value.is_none_or(|value| value == *it));
        is_implied.then(|| tree::remove(&mut spec, path)).flatten()
    };
    drop("pipeline.resources.limits.memory", None);
    drop("pipeline.resources.requests.memory", Some(json!(memory)));
    drop("pipeline.resources.requests.cpu", Some(json!("50m")));

    let is_single = effective["pipeline"]["replicas"] == 1 && effective["duke"]["replicas"] == 0;
    let (name, pods, dukes) = match shards {
        Some(_) => ("sharded", 3, 3),
        None if is_single => ("single", 1, 0),
        None => ("replicated", 3, 3),
    };
    (values["size"], values["shards"]) = (json!(name), json!(shards));
    drop("pipeline.replicas", Some(json!(pods)));
    drop("duke.replicas", Some(json!(dukes)));

    let policy = stated.spec.pipeline.directive("maxmemory-policy");
    let is_cache = policy.is_some_and(|it| it.starts_with("allkeys-"));
    values["mode"] = json!(if is_cache { "cache" } else { "store" });
    drop(
        "pipeline.config.maxmemory-policy",
        Some(json!(if is_cache {
            "allkeys-lru"
        } else {
            "noeviction"
        })),
    );

    let has_volume = tree::get(&effective, "pipeline.storage.persistentVolumeClaim")
        .is_some_and(Value::is_object);
    let volume = size("pipeline.storage.size");
    let has_volume = has_volume || volume.is_some();
    drop("pipeline.storage.size", None);
    drop("pipeline.storage.keepAfterDeletion", Some(json!(true)));
    drop("pipeline.storage.emptyDir", Some(json!({})));
    let class = drop("pipeline.storage.storageClassName", None);
    values["volume"] = json!({ "enabled": has_volume, "size": volume, "storageClassName": class });
    if has_volume && !is_cache {
        drop("pipeline.config.appendonly", Some(json!("yes")));
    }

    drop("noPassword", None);
    values["password"] = json!({ "enabled": effective["auth"].is_object() });
    let secret = &effective["auth"]["secret"];
    if let Some([key]) = secret["keys"].as_array().map(Vec::as_slice) {
        drop("auth.secret", None);
        values["password"] =
            json!({ "enabled": true, "existingSecret": secret["name"], "key": key });
    }
    for path in SECTIONS {
        drop(path, Some(json!({})));
    }
    values["spec"] = Some(spec).filter(|it| *it != json!({})).into();
    yaml::to_string(&super::without_nulls(values)).context("writing YAML")
}
