//! Decides which of the replies that the gate holds may be sent to their clients. A state machine without I/O.
//!
//! A reply carries the [`Ticket`] of the first `INFO` request that the gate sends to its own server after reading the reply. That
//! request's answer is the reply's position: the server had executed nothing beyond it. A reply is released when enough other
//! servers of the group have reported that position. They need not still have it: an election does not count a server that lost its
//! data until it has caught up. A server that has not been master in the session needs no such confirmation.
//!
//! A ledger covers one session: the time for which the server's data only grew. After a restart, a full sync or anything that
//! could hide one, a position says nothing about earlier replies, so their connections close without them.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;

use tokio::time::Instant;

use super::sample::{Id, Sample};

/// The number of an `INFO` request to the local server. Numbers start at 1.
pub(super) type Ticket = u64;

/// Beyond this many unconfirmed positions, a new one replaces the last.
const PENDING_MAX: usize = 1024;

/// The Dukes' authorisation to release replies: what a majority reported while it named this server master.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Authorisation {
    /// The server's replication ID before the Dukes were asked. The confirmation count may have risen since an earlier term.
    pub(super) term: Id,
    /// The other servers that an election would count.
    pub(super) members: BTreeSet<IpAddr>,
    pub(super) confirmations: usize,
}

#[derive(Clone, Copy, Debug)]
struct Pending {
    ticket: Ticket,
    offset: u64,
    /// When the first of its replies was read.
    since: Instant,
}

#[derive(Debug)]
pub(super) struct Ledger {
    /// The latest sample of the local server. Pending offsets are under its replication ID.
    last: Sample,
    /// The replication ID under which the server was last master in this session.
    term: Option<Id>,
    pending: VecDeque<Pending>,
    /// The highest offset under the current replication ID that enough members have reported.
    confirmed: Option<u64>,
    peers: BTreeMap<IpAddr, Sample>,
}

impl Ledger {
    /// Begins a session.
    pub(super) fn new(first: Sample) -> Self {
        Self {
            last: first,
            term: first.is_master.then_some(first.id),
            pending: VecDeque::new(),
            confirmed: None,
            peers: BTreeMap::new(),
        }
    }

    /// Whether the server provably still has everything that it executed in this session.
    ///
    /// Dukes disconnect all clients when they demote a server, so it cannot become master and be demoted unnoticed on the
    /// `same_link`.
    pub(super) fn is_continued_by(&self, next: &Sample, same_link: bool) -> bool {
        let last = &self.last;
        let has_all = next.reach(&last.id) >= Some(last.offset);
        if next.run_id != last.run_id {
            false
        } else if self.term.is_none() {
            // A replica with a new ID may have been master under that ID.
            same_link && has_all && (next.id == last.id || next.is_master)
        } else {
            // A master takes a new ID when its first replica attaches.
            let was_alone = last.is_master && !last.has_backlog;
            has_all || (same_link && was_alone && next.is_master)
        }
    }

    /// Takes a sample that [continues](Self::is_continued_by) the session. `replies` has the ticket of its request, and when the
    /// first reply with that ticket was read, if there was one.
    pub(super) fn observe(&mut self, sample: Sample, replies: Option<(Ticket, Instant)>) {
        if sample.id != self.last.id {
            self.confirmed = None;
            for pending in &mut self.pending {
                pending.offset = sample.offset;
            }
        }
        self.last = sample;
        if sample.is_master {
            self.term = Some(sample.id);
        }
        let Some((ticket, since)) = replies else {
            return;
        };
        let (offset, is_full) = (sample.offset, self.pending.len() >= PENDING_MAX);
        match self.pending.back_mut() {
            Some(last) if last.offset == offset || is_full => {
                (last.ticket, last.offset) = (ticket, offset);
            }
            Some(_) | None => self.pending.push_back(Pending {
                ticket,
                offset,
                since,
            }),
        }
    }

    /// Takes a sample of another server. Returns whether it differs from the one before.
    pub(super) fn hear(&mut self, host: IpAddr, sample: Sample) -> bool {
        self.peers.insert(host, sample) != Some(sample)
    }

    /// Releases what is confirmed. Returns the highest ticket among it, and when its oldest reply was read.
    pub(super) fn release(
        &mut self,
        authorisation: Option<&Authorisation>,
    ) -> Option<(Ticket, Instant)> {
        let since = self.pending.front()?.since;
        let confirmed = match self.term {
            None => u64::MAX,
            Some(term) => {
                let authorisation = authorisation.filter(|it| it.term == term);
                self.confirmed = self
                    .confirmed
                    .max(authorisation.and_then(|it| self.count(it)));
                self.confirmed?
            }
        };
        let count = self.pending.partition_point(|it| it.offset <= confirmed);
        Some((self.pending.drain(..count).next_back()?.ticket, since))
    }

    /// The highest offset that enough members have.
    fn count(&mut self, authorisation: &Authorisation) -> Option<u64> {
        self.peers
            .retain(|host, _| authorisation.members.contains(host));
        let reaches = self.peers.values().filter_map(|peer| {
            let reach = self.reach_of(peer)?;
            Some((peer.run_id, reach))
        });
        // One process may answer at two addresses.
        let by_process: BTreeMap<Id, u64> = reaches.collect();
        let mut offsets: Vec<u64> = by_process.into_values().collect();
        offsets.sort_unstable();
        let needed = authorisation.confirmations.max(1);
        offsets.into_iter().nth_back(needed - 1)
    }

    fn reach_of(&self, peer: &Sample) -> Option<u64> {
        let counts = self.last.has_backlog && !peer.is_syncing && peer.run_id != self.last.run_id;
        peer.reach(&self.last.id).filter(|_| counts)
    }

    /// Whether a newer sample of this server could release something.
    pub(super) fn awaits(&self, host: IpAddr) -> bool {
        let reach = self.peers.get(&host).and_then(|peer| self.reach_of(peer));
        self.pending
            .back()
            .is_some_and(|it| reach < Some(it.offset))
    }

    /// Whether enough other members have reported at least as much as this one, so that its last answer was not needed.
    pub(super) fn is_outrun(&self, host: IpAddr, authorisation: &Authorisation) -> bool {
        let Some(reach) = self.peers.get(&host).and_then(|it| self.reach_of(it)) else {
            return false;
        };
        let others = self.peers.iter().filter(|(other, _)| **other != host);
        let ahead = others.filter(|(_, peer)| self.reach_of(peer) >= Some(reach));
        ahead.count() >= authorisation.confirmations.max(1)
    }

    /// When the oldest unconfirmed reply was read. It counts even if its client has given up.
    pub(super) fn waiting_since(&self) -> Option<Instant> {
        Some(self.pending.front()?.since)
    }

    pub(super) const fn last(&self) -> &Sample {
        &self.last
    }

    /// Whether the server was master in this session, and no longer is.
    pub(super) const fn is_demoted(&self) -> bool {
        self.term.is_some() && !self.last.is_master
    }
}
