//! What this Duke has observed of each data server, or node, and how each reply or connection failure updates it.
//!
//! A server's latest `INFO` is not enough to decide a failover. It does not show whether the process has restarted, has
//! ever synced with the current master, or was master before. [`Node`] keeps these facts across replies, and
//! invalidates an `INFO` when a reconnect or role change may have made it outdated. This file only keeps state.
//! [`poll`] requests `INFO`, [`host_probe`] probes a silent master's host, and [`super::link`] sends `PING`.

mod arrival;
mod hearsay;
mod host_probe;
mod lack;
mod poll;
pub(super) mod saturation;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    ops::Deref,
    time::Duration,
};

use duke_resp::Frame;

pub(crate) use self::arrival::Arrival;
use self::{hearsay::Hearsay, lack::Lack};
use crate::{
    group::{
        evidence::{Contact, Evidence, Testimony, mark},
        latency::Latency,
        observed_state::{DataState, Process},
        veto::{Patience, Vetoes},
    },
    id::LinkId,
    info::{Info, Role},
    input::LinkError,
    link::Link,
    managed::link::purpose::Purpose,
    time::{Time, earliest},
};

/// A server that is marked as down gets commands again if it still answers `INFO` this long afterwards.
const PROBATION: Duration = Duration::from_secs(10);

/// A monitored data server.
#[expect(clippy::struct_excessive_bools, reason = "each is observed by itself")]
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) address: SocketAddr,
    pub(crate) link: Link<Purpose>,
    pub(crate) info: Info,
    /// Its last `INFO` from before a restart, which suggests what is on its disk. Kept while it is loading, or has only
    /// loaded an AOF, which carries no offset.
    pub(crate) before_restart: Option<Box<Info>>,
    /// When `info` arrived. `None` if there is none yet, or it has been invalidated.
    pub(crate) informed: Option<Time>,
    /// When `info` was requested.
    asked: Time,
    pub(crate) hearsay: Hearsay,
    next_info: Time,
    /// When it first reported its current role.
    pub(crate) role_since: Time,
    /// Since when this Duke has considered it down.
    pub(crate) down: Option<Time>,
    /// The reason, while it is down.
    pub(crate) evidence: Evidence,
    /// Whether recent connection failures or its agent indicate that its process is gone.
    pub(crate) contact: Contact,
    /// It rejected the last connection because it is at `maxclients`.
    is_saturated: bool,
    /// It answered the last PING with `MISCONF`: it serves reads, but cannot write to its disk.
    pub(crate) is_full: bool,
    /// Signs that it is still running although it is silent.
    vetoes: Vetoes,
    /// Its recent response times as master, which can shorten its timeout. The shorter timeout applies until it answers
    /// again.
    latency: Latency,
    /// The time of the last `INFO` after which its replication offset is known to have advanced.
    advanced: Option<Time>,
    /// Its progress in confirming that the master's process is gone.
    pub(crate) testimony: Testimony,
    /// Whether it has synced with the master, has restarted since, or is a former master.
    pub(crate) data_state: DataState,
    pub(crate) arrival: Arrival,
    /// Since when it has been seen not to follow the master.
    pub(crate) stray: Option<Time>,
    /// Set while its process may lack writes that it confirmed before a restart.
    pub(crate) lacks: Option<Lack>,
    /// Since when it has followed the master with its replication link down.
    pub(crate) behind: Option<Time>,
    /// Whether it replicates from its master's TLS port.
    follows_by_tls: bool,
    /// Whether it was sent `REPLICAOF` for the master, and has not answered `INFO` since.
    pub(crate) pointing: bool,
    /// When to disconnect its clients a second time, if it is a former master.
    next_cut: Option<Time>,
}

/// The state of the group that is needed to interpret a server's `INFO`.
#[derive(Clone, Copy, Debug)]
struct Context<'a> {
    now: Time,
    asked: Time,
    master: Option<SocketAddr>,
    is_master_up: bool,
    /// The recorded run ID of the master.
    process: &'a str,
    /// Whether this `INFO` shows that the server is set aside for an election.
    is_aside: bool,
    /// Whether this process is already known to have every write that its predecessors confirmed.
    has_caught_up: bool,
    tls: Tls,
}

/// The use of TLS at the time of an `INFO`.
#[derive(Clone, Copy, Debug)]
struct Tls {
    /// Whether the server replicates from a TLS port.
    by_node: bool,
    /// Whether the group's links are encrypted.
    by_group: bool,
}

/// What a server's `INFO` means for the rest of the group.
#[derive(Clone, Copy, Debug)]
struct Update {
    process: Process,
    /// Whether the server reported a different role before.
    role_changed: bool,
    /// Whether it has replicated from the master in the current term, so that its replication IDs are the master's.
    tells_history: bool,
    /// Whether this is a newly seen process that may lack writes. The master's offset must be read again to measure
    /// that.
    is_unmeasured: bool,
}

impl Node {
    fn new(now: Time, address: SocketAddr) -> Self {
        Self {
            address,
            link: Link::new(now),
            info: Info::default(),
            before_restart: None,
            informed: None,
            asked: now,
            hearsay: Hearsay::default(),
            next_info: now,
            role_since: now,
            down: None,
            evidence: Evidence::default(),
            contact: Contact::default(),
            is_saturated: false,
            is_full: false,
            vetoes: Vetoes::default(),
            latency: Latency::default(),
            advanced: None,
            testimony: Testimony::default(),
            data_state: DataState::default(),
            arrival: Arrival::default(),
            stray: None,
            lacks: None,
            behind: None,
            follows_by_tls: false,
            pointing: false,
            next_cut: None,
        }
    }

    /// Whether it is connected and its `INFO` is valid.
    pub(crate) fn is_known(&self) -> bool {
        self.link.up().is_some() && self.informed.is_some()
    }

    /// Whether it is down, disconnected or without a valid `INFO`.
    pub(crate) fn is_away(&self) -> bool {
        self.down.is_some() || !self.is_known()
    }

    /// Whether its `INFO` is outstanding, and it has not been marked as down yet.
    pub(crate) fn owes_info(&self) -> bool {
        let is_asked = self.link.up().is_none() || self.link.pending().len() > 0;
        self.down.is_none() && !self.is_known() && is_asked
    }

    /// Whether it is down and has not answered `INFO` at least [`PROBATION`] later. A former master that only rejects
    /// `PING` is also marked as down, but must still be demoted.
    pub(crate) fn is_unresponsive(&self) -> bool {
        let has_spoken = |since| {
            self.informed
                .is_some_and(|at: Time| at.since(since) >= PROBATION)
        };
        self.down.is_some_and(|since| !has_spoken(since))
    }

    /// Whether it is loading from disk and had no AOF before its restart.
    pub(crate) fn reads_snapshot(&self) -> bool {
        self.info.loads_from_disk() && !self.last_holdings().logs
    }

    /// The last `INFO` that showed how much data it has.
    pub(crate) fn last_holdings(&self) -> &Info {
        self.before_restart.as_deref().unwrap_or(&self.info)
    }

    /// Whether its last `INFO` reported the role of master.
    pub(crate) fn is_master(&self) -> bool {
        self.info.role == Role::Master
    }

    /// The seconds since it last heard from its master.
    pub(crate) fn unheard_seconds(&self) -> u64 {
        let up = self.info.role.is_in_touch();
        if up {
            self.info.heard_seconds
        } else {
            self.info.link_down_seconds
        }
    }

    /// Whether it replicates from `master`, or is receiving a full sync from it.
    pub(crate) fn is_served_by(&self, master: SocketAddr) -> bool {
        self.replicates(master) || (self.info.role.follows(master) && self.info.copying)
    }

    /// Whether it follows `master` and its replication link is up.
    pub(crate) fn replicates(&self, master: SocketAddr) -> bool {
        self.info.role.follows(master) && self.info.role.is_in_touch()
    }

    /// Whether it replicates from the wrong port for the group's TLS stage. A working TLS link is never wrong: that
    /// encryption is no longer needed is no reason to interrupt it.
    pub(crate) fn follows_wrong_port(&self, encrypts: bool) -> bool {
        let Role::Replica { link_up, .. } = self.info.role else {
            return false;
        };
        self.follows_by_tls != encrypts && (encrypts || !link_up)
    }

    /// The next deadline for this server.
    pub(crate) fn deadline(&self, patience: Patience) -> Option<Time> {
        let silence = self.link.silence_counts(self.allowance(patience));
        let silence = self.suspected().and(silence);
        let next_info = self.link.reached().map(|_| self.next_info);
        let next_cut = self.next_cut.filter(|_| self.link.up().is_some());
        earliest([self.link.deadline(), silence, next_info, next_cut])
    }

    // --- INFO ---

    /// Schedules the next `INFO` request.
    pub(crate) fn refresh_at(&mut self, time: Time) {
        self.next_info = time;
    }

    /// Invalidates its last `INFO` and any reply in flight, and schedules a new request for `now`.
    fn invalidate(&mut self, now: Time) {
        self.informed = None;
        self.next_info = now;
        self.link.ignore_pending(Purpose::is_info);
    }

    /// Stores a new `INFO`, and returns the previous one.
    fn replace_info(&mut self, info: Info) -> Info {
        let earlier = self.before_restart.take();
        let last = || earlier.unwrap_or_else(|| Box::new(self.info.clone()));
        self.before_restart = (info.loads_from_disk() || info.has_read_log()).then(last);
        std::mem::replace(&mut self.info, info)
    }

    /// Updates the observed state from an `INFO` reply.
    fn record_info(&mut self, info: Info, group: Context<'_>) -> Update {
        let (now, master, is_aside) = (group.now, group.master, group.is_aside);
        let is_master = master == Some(self.address);
        self.asked = group.asked;
        self.hearsay.record_own_word(&info, group.is_master_up);
        let known = self.replace_info(info);
        let first = self.informed.is_none() && known.run_id.is_empty();
        let before = if first && is_master {
            group.process
        } else {
            &known.run_id
        };
        let process = match before {
            "" => Process::Unknown,
            _ if before == self.info.run_id => Process::Same,
            _ => Process::Other,
        };
        self.follows_by_tls = group.tls.by_node;
        if process == Process::Same && self.info.offset > known.offset {
            self.advanced = self.informed;
        }
        // Two pipelined requests can be answered without a read from the master between them.
        let is_later = self.informed.is_some_and(|at| at <= self.asked);
        self.informed = Some(now);
        let is_idle = self.info.offset == known.offset;
        self.contact = Contact::default();
        self.is_saturated = false;
        self.testimony = self.testimony.given(is_idle, is_later);
        self.pointing = false;
        let changed = known.role.word() != self.info.role.word();
        if changed {
            self.role_since = now;
        }
        if process == Process::Other || (first && self.info.role.is_blank()) {
            self.data_state.start();
        }
        let is_new = process == Process::Other || first;
        if is_new {
            self.lacks = (!is_master).then(Lack::default);
        }
        // A new replication ID means that it may have followed the master and been promoted since it was last seen, so
        // the wait before repointing starts again.
        if self.is_master() && known.lineage.now != self.info.lineage.now {
            self.stray = None;
        }
        self.lacks
            .take_if(|lack| group.has_caught_up || lack.is_made_up_by(&self.info));
        let follows = master.is_some_and(|master| self.info.role.follows(master));
        let is_in_touch = self.info.role.is_in_touch();
        let has_touched =
            follows && (is_in_touch || self.arrival.was_in_touch_between(&known, &self.info));
        if !is_aside {
            self.arrival = self.arrival.after(&self.info, follows);
        }
        let is_behind = follows && !is_in_touch;
        self.behind = is_behind.then(|| self.behind.unwrap_or(now));
        if has_touched && !self.follows_wrong_port(group.tls.by_group) {
            self.stray = None;
        }
        // A leader sets aside only servers that still have every write that they confirmed. That can include a former
        // master, which stays marked as one.
        if has_touched || (is_aside && self.data_state != DataState::Former) {
            self.data_state = DataState::Whole;
        }
        Update {
            process,
            role_changed: changed && known.role != Role::Unknown,
            tells_history: has_touched || (is_aside && self.arrival != Arrival::Elsewhere),
            is_unmeasured: is_new && self.lacks.is_some(),
        }
    }

    /// Forgets the run ID, when it is unknown which process was promoted. The next process to answer is accepted as the
    /// master.
    pub(crate) fn forget_process(&mut self) {
        self.info.forget_process();
    }

    // --- liveness ---

    /// Handles a lost link. `stood` is whether the login had succeeded. Returns whether the server itself closed such a
    /// link.
    pub(crate) fn link_lost(&mut self, now: Time, stood: bool, error: LinkError) -> bool {
        self.invalidate(now);
        self.pointing = false;
        // A timeout does not tell a saturated server that stalls from any other.
        self.is_saturated &= error == LinkError::TimedOut;
        self.contact = self.contact.after(stood, error);
        stood && self.contact == Contact::Ended
    }

    /// Records that it rejected a connection because it is at `maxclients`, which is a sign of life.
    fn mark_saturated(&mut self) {
        self.is_saturated = true;
        self.link.end_silence();
        self.vetoes.reset();
    }

    /// Records a reply to `PING`, and returns whether it is a sign of life.
    ///
    /// `MISCONF` counts as one. Replacing a master with a full disk would only fill the next disk, so its agent
    /// requests a switchover when a replica has room.
    fn record_pong(&mut self, now: Time, reply: &Frame) -> bool {
        let error = reply.as_error();
        self.is_full = error.is_some_and(|text| text.starts_with(b"MISCONF"));
        if self.is_full {
            self.link.record_pong(now, true)
        } else {
            self.link.ponged(now, reply)
        }
    }

    /// Records a sign of life from a replica. It counts as up again immediately, so that a leader waits for its `INFO`.
    fn replica_answered(&mut self) {
        self.latency.reset();
        self.contact = Contact::Usual;
    }

    /// Marks it as down or up, and returns whether that changed. `role_lost` is whether it is the master and has lost
    /// its role.
    pub(crate) fn judge(
        &mut self,
        now: Time,
        patience: Patience,
        is_master: bool,
        role_lost: bool,
    ) -> bool {
        let was_down = self.down.is_some();
        // A process that is gone counts only against the master, or against a server that is already down.
        let contact = Some(self.contact).filter(|_| is_master || was_down);
        let silent = self.link.is_silent(now, self.allowance(patience));
        let evidence = Evidence::of(role_lost, silent, contact.unwrap_or_default());
        // Keep silence or a lost role as the evidence, because those need no confirmation from the replicas.
        let was_certain = was_down && !self.evidence.may_become_silence();
        let weaker = was_certain && evidence.is_some_and(Evidence::may_become_silence);
        self.evidence = evidence.filter(|_| !weaker).unwrap_or(self.evidence);
        // A master is up again only once it has answered `INFO`, because it may have restarted.
        let stays_down = was_down && is_master && self.informed.is_none() && !self.is_saturated;
        self.is_saturated &= evidence.is_none();
        mark(&mut self.down, now, evidence.is_some() || stays_down).is_some()
    }

    // --- repointing ---

    /// Records whether it needs repointing.
    pub(crate) fn mark_stray(&mut self, now: Time, strays: bool) {
        self.stray = strays.then(|| self.stray.unwrap_or(now));
    }

    /// Records that it was sent `REPLICAOF`. A former master's clients are disconnected again at `second_cut`.
    pub(crate) fn pointed(&mut self, second_cut: Option<Time>) {
        self.pointing = true;
        self.stray = None;
        self.next_cut = second_cut.or(self.next_cut);
    }

    /// Records that it rejected `REPLICAOF`. The next attempt follows the `INFO` that is requested at `retry`.
    pub(crate) fn refused_to_follow(&mut self, retry: Time) {
        self.invalidate(retry);
        self.pointing = false;
    }
}

/// All data servers, by address.
#[derive(Debug, Default)]
pub(crate) struct Nodes(BTreeMap<SocketAddr, Node>);

impl Deref for Nodes {
    type Target = BTreeMap<SocketAddr, Node>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Nodes {
    pub(crate) fn get_mut(&mut self, address: &SocketAddr) -> Option<&mut Node> {
        self.0.get_mut(address)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut Node> {
        self.0.values_mut()
    }

    /// The addresses of the servers that match a predicate.
    pub(crate) fn select(&self, is_meant: impl Fn(&Node) -> bool) -> Vec<SocketAddr> {
        self.values()
            .filter(|node| is_meant(node))
            .map(|node| node.address)
            .collect()
    }

    /// Keeps exactly the `wanted` servers. Returns the links of those that were removed.
    pub(crate) fn sync(&mut self, now: Time, wanted: BTreeSet<SocketAddr>) -> Vec<LinkId> {
        let gone = self.0.extract_if(.., |at, _| !wanted.contains(at));
        let gone = gone.filter_map(|(_, node)| node.link.id()).collect();
        for at in wanted {
            self.0.entry(at).or_insert_with(|| Node::new(now, at));
        }
        gone
    }

    /// At the first sign of the master's exit, records which replicas were connected to it and can therefore confirm
    /// the exit. This cannot wait: a replica may report its link as down before this Duke's reconnect is refused.
    pub(crate) fn call_witnesses(&mut self, master: SocketAddr) {
        for node in self.values_mut() {
            node.testimony = if node.is_served_by(master) {
                Testimony::Awaited
            } else {
                Testimony::None
            };
        }
    }

    /// Records that the process `run_id` has exited. Returns whether it is the master's, and this is the first sign of
    /// its exit.
    pub(crate) fn note_exit(&mut self, master: SocketAddr, run_id: &str) -> bool {
        let is_it = |node: &&mut Node| !run_id.is_empty() && node.info.run_id == run_id;
        let Some(node) = self.get_mut(&master).filter(is_it) else {
            return false;
        };
        let before = node.contact;
        node.contact = before.exited();
        before == Contact::Usual
    }

    /// If the master has just been found gone, requests new `INFO` from all servers and returns `true`. Earlier replies
    /// cannot confirm the exit.
    pub(crate) fn question_witnesses(&mut self, now: Time, master: SocketAddr) -> bool {
        let master_node = self.get_mut(&master);
        if !master_node.is_some_and(|node| node.contact.ask(now)) {
            return false;
        }
        for node in self.values_mut() {
            node.invalidate(now);
            if node.testimony != Testimony::None || node.is_served_by(master) {
                node.testimony = Testimony::Awaited;
            }
        }
        true
    }

    /// Returns the former masters whose clients are due to be disconnected a second time.
    pub(crate) fn take_due_cuts(&mut self, now: Time) -> Vec<SocketAddr> {
        let connected = self.values_mut().filter(|node| node.link.up().is_some());
        let due = connected
            .filter_map(|node| node.next_cut.take_if(|at| *at <= now).map(|_| node.address));
        due.collect()
    }

    /// Records that `new` has replaced `old` as master, and resets the observations that concerned `old`. `restarted`
    /// is whether `old` had lost its role, as after a restart.
    pub(crate) fn switch(
        &mut self,
        now: Time,
        old: Option<SocketAddr>,
        new: SocketAddr,
        restarted: bool,
    ) {
        for node in self.values_mut() {
            (node.stray, node.advanced) = (None, None);
            node.vetoes.reset();
            node.arrival = Arrival::default();
            node.testimony = Testimony::None;
            node.next_info = now;
            if node.address == new {
                (node.down, node.lacks, node.next_cut) = (None, None, None);
                node.data_state = DataState::Unseen;
                node.latency.reset();
                node.link.restart_silence(now);
            } else if old == Some(node.address) {
                node.data_state = DataState::Former;
                node.lacks = restarted.then(Lack::default);
            }
        }
    }
}
