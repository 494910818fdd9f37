//! Decides how many data pods a bootstrap must hear from so that no write confirmed by `WAIT` or `WAITAOF` is lost. Pure.
//!
//! A write is confirmed once a majority of the data pods has it. Any half of the pods, rounded up, therefore includes one that
//! has it, provided that none of them has crashed. A server that shut down cleanly has saved all of its data, and still counts as
//! a *witness*.

use super::{
    evidence::{Candidate, Provenance, has_storage_of, is_last_master},
    is_marked,
};
use crate::{
    api::{DataNode, Durability},
    controller::{observe::LineageEnd, plan::input::view::GroupView},
};

/// The number of witnesses needed, computed from the desired pods if the status records none.
fn needed(now: &GroupView<'_>) -> usize {
    let all = usize::from(now.desired.data);
    now.witnesses()
        .unwrap_or_else(|| now.desired.master.durability.witnesses(all))
}

/// Whether enough servers have kept running since they caught up. The Dukes count the same servers as witnesses.
pub(super) fn are_enough_in_touch(now: &GroupView<'_>, candidates: &[Candidate<'_>]) -> bool {
    candidates
        .iter()
        .filter(|one| is_in_touch(now, one))
        .count()
        >= needed(now)
}

/// Why promoting the `best` candidate could lose a confirmed write.
pub(super) fn doubt(
    now: &GroupView<'_>,
    candidates: &[Candidate<'_>],
    best: Option<&Candidate<'_>>,
) -> Option<String> {
    let needed = needed(now);
    // The AOF of a crashed master ranks as newest, but may lack writes that the others have saved.
    let is_best_whole = best.is_none_or(|best| is_whole(now, best));
    let counts =
        |one: &&Candidate<'_>| is_in_touch(now, one) || (is_best_whole && is_whole(now, one));
    let left = candidates.iter().filter(counts).count();
    let had_some = now.observed.status.had_data == Some(true);
    let may_lose = had_some || candidates.iter().any(Candidate::has_data);
    (may_lose && left < needed).then(|| {
        format!(
            "too few data pods still have all the writes that they confirmed ({left} of \
             {needed}): a write may be lost"
        )
    })
}

/// Whether a candidate still has every write that it confirmed.
fn is_whole(now: &GroupView<'_>, one: &Candidate<'_>) -> bool {
    let mut recorded = now.observed.status.data_nodes.iter();
    is_in_touch(now, one)
        || recorded
            .any(|server| has_storage_of(now, one.pod, server) && is_read_intact(one, server))
}

/// Whether a candidate replicated until the master was lost, in the same process that was seen to catch up. A later process
/// reports its link as up just before it catches up, and may have lost the master in between.
fn is_in_touch(now: &GroupView<'_>, one: &Candidate<'_>) -> bool {
    let mut recorded = now.observed.status.data_nodes.iter();
    let server = recorded.find(|server| server.uid == one.pod.facts.uid);
    let is_observed = |server: &DataNode| server.caught_up.as_ref() == Some(&one.report.run_id);
    one.provenance == Provenance::InTouch && server.is_none_or(is_observed)
}

/// Whether a candidate's server has not crashed since it was seen to catch up, and the current process has loaded exactly what
/// the previous one saved.
fn is_read_intact(one: &Candidate<'_>, server: &DataNode) -> bool {
    let noted = one.pod.lineage.given();
    let Some(noted) = noted.filter(|noted| noted.is_intact_since(server.caught_up.as_deref()))
    else {
        return false;
    };
    let stream = &one.report.history.id;
    let is_at_end = noted.streams.first() == Some(stream)
        && noted.reached.get(stream) == Some(&one.report.offset);
    is_at_end || is_whole_log(one)
}

/// The Dukes' last master, if it is back with an AOF that holds every write confirmed as durable. If all Dukes name the same
/// master, no other server was master after it.
///
/// Without `appendfsync always`, a replica may have more. The AOF may then also lack writes that the server received as a
/// replica, unless its lineage file shows that it was master or shut down cleanly.
pub(super) fn complete_log<'c, 'a>(
    now: &GroupView<'_>,
    candidates: &'c [Candidate<'a>],
) -> Option<&'c Candidate<'a>> {
    let is_always = |value: &String| value == "always";
    let at_once = now
        .desired
        .config
        .live
        .get("appendfsync")
        .is_some_and(is_always)
        && now
            .observed
            .status
            .append_fsync
            .as_ref()
            .is_none_or(is_always);
    // Even a process that is not a witness may have more.
    let has_followed = |one: &Candidate<'_>| one.provenance == Provenance::InTouch;
    let is_newest = at_once || !candidates.iter().any(has_followed);
    let then = now
        .observed
        .status
        .durability
        .unwrap_or(now.desired.master.durability);
    if [then, now.desired.master.durability] != [Durability::AckedDurable; 2] || !is_newest {
        return None;
    }
    let is_synced = |one: &Candidate<'_>| {
        let noted = one.pod.lineage.given();
        at_once || noted.is_some_and(|it| it.was_master || it.end != LineageEnd::Unknown)
    };
    // The Dukes know only an address, which may have belonged to another pod by then.
    let is_last = |one: &Candidate<'_>| !candidates.iter().any(|other| other.goes_on_from(one));
    let mut logs = candidates.iter().filter(|one| is_whole_log(one));
    let log = logs.find(|one| is_synced(one) && is_remembered(now, one) && is_last(one));
    log.or_else(|| candidates.iter().find(|one| is_begun(now, one)))
}

/// Whether a server loaded an AOF that, according to its lineage file, was kept until it stopped. Otherwise a snapshot may have
/// been newer.
fn is_whole_log(one: &Candidate<'_>) -> bool {
    let noted = one.pod.lineage.given();
    one.is_log() && !one.report.has_place() && noted.is_some_and(|noted| noted.kept_log)
}

/// Whether this pod has the storage of the server that all Dukes regard as master.
fn is_remembered(now: &GroupView<'_>, one: &Candidate<'_>) -> bool {
    let dukes = usize::try_from(now.desired.dukes).unwrap_or(usize::MAX);
    let Some(agreed) = now.agreed.filter(|_| now.agreeing() >= dukes) else {
        return false;
    };
    // The status may have missed the last failover, but it still maps the new master's address to a pod.
    let address = agreed.address.to_string();
    let mut recorded = now.observed.status.data_nodes.iter();
    let server = recorded.find(|server| server.address == address);
    server.is_some_and(|server| has_storage_of(now, one.pod, server))
}

/// Whether an interrupted bootstrap selected this same process. A later process may have less data.
fn is_begun(now: &GroupView<'_>, one: &Candidate<'_>) -> bool {
    let mut recorded = now.observed.status.data_nodes.iter();
    let is_same = recorded.any(|server| one.is_process_of(server));
    is_marked(now) && is_last_master(now, one.pod) && is_same && one.has_data()
}

/// Whether so many pods do not follow a master that they could have confirmed writes under another one.
pub(super) fn is_outnumbered(now: &GroupView<'_>, followers: usize) -> bool {
    let pods = now.observed.status.data_nodes.len();
    followers + 1 < now.desired.master.durability.witnesses(pods)
}
