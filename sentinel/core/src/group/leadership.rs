//! When this Duke stands for election, for whom it votes, and what follows an attempt that came to nothing.
//!
//! Decides that for both kinds of groups, which differ by their [`Pace`]. Whoever owns the group writes epochs and votes
//! down, asks the other Dukes, and carries out what [`Leadership::poll`] gives.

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

/// The most that chance adds to a Duke's turn, in milliseconds.
const TURN_JITTER_MS: u64 = 10;

/// How long the parts of an election take in a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// How long a candidate waits for votes in the first election. Twice as long in each one after it: a vote may take
    /// longer than this to be durable.
    pub(crate) election: Duration,
    /// The same for a coordinated order: nobody is without a master meanwhile, and there is one election only.
    pub(crate) coordination: Duration,
    /// Both at most.
    pub(crate) election_max: Duration,
    /// How long nodes may take at most to say how much they have, after elections in which they did not.
    pub(crate) selection_max: Duration,
    /// How long who voted for another Duke waits for it before standing itself, growing likewise.
    pub(crate) voter: Duration,
    /// The most that chance adds to that, in milliseconds.
    pub(crate) voter_jitter_ms: u64,
    /// The most that chance adds to the pause behind an election that was lost, in milliseconds.
    pub(crate) retry_max_ms: u64,
}

/// What this Duke could expect of an election now.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Prospect {
    /// How many others go first.
    rank: u32,
    /// The Duke that it voted for last is gone, and is not waited for.
    is_deserted: bool,
    obstacle: Option<&'static str>,
    /// Everything up to this sequence is on disk.
    durable: u64,
}

impl Prospect {
    /// In a group whose master this Duke has found down since then, if it has.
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

/// What this Duke does about an election that has to be held.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Turn {
    /// Nothing yet.
    Wait,
    /// It stands.
    Stand,
    /// It cannot, which it has not told before: stock's event for the reason.
    Hindered(&'static str),
}

/// Another member asks for this Duke's vote.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VoteRequest {
    pub(crate) epoch: u64,
    /// The last epoch in which this Duke voted.
    pub(crate) voted: u64,
    /// The oldest epoch in which a master may still be made.
    pub(crate) oldest: u64,
}

/// The parts of a group that say who leads, at one moment. `N` names a data node.
#[derive(Debug)]
pub(crate) struct Leadership<'a, N> {
    pub(crate) now: Time,
    /// The highest epoch on record in which somebody has stood in this group.
    pub(crate) latest_epoch: u64,
    pub(crate) pace: Pace,
    pub(crate) ballot: &'a mut Ballot,
    pub(crate) master_change: &'a mut MasterChange<N>,
    pub(crate) last_promotion: &'a mut LastPromotion<N>,
    pub(crate) rng: &'a mut ChaCha8Rng,
    pub(crate) broken: Broken,
}

impl<N: Copy + Debug + Ord> Leadership<'_, N> {
    /// Whether this Duke is to [take its turn](Self::take_turn) now, if an election `is_needed` and it `is_able` to stand.
    pub(crate) fn is_called(&mut self, is_needed: bool, is_able: bool) -> bool {
        if !is_needed {
            self.ballot.rest();
        } else if !is_able {
            self.ballot.abstain();
        }
        is_needed && is_able && !self.master_change.is_on() && !self.is_early()
    }

    /// Finds this Duke's turn, and says what it does if that has come.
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
            // Its disk has yet to take its vote of the last election, if it ever does. The others are not asked for theirs
            // again: they would wait for this Duke instead of standing themselves.
            None if prospect.durable < self.ballot.own_vote() => {
                self.retry(false);
                Turn::Wait
            }
            None => Turn::Stand,
        }
    }

    /// The epoch of an attempt that begins now, if `highest` is the highest one in use.
    pub(crate) fn next_epoch(&self, highest: u64) -> u64 {
        highest.saturating_add(u64::from(!self.broken.is(Mutant::StandAgainInEpoch)))
    }

    /// Stands in this epoch, in which the own vote is durable with the sequence `own`.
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

    /// Whether a vote may be given: once in an epoch, and by nobody who is about to make a master.
    pub(crate) fn may_vote(&mut self, request: VoteRequest) -> bool {
        self.ballot.heard_candidate(request.epoch);
        let is_unused = request.epoch > request.voted || self.broken.is(Mutant::VoteTwice);
        is_unused && request.epoch >= request.oldest && self.master_change.lets_others_lead()
    }

    /// This Duke voted for another one: it gives up what has changed nothing yet, and gives that one its time.
    pub(crate) fn voted(&mut self) {
        self.master_change.stand_down();
        self.master_change.yield_to_another();
        self.take_setbacks();
        let chance = self.random_below(self.pace.voter_jitter_ms);
        self.ballot.voted(self.now, self.pace.voter, chance);
    }

    /// The next thing that the succession wants done.
    pub(crate) fn poll(&mut self) -> Option<Step<N>> {
        self.take_setbacks();
        loop {
            let step = self.master_change.poll()?;
            if matches!(step, Step::Publish(NOBODY_FIT, _)) {
                self.ballot.note_obstacle(NOBODY_FIT);
            }
            // Whoever stood since may be holding writes by now, and a server has but one pause. It ends by itself.
            if !matches!(step, Step::Release { epoch, .. } if self.is_superseded(epoch)) {
                return Some(step);
            }
        }
    }

    /// Whether somebody has stood since this epoch, with this Duke's vote or without.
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
