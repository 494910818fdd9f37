//! Converts the metadata of another operator's custom resource.

use std::collections::BTreeMap;

use regex::RegexSet;
use serde_json::{Value, json};

use super::conversion::Conversion;
use crate::api::label::{self, Component};

/// Labels by which deployment tools track their objects. Such a tool could prune a Pipeline that had them.
const TRACKING: [&str; 3] = [
    "app.kubernetes.io/instance",
    "app.kubernetes.io/managed-by",
    "argocd.argoproj.io/instance",
];

pub(super) const ANNOTATIONS: &str =
    "not copied; put those that you need in spec.inheritedMetadata";

/// Starts a conversion with the object's name, namespace and labels.
pub(super) fn start(origin: String, object: Value, shards: Option<u16>) -> Conversion {
    let mut job = Conversion::new(origin, object, json!({}));
    job.shards = shards;
    job.metadata =
        json!({ "name": job.text("metadata.name"), "namespace": job.text("metadata.namespace") });
    labels(&mut job);
    let annotations = job.peek("metadata.annotations").and_then(Value::as_object);
    let is_generated = |key: &String| {
        key.starts_with("kubectl.kubernetes.io/") || key.starts_with("meta.helm.sh/")
    };
    if annotations.is_some_and(|all| !all.keys().all(is_generated)) {
        job.omit("metadata.annotations", ANNOTATIONS);
    }
    for key in ["apiVersion", "kind", "metadata", "status"] {
        job.discard(key);
    }
    job
}

/// Both operators copy the resource's labels to its pods.
pub(super) fn labels(job: &mut Conversion) {
    let mut labels: BTreeMap<String, String> = job.take("metadata.labels").unwrap_or_default();
    for key in TRACKING {
        if labels.remove(key).is_some() {
            job.omit(
                &format!("metadata.labels.{key}"),
                "dropped, because Argo CD or Helm could prune a Pipeline with this label",
            );
        }
    }
    if !labels.is_empty() {
        job.metadata["labels"] = json!(labels);
    }
    if let Some(patterns) = job.take::<Vec<String>>("spec.labelWhitelist") {
        let Ok(allowed) = RegexSet::new(patterns) else {
            return job.omit(
                "spec.labelWhitelist",
                "invalid regular expression; set spec.inheritedMetadata.labels yourself",
            );
        };
        labels.retain(|key, _| allowed.is_match(key));
    }
    // The operator sets these on its objects, as the old operators did.
    let own = label::all("", Component::Data);
    labels.retain(|key, _| !own.contains_key(key));
    job.set("inheritedMetadata.labels", json!(labels));
}
