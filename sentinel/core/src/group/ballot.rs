//! The record of this Duke's elections: when its turn is, how long it waits, and whether it is elected.
//!
//! A vote is given once per epoch, and durable before it is said. A candidate's own vote counts once it is durable, and
//! nobody leads without it.

pub(crate) mod epoch;

use std::time::Duration;

use super::evidence::Opinion;
use crate::{link::Lapse, time::Time};

/// How much later than planned a candidate or leader may go on. One that was not scheduled for longer cannot know
/// whether the others have elected another leader meanwhile.
pub(crate) const LAPSE: Duration = Duration::from_millis(100);
/// Dukes that see the same death begin one after the other, so that one of them usually wins.
const RANK_DELAY: Duration = Duration::from_millis(15);
/// Stock's word for it that there is nobody to promote.
pub(crate) const NOBODY_FIT: &str = "-failover-abort-no-good-slave";
/// How often a patience doubles: a group whose disks take eight seconds for a vote still elects.
const DOUBLINGS_MAX: u32 = 4;
/// Between two looks for somebody to promote, or for a majority.
const OBSTACLE_PAUSE: Duration = Duration::from_millis(100);
/// How much chance adds at the most to the pause behind the first election that was lost, in milliseconds.
const RETRY_MS: u64 = 200;

/// What came of an election so far.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Outcome {
    /// Votes are still waited for.
    Open,
    Elected,
    Lost,
}

/// Whoever elects the leader of a succession: this Duke, and what the others said.
#[derive(Debug)]
pub(crate) struct Electorate<'a> {
    /// This Duke's name.
    pub(crate) id: &'a str,
    /// So many votes make a leader.
    pub(crate) needed: usize,
    pub(crate) others: Vec<Voter<'a>>,
}

/// Another Duke, as an election sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Voter<'a> {
    pub(crate) id: &'a str,
    pub(crate) opinion: &'a Opinion,
    /// Whether it can be reached.
    pub(crate) is_reached: bool,
}

impl Electorate<'_> {
    /// How many others begin before this Duke, now that the master is down since then. Nobody waits for one that said it
    /// finds the master well: it will not stand.
    pub(crate) fn rank(&self, master_down: Option<Time>) -> u32 {
        let others = self.others.iter();
        let before =
            others.filter(|voter| voter.id < self.id && voter.opinion.may_stand(master_down));
        u32::try_from(before.count()).unwrap_or(u32::MAX)
    }

    /// Whether enough can be reached to elect a leader.
    pub(crate) fn has_majority(&self) -> bool {
        let reached = self.others.iter().filter(|voter| voter.is_reached);
        reached.count().saturating_add(1) >= self.needed
    }

    /// Counts the votes for this Duke in `epoch`, that are waited for `until` then. Its own counts once that is on disk:
    /// nobody acts on one that a crash would take back, whoever else voted for it.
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
        // Who slept cannot know whether the others have elected another meanwhile.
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

/// What this Duke has done about leading.
#[derive(Debug, Default)]
pub(crate) struct Ballot {
    /// When it stands, if the master is still down then.
    due: Option<Time>,
    /// Not before: another one that was voted for is given its time.
    not_before: Option<Time>,
    /// The same once the master is back: then attempts that came to nothing no longer add to that time.
    not_before_anew: Option<Time>,
    /// What kept it from standing, as it was told.
    obstacle: Option<&'static str>,
    /// Elections lost in a row.
    lost: u32,
    /// Votes given to others in a row.
    given: u32,
    /// Lapses of this Duke since the last of them.
    lapses: u32,
    /// The sequence with which this Duke's own last vote is durable.
    own_vote: u64,
    /// The highest epoch in which another member asked for a vote, given or not.
    rival: u64,
}

/// How long to wait after so many attempts that came to nothing. They may have come to nothing because a vote takes
/// longer to be durable than anybody waited.
fn growing(first: Duration, before: u32) -> Duration {
    first.saturating_mul(1 << before.min(DOUBLINGS_MAX))
}

impl Ballot {
    /// When this Duke stands, if the master is still down then.
    pub(crate) fn due(&self) -> Option<Time> {
        self.due
    }

    /// The master is another one: earlier elections mean nothing any more.
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    /// There is no reason for an election.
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

    /// This Duke does not stand for now, whatever the others do.
    pub(crate) fn abstain(&mut self) {
        self.due = None;
    }

    /// Takes a turn behind `rank` others, and `chance` milliseconds later. Who voted for another one gives it its time,
    /// unless that one is `gone`.
    pub(crate) fn take_turn(&mut self, now: Time, rank: u32, chance: u64, gone: bool) {
        let jitter = Duration::from_millis(chance).saturating_mul(rank.min(1));
        let turn = now.after(RANK_DELAY.saturating_mul(rank)).after(jitter);
        let earliest = self.not_before.filter(|_| !gone);
        self.due = Some(earliest.map_or(turn, |earliest| earliest.max(turn)));
    }

    /// It could not stand: it looks again soon. Says whether this obstacle is news.
    pub(crate) fn is_hindered(&mut self, now: Time, obstacle: &'static str) -> bool {
        self.due = Some(now.after(OBSTACLE_PAUSE));
        self.obstacle.replace(obstacle) != Some(obstacle)
    }

    /// What kept it from standing when it was last its turn.
    pub(crate) fn obstacle(&self) -> Option<&'static str> {
        self.obstacle
    }

    /// Stands, with a vote for itself that is durable with the sequence `own`. Says how long it waits for votes, if the first
    /// election takes `patience`.
    pub(crate) fn stand(&mut self, own: u64, patience: Duration) -> Duration {
        (self.due, self.own_vote) = (None, own);
        growing(patience, self.lost)
    }

    /// The sequence with which its own last vote is durable.
    pub(crate) fn own_vote(&self) -> u64 {
        self.own_vote
    }

    /// How long nodes may take to say how much they have, if they may take `patience` at first: they may have said nothing
    /// in time before.
    pub(crate) fn selection(&self, patience: Duration, most: Duration) -> Duration {
        growing(patience, self.lost).min(most.max(patience))
    }

    /// So long is the span in which the next attempt follows, in milliseconds; chance chooses when.
    pub(crate) fn retry_span_ms(&self, most: u64) -> u64 {
        let lost = u64::from(self.lost).saturating_add(1);
        RETRY_MS.saturating_mul(lost).min(most)
    }

    /// It came to nothing; another attempt follows at a time of this Duke's own. Whom it chose cannot be promoted: then
    /// it chooses anew at once, the second time after a pause.
    pub(crate) fn retry(&mut self, now: Time, chance: u64, soon: bool) {
        let wait = Duration::from_millis(50_u64.saturating_add(chance));
        let at_once = soon && self.lost == 0;
        self.lost = self.lost.saturating_add(1);
        self.due = Some(if at_once { now } else { now.after(wait) });
    }

    /// Nobody was fit to be promoted, or to elect this Duke.
    pub(crate) fn note_obstacle(&mut self, obstacle: &'static str) {
        self.obstacle = Some(obstacle);
    }

    /// Voted for another one, which is given the time of an election and a promotion.
    pub(crate) fn voted(&mut self, now: Time, patience: Duration, chance: u64) {
        let from = now.after(Duration::from_millis(chance));
        let earliest = from.after(growing(patience, self.given));
        (self.given, self.lapses) = (self.given.saturating_add(1), 0);
        (self.not_before, self.not_before_anew) = (Some(earliest), Some(from.after(patience)));
        self.due = self.due.map(|due| due.max(earliest));
    }

    /// This Duke did not run for so long, or its clock has leapt: that is no time in which it waited for another one. It has not
    /// heard meanwhile how far that one is.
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

    /// Whoever was voted for has made its master, and is waited for no longer.
    pub(crate) fn stop_waiting(&mut self) {
        (self.not_before, self.not_before_anew) = (None, None);
    }

    /// Another member asked for a vote in this epoch.
    pub(crate) fn heard_candidate(&mut self, epoch: u64) {
        self.rival = self.rival.max(epoch);
    }

    /// Whether nobody else has stood for election since this epoch, as far as this Duke heard.
    pub(crate) fn is_latest(&self, epoch: u64) -> bool {
        self.rival <= epoch
    }

    /// Whether another Duke that was voted for just now is given its time.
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
