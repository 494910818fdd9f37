//! Changes the StatefulSet's claim template. It is immutable, so the StatefulSet is deleted without its pods and created
//! again. Pure.
//!
//! Until then the operator applies an interim StatefulSet: the desired one with the present storage. It retains its PVCs, so
//! that the deletion cannot take them along.

use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{PersistentVolumeClaim, Volume},
};
use kube::ResourceExt as _;
use serde_json::json;

use crate::{
    api::{Reason, label, names::DATA_VOLUME},
    controller::plan::{
        input::{
            mode::Change,
            view::{GroupView, current_revision},
        },
        pods::disruption::those_who_stay_hold,
        step::{ApiRequest, Step, Target},
    },
    kubernetes::drift,
    render::stateful_set::retention,
};

pub(in crate::controller::plan::pods) fn claim(
    set: &StatefulSet,
) -> Option<&PersistentVolumeClaim> {
    set.spec.volume_claim_templates.as_ref()?.first()
}

pub(super) fn class(set: &StatefulSet) -> Option<&String> {
    claim(set)?.spec.as_ref()?.storage_class_name.as_ref()
}

fn differs(one: &PersistentVolumeClaim, other: &PersistentVolumeClaim) -> bool {
    let [one, other] = [one, other].map(|claim| {
        let mut spec = claim.spec.clone().unwrap_or_default();
        spec.volume_mode.take_if(|mode| *mode == "Filesystem");
        json!({ "labels": claim.labels(), "annotations": claim.annotations(), "spec": spec })
    });
    drift::difference(&one, &other).is_some() || drift::difference(&other, &one).is_some()
}

/// The StatefulSet to apply instead of `desired`, if the spec has changed the claim template.
pub(in crate::controller::plan) fn interim(
    now: &GroupView<'_>,
    desired: &StatefulSet,
) -> Option<StatefulSet> {
    let live = now.observed.stateful_set(&now.desired.names)?;
    let Some(next) = claim(desired) else {
        let is_unused = now.observed.claims.values().all(|it| it.volume.is_blank);
        let present = claim(live).filter(|_| is_unused);
        return present.map(|it| with_claim(desired, Some(it)));
    };
    // A difference without a change of the spec comes from admission, which would cause it again.
    let made_for = live.annotations().get(label::MADE_FOR)?;
    let is_changed = desired.annotations().get(label::MADE_FOR) != Some(made_for)
        || live.annotations().contains_key(label::OUTDATED_CLAIMS);
    let is_replaceable =
        |it: &PersistentVolumeClaim| it.metadata.name == next.metadata.name && differs(it, next);
    if !is_changed || !claim(live).is_none_or(is_replaceable) {
        return None;
    }
    let mut interim = with_claim(desired, claim(live));
    if claim(live).is_none() {
        // The pods keep their template, unless the spec may contain the fix for a broken one.
        if now
            .observed
            .data
            .iter()
            .all(|pod| pod.facts.ready || pod.facts.trouble.is_none())
        {
            let annotations = interim.annotations_mut();
            annotations.insert(label::MADE_FOR.to_owned(), made_for.clone());
        }
        let name = next.name_any();
        let present = live.spec.template.spec.as_ref()?.volumes.as_ref()?;
        let is_data = |volume: &&Volume| volume.name == DATA_VOLUME || volume.name == name;
        let directory = present.iter().find(is_data)?.clone();
        let volumes = interim.spec.template.spec.as_mut()?.volumes.as_mut()?;
        volumes.push(Volume { name, ..directory });
    }
    Some(interim)
}

fn with_claim(desired: &StatefulSet, present: Option<&PersistentVolumeClaim>) -> StatefulSet {
    let mut interim = desired.clone();
    let annotations = interim.annotations_mut();
    annotations.insert(label::OUTDATED_CLAIMS.to_owned(), "true".to_owned());
    interim.spec.volume_claim_templates = present.map(|claim| vec![claim.clone()]);
    interim.spec.persistent_volume_claim_retention_policy = Some(retention(true));
    interim
}

/// Deletes the PVCs that never got a volume, after a change to `emptyDir`. The deletion fails if one has been bound meanwhile.
pub(in crate::controller::plan) fn unused_claims(now: &GroupView<'_>) -> Vec<Step> {
    let live = now.observed.stateful_set(&now.desired.names);
    let is_changed = now.desired.pods.lifecycle.volume_size.is_none()
        && live.is_some_and(|it| claim(it).is_none())
        && now.may(Change::RollingUpdate);
    let claims = now.observed.claims.values();
    claims
        .filter(|it| is_changed && it.volume.is_blank && !it.inherited && !it.leaving)
        .map(|it| {
            let why = format!("{} was never bound, and the spec asks for no PVCs", it.name);
            ApiRequest::DeleteClaim(
                Target::new(&it.name, &it.uid),
                it.volume.resource_version.clone(),
            )
            .step(why)
        })
        .collect()
}

/// The class in the live claim template. The status keeps it while the StatefulSet does not exist.
pub(in crate::controller::plan) fn last_class(now: &GroupView<'_>) -> Option<String> {
    let Some(live) = now.observed.stateful_set(&now.desired.names) else {
        return now.observed.status.template_storage_class.clone();
    };
    claim(live).map(|_| class(live).cloned().unwrap_or_default())
}

/// The class that PVCs are moved to. The status records it until all have it, because
/// the recreated StatefulSet shows no trace of the change.
pub(in crate::controller::plan) fn target_class(
    now: &GroupView<'_>,
    is_interim: bool,
) -> Option<String> {
    let desired = now.desired.pods.lifecycle.volume_class.as_ref();
    let live = now.observed.stateful_set(&now.desired.names);
    let is_changed = if live.is_none_or(|live| class(live) == desired) {
        // The spec may have changed between the StatefulSet's deletion and its creation.
        let before = now.observed.status.template_storage_class.as_ref();
        before.is_some() && before != desired
    } else {
        is_interim && live.and_then(claim).is_some()
    };
    let is_recorded = now.observed.status.target_storage_class.as_ref() == desired;
    let mut claims = now.observed.claims.values();
    let is_unfinished = claims.any(|it| it.leaving || it.volume.class.as_ref() != desired);
    desired
        .filter(|_| is_changed || (is_recorded && is_unfinished))
        .cloned()
}

/// Deletes the interim StatefulSet, once it is applied.
///
/// # Errors
/// What has to happen first.
pub(in crate::controller::plan) fn recreate(
    now: &GroupView<'_>,
    successor: &StatefulSet,
) -> Result<Step, (Reason, String)> {
    let why = "recreating the StatefulSet with the new claim template; its pods keep running";
    let live = now
        .observed
        .stateful_set(&now.desired.names)
        .filter(|live| {
            live.metadata.deletion_timestamp.is_none()
                && current_revision(live).is_some()
                && target_class(now, true) == now.observed.status.target_storage_class
        });
    let live = live.ok_or_else(|| (Reason::RollingUpdate, why.to_owned()))?;
    if now.live_data() != Some(now.desired.data) && !(claim(live).is_some() && lacks_volume(now)) {
        let why = "the storage changes after scaling has finished";
        return Err((Reason::Scaling, why.to_owned()));
    }
    if claim(live).is_none() && !now.is_fresh() {
        may_add_claims(now)?;
    }
    let (name, uid) = (live.name_any(), live.uid().unwrap_or_default());
    Ok(
        ApiRequest::Orphan(Target::new(&name, &uid), Box::new(successor.clone()))
            .step(why.to_owned()),
    )
}

/// Whether a remaining pod has no volume. A scale-down waits for that pod, which may need the new claim template.
fn lacks_volume(now: &GroupView<'_>) -> bool {
    let claims = &now.observed.claims;
    let is_unbound = |ordinal: u16| claims.get(&ordinal).is_none_or(|it| it.volume.is_blank);
    now.live_data() > Some(now.desired.data)
        && now.master_answers()
        && (0..now.desired.data).any(is_unbound)
}

/// Kubernetes cannot replace every pod while some lack their PVC, so the group must be complete first.
fn may_add_claims(now: &GroupView<'_>) -> Result<(), (Reason, String)> {
    if now.desired.data == 1 {
        return Err((Reason::Blocked, super::ONLY_VOLUME.to_owned()));
    }
    let waits = |why| {
        (
            Reason::RollingUpdate,
            format!("PVCs cannot be added yet: {why}"),
        )
    };
    those_who_stay_hold(now).map_err(waits)
}
