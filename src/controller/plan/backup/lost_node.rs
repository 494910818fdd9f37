//! Moves mover pods off a lost node sooner than Kubernetes would. Pure.
//!
//! Kubernetes never finishes deleting a pod whose node stays unreachable. Until it does, the pod's Job blocks the schedule, and
//! its replacement may wait for it. Forcing the deletion is safe, because two movers cannot overwrite each other's objects.

use jiff::SignedDuration;

use crate::{
    api::mover::Task,
    controller::{
        observe::{Answer, Hindrance, mover::MoverPod},
        plan::{
            input::{mode::Change, view::GroupView},
            step::{Action, Removal, Step},
        },
        state::BackupState,
    },
};

/// Leaves the replacement time to start within the two minutes that the replication backlog covers.
const SILENCE_MAX: SignedDuration = SignedDuration::from_secs(20);
const GRACE_SECONDS: u32 = 10;

pub(super) fn steps(now: &GroupView<'_>, state: &mut BackupState) -> Vec<Step> {
    let (movers, silent) = (&now.observed.movers, &mut state.silent_movers);
    silent.retain(|uid, _| movers.iter().any(|pod| pod.facts.uid == *uid));
    // If no server answers either, the operator may be the one that is partitioned.
    let is_connected = now.servers().next().is_some();
    let mut steps = Vec::new();
    for pod in movers.iter().filter(|pod| !pod.facts.is_over()) {
        // A pod that never answered may be behind a network policy, as its replacement would be.
        let since = match (&pod.answer, silent.get_mut(&pod.facts.uid)) {
            (Answer::Missing(_), Some(since)) if is_connected => {
                Some(*since.get_or_insert(now.observed.time))
            }
            (Answer::Given(_), _) => {
                silent.insert(pod.facts.uid.clone(), None);
                None
            }
            (Answer::Missing(_) | Answer::NotAsked, _) => None,
        };
        let is_silent =
            since.is_some_and(|since| now.observed.time.duration_since(since) >= SILENCE_MAX);
        steps.extend(removal(now, pod, is_silent));
    }
    steps.retain(|_| now.may(Change::PodRemoval));
    steps
}

fn removal(now: &GroupView<'_>, pod: &MoverPod, is_silent: bool) -> Option<Step> {
    let facts = &pod.facts;
    let has_lost_node = facts.hindrance == Some(Hindrance::SilentKubelet)
        && (pod.task == Task::Backup || matches!(pod.answer, Answer::Missing(_)));
    let (grace_period, why) = if facts.is_overdue(now.observed.time) {
        (0, "its node has not confirmed that it stopped")
    } else if !facts.terminating && (is_silent || has_lost_node) {
        (GRACE_SECONDS, "it no longer responds")
    } else {
        return None;
    };
    let removal = Removal::Deletion {
        resource_version: facts.resource_version.clone(),
        grace_period: Some(grace_period),
    };
    Some(Step::new(
        Action::delete_pod(facts, removal),
        format!("{}: {why}", facts.name),
    ))
}
