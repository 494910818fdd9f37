//! Elects the Duke that leads a failover or switchover: when this Duke stands as a candidate, and when it grants its
//! vote. [`Leadership`] holds the rules shared with standalone mode. This module adds the conditions and timeouts of
//! managed mode.
//!
//! An epoch has at most one leader. Each Duke votes once per epoch, a vote counts only after it has been persisted, and
//! a candidate needs a majority of the roster, or the quorum if that is higher. A Duke that has no election state, or
//! cannot write its state file, could vote twice, so it neither stands nor votes. A candidate must be a member and hold
//! the same [roster](crate::group::roster) as the voter.
//!
//! In a failover, the candidate also names the server that it would promote. A voter refuses if its own observations
//! show that promoting this server would lose data that is still available, or worth waiting for. `failover::objection`
//! has the exact rules.

use std::{net::SocketAddr, time::Duration};

use crate::{
    group::{
        ballot::{Electorate, NOBODY_FIT, Voter},
        leadership::{Leadership, Pace, Prospect, Turn, VoteRequest},
        master_change::{Authorisation, Cause},
        roster::Version,
    },
    managed::Managed,
    mutation::Mutant,
    time::Time,
};

/// How long a candidate waits for votes in the first election.
const ELECTION_PATIENCE: Duration = Duration::from_millis(500);
/// How long an election that has set replicas aside may take before it counts as abandoned.
pub(super) const UNFINISHED: Duration = Duration::from_secs(1);

impl Managed {
    pub(super) fn leadership(&mut self) -> Leadership<'_, SocketAddr> {
        Leadership {
            now: self.now,
            latest_epoch: self.durable.current_epoch,
            pace: Pace {
                election: ELECTION_PATIENCE,
                coordination: ELECTION_PATIENCE,
                election_max: Duration::MAX,
                selection_max: self.master_settings().down_after,
                // Longer than a leader may take from its candidacy to sending the promotion.
                voter: Duration::from_secs(1),
                voter_jitter_ms: 200,
                retry_max_ms: 950,
            },
            ballot: &mut self.ballot,
            master_change: &mut self.master_change,
            last_promotion: &mut self.last_promotion,
            rng: &mut self.rng,
            broken: self.broken,
        }
    }

    pub(crate) fn candidacy_deadline(&self) -> Option<Time> {
        let due = self.ballot.due();
        due.filter(|_| self.cause().is_some() && !self.master_change.is_on())
    }

    /// Whether a failed master is replaced only on request. Two cases need no request: an interrupted switchover was
    /// already requested, and a sole server that restarted only gets its own role back.
    pub(super) fn awaits_request(&self) -> bool {
        !self.settings.automatic_failover
            && self.master_role.made_way().is_none()
            && self.nodes.len() > 1
    }

    /// Why an election is needed now, if one is.
    fn cause(&self) -> Option<Cause> {
        if self.agreement.is_reached() {
            let waits = self.awaits_request() || self.last_copy.delays_election();
            return (!waits).then_some(Cause::Outage);
        }
        // Without witnesses, replicas that were set aside are simply repointed at the master, which needs no election.
        let confirms = self.master_settings().witnesses > 0;
        let is_long = |since| self.now.since(since) >= UNFINISHED;
        (confirms && self.forsaken().is_some_and(is_long)).then_some(Cause::Unfinished)
    }

    /// Stands for election if one is needed and it is this Duke's turn.
    pub(crate) fn elect(&mut self) {
        let cause = self.cause();
        let is_able =
            cause.is_some() && self.durable.memory && self.is_writing() && self.may_stand();
        let is_called = self.leadership().is_called(cause.is_some(), is_able);
        let (Some(cause), Some(master), true) = (cause, self.durable.master, is_called) else {
            return;
        };
        let group = self.group_view(master);
        let prospect = Prospect::of(&group, self.master_down(), self.is_deserted());
        match self.leadership().take_turn(prospect) {
            Turn::Wait => {}
            Turn::Stand => self.stand(cause),
            Turn::Hindered(obstacle) => {
                if obstacle == NOBODY_FIT {
                    tracing::warn!(reason = %self.nobody_fit(), "cannot fail over");
                }
                self.publish_master(obstacle, "");
            }
        }
    }

    /// Whether this Duke recently voted for another one, and is giving it time to finish.
    pub(crate) fn waits_for_another(&self) -> bool {
        self.ballot.waits_for_another(self.now)
    }

    /// Whether this Duke's roster is committed, is of the current generation, and includes this Duke.
    pub(crate) fn may_stand(&self) -> bool {
        let (id, generation) = (&self.durable.id, self.durable.generation);
        self.durable.roster.may_stand(id, generation) || self.broken.is(Mutant::IgnoreRosters)
    }

    /// Whether the state file is writable. A Duke that cannot persist votes stays out of elections, because it would
    /// only keep the others waiting.
    pub(crate) fn is_writing(&self) -> bool {
        !self.outbox.is_failing() || self.broken.is(Mutant::RelyOnFailingDisk)
    }

    /// Handles a failed write of the state file. Abandons a candidacy whose own vote is not yet durable.
    pub(crate) fn persist_failed(&mut self) {
        if self.outbox.fail() {
            tracing::warn!(
                "cannot write the state file; this Duke takes no part in elections until it can"
            );
        }
        if !self.is_writing()
            && let Some(candidacy) = self.master_change.candidacy()
            && !self.is_durable(candidacy.own)
        {
            self.publish_master("-failover-abort-not-elected", "");
            self.master_change.stand_down();
        }
    }

    /// Starts an election in a new epoch. The vote requests are sent while this Duke's own vote is being written.
    pub(crate) fn stand(&mut self, cause: Cause) {
        let highest = self.highest_epoch();
        let epoch = self.leadership().next_epoch(highest);
        let id = self.durable.id.clone();
        let unsaved = self.durable.change(|state| state.vote(epoch, &id));
        self.publish("+new-epoch", &epoch.to_string());
        self.publish_master("+try-failover", "");
        self.publish("+vote-for-leader", &format!("{id} {epoch}"));
        let group = self.durable.master.map(|master| self.group_view(master));
        let authorisation = group
            .as_ref()
            .map_or(Authorisation::Nobody, Authorisation::of);
        self.master_change.ask_for(authorisation);
        let peers: Vec<String> = self.peers.keys().cloned().collect();
        for id in &peers {
            self.ask_opinion(id, Some(epoch));
        }
        let own = self.persist(unsaved);
        self.open_account();
        self.leadership().stand(cause, epoch, own);
    }

    /// The highest epoch that this Duke has accepted, or that shows on a server that another leader has set aside.
    fn highest_epoch(&self) -> u64 {
        let current = self.durable.current_epoch;
        let marks = self.nodes.values().filter_map(|node| node.info.role.mark());
        let seen = marks.filter_map(|mark| mark.after(current));
        seen.fold(current, u64::max)
    }

    /// The current voters, and the number of votes that a leader needs.
    pub(crate) fn electorate(&self) -> Electorate<'_> {
        let quorum = usize::try_from(self.durable.roster.quorum()).unwrap_or(usize::MAX);
        let needed = if self.broken.is(Mutant::LeadWithoutMajority) {
            1
        } else {
            self.durable.roster.majority().max(quorum)
        };
        let peers = self.peers.values();
        let others = peers.map(|peer| Voter {
            id: &peer.id,
            opinion: &peer.opinion,
            is_reached: peer.link.up().is_some(),
        });
        Electorate {
            id: &self.durable.id,
            needed,
            others: others.collect(),
        }
    }

    /// Abandons this Duke's master change, unless it has already demoted or promoted a server.
    pub(crate) fn yield_to_another(&mut self) {
        self.master_change.yield_to_another();
        self.carry_out();
    }

    /// Handles a vote request for `epoch` from `candidate`, which holds the roster `theirs` and would promote
    /// `nominee`. Returns the recipient and epoch of this Duke's latest vote, whether or not this request was granted.
    pub(crate) fn vote(
        &mut self,
        epoch: u64,
        candidate: &str,
        theirs: Version,
        nominee: Option<SocketAddr>,
    ) -> (String, u64) {
        let member = self.peers.contains_key(candidate) || self.broken.is(Mutant::CountStrangers);
        let (id, generation) = (&self.durable.id, self.durable.generation);
        let agrees = self.durable.roster.may_vote(id, generation, theirs)
            || self.broken.is(Mutant::IgnoreRosters)
            || self.broken.is(Mutant::VoteWithoutMemory);
        let able = self.durable.memory && self.is_writing();
        let memory = able || self.broken.is(Mutant::VoteWithoutMemory);
        let request = VoteRequest {
            epoch,
            voted: self.durable.leader_epoch,
            oldest: self.durable.current_epoch,
        };
        let is_free = member && self.is_reasonable(epoch) && self.leadership().may_vote(request);
        if is_free && memory && agrees && !nominee.is_some_and(|node| self.objects_to(node)) {
            if epoch > self.durable.current_epoch {
                self.publish("+new-epoch", &epoch.to_string());
            }
            let unsaved = self.durable.change(|state| state.vote(epoch, candidate));
            self.publish("+vote-for-leader", &format!("{candidate} {epoch}"));
            self.persist(unsaved);
            self.leadership().voted();
            self.carry_out();
        }
        if self.durable.leader.is_empty() {
            return ("*".to_owned(), self.durable.leader_epoch);
        }
        (self.durable.leader.clone(), self.durable.leader_epoch)
    }
}
