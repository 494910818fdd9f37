//! Finds a Pipeline's PVCs, and determines whether their volumes may hold data.
//!
//! PVCs are matched by name, `<template>-pipeline-<NAME>-<N>`, as a StatefulSet matches them. A
//! StatefulSet labels only the PVCs that it creates, so a restored PVC may have other labels or
//! none.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::{api::core::v1::PersistentVolumeClaim, apimachinery::pkg::apis::meta::v1::Time};
use kube::ResourceExt as _;

use crate::{
    api::{
        Pipeline,
        label::{self, Component},
        maintenance::growth,
        names::{DATA_VOLUME, Names},
        quantity,
    },
    kubernetes::store::Caches,
};

/// What the planner needs to know about a PVC.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ClaimFacts {
    /// Its name.
    pub name: String,
    /// Distinguishes it from a later PVC of the same name.
    pub uid: String,
    /// Whether it may hold data from before this Pipeline: it is older, or was not created by the
    /// StatefulSet, as with a restored volume.
    pub inherited: bool,
    /// Whether it is being deleted, and will disappear with its pod.
    pub leaving: bool,
    /// Whether a scale-down left it, so that other claims have the later writes.
    pub(crate) superseded: bool,
    /// Its size and class.
    pub(crate) volume: VolumeFacts,
}

/// What decides whether a claim is expanded or replaced. Sizes are in bytes.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct VolumeFacts {
    pub(crate) resource_version: String,
    pub(crate) created: Option<Timestamp>,
    /// Whether it is named after the spec's claim template, so that pods mount it.
    pub(crate) has_template_name: bool,
    pub(crate) class: Option<String>,
    pub(crate) request: Option<u64>,
    /// `None` until it is bound.
    pub(crate) capacity: Option<u64>,
    /// Whether it has no volume yet, and would get an empty one.
    pub(crate) is_blank: bool,
    /// Since when the volume has grown and its file system has not.
    pub(crate) awaits_mount_since: Option<Timestamp>,
    /// Why the driver cannot expand it.
    pub(crate) error: Option<String>,
    /// The memory limit that its group had grown to.
    pub(crate) grown_memory: Option<u64>,
}

fn volume(claim: &PersistentVolumeClaim) -> Option<VolumeFacts> {
    let (spec, status) = (claim.spec.as_ref()?, claim.status.as_ref()?);
    let condition = |kind: &str| {
        let mut all = status.conditions.iter().flatten();
        all.find(|it| it.type_ == kind && it.status == "True")
    };
    let mut stages = status.allocated_resource_statuses.iter().flatten();
    let is_growing = stages.any(|(_, stage)| stage == "NodeResizeInProgress");
    let pending = condition("FileSystemResizePending").filter(|_| !is_growing);
    let error = condition("ControllerResizeError").or_else(|| condition("NodeResizeError"));
    let has_source = spec.data_source.is_some() || spec.data_source_ref.is_some();
    let capacity = status.capacity.as_ref().and_then(|it| it.get("storage"));
    let annotations = claim.metadata.annotations.as_ref();
    Some(VolumeFacts {
        resource_version: claim.metadata.resource_version.clone()?,
        created: claim.metadata.creation_timestamp.as_ref().map(|it| it.0),
        has_template_name: false,
        class: spec.storage_class_name.clone(),
        request: quantity::requested_size(spec).and_then(quantity::bytes),
        capacity: capacity.and_then(quantity::bytes),
        is_blank: spec.volume_name.is_none() && spec.selector.is_none() && !has_source,
        awaits_mount_since: pending.and_then(|it| Some(it.last_transition_time.as_ref()?.0)),
        error: error.and_then(|it| it.message.clone()),
        grown_memory: growth::bytes(annotations.and_then(|it| it.get(label::GROWN_MEMORY))),
    })
}

/// The claims of a Pipeline's data pods, by ordinal.
pub(super) fn of(caches: &Caches, pipeline: &Pipeline, names: &Names) -> BTreeMap<u16, ClaimFacts> {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let born = pipeline.metadata.creation_timestamp.as_ref();
    let found = caches.claims.of_pipeline(namespace, names.pipeline());
    let template = template(pipeline);
    let prefix = format!("{template}-{}-", names.data());
    let found = found
        .iter()
        .filter(|claim| !is_foreign(claim, names) || claim.name_any().starts_with(&prefix))
        .filter_map(|claim| Some((ordinal(claim, names)?, facts(claim, names, born)?)));
    by_ordinal(found.collect(), &template, names)
}

/// The name of the data volume in the spec.
fn template(pipeline: &Pipeline) -> String {
    let has_class = pipeline.status.iter().any(|it| it.class.is_some());
    let effective = has_class.then(|| pipeline.effective());
    let data = &effective.as_ref().unwrap_or(pipeline).spec.pipeline;
    data.volume_name().unwrap_or(DATA_VOLUME).to_owned()
}

/// One claim for each ordinal. Others are from an earlier Pipeline with another claim template.
fn by_ordinal(
    mut found: Vec<(u16, ClaimFacts)>,
    template: &str,
    names: &Names,
) -> BTreeMap<u16, ClaimFacts> {
    for (ordinal, facts) in &mut found {
        facts.volume.has_template_name =
            facts.name == format!("{template}-{}", names.pod(*ordinal));
    }
    // Collecting keeps the last entry for each ordinal, so sort the template's PVC last.
    found.sort_by_key(|(_, facts)| facts.volume.has_template_name);
    found.into_iter().collect()
}

fn ordinal(claim: &PersistentVolumeClaim, names: &Names) -> Option<u16> {
    let middle = format!("-{}-", names.data());
    let (_, ordinal) = claim.metadata.name.as_ref()?.rsplit_once(&middle)?;
    ordinal.parse().ok()
}

/// Whether a PVC lacks the selector labels, which a StatefulSet puts on every PVC that it creates.
fn is_foreign(claim: &PersistentVolumeClaim, names: &Names) -> bool {
    label::selector(names.pipeline(), Component::Data)
        .iter()
        .any(|(key, value)| claim.labels().get(key) != Some(value))
}

fn facts(claim: &PersistentVolumeClaim, names: &Names, born: Option<&Time>) -> Option<ClaimFacts> {
    let made = claim.metadata.creation_timestamp.as_ref();
    Some(ClaimFacts {
        name: claim.metadata.name.clone()?,
        uid: claim.metadata.uid.clone().unwrap_or_default(),
        inherited: is_foreign(claim, names) || made < born,
        superseded: claim.annotations().contains_key(label::SUPERSEDED),
        leaving: claim.metadata.deletion_timestamp.is_some(),
        volume: volume(claim).unwrap_or_default(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn claim(name: &str, made: &str, labels: &Value) -> PersistentVolumeClaim {
        serde_json::from_value(json!({
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {
                "name": name, "namespace": "tea", "uid": "u", "creationTimestamp": made, "labels": labels,
            },
        }))
        .unwrap()
    }

    #[test]
    fn a_claim_is_found_by_its_name_whatever_its_labels_say() {
        let names = Names::new("oolong");
        for (name, found) in [
            ("data-pipeline-oolong-2", Some(2)),
            ("my-data-pipeline-oolong-0", Some(0)),
            ("a-pipeline-b-pipeline-oolong-1", Some(1)),
            ("data-pipeline-oolong-x", None),
            ("data-pipeline-oolong", None),
            ("data-pipeline-oolong-2-1", None),
            ("data-pipeline-green-2", None),
        ] {
            let claim = claim(name, "2026-11-28T09:00:00Z", &json!({}));
            assert_eq!(ordinal(&claim, &names), found, "{name}");
        }
    }

    #[test]
    fn a_volume_may_hold_data_when_it_is_older_or_not_made_for_this_group() {
        let names = Names::new("oolong");
        let ours = json!({
            "kubernetes.lol/pipeline": "oolong", "kubernetes.lol/component": "pipeline",
        });
        let born: Time = serde_json::from_value(json!("2026-11-28T09:00:00Z")).unwrap();
        for (made, labels, inherited) in [
            ("2026-11-28T09:00:00Z", &ours, false),
            ("2026-11-28T09:00:01Z", &ours, false),
            ("2026-11-28T08:59:59Z", &ours, true),
            (
                "2026-11-28T09:00:01Z",
                &json!({ "velero.io/restore-name": "x" }),
                true,
            ),
            ("2026-11-28T09:00:01Z", &Value::Null, true),
        ] {
            let claim = claim("data-pipeline-oolong-0", made, labels);
            let facts = facts(&claim, &names, Some(&born)).unwrap();
            assert_eq!(facts.inherited, inherited, "{made} {labels}");
        }
    }

    #[test]
    fn the_claim_that_pods_mount_is_taken_for_theirs() {
        let names = Names::new("b");
        let facts = |name: &str| {
            let claim = claim(name, "2026-11-28T09:00:00Z", &json!({}));
            (
                ordinal(&claim, &names).unwrap(),
                facts(&claim, &names, None).unwrap(),
            )
        };
        let all = [
            "a-pipeline-b-0",
            "data-pipeline-b-0",
            "data-pipeline-x-pipeline-b-0",
            "z-pipeline-b-1",
        ];
        let found = by_ordinal(all.map(facts).into(), "data", &names);
        let found: Vec<&str> = found.values().map(|facts| facts.name.as_str()).collect();
        assert_eq!(found, ["data-pipeline-b-0", "z-pipeline-b-1"]);
    }
}
