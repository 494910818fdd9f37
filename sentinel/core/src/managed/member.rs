//! The other Dukes: what is known of each, which of them belong to the group, and whether they agree with this one.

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
    /// Whether clients were told that it has come.
    pub(crate) is_announced: bool,
    /// Since when this Duke finds it down.
    pub(crate) down: Option<Time>,
    /// What it said of the master.
    pub(crate) opinion: Opinion,
    pub(crate) last_hello: Option<Time>,
    next_hello: Time,
    /// Whether it remembers the group's past, once it has said so.
    pub(crate) memory: Option<bool>,
    /// Its last hello, believed or not.
    pub(crate) hello: Option<Hello>,
    /// What it answered to this recovery's nonce.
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

    /// The master that it names, if that is of this generation and epoch.
    pub(crate) fn names(&self, configured: (u64, u64)) -> Option<SocketAddr> {
        let hello = self.hello.as_ref();
        let hello = hello.filter(|hello| hello.configured() == configured);
        hello.map(|hello| hello.master)
    }

    /// A new connection stands: whatever is said or asked regularly is due at once.
    pub(crate) fn connected(&mut self, now: Time) {
        (self.next_hello, self.next_recovery) = (now, now);
        self.opinion.ask_at(now);
    }

    /// It said hello. If it names a master older than `ours`, it is sent our hello at once.
    fn record_hello(&mut self, now: Time, hello: &Hello, ours: (u64, u64)) {
        self.last_hello = Some(now);
        self.memory = Some(true);
        self.hello = Some(hello.clone());
        if hello.configured() < ours {
            self.next_hello = now;
        }
    }

    /// It answered `DUKE RECOVER`. Only a Duke with memory and with consistent epochs is believed.
    fn record_past(&mut self, memory: bool, past: Option<Recollection>) {
        self.memory = Some(memory);
        self.recollection = past.filter(|past| memory && past.config_epoch <= past.current_epoch);
    }

    /// When it is next to be attended to, by a Duke that has `memory` or not, and `consults` the others or not.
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

/// All other Dukes, by their names.
#[derive(Debug, Default)]
pub(crate) struct Peers {
    known: BTreeMap<String, Peer>,
    /// The sequence with which the roster that names them is durable.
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

    /// Follows the roster, in which this Duke is `own`. Returns the connections of those that left it.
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

    /// A new roster is durable with this sequence: everybody is told of it at once.
    pub(crate) fn spread_roster(&mut self, now: Time, saved: u64) {
        self.roster_saved = saved;
        self.hurry_hellos(now);
    }

    /// The next hello goes to everybody at once.
    pub(crate) fn hurry_hellos(&mut self, now: Time) {
        for peer in self.values_mut() {
            peer.next_hello = now;
        }
    }

    /// Everybody is asked for its opinion of the master at once.
    pub(crate) fn hurry_opinions(&mut self, now: Time) {
        for peer in self.values_mut() {
            peer.opinion.ask_at(now);
        }
    }

    /// Those that can be asked, and whose `turn` has come.
    pub(crate) fn due(&self, now: Time, turn: impl Fn(&Peer) -> Time) -> Vec<String> {
        let due = self
            .values()
            .filter(|peer| peer.link.reached().is_some() && turn(peer) <= now);
        due.map(|peer| peer.id.clone()).collect()
    }

    /// Those that are to be sent a hello now; their next one is due at `next`.
    fn take_hello_turns(&mut self, now: Time, next: Time) -> Vec<String> {
        self.take_turns(now, next, |peer| &mut peer.next_hello)
    }

    /// Those that are to be asked for the group's past now; they are asked again at `next`.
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

    /// There is nothing to say yet: hellos that are due are left out until `next`.
    fn skip_hellos(&mut self, now: Time, next: Time) {
        for peer in self.values_mut().filter(|peer| peer.next_hello <= now) {
            peer.next_hello = next;
        }
    }

    /// Marks who is down by silence and who is back. Returns the event for each change.
    pub(crate) fn judge(&mut self, now: Time, down_after: Duration) -> Vec<(&'static str, String)> {
        let changes = self.values_mut().filter_map(|peer| {
            let event = mark(&mut peer.down, now, peer.link.is_silent(now, down_after))?;
            Some((event, peer.id.clone()))
        });
        changes.collect()
    }

    /// The newcomers that clients may be told of now, each of them once. Every Duke in reach must hold the roster first: a
    /// client that hears of a newcomer asks any Duke who there is, and may go by that answer for good.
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

/// How old a hello may be that confirms what we believe.
const HELLO_LIFE: Duration = Duration::from_millis(2500);
/// How long the Duke that promoted the master may give orders without the others' confirmation.
const LEADERSHIP: Duration = Duration::from_secs(2);

impl Managed {
    /// Another Duke says which lists it holds.
    pub(super) fn hear_roster(&mut self, hello: &Hello) {
        let ours = hello.said.name == self.settings.group && self.is_believable(hello);
        if ours && self.durable.memory {
            let hear = |state: &mut Durable| state.roster.hear(&hello.said.id, hello.roster);
            self.durable.note(hear);
            self.settle_roster();
        }
    }

    /// Finds out whether this Duke's list of Dukes is in force.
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

    /// Another list of Dukes was taken: by an older one somebody may have been elected in any epoch up to this.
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

    /// Whether a hello names a [rival](crate::group::rival) that this Duke is to go by.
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

    /// Whether another Duke's hello is young enough to confirm what we believe.
    pub(crate) fn is_fresh(&self, peer: &Peer) -> bool {
        let young = |at| self.now.since(at) <= HELLO_LIFE;
        peer.down.is_none() && peer.last_hello.is_some_and(young)
    }

    /// Whether another Duke believes in the same master of the same epoch, by its last hello.
    pub(crate) fn is_of_one_mind(&self, peer: &Peer) -> bool {
        let named = peer.names(self.durable.configured());
        named.is_some() && named == self.durable.master
    }

    /// A Duke that names another master of the same epoch.
    pub(crate) fn rival(&self) -> Option<&Peer> {
        let rival = |peer: &&Peer| {
            let named = peer.names(self.durable.configured());
            named.is_some() && named != self.durable.master && self.is_fresh(peer)
        };
        self.peers.values().find(rival)
    }

    /// What all Dukes say of this one's master.
    pub(crate) fn master_agreement(&self) -> MasterAgreement<'_, SocketAddr> {
        let others = self.peers.values().map(|peer| Belief {
            id: &peer.id,
            agreed: peer.last_hello.filter(|_| self.is_of_one_mind(peer)),
            is_down: peer.down.is_some(),
            is_linked: peer.link.up().is_some(),
        });
        // Where replicas confirm writes they follow a new master only when a majority knows of it: others could take them back.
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
