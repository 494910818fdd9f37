//! Schedules this Duke's candidacies and counts its votes.
//!
//! Dukes that detect the same failure stand one after another in the order of their IDs, so that the first usually wins
//! without a split vote. A Duke that has voted for another waits before it stands itself. Timeouts double after failed
//! elections, so that a group with slow disks still elects a leader.
//!
//! A candidate wins only once its vote for itself is durable, however many other votes it has. Otherwise a crash could
//! make it forget that vote and vote again in the same epoch.

pub(crate) mod epoch;

use std::time::Duration;

use super::evidence::Opinion;
use crate::{link::Lapse, time::Time};

/// How far a candidate or leader may overrun a deadline and still continue. After a longer stall of its process, the
/// other Dukes may have elected another leader.
pub(crate) const LAPSE: Duration = Duration::from_millis(100);
/// The delay per rank. Dukes that detect the same failure stand one after another, so that one usually wins.
const RANK_DELAY: Duration = Duration::from_millis(15);
/// Redis Sentinel's event for a failover that finds no server to promote.
pub(crate) const NOBODY_FIT: &str = "-failover-abort-no-good-slave";
/// How often a timeout doubles at most. A group whose disks take eight seconds to store a vote can still elect.
const DOUBLINGS_MAX: u32 = 4;
/// The pause before checking again for a server to promote, or for a reachable majority.
const OBSTACLE_PAUSE: Duration = Duration::from_millis(100);
/// The maximum random delay that each lost election adds to the next attempt, in milliseconds.
const RETRY_MS: u64 = 200;

/// The result of an election so far.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Outcome {
    /// Votes are still outstanding.
    Open,
    Elected,
    Lost,
}

/// The Dukes that elect a leader: this one, and the others with their latest replies.
#[derive(Debug)]
pub(crate) struct Electorate<'a> {
    /// This Duke's ID.
    pub(crate) id: &'a str,
    /// The number of votes needed to win.
    pub(crate) needed: usize,
    pub(crate) others: Vec<Voter<'a>>,
}

/// Another Duke's part in an election.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Voter<'a> {
    pub(crate) id: &'a str,
    pub(crate) opinion: &'a Opinion,
    /// Whether it is reachable.
    pub(crate) is_reached: bool,
}

impl Electorate<'_> {
    /// How many Dukes stand before this one, for a master that has been down since `master_down`. A Duke that has since
    /// reported the master healthy will not stand, and is not counted.
    pub(crate) fn rank(&self, master_down: Option<Time>) -> u32 {
        let others = self.others.iter();
        let before =
            others.filter(|voter| voter.id < self.id && voter.opinion.may_stand(master_down));
        u32::try_from(before.count()).unwrap_or(u32::MAX)
    }

    /// Whether enough Dukes are reachable to elect a leader.
    pub(crate) fn has_majority(&self) -> bool {
        let reached = self.others.iter().filter(|voter| voter.is_reached);
        reached.count().saturating_add(1) >= self.needed
    }

    /// Counts the votes for this Duke in `epoch`. The election ends at `until`.
    ///
    /// `own_vote` is whether its vote for itself is on disk. It cannot win before then, because a crash would erase
    /// that vote.
    pub(crate) fn count(&self, now: Time, epoch: u64, own_vote: bool, until: Time) -> Outcome {
        let (mut votes, mut awaited) = (usize::from(own_vote), false);
        for Voter {
            opinion,
            is_reached,
            ..
        } in &self.others
        {
            let vote = opinion.vote();
            let mine = vote.is_some_and(|(leader, at)| leader == self.id && *at == epoch);
            votes = votes.saturating_add(usize::from(mine));
            awaited |= *is_reached && !opinion.has_voted(epoch);
        }
        let all_said = !self.others.is_empty() && !awaited && own_vote;
        // After a stall, the others may already have elected another leader.
        let is_late = now.since(until) > LAPSE;
        if votes >= self.needed && own_vote && !is_late {
            Outcome::Elected
        } else if now >= until || all_said {
            Outcome::Lost
        } else {
            Outcome::Open
        }
    }
}

/// This Duke's election timers and counters.
#[derive(Debug, Default)]
pub(crate) struct Ballot {
    /// When this Duke stands, if the master is still down then.
    due: Option<Time>,
    /// The earliest time to stand, which leaves the candidate that this Duke voted for time to finish.
    not_before: Option<Time>,
    /// Replaces `not_before` once the master is back. It lacks the back-off from failed attempts.
    not_before_anew: Option<Time>,
    /// The event last published for the reason that this Duke could not stand.
    obstacle: Option<&'static str>,
    /// Consecutive lost elections.
    lost: u32,
    /// Consecutive votes for other Dukes.
    given: u32,
    /// Stalls of this process since the last of those votes.
    lapses: u32,
    /// The state sequence number that holds this Duke's last vote for itself.
    own_vote: u64,
    /// The highest epoch in which another member requested a vote, whether or not it was granted.
    rival: u64,
}

/// Doubles the timeout `first` for each of `before` failed attempts. They may have failed because storing a vote takes
/// longer than the timeout.
fn growing(first: Duration, before: u32) -> Duration {
    first.saturating_mul(1 << before.min(DOUBLINGS_MAX))
}

impl Ballot {
    /// When this Duke stands, if the master is still down then.
    pub(crate) fn due(&self) -> Option<Time> {
        self.due
    }

    /// Forgets all earlier elections, because the master has changed.
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    /// Cancels the planned candidacy and the back-off, because no election is needed.
    pub(crate) fn rest(&mut self) {
        *self = Self {
            not_before: self.not_before_anew,
            not_before_anew: self.not_before_anew,
            lapses: self.lapses,
            own_vote: self.own_vote,
            rival: self.rival,
            ..Self::default()
        };
    }

    /// Cancels the planned candidacy, although an election is needed.
    pub(crate) fn abstain(&mut self) {
        self.due = None;
    }

    /// Schedules a candidacy after `rank` other Dukes. All but the first add `chance` milliseconds of jitter.
    ///
    /// If this Duke voted for another, it also waits for that one, unless it is `gone`.
    pub(crate) fn take_turn(&mut self, now: Time, rank: u32, chance: u64, gone: bool) {
        let jitter = Duration::from_millis(chance).saturating_mul(rank.min(1));
        let turn = now.after(RANK_DELAY.saturating_mul(rank)).after(jitter);
        let earliest = self.not_before.filter(|_| !gone);
        self.due = Some(earliest.map_or(turn, |earliest| earliest.max(turn)));
    }

    /// Records that this Duke could not stand, and schedules another check. Returns whether the obstacle is new.
    pub(crate) fn is_hindered(&mut self, now: Time, obstacle: &'static str) -> bool {
        self.due = Some(now.after(OBSTACLE_PAUSE));
        self.obstacle.replace(obstacle) != Some(obstacle)
    }

    /// What prevented this Duke's last candidacy.
    pub(crate) fn obstacle(&self) -> Option<&'static str> {
        self.obstacle
    }

    /// Starts a candidacy whose own vote has the state sequence number `own`. Returns the election timeout, which is
    /// `patience` doubled for each lost election.
    pub(crate) fn stand(&mut self, own: u64, patience: Duration) -> Duration {
        (self.due, self.own_vote) = (None, own);
        growing(patience, self.lost)
    }

    /// The state sequence number that holds this Duke's last vote for itself.
    pub(crate) fn own_vote(&self) -> u64 {
        self.own_vote
    }

    /// How long servers may take to report their offsets. Grows from `patience` to `most` with each failed attempt,
    /// which slow replies may have caused.
    pub(crate) fn selection(&self, patience: Duration, most: Duration) -> Duration {
        growing(patience, self.lost).min(most.max(patience))
    }

    /// The range of the random delay before the next attempt, in milliseconds.
    pub(crate) fn retry_span_ms(&self, most: u64) -> u64 {
        let lost = u64::from(self.lost).saturating_add(1);
        RETRY_MS.saturating_mul(lost).min(most)
    }

    /// Schedules another attempt after a failure, with `chance` milliseconds of jitter.
    ///
    /// `soon` means that the selected server could not be promoted. The first retry is then immediate.
    pub(crate) fn retry(&mut self, now: Time, chance: u64, soon: bool) {
        let wait = Duration::from_millis(50_u64.saturating_add(chance));
        let at_once = soon && self.lost == 0;
        self.lost = self.lost.saturating_add(1);
        self.due = Some(if at_once { now } else { now.after(wait) });
    }

    /// Records why an attempt failed, so that the same event is not published again.
    pub(crate) fn note_obstacle(&mut self, obstacle: &'static str) {
        self.obstacle = Some(obstacle);
    }

    /// Records a vote for another Duke, and leaves that one time to win the election and promote a server.
    pub(crate) fn voted(&mut self, now: Time, patience: Duration, chance: u64) {
        let from = now.after(Duration::from_millis(chance));
        let earliest = from.after(growing(patience, self.given));
        (self.given, self.lapses) = (self.given.saturating_add(1), 0);
        (self.not_before, self.not_before_anew) = (Some(earliest), Some(from.after(patience)));
        self.due = self.due.map(|due| due.max(earliest));
    }

    /// Extends the wait for another candidate by a stall of this process or a jump of its clock. This Duke could not
    /// learn of the candidate's progress during that time.
    pub(crate) fn forgive(&mut self, now: Time, lapse: Lapse) {
        self.lapses = self.lapses.saturating_add(1);
        let slept = lapse.pardoned(self.lapses);
        let later = |earliest: Time| earliest.after(slept);
        self.not_before = self.not_before.map(later);
        self.not_before_anew = self.not_before_anew.map(later);
        if self.waits_for_another(now) {
            self.due = None;
        }
    }

    /// Ends the wait for the candidate that this Duke voted for, because it has promoted a server.
    pub(crate) fn stop_waiting(&mut self) {
        (self.not_before, self.not_before_anew) = (None, None);
    }

    /// Records that another member requested a vote in `epoch`.
    pub(crate) fn heard_candidate(&mut self, epoch: u64) {
        self.rival = self.rival.max(epoch);
    }

    /// Whether no other member is known to have stood in an epoch after `epoch`.
    pub(crate) fn is_latest(&self, epoch: u64) -> bool {
        self.rival <= epoch
    }

    /// Whether this Duke is still waiting for a candidate that it voted for.
    pub(crate) fn waits_for_another(&self, now: Time) -> bool {
        self.not_before.is_some_and(|earliest| earliest > now)
    }
}

#[cfg(test)]
mod tests {
    use duke_resp::Frame;

    use super::*;

    fn at(millis: u64) -> Time {
        Time::from_millis(millis)
    }

    fn voted(leader: &str, epoch: i64) -> Opinion {
        let mut opinion = Opinion::new(at(0));
        let reply = Frame::Array(vec![
            Frame::Integer(1),
            Frame::bulk(leader.to_owned()),
            Frame::Integer(epoch),
        ]);
        opinion.answered(at(0), &reply, true);
        opinion
    }

    #[test]
    fn a_leader_needs_a_majority_its_own_vote_on_disk_and_to_be_in_time() {
        let (mine, other, old) = (voted("me", 5), voted("you", 5), voted("me", 4));
        let count = |needed, now, own_vote, others: &[(&Opinion, bool)]| {
            let others = others.iter().map(|(opinion, is_reached)| Voter {
                id: "you",
                opinion,
                is_reached: *is_reached,
            });
            let electorate = Electorate {
                id: "me",
                needed,
                others: others.collect(),
            };
            electorate.count(at(now), 5, own_vote, at(500))
        };
        let both = [(&mine, true), (&other, true)];
        assert_eq!(count(2, 9, true, &both), Outcome::Elected);
        assert_eq!(count(2, 601, true, &both), Outcome::Lost, "it slept");
        let unwritten = count(2, 9, false, &[(&mine, true), (&mine, true)]);
        assert_eq!(unwritten, Outcome::Open);
        let awaited = count(2, 9, true, &[(&old, true), (&other, true)]);
        assert_eq!(awaited, Outcome::Open);
        let out_of_reach = count(2, 9, true, &[(&old, false), (&other, true)]);
        assert_eq!(out_of_reach, Outcome::Lost);
        assert_eq!(count(1, 9, true, &[]), Outcome::Elected);
        assert_eq!(
            count(2, 9, true, &[]),
            Outcome::Open,
            "others may be found yet"
        );
    }

    #[test]
    fn who_voted_for_another_gives_it_time_unless_it_is_gone() {
        let mut ballot = Ballot::default();
        ballot.voted(at(100), Duration::from_secs(1), 20);
        assert!(ballot.waits_for_another(at(1_119)) && !ballot.waits_for_another(at(1_120)));
        ballot.take_turn(at(200), 1, 3, false);
        assert_eq!(ballot.due(), Some(at(1_120)));
        ballot.take_turn(at(200), 1, 3, true);
        assert_eq!(ballot.due(), Some(at(218)));
    }

    #[test]
    fn time_that_was_slept_through_is_not_time_given_to_another() {
        let second = Duration::from_secs(1);
        for (woke, due) in [(2_300, 3_000), (3_500, 3_500)] {
            let mut ballot = Ballot::default();
            ballot.voted(at(0), second, 0);
            ballot.forgive(
                at(woke),
                Lapse {
                    late: second,
                    whole: second * 2,
                },
            );
            ballot.take_turn(at(woke), 0, 0, false);
            assert_eq!(ballot.due(), Some(at(due)));
        }
    }

    #[test]
    fn a_voter_that_is_always_late_does_not_wait_for_ever() {
        let mut ballot = Ballot::default();
        ballot.voted(at(0), Duration::from_secs(1), 0);
        for last in (0..4_000).step_by(400) {
            let now = at(last + 400);
            ballot.forgive(now, Lapse::since(at(last), Some(at(last + 250)), now));
        }
        assert!(!ballot.waits_for_another(at(4_000)));
    }

    #[test]
    fn the_patience_that_one_outage_has_built_up_does_not_delay_the_next() {
        let mut ballot = Ballot::default();
        for _ in 0..3 {
            ballot.voted(at(0), Duration::from_secs(1), 0);
        }
        assert!(ballot.waits_for_another(at(3_999)));
        ballot.rest();
        assert!(ballot.waits_for_another(at(999)) && !ballot.waits_for_another(at(1_000)));
    }

    #[test]
    fn attempts_that_come_to_nothing_take_ever_longer() {
        let second = Duration::from_secs(1);
        let mut ballot = Ballot::default();
        assert_eq!(ballot.stand(0, second), second);
        ballot.retry(at(0), 7, true);
        assert_eq!(ballot.due(), Some(at(0)), "the first time at once");
        ballot.retry(at(0), 7, true);
        assert_eq!(ballot.due(), Some(at(57)));
        assert_eq!(ballot.stand(0, second), second * 4);
        ballot.rest();
        assert_eq!(ballot.stand(0, second), second);
    }
}
