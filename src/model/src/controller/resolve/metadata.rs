//! Validates users' labels and annotations. One invalid key would block every write of the objects
//! that carry it, including the EndpointSlices that follow a failover.

use std::collections::BTreeMap;

use super::Problems;
use crate::api::{
    GROUP, Metadata,
    label::{self, Component},
};

/// Keys that Kubernetes or the operator sets, besides those of [`label::all`] and [`GROUP`].
const RESERVED: [&str; 6] = [
    label::RESTARTED_AT,
    label::SERVICE_NAME,
    label::SLICE_MANAGER,
    "controller-revision-hash",
    "pod-template-hash",
    "statefulset.kubernetes.io/pod-name",
];

const SYNTAX: &str = "at most 63 letters, digits and -_. that start and end with a letter or digit";

/// Drops the recommended labels that the operator sets itself, because charts put them on everything.
pub(super) fn resolve(field: &str, metadata: &Metadata, problems: &mut Problems) -> Metadata {
    let (ours, mut metadata) = (label::all("", Component::Data), metadata.clone());
    let is_recommended = |key: &str| key.starts_with("app.kubernetes.io/");
    metadata
        .labels
        .retain(|key, _| !(is_recommended(key) && ours.contains_key(key)));
    check(field, &metadata.labels, &metadata.annotations, problems);
    metadata
}

pub(super) fn check(
    field: &str,
    labels: &BTreeMap<String, String>,
    annotations: &BTreeMap<String, String>,
    problems: &mut Problems,
) {
    let ours = label::all("", Component::Data);
    for (kind, entries) in [("labels", labels), ("annotations", annotations)] {
        for (key, value) in entries {
            let field = format!("{field}.{kind}[{key}]");
            let (prefix, name) = key.split_once('/').unzip();
            if prefix == Some(GROUP) || ours.contains_key(key) || RESERVED.contains(&key.as_str()) {
                problems.add(field, "the operator or Kubernetes sets this key; remove it");
            } else if !prefix.is_none_or(is_domain) || !is_name(name.unwrap_or(key)) {
                problems.add(
                    field,
                    format!("the key must be an optional 'domain/' and {SYNTAX}"),
                );
            } else if kind == "labels" && !value.is_empty() && !is_name(value) {
                problems.add(field, format!("the value must be {SYNTAX}"));
            }
        }
    }
}

fn is_name(text: &str) -> bool {
    let is_edge = |c: char| c.is_ascii_alphanumeric();
    text.len() <= 63
        && text.starts_with(is_edge)
        && text.ends_with(is_edge)
        && text.chars().all(|c| is_edge(c) || "-_.".contains(c))
}

pub(super) fn is_domain(text: &str) -> bool {
    text.len() <= 253
        && text.split('.').all(is_name)
        && !text.contains(|c: char| c == '_' || c.is_ascii_uppercase())
}
