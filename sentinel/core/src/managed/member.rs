//! Tracks the other Dukes of the group, the peers: their links, their latest hellos, and when each is next due for a
//! request.
//!
//! The set of peers follows the operator's [roster](crate::group::roster), and a hello from an unlisted Duke never adds
//! one. From the peers' hellos, this module determines when a new roster is committed, that is, held by a majority of
//! the previous one. It also determines whether a majority names the same master as this Duke. Repointing servers at
//! the master normally needs that majority, so that a partitioned Duke cannot undo a failover.

pub(super) mod hello;
mod recovery;

use std::{collections::BTreeMap, net::SocketAddr, ops::Deref, time::Duration};

pub(super) use self::hello::Hello;
use self::recovery::Recollection;
use crate::{
    group::{
        evidence::{Opinion, mark},
        ledger::Unsaved,
        master_agreement::{Belief, MasterAgreement, Trust},
        rival::Rival,
        roster::Roster,
    },
    id::LinkId,
    link::Link,
    managed::{Managed, durable::Durable, link::purpose::Purpose},
    time::{Time, earliest},
};

/// Another Duke of the group.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) id: String,
    pub(crate) address: SocketAddr,
    pub(crate) link: Link<Purpose>,
    /// Whether `+sentinel` has been published for it.
    pub(crate) is_announced: bool,
    /// Since when this Duke has considered it down.
    pub(crate) down: Option<Time>,
    /// Its latest finding about the master, and its latest vote.
    pub(crate) opinion: Opinion,
    pub(crate) last_hello: Option<Time>,
    next_hello: Time,
    /// Whether it has its election state. `None` until it has reported that.
    pub(crate) memory: Option<bool>,
    /// Its latest hello, even if that was rejected as implausible or outdated.
    pub(crate) hello: Option<Hello>,
    /// Its reply to this process's `DUKE RECOVER`.
    recollection: Option<Recollection>,
    next_recovery: Time,
}

impl Peer {
    fn new(now: Time, id: String, address: SocketAddr) -> Self {
        Self {
            id,
            address,
            link: Link::new(now),
            is_announced: false,
            down: None,
            opinion: Opinion::new(now),
            last_hello: None,
            next_hello: now,
            memory: None,
            hello: None,
            recollection: None,
            next_recovery: now,
        }
    }

    /// The master in its latest hello, if that has this generation and epoch.
    pub(crate) fn names(&self, configured: (u64, u64)) -> Option<SocketAddr> {
        let hello = self.hello.as_ref();
        let hello = hello.filter(|hello| hello.configured() == configured);
        hello.map(|hello| hello.master)
    }

    /// Makes all periodic requests due, for a new connection.
    pub(crate) fn connected(&mut self, now: Time) {
        (self.next_hello, self.next_recovery) = (now, now);
        self.opinion.ask_at(now);
    }

    /// Records a hello. If it names an older master than `ours`, this Duke's hello is sent immediately.
    fn record_hello(&mut self, now: Time, hello: &Hello, ours: (u64, u64)) {
        self.last_hello = Some(now);
        self.memory = Some(true);
        self.hello = Some(hello.clone());
        if hello.configured() < ours {
            self.next_hello = now;
        }
    }

    /// Records a reply to `DUKE RECOVER`. It is kept only if the peer has election state and its epochs are consistent.
    fn record_past(&mut self, memory: bool, past: Option<Recollection>) {
        self.memory = Some(memory);
        self.recollection = past.filter(|past| memory && past.config_epoch <= past.current_epoch);
    }

    /// The next deadline for this peer. `memory` is whether this Duke has election state, and `consults` whether it is
    /// asking about the master.
    pub(crate) fn deadline(
        &self,
        down_after: Duration,
        memory: bool,
        consults: bool,
    ) -> Option<Time> {
        let silence = self.link.silence_counts(down_after);
        let silence = silence.filter(|_| self.down.is_none());
        let up = self.link.reached().is_some();
        let regular = if memory {
            self.next_hello
        } else {
            self.next_recovery
        };
        let opinion = (up && consults).then(|| self.opinion.next());
        earliest([
            self.link.deadline(),
            silence,
            up.then_some(regular),
            opinion,
        ])
    }
}

/// All other Dukes, by ID.
#[derive(Debug, Default)]
pub(crate) struct Peers {
    known: BTreeMap<String, Peer>,
    /// The sequence number of the write that makes the current roster durable.
    roster_saved: u64,
}

impl Deref for Peers {
    type Target = BTreeMap<String, Peer>;

    fn deref(&self) -> &Self::Target {
        &self.known
    }
}

impl Peers {
    pub(crate) fn get_mut(&mut self, id: &str) -> Option<&mut Peer> {
        self.known.get_mut(id)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut Peer> {
        self.known.values_mut()
    }

    /// Updates the peers from the roster, in which this Duke's ID is `own`. Returns the links of those that were
    /// removed.
    pub(crate) fn sync(&mut self, now: Time, roster: &Roster, own: &str) -> Vec<LinkId> {
        let others = || roster.company().filter(|(id, _)| *id != own);
        let left = |id: &String, peer: &mut Peer| !others().any(|it| it == (id, &peer.address));
        let gone = self.known.extract_if(.., left);
        let gone = gone.filter_map(|(_, peer)| peer.link.id()).collect();
        for (id, address) in others() {
            let new = || Peer::new(now, id.clone(), *address);
            self.known.entry(id.clone()).or_insert_with(new);
        }
        gone
    }

    /// Schedules hellos that announce a new roster, which the write `saved` makes durable.
    pub(crate) fn spread_roster(&mut self, now: Time, saved: u64) {
        self.roster_saved = saved;
        self.hurry_hellos(now);
    }

    /// Makes a hello to every peer due now.
    pub(crate) fn hurry_hellos(&mut self, now: Time) {
        for peer in self.values_mut() {
            peer.next_hello = now;
        }
    }

    /// Makes the question whether the master is down due now for every peer.
    pub(crate) fn hurry_opinions(&mut self, now: Time) {
        for peer in self.values_mut() {
            peer.opinion.ask_at(now);
        }
    }

    /// The connected peers whose time, as given by `turn`, has come.
    pub(crate) fn due(&self, now: Time, turn: impl Fn(&Peer) -> Time) -> Vec<String> {
        let due = self
            .values()
            .filter(|peer| peer.link.reached().is_some() && turn(peer) <= now);
        due.map(|peer| peer.id.clone()).collect()
    }

    /// Returns the peers that are due for a hello, and reschedules them for `next`.
    fn take_hello_turns(&mut self, now: Time, next: Time) -> Vec<String> {
        self.take_turns(now, next, |peer| &mut peer.next_hello)
    }

    /// Returns the peers that are due for `DUKE RECOVER`, and reschedules them for `next`.
    fn take_recovery_turns(&mut self, now: Time, next: Time) -> Vec<String> {
        self.take_turns(now, next, |peer| &mut peer.next_recovery)
    }

    fn take_turns(
        &mut self,
        now: Time,
        next: Time,
        turn: fn(&mut Peer) -> &mut Time,
    ) -> Vec<String> {
        let mut due = Vec::new();
        for peer in self.values_mut() {
            if peer.link.reached().is_some() && *turn(peer) <= now {
                *turn(peer) = next;
                due.push(peer.id.clone());
            }
        }
        due
    }

    /// Postpones the hellos that are due until `next`.
    fn skip_hellos(&mut self, now: Time, next: Time) {
        for peer in self.values_mut().filter(|peer| peer.next_hello <= now) {
            peer.next_hello = next;
        }
    }

    /// Marks silent peers as down and responsive ones as up. Returns the event for each change.
    pub(crate) fn judge(&mut self, now: Time, down_after: Duration) -> Vec<(&'static str, String)> {
        let changes = self.values_mut().filter_map(|peer| {
            let event = mark(&mut peer.down, now, peer.link.is_silent(now, down_after))?;
            Some((event, peer.id.clone()))
        });
        changes.collect()
    }

    /// Returns the new peers that can be announced now, each only once. Every Duke that is up must hold the roster
    /// first: after `+sentinel`, a client may ask any Duke for the members, and keep that answer permanently.
    pub(crate) fn take_newcomers(&mut self, roster: &Roster) -> Vec<String> {
        let holds = |peer: &Peer| roster.is_held_by(&peer.id) && peer.last_hello.is_some();
        let mut new = Vec::new();
        if self.values().filter(|peer| peer.down.is_none()).all(holds) {
            for peer in self
                .values_mut()
                .filter(|peer| !peer.is_announced && holds(peer))
            {
                peer.is_announced = true;
                new.push(peer.id.clone());
            }
        }
        new
    }
}

/// How long a peer's hello counts as confirmation of the master.
const HELLO_LIFE: Duration = Duration::from_millis(2500);
/// How long the Duke that promoted the master may repoint servers without the other Dukes' confirmation.
const LEADERSHIP: Duration = Duration::from_secs(2);

impl Managed {
    /// Records the roster versions in another Duke's hello.
    pub(super) fn hear_roster(&mut self, hello: &Hello) {
        let ours = hello.said.name == self.settings.group && self.is_believable(hello);
        if ours && self.durable.memory {
            let hear = |state: &mut Durable| state.roster.hear(&hello.said.id, hello.roster);
            self.durable.note(hear);
            self.settle_roster();
        }
    }

    /// Checks whether the peers' reports show that this Duke's roster is committed.
    fn settle_roster(&mut self) {
        let settle = |state: &mut Durable| state.roster.settle(&state.id);
        let (settled, unsaved) = self.durable.offer(settle);
        if let Some(epoch) = settled {
            let version = self.durable.roster.version();
            tracing::info!(%version, "the member list is active");
            self.follow_roster(epoch, unsaved);
        } else {
            unsaved.settle();
        }
    }

    /// Applies a newly accepted roster. A leader may have been elected under an older one in any epoch up to `epoch`.
    pub(crate) fn take_roster(&mut self, epoch: u64, unsaved: Unsaved) {
        self.follow_roster(epoch, unsaved);
        self.settle_roster();
    }

    fn follow_roster(&mut self, epoch: u64, unsaved: Unsaved) {
        let unsaved = unsaved.and(self.durable.change(|state| state.raise_epoch(epoch)));
        self.sync_roster();
        let saved = self.persist(unsaved);
        self.peers.spread_roster(self.now, saved);
    }

    /// Whether a hello names [another master of the same epoch](crate::group::rival) that a majority supports. This
    /// Duke then adopts it.
    pub(super) fn is_outvoted(&self, hello: &Hello) -> bool {
        let epoch = hello.configured();
        let differs =
            epoch == self.durable.configured() && self.durable.master != Some(hello.master);
        let agrees = |peer: &&Peer| peer.names(epoch) == Some(hello.master) && self.is_fresh(peer);
        let rival = Rival {
            named_by: self.peers.values().filter(agrees).count(),
            majority: self.durable.roster.majority(),
            deadlock: None,
        };
        differs && rival.prevails()
    }

    /// Whether a peer is up and its latest hello is recent enough to count.
    pub(crate) fn is_fresh(&self, peer: &Peer) -> bool {
        let young = |at| self.now.since(at) <= HELLO_LIFE;
        peer.down.is_none() && peer.last_hello.is_some_and(young)
    }

    /// Whether a peer's latest hello names the same master, generation and epoch as this Duke.
    pub(crate) fn is_of_one_mind(&self, peer: &Peer) -> bool {
        let named = peer.names(self.durable.configured());
        named.is_some() && named == self.durable.master
    }

    /// A peer that names a different master for the same epoch.
    pub(crate) fn rival(&self) -> Option<&Peer> {
        let rival = |peer: &&Peer| {
            let named = peer.names(self.durable.configured());
            named.is_some() && named != self.durable.master && self.is_fresh(peer)
        };
        self.peers.values().find(rival)
    }

    /// Collects which Dukes name the same master as this one.
    pub(crate) fn master_agreement(&self) -> MasterAgreement<'_, SocketAddr> {
        let others = self.peers.values().map(|peer| Belief {
            id: &peer.id,
            agreed: peer.last_hello.filter(|_| self.is_of_one_mind(peer)),
            is_down: peer.down.is_some(),
            is_linked: peer.link.up().is_some(),
        });
        // With witnesses, replicas follow a new master only once a majority knows of it. Otherwise other Dukes could
        // point them back at the old one.
        let may_hurry = self.master_settings().witnesses == 0;
        MasterAgreement {
            now: self.now,
            id: &self.durable.id,
            others: others.collect(),
            roster: Some(&self.durable.roster),
            last_promotion: &self.last_promotion,
            durable: self.outbox.durable(),
            trust: Trust {
                hello: HELLO_LIFE,
                leader: may_hurry.then_some(LEADERSHIP),
            },
            broken: self.broken,
        }
    }
}
