//! Elections in an open group: when this Duke stands and for whom it votes, on stock's wire.
//!
//! Who cannot reach a majority does not stand: it would only burn epochs.

use std::time::Duration;

use super::{Open, master::Master};
use crate::{
    group::{
        ballot::{Electorate, RANK_JITTER_MS, Voter},
        ledger::Unsaved,
        succession::Cause,
    },
    mutation::Mutant,
    time::Time,
};

/// How long a candidate waits for votes in the first election after an outage. A stock voter writes its
/// file twice before it answers. Twice as long in every one after it, as long as stock in the end:
/// perhaps a vote takes longer than this to be durable.
const ELECTION_PATIENCE: Duration = Duration::from_secs(1);
/// The longest pause behind an election that was lost, in milliseconds, but for what is always waited.
const RETRY_MAX_MS: u64 = 4_950;
/// The most that chance adds to the time that is given to whoever was voted for, in milliseconds.
const VOTER_JITTER_MS: u64 = 1_000;
/// How far ahead of ours an epoch may be that anybody may tell of.
const EPOCH_JUMP_MAX: u64 = 1 << 32;

impl Open {
    pub(super) fn election_deadline(master: &Master) -> Option<Time> {
        let waits = master.agreement.is_reached() && !master.succession.is_on();
        master.ballot.due().filter(|_| waits)
    }

    /// Stands for election when the master is down and it is this Duke's turn.
    pub(super) fn elect(&mut self, master: &mut Master) {
        if !master.agreement.is_reached() {
            return master.ballot.rest();
        }
        if master.succession.is_on() {
            return;
        }
        if master.ballot.due().is_none() {
            self.take_turn(master);
        }
        if master.ballot.due().is_some_and(|due| due > self.now) {
            return;
        }
        if self.outbox.is_failing() {
            // Perhaps it can be written again.
            self.save();
        }
        let Some(obstacle) = self.group_view(master, Cause::Outage).obstacle() else {
            return self.stand(master, Cause::Outage);
        };
        if master.ballot.is_hindered(self.now, obstacle) {
            self.master_event(master, obstacle);
        }
    }

    fn take_turn(&mut self, master: &mut Master) {
        let rank = self.electorate(master).rank(master.server.down);
        let chance = self.random_below(RANK_JITTER_MS);
        master.ballot.take_turn(self.now, rank, chance, false);
    }

    /// Whether the connection to another sentinel stands.
    fn is_reached(&self, peer: u64) -> bool {
        let peer = self.peers.get(&peer);
        peer.is_some_and(|peer| peer.link.up().is_some())
    }

    /// A new epoch, and the failover that begins in it. Nobody else gets this Duke's vote in the epoch it uses itself.
    pub(super) fn next_epoch(&mut self, master: &mut Master) -> (u64, Unsaved) {
        let step = u64::from(!self.broken.is(Mutant::StandAgainInEpoch));
        let epoch = self.current_epoch.saturating_add(step);
        let begun = self.current_epoch.change(|current| *current = epoch);
        let id = &self.conf.sentinel.id;
        let voted = master.term.change(|term| term.vote(epoch, id));
        self.event(Some(master), "+new-epoch", &epoch.to_string());
        self.master_event(master, "+try-failover");
        (epoch, begun.and(voted))
    }

    /// Begins an election in a new epoch. The others are asked while the own vote is written.
    pub(super) fn stand(&mut self, master: &mut Master, cause: Cause) {
        let (epoch, unsaved) = self.next_epoch(master);
        let vote = format!("{} {epoch}", self.conf.sentinel.id);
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
        let patience = match cause {
            Cause::Outage | Cause::Unfinished => master.ballot.stand(ELECTION_PATIENCE),
            // Nobody is without a master meanwhile, and there is one election only.
            Cause::Order | Cause::Coordination => self.periods.election,
        };
        let most = self.periods.election.min(master.conf.failover_timeout);
        let until = self.now.after(patience.min(most));
        master.succession.stand(cause, epoch, own, until);
        self.run_queue.wake_master(&master.name);
    }

    /// Whoever elects the leader of a succession, as far as is known now.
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
            id: &self.conf.sentinel.id,
            needed,
            others: others.collect(),
        }
    }

    /// Gives a succession up; another attempt follows, at once if it is to come `soon` and is the first.
    pub(super) fn retry(&mut self, master: &mut Master, soon: bool) {
        master.succession.end();
        let chance = self.random_below(master.ballot.retry_span_ms(RETRY_MAX_MS));
        master.ballot.retry(self.now, chance, soon);
        self.run_queue.wake_master(&master.name);
    }

    /// Takes an epoch somebody told of; false if it is beyond reason.
    pub(super) fn hear_epoch(&mut self, epoch: u64) -> bool {
        let current = *self.current_epoch;
        if epoch > current.saturating_add(EPOCH_JUMP_MAX) {
            tracing::warn!(epoch, current, "refused an epoch beyond reason");
            return false;
        }
        if epoch > current {
            let unsaved = self.current_epoch.change(|current| *current = epoch);
            self.persist(unsaved);
            self.event(None, "+new-epoch", &epoch.to_string());
        }
        true
    }

    /// Gives or refuses the vote in `epoch` that `candidate` asks for; answers whom this Duke voted
    /// for last, and when.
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
        if !self.hear_epoch(epoch) {
            return answer(master);
        }
        master.ballot.heard_candidate(epoch);
        let free = master.succession.lets_others_lead();
        // Stock refuses whatever is behind its newest epoch, even that of another master: of many that
        // fail at once only one is replaced at a time. What counts is what was voted on this one.
        let fresh = epoch > master.term.leader_epoch
            || (self.broken.is(Mutant::VoteTwice) && epoch == master.term.leader_epoch);
        if free && fresh && epoch > master.term.config_epoch {
            let unsaved = master.term.change(|term| term.vote(epoch, candidate));
            self.persist(unsaved);
            let payload = format!("{candidate} {epoch}");
            self.event(Some(master), "+vote-for-leader", &payload);
            if candidate != self.conf.sentinel.id {
                self.make_way(master);
            }
        }
        answer(master)
    }

    /// Whoever was voted for is given the time of an election and a promotion.
    fn make_way(&mut self, master: &mut Master) {
        master.succession.stand_down();
        master.succession.yield_to_another();
        self.carry_out(master);
        let patience = self
            .periods
            .election
            .min(master.conf.failover_timeout.saturating_mul(2));
        let chance = self.random_below(VOTER_JITTER_MS);
        master.ballot.voted(self.now, patience, chance);
    }
}
