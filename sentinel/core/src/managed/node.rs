//! What is known of the data nodes of a closed group, and how each thing that is seen of one changes that. Sends nothing.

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

/// How long a server that is down has to answer INFO before it gets commands again.
const PROBATION: Duration = Duration::from_secs(10);

/// A data node of record.
#[expect(clippy::struct_excessive_bools, reason = "each is observed by itself")]
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) address: SocketAddr,
    pub(crate) link: Link<Purpose>,
    pub(crate) info: Info,
    /// While it reads its disk, or has read a log that tells no offset: what it said before, which may be what it finds there.
    pub(crate) before_restart: Option<Box<Info>>,
    /// When INFO was last answered.
    pub(crate) informed: Option<Time>,
    /// When that answer was asked for.
    asked: Time,
    pub(crate) hearsay: Hearsay,
    next_info: Time,
    /// When its present role was first reported.
    pub(crate) role_since: Time,
    /// Since when this Duke finds it down.
    pub(crate) down: Option<Time>,
    /// Why, if it does.
    pub(crate) evidence: Evidence,
    /// What its last connections tell of its process.
    pub(crate) contact: Contact,
    /// It rejected the last connection because it is at `maxclients`.
    is_saturated: bool,
    /// It answered the last PING with `MISCONF`: it serves reads, but cannot write to its disk.
    pub(crate) is_full: bool,
    /// What speaks for it while it is silent.
    vetoes: Vetoes,
    /// How long it takes to answer, while it is master. One that was missed early stays so until it answers.
    latency: Latency,
    /// The last INFO since which it is known to have got more from its master.
    advanced: Option<Time>,
    /// What it has to say of a master that is gone.
    pub(crate) testimony: Testimony,
    /// What this Duke saw of its data set.
    pub(crate) data_state: DataState,
    pub(crate) arrival: Arrival,
    /// Since when it follows the wrong master.
    pub(crate) stray: Option<Time>,
    /// What it may lack of all that a former process of it had confirmed, until it is known to have caught up.
    pub(crate) lacks: Option<Lack>,
    /// Since when it follows the master without being in touch with it.
    pub(crate) behind: Option<Time>,
    /// The port at which it follows its master is the one for TLS.
    follows_by_tls: bool,
    /// It was told to follow the master, and has not said since whom it follows.
    pub(crate) pointing: bool,
    /// When its clients are cut off once more, because it was the master.
    next_cut: Option<Time>,
}

/// The group around a node that answers INFO.
#[derive(Clone, Copy, Debug)]
struct Context<'a> {
    now: Time,
    asked: Time,
    master: Option<SocketAddr>,
    is_master_up: bool,
    /// The run id on record for the master.
    process: &'a str,
    /// By this INFO the node is set aside for an election.
    is_aside: bool,
    /// Somebody has seen this very process with all that former ones had confirmed.
    has_caught_up: bool,
    tls: Tls,
}

/// Who uses TLS, as of a node's INFO.
#[derive(Clone, Copy, Debug)]
struct Tls {
    /// The node follows a port for it.
    by_node: bool,
    /// The group's links are encrypted.
    by_group: bool,
}

/// What follows for the group from a node's INFO.
#[derive(Clone, Copy, Debug)]
struct Update {
    process: Process,
    /// It had reported another role before.
    role_changed: bool,
    /// It was in touch with the master in this reign, so its lineage is the master's.
    tells_history: bool,
    /// It is a process that was not heard before, and may lack something: the master has to say anew how much there is.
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

    /// Whether it can be talked to and has said what it is.
    pub(crate) fn is_known(&self) -> bool {
        self.link.up().is_some() && self.informed.is_some()
    }

    /// Whether it is down, or has not said what it is since that may have changed.
    pub(crate) fn is_away(&self) -> bool {
        self.down.is_some() || !self.is_known()
    }

    /// Whether it is still to say what it is, or to be found down.
    pub(crate) fn owes_info(&self) -> bool {
        let is_asked = self.link.up().is_none() || self.link.pending().len() > 0;
        self.down.is_none() && !self.is_known() && is_asked
    }

    /// Whether it is down and has not answered INFO long after that. A former master that only refuses PING is down, too,
    /// but still has to be demoted.
    pub(crate) fn is_unresponsive(&self) -> bool {
        let has_spoken = |since| {
            self.informed
                .is_some_and(|at: Time| at.since(since) >= PROBATION)
        };
        self.down.is_some_and(|since| !has_spoken(since))
    }

    /// Whether it reads its disk, and kept no append-only file there.
    pub(crate) fn reads_snapshot(&self) -> bool {
        self.info.loads_from_disk() && !self.last_holdings().logs
    }

    /// The last INFO in which it said what it has.
    pub(crate) fn last_holdings(&self) -> &Info {
        self.before_restart.as_deref().unwrap_or(&self.info)
    }

    /// Whether it takes writes, as far as it said.
    pub(crate) fn is_master(&self) -> bool {
        self.info.role == Role::Master
    }

    /// Seconds since it last heard its master.
    pub(crate) fn unheard_seconds(&self) -> u64 {
        let up = self.info.role.is_in_touch();
        if up {
            self.info.heard_seconds
        } else {
            self.info.link_down_seconds
        }
    }

    /// Whether `master` serves it, be it with a first copy.
    pub(crate) fn is_served_by(&self, master: SocketAddr) -> bool {
        self.replicates(master) || (self.info.role.follows(master) && self.info.copying)
    }

    /// Whether it is in touch with `master`.
    pub(crate) fn replicates(&self, master: SocketAddr) -> bool {
        self.info.role.follows(master) && self.info.role.is_in_touch()
    }

    /// Whether it follows its master by the port that does not fit. One that is in touch by TLS is left alone: that it
    /// need not be encrypted any more is no reason to cut it.
    pub(crate) fn follows_wrong_port(&self, encrypts: bool) -> bool {
        let Role::Replica { link_up, .. } = self.info.role else {
            return false;
        };
        self.follows_by_tls != encrypts && (encrypts || !link_up)
    }

    /// When it is next to be attended to.
    pub(crate) fn deadline(&self, patience: Patience) -> Option<Time> {
        let silence = self.link.silence_counts(self.allowance(patience));
        let silence = self.suspected().and(silence);
        let next_info = self.link.reached().map(|_| self.next_info);
        let next_cut = self.next_cut.filter(|_| self.link.up().is_some());
        earliest([self.link.deadline(), silence, next_info, next_cut])
    }

    // --- what it says ---

    /// It is next asked for INFO then.
    pub(crate) fn refresh_at(&mut self, time: Time) {
        self.next_info = time;
    }

    /// Something has changed: its last INFO, and any that is on its way, count no more. It is asked again at once.
    fn invalidate(&mut self, now: Time) {
        self.informed = None;
        self.next_info = now;
        self.link.ignore_pending(Purpose::is_info);
    }

    /// Returns what it said before.
    fn replace_info(&mut self, info: Info) -> Info {
        let earlier = self.before_restart.take();
        let last = || earlier.unwrap_or_else(|| Box::new(self.info.clone()));
        self.before_restart = (info.loads_from_disk() || info.has_read_log()).then(last);
        std::mem::replace(&mut self.info, info)
    }

    /// Takes its answer to INFO.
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
        // It may have followed the master and been promoted since it was found astray.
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
        // A leader sets only nodes aside that have kept what they confirmed; a former master may be one of them.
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

    /// Nobody said which process became master here: the one that answers first is taken for it.
    pub(crate) fn forget_process(&mut self) {
        self.info.forget_process();
    }

    // --- whether it lives ---

    /// Its connection was lost; `stood` if we had been let in. Returns whether the node itself closed one that stood.
    pub(crate) fn link_lost(&mut self, now: Time, stood: bool, error: LinkError) -> bool {
        self.invalidate(now);
        self.pointing = false;
        // A timeout does not tell a saturated server that stalls from any other.
        self.is_saturated &= error == LinkError::TimedOut;
        self.contact = self.contact.after(stood, error);
        stood && self.contact == Contact::Ended
    }

    /// It rejected a connection because it is at `maxclients`, which is a sign of life.
    fn mark_saturated(&mut self) {
        self.is_saturated = true;
        self.link.end_silence();
        self.vetoes.reset();
    }

    /// It answered PING; returns whether that shows life. Replacing a master with a full disk would only move its clients to the
    /// next disk, so its agent requests a switchover when a replica has room.
    fn record_pong(&mut self, now: Time, reply: &Frame) -> bool {
        let error = reply.as_error();
        self.is_full = error.is_some_and(|text| text.starts_with(b"MISCONF"));
        if self.is_full {
            self.link.record_pong(now, true)
        } else {
            self.link.ponged(now, reply)
        }
    }

    /// It showed life, and is not the master. It is back with that, so that a leader waits for its INFO.
    fn replica_answered(&mut self) {
        self.latency.reset();
        self.contact = Contact::Usual;
    }

    /// Marks it down or back; `role_lost` if it is the master and has lost its role. Returns whether that is a change.
    pub(crate) fn judge(
        &mut self,
        now: Time,
        patience: Patience,
        is_master: bool,
        role_lost: bool,
    ) -> bool {
        let was_down = self.down.is_some();
        // That a process is gone is evidence only against the master, and against a node that is down already.
        let contact = Some(self.contact).filter(|_| is_master || was_down);
        let silent = self.link.is_silent(now, self.allowance(patience));
        let evidence = Evidence::of(role_lost, silent, contact.unwrap_or_default());
        // That it is gone does not replace the evidence that needs no witness, if it was found down by that.
        let was_certain = was_down && !self.evidence.may_become_silence();
        let weaker = was_certain && evidence.is_some_and(Evidence::may_become_silence);
        self.evidence = evidence.filter(|_| !weaker).unwrap_or(self.evidence);
        // A master is back only once it has answered INFO: it may be another process than before.
        let stays_down = was_down && is_master && self.informed.is_none() && !self.is_saturated;
        self.is_saturated &= evidence.is_none();
        mark(&mut self.down, now, evidence.is_some() || stays_down).is_some()
    }

    // --- what it is told ---

    /// Notes whether it follows the wrong master now.
    pub(crate) fn mark_stray(&mut self, now: Time, strays: bool) {
        self.stray = strays.then(|| self.stray.unwrap_or(now));
    }

    /// It was told to follow the master. A former master's clients are cut off once more at `second_cut`.
    pub(crate) fn pointed(&mut self, second_cut: Option<Time>) {
        self.pointing = true;
        self.stray = None;
        self.next_cut = second_cut.or(self.next_cut);
    }

    /// It refused to follow the master. It is told again after its next INFO, which is asked for at `retry`.
    pub(crate) fn refused_to_follow(&mut self, retry: Time) {
        self.invalidate(retry);
        self.pointing = false;
    }
}

/// All data nodes, by their addresses.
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

    /// The addresses of those that are meant.
    pub(crate) fn select(&self, is_meant: impl Fn(&Node) -> bool) -> Vec<SocketAddr> {
        self.values()
            .filter(|node| is_meant(node))
            .map(|node| node.address)
            .collect()
    }

    /// Keeps exactly the `wanted` ones. Returns the connections of the others.
    pub(crate) fn sync(&mut self, now: Time, wanted: BTreeSet<SocketAddr>) -> Vec<LinkId> {
        let gone = self.0.extract_if(.., |at, _| !wanted.contains(at));
        let gone = gone.filter_map(|(_, node)| node.link.id()).collect();
        for at in wanted {
            self.0.entry(at).or_insert_with(|| Node::new(now, at));
        }
        gone
    }

    /// There is a first sign of the master's end. If it died, the replicas that it served until now can tell. They are noted now,
    /// because one may report its link down before this Duke tries to reconnect and is refused.
    pub(crate) fn call_witnesses(&mut self, master: SocketAddr) {
        for node in self.values_mut() {
            node.testimony = if node.is_served_by(master) {
                Testimony::Awaited
            } else {
                Testimony::None
            };
        }
    }

    /// The process with this run id has exited. Returns whether that is the master's, and the first sign of its end.
    pub(crate) fn note_exit(&mut self, master: SocketAddr, run_id: &str) -> bool {
        let is_it = |node: &&mut Node| !run_id.is_empty() && node.info.run_id == run_id;
        let Some(node) = self.get_mut(&master).filter(is_it) else {
            return false;
        };
        let before = node.contact;
        node.contact = before.exited();
        before == Contact::Usual
    }

    /// If the master has just been found gone, has all nodes asked anew and returns true: what the witnesses said before
    /// that tells nothing.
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

    /// Those whose clients are to be cut off once more now.
    pub(crate) fn take_due_cuts(&mut self, now: Time) -> Vec<SocketAddr> {
        let connected = self.values_mut().filter(|node| node.link.up().is_some());
        let due = connected
            .filter_map(|node| node.next_cut.take_if(|at| *at <= now).map(|_| node.address));
        due.collect()
    }

    /// `new` is the master in place of `old`, which may have `restarted`. Forgets what was about the old one.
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
