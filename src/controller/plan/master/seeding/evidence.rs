//! What each data node has to offer a group without a master, and which of two has more. Pure.
//!
//! | of two nodes | more has |
//! |---|---|
//! | both name the same stream of writes | the one with the greater offset |
//! | one's stream goes on from the other's | the one that goes on: it was promoted over the other |
//! | both name streams of the group's record | the one whose stream is newer |
//! | by the offsets in the notes beside their data one has every write of the other, and more | that one |
//! | one was in sync with the master until that was lost | that one, unless the other names the same stream |
//! | one names the group's newest stream, the other an unknown one | the first, unless the other is the last master itself |
//! | one is the last master's own storage, read back; the other's stream is unknown or older | the last master |
//! | one is empty | the other |
//! | by these notes one's stream goes on from the other's, or one is the log of their stream's master | that one |
//! | by these offsets both have the same writes, although their streams went apart or the notes contradict the record | neither |
//! | neither, or the notes speak against the record of who was master or in sync | they cannot be compared |
//!
//! A server that reads an RDB file back names the stream that it was written under, and how far it
//! went. One that reads an append-only file back begins a new stream: of such only the last
//! master's is known to be the newest.

use std::cmp::Ordering;

use super::lineage::Origin;
use crate::{
    api::DataNode,
    controller::{observe::DataPod, plan::input::view::GroupView},
    redis_client::node::{NodeReport, Role},
};

/// What a node's data is, apart from its stream and offset.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Provenance {
    /// Neither a key nor a place in any history of the group.
    Empty,
    /// What it read from its disk, or kept while it was out of touch with the master.
    Kept,
    /// The last master's own storage, with data in it, read back by a new process.
    LastMaster,
    /// Everything the lost master had sent: it followed it, in sync, until its end.
    InTouch,
    /// It takes writes.
    Master,
}

/// A data node that answered and has all of the data that it will have.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'a> {
    pub(super) pod: &'a DataPod,
    pub(super) report: &'a NodeReport,
    pub(super) provenance: Provenance,
    /// Its place in the group's history: 0 is the newest stream on record, less goes on from it.
    place: Option<i64>,
    /// Whether its storage had everything when that and the master were seen last.
    was_whole: bool,
}

impl<'a> Candidate<'a> {
    /// Reads a node's evidence; nothing for one whose data is not complete, or on its way out.
    pub(super) fn of(now: &GroupView<'a>, pod: &'a DataPod) -> Option<Self> {
        let report = pod.answer.given().filter(|report| !report.loading)?;
        let is_master = report.role == Role::Master;
        let stays = pod.facts.may_serve(now.observed.time) && pod.ordinal < now.holders_end();
        if !(stays || is_master) || is_syncing(report) {
            return None;
        }
        let place = place(now, report);
        Some(Self {
            pod,
            report,
            provenance: provenance(now, pod, report, place),
            place,
            was_whole: was_whole(now, pod),
        })
    }

    /// Whether there is anything to lose.
    pub(super) fn has_data(&self) -> bool {
        self.provenance != Provenance::Empty
    }

    /// Whether it read an append-only file back: of such data nobody can tell from the server how new it is.
    pub(super) fn is_log(&self) -> bool {
        let was_read = matches!(self.provenance, Provenance::Kept | Provenance::LastMaster);
        was_read && self.report.keys > 0 && self.place.is_none()
    }

    /// Whether the status knows of a later master than this one, which says that it is master.
    ///
    /// Who is promoted begins a stream, so one of a failover that the status has not heard of goes on from the newest on record,
    /// or names none of them. Nor does a master that was without replicas for long: that one was seen to be left behind.
    pub(super) fn is_deposed(&self, now: &GroupView<'_>) -> bool {
        let (status, facts) = (&now.observed.status, &self.pod.facts);
        let Some(last) = status
            .last_master
            .as_ref()
            .filter(|last| last.pod != facts.name)
        else {
            return false;
        };
        let follows = |report: &NodeReport| facts.ip.is_some_and(|ip| report.is_in_sync_with(ip));
        let mut pods = now.observed.data.iter();
        if pods.any(|pod| pod.facts.name == last.pod && pod.answer.given().is_some_and(follows)) {
            return false;
        }
        let was_left = |server: &DataNode| self.is_process_of(server) && !server.in_sync;
        self.place.map_or_else(
            || status.data_nodes.iter().any(was_left),
            |place| place >= 0,
        )
    }

    /// Whether its server is the very process that a node of record had.
    pub(super) fn is_process_of(&self, server: &DataNode) -> bool {
        server.uid == self.pod.facts.uid && server.run_id.as_ref() == Some(&self.report.run_id)
    }

    /// Which of two has more, if that can be said.
    pub(super) fn compare(&self, other: &Self) -> Option<Ordering> {
        self.compare_streams(other).or_else(|| {
            let (ours, theirs) = (self.origin(), other.origin());
            let written = ours.compare_writes(&theirs);
            // Whoever either of them was: nothing is lost with one that has every write of the other.
            if written.is_some_and(Ordering::is_ne) {
                return written;
            }
            let (ranked, noted) = (self.compare_provenance(other), ours.compare(&theirs));
            // The status may be older than the data, as after a restored backup, and a note may tell of a promotion that nobody
            // heard of. That matters unless the offsets prove that both have the same writes.
            if ranked.is_some() && noted == ranked.map(Ordering::reverse) && !ours.is_of(&theirs) {
                return written;
            }
            ranked.or(noted).or(written)
        })
    }

    /// Whether it has at least as much as another one. Where that one's note lacks offsets, a third of its stream may have them.
    pub(super) fn covers(&self, other: &Self, all: &[Self]) -> bool {
        let has_as_much = |one: &Self| one.compare(other).is_some_and(Ordering::is_ge);
        let stands_in = |third: &Self| third.origin().is_of(&other.origin()) && has_as_much(third);
        let is_behind =
            |third: &Self| self.origin().compare_writes(&third.origin()) == Some(Ordering::Greater);
        has_as_much(self) || all.iter().any(|third| stands_in(third) && is_behind(third))
    }

    /// Whether its stream is a later one than the other's, by the notes beside their data, and may have a write of its own.
    pub(super) fn goes_on_from(&self, other: &Self) -> bool {
        let (ours, theirs) = (self.origin(), other.origin());
        let is_later = !ours.is_of(&theirs) && ours.compare(&theirs) == Some(Ordering::Greater);
        is_later && ours.compare_writes(&theirs).is_none_or(Ordering::is_gt)
    }

    /// Whether both have their data from one stream, by what they say or by the notes beside it.
    pub(super) fn is_of(&self, other: &Self) -> bool {
        self.origin().is_of(&other.origin())
    }

    /// Whether another one has more of the stream from which this one's goes on than this one took from there.
    pub(super) fn has_left_behind(&self, other: &Self) -> bool {
        let ours = &self.report.history;
        ours.succeeds(&other.report.history) && other.report.offset > ours.left
    }

    fn origin(&self) -> Origin {
        Origin::of(self.pod, self.report)
    }

    /// The same by what servers say of their streams, and by those that the Pipeline's status has.
    fn compare_streams(&self, other: &Self) -> Option<Ordering> {
        let (ours, theirs) = (&self.report.history, &other.report.history);
        match (self.has_data(), other.has_data()) {
            (true, true) => {}
            (one, two) => return Some(one.cmp(&two)),
        }
        if ours.id == theirs.id {
            return Some(self.report.offset.cmp(&other.report.offset));
        }
        if ours.succeeds(theirs) {
            return Some(Ordering::Greater);
        }
        if theirs.succeeds(ours) {
            return Some(Ordering::Less);
        }
        let (ours, theirs) = self.place.zip(other.place)?;
        (ours != theirs).then(|| theirs.cmp(&ours))
    }

    /// The same by who they were when the status was written, if that does not have the streams of both.
    fn compare_provenance(&self, other: &Self) -> Option<Ordering> {
        match (self.place, other.place) {
            (Some(_), Some(_)) => None,
            (_, _) if self.outranks(other) => Some(Ordering::Greater),
            (_, _) if other.outranks(self) => Some(Ordering::Less),
            (_, _) => None,
        }
    }

    /// Whether this one's provenance is enough where streams and offsets say nothing.
    fn outranks(&self, other: &Self) -> bool {
        let is_newest = self.place.is_some_and(|place| place <= 0);
        match (self.provenance, other.provenance) {
            (Provenance::InTouch, Provenance::Kept | Provenance::LastMaster) => true,
            (Provenance::LastMaster, Provenance::Kept) => other.place.is_none_or(|place| place > 0),
            // Who was in sync to the end and read its log anew names no history, and may have more all the same.
            (_, Provenance::Kept) => is_newest && (self.was_whole || !other.was_whole),
            (_, _) => false,
        }
    }

    /// The one line about it for whoever has to choose.
    pub(super) fn describe(&self) -> String {
        let NodeReport {
            keys,
            offset,
            history,
            ..
        } = self.report;
        let name = &self.pod.facts.name;
        let part = format!(
            "{keys} keys, offset {offset} of replication ID {}",
            history.short()
        );
        match self.provenance {
            Provenance::Empty => format!("{name}: empty"),
            Provenance::Kept if self.origin().is_masters_log() => {
                format!("{name}: {part}, a former master according to its lineage file")
            }
            Provenance::Kept => format!("{name}: {part}"),
            Provenance::LastMaster => format!("{name}: {part}, the last master"),
            Provenance::InTouch => format!("{name}: {part}, in sync until the master was lost"),
            Provenance::Master => format!(
                "{name}: a master, about {} keys, near offset {} of replication ID {}",
                rounded(*keys),
                rounded(*offset),
                history.short()
            ),
        }
    }
}

/// Two significant digits, so that a master's writes do not change the status all the time.
fn rounded(number: u64) -> u64 {
    let unit = 10_u64.pow(number.checked_ilog10().unwrap_or(0).saturating_sub(1));
    number / unit * unit
}

/// Whether a node is in the middle of copying a master's data.
pub(super) fn is_syncing(report: &NodeReport) -> bool {
    match report.role {
        Role::Master => false,
        Role::Replica { syncing, .. } => syncing,
    }
}

fn provenance(
    now: &GroupView<'_>,
    pod: &DataPod,
    report: &NodeReport,
    place: Option<i64>,
) -> Provenance {
    if report.role == Role::Master {
        let is_nothing = report.keys == 0 && place.is_none();
        return if is_nothing {
            Provenance::Empty
        } else {
            Provenance::Master
        };
    }
    if follows_somebody(report) && was_in_sync(now, pod) {
        return Provenance::InTouch;
    }
    if report.keys == 0 && place.is_none() {
        return Provenance::Empty;
    }
    if report.keys > 0 && place.is_none() && is_last_masters_storage(now, pod) {
        return Provenance::LastMaster;
    }
    Provenance::Kept
}

/// Whether its process has followed a real master with its link up, and was not started anew since.
fn follows_somebody(report: &NodeReport) -> bool {
    !report.is_blank() && report.was_in_touch && report.has_place()
}

/// Whether it was in sync when it and the master were seen last. Of a group without a record a
/// process that was in touch with its master is believed.
fn was_in_sync(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let recorded = &now.observed.status.data_nodes;
    recorded.is_empty()
        || recorded
            .iter()
            .any(|server| server.uid == pod.facts.uid && server.in_sync)
}

/// Whether a pod has the storage of one that was in sync when it and the master were seen last.
fn was_whole(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let mut recorded = now.observed.status.data_nodes.iter();
    recorded.any(|server| server.in_sync && has_storage_of(now, pod, server))
}

/// Whether a pod has the name of the group's last master.
pub(super) fn is_last_master(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let last = now.observed.status.last_master.as_ref();
    last.is_some_and(|last| last.pod == pod.facts.name)
}

/// Whether a pod has the storage of the group's last master: it is the same pod, or has its claim.
pub(super) fn is_last_masters_storage(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let status = &now.observed.status;
    let Some(last) = &status.last_master else {
        return false;
    };
    if last.pod != pod.facts.name {
        return false;
    }
    let Some(known) = status
        .data_nodes
        .iter()
        .find(|server| server.pod == last.pod)
    else {
        // Nobody wrote down which pod it was: a pod of its name with data must be it.
        return true;
    };
    has_storage_of(now, pod, known)
}

/// Whether a pod has the storage of a node of record: it is the same pod, or has its claim.
pub(super) fn has_storage_of(now: &GroupView<'_>, pod: &DataPod, server: &DataNode) -> bool {
    let is_same = server.uid == pod.facts.uid || has_claim_of(now, pod, server);
    server.pod == pod.facts.name && is_same
}

/// Whether a pod has the claim of a node of record.
pub(super) fn has_claim_of(now: &GroupView<'_>, pod: &DataPod, server: &DataNode) -> bool {
    let claim = now.observed.claims.get(&pod.ordinal);
    server
        .claim
        .as_ref()
        .is_some_and(|uid| claim.is_some_and(|claim| claim.uid == *uid))
}

/// Where a node's stream stands in the group's history: twice the number of newer streams on record;
/// one less for a stream that goes on from one on record. A replica that has thrown its offset away
/// to copy a master, and never got to the end, has no place: nobody knows what it holds.
fn place(now: &GroupView<'_>, report: &NodeReport) -> Option<i64> {
    if report.role != Role::Master && !report.has_place() {
        return None;
    }
    let position = |id: &str| {
        let found = now
            .observed
            .status
            .histories
            .iter()
            .position(|one| one == id);
        found.and_then(|at| i64::try_from(at).ok())
    };
    let history = &report.history;
    if let Some(at) = position(&history.id) {
        return Some(at.saturating_mul(2));
    }
    position(&history.before).map(|at| at.saturating_mul(2).saturating_sub(1))
}
