//! Stops all pods of a group and keeps its volumes. Pure.
//!
//! The Dukes stop first, so that the recorded master stays the last one. The servers then save and stop. Waking needs no code
//! of its own: it is a bootstrap from the volumes.

use super::disruption::shutdown;
use crate::{
    api::Phase,
    controller::{
        observe::DataPod,
        plan::{
            input::view::GroupView,
            step::{Action, Step},
        },
    },
};

/// How far hibernation has come.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Hibernation {
    /// The spec does not ask for it.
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
    pub(crate) fn of(now: &GroupView<'_>) -> Self {
        let (observed, lifecycle) = (now.observed, &now.desired.pods.lifecycle);
        let live = observed.stateful_set(&now.desired.names);
        let is_stopped = live.map_or(observed.data.is_empty(), |live| {
            live.spec.replicas == Some(0)
        });
        let stays = lifecycle.paused && observed.status.phase == Some(Phase::Hibernated);
        if is_stopped && (lifecycle.hibernated || stays) {
            Self::Stopped
        } else if !lifecycle.hibernated {
            Self::Awake
        } else if lifecycle.paused {
            Self::Refused("it is paused; remove spec.paused".to_owned())
        } else if let Err(why) = shutdown::may_lose_all(now) {
            // A busy server is no reason to start the Dukes again.
            let mut saving = observed
                .data
                .iter()
                .filter(|pod| shutdown::has_to_save(pod));
            let is_busy = saving.any(|pod| pod.facts.ready && pod.answer.given().is_none());
            if is_busy && observed.status.phase == Some(Phase::Hibernating) {
                Self::StoppingDukes
            } else {
                Self::Refused(why)
            }
        } else if observed
            .dukes
            .iter()
            .any(|it| !it.facts.is_overdue(observed.time))
        {
            Self::StoppingDukes
        } else if observed.data.iter().any(shutdown::has_to_save) {
            Self::Saving
        } else {
            Self::Stopped
        }
    }

    pub(crate) fn has_begun(&self) -> bool {
        matches!(self, Self::StoppingDukes | Self::Saving | Self::Stopped)
    }

    /// Deletes the data pods that have yet to save, with enough time for it.
    pub(crate) fn steps(&self, now: &GroupView<'_>) -> Vec<Step> {
        let pods = now.observed.data.iter();
        let saving = pods.filter(|pod| *self == Self::Saving && shutdown::has_to_save(pod));
        let delete = |pod: &DataPod| {
            let action = Action::delete_pod(&pod.facts, shutdown::removal(pod));
            let why = format!("{}: the group is hibernating", pod.facts.name);
            Step::new(action, why)
        };
        saving.map(delete).collect()
    }
}
