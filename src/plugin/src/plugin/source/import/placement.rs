//! Converts scheduling rules. Selectors that match the old pods must not be copied: they would keep
//! the new pods away from the old ones instead of from each other.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{Selector, SelectorExt as _};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{
    conversion::Conversion,
    tree::{self, join},
};
use crate::api::label::{self, Component};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

/// Converts the scheduling fields of the section `from`.
pub(super) fn convert(job: &mut Conversion, from: &str, pods: Component) {
    let to = pods.as_str();
    let template = join(to, "podTemplate.spec");
    job.copy_keys(from, to, "tolerations hardAntiAffinity");
    job.copy_keys(
        from,
        &template,
        "nodeSelector priorityClassName schedulerName",
    );
    affinity(job, &join(from, "affinity"), pods);
    let path = join(from, "topologySpreadConstraints");
    if let Some(mut constraints) = job.take::<Vec<Value>>(&path) {
        for constraint in &mut constraints {
            // The operator then selects the group's own pods.
            tree::remove(constraint, "labelSelector");
        }
        job.set_checked(
            &path,
            &join(&template, "topologySpreadConstraints"),
            &constraints.into(),
        );
    }
}

/// Gives the Dukes the data pods' nodes, for sources without separate Sentinel pods.
pub(super) fn share_with_dukes(job: &mut Conversion) {
    for path in [
        "tolerations",
        "affinity.nodeAffinity",
        "podTemplate.spec.nodeSelector",
        "podTemplate.spec.priorityClassName",
    ] {
        job.set(
            &join("duke", path),
            job.result(&join("pipeline", path)).cloned(),
        );
    }
}

/// Converts the `Affinity` at `from`.
pub(super) fn affinity(job: &mut Conversion, from: &str, pods: Component) {
    let to = join(pods.as_str(), "affinity");
    let name = job.metadata["name"].as_str().unwrap_or_default().to_owned();
    job.copy_keys(from, &to, "nodeAffinity");
    for (kind, strength) in [
        ("podAffinity", REQUIRED),
        ("podAffinity", PREFERRED),
        ("podAntiAffinity", REQUIRED),
        ("podAntiAffinity", PREFERRED),
    ] {
        let path = format!("{from}.{kind}.{strength}");
        let mut kept = Vec::new();
        for mut rule in job.take::<Vec<Value>>(&path).unwrap_or_default() {
            let selector = if strength == REQUIRED {
                "labelSelector"
            } else {
                "podAffinityTerm.labelSelector"
            };
            let selected = tree::get(&rule, selector).and_then(|it| old_pods(job, it, pods));
            if selected.is_none() {
                kept.push(rule);
            } else if kind == "podAffinity" || selected != Some(pods) {
                job.omit(
                    &path,
                    format!(
                        "a rule appears to select the old pods; rewrite it with the label {}",
                        label::PIPELINE
                    ),
                );
            } else if rule["topologyKey"] == "kubernetes.io/hostname" {
                job.set(&join(pods.as_str(), "hardAntiAffinity"), true);
            } else if job.shards.is_some() {
                // One selector cannot name each shard's own pods.
                let why = "a rule that selects the old pods is dropped; each shard spreads its pods over nodes and zones \
                           where it can. To require that, set topologySpreadConstraints in podTemplate";
                job.omit(&path, why);
            } else {
                tree::remove(&mut rule, selector);
                tree::insert(
                    &mut rule,
                    selector,
                    json!({ "matchLabels": label::selector(&name, pods) }),
                );
                kept.push(rule);
            }
        }
        if !kept.is_empty() {
            job.set_checked(&path, &format!("{to}.{kind}.{strength}"), &kept.into());
        }
    }
}

pub(super) fn selects(selector: Option<&LabelSelector>, labels: &BTreeMap<String, String>) -> bool {
    Selector::try_from(selector.cloned().unwrap_or_default()).is_ok_and(|it| it.matches(labels))
}

/// Which of the old pods a selector refers to, preferring the `own` kind. If their labels are unknown, the names in it decide.
fn old_pods(job: &Conversion, selector: &Value, own: Component) -> Option<Component> {
    if !job.old_pods.is_empty() {
        let selector = LabelSelector::deserialize(selector).ok()?;
        let selected = job
            .old_pods
            .iter()
            .filter(|(_, labels)| selects(Some(&selector), labels));
        return selected.map(|(kind, _)| *kind).max_by_key(|it| *it == own);
    }
    let name = job.metadata["name"].as_str().unwrap_or_default();
    let text = selector.to_string();
    if text.contains("sentinel") {
        return Some(Component::Duke);
    }
    let words = [
        "redis",
        "valkey",
        "\"master\"",
        "\"primary\"",
        "\"replica\"",
        "\"node\"",
        "\"leader\"",
        "\"follower\"",
        &format!("\"{name}\""),
        &format!("\"{name}-leader\""),
        &format!("\"{name}-follower\""),
    ];
    words
        .iter()
        .any(|word| text.contains(word))
        .then_some(Component::Data)
}
