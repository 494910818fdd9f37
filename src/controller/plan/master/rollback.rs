//! Whether a new master's data comes from an RDB snapshot that is older than the last writes. Pure.
//!
//! A server does not know whether its predecessor saved before it ended, so its agent keeps that record. For a pod with an older
//! agent, the lineage file and the status show most crashes.

use crate::{
    api::DataNode,
    controller::{
        observe::{Answer, DataPod, LineageEnd, runs::was_in_sync},
        plan::input::view::GroupView,
    },
    redis_client::{
        Error,
        node::{LastSave, NodeReport, Role},
    },
};

/// What the group loses with this pod as master, if it or the last master restarted from an outdated snapshot.
pub(super) fn loss(now: &GroupView<'_>, pod: &DataPod) -> Option<String> {
    let (status, report) = (&now.observed.status, pod.answer.given()?);
    let has_data = status.had_data == Some(true) || report.keys_loaded > 0;
    if now.stage().is_some() || !has_data {
        return None;
    }
    let name = &pod.facts.name;
    if is_rolled_back(now, pod) {
        return Some(format!(
            "the server in {name} stopped without saving and restarted from its last RDB snapshot; any later writes are gone"
        ));
    }
    // A replica that was in sync and stopped cleanly has what the master's snapshot lacks.
    let was_behind = report.role != Role::Master && record(now, pod).is_none_or(|it| !it.in_sync);
    let last = status.last_master.as_ref().filter(|_| was_behind)?;
    let last = now
        .observed
        .data
        .iter()
        .find(|it| it.facts.name == last.pod)?;
    is_rolled_back(now, last).then(|| {
        let last = &last.facts.name;
        format!("the server in {last} stopped without saving, and {name} was not in sync with it; its last writes are gone")
    })
}

/// Whether the pod's agent has yet to report how its previous server ended.
pub(super) fn is_unknown(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let runs = now.observed.runs.get(&pod.facts.uid);
    matches!(runs, Some(Answer::Missing(Error::Unreachable { .. })))
}

fn record<'a>(now: &GroupView<'a>, pod: &DataPod) -> Option<&'a DataNode> {
    let mut recorded = now.observed.status.data_nodes.iter();
    recorded.find(|server| server.pod == pod.facts.name)
}

fn is_rolled_back(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let (Some(report), Some(runs)) = (pod.answer.given(), now.observed.runs.get(&pod.facts.uid))
    else {
        return false;
    };
    let server = record(now, pod);
    if server.is_some_and(|it| was_in_sync(it, report)) || has_loaded_aof(now, report) {
        return false;
    }
    let recorded = server.and_then(|it| it.run_id.as_deref());
    let runs = runs.given();
    match runs.and_then(|it| it.have_lost_writes(recorded, &report.run_id)) {
        Some(is_lost) => is_lost,
        None if report.role == Role::Master => {
            runs.is_none() && !is_unknown(now, pod) && has_restarted_in_place(now, pod, report)
        }
        // A clean stop notes where the data ends.
        None => pod.lineage.given().is_some_and(|noted| {
            let is_snapshot = report.has_place() && !report.was_in_touch && !noted.kept_log;
            is_snapshot && noted.end == LineageEnd::Unknown
        }),
    }
}

/// A snapshot names its replication ID, and an AOF does not.
fn has_loaded_aof(now: &GroupView<'_>, report: &NodeReport) -> bool {
    let has_position = match report.role {
        Role::Master => now
            .observed
            .status
            .histories
            .contains(&report.history.before),
        Role::Replica { .. } => report.has_place(),
    };
    report.last_save == LastSave::Logged && !has_position
}

/// Whether the last master's pod has a new server that no other master has synced since. A clean stop would have replaced the pod.
fn has_restarted_in_place(now: &GroupView<'_>, pod: &DataPod, report: &NodeReport) -> bool {
    let status = &now.observed.status;
    let is_new = |server: &DataNode| {
        server.uid == pod.facts.uid
            && server
                .run_id
                .as_ref()
                .is_some_and(|it| *it != report.run_id)
    };
    let is_unsynced =
        status.data_nodes.len() == 1 || status.histories.first() == Some(&report.history.before);
    record(now, pod).is_some_and(is_new) && is_unsynced && report.last_save != LastSave::Logged
}
