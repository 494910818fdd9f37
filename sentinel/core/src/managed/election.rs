//! Elections in a closed group: who takes part, how quick they are, and what is written down and said of them.
//!
//! A Duke without memory, or whose disk takes nothing, neither stands nor votes. Whoever asks must belong to the group,
//! and hold the same list of Dukes ([`crate::group::roster`]). A candidate gets no vote for a replica that the voter has seen
//! fall far behind, while better data is waited for.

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
/// How long an election that has set replicas aside is given to come to its end.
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
                // Longer than a leader may take from its candidacy to its order.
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

    /// Whether a failed master is replaced only on request. An interrupted switchover was requested, and a sole node that
    /// restarted only gets its own role back.
    pub(super) fn awaits_request(&self) -> bool {
        !self.settings.automatic_failover
            && self.master_role.made_way().is_none()
            && self.nodes.len() > 1
    }

    /// Why there has to be an election, if there has.
    fn cause(&self) -> Option<Cause> {
        if self.agreement.is_reached() {
            let waits = self.awaits_request() || self.last_copy.delays_election();
            return (!waits).then_some(Cause::Outage);
        }
        // Where nobody has to confirm writes replicas are simply told to follow the master again.
        let confirms = self.master_settings().witnesses > 0;
        let is_long = |since| self.now.since(since) >= UNFINISHED;
        (confirms && self.forsaken().is_some_and(is_long)).then_some(Cause::Unfinished)
    }

    /// Stands for election when there has to be one and it is this Duke's turn.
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

    /// Whether another Duke that was voted for just now is given its time.
    pub(crate) fn waits_for_another(&self) -> bool {
        self.ballot.waits_for_another(self.now)
    }

    /// Whether its list of Dukes lets this one stand for election.
    pub(crate) fn may_stand(&self) -> bool {
        let (id, generation) = (&self.durable.id, self.durable.generation);
        self.durable.roster.may_stand(id, generation) || self.broken.is(Mutant::IgnoreRosters)
    }

    /// Whether what this Duke promises can be written down. Whose disk takes nothing neither stands nor votes: it
    /// would only keep the others waiting.
    pub(crate) fn is_writing(&self) -> bool {
        !self.outbox.is_failing() || self.broken.is(Mutant::RelyOnFailingDisk)
    }

    /// The newest state could not be written: an election that waits for that is given up.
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

    /// Begins an election in a new epoch. The others are asked while the own vote is written.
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

    /// The highest epoch that this Duke was told of, or sees in use.
    fn highest_epoch(&self) -> u64 {
        let current = self.durable.current_epoch;
        let marks = self.nodes.values().filter_map(|node| node.info.role.mark());
        let seen = marks.filter_map(|mark| mark.after(current));
        seen.fold(current, u64::max)
    }

    /// Whoever elects the leader of a succession, as far as is known now.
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

    /// Gives up what has changed nothing yet.
    pub(crate) fn yield_to_another(&mut self) {
        self.master_change.yield_to_another();
        self.carry_out();
    }

    /// Gives or refuses the vote in `epoch` that `candidate` asks for, who holds `theirs` and would promote `nominee`; answers
    /// whom this Duke voted for last, and when.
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
