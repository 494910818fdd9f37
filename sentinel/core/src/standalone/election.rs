//! Elections in an open group, on stock's wire: who takes part, how quick they are, and what is written down and said of them.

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

/// How long a candidate waits for votes in the first election after an outage. A stock voter writes its file twice before it
/// answers.
const ELECTION_PATIENCE: Duration = Duration::from_secs(1);
/// How far ahead of ours an epoch may be that one sentinel alone tells of. Stock's count on for all their masters, for years.
const EPOCH_STEP: u64 = 1 << 32;

impl Standalone {
    pub(super) fn leadership<'a>(&'a mut self, master: &'a mut Master) -> Leadership<'a, u64> {
        let (stock, timeout) = (self.periods.election, master.settings.failover_timeout);
        Leadership {
            now: self.now,
            // The current epoch is that of all masters together.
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
            // Perhaps it can be written again.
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

    /// Whether the connection to another sentinel stands.
    pub(super) fn is_reached(&self, peer: u64) -> bool {
        let peer = self.peers.get(&peer);
        peer.is_some_and(|peer| peer.link.up().is_some())
    }

    /// A new epoch, and the failover that begins in it. Nobody else gets this Duke's vote in the epoch it uses itself.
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

    /// Begins an election in a new epoch. The others are asked while the own vote is written.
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
            id: &self.settings.sentinel.id,
            needed,
            others: others.collect(),
        }
    }

    /// Takes an epoch somebody told of who watches this master; false if it is beyond reason.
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
        if !self.hear_epoch(master, epoch) {
            return answer(master);
        }
        let request = VoteRequest {
            epoch,
            voted: master.term.leader_epoch,
            // Stock refuses whatever is behind its newest epoch, even that of another master: of many that fail at once
            // only one is replaced at a time. What counts is what was done about this one.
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
