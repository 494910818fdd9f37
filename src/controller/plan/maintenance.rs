//! The last stage of a plan: writes `status.maintenance` and the condition `Maintained`. Pure.
//!
//! It plans no step. It records a decision in the status, and the other stages act on that record in the next reconcile.
//! A new leader therefore knows of every change that has begun.

use super::{
    input::{Requirements, mode::Activity, view::GroupView},
    pods::{growth::Growth, storage::spelled},
};
use crate::{
    api::{
        ConditionType, PipelineStatus, Reason, Verdict, condition, maintenance::MaintenanceStatus,
    },
    controller::observe::Observation,
};

pub(crate) mod pacing;
mod update;

/// A reason with its message.
type Finding = (Reason, String);

/// Sets the condition, and returns `status.maintenance`. `is_behind` is whether a live workload has an outdated pod template.
pub(super) fn plan(
    now: &GroupView<'_>,
    is_behind: bool,
    growth: &Growth,
    status: &mut PipelineStatus,
) -> Option<Box<MaintenanceStatus>> {
    let mut state = now.observed.status.maintenance.clone().unwrap_or_default();
    let is_shown =
        now.desired.maintenance.spec.is_some() && now.mode().activity != Activity::Hibernating;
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
            now.observed.spec_generation,
            now.observed.time,
        );
    } else {
        conditions.retain(|it| it.type_ != kind.as_str());
    }
    Some(state).filter(|it| **it != MaintenanceStatus::default())
}

/// Gives up the slot of an update, because the spec is not applied.
pub(super) fn suspend(desired: &Requirements, observed: &Observation, status: &mut PipelineStatus) {
    if let Some(active) = status
        .maintenance
        .as_mut()
        .and_then(|it| it.update.as_mut())
    {
        update::suspend(&GroupView::of(desired, observed), active);
    }
}
