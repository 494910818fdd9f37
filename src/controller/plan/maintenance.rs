//! The last stage of a plan: writes `status.maintenance` and the condition `Maintained`. Pure.
//!
//! It plans no step. It records a decision in the status, and the other stages act on that record in the next reconcile.
//! A new leader therefore knows of every change that has begun.

use super::{
    config::sizing,
    input::{
        mode::{Activity, Change},
        view::GroupView,
    },
    pods::{growth::Growth, progress, storage::spelled},
};
use crate::{
    api::{
        ConditionType, MasterUpdateStrategy, PipelineStatus, Reason, Verdict, condition,
        maintenance::MaintenanceStatus,
    },
    controller::observe::Observation,
};

pub(crate) mod pacing;
pub(crate) mod update;

/// A reason with its message.
pub(crate) type Finding = (Reason, String);

/// Sets the condition and `status.class`, and returns `status.maintenance`. `is_behind` is whether a live workload has an
/// outdated pod template.
pub(super) fn plan(
    now: &GroupView<'_>,
    is_behind: bool,
    growth: &Growth,
    status: &mut PipelineStatus,
) -> Option<Box<MaintenanceStatus>> {
    let mut state = now.observed.status.maintenance.clone().unwrap_or_default();
    let is_shown =
        now.desired.maintenance.spec.is_some() && now.mode().activity != Activity::Hibernating;
    let mut class = now.desired.maintenance.class.status.clone();
    let findings = [
        is_shown.then(|| (Reason::AsWanted, "no maintenance is due".to_owned())),
        group(now, is_behind, status).plan(&mut state, class.as_deref_mut()),
        growth.findings.iter().max().filter(|_| is_shown).cloned(),
    ];
    status.class = class;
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

/// What the stages of an update depend on. `status` is that of this plan.
fn group<'a>(
    now: &GroupView<'a>,
    is_behind: bool,
    status: &'a PipelineStatus,
) -> update::Group<'a> {
    let (desired, lifecycle) = (now.desired, &now.desired.pods.lifecycle);
    let active = progress::active(now);
    let offer = desired.maintenance.class.offer.as_ref();
    let blocker = if desired.data == 1 && desired.pods.one_pod.is_none() {
        Some(
            "would stop the only data pod; set spec.duke.replicas to 0 so that the operator borrows a replica",
        )
    } else if lifecycle.master_update == MasterUpdateStrategy::Supervised {
        Some(update::SUPERVISED)
    } else {
        None
    };
    update::Group {
        request: &desired.maintenance,
        name: desired.names.pipeline(),
        time: now.observed.time,
        is_ready: condition::holds(&status.conditions, ConditionType::Ready) == Some(true),
        is_behind,
        is_asleep: now.mode().activity == Activity::Hibernating,
        is_paused: lifecycle.paused,
        may_update: now.may(Change::RollingUpdate),
        is_stalled: active.is_some_and(|it| progress::is_stalled(now, it)),
        is_busy: active.is_some() && progress::is_busy(now, status),
        crash: active.and_then(|it| progress::crash(now, it)),
        blocker,
        misfit: offer.and_then(|it| sizing::refusal(now, it.sizing.as_ref()?, it.memory_bound)),
        server_version: status.server_version.as_deref(),
        phase_reason: status.phase_reason.as_deref(),
    }
}

/// Gives up the slot of an update, because the spec is not applied.
pub(super) fn suspend(observed: &Observation, status: &mut PipelineStatus) {
    let state = status.maintenance.as_mut();
    if let Some(active) = state.and_then(|it| it.update.as_mut()) {
        update::suspend(observed.time, active);
    }
}
