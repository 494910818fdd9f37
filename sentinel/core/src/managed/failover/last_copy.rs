//! Saves the last copy of the data to disk before that replica replaces a crashed master.
//!
//! A workload that crashes a master, for example by exhausting its memory, moves to the new master with the clients,
//! and can crash it before the restarted servers have resynced. A replica is safe from that workload until it is
//! promoted. The Dukes therefore delay the election until it has completed a `BGSAVE`, so that it restarts with the
//! data after any later crash. Saving after the promotion would be too late: the retried command would kill the server,
//! and the forked child with it. The election proceeds without the snapshot if that fails or times out.
//!
//! A failover is not delayed if two replicas have the data, if the replica keeps an AOF, or if the master is merely
//! unresponsive. With only two servers the replica is always the last copy, so the failover is delayed only if the
//! crash may recur: an earlier master crashed within [`REPEAT_WINDOW`], or a single command could have exhausted this
//! one's memory. A server answers no `PING` during such a command, so a reply shortly before the crash rules that out.

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

use crate::{
    info::Info,
    managed::{Managed, link::purpose::Purpose, node::Node},
    time::Time,
};

/// Two crashes within this time are assumed to have the same cause.
const REPEAT_WINDOW: Duration = Duration::from_mins(5);
/// How long the snapshot may take after a crash that is likely to recur. Otherwise the limit is `failover-timeout`.
const REPEAT_TIMEOUT: Duration = Duration::from_mins(2);
/// How long a connected replica may take to report what it has.
const COUNT_TIMEOUT: Duration = Duration::from_millis(100);
const POLL_PERIOD: Duration = Duration::from_millis(20);
/// The most memory that one thread can touch for the first time in a millisecond, in bytes.
const ALLOCATION_RATE: u64 = 4 << 20;
/// The most free memory that a server is assumed to have, unless it uses more than that. Filling it takes two PING periods.
const HEADROOM_MAX: u64 = 2 << 30;

/// How the master's process ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Crash {
    /// Too soon after a PING for a command to have filled its memory.
    Sudden,
    PossibleOverload,
}

/// The shortest time in which a command can fill a server's memory. Its limit is unknown, and can be as low as six fifths of `maxmemory`.
fn time_to_fill(info: &Info) -> Duration {
    let mut headroom = info.resident.max(HEADROOM_MAX);
    if info.maxmemory > 0 {
        let limit = info.maxmemory.saturating_add(info.maxmemory / 5);
        headroom = headroom.min(limit.saturating_sub(info.resident));
    }
    Duration::from_millis(headroom / ALLOCATION_RATE)
}

/// The snapshot of the current outage.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
enum Snapshot {
    #[default]
    NotRequested,
    /// A replica has yet to report whether it has a copy.
    Counting,
    Requested(SocketAddr),
    Running(SocketAddr),
    /// The snapshot has finished, was refused or timed out.
    Over,
}

#[derive(Debug, Default)]
pub(crate) struct LastCopy {
    snapshot: Snapshot,
    /// Set at the first sign of the master's exit. A Duke that misses that sign assumes an overload.
    crash: Option<Crash>,
    /// When a crashed master was last replaced.
    last_crash: Option<Time>,
}

impl LastCopy {
    /// The server whose snapshot delays the election.
    pub(crate) fn awaited(&self) -> Option<SocketAddr> {
        match self.snapshot {
            Snapshot::Requested(node) | Snapshot::Running(node) => Some(node),
            Snapshot::NotRequested | Snapshot::Counting | Snapshot::Over => None,
        }
    }

    pub(crate) fn delays_election(&self) -> bool {
        self.snapshot == Snapshot::Counting || self.awaited().is_some()
    }

    /// Called when the master's process turns out to be still running.
    pub(crate) fn master_answered(&mut self) {
        self.crash = None;
    }

    pub(crate) fn master_replaced(&mut self, now: Time, has_crashed: bool) {
        self.snapshot = Snapshot::NotRequested;
        self.crash = None;
        self.last_crash = has_crashed.then_some(now).or(self.last_crash);
    }
}

impl Node {
    /// Whether the server is running and holds a complete data set that it did not just load from disk.
    fn holds_copy(&self) -> bool {
        let is_running = self.link.up().is_some() && self.down.is_none();
        is_running && self.info.has_data_left() && !self.info.unsynced && !self.info.loading
    }
}

impl Managed {
    /// Whether the master's process has ended, as opposed to being silent or having stepped down.
    pub(super) fn has_master_crashed(&self) -> bool {
        self.finding().gone && self.master_role.made_way().is_none()
    }

    /// Classifies the crash at the first sign of the master's exit. Later signs are delayed by the release of its
    /// memory, or come from its next process.
    pub(crate) fn classify_crash(&mut self) {
        if self.last_copy.crash.is_some() || self.master_role.is_lost() {
            return;
        }
        self.last_copy.crash = self.master().map(|master| {
            if self.now.since(master.link.responsive_at) < time_to_fill(&master.info) {
                Crash::Sudden
            } else {
                Crash::PossibleOverload
            }
        });
    }

    /// Requests the snapshot when it is needed, and stops waiting for one that cannot finish in time.
    pub(crate) fn save_last_copy(&mut self) {
        let Some(since) = self.agreement.since() else {
            self.last_copy.snapshot = Snapshot::NotRequested;
            return;
        };
        let last_crash = self.last_copy.last_crash;
        let is_repeated = last_crash.is_some_and(|at| since.since(at) < REPEAT_WINDOW);
        let may_recur = is_repeated || self.last_copy.crash != Some(Crash::Sudden);
        let timeout = self.master_settings().failover_timeout;
        let timeout = if may_recur {
            timeout.max(REPEAT_TIMEOUT)
        } else {
            timeout
        };
        if self.now.since(since) >= timeout {
            self.last_copy.snapshot = Snapshot::Over;
        }
        // Start again if the server has lost its data or its connection, on which the reply would never arrive.
        let awaited = self.last_copy.awaited();
        if awaited.is_some_and(|at| !self.nodes.get(&at).is_some_and(Node::holds_copy)) {
            self.last_copy.snapshot = Snapshot::NotRequested;
        }
        if matches!(
            self.last_copy.snapshot,
            Snapshot::NotRequested | Snapshot::Counting
        ) {
            let is_guarded = may_recur || self.nodes.len() > 2;
            let is_unbegun = !self.master_change.is_on() && !self.waits_for_another();
            self.last_copy.snapshot = if is_guarded && is_unbegun && self.has_master_crashed() {
                self.count_copies(since)
            } else {
                Snapshot::NotRequested
            };
            if let Some(node) = self.last_copy.awaited() {
                self.ask_node(node, Purpose::Snapshot, &["BGSAVE"]);
            }
        }
    }

    /// Requests a snapshot from the only replica that still has the data, unless it keeps an AOF. `since` is when the
    /// Dukes agreed that the master is down.
    fn count_copies(&self, since: Time) -> Snapshot {
        let replicas = || {
            let nodes = self.nodes.values();
            nodes.filter(|node| self.durable.master != Some(node.address))
        };
        let mut copies = replicas().filter(|node| node.is_known() && node.holds_copy());
        let (first, second) = (copies.next(), copies.next());
        let is_pending = |node: &Node| node.link.reached().is_some() && node.owes_info();
        match (first, second) {
            (_, Some(_)) => Snapshot::NotRequested,
            _ if self.now.since(since) < COUNT_TIMEOUT && replicas().any(is_pending) => {
                Snapshot::Counting
            }
            (Some(last), None) if !last.info.logs && !last.is_master() => {
                Snapshot::Requested(last.address)
            }
            (_, None) => Snapshot::NotRequested,
        }
    }

    /// Handles the reply to `BGSAVE`. Another Duke may have started the snapshot already.
    pub(crate) fn snapshot_answered(&mut self, address: SocketAddr, reply: &Frame) {
        if self.last_copy.snapshot != Snapshot::Requested(address) {
            return;
        }
        let error = reply.as_error().map(|text| String::from_utf8_lossy(text));
        if let Some(error) = error.filter(|text| !text.contains("save already in progress")) {
            tracing::warn!(%address, %error, "cannot save the last copy of the data before its promotion");
            self.last_copy.snapshot = Snapshot::Over;
        } else {
            self.last_copy.snapshot = Snapshot::Running(address);
            self.publish_node("+save-last-copy", address);
            self.request_info(address, self.now.after(POLL_PERIOD));
        }
    }

    /// Checks a server's new `INFO` for the end of the snapshot.
    pub(crate) fn follow_snapshot(&mut self, address: SocketAddr) {
        if self.last_copy.snapshot != Snapshot::Running(address) {
            return;
        }
        match self.nodes.get_mut(&address) {
            Some(node) if node.info.is_saving => node.refresh_at(self.now.after(POLL_PERIOD)),
            Some(_) | None => self.last_copy.snapshot = Snapshot::Over,
        }
    }
}
