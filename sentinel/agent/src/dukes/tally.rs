//! Counts the Dukes' replies in one round of queries, and detects when a majority reports the same master. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::Instant;

use super::opinion::{Opinion, Replicas};

/// What a majority of the Dukes agrees on.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Consent {
    /// The master's address.
    pub(crate) master: SocketAddr,
    /// The replicas that must follow a master that cannot reach the Dukes. `None` if the group does not fence its master.
    pub(crate) replicas: Option<Replicas>,
    /// The time from the majority's first reply to its last. The first Duke may have become unreachable since.
    pub(crate) spread: Duration,
}

/// The latest reply of each Duke.
#[derive(Debug)]
pub(super) struct Tally {
    /// The number of Dukes: those queried, or the largest membership that any of them reports, because the group may have grown.
    size: usize,
    /// The replies, by the `HOST:PORT` that was queried.
    heard: BTreeMap<String, (Instant, Opinion)>,
}

impl Tally {
    /// Starts a round in which `size` Dukes are queried.
    pub(super) const fn new(size: usize) -> Self {
        Self {
            size,
            heard: BTreeMap::new(),
        }
    }

    /// Records the reply of the Duke at this address. Returns the agreement if the reply completes a majority.
    pub(super) fn hear(&mut self, duke: String, opinion: Opinion, now: Instant) -> Option<Consent> {
        self.size = self.size.max(opinion.others.len() + 1);
        // Address lists can be stale, so one Duke may reply at two addresses. Count it once.
        self.heard
            .retain(|_, (_, it)| it.speaker != opinion.speaker);
        let master = opinion.master;
        self.heard.insert(duke, (now, opinion));
        let party = self.heard.values().filter(|(_, it)| it.master == master);
        if party.clone().count() <= self.size / 2 {
            return None;
        }
        // A Duke that was just replaced may not know the replicas yet.
        let told = party.clone().filter_map(|(_, it)| it.replicas.clone());
        Some(Consent {
            master: master?,
            replicas: told.reduce(Replicas::and),
            spread: now.duration_since(party.map(|(at, _)| *at).min()?),
        })
    }

    /// Whether a majority has replied, whether or not it agrees.
    pub(super) fn is_quorate(&self) -> bool {
        self.heard.len() > self.size / 2
    }

    /// The addresses that have replied.
    pub(super) fn speakers(&self) -> impl Iterator<Item = String> {
        self.heard.keys().cloned()
    }

    /// All Dukes that any reply lists.
    pub(super) fn dukes(&self) -> BTreeSet<SocketAddr> {
        let lists = self.heard.values().map(|(_, opinion)| &opinion.others);
        lists.flatten().copied().collect()
    }
}
