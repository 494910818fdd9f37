//! What the Dukes have said in one round of questions, and whether a majority of them agrees: pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::Instant;

use super::opinion::{Opinion, Replicas};

/// What a majority of the Dukes agrees on.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Consent {
    /// Who is master.
    pub(crate) master: SocketAddr,
    /// Who has to follow one that takes writes without them; nothing where nothing is bounded.
    pub(crate) replicas: Option<Replicas>,
    /// How long before the last of them the first one was heard, which may have been cut off since.
    pub(crate) spread: Duration,
}

/// The last word of each Duke.
#[derive(Debug)]
pub(super) struct Tally {
    /// Of how many it takes a majority: of all who are asked, and of all whom any one of them knows. The group may have grown.
    size: usize,
    /// By the `HOST:PORT` at which they were asked.
    heard: BTreeMap<String, (Instant, Opinion)>,
}

impl Tally {
    /// Of so many who are asked.
    pub(super) const fn new(size: usize) -> Self {
        Self {
            size,
            heard: BTreeMap::new(),
        }
    }

    /// Takes in what the Duke at this address says `now`; returns what a majority agrees on with that.
    pub(super) fn hear(&mut self, duke: String, opinion: Opinion, now: Instant) -> Option<Consent> {
        self.size = self.size.max(opinion.others.len() + 1);
        // Lists lag behind: a Duke may answer at an address that is still another one's there.
        self.heard
            .retain(|_, (_, it)| it.speaker != opinion.speaker);
        let master = opinion.master;
        self.heard.insert(duke, (now, opinion));
        let party = self.heard.values().filter(|(_, it)| it.master == master);
        if party.clone().count() <= self.size / 2 {
            return None;
        }
        // A Duke that was replaced just now may not have been told of the replicas.
        let told = party.clone().filter_map(|(_, it)| it.replicas.clone());
        Some(Consent {
            master: master?,
            replicas: told.reduce(Replicas::and),
            spread: now.duration_since(party.map(|(at, _)| *at).min()?),
        })
    }

    /// Whether enough have spoken to be a majority.
    pub(super) fn is_quorate(&self) -> bool {
        self.heard.len() > self.size / 2
    }

    /// Where those were asked who have spoken.
    pub(super) fn speakers(&self) -> impl Iterator<Item = String> {
        self.heard.keys().cloned()
    }

    /// All Dukes that any of them knows.
    pub(super) fn dukes(&self) -> BTreeSet<SocketAddr> {
        let lists = self.heard.values().map(|(_, opinion)| &opinion.others);
        lists.flatten().copied().collect()
    }
}
