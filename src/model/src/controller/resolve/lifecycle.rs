//! Resolves pausing, hibernation, automatic failover, and how changes are applied to pods and volumes.
//!
//! It also keeps the live pod template when only the volume size changes, or when the spec declares the `emptyDir` volume that
//! the pods already have. After an operator upgrade, a newly rendered template could differ and restart the pods.

use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::EmptyDirVolumeSource};
use kube::ResourceExt as _;

use super::{Problems, template_hashes};
use crate::{
    api::{
        Lifecycle, PipelineSpec, label, quantity,
        resolved::{Resolved, Storage},
        rule,
    },
    kubernetes::decode::Decode,
    render::stateful_set::stateful_set,
};

pub(super) fn resolve(spec: &PipelineSpec, resolved: &mut Resolved, problems: &mut Problems) {
    let claim = match &resolved.data.storage {
        Storage::Claim(claim) => Some(&claim.spec),
        Storage::EmptyDir(_) => None,
    };
    resolved.lifecycle = Lifecycle {
        paused: spec.paused.unwrap_or(false),
        hibernated: spec.hibernated.unwrap_or(false),
        automatic_failover: spec.automatic_failover.unwrap_or(true),
        resize_policy: spec.pipeline.resize_policy.unwrap_or_default(),
        master_update: spec.pipeline.master_update_strategy.unwrap_or_default(),
        volume_size: claim
            .and_then(quantity::requested_size)
            .map(|size| size.0.clone()),
        volume_class: claim.and_then(|claim| claim.storage_class_name.clone()),
    };
    if resolved.lifecycle.hibernated && claim.is_none() {
        problems.add("spec.hibernated", rule::storage::HIBERNATION);
    }
    if !resolved.lifecycle.automatic_failover {
        if !spec.duke.command.is_empty() {
            let why = "cannot be turned off with a custom spec.duke.command; remove the command";
            problems.add("spec.automaticFailover", why);
        }
        let option = ["--duke", "automatic-failover", "no"].map(str::to_owned);
        resolved.duke.container.command.extend(option);
    }
}

/// Leaves the StatefulSet's volume size alone if only that has changed, and its pod template is pinned to an earlier
/// operator version. A recreated StatefulSet would get this version's template and restart the pods. The PVCs still grow to
/// [`Lifecycle::volume_size`].
pub fn keep_pinned_template(
    resolved: &mut Resolved,
    spec: &PipelineSpec,
    live: Option<&StatefulSet>,
) {
    if let Some(pinned) = live.and_then(|live| with_live_size(resolved, spec, live)) {
        *resolved = pinned;
    }
    // Declaring the `emptyDir` volume that the pods already have must not restart them.
    let made_for = live.and_then(|live| live.annotations().get(label::MADE_FOR));
    if let Some(made_for) = made_for.filter(|_| has_plain_empty_dir(spec)) {
        let mut unnamed = spec.clone();
        unnamed.pipeline.storage = None;
        if template_hashes::of(&unnamed, resolved.restarted_at.as_deref()).data == *made_for {
            resolved.template_hashes.data.clone_from(made_for);
        }
    }
}

fn has_plain_empty_dir(spec: &PipelineSpec) -> bool {
    let mut storage = spec.pipeline.storage.iter();
    storage.any(|it| it.empty_dir == Some(EmptyDirVolumeSource::default()))
}

fn with_live_size(
    resolved: &Resolved,
    spec: &PipelineSpec,
    live: &StatefulSet,
) -> Option<Resolved> {
    let made_for = live.annotations().get(label::MADE_FOR);
    let made_for = made_for.filter(|hash| **hash != resolved.template_hashes.data)?;
    let claims = live.spec.volume_claim_templates.as_ref()?;
    let claim = claims.first()?.spec.as_ref()?;
    let mut former = spec.clone();
    let storage = former.pipeline.storage.as_mut()?;
    match &mut storage.persistent_volume_claim {
        Some(template) => template.spec.resources.clone_from(&claim.resources),
        None => storage.size = Some(quantity::requested_size(claim)?.0.clone()),
    }
    let mut pinned = resolved.clone();
    pinned.template_hashes.data =
        template_hashes::of(&former, resolved.restarted_at.as_deref()).data;
    if let Storage::Claim(pinned) = &mut pinned.data.storage {
        pinned.spec.resources.clone_from(&claim.resources);
    }
    let template = Decode::decode(live.annotations().get(label::TEMPLATE)?.as_bytes()).ok();
    let is_pinned = template != Some(stateful_set(resolved).spec.template);
    (is_pinned && pinned.template_hashes.data == *made_for).then_some(pinned)
}
