//! Compares the data of two servers, so that a bootstrap promotes the one with the most. Pure.
//!
//! A *stream* is the sequence of writes under one replication ID. The evidence comes from the servers' reports, the status, and
//! the lineage files that the agents keep with the data. The first row that applies decides.
//!
//! | Two servers | Which has more |
//! |---|---|
//! | one is empty | the other |
//! | both have the same stream | the one with the higher offset |
//! | one's stream continues the other's | the one that continues, because it was promoted later |
//! | the status records both streams | the one with the newer stream |
//! | by the lineage offsets, one has every write of the other, and more | that one |
//! | the lineage files contradict the next three rows | they are equal if the offsets prove it, and otherwise not comparable |
//! | one was in sync until the master was lost | that one |
//! | one has reloaded the last master's storage, and the other's stream is unknown or older | the last master |
//! | one has the newest recorded stream, and the other an unknown one | the first, unless only the other was last seen in sync |
//! | by the lineage files, one's stream continues the other's, or one has the AOF of their stream's master | that one |
//! | by the lineage offsets, both have the same writes, although their streams diverged | they are equal |
//! | none of these | they are not comparable |
//!
//! A server that loads an RDB file reports the stream and offset at which it was written. A server that loads an AOF starts a new
//! stream, so among those only the last master is known to be newest.

use std::cmp::Ordering;

use super::lineage::Origin;
use crate::{
    api::DataNode,
    controller::{observe::DataPod, plan::input::view::GroupView},
    redis_client::node::{NodeReport, Role},
};

/// Where a server's data comes from, apart from its stream and offset.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Provenance {
    /// It has no keys, and no position in any recorded stream.
    Empty,
    /// It loaded the data from disk, or kept it while disconnected from the master.
    Kept,
    /// A new process loaded the data from the last master's own storage.
    LastMaster,
    /// It was in sync with the master until that was lost.
    InTouch,
    /// It is a master.
    Master,
}

/// A server that responded, and is neither loading nor syncing.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'a> {
    pub(super) pod: &'a DataPod,
    pub(super) report: &'a NodeReport,
    pub(super) provenance: Provenance,
    /// The age of its stream: 0 is the newest recorded one, higher is older, and a negative value continues the newest.
    place: Option<i64>,
    /// Whether its storage was in sync when it and the master were last observed.
    was_whole: bool,
}

impl<'a> Candidate<'a> {
    /// Collects a server's evidence. `None` if its data is incomplete, or it is a replica that is being removed.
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

    /// Whether it loaded an AOF, so that the server cannot report how recent its data is.
    pub(super) fn is_log(&self) -> bool {
        let was_read = matches!(self.provenance, Provenance::Kept | Provenance::LastMaster);
        was_read && self.report.keys > 0 && self.place.is_none()
    }

    /// Whether the status records a later master than this server, which reports being master.
    ///
    /// A promotion starts a new stream. The master from a failover that the status missed therefore continues the newest recorded
    /// stream, or has an unknown one. A master that had no replicas for a long time also has an unknown stream, but the status
    /// then shows its process as out of sync.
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

    /// Whether its server is the same process as the recorded one.
    pub(super) fn is_process_of(&self, server: &DataNode) -> bool {
        server.uid == self.pod.facts.uid && server.run_id.as_ref() == Some(&self.report.run_id)
    }

    /// Compares the data of two candidates. `None` if the evidence is insufficient.
    pub(super) fn compare(&self, other: &Self) -> Option<Ordering> {
        self.compare_streams(other).or_else(|| {
            let (ours, theirs) = (self.origin(), other.origin());
            let written = ours.compare_writes(&theirs);
            // Whatever their roles were, nothing is lost by choosing one that has every write of the other.
            if written.is_some_and(Ordering::is_ne) {
                return written;
            }
            let (ranked, noted) = (self.compare_provenance(other), ours.compare(&theirs));
            // The status may be older than the data, as after a restored backup, and a lineage file may show a promotion that was
            // never recorded. Such a contradiction matters unless the offsets prove that both have the same writes.
            if ranked.is_some() && noted == ranked.map(Ordering::reverse) && !ours.is_of(&theirs) {
                return written;
            }
            ranked.or(noted).or(written)
        })
    }

    /// Whether it has at least as much data as `other`. If the lineage of `other` lacks offsets, a third candidate with the same
    /// stream may supply them.
    pub(super) fn covers(&self, other: &Self, all: &[Self]) -> bool {
        let has_as_much = |one: &Self| one.compare(other).is_some_and(Ordering::is_ge);
        let stands_in = |third: &Self| third.origin().is_of(&other.origin()) && has_as_much(third);
        let is_behind =
            |third: &Self| self.origin().compare_writes(&third.origin()) == Some(Ordering::Greater);
        has_as_much(self) || all.iter().any(|third| stands_in(third) && is_behind(third))
    }

    /// Whether the lineage files show that its stream is later than that of `other`, and may contain writes of its own.
    pub(super) fn goes_on_from(&self, other: &Self) -> bool {
        let (ours, theirs) = (self.origin(), other.origin());
        let is_later = !ours.is_of(&theirs) && ours.compare(&theirs) == Some(Ordering::Greater);
        is_later && ours.compare_writes(&theirs).is_none_or(Ordering::is_gt)
    }

    /// Whether both have data from the same stream, according to their reports or lineage files.
    pub(super) fn is_of(&self, other: &Self) -> bool {
        self.origin().is_of(&other.origin())
    }

    /// Whether its stream branched off from that of `other` at an offset that `other` has passed.
    pub(super) fn has_left_behind(&self, other: &Self) -> bool {
        let ours = &self.report.history;
        ours.succeeds(&other.report.history) && other.report.offset > ours.left
    }

    fn origin(&self) -> Origin {
        Origin::of(self.pod, self.report)
    }

    /// Compares by the streams that the servers report and the status records.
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

    /// Compares by the roles in the status, if that does not record both streams.
    fn compare_provenance(&self, other: &Self) -> Option<Ordering> {
        match (self.place, other.place) {
            (Some(_), Some(_)) => None,
            (_, _) if self.outranks(other) => Some(Ordering::Greater),
            (_, _) if other.outranks(self) => Some(Ordering::Less),
            (_, _) => None,
        }
    }

    /// Whether its provenance ranks higher, for when streams and offsets are inconclusive.
    fn outranks(&self, other: &Self) -> bool {
        let is_newest = self.place.is_some_and(|place| place <= 0);
        match (self.provenance, other.provenance) {
            (Provenance::InTouch, Provenance::Kept | Provenance::LastMaster) => true,
            (Provenance::LastMaster, Provenance::Kept) => other.place.is_none_or(|place| place > 0),
            // A server that was in sync until the end and reloaded its AOF has an unknown stream, but may still have more.
            (_, Provenance::Kept) => is_newest && (self.was_whole || !other.was_whole),
            (_, _) => false,
        }
    }

    /// A one-line description for the user who has to choose.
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

/// Whether a server is in the middle of a full sync.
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

/// Whether this process has been connected to a real master, and still has its position.
fn follows_somebody(report: &NodeReport) -> bool {
    !report.is_blank() && report.was_in_touch && report.has_place()
}

/// Whether a pod was in sync when it and the master were last observed. If the status records no pods, that is assumed.
fn was_in_sync(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let recorded = &now.observed.status.data_nodes;
    recorded.is_empty()
        || recorded
            .iter()
            .any(|server| server.uid == pod.facts.uid && server.in_sync)
}

/// Whether a pod has the storage of a server that was in sync when it and the master were last observed.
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
        // The status does not record that pod's uid, so assume that the pod with its name has its storage.
        return true;
    };
    has_storage_of(now, pod, known)
}

/// Whether a pod has the storage of a recorded server: it is the same pod, or has its PVC.
pub(super) fn has_storage_of(now: &GroupView<'_>, pod: &DataPod, server: &DataNode) -> bool {
    let is_same = server.uid == pod.facts.uid || has_claim_of(now, pod, server);
    server.pod == pod.facts.name && is_same
}

/// Whether a pod has the PVC of a recorded server.
pub(super) fn has_claim_of(now: &GroupView<'_>, pod: &DataPod, server: &DataNode) -> bool {
    let claim = now.observed.claims.get(&pod.ordinal);
    server
        .claim
        .as_ref()
        .is_some_and(|uid| claim.is_some_and(|claim| claim.uid == *uid))
}

/// The age of a server's stream: twice the number of newer recorded streams, minus one if it only continues a recorded stream. A
/// replica that discarded its offset for a full sync and never finished has none, because its content is unknown.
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
