//! The state of the other sentinels in standalone mode.
//!
//! A [`Peer`] is one sentinel process. It has a single connection, however many masters it monitors with this Duke. A
//! [`Witness`] holds what that sentinel has reported about one of those masters.

mod addressless;
mod permission;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Deref,
    time::Duration,
};

use duke_resp::Bytes;

use super::{
    Standalone, address::Address, hello::duplicate::Moves, link::purpose::Purpose, timer::Sleeper,
};
use crate::{
    group::{
        evidence::{Opinion, mark},
        hello::is_same_but_for_epoch,
    },
    link::Link,
    time::Time,
};

/// Another sentinel, and the connection to it.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) id: String,
    pub(crate) address: Address,
    pub(crate) link: Link<Purpose>,

    /// The shortest down-after among its masters.
    pub(crate) patience: Duration,
    /// The masters that it monitors together with this Duke.
    pub(crate) masters: BTreeSet<String>,
    /// Its ACL does not let this Duke request votes.
    pub(crate) denies_votes: bool,
    /// When to check that permission again.
    next_check: Time,
    moves: Moves,
}

impl Peer {
    fn new(now: Time, id: &str, address: Address) -> Self {
        let mut link = Link::new(now);
        link.owed(now);
        Self {
            id: id.to_owned(),
            address,
            link,

            patience: Duration::ZERO,
            masters: BTreeSet::new(),
            denies_votes: false,
            next_check: now,
            moves: Moves::default(),
        }
    }

    /// Whether the sentinel has been responding normally, so that another PONG changes nothing.
    pub(crate) fn is_calm(&self, now: Time) -> bool {
        let owes = self.link.silent_since();
        self.link.refusal.is_none()
            && self.link.may_ping()
            && owes.is_none_or(|since| now.since(since) <= self.patience)
    }

    /// Records a new address that the sentinel has announced.
    pub(crate) fn relocate(&mut self, now: Time, address: Address) {
        let from = std::mem::replace(&mut self.address, address);
        self.moves.record(now, &self.id, from, &self.address);
    }

    /// Schedules the next permission check.
    fn check_at(&mut self, time: Time) {
        self.next_check = time;
    }

    /// Records whether it denies vote requests. Returns whether it has just begun to.
    fn record_denial(&mut self, denies: bool) -> bool {
        !std::mem::replace(&mut self.denies_votes, denies) && denies
    }

    /// Sets the shortest down-after among its masters.
    pub(crate) fn tolerate(&mut self, silence: Duration) {
        self.patience = silence;
    }
}

/// All other sentinels, by the numbers of their connections.
#[derive(Debug, Default)]
pub(crate) struct Peers(BTreeMap<u64, Peer>);

impl Deref for Peers {
    type Target = BTreeMap<u64, Peer>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Peers {
    pub(crate) fn get_mut(&mut self, number: u64) -> Option<&mut Peer> {
        self.0.get_mut(&number)
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&u64, &mut Peer)> {
        self.0.iter_mut()
    }
}

impl Standalone {
    /// Records that the sentinel `id` monitors `master`. Returns the number of its connection, which all its masters
    /// share.
    pub(super) fn join_peer(&mut self, master: &str, id: &str, address: &Address) -> u64 {
        let known = self.peers.iter().find(|(_, peer)| peer.id == id);
        let number = known.map_or_else(|| self.links.number(), |(number, _)| *number);
        let peer = self.peers.0.entry(number).or_insert_with(|| {
            self.run_queue.wake_peer(number);
            Peer::new(self.now, id, address.clone())
        });
        peer.masters.insert(master.to_owned());
        number
    }

    /// Removes `master` from a sentinel, and drops the sentinel if that was its last.
    pub(super) fn leave_peer(&mut self, master: &str, number: u64) {
        let unused = self.peers.get_mut(number).is_some_and(|peer| {
            peer.masters.remove(master);
            peer.masters.is_empty()
        });
        if unused {
            self.drop_peer(number);
        }
    }

    /// Drops a sentinel and closes its connection.
    pub(super) fn drop_peer(&mut self, number: u64) {
        if let Some(peer) = self.peers.0.remove(&number) {
            self.timers.set(Sleeper::Peer(number), None);
            if let Some(link) = peer.link.id() {
                self.disconnect(link);
            }
        }
    }
}

/// A hello that agreed with this Duke, and this Duke's state at the time.
#[derive(Debug)]
struct Heard {
    text: Bytes,
    /// The sender's address.
    at: Address,
    /// The master's address. `config_epoch` is the epoch of its promotion.
    master: Address,
    config_epoch: u64,
}

/// Another sentinel's view of one master.
#[derive(Debug)]
pub(crate) struct Witness {
    /// The number of its connection.
    pub(crate) peer: u64,
    pub(crate) down: Option<Time>,
    /// Whether it considers the master down, and its vote.
    pub(crate) opinion: Opinion,
    pub(crate) last_hello: Time,
    /// Its last hello, if a repeat of that needs no parsing.
    heard: Option<Heard>,
    pub(crate) next_hello: Time,
    /// The current epoch in its last parsed hello, even if that was rejected as implausible.
    pub(crate) current_epoch: u64,
    /// The configuration epoch in its last hello, if that named our master.
    pub(crate) believes: Option<u64>,
    /// The configuration epoch and the master in its last hello, if that named another master.
    pub(crate) differs: Option<(u64, Address)>,
}

impl Witness {
    pub(crate) fn new(now: Time, peer: u64) -> Self {
        Self {
            peer,
            down: None,
            opinion: Opinion::new(now),
            last_hello: now,
            heard: None,
            next_hello: now,
            current_epoch: 0,
            believes: None,
            differs: None,
        }
    }

    /// Updates whether the sentinel is down. Returns the event if that has changed.
    pub(crate) fn judge(&mut self, now: Time, is_silent: bool) -> Option<&'static str> {
        mark(&mut self.down, now, is_silent)
    }

    /// Schedules the next hello to it.
    pub(crate) fn hello_at(&mut self, time: Time) {
        self.next_hello = time;
    }

    /// Records the current epoch from its hello.
    pub(crate) fn record_epoch(&mut self, epoch: u64) {
        self.current_epoch = epoch;
    }

    /// Records a hello that names a master of `config_epoch`: ours, or an `other` one.
    pub(crate) fn record_hello(&mut self, now: Time, config_epoch: u64, other: Option<Address>) {
        self.last_hello = now;
        self.believes = other.is_none().then_some(config_epoch);
        self.differs = other.map(|address| (config_epoch, address));
    }

    /// Caches its last hello, sent from `at`, if that agreed with our `master` and `config_epoch`.
    pub(crate) fn cache_hello(
        &mut self,
        text: &[u8],
        at: &Address,
        master: &Address,
        config_epoch: u64,
    ) {
        self.heard = (self.believes == Some(config_epoch)).then(|| Heard {
            text: Bytes::copy_from_slice(text),
            at: at.clone(),
            master: master.clone(),
            config_epoch,
        });
    }

    /// Whether `text` equals the cached hello apart from the current epoch, and our own state is unchanged.
    pub(crate) fn is_cached(
        &self,
        text: &[u8],
        at: &Address,
        master: &Address,
        config_epoch: u64,
    ) -> bool {
        self.heard.as_ref().is_some_and(|it| {
            is_same_but_for_epoch(&it.text, text)
                && it.config_epoch == config_epoch
                && it.master == *master
                && it.at == *at
        })
    }

    /// Records a repeat of its last hello.
    pub(crate) fn repeated(&mut self, now: Time) {
        self.last_hello = now;
    }

    /// Forgets its reports, because the master has changed.
    pub(crate) fn switch(&mut self) {
        self.opinion.forget();
        (self.believes, self.differs, self.heard) = (None, None, None);
    }
}
