//! Decides when this Duke stands for election, whether it grants a vote, and when it retries after a failed attempt.
//!
//! A Duke votes at most once per epoch, so each epoch has at most one elected leader. It also refuses to vote while it
//! is about to promote a server itself, and does not stand if it has no server to promote, cannot reach a majority or
//! cannot write its state.
//!
//! Managed and standalone mode use the same rules at a different [`Pace`]. The caller persists epochs and votes, sends
//! the vote requests, and carries out the steps from [`Leadership::poll`].

use std::{fmt::Debug, time::Duration};

use rand::{RngExt as _, rngs::ChaCha8Rng};

use super::{
    ballot::{Ballot, NOBODY_FIT},
    choice::GroupView,
    last_promotion::LastPromotion,
    master_change::{Cause, MasterChange, SELECTION_PATIENCE, Setback, Step},
};
use crate::{
    mutation::{Broken, Mutant},
    time::Time,
};

/// The maximum random delay before a candidacy, in milliseconds.
const TURN_JITTER_MS: u64 = 10;

/// The election timeouts of a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// How long a candidate waits for votes in its first election. It doubles after each lost one, because storing a
    /// vote may take longer than this.
    pub(crate) election: Duration,
    /// The election timeout for a coordinated switchover. The group keeps its master meanwhile, and there is only one
    /// election.
    pub(crate) coordination: Duration,
    /// The upper limit for both election timeouts.
    pub(crate) election_max: Duration,
    /// The upper limit for the time in which servers must report their offsets, which grows after failed attempts.
    pub(crate) selection_max: Duration,
    /// How long a Duke that voted for another waits before it stands itself. It doubles with each consecutive vote.
    pub(crate) voter: Duration,
    /// The maximum random addition to `voter`, in milliseconds.
    pub(crate) voter_jitter_ms: u64,
    /// The maximum random addition to the pause after a lost election, in milliseconds.
    pub(crate) retry_max_ms: u64,
}

/// The facts that decide whether and when this Duke stands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Prospect {
    /// How many other Dukes stand first.
    rank: u32,
    /// The Duke that this one last voted for is gone, so it is not waited for.
    is_deserted: bool,
    obstacle: Option<&'static str>,
    /// The newest state sequence number that is on disk.
    durable: u64,
}

impl Prospect {
    /// `master_down` is when this Duke found the master down, if it has.
    pub(crate) fn of<N: Copy + Ord>(
        group: &GroupView<'_, N>,
        master_down: Option<Time>,
        is_deserted: bool,
    ) -> Self {
        Self {
            rank: group.electorate.rank(master_down),
            is_deserted,
            obstacle: group.obstacle(),
            durable: group.durable,
        }
    }
}

/// What this Duke does now about a needed election.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Turn {
    /// It waits.
    Wait,
    /// It stands for election.
    Stand,
    /// It cannot stand, for a new reason. The value is Redis Sentinel's event to publish.
    Hindered(&'static str),
}

/// Another member's request for this Duke's vote.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VoteRequest {
    pub(crate) epoch: u64,
    /// The last epoch in which this Duke voted.
    pub(crate) voted: u64,
    /// The oldest epoch in which a server may still be promoted.
    pub(crate) oldest: u64,
}

/// Borrows the parts of a group's state that an election changes. `N` identifies a data server.
#[derive(Debug)]
pub(crate) struct Leadership<'a, N> {
    pub(crate) now: Time,
    /// The highest recorded epoch in which any Duke of this group has stood.
    pub(crate) latest_epoch: u64,
    pub(crate) pace: Pace,
    pub(crate) ballot: &'a mut Ballot,
    pub(crate) master_change: &'a mut MasterChange<N>,
    pub(crate) last_promotion: &'a mut LastPromotion<N>,
    pub(crate) rng: &'a mut ChaCha8Rng,
    pub(crate) broken: Broken,
}

impl<N: Copy + Debug + Ord> Leadership<'_, N> {
    /// Whether to call [`Self::take_turn`] now. Cancels a planned candidacy unless an election `is_needed` and this
    /// Duke `is_able` to stand.
    pub(crate) fn is_called(&mut self, is_needed: bool, is_able: bool) -> bool {
        if !is_needed {
            self.ballot.rest();
        } else if !is_able {
            self.ballot.abstain();
        }
        is_needed && is_able && !self.master_change.is_on() && !self.is_early()
    }

    /// Schedules this Duke's candidacy if necessary, and returns what it should do now.
    pub(crate) fn take_turn(&mut self, prospect: Prospect) -> Turn {
        if self.ballot.due().is_none() {
            let chance = self.random_below(TURN_JITTER_MS);
            let late = if self.broken.is(Mutant::StandLate) {
                3
            } else {
                0
            };
            let now = self.now.after(Duration::from_secs(late));
            self.ballot
                .take_turn(now, prospect.rank, chance, prospect.is_deserted);
        }
        match prospect.obstacle {
            _ if self.is_early() => Turn::Wait,
            Some(obstacle) if self.ballot.is_hindered(self.now, obstacle) => {
                Turn::Hindered(obstacle)
            }
            Some(_) => Turn::Wait,
            // Its vote from the last election is not on disk yet, and may never be. Requesting votes again would make
            // the others wait for this Duke instead of standing themselves.
            None if prospect.durable < self.ballot.own_vote() => {
                self.retry(false);
                Turn::Wait
            }
            None => Turn::Stand,
        }
    }

    /// The epoch for a new attempt, given the `highest` one in use.
    pub(crate) fn next_epoch(&self, highest: u64) -> u64 {
        highest.saturating_add(u64::from(!self.broken.is(Mutant::StandAgainInEpoch)))
    }

    /// Starts a candidacy in `epoch`. `own` is the state sequence number that holds this Duke's vote for itself.
    pub(crate) fn stand(&mut self, cause: Cause, epoch: u64, own: u64) {
        let first = match cause {
            Cause::Outage | Cause::Order | Cause::Unfinished => self.pace.election,
            Cause::Coordination => self.pace.coordination,
        };
        let patience = self.ballot.stand(own, first);
        let until = self.now.after(patience.min(self.pace.election_max));
        self.master_change.stand(cause, epoch, own, until);
        let most = self.pace.selection_max;
        let selection = self.ballot.selection(SELECTION_PATIENCE, most);
        self.master_change.select_within(selection);
    }

    /// Whether to grant a vote. A Duke votes once per epoch, and not while it is about to promote a server itself.
    pub(crate) fn may_vote(&mut self, request: VoteRequest) -> bool {
        self.ballot.heard_candidate(request.epoch);
        let is_unused = request.epoch > request.voted || self.broken.is(Mutant::VoteTwice);
        is_unused && request.epoch >= request.oldest && self.master_change.lets_others_lead()
    }

    /// Records a vote for another Duke. Abandons this Duke's own attempt if that has changed nothing yet, and waits for
    /// the other.
    pub(crate) fn voted(&mut self) {
        self.master_change.stand_down();
        self.master_change.yield_to_another();
        self.take_setbacks();
        let chance = self.random_below(self.pace.voter_jitter_ms);
        self.ballot.voted(self.now, self.pace.voter, chance);
    }

    /// The next step of the failover or switchover.
    pub(crate) fn poll(&mut self) -> Option<Step<N>> {
        self.take_setbacks();
        loop {
            let step = self.master_change.poll()?;
            if matches!(step, Step::Publish(NOBODY_FIT, _)) {
                self.ballot.note_obstacle(NOBODY_FIT);
            }
            // A later leader may have paused writes by now, and a server has only one pause. Ours expires by itself.
            if !matches!(step, Step::Release { epoch, .. } if self.is_superseded(epoch)) {
                return Some(step);
            }
        }
    }

    /// Whether any Duke has stood in an epoch after `epoch`, with or without this Duke's vote.
    fn is_superseded(&self, epoch: u64) -> bool {
        epoch < self.latest_epoch || !self.ballot.is_latest(epoch)
    }

    fn take_setbacks(&mut self) {
        while let Some(setback) = self.master_change.take_setback() {
            match setback {
                Setback::Unfit(node) => self.last_promotion.spare(self.now, node),
                Setback::Failed { retries_soon } => self.retry(retries_soon),
            }
        }
    }

    fn retry(&mut self, soon: bool) {
        let chance = self.random_below(self.ballot.retry_span_ms(self.pace.retry_max_ms));
        self.ballot.retry(self.now, chance, soon);
    }

    fn is_early(&self) -> bool {
        self.ballot.due().is_some_and(|due| due > self.now)
    }

    fn random_below(&mut self, below: u64) -> u64 {
        self.rng.random_range(0..below.max(1))
    }
}
