//! Stops all pods of a group and keeps its volumes. Pure.
//!
//! The Dukes stop first, so that the recorded master stays the last one. The servers then save and stop. Waking needs no code
//! of its own: it is a bootstrap from the volumes.

use super::{
    LATER, Plan,
    disruption::shutdown,
    order::{data_loss, switchover},
    situation::Situation,
    status::figures::Figures,
    step::{Action, Step},
};
use crate::api::{
    Phase,
    condition::{self, ConditionStatus, ConditionType, Reason, Verdict},
};

/// The conditions that describe running pods.
const OF_PODS: [ConditionType; 12] = [
    ConditionType::Following,
    ConditionType::CredentialsApplied,
    ConditionType::TlsReady,
    ConditionType::MasterAvailable,
    ConditionType::DukesAgree,
    ConditionType::ReplicasInSync,
    ConditionType::ConfigApplied,
    ConditionType::Updated,
    ConditionType::ResourcesAvailable,
    ConditionType::Spread,
    ConditionType::MemorySafe,
    ConditionType::ImageSupported,
];

/// How far hibernation has come.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) enum Hibernation {
    /// The spec does not ask for it.
    #[default]
    Awake,
    /// The group keeps running, for this reason.
    Refused(String),
    /// The Dukes are scaled to zero.
    StoppingDukes,
    /// The data pods are deleted with time to save.
    Saving,
    /// The data pods are scaled to zero.
    Stopped,
}

impl Hibernation {
    pub(super) fn of(now: &Situation<'_>) -> Self {
        let (seen, lifecycle) = (now.seen, &now.wanted.lifecycle);
        let live = seen.stateful_set(&now.wanted.names);
        let is_stopped = live.map_or(seen.data.is_empty(), |live| live.spec.replicas == Some(0));
        let stays = lifecycle.paused && seen.status.phase == Some(Phase::Hibernated);
        if is_stopped && (lifecycle.hibernated || stays) {
            Self::Stopped
        } else if !lifecycle.hibernated {
            Self::Awake
        } else if lifecycle.paused {
            Self::Refused("it is paused; remove spec.paused".to_owned())
        } else if let Err(why) = shutdown::may_lose_all(now) {
            // A busy server is no reason to start the Dukes again.
            let mut saving = seen.data.iter().filter(|pod| shutdown::has_to_save(pod));
            let is_busy = saving.any(|pod| pod.facts.ready && pod.answer.given().is_none());
            if is_busy && seen.status.phase == Some(Phase::Hibernating) {
                Self::StoppingDukes
            } else {
                Self::Refused(why)
            }
        } else if seen.dukes.iter().any(|it| !it.facts.is_overdue(seen.time)) {
            Self::StoppingDukes
        } else if seen.data.iter().any(shutdown::has_to_save) {
            Self::Saving
        } else {
            Self::Stopped
        }
    }

    pub(super) fn has_begun(&self) -> bool {
        matches!(self, Self::StoppingDukes | Self::Saving | Self::Stopped)
    }

    /// Turns the plan of a running group into that of one whose hibernation has begun.
    pub(super) fn apply_to(&self, now: &Situation<'_>, plan: &mut Plan) {
        let seen = now.seen;
        plan.steps.retain(|step| {
            step.action.server().is_none() && !matches!(step.action, Action::RecordSeed { .. })
        });
        if *self == Self::Saving {
            for pod in seen.data.iter().filter(|pod| shutdown::has_to_save(pod)) {
                let action = Action::delete_pod(&pod.facts, shutdown::removal(pod));
                let why = format!("{}: the group is hibernating", pod.facts.name);
                plan.steps.push(Step::new(action, why));
            }
        }
        let why = "the group is hibernated";
        let refusals = [
            seen.switchover
                .as_deref()
                .map(|it| switchover::refusal(it, why)),
            seen.order.as_deref().map(|it| data_loss::refusal(it, why)),
        ];
        for refusal in refusals.into_iter().flatten() {
            plan.answers
                .retain(|it| it.annotation != refusal.annotation);
            plan.answers.push(refusal);
        }
        plan.figures = Some(Figures::default());
        report(now, plan);
    }
}

fn report(now: &Situation<'_>, plan: &mut Plan) {
    let (seen, status) = (now.seen, &mut plan.status);
    let dukes = seen.dukes.iter().map(|pod| &pod.facts);
    let mut pods = dukes.chain(seen.data.iter().map(|pod| &pod.facts));
    let (phase, reason, message) = if let Some(pod) = pods.next() {
        let message = format!("waiting for {} to stop", pod.name);
        (Phase::Hibernating, Reason::Hibernating, message)
    } else {
        if plan.steps.is_empty() {
            plan.requeue = LATER;
        }
        let message = "all pods are stopped, and the volumes are kept".to_owned();
        (Phase::Hibernated, Reason::Hibernated, message)
    };
    status.phase = Some(phase);
    status.phase_reason = Some(message.clone());
    status.waiting_for.clear();
    status.stopped_pods = seen.ended.iter().cloned().collect();
    let conditions = &mut status.conditions;
    conditions.retain(|known| OF_PODS.iter().all(|kind| kind.as_str() != known.type_));
    let ready = Verdict {
        kind: ConditionType::Ready,
        truth: ConditionStatus::False,
        reason,
        message,
    };
    condition::merge(conditions, &[ready], seen.spec_generation, seen.time);
}
