//! A group of one pod: when it borrows a replica and a Duke, and when its agent stands in for the Dukes. Pure.
//!
//! Before its pod is replaced or drained, the group temporarily adds ("borrows") a second data pod and a Duke. That makes it an
//! ordinary group, so the rolling update, the PDB and the scale-down do the rest. An evicted or deleted master, whichever of the
//! two pods it is, keeps serving within its grace period meanwhile. Everything follows from the live objects, so the operator can
//! stop at any point.
//!
//! ```text
//!  borrow:  a Duke ─▶ Withdrawn ─▶ the agent confirms ─▶ a second data pod
//!  return:  scale down ─▶ Offered ─▶ the agent confirms ─▶ InUse ─▶ no Duke
//! ```
//!
//! The key `one-pod` in the data pods' ConfigMap holds the stage, and no second data pod starts while it exists. In the stage
//! `InUse`, Services select the pod by its name, so that a recreated pod needs no label. Without a Duke, the server's own role and
//! the recorded epoch identify the master.

use std::{collections::BTreeSet, time::Duration};

use jiff::SignedDuration;

use super::{disruption::CAUSED_BY_PODS, retained, roll, storage, successor};
use crate::{
    api::{ConditionType, Reason, Verdict, condition, label::ROLE_MASTER},
    controller::{
        observe::{DataPod, Observation, PodFacts, one_pod::Host},
        plan::{
            input::{Requirements, mode::Change, pods::OnePod, view::GroupView},
            step::{Action, ApiRequest, Removal, ServerCommand, Step, Target},
        },
        state::{PodsState, lasted},
    },
    kubernetes::{admission::Obstacle, error::exceeded_quota},
    render::one_pod::Stage,
};

/// How long a pod with a volume waits for room for its replica, before it restarts like a plain pod.
const ROOM_PATIENCE: Duration = Duration::from_mins(3);
/// When the operator then tries to borrow again, if the pod has not been replaced.
const ROOM_RETRY: Duration = Duration::from_mins(10);
/// The shortest grace period that leaves time to borrow a replica. A pod without a volume depends on that.
const TIME_TO_BORROW: Duration = Duration::from_mins(2);
/// How long the agent keeps serving after each request to delay its stop.
const STOP_DELAY: Duration = Duration::from_secs(10);
/// How the API server's refusal of a new pod ends if its namespace is being deleted.
const NAMESPACE_TERMINATING: &str = "because it is being terminated";
/// How long a borrowed PVC may stay unbound.
const PROVISIONING: SignedDuration = SignedDuration::from_mins(1);
/// The scheduler's refusals for want of a second volume.
const NO_VOLUME: [&str; 3] = [
    "persistent volumes to bind",
    "enough free storage",
    "max volume count",
];

/// Whether this is a group of one pod whose spec gives up its data: by an explicit `emptyDir`, or as a cache.
pub(crate) fn accepts_loss(now: &GroupView<'_>) -> bool {
    let desired = now.desired;
    let policy = desired.config.live.get("maxmemory-policy");
    let is_cache = policy.is_some_and(|it| it.to_ascii_lowercase().starts_with("allkeys-"));
    let one_pod = desired.pods.one_pod.as_ref();
    one_pod.is_some_and(|it| it.is_ephemeral || is_cache)
}

/// Sets the numbers of pods that a group of one pod has at this moment.
pub(crate) fn select(desired: &mut Requirements, observed: &Observation, state: &mut PodsState) {
    let Some(OnePod { is_ephemeral, .. }) = desired.pods.one_pod else {
        return;
    };
    let now = GroupView::of(desired, observed);
    let need = need(&now);
    let has_given_up = has_given_up(&now, need.is_some(), state);
    let need = need.filter(|_| !has_given_up);
    let has_more_servers = !now.has_one_server() || retained::pods_needed(&now) > 1;
    let needs_duke =
        need.is_some() || has_more_servers || now.is_following() || now.stage().is_some();
    // A Duke serves Sentinel clients until the agent does.
    let live = now.deployment().and_then(|it| it.spec.replicas);
    let keeps_duke = live > Some(0) && stage(&now) != Some(Stage::InUse);
    let is_evictable = !needs_duke && !keeps_duke && tolerates_eviction(&now);
    desired.data = if need.is_some() { 2 } else { 1 };
    desired.dukes = (needs_duke || keeps_duke).into();
    desired.pods.one_pod = Some(OnePod {
        is_evictable,
        waits_for_replica: !desired.pods.lifecycle.paused && !has_given_up,
        need,
        needs_duke,
        is_ephemeral,
    });
}

/// Whether an eviction costs no data that the spec asks to keep, even if the hand-over during termination fails.
fn tolerates_eviction(now: &GroupView<'_>) -> bool {
    let lifecycle = &now.desired.pods.lifecycle;
    let has_time = |pod: &DataPod| pod.facts.grace_period >= TIME_TO_BORROW;
    let hands_over = !lifecycle.paused && now.observed.first_pod().is_none_or(has_time);
    let is_expendable = accepts_loss(now) || lifecycle.volume_size.is_some();
    now.desired.pods.persists || (is_expendable && hands_over)
}

/// The master's pod, if it is terminating and can still hand over to a replica. The last third of its grace period is for saving.
fn terminating_master<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    let lifecycle = &now.desired.pods.lifecycle;
    let may_borrow = !lifecycle.paused && !lifecycle.hibernated && now.stage().is_none();
    now.observed.data.iter().find(|pod| {
        let has_time = time_left(now, pod) > Some(pod.facts.grace_period / 3 + STOP_DELAY);
        let is_labelled = pod.facts.role.as_deref() == Some(ROLE_MASTER);
        let is_busy = pod.answer.given().is_none() && pod.facts.ready && is_labelled;
        may_borrow && has_time && !pod.facts.is_over() && (pod.answers_as_master() || is_busy)
    })
}

/// What remains of a terminating pod's grace period.
fn time_left(now: &GroupView<'_>, pod: &DataPod) -> Option<Duration> {
    let left = now.observed.time.duration_until(pod.facts.gone_by?);
    left.try_into().ok()
}

/// Keeps a terminating master serving while its replica starts, unless its namespace is being deleted.
///
/// A pod without a PVC waits even without these requests, for as long as its Services exist. Kubernetes deletes those of a
/// terminating namespace only after its pods, so the operator ends that wait, in every mode.
pub(crate) fn guide_termination(now: &GroupView<'_>, state: &mut PodsState) -> Vec<Step> {
    let delay = delay_stop(now);
    let pods = now.observed.data.iter().map(|pod| &pod.facts);
    let waits = |it: &&PodFacts| it.terminating && it.claim.is_none() && !it.is_over();
    let waiting: Vec<&PodFacts> = pods.filter(waits).collect();
    if now.desired.pods.one_pod.is_none() || (delay.is_none() && waiting.is_empty()) {
        return Vec::new();
    }
    let mut dry_runs = Vec::new();
    if !is_namespace_terminating(now, state, &mut dry_runs) {
        return delay.into_iter().chain(dry_runs).collect();
    }
    let remove = |pod: &PodFacts| {
        let removal = Removal::Deletion {
            resource_version: pod.resource_version.clone(),
            grace_period: Some(0),
        };
        let name = &pod.name;
        let why = format!("{name}: its namespace is being deleted, so no replica can start");
        Step::new(Action::delete_pod(pod, removal), why)
    };
    waiting.into_iter().map(remove).chain(dry_runs).collect()
}

/// The request to keep serving. Without room for a replica, the wait helps only in a drain, which may add a node.
fn delay_stop(now: &GroupView<'_>) -> Option<Step> {
    let borrows = now.desired.pods.one_pod.as_ref()?.need.is_some();
    let pod = terminating_master(now).filter(|_| borrows)?;
    let may_come = !lacks_room(now) || now.observed.one_pod.host == Host::Draining;
    let why = format!("{} serves until a replica is in sync", pod.facts.name);
    let command = ServerCommand::DelayStop {
        uses_tls: pod.facts.is_probed_by_tls,
    };
    let action = Action::Server(pod.address()?, command);
    (may_come && now.may(Change::RollingUpdate)).then(|| Step::new(action, why))
}

/// Whether the group has no Duke because its namespace is being deleted. The operator may not read Namespaces, so a dry run asks.
fn is_namespace_terminating(
    now: &GroupView<'_>,
    state: &mut PodsState,
    dry_runs: &mut Vec<Step>,
) -> bool {
    let lacks_duke = now.observed.dukes.iter().all(|it| it.facts.terminating);
    let dukes = now.deployment().filter(|_| lacks_duke);
    let trial = dukes.and_then(|it| successor::of_dukes(now, it, "borrowed Duke".to_owned()));
    let hold = trial.and_then(|it| successor::check(now, (it, "a Duke"), state, dry_runs));
    let obstacle = hold.and_then(|it| it.obstacle);
    matches!(obstacle, Some(Obstacle::Rejected(cause)) if cause.contains(NAMESPACE_TERMINATING))
}

fn stage(now: &GroupView<'_>) -> Option<Stage> {
    now.observed.one_pod_stage(&now.desired.names)
}

/// Whether this is a group of one pod that needs no borrowed pod now.
fn is_alone(now: &GroupView<'_>) -> bool {
    now.desired
        .pods
        .one_pod
        .as_ref()
        .is_some_and(|it| !it.needs_duke)
}

/// Why the group needs a second data pod.
fn need(now: &GroupView<'_>) -> Option<String> {
    let (observed, names) = (now.observed, &now.desired.names);
    // The StatefulSet may have been deleted while the borrowed pod was master.
    let last = observed.status.last_master.as_ref();
    let was_master = last.is_some_and(|it| it.pod == names.pod(1));
    if was_master && observed.claims.contains_key(&1) && !now.master_answers() {
        return Some(format!(
            "the volume of {} may have newer data",
            names.pod(1)
        ));
    }
    let recorded = &observed.status.data_nodes;
    let has_copy = now.live_data() > Some(1) && recorded.iter().any(|it| it.pod == names.pod(1));
    if let Some(pod) = terminating_master(now) {
        return Some(format!("{} is being deleted", pod.facts.name));
    }
    let first = observed.first_pod().filter(|pod| !pod.facts.terminating);
    // The borrowed pod outlasts a crash of the first one, because it shows whether a new template starts.
    let is_restarting = |pod: &DataPod| pod.facts.restart.is_some() && now.live_data() > Some(1);
    let is_up = |pod: &&DataPod| pod.facts.ready || pod.answers_as_master() || is_restarting(pod);
    let Some(first) = first.filter(is_up) else {
        // A replica that has no copy yet cannot get one now, and may occupy the first pod's place.
        return has_copy.then(|| format!("{} is not back yet", names.pod(0)));
    };
    if now.desired.pods.lifecycle.paused && now.live_data() <= Some(1) {
        return None;
    }
    let name = &first.facts.name;
    // Only the status knows of restarts for a directive, which a later stage decides.
    let mut pending = roll::pending(now, &BTreeSet::new());
    pending.extend_from_slice(&observed.status.pending_restart);
    if pending.contains(name) || needs_new_volume(now, first) {
        return Some(format!("{name} has to be replaced"));
    }
    let node = first.facts.node.as_ref()?;
    (observed.one_pod.host == Host::Draining).then(|| format!("node {node} is being drained"))
}

fn needs_new_volume(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let gets_first = now.desired.pods.lifecycle.volume_size.is_some() && pod.facts.claim.is_none();
    gets_first || storage::outdated_claim(now, pod).is_some()
}

/// Whether the first pod would find its data again after a restart.
fn keeps_data(now: &GroupView<'_>) -> bool {
    let is_kept = |pod| !needs_new_volume(now, pod) && storage::deleted_claim(now, pod).is_none();
    now.desired.pods.persists && now.observed.first_pod().is_some_and(is_kept)
}

/// Whether a borrowed pod lacks a node, a volume or quota. A mistake such as a wrong node selector does not count.
fn lacks_room(now: &GroupView<'_>) -> bool {
    let cordons = (now.observed.one_pod.host == Host::Draining).then_some("were unschedulable");
    let is_refused = |pod: &PodFacts| {
        let refusal = pod.trouble.as_deref().unwrap_or_default();
        let mut causes = CAUSED_BY_PODS.into_iter().chain(NO_VOLUME).chain(cordons);
        let is_late = |since| now.observed.time.duration_since(since) >= PROVISIONING;
        let lacks_volume = pod.claim_awaited_since.is_some_and(is_late);
        pod.node.is_none() && (lacks_volume || causes.any(|it| refusal.contains(it)))
    };
    let replicas = now.observed.data.iter().filter(|pod| pod.ordinal > 0);
    let dukes = now.observed.dukes.iter().map(|pod| &pod.facts);
    let status = now.deployment().and_then(|it| it.status.as_ref());
    let conditions = status.and_then(|it| it.conditions.as_ref());
    let failures = conditions.into_iter().flatten().filter(|it| {
        it.type_.as_deref() == Some("ReplicaFailure") && it.status.as_deref() == Some("True")
    });
    let failures = failures.filter_map(|it| it.message.as_ref());
    let mut refusals = failures.chain(&now.observed.warnings);
    replicas.map(|pod| &pod.facts).chain(dukes).any(is_refused)
        || refusals.any(|it| exceeded_quota(it).is_some())
}

/// Whether a restart in place is safe. A successor with other resources might find no node either.
fn may_restart_in_place(now: &GroupView<'_>) -> bool {
    keeps_data(now) && !now.observed.one_pod.is_resized
}

/// Whether the group has waited long enough for room, and behaves as a single server for a while.
fn has_given_up(now: &GroupView<'_>, needs_replica: bool, state: &mut PodsState) -> bool {
    let waited = lasted(state.no_room_since, now.observed.at);
    if needs_replica && (ROOM_PATIENCE..ROOM_RETRY).contains(&waited) && may_restart_in_place(now) {
        return true;
    }
    let waits = needs_replica && waited < ROOM_RETRY && lacks_room(now);
    let since = state.no_room_since.unwrap_or(now.observed.at);
    state.no_room_since = (waits && may_restart_in_place(now)).then_some(since);
    false
}

/// The stage to write into the ConfigMap.
pub(crate) fn next_stage(now: &GroupView<'_>) -> Option<Stage> {
    let (observed, live) = (now.observed, stage(now));
    let last = observed.status.last_master.as_ref();
    let has_served = last.is_some_and(|it| it.pod == now.desired.names.pod(0));
    if is_alone(now) && (has_served || live == Some(Stage::InUse)) {
        let is_taken = live == Some(Stage::Offered) && observed.one_pod.confirmed == live;
        let is_in_use = is_taken || live == Some(Stage::InUse);
        return Some(if is_in_use {
            Stage::InUse
        } else {
            Stage::Offered
        });
    }
    // A pod without a node has mounted nothing yet.
    let has_file = observed
        .first_pod()
        .is_some_and(|it| it.facts.node.is_some());
    match live? {
        Stage::InUse if has_file && now.stage().is_none() && !dukes_serve(now) => live,
        Stage::Withdrawn if !has_file || observed.one_pod.confirmed == live => None,
        Stage::Offered | Stage::InUse | Stage::Withdrawn => Some(Stage::Withdrawn),
    }
}

/// Whether Services that follow the role labels would reach the master and a Duke.
fn dukes_serve(now: &GroupView<'_>) -> bool {
    let is_routed = |pod: &PodFacts| pod.role.is_some();
    let mut dukes = now.remembering().map(|(pod, _)| &pod.facts);
    !now.is_dukeless()
        && now.has_majority()
        && dukes.any(|it| it.ready && !it.terminating && is_routed(it))
        && now.master.is_some_and(|pod| is_routed(&pod.facts))
}

/// Holds back further data pods until the agent has given up its permission to promote the first one.
pub(crate) fn limit(now: &GroupView<'_>, pods: u16) -> u16 {
    match stage(now) {
        Some(_) => pods.min(now.live_data().unwrap_or_default().max(1)),
        None => pods,
    }
}

/// Deletes the borrowed pod's PVC, once the scale-down has left all data with the first pod.
pub(crate) fn release_volume(now: &GroupView<'_>) -> Option<Step> {
    let status = &now.observed.status;
    let has_lost_data = condition::holds(&status.conditions, ConditionType::DataLost) == Some(true);
    let is_safe = is_alone(now) && now.master_answers() && keeps_volume(now) && !has_lost_data;
    let claim = now.observed.claims.get(&1);
    let claim = claim.filter(|it| is_safe && !it.leaving && now.may(Change::RollingUpdate))?;
    let mut recorded = status.data_nodes.iter();
    let has_joined = recorded.any(|it| it.claim.as_ref() == Some(&claim.uid));
    let why = format!("{} belonged to the borrowed replica", claim.name);
    let request = ApiRequest::DeleteClaim(
        Target::new(&claim.name, &claim.uid),
        claim.volume.resource_version.clone(),
    );
    (has_joined || claim.superseded || !claim.inherited).then(|| request.step(why))
}

fn keeps_volume(now: &GroupView<'_>) -> bool {
    now.observed.claims.get(&0).is_some_and(|it| !it.leaving)
}

/// Why the group has a second data pod, as a sentence for the status.
pub(crate) fn purpose(now: &GroupView<'_>) -> Option<String> {
    let need = now.desired.pods.one_pod.as_ref()?.need.as_ref()?;
    Some(format!("the operator borrows a replica because {need}"))
}

/// Adds what the operator borrows, and why, to the condition `Updated`.
pub(crate) fn explain(now: &GroupView<'_>, mut updated: Verdict) -> Verdict {
    let first = now.desired.names.pod(0);
    let is_done = updated.truth == true.into();
    let Some(purpose) = purpose(now) else {
        let keeps_duke = is_alone(now) && now.desired.dukes > 0;
        if is_done && (keeps_duke || stage(now) == Some(Stage::Offered)) {
            let why = format!("waiting for the agent of {first} to stand in for the Dukes");
            return Verdict::new(ConditionType::Updated, false, Reason::Scaling, why);
        }
        return updated;
    };
    let found = &updated.message;
    updated.message = if is_done || !lacks_room(now) {
        format!("{found}; {purpose}")
    } else {
        let otherwise = if may_restart_in_place(now) {
            format!(
                "After {} minutes, {first} may restart without a replica",
                ROOM_PATIENCE.as_secs() / 60
            )
        } else if keeps_data(now) {
            format!("To restart without a replica, delete the pod {first}")
        } else {
            format!("Deleting the pod {first} also ends the wait, but discards the data")
        };
        format!(
            "{purpose}, but there is no room for it: {found}. Add a node or raise the quota. {otherwise}"
        )
    };
    updated
}
