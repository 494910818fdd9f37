//! Other sentinels: one connection to each, however many masters it watches with us, and what it
//! said of each of these.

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

/// Another sentinel as a process with one connection.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) id: String,
    pub(crate) address: Address,
    pub(crate) link: Link<Purpose>,

    /// How long it may be silent until the first of its masters finds it down.
    pub(crate) patience: Duration,
    /// The masters it watches with us.
    pub(crate) masters: BTreeSet<String>,
    /// Its ACL does not let this Duke request votes.
    pub(crate) denies_votes: bool,
    /// When that is checked again.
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

    /// Whether it answers as ever: one more PONG tells nothing.
    pub(crate) fn is_calm(&self, now: Time) -> bool {
        let owes = self.link.silent_since();
        self.link.refusal.is_none()
            && self.link.may_ping()
            && owes.is_none_or(|since| now.since(since) <= self.patience)
    }

    /// It announced another address.
    pub(crate) fn relocate(&mut self, now: Time, address: Address) {
        let from = std::mem::replace(&mut self.address, address);
        self.moves.record(now, &self.id, from, &self.address);
    }

    /// Its permissions are checked again then.
    fn check_at(&mut self, time: Time) {
        self.next_check = time;
    }

    /// Notes whether it denies vote requests. Returns whether it has just begun to.
    fn record_denial(&mut self, denies: bool) -> bool {
        !std::mem::replace(&mut self.denies_votes, denies) && denies
    }

    /// The shortest down-after of its masters is this one.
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
    /// The sentinel `id` watches `master` with us. Returns the number of its connection, which all its masters share.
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

    /// The sentinel is not known for `master` any more.
    pub(super) fn leave_peer(&mut self, master: &str, number: u64) {
        let unused = self.peers.get_mut(number).is_some_and(|peer| {
            peer.masters.remove(master);
            peer.masters.is_empty()
        });
        if unused {
            self.drop_peer(number);
        }
    }

    /// The sentinel is not known for any master any more.
    pub(super) fn drop_peer(&mut self, number: u64) {
        if let Some(peer) = self.peers.0.remove(&number) {
            self.timers.set(Sleeper::Peer(number), None);
            if let Some(link) = peer.link.id() {
                self.disconnect(link);
            }
        }
    }
}

/// A hello after which both sentinels agreed, with what this Duke believed then.
#[derive(Debug)]
struct Heard {
    text: Bytes,
    /// Where its sentinel was.
    at: Address,
    /// Where the master was, and in which epoch it was made.
    master: Address,
    config_epoch: u64,
}

/// What another sentinel thinks of one master.
#[derive(Debug)]
pub(crate) struct Witness {
    /// Its connection.
    pub(crate) peer: u64,
    pub(crate) down: Option<Time>,
    /// What it said of the master.
    pub(crate) opinion: Opinion,
    pub(crate) last_hello: Time,
    /// Its last hello, if it may be said again without being read.
    heard: Option<Heard>,
    pub(crate) next_hello: Time,
    /// The current epoch in its last hello that was read, believed or not.
    pub(crate) current_epoch: u64,
    /// The config epoch it believes in, by its last hello, if it named the same master as we do.
    pub(crate) believes: Option<u64>,
    /// The config epoch and the master it named in its last hello, if that is another one than ours.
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

    /// Marks it down or back. Returns the event if that is a change.
    pub(crate) fn judge(&mut self, now: Time, is_silent: bool) -> Option<&'static str> {
        mark(&mut self.down, now, is_silent)
    }

    /// The next hello is sent to it then.
    pub(crate) fn hello_at(&mut self, time: Time) {
        self.next_hello = time;
    }

    /// It said hello in this epoch.
    pub(crate) fn record_epoch(&mut self, epoch: u64) {
        self.current_epoch = epoch;
    }

    /// It said hello, and named a master of this epoch: ours, or an `other` one.
    pub(crate) fn record_hello(&mut self, now: Time, config_epoch: u64, other: Option<Address>) {
        self.last_hello = now;
        self.believes = other.is_none().then_some(config_epoch);
        self.differs = other.map(|address| (config_epoch, address));
    }

    /// Keeps the text of its last hello, said from `at`, if that agreed with our `master` of this epoch.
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

    /// Whether this is the hello that was kept, whatever its current epoch, and nothing has changed since.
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

    /// It repeated its last hello.
    pub(crate) fn repeated(&mut self, now: Time) {
        self.last_hello = now;
    }

    /// The master is another one: what it said of the one before tells nothing.
    pub(crate) fn switch(&mut self) {
        self.opinion.forget();
        (self.believes, self.differs, self.heard) = (None, None, None);
    }
}
