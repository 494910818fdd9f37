//! Other sentinels: one connection to each, however many masters it watches with us, and what it
//! said of each of these.

use std::{collections::BTreeSet, time::Duration};

use super::{address::Address, hello::repeat::Heard, server::Purpose};
use crate::{group::evidence::Opinion, link::Link, time::Time};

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
}

impl Peer {
    pub(crate) fn new(now: Time, id: &str, address: Address) -> Self {
        let mut link = Link::new(now);
        link.owed(now);
        Self {
            id: id.to_owned(),
            address,
            link,

            patience: Duration::ZERO,
            masters: BTreeSet::new(),
        }
    }

    /// Whether it answers as ever: one more PONG tells nothing.
    pub(crate) fn is_calm(&self, now: Time) -> bool {
        let owes = self.link.silent_since();
        self.link.refusal.is_none()
            && self.link.may_ping()
            && owes.is_none_or(|since| now.since(since) <= self.patience)
    }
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
    pub(crate) heard: Option<Heard>,
    pub(crate) next_hello: Time,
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
            believes: None,
            differs: None,
        }
    }
}
