//! The last stage of a plan: writes `status.maintenance` and the condition `Maintained`. Pure.
//!
//! It plans no step. It records a decision in the status, and the other stages act on that record in the next reconcile.
//! A new leader therefore knows of every change that has begun.

use std::sync::Arc;

use jiff::SignedDuration;
use kube::ResourceExt as _;

use self::pacing::Turn;
use super::{
    Requirements,
    mode::Activity,
    pods::{growth::Growth, storage::spelled},
    situation::Situation,
};
use crate::{
    api::{
        ConditionType, Pipeline, PipelineStatus, Reason, Verdict, condition, label,
        maintenance::{MaintenanceSpec, MaintenanceStatus, growth::bytes, window::Window},
        resolved::Resolved,
    },
    controller::{observe::Observation, resolve::maintenance::patchable_image},
};

pub(crate) mod pacing;
pub(super) mod progress;
mod update;

/// What an operator has for groups with `autoUpdate`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Offer {
    /// Identifies the pod templates that it renders.
    pub(crate) operator: String,
    /// Server patch releases.
    pub(crate) patches: Vec<String>,
    /// How long an updated group must stay ready, and how long a new pod may fail to start.
    pub(crate) settling: SignedDuration,
}

/// `spec.maintenance`, and what the reconcile has learnt from the fleet.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Request {
    pub(crate) spec: Option<Box<MaintenanceSpec>>,
    auto_update: bool,
    window: Option<Box<Window>>,
    /// The server image before any patch release, unless it is pinned.
    patchable_image: Option<String>,
    /// The memory limit that a new shard starts with, in bytes.
    pub(crate) initial_memory: Option<u64>,
    pub(crate) offer: Arc<Offer>,
    /// The answer for the update in the stored status.
    pub(crate) turn: Turn,
}

impl Request {
    pub(crate) fn of(pipeline: &Pipeline, resolved: &Resolved) -> Self {
        let spec = resolved.maintenance.as_deref();
        let window = spec.and_then(|it| Window::of(it.window.as_ref()?).ok());
        Self {
            spec: resolved.maintenance.clone(),
            auto_update: spec.is_some_and(|it| it.auto_update),
            window: window.map(Box::new),
            patchable_image: patchable_image(pipeline, resolved).map(str::to_owned),
            initial_memory: bytes(pipeline.annotations().get(label::GROWN_MEMORY)),
            ..Self::default()
        }
    }
}

/// A reason with its message.
type Finding = (Reason, String);

/// Sets the condition, and returns `status.maintenance`. `is_behind` is whether a live workload has an outdated pod template.
pub(super) fn plan(
    now: &Situation<'_>,
    is_behind: bool,
    growth: &Growth,
    status: &mut PipelineStatus,
) -> Option<Box<MaintenanceStatus>> {
    let mut state = now.seen.status.maintenance.clone().unwrap_or_default();
    let is_shown =
        now.wanted.maintenance.spec.is_some() && now.mode().activity != Activity::Hibernating;
    let findings = [
        is_shown.then(|| (Reason::AsWanted, "no maintenance is due".to_owned())),
        update::plan(now, is_behind, status, &mut state),
        growth.findings.iter().max().filter(|_| is_shown).cloned(),
    ];
    (state.memory, state.storage) = (growth.memory.map(spelled), growth.storage.map(spelled));
    let (kind, conditions) = (ConditionType::Maintained, &mut status.conditions);
    if let Some((reason, message)) = findings.into_iter().flatten().max() {
        let verdict = Verdict::new(kind, reason.is_maintained(), reason, message);
        condition::merge(
            conditions,
            &[verdict],
            now.seen.spec_generation,
            now.seen.time,
        );
    } else {
        conditions.retain(|it| it.type_ != kind.as_str());
    }
    Some(state).filter(|it| **it != MaintenanceStatus::default())
}

/// Gives up the slot of an update, because the spec is not applied.
pub(super) fn suspend(wanted: &Requirements, seen: &Observation, status: &mut PipelineStatus) {
    if let Some(active) = status
        .maintenance
        .as_mut()
        .and_then(|it| it.update.as_mut())
    {
        update::suspend(&Situation::of(wanted, seen), active);
    }
}
