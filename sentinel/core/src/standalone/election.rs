//! Elections in standalone mode, which use Redis Sentinel's protocol so that both can share a group.
//!
//! The rules are in [`crate::group::leadership`]. This module supplies their timeouts and voters, persists epochs and
//! votes, and publishes the events. A leader needs the votes of a majority of all known sentinels, and of at least the
//! quorum. A plain `SENTINEL FAILOVER` starts a new epoch without an election.

use std::time::Duration;

use super::{Standalone, master::Master};
use crate::{
    group::{
        ballot::{Electorate, Voter, epoch::Horizon},
        leadership::{Leadership, Pace, Prospect, Turn, VoteRequest},
        ledger::Unsaved,
        master_change::{Cause, SELECTION_PATIENCE},
    },
    mutation::Mutant,
    time::Time,
};

/// How long a candidate waits for votes in the first election of an outage. A Redis Sentinel writes its file twice
/// before it replies.
const ELECTION_PATIENCE: Duration = Duration::from_secs(1);
/// How far ahead of ours an epoch from a single sentinel may be. Redis Sentinels increment one epoch for all their
/// masters, for years.
const EPOCH_STEP: u64 = 1 << 32;

impl Standalone {
    pub(super) fn leadership<'a>(&'a mut self, master: &'a mut Master) -> Leadership<'a, u64> {
        let (stock, timeout) = (self.periods.election, master.settings.failover_timeout);
        Leadership {
            now: self.now,
            // Not the current epoch, which all masters share.
            latest_epoch: master.term.leader_epoch,
            pace: Pace {
                election: ELECTION_PATIENCE,
                coordination: stock,
                election_max: stock.min(timeout),
                selection_max: SELECTION_PATIENCE,
                voter: stock.min(timeout.saturating_mul(2)),
                voter_jitter_ms: 1_000,
                retry_max_ms: 4_950,
            },
            ballot: &mut master.ballot,
            master_change: &mut master.master_change,
            last_promotion: &mut master.last_promotion,
            rng: &mut self.rng,
            broken: self.broken,
        }
    }

    pub(super) fn election_deadline(master: &Master) -> Option<Time> {
        let waits = master.agreement.is_reached() && !master.master_change.is_on();
        master.ballot.due().filter(|_| waits)
    }

    /// Stands for election when the master is down and it is this Duke's turn.
    pub(super) fn elect(&mut self, master: &mut Master) {
        let is_needed = master.agreement.is_reached();
        if !self.leadership(master).is_called(is_needed, true) {
            return;
        }
        if self.outbox.is_failing() {
            // Try another write, in case the disk has recovered.
            self.save();
        }
        let group = self.group_view(master, Cause::Outage);
        let prospect = Prospect::of(&group, master.server.down, false);
        match self.leadership(master).take_turn(prospect) {
            Turn::Wait => {}
            Turn::Stand => self.stand(master, Cause::Outage),
            Turn::Hindered(obstacle) => self.master_event(master, obstacle),
        }
    }

    /// Whether this Duke is connected and logged in to another sentinel.
    pub(super) fn is_reached(&self, peer: u64) -> bool {
        let peer = self.peers.get(&peer);
        peer.is_some_and(|peer| peer.link.up().is_some())
    }

    /// Starts a new epoch for a failover. This Duke votes for itself, so that no other candidate gets its vote in that
    /// epoch.
    pub(super) fn next_epoch(&mut self, master: &mut Master) -> (u64, Unsaved) {
        let highest = *self.current_epoch;
        let epoch = self.leadership(master).next_epoch(highest);
        let begun = self.current_epoch.change(|current| *current = epoch);
        let id = &self.settings.sentinel.id;
        let voted = master.term.change(|term| term.vote(epoch, id));
        self.event(Some(master), "+new-epoch", &epoch.to_string());
        self.master_event(master, "+try-failover");
        (epoch, begun.and(voted))
    }

    /// Starts an election in a new epoch. The vote requests are sent while this Duke's own vote is being written.
    pub(super) fn stand(&mut self, master: &mut Master, cause: Cause) {
        let (epoch, unsaved) = self.next_epoch(master);
        let vote = format!("{} {epoch}", self.settings.sentinel.id);
        self.event(Some(master), "+vote-for-leader", &vote);
        for peer in master
            .sentinels
            .values()
            .map(|witness| witness.peer)
            .collect::<Vec<_>>()
        {
            self.ask_opinion(master, peer, Some(epoch));
        }
        let own = self.persist(unsaved);
        self.leadership(master).stand(cause, epoch, own);
        self.run_queue.wake_master(&master.name);
    }

    /// The known sentinels that elect a leader for this master.
    pub(super) fn electorate<'a>(&'a self, master: &'a Master) -> Electorate<'a> {
        let needed = if self.broken.is(Mutant::LeadWithoutMajority) {
            1
        } else {
            master.majority().max(master.quorum())
        };
        let others = master.sentinels.iter().map(|(id, witness)| Voter {
            id,
            opinion: &witness.opinion,
            is_reached: witness.down.is_none() && self.is_reached(witness.peer),
        });
        Electorate {
            id: &self.settings.sentinel.id,
            needed,
            others: others.collect(),
        }
    }

    /// Adopts a higher epoch from a sentinel of this master. Returns false if it is implausibly high.
    pub(super) fn hear_epoch(&mut self, master: &Master, epoch: u64) -> bool {
        let current = *self.current_epoch;
        let horizon = Horizon {
            known: current,
            step: EPOCH_STEP,
            majority: master.majority(),
            broken: self.broken,
        };
        let up = master.sentinels.values().filter(|it| it.down.is_none());
        if epoch > current && !horizon.includes(epoch, up.map(|it| it.current_epoch)) {
            tracing::warn!(epoch, current, "ignored an implausibly high epoch");
            return false;
        }
        if epoch > current {
            let unsaved = self.current_epoch.change(|current| *current = epoch);
            self.persist(unsaved);
            self.event(None, "+new-epoch", &epoch.to_string());
        }
        true
    }

    /// Grants or refuses `candidate`'s request for a vote in `epoch`. Returns this Duke's latest vote and its epoch.
    pub(super) fn vote(
        &mut self,
        master: &mut Master,
        epoch: u64,
        candidate: &str,
    ) -> (String, u64) {
        let answer = |master: &Master| {
            let leader = master.term.leader.clone().unwrap_or_else(|| "*".to_owned());
            (leader, master.term.leader_epoch)
        };
        if !self.hear_epoch(master, epoch) {
            return answer(master);
        }
        let request = VoteRequest {
            epoch,
            voted: master.term.leader_epoch,
            // Redis Sentinel refuses any epoch below its current one, even if another master raised that. Masters that
            // fail together are then replaced one at a time. Duke considers only this master's epochs.
            oldest: master.term.config_epoch.saturating_add(1),
        };
        if self.leadership(master).may_vote(request) {
            let unsaved = master.term.change(|term| term.vote(epoch, candidate));
            self.persist(unsaved);
            let payload = format!("{candidate} {epoch}");
            self.event(Some(master), "+vote-for-leader", &payload);
            if candidate != self.settings.sentinel.id {
                self.leadership(master).voted();
                self.carry_out(master);
            }
        }
        answer(master)
    }
}
