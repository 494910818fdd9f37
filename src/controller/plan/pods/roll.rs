//! The rolling update: replaces outdated data pods one at a time, and moves the master off a pod that has to go. Pure.
//!
//! Replicas are replaced first. A switchover follows, and then the old master's pod. Every removal must pass the checks in
//! [`super::disruption`]. Pods that are down are replaced before all others, so that reverting a bad change repairs the group,
//! even one that never had a master.

use std::{cmp::Reverse, collections::BTreeSet};

use jiff::SignedDuration;
use k8s_openapi::api::apps::v1::StatefulSet;

use super::{
    disruption::{may_hand_over, may_leave, may_lose, removal},
    resize, scale, storage,
};
use crate::{
    api::MasterUpdateStrategy,
    controller::{
        observe::{DataPod, MainContainer},
        plan::{
            input::{
                mode::Change,
                view::{GroupView, current_revision},
            },
            pods::{progress, shard},
            step::{Action, ApiRequest, Step, Target},
        },
        state::ReconcileState,
    },
};

pub mod hand_over;

/// How long a master's pod may be unready before a switchover. A kubelet's first restart of a sidecar is faster than this.
const UNREADY: SignedDuration = SignedDuration::from_secs(5);
/// How long the new master must have been Ready, because a crash-looping sidecar is Ready now and then.
const STEADY: SignedDuration = SignedDuration::from_secs(30);

/// What a paused group reports about the changes that it holds back.
pub(crate) const PAUSED: &str = "changes to the pods are waiting; remove spec.paused to apply them";

/// What a rolling update reports until Kubernetes has seen the new template.
pub(crate) const UPDATING: &str = "the StatefulSet is being updated";

/// The next action of the rolling update.
#[derive(Clone, Debug, PartialEq)]
pub enum Roll {
    /// All pods have the desired revision, and none is surplus.
    Done,
    /// Take this step.
    Step(Step),
    /// The update has to wait; the status message explains why.
    Waiting(String),
}

impl Roll {
    /// The step to take, and what the update waits for. At most one of them exists.
    pub(crate) fn parts(&self) -> (Option<Step>, Option<String>) {
        match self.clone() {
            Self::Done => (None, None),
            Self::Step(step) => (Some(step), None),
            Self::Waiting(why) => (None, Some(why)),
        }
    }

    /// The pod that is about to be replaced.
    #[must_use]
    pub fn next<'a>(&self, now: &GroupView<'a>) -> Option<&'a DataPod> {
        let Self::Step(step) = self else {
            return None;
        };
        if let Action::Api(ApiRequest::DeleteClaim(claim, _)) = &step.action {
            let mut pods = now.observed.data.iter();
            return pods.find(|pod| pod.facts.claim.as_ref() == Some(&claim.name));
        }
        let Action::Api(ApiRequest::DeletePod { uid, .. }) = &step.action else {
            return None;
        };
        now.observed.data.iter().find(|pod| pod.facts.uid == *uid)
    }
}

/// A supervised update has reached the master. The text tells the user how to continue.
#[derive(Debug)]
pub(crate) struct Supervised(pub(crate) String);

/// Selects the next pod to replace, if any. `restarts` has the UIDs of pods that need a restart despite a current revision.
pub(crate) fn select(
    now: &GroupView<'_>,
    stateful_set: Option<&StatefulSet>,
    restarts: &BTreeSet<String>,
    state: &ReconcileState,
) -> Result<Roll, Supervised> {
    let leaving = match leave(now, state) {
        Some(Roll::Waiting(why)) => Some(why),
        Some(leave) => return Ok(leave),
        None => None,
    };
    let Some(revision) = stateful_set.and_then(current_revision) else {
        return Ok(Roll::Waiting(UPDATING.to_owned()));
    };
    let unclaimed = storage::first_without_claim(now);
    let mut outdated: Vec<&DataPod> = stale(now, revision, restarts)
        .filter(|pod| unclaimed.is_none_or(|first| pod.ordinal <= first.ordinal))
        // A blocked switchover may be waiting for one of the unready pods.
        .filter(|pod| leaving.is_none() || !pod.facts.ready)
        .collect();
    if !now.may(Change::RollingUpdate) && !outdated.is_empty() {
        return Ok(Roll::Waiting(PAUSED.to_owned()));
    }
    let is_next_healthy = !outdated.is_empty() && outdated.iter().all(|pod| pod.facts.ready);
    if let Some(why) = progress::hold(now).filter(|_| is_next_healthy) {
        return Ok(Roll::Waiting(why));
    }
    if let Some(why) = shard::hold_updates(now, &mut outdated) {
        return Ok(Roll::Waiting(why));
    }
    let master = now.master.map(|master| master.facts.uid.as_str());
    let is_master = |pod: &DataPod| Some(pod.facts.uid.as_str()) == master;
    // A pod that is to be scaled away comes last, so that it cannot block the remaining ones by failing to start.
    outdated.sort_by_key(|pod| {
        let is_extra = pod.ordinal >= now.desired.data;
        (
            is_extra,
            is_master(pod),
            pod.facts.ready,
            Reverse(pod.ordinal),
        )
    });
    let mut refusal = None;
    for pod in &outdated {
        match may_replace(now, pod, (revision, restarts)) {
            Ok(()) => {
                let request = supervision(now).filter(|_| is_master(pod) && now.master_answers());
                return request.map_or_else(|| Ok(replace(now, pod, revision)), Err);
            }
            Err(why) => refusal = refusal.or(Some((*pod, why))),
        }
    }
    if let Some(why) = leaving {
        return Ok(Roll::Waiting(why));
    }
    let Some((pod, why)) = refusal else {
        return Ok(unfinished(now));
    };
    match (outdated.as_slice(), now.master) {
        ([last], Some(master)) if is_master(last) && now.desired.data > 1 => {
            let why = match unclaimed {
                Some(_) => "the master's pod is the next to get a PVC",
                None => "only the master's pod runs an outdated revision",
            };
            match supervision(now).filter(|_| may_hand_over(now, master).is_ok()) {
                Some(request) => Err(request),
                None => Ok(hand_over_if_allowed(now, master, state, why)),
            }
        }
        _ => Ok(Roll::Waiting(format!(
            "{} cannot be replaced yet: {why}",
            pod.facts.name
        ))),
    }
}

/// What a user has to do once a supervised update has reached the master.
fn supervision(now: &GroupView<'_>) -> Option<Supervised> {
    let is_supervised =
        now.desired.pods.lifecycle.master_update == MasterUpdateStrategy::Supervised;
    let master = &now.master.filter(|_| is_supervised)?.facts.name;
    let command = if now.desired.data > 1 {
        format!("pipeline switchover {}", now.desired.names.pipeline())
    } else {
        format!("delete pod {master}")
    };
    Some(Supervised(format!(
        "the supervised update has reached the master {master}; to continue, run kubectl {command}"
    )))
}

/// The names of the pods that have yet to be replaced.
#[must_use]
pub fn pending(now: &GroupView<'_>, restarts: &BTreeSet<String>) -> Vec<String> {
    let stateful_set = now.observed.stateful_set(&now.desired.names);
    let Some(revision) = stateful_set.and_then(current_revision) else {
        return now.observed.status.pending_restart.clone();
    };
    let names = stale(now, revision, restarts).map(|pod| pod.facts.name.clone());
    names.collect::<BTreeSet<_>>().into_iter().collect()
}

/// The pods that are needed, and are of another revision, among the `restarts`, or held up by their volume.
fn stale<'a>(
    now: &GroupView<'a>,
    revision: &str,
    restarts: &BTreeSet<String>,
) -> impl Iterator<Item = &'a DataPod> {
    let pods = now.observed.data.iter();
    let is_stale = move |pod: &&DataPod| {
        let is_outdated = pod.facts.revision != revision || resize::is_marked(pod);
        (is_outdated && !resize::covers(now, pod))
            || restarts.contains(&pod.facts.uid)
            || storage::why_replace(now, pod).is_some()
    };
    pods.filter(is_stale)
        .filter(|pod| !pod.facts.terminating)
        .filter(|pod| pod.ordinal < now.desired.data || is_waited_for(now, pod))
}

/// Whether a pod that is to leave has to run first: there is no master, and its volume may have the newest data.
fn is_waited_for(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let is_down = pod.facts.main != MainContainer::Running && pod.facts.claim.is_some();
    is_down && pod.ordinal < now.holders_end() && !now.master_answers()
}

/// Whether a pod may be replaced by one of the desired revision.
///
/// A pod of that revision must start before the next pod that has run is replaced, which shows that the revision works.
fn may_replace(
    now: &GroupView<'_>,
    pod: &DataPod,
    (revision, restarts): (&str, &BTreeSet<String>),
) -> Result<(), String> {
    may_lose(now, pod)?;
    if storage::outdated_claim(now, pod).is_some_and(|claim| !claim.volume.is_blank) {
        if now.desired.data == 1 {
            return Err(storage::ONLY_VOLUME.to_owned());
        }
        may_leave(now, pod.ordinal)?;
    }
    let is_on_trial = |other: &&DataPod| {
        // A pod that has to be removed itself proves nothing about the revision.
        let is_extra = other.ordinal >= now.desired.data && pod.ordinal < now.desired.data;
        let has_to_go = is_extra || other.facts.terminating || restarts.contains(&other.facts.uid);
        // Neither does one that cannot be scheduled.
        let is_starting = other.answer.given().is_none() && other.facts.node.is_some();
        other.facts.revision == revision && is_starting && !has_to_go
    };
    match now.observed.data.iter().find(is_on_trial) {
        Some(other) if pod.facts.main != MainContainer::NeverRan => Err(format!(
            "waiting for {} to start with the new revision",
            other.facts.name
        )),
        Some(_) | None => Ok(()),
    }
}

/// Requests a switchover if the master's pod is being deleted, is to be scaled away, or is unready.
fn leave(now: &GroupView<'_>, state: &ReconcileState) -> Option<Roll> {
    let master = now.master?;
    if !now.has_majority() || !now.master_answers() {
        return None;
    }
    if !master.facts.terminating {
        if is_better_off_elsewhere(now, master) {
            let why = "the master's pod is not ready because of a sidecar or its kubelet";
            return Some(hand_over_calmly(now, master, state, why));
        }
        let why = "scaling down removes the master's pod";
        let is_extra = master.ordinal >= now.desired.data;
        return is_extra.then(|| hand_over_if_allowed(now, master, state, why));
    }
    // This pod is going in any case, so any replica that is in sync will do.
    let why = "the master's pod is being deleted";
    if heir(now).is_none() {
        return Some(Roll::Waiting(format!(
            "{why}, but no remaining replica is in sync"
        )));
    }
    Some(hand_over(now, master, state, why))
}

/// Whether the master's pod is unready although its server is healthy, while a replica is Ready. The Dukes would not replace it.
fn is_better_off_elsewhere(now: &GroupView<'_>, master: &DataPod) -> bool {
    let is_steady =
        |heir: &DataPod| heir.facts.ready && heir.facts.has_been_so_for(STEADY, now.observed.time);
    now.desired.pods.lifecycle.automatic_failover
        && master.facts.hindrance.is_some()
        && master.facts.has_been_so_for(UNREADY, now.observed.time)
        && heir(now).is_some_and(is_steady)
}

fn hand_over_if_allowed(
    now: &GroupView<'_>,
    master: &DataPod,
    state: &ReconcileState,
    why: &str,
) -> Roll {
    match may_hand_over(now, master) {
        Ok(()) => hand_over_calmly(now, master, state, why),
        Err(refusal) => Roll::Waiting(format!("{why}, but {refusal}")),
    }
}

/// Like [`hand_over()`], with backoff between attempts.
fn hand_over_calmly(
    now: &GroupView<'_>,
    master: &DataPod,
    state: &ReconcileState,
    why: &str,
) -> Roll {
    match hand_over::pause(now, master, state) {
        Some(pause) => Roll::Waiting(pause),
        None => hand_over(now, master, state, why),
    }
}

/// A replica that stays and has all data; the one that has been ready longest, if any is.
fn heir<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    let staying = now.others().filter(|pod| pod.ordinal < now.desired.data);
    staying
        .filter(|pod| now.says_in_sync(pod))
        .min_by_key(|pod| {
            (
                !now.keeps_up(pod),
                !pod.facts.ready,
                pod.facts.claim.is_none(),
                pod.facts.readiness_since,
            )
        })
}

fn hand_over(now: &GroupView<'_>, master: &DataPod, state: &ReconcileState, why: &str) -> Roll {
    // The Dukes do not know which listed pods are to be removed or are unready, so name the target then.
    let may_pick_leaver =
        now.desired.master.durability.is_confirmed() && scale::of_record(now) > now.desired.data;
    let may_pick_hindered = now
        .observed
        .data
        .iter()
        .any(|pod| pod.facts.hindrance.is_some());
    // A pod that has its PVC already saves a further switchover.
    let adds_claims = storage::first_without_claim(now).is_some();
    let heir = heir(now).filter(|_| may_pick_leaver || may_pick_hindered || adds_claims);
    match hand_over::hand_over(
        now,
        master,
        heir.and_then(DataPod::address),
        &state.outcomes,
        why,
    ) {
        Ok(step) => Roll::Step(step),
        Err(why) => Roll::Waiting(why),
    }
}

/// Deletes a pod, but an outdated PVC first. Kubernetes keeps that until the pod is gone.
fn replace(now: &GroupView<'_>, pod: &DataPod, revision: &str) -> Roll {
    if let Some(claim) = storage::outdated_claim(now, pod).filter(|claim| !claim.leaving) {
        let why = format!("replacing {}, which does not match the spec", claim.name);
        let request = ApiRequest::DeleteClaim(
            Target::new(&claim.name, &claim.uid),
            claim.volume.resource_version.clone(),
        );
        return Roll::Step(request.step(why));
    }
    let why = match storage::why_replace(now, pod) {
        Some(why) => why,
        None if resize::is_marked(pod) => "it cannot be resized in place",
        None if pod.facts.revision == revision => "it must restart to load the new configuration",
        None => "it runs an outdated revision",
    };
    let action = Action::delete_pod(&pod.facts, removal(now, pod));
    Roll::Step(Step::new(action, format!("{}: {why}", pod.facts.name)))
}

/// Pods that should not be there, or are on their way out.
fn unfinished(now: &GroupView<'_>) -> Roll {
    let extra = now
        .observed
        .data
        .iter()
        .find(|pod| pod.ordinal >= now.desired.data);
    let Some(pod) = extra else {
        return Roll::Done;
    };
    let name = &pod.facts.name;
    Roll::Waiting(match scale::waits(now) {
        Some(why) => format!("scaling down cannot remove {name} yet: {why}"),
        None => format!("scaling down is removing {name}"),
    })
}
