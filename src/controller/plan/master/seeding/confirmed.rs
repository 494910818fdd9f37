//! Writes that clients had confirmed (`WAIT`, `WAITAOF`): how many data pods have to be heard so that none of them is lost.
//! Pure.
//!
//! A write is confirmed once a majority of the data pods has it. Of all but half of them, rounded down, at least one has
//! it as long as none of them has crashed: one that was stopped in good order has saved all that it had.

use super::{
    evidence::{Candidate, Provenance, has_storage_of, is_last_master},
    is_marked,
};
use crate::{
    api::{DataNode, Durability},
    controller::{observe::LineageEnd, plan::input::view::GroupView},
};

/// The number of witnesses, by the desired pods where the status does not record it.
fn needed(now: &GroupView<'_>) -> usize {
    let all = usize::from(now.desired.data);
    now.witnesses()
        .unwrap_or_else(|| now.desired.master.durability.witnesses(all))
}

/// Whether as many as are needed have run on since they caught up: Dukes that saw them so count these, too.
pub(super) fn are_enough_in_touch(now: &GroupView<'_>, candidates: &[Candidate<'_>]) -> bool {
    candidates
        .iter()
        .filter(|one| is_in_touch(now, one))
        .count()
        >= needed(now)
}

/// Why the `best` of the candidates may not take the lost master's place yet.
pub(super) fn doubt(
    now: &GroupView<'_>,
    candidates: &[Candidate<'_>],
    best: Option<&Candidate<'_>>,
) -> Option<String> {
    let needed = needed(now);
    // The log of a master that crashed passes for the newest, and may lack what the others have saved.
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

/// Whether it has all that it has confirmed.
fn is_whole(now: &GroupView<'_>, one: &Candidate<'_>) -> bool {
    let mut recorded = now.observed.status.data_nodes.iter();
    is_in_touch(now, one)
        || recorded
            .any(|server| has_storage_of(now, one.pod, server) && is_read_intact(one, server))
}

/// Whether it followed the master until its end, in the very process that was seen to have caught up. A later one has its
/// link up a moment before that, and may have lost the master then.
fn is_in_touch(now: &GroupView<'_>, one: &Candidate<'_>) -> bool {
    let mut recorded = now.observed.status.data_nodes.iter();
    let server = recorded.find(|server| server.uid == one.pod.facts.uid);
    let is_observed = |server: &DataNode| server.caught_up.as_ref() == Some(&one.report.run_id);
    one.provenance == Provenance::InTouch && server.is_none_or(is_observed)
}

/// Whether its server has not crashed since it was seen to have caught up, and the present one has read just what the last
/// one saved.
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

/// Whoever the Dukes remember as master, back with its log, if that holds everything that was confirmed to be on disks: as
/// long as every Duke remembers the same nobody has been master after it. A replica may have more if servers do not write
/// each write down at once. Then the log may also lack what its master had got as a replica, until that is noted as master or
/// stopped.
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
    // Also a process that is no witness may have more.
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
    // The Dukes remember an address, which may have been another pod's by then.
    let is_last = |one: &Candidate<'_>| !candidates.iter().any(|other| other.goes_on_from(one));
    let mut logs = candidates.iter().filter(|one| is_whole_log(one));
    let log = logs.find(|one| is_synced(one) && is_remembered(now, one) && is_last(one));
    log.or_else(|| candidates.iter().find(|one| is_begun(now, one)))
}

/// Whether a server has read the log that it had kept until its end, by the note beside it: there may have been a snapshot that
/// was newer.
fn is_whole_log(one: &Candidate<'_>) -> bool {
    let noted = one.pod.lineage.given();
    one.is_log() && !one.report.has_place() && noted.is_some_and(|noted| noted.kept_log)
}

/// Whether this pod has the storage of the one that all Dukes take for the master.
fn is_remembered(now: &GroupView<'_>, one: &Candidate<'_>) -> bool {
    let dukes = usize::try_from(now.desired.dukes).unwrap_or(usize::MAX);
    let Some(agreed) = now.agreed.filter(|_| now.agreeing() >= dukes) else {
        return false;
    };
    // The status may not have heard of the last failover, but knew whoever took the master's place by its address.
    let address = agreed.address.to_string();
    let mut recorded = now.observed.status.data_nodes.iter();
    let server = recorded.find(|server| server.address == address);
    server.is_some_and(|server| has_storage_of(now, one.pod, server))
}

/// Whether this very process was chosen before, and that was interrupted. A later one may have less.
fn is_begun(now: &GroupView<'_>, one: &Candidate<'_>) -> bool {
    let mut recorded = now.observed.status.data_nodes.iter();
    let is_same = recorded.any(|server| one.is_process_of(server));
    is_marked(now) && is_last_master(now, one.pod) && is_same && one.has_data()
}

/// Whether so many do not follow a master that they may have had another one, and confirmed writes to that.
pub(super) fn is_outnumbered(now: &GroupView<'_>, followers: usize) -> bool {
    let pods = now.observed.status.data_nodes.len();
    followers + 1 < now.desired.master.durability.witnesses(pods)
}
