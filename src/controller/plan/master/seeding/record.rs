//! Records in the status what a later bootstrap needs if the Dukes lose their state: the data pods, the replication IDs, and
//! whether the group had data. Pure.
//!
//! The record is updated only while the Dukes agree on a master that confirms its role, so it describes the last moment at which
//! the whole state was known. It contains no offsets or times, so an idle group causes no status writes.

use crate::{
    api::{DataNode, Durability, PipelineStatus},
    controller::{
        observe::DataPod,
        plan::{
            input::view::GroupView,
            master::{data_loss::began_empty, rollback},
            pods::disruption::those_who_stay_hold,
        },
        state::{Departure, MasterState, ReconcileState},
    },
    redis_client::{history::History, node::NodeReport},
};

/// How many replication IDs are kept. Data from an older stream has an unknown age.
const HISTORIES: usize = 8;

/// Records the offset that the remaining pods must reach before removed pods stop counting as witnesses.
pub(super) fn note_departure(now: &GroupView<'_>, state: &mut MasterState) {
    let recorded = now.observed.status.data_nodes.iter();
    let gone = recorded
        .filter(|server| now.desired.master.durability.is_confirmed() && has_left(now, server));
    let pods: Vec<String> = gone.map(|server| server.uid.clone()).collect();
    let master = now.master.and_then(|pod| pod.answer.given());
    let Some(master) = master.filter(|_| !pods.is_empty() && now.master_answers()) else {
        state.departure = None;
        return;
    };
    let (history, offset) = (master.history.id.clone(), master.offset);
    let known = state.departure.take();
    let known = known.filter(|known| known.pods == pods && known.history == history);
    state.departure = Some(known.unwrap_or(Departure {
        pods,
        history,
        offset,
    }));
}

fn has_left(now: &GroupView<'_>, server: &DataNode) -> bool {
    let ordinal = now.desired.names.ordinal(&server.pod);
    let is_there = now
        .observed
        .data
        .iter()
        .any(|pod| pod.facts.uid == server.uid);
    !is_there && ordinal.is_none_or(|ordinal| ordinal >= now.holders_end())
}

/// Whether a remaining replica still lacks writes that removed pods may have confirmed. A link that is up can lag by seconds.
fn is_anybody_behind(now: &GroupView<'_>, departure: &Departure) -> bool {
    let has_it =
        |it: &NodeReport| it.history.id == departure.history && it.offset >= departure.offset;
    let mut staying = now.others().filter(|pod| pod.ordinal < now.desired.data);
    staying.any(|pod| !pod.answer.given().is_some_and(has_it))
}

/// Brings the record up to date.
pub(in crate::controller::plan) fn keep(
    status: &mut PipelineStatus,
    now: &GroupView<'_>,
    state: &ReconcileState,
) {
    let Some(master) = now
        .master
        .filter(|_| now.has_majority() && now.master_answers())
    else {
        return;
    };
    note_durability(status, now, master);
    // A pod that does not respond keeps its previous entry.
    for pod in now
        .observed
        .data
        .iter()
        .filter(|pod| pod.answer.given().is_some())
    {
        let is_master = pod.facts.uid == master.facts.uid;
        let in_sync = is_master || now.says_in_sync(pod);
        note_server(status, now, pod, in_sync);
        note_caught_up(status, now, pod);
    }
    if rollback::is_unknown(now, master) {
        keep_run_id(status, now, master);
    }
    if let Some(report) = master.answer.given() {
        note_silent(status, now, report);
    }
    // A removed pod counts until all remaining pods have its data, because it may have confirmed writes to clients.
    let departure = state.master.departure.as_ref();
    let is_missed =
        those_who_stay_hold(now).is_err() || departure.is_some_and(|it| is_anybody_behind(now, it));
    status
        .data_nodes
        .retain(|server| !has_left(now, server) || is_missed);
    if let Some(report) = master.answer.given() {
        note_history(&mut status.histories, &report.history);
        if report.keys > 0 || began_empty(now).is_some() {
            status.had_data = Some(report.keys > 0);
        }
    }
}

/// Leaves a pod's previous process on record, so that the next reconcile asks its agent again how that one ended.
fn keep_run_id(status: &mut PipelineStatus, now: &GroupView<'_>, pod: &DataPod) {
    let is_its = |server: &DataNode| server.pod == pod.facts.name;
    let before = now.observed.status.data_nodes.iter().find(|it| is_its(it));
    if let Some((server, before)) = status
        .data_nodes
        .iter_mut()
        .find(|it| is_its(it))
        .zip(before)
    {
        server.run_id.clone_from(&before.run_id);
    }
}

/// Marks pods as out of sync if they neither respond nor replicate from the master, because they miss its new writes.
fn note_silent(status: &mut PipelineStatus, now: &GroupView<'_>, master: &NodeReport) {
    let silent = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.answer.given().is_none());
    for pod in silent {
        let ip = pod.facts.ip.map(|ip| ip.to_string());
        let mut followers = master.followers.iter();
        let follows = followers.any(|one| one.online && Some(&one.ip) == ip.as_ref());
        let server = status
            .data_nodes
            .iter_mut()
            .find(|server| server.uid == pod.facts.uid);
        if let Some(server) = server {
            server.in_sync &= follows;
        }
    }
}

/// Records a pod once it has been in sync. The entry stays until a successor of the same name has been in sync.
fn note_server(status: &mut PipelineStatus, now: &GroupView<'_>, pod: &DataPod, in_sync: bool) {
    let known = status
        .data_nodes
        .iter_mut()
        .find(|server| server.pod == pod.facts.name);
    match known {
        Some(known) if known.uid == pod.facts.uid || in_sync => {
            // A pod without an address or node keeps the recorded ones.
            if let Some(server) = server(now, pod, in_sync) {
                *known = server;
            } else {
                known.in_sync = in_sync;
            }
        }
        None if in_sync => {
            status.data_nodes.extend(server(now, pod, in_sync));
            status
                .data_nodes
                .sort_by(|one, other| one.pod.cmp(&other.pod));
        }
        Some(_) | None => {}
    }
}

/// Records the durability class and the master's `appendfsync`. A bootstrap needs the values under which the AOF was written,
/// even if the spec has changed since.
fn note_durability(status: &mut PipelineStatus, now: &GroupView<'_>, master: &DataPod) {
    let durability = now.durability();
    let said = master
        .answer
        .given()
        .and_then(|it| it.config.get("appendfsync"));
    let last = said.cloned().or_else(|| status.append_fsync.take());
    status.append_fsync = last.filter(|_| durability == Durability::AckedDurable);
    status.durability = Some(durability);
}

/// Records that a replica has caught up, as the Dukes report. Its link is up slightly earlier.
fn note_caught_up(status: &mut PipelineStatus, now: &GroupView<'_>, pod: &DataPod) {
    let mut recorded = status.data_nodes.iter_mut();
    let Some(server) =
        recorded.find(|server| server.uid == pod.facts.uid && is_awaited(now, server))
    else {
        return;
    };
    let mut known = now.agreeing_reports().flat_map(|duke| &duke.nodes);
    if known.any(|known| known.caught_up == server.run_id) {
        server.caught_up.clone_from(&server.run_id);
    }
}

/// Whether a server is in sync, but its current process is not yet recorded as caught up.
pub(in crate::controller::plan) fn is_awaited(now: &GroupView<'_>, server: &DataNode) -> bool {
    let is_other = server.run_id.is_some() && server.caught_up != server.run_id;
    now.desired.master.durability.is_confirmed() && server.in_sync && is_other
}

/// A pod's entry for the status. `None` if it has no address or node yet.
pub(super) fn server(now: &GroupView<'_>, pod: &DataPod, in_sync: bool) -> Option<DataNode> {
    let claim = now
        .observed
        .claims
        .get(&pod.ordinal)
        .filter(|claim| pod.facts.claim.as_ref() == Some(&claim.name));
    let mut recorded = now.observed.status.data_nodes.iter();
    let before = recorded.find(|server| server.pod == pod.facts.name);
    Some(DataNode {
        pod: pod.facts.name.clone(),
        uid: pod.facts.uid.clone(),
        node: pod.facts.node.clone()?,
        address: pod.address()?.to_string(),
        claim: claim.map(|claim| claim.uid.clone()),
        run_id: pod.answer.given().map(|report| report.run_id.clone()),
        caught_up: before.and_then(|server| server.caught_up.clone()),
        in_sync,
    })
}

/// Puts the current replication ID first, followed by its predecessor if that was missed.
fn note_history(histories: &mut Vec<String>, present: &History) {
    if present.id.is_empty() || histories.first() == Some(&present.id) {
        return;
    }
    histories.retain(|known| *known != present.id);
    let is_missed = !present.before.is_empty() && !histories.contains(&present.before);
    if is_missed {
        histories.insert(0, present.before.clone());
    }
    histories.insert(0, present.id.clone());
    histories.truncate(HISTORIES);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(known: &[&str], id: &str, before: &str) -> Vec<String> {
        let mut histories: Vec<String> = known.iter().map(|one| (*one).to_owned()).collect();
        let present = History {
            id: id.to_owned(),
            before: before.to_owned(),
            left: 0,
        };
        note_history(&mut histories, &present);
        histories
    }

    #[test]
    fn the_newest_history_comes_first_and_a_missed_one_behind_it() {
        assert_eq!(after(&[], "a", ""), ["a"]);
        assert_eq!(after(&["a"], "a", ""), ["a"]);
        assert_eq!(after(&["a"], "b", "a"), ["b", "a"]);
        assert_eq!(after(&["a"], "c", "b"), ["c", "b", "a"]);
        assert_eq!(after(&["b", "a"], "x", ""), ["x", "b", "a"]);
        assert_eq!(after(&["b", "a"], "a", ""), ["a", "b"]);
        let many: Vec<String> = (0..HISTORIES).map(|n| n.to_string()).collect();
        let many: Vec<&str> = many.iter().map(String::as_str).collect();
        assert_eq!(after(&many, "z", "").len(), HISTORIES);
    }
}
