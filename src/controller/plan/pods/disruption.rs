//! Decides whether a data pod may be removed now. Pure.
//!
//! Rolling updates, the replacement of stuck pods, scale-downs and the PDB all depend on these checks, so that none of them gives
//! up the last or newest copy of the data. As a rule, a pod may go if all of these hold:
//!
//! - It is not the master. A switchover has to move that role first.
//! - Every remaining pod exists, is known to the Dukes, and is in sync.
//! - The master responds, a majority of the Dukes names it, and no failover is running.
//! - No other pod is down or terminating, so only one pod is away at a time.
//!
//! Fewer checks apply to a pod whose removal costs no copy, such as a stopped one whose PVC stays. A group's only pod may be replaced if
//! it is empty or saves its data to its volume.
//!
//! The checks use only the current observation. A pod whose server never ran has nothing to lose, unless its volume goes with it. Any
//! other pod may hold data, in memory or in its data directory, whatever state it is in now.

use std::slice;

use jiff::SignedDuration;
use pipeline_model::controller::observe::Restart;
use pipeline_mover_api::link::{Cause, Status};

use crate::{
    api::{directive, follow::under_way, gate, mover::Task},
    controller::{
        observe::{DataPod, Hindrance, MainContainer, one_pod::Host},
        plan::{
            config::config_file,
            input::view::{GroupView, current_revision},
            pods::shard,
            step::Removal,
        },
    },
    kubernetes::error::exceeded_quota,
    redis_client::node::{LastSave, NodeReport, Unwritten, WriteLog},
};

pub(crate) mod shutdown;

/// Why a group's only pod may not be evicted if its data would be lost.
const ONLY_COPY: &str = "this pod has the only copy of the data and would lose it on eviction; set \
     spec.pipeline.replicas to 2 to allow eviction, or delete the pod to discard the data";
/// The grace period, in seconds, for a group's only server. The time to save is unknown, and the server exits once it is done.
const TIME_TO_SAVE: u32 = 3_600;
/// Why the only pod of a group is not evicted when it would be killed before its data is on its volume.
const SAVES_SLOWLY: &str = "the only pod would be killed before it has saved its data; free space on its volume \
     if it is full, raise spec.pipeline.terminationGracePeriodSeconds, or set \
     spec.pipeline.replicas to 2";
/// The scheduler's refusals that the removal of another pod can end.
pub(in crate::controller::plan) const CAUSED_BY_PODS: [&str; 5] = [
    "Insufficient",
    "Too many pods",
    "anti-affinity",
    "topology spread",
    "free ports",
];
/// Why the pod of a group without Dukes is not evicted yet.
const AWAITS_REPLICA: &str = "the only pod can be evicted once a replica is in sync; the operator adds one when the \
     pod's node is cordoned";
/// Replaces [`AWAITS_REPLICA`] if the operator cannot see a drain.
const DRAIN_UNSEEN: &str = "this pod has the only copy of the data, and the operator may not read Nodes; cordon \
     the node, then move the pod with kubectl pipeline restart";
/// Replaces [`AWAITS_REPLICA`] in a paused group.
const ONLY_COPY_PAUSED: &str = "this pod has the only copy of the data; remove spec.paused, so that the \
     operator can add a replica for the drain";
/// The longest restart back-off that an update of one pod waits for. The kubelet exceeds it after five crashes in a row.
const BACK_OFF_PATIENCE: SignedDuration = SignedDuration::from_mins(2);
/// Why no pod of a group is evicted for the moment.
const INCOMPLETE: &str = "the group cannot tolerate losing a pod now; see the Pipeline's status";

/// Whether a data pod may be replaced now; if it has a volume of its own, its successor gets it.
///
/// # Errors
/// Why it has to stay, as a sentence for the status.
pub fn may_lose(now: &GroupView<'_>, pod: &DataPod) -> Result<(), String> {
    if has_nothing(now, pod) {
        return Ok(());
    }
    nobody_else_leaves(now, Some(pod))?;
    if can_be_copied_again(now, pod) {
        return Ok(());
    }
    if waits_for_replica(now) && !now.master_answers() && restarts_soon(now, pod) {
        return Err("its container is about to restart, and a new pod might not start".to_owned());
    }
    if rests_on_its_volume(pod) && !is_volume_leaving(now, pod) {
        return Ok(());
    }
    let gets_none = is_newcomer(now, pod) || (is_empty(pod) && now.why_unreadable(pod).is_some());
    let has_no_copy = !pod.facts.ready && gets_none && !now.says_in_sync(pod);
    let is_no_copy = is_down(pod) || has_no_copy;
    if is_no_copy && !is_master(now, pod) && now.desired.data > 1 {
        // After a restart it would copy the master's data anyway, as its successor does.
        return the_dukes_hold(now);
    }
    if now.desired.data == 1 && now.observed.data.len() == 1 {
        return the_only_one_may_go(now, pod);
    }
    if is_master(now, pod) {
        return Err(format!("{} is master", pod.facts.name));
    }
    each_who_stays(now, Some(pod), keeps_a_copy)?;
    if now.is_needed_by_gate(pod) {
        return Err("the master needs its confirmations to answer clients".to_owned());
    }
    Ok(())
}

/// How to remove a pod that [`may_lose`] has cleared.
///
/// A node drain may take another pod at the same moment, so an eviction lets the PDB serialise the two. A plain deletion is used
/// if no drain can take one: the PDB is closed, or this pod is unready and so uses up the budget.
pub(crate) fn removal(now: &GroupView<'_>, pod: &DataPod) -> Removal {
    if !is_alone(now) && pod.facts.ready && may_be_evicted(now).is_ok() {
        return Removal::Eviction;
    }
    Removal::Deletion {
        resource_version: pod.facts.resource_version.clone(),
        grace_period: (is_alone(now) && has_keys(pod)).then_some(TIME_TO_SAVE),
    }
}

/// Whether the pod of an ordinal may be removed permanently now, together with its volume.
///
/// # Errors
/// Why it has to stay, as a sentence for the status.
pub fn may_leave(now: &GroupView<'_>, ordinal: u16) -> Result<(), String> {
    let pod = now.observed.data.iter().find(|pod| pod.ordinal == ordinal);
    // Its volume may have data even if its server never ran.
    if pod.is_some_and(|pod| has_nothing(now, pod) && pod.facts.claim.is_none()) {
        return Ok(());
    }
    if is_unused(now, ordinal, pod) {
        return Ok(());
    }
    nobody_else_leaves(now, pod)?;
    if let Some(master) = pod.filter(|pod| is_master(now, pod)) {
        return Err(format!("{} is master", master.facts.name));
    }
    if frees_room(now) == Some(ordinal) {
        return shard::may_disrupt(now, pod);
    }
    each_who_stays(now, pod, keeps_a_copy)
}

/// The ordinal that a scale-down may remove although a remaining pod has no node or quota: that pod may be waiting for its place.
///
/// All other remaining pods must be in sync. The group is then at most one copy short of the spec, and still accepts writes.
pub(super) fn frees_room(now: &GroupView<'_>) -> Option<u16> {
    let last = now.live_data().filter(|live| *live > now.desired.data)? - 1;
    the_dukes_hold(now).ok()?;
    let pod = |ordinal: u16| now.observed.data.iter().find(|pod| pod.ordinal == ordinal);
    let has_copy = |ordinal: &u16| pod(*ordinal).is_some_and(|pod| keeps_a_copy(now, pod).is_ok());
    let lacks_room = |ordinal: u16| match pod(ordinal) {
        Some(DataPod { facts, .. }) => {
            let refusal = facts.trouble.as_deref().unwrap_or_default();
            facts.node.is_none() && CAUSED_BY_PODS.iter().any(|it| refusal.contains(it))
        }
        None => now
            .observed
            .warnings
            .iter()
            .any(|it| exceeded_quota(it).is_some()),
    };
    let waiting: Vec<u16> = (0..now.desired.data).filter(|it| !has_copy(it)).collect();
    let is_blocked = !waiting.is_empty() && waiting.into_iter().all(lacks_room);
    let copies = (0..last).filter(has_copy).count();
    (is_blocked && copies + 1 >= usize::from(now.desired.data) && copies > replicas_for_writes(now))
        .then_some(last)
}

/// How many replicas the master needs to acknowledge writes.
fn replicas_for_writes(now: &GroupView<'_>) -> usize {
    let configured = now
        .desired
        .config
        .live
        .get("min-replicas-to-write")
        .filter(|_| !now.desired.master.follow.read_only);
    let confirming = now
        .desired
        .master
        .durability
        .is_confirmed()
        .then(|| gate::confirmations(now.counted_pods()));
    configured
        .and_then(|it| it.parse().ok())
        .max(confirming)
        .unwrap_or(0)
}

/// Whether a switchover may move the master off its pod, so that the pod can be removed afterwards.
///
/// # Errors
/// Why the master has to stay, as a sentence for the status.
pub fn may_hand_over(now: &GroupView<'_>, master: &DataPod) -> Result<(), String> {
    nobody_else_leaves(now, Some(master))?;
    if frees_room(now) == Some(master.ordinal) {
        return shard::may_disrupt(now, Some(master));
    }
    let live = now.observed.stateful_set(&now.desired.names);
    if master.facts.claim.is_none()
        && live.is_some_and(|it| it.spec.volume_claim_templates.is_some())
    {
        // Pods get their PVCs in ascending order, so one with a broken sidecar may have to wait for this one.
        return each_who_stays(now, Some(master), keeps_a_copy);
    }
    each_who_stays(now, Some(master), holds)
}

/// Whether a pod may become master in a switchover, regardless of the other replicas.
///
/// # Errors
/// Why not, as a sentence for the status.
pub fn may_take_over(now: &GroupView<'_>, pod: &DataPod) -> Result<(), String> {
    the_dukes_hold(now)?;
    shard::may_disrupt(now, now.master)?;
    holds(now, pod)
}

/// Whether a node drain may evict one data pod now.
///
/// Kubernetes' disruption controller counts Ready pods, and readiness means being in sync. This check adds what no pod knows by
/// itself. An unready pod does not close the PDB: the others may be fine without it, and it must stay evictable.
///
/// # Errors
/// The reason against it, as a sentence for the PDB's annotation. It stays the same while the PDB is closed.
pub fn may_be_evicted(now: &GroupView<'_>) -> Result<(), &'static str> {
    let keeps_data = |pod: &DataPod| now.desired.pods.persists && !is_volume_leaving(now, pod);
    let is_only_one = is_alone(now);
    let is_unseen = now.observed.one_pod.host == Host::Forbidden;
    let has_replica = now.others().any(|pod| pod.facts.ready && now.keeps_up(pod));
    let one_pod = now.desired.pods.one_pod.as_ref();
    if one_pod.is_some_and(|it| it.is_evictable) {
        // A group of one pod at rest closes its budget only while a restart would lose data that the volume should keep.
        let pod = now
            .observed
            .first_pod()
            .filter(|_| now.desired.pods.persists);
        return survives_restart(pod.map(slice::from_ref).unwrap_or_default(), |pod| {
            config_file::unfinished_log(now, pod).is_some() || is_volume_leaving(now, pod)
        });
    }
    if waits_for_replica(now) && (is_only_one || !has_replica) && !(is_only_one && is_unseen) {
        return Err(AWAITS_REPLICA);
    }
    if is_only_one && !now.observed.data.iter().all(keeps_data) {
        return Err(match now.desired.pods.one_pod {
            None => ONLY_COPY,
            Some(_) if now.mode().is_paused => ONLY_COPY_PAUSED,
            Some(_) if is_unseen => DRAIN_UNSEEN,
            Some(_) => AWAITS_REPLICA,
        });
    }
    if is_only_one {
        survives_restart(&now.observed.data, |pod| {
            log_in_the_making(now, pod).is_some()
        })?;
    }
    let is_unsynced = |pod: &DataPod| {
        let counts = pod.facts.ready && !pod.facts.terminating;
        counts && !is_master(now, pod) && !now.keeps_up(pod)
    };
    // The rolling update relies on this server's copy while it replaces other pods.
    let is_relied_on = |pod: &DataPod| waits_for_its_sidecar(now, pod);
    if the_dukes_hold(now).is_err()
        || shard::may_disrupt(now, None).is_err()
        || now.observed.data.iter().any(is_unsynced)
        || now.observed.data.iter().any(is_relied_on)
    {
        return Err(INCOMPLETE);
    }
    Ok(())
}

/// Whether pods without a replica would save their data in time, and find it again after an eviction.
fn survives_restart(
    pods: &[DataPod],
    is_unprepared: impl Fn(&DataPod) -> bool,
) -> Result<(), &'static str> {
    if pods.iter().any(is_killed_before_it_has_saved) {
        return Err(SAVES_SLOWLY);
    }
    if pods.iter().any(|pod| !saves(pod) || is_unprepared(pod)) {
        return Err(INCOMPLETE);
    }
    Ok(())
}

/// Whether every pod that remains after a scale-down has all the data, wherever the master is.
///
/// # Errors
/// Why not, as a sentence for the status.
pub fn those_who_stay_hold(now: &GroupView<'_>) -> Result<(), String> {
    each_who_stays(now, None, keeps_a_copy)
}

/// Whether a pod holds only part of a restore, or belongs to a standby and has no copy yet.
fn can_be_copied_again(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let followed = under_way(&now.observed.status).filter(|_| now.is_following());
    followed.is_some_and(|(task, progress)| {
        let never_synced = progress.lag_seconds.is_none() && pod.facts.role.is_none();
        task == Task::Restore || (!now.says_in_sync(pod) && (never_synced || is_empty(pod)))
    })
}

/// Whether the source of a restore or a standby still has the data.
fn the_source_holds(now: &GroupView<'_>) -> Result<(), String> {
    let has_data = |link: Status| {
        // New pods, with another image or more memory, are the remedy for these.
        let local = [Cause::IncompatibleSource, Cause::SyncFailed];
        link.master.is_some() && link.problem.is_none_or(|it| local.contains(&it.cause))
    };
    match now.followed_task() {
        Some(Task::Restore) => Ok(()),
        Some(task) if now.mover_status(task).is_some_and(has_data) => Ok(()),
        Some(_) | None => Err("the source of the data is not available".to_owned()),
    }
}

/// Whether a pod's server is down, so that all of its data is on a volume that outlives the pod.
fn rests_on_its_volume(pod: &DataPod) -> bool {
    is_down(pod) && pod.facts.claim.is_some()
}

/// Whether the kubelet is likely to bring a crashed container back soon. After an OOM kill, a pod with other resources does better.
fn restarts_soon(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let is_soon = |at| now.observed.time.duration_until(at) <= BACK_OFF_PATIENCE;
    let needs_memory = pod.facts.oom_killed_at.is_some() && now.observed.one_pod.is_resized;
    !needs_memory && matches!(pod.facts.restart, Some(Restart::Due(at)) if at.is_none_or(is_soon))
}

/// Whether the group has one pod, and borrows a replica before that pod goes.
fn waits_for_replica(now: &GroupView<'_>) -> bool {
    let one_pod = now.desired.pods.one_pod.as_ref();
    one_pod.is_some_and(|it| it.waits_for_replica)
}

/// Whether the group has only one data pod, including when more are desired but not created yet.
fn is_alone(now: &GroupView<'_>) -> bool {
    now.desired.data == 1 || now.live_data() == Some(1)
}

/// Whether a pod's server saves its data at shutdown, going by its report. It may not have applied the spec yet.
fn saves(pod: &DataPod) -> bool {
    let saves = |report: &NodeReport| {
        report.last_save == LastSave::Logged
            || report.unwritten == Unwritten::Log
            || directive::takes_last_snapshot(&report.config)
    };
    pod.answer.given().is_none_or(saves)
}

fn is_empty(pod: &DataPod) -> bool {
    let report = pod.answer.given();
    report.is_some_and(|report| report.keys == 0 && !report.loading)
}

fn has_keys(pod: &DataPod) -> bool {
    pod.answer.given().is_some_and(|report| report.keys > 0)
}

/// Whether an evicted pod might be killed before it has saved its data. Its agent leaves the server a third of the grace period.
fn is_killed_before_it_has_saved(pod: &DataPod) -> bool {
    match pod.answer.given().map(|report| report.last_save) {
        None | Some(LastSave::Logged | LastSave::Snapshot(None)) => false,
        Some(LastSave::Snapshot(Some(last))) => last * 3 > pod.facts.grace_period,
        Some(LastSave::Fails) => true,
    }
}

/// Whether a pod's PVC is being deleted, and will disappear with the pod.
fn is_volume_leaving(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let claim = now.observed.claims.get(&pod.ordinal);
    pod.facts.claim.is_some() && claim.is_some_and(|claim| claim.leaving)
}

/// Whether a pod has never been in sync. The status records all pods that have.
fn is_newcomer(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let recorded = &now.observed.status.data_nodes;
    let is_recorded = recorded.iter().any(|server| server.uid == pod.facts.uid);
    pod.facts.role.is_none() && !recorded.is_empty() && !is_recorded
}

/// Whether a surplus ordinal was never in sync and has no data that the group needs. Its pod may occupy the place of a Duke or
/// of a remaining pod, so it must not wait for them.
fn is_unused(now: &GroupView<'_>, ordinal: u16, pod: Option<&DataPod>) -> bool {
    let (recorded, name) = (
        &now.observed.status.data_nodes,
        now.desired.names.pod(ordinal),
    );
    let is_new = !recorded.is_empty() && recorded.iter().all(|server| server.pod != name);
    // A borrowed replica is not worth waiting for.
    let will_sync = now.has_majority() && now.desired.pods.one_pod.is_none();
    let has_no_data = match pod {
        // With Dukes it is about to sync.
        Some(pod) if pod.facts.main != MainContainer::NeverRan => {
            let is_blank = pod.answer.given().is_some_and(NodeReport::is_blank);
            is_blank && is_empty(pod) && !will_sync
        }
        Some(_) | None => {
            let claim = now.observed.claims.get(&ordinal);
            (claim.is_none_or(|it| it.volume.is_blank) && !will_sync)
                || (now.master_answers() && the_dukes_hold(now).is_ok())
        }
    };
    ordinal >= now.desired.data && is_new && has_no_data
}

/// Whether a pod's server has run and is now stopped.
fn is_down(pod: &DataPod) -> bool {
    let is_silent = !pod.facts.ready && pod.answer.given().is_none();
    is_silent && pod.facts.main == MainContainer::Stopped
}

/// Whether only a sidecar keeps an outdated pod from being Ready. The same fault in a pod of the desired revision stops the
/// rolling update instead, because the next pods would drop out of their Services too.
fn waits_for_its_sidecar(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let live = now.observed.stateful_set(&now.desired.names);
    let is_old = live
        .and_then(current_revision)
        .is_some_and(|revision| pod.facts.revision != revision);
    is_old && pod.facts.hindrance == Some(Hindrance::Sidecar) && pod.facts.is_living()
}

/// Whether a pod holds no data that could be lost with it.
///
/// Before a group's first master there is no data: servers start as replicas without a master, and accept no writes. Later, a pod
/// that was never in sync has none. The status records every pod that was, and only the operator makes pods known to the Dukes.
fn has_nothing(now: &GroupView<'_>, pod: &DataPod) -> bool {
    if pod.facts.role.is_some() || is_master(now, pod) {
        return false;
    }
    if pod.facts.main == MainContainer::NeverRan {
        return !pod.facts.ready;
    }
    if is_down(pod) && pod.facts.claim.is_none() && is_newcomer(now, pod) {
        return true;
    }
    now.is_fresh()
        && pod
            .answer
            .given()
            .is_none_or(|report| report.is_blank() && report.keys == 0 && !report.loading)
}

/// Whether a group's only pod may be removed. Anything that is not saved on its volume is lost with it.
fn the_only_one_may_go(now: &GroupView<'_>, pod: &DataPod) -> Result<(), String> {
    if waits_for_replica(now) && now.master_answers() {
        return Err("the operator adds a replica first".to_owned());
    }
    if !is_empty(pod) && is_volume_leaving(now, pod) {
        return Err(format!(
            "the volume of {} is marked for deletion and has the only copy of the data; set \
             spec.pipeline.replicas to 2 during the change",
            pod.facts.name
        ));
    }
    the_dukes_hold(now)?;
    if is_empty(pod) {
        return Ok(());
    }
    if let Some(unfinished) = log_in_the_making(now, pod) {
        return Err(unfinished);
    }
    let last_save = pod.answer.given().map(|report| report.last_save);
    if now.desired.pods.persists && last_save == Some(LastSave::Fails) {
        return Err(format!(
            "{} cannot save its data and would lose unsaved writes; free space on its volume, or \
             set spec.pipeline.replicas to 2 during the change",
            pod.facts.name
        ));
    }
    if now.desired.pods.persists {
        let name = &pod.facts.name;
        return saves(pod).then_some(()).ok_or_else(|| {
            format!("{name} has the only copy of the data and has not applied the persistence settings yet")
        });
    }
    Err(format!(
        "{} has the only copy of the data and would lose it on restart; set \
         spec.pipeline.replicas to 2 during the change, or delete the pod to discard the data",
        pod.facts.name
    ))
}

/// Why a server's AOF may be incomplete. A running rewrite may be creating the first one: a server that finds only a snapshot
/// starts without an AOF, even if its file enables it.
fn log_in_the_making(now: &GroupView<'_>, pod: &DataPod) -> Option<String> {
    let is_written = |report: &&NodeReport| report.log == WriteLog::BeingWritten;
    let name = &pod.facts.name;
    config_file::unfinished_log(now, pod).or_else(|| {
        let written = pod.answer.given().filter(is_written);
        written.map(|_| format!("{name} is rewriting its AOF"))
    })
}

fn is_master(now: &GroupView<'_>, pod: &DataPod) -> bool {
    now.master
        .is_some_and(|master| master.facts.uid == pod.facts.uid)
}

/// Checks that no other pod is being removed. A pod on a dead node can stay terminating for hours, and is not waited for.
fn nobody_else_leaves(now: &GroupView<'_>, pod: Option<&DataPod>) -> Result<(), String> {
    let uid = pod.map(|pod| pod.facts.uid.as_str());
    let kept = now.live_data().unwrap_or(u16::MAX);
    let others = now.observed.data.iter().filter(|other| {
        let is_leaving = other.facts.terminating || other.ordinal >= kept;
        let is_past = other.facts.is_over() || other.facts.is_overdue(now.observed.time);
        is_leaving && !is_past && Some(other.facts.uid.as_str()) != uid
    });
    match others.into_iter().next() {
        Some(other) => Err(format!("{} is being deleted", other.facts.name)),
        None => Ok(()),
    }
}

/// Checks that a majority of the Dukes agrees on a master that responds, and that no failover is running.
fn the_dukes_hold(now: &GroupView<'_>) -> Result<(), String> {
    if now.is_following() {
        return the_source_holds(now);
    }
    if !now.has_majority() {
        return Err("too few Dukes have election state".to_owned());
    }
    if now.is_failing_over() || now.master_is_down() {
        return Err("the Dukes are performing a failover".to_owned());
    }
    if now.agreeing() < now.majority() {
        return Err("too few Dukes agree on the master".to_owned());
    }
    if !now.master_answers() {
        return Err("the master does not respond".to_owned());
    }
    Ok(())
}

/// Checks [`the_dukes_hold`], and that every desired pod except `pod` exists and passes `check`.
fn each_who_stays(
    now: &GroupView<'_>,
    pod: Option<&DataPod>,
    check: fn(&GroupView<'_>, &DataPod) -> Result<(), String>,
) -> Result<(), String> {
    the_dukes_hold(now)?;
    let gone = pod.map(|pod| pod.ordinal);
    for ordinal in (0..now.desired.data).filter(|ordinal| Some(*ordinal) != gone) {
        let stays = now.observed.data.iter().find(|pod| pod.ordinal == ordinal);
        let Some(pod) = stays else {
            return Err(format!("{} does not exist", now.desired.names.pod(ordinal)));
        };
        check(now, pod)?;
    }
    shard::may_disrupt(now, pod)
}

/// Checks that a pod has all the data and is Ready, unless the rolling update has yet to fix its sidecar.
fn keeps_a_copy(now: &GroupView<'_>, pod: &DataPod) -> Result<(), String> {
    if waits_for_its_sidecar(now, pod) {
        has_all_data(now, pod)
    } else {
        holds(now, pod)
    }
}

/// Whether one pod is ready, and has all the data.
fn holds(now: &GroupView<'_>, pod: &DataPod) -> Result<(), String> {
    let name = &pod.facts.name;
    if pod.facts.terminating {
        return Err(format!("{name} is being deleted"));
    }
    if !pod.facts.ready {
        let unreadable = now.why_unreadable(pod);
        let trouble = pod.facts.trouble.as_deref().or(unreadable.as_deref());
        let trouble = trouble.unwrap_or("it is starting");
        return Err(format!("{name} is not ready: {trouble}"));
    }
    has_all_data(now, pod)
}

/// Whether a pod's server has all the data, and could be promoted.
fn has_all_data(now: &GroupView<'_>, pod: &DataPod) -> Result<(), String> {
    let name = &pod.facts.name;
    if !now.is_following() && !is_admitted(now, pod) {
        return Err(format!("too few Dukes monitor {name} yet"));
    }
    if !is_master(now, pod) && !now.keeps_up(pod) {
        return Err(is_not_in_sync(pod));
    }
    Ok(())
}

fn is_not_in_sync(pod: &DataPod) -> String {
    format!("{} is not in sync with the master", pod.facts.name)
}

/// Whether a majority of the Dukes lists a pod's server, and so could promote it.
fn is_admitted(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let Some(address) = pod.address() else {
        return false;
    };
    let knowing = now
        .remembering()
        .filter(|(_, report)| report.nodes.iter().any(|server| server.address == address));
    knowing.count() >= now.majority()
}
