//! Grows memory and volumes up to `spec.maintenance.growTo`. Pure.
//!
//! Growth itself deletes no pod. Its obstacles appear on the condition `Maintained`, and do not affect `Ready`.

use self::size::Size;
use crate::{
    api::{ConditionType, Reason, maintenance::growth::GrowTo},
    controller::{
        plan::{input::view::GroupView, step::Step},
        state::{Observations, Outcomes, PodsState},
    },
};

mod full_node;
mod limit;
pub(crate) mod size;
mod volumes;

const PAUSED: &str = "the group is paused; remove spec.paused";

/// The decisions about growth.
#[derive(Debug, Default)]
pub(crate) struct Growth {
    pub(crate) steps: Vec<Step>,
    /// Candidates for the reason and message of the condition.
    pub(crate) findings: Vec<(Reason, String)>,
    /// The grown memory limit for the status, in bytes.
    pub(crate) memory: Option<u64>,
    /// The grown PVC size for the status, in bytes.
    pub(crate) storage: Option<u64>,
}

impl Growth {
    /// `is_rewritten` is whether this plan writes the StatefulSet. `backup_bytes` is the size of a backup that is being restored.
    pub(crate) fn plan(
        now: &GroupView<'_>,
        size: Option<Size>,
        is_rewritten: bool,
        backup_bytes: Option<u64>,
        state: &mut PodsState,
        observations: &Observations,
        outcomes: &Outcomes,
    ) -> Self {
        let mut growth = Self {
            steps: size::record_on_claims(now),
            // The StatefulSet keeps its size while the data does not fit into a lower one.
            memory: size.and_then(Size::lasting).max(size::applied(now)),
            ..Self::default()
        };
        limit::plan(now, size, is_rewritten, state, outcomes, &mut growth);
        let unplaced = size.and_then(|it| full_node::unplaced(now, it));
        growth
            .findings
            .extend(unplaced.map(|why| (Reason::GrowthBlocked, why)));
        volumes::plan(now, backup_bytes, observations, outcomes, &mut growth);
        growth
    }
}

fn bounds<'a>(now: &GroupView<'a>) -> Option<&'a GrowTo> {
    now.desired.maintenance.spec.as_ref()?.grow_to.as_ref()
}

/// Whether the status reports an obstacle. Thresholds then have a margin, so that the condition does not flap.
fn is_reported(now: &GroupView<'_>) -> bool {
    let reason = ConditionType::Maintained
        .find(&now.observed.status.conditions)
        .and_then(Reason::of);
    matches!(
        reason,
        Some(Reason::GrowthBlocked | Reason::GrowthLimitReached)
    )
}

/// The API server's reason for refusing this step before.
fn refusal<'m>(step: &Step, outcomes: &'m Outcomes) -> Option<&'m String> {
    let (target, content) = step.action.request()?;
    let refusal = outcomes.refusals.get(&target);
    refusal.filter(|it| it.content == content)?.message.as_ref()
}
