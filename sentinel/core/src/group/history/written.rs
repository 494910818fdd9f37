//! Recent samples of the master's offset, which convert a replica's lag from bytes into time.
//!
//! An offset alone does not show whether a replica lacks a millisecond or a minute of writes. The samples answer two
//! questions during a failover: whether a replica is far behind, and whether it is recent enough for bounded
//! durability, the setting that limits how many seconds of writes a failover may lose. Replication heartbeats advance
//! the offset too. A single one between two samples is not counted as a write, but two are as long as a write.

use std::{collections::VecDeque, ops::Range, time::Duration};

/// A replica that lacks writes older than this is far behind. It is slightly less than two polling periods, so that a
/// late reply does not stretch it to three.
const LAG_MAX: Duration = Duration::from_millis(1_800);

/// The limit for bounded durability, slightly more than one polling period.
const LAG_BOUNDED: Duration = Duration::from_millis(1_200);

/// For bounded durability, the longest time from the master's sample that a replica matches to the last write that
/// other replicas report. It is [`LAG_BOUNDED`] plus one polling period. What the master's samples do not use of it is
/// left for the replicas' reports.
const LAG_TOLD: Duration = Duration::from_millis(2_200);

/// The same limit measured from the query for that sample, so that it includes network delay. A promoted replica is
/// never known to lack writes from a longer period.
const LAG_PROMISED: Duration = Duration::from_millis(2_500);

/// The size of a replication heartbeat, `*1 $4 ping`. Every write is longer.
const HEARTBEAT_BYTES: u64 = 14;

/// The master's offset at one moment.
#[derive(Clone, Copy, Debug)]
struct Sample {
    /// Measured from the start of the engine's clock.
    at: Duration,
    /// An upper bound for the end of the last write in the reported stream.
    offset: u64,
    /// When the query was sent, if the master itself replied. A replica's report is only a lower bound for the master's
    /// offset.
    asked: Option<Duration>,
}

/// The offset samples of one history.
#[derive(Debug, Default)]
pub(super) struct Written {
    /// Oldest first. They include one sample older than [`LAG_MAX`], and all within [`LAG_TOLD`].
    samples: VecDeque<Sample>,
    /// The latest time at which a replica that reported a new highest offset may have received writes, capped at its
    /// next poll.
    told_until: Duration,
    /// The [floor](Self::floor) until a sample is old enough. It comes from a record or from the previous history.
    first_floor: u64,
    /// The highest reported offset, including heartbeats after the last write.
    streamed: Option<u64>,
}

impl Written {
    /// Starts from a persisted floor, without samples.
    pub(super) fn recall(floor: u64) -> Self {
        Self {
            first_floor: floor,
            ..Self::default()
        }
    }

    /// Records the master's own offset. `said` runs from the query to the arrival of the reply.
    pub(super) fn note(&mut self, said: Range<Duration>, offset: u64) {
        let offset = self.skip_heartbeat(offset);
        self.push(said.end, offset, Some(said.start));
    }

    /// Records a replica's offset, if it is higher than all samples. The replica reports that it last heard from the
    /// master at `heard`, and may have done so as late as `until`.
    pub(super) fn note_at_least(&mut self, heard: Duration, until: Duration, offset: u64) {
        let offset = self.skip_heartbeat(offset);
        if self.samples.iter().all(|sample| sample.offset < offset) {
            let last = self.samples.back().map_or(heard, |last| last.at);
            self.push(heard.max(last), offset, None);
            self.told_until = self.told_until.max(until);
        }
    }

    /// Takes over the samples of the history `before`, which this one continues at offset `fork`. A replica that was
    /// far behind there stays far behind.
    pub(super) fn inherit(&mut self, before: Self, fork: u64) {
        self.first_floor = self.first_floor.max(before.floor().min(fork));
        for Sample { at, offset, .. } in before.samples.into_iter().rev() {
            let (offset, asked) = (offset.min(fork), None);
            self.samples.push_front(Sample { at, offset, asked });
        }
    }

    /// Whether a server at offset `part` is known to lack writes made long before the newest sample.
    pub(super) fn is_outdated(&self, part: u64) -> bool {
        part < self.floor()
    }

    /// The offset known to have been written more than [`LAG_MAX`] before the newest sample.
    pub(super) fn floor(&self) -> u64 {
        let older = self.samples.iter().rfind(|it| self.age(it) > LAG_MAX);
        older.map_or(self.first_floor, |sample| sample.offset)
    }

    /// Whether offset `part` is known to be recent enough for bounded durability. Writes that the master has not
    /// reported itself may be of any age.
    pub(super) fn is_within_bound(&self, part: u64) -> bool {
        let has_all = |last: &Sample| !is_written_between(part, last.offset);
        self.samples.back().is_some_and(has_all) || self.matches_recent_word(part)
    }

    /// Whether the master reported an offset of at most `part` shortly before its last known activity.
    fn matches_recent_word(&self, part: u64) -> bool {
        let mut words = self.samples.iter().filter_map(|it| Some((it, it.asked?)));
        let last_word = words.clone().next_back();
        let matched = words.rfind(|(word, _)| word.offset <= part);
        let (Some((matched, asked)), Some((last_word, _))) = (matched, last_word) else {
            return false;
        };
        last_word.at.saturating_sub(matched.at) <= LAG_BOUNDED
            && self.told_until.saturating_sub(matched.at) <= LAG_TOLD
            && self.told_until.max(last_word.at).saturating_sub(asked) <= LAG_PROMISED
    }

    /// Records that the stream has reached `offset`, and returns an upper bound for the end of its last write. Only a
    /// single heartbeat can be skipped, because two are as long as a write.
    fn skip_heartbeat(&mut self, offset: u64) -> u64 {
        let is_idle = self
            .streamed
            .is_some_and(|before| !is_written_between(before, offset));
        self.streamed = self.streamed.max(Some(offset));
        let last = self.samples.iter().map(|sample| sample.offset).max();
        last.filter(|_| is_idle)
            .map_or(offset, |last| last.min(offset))
    }

    fn push(&mut self, at: Duration, offset: u64, asked: Option<Duration>) {
        self.samples.push_back(Sample { at, offset, asked });
        while let (Some(first), Some(next)) = (self.samples.front(), self.samples.get(1))
            && self.age(first) > LAG_TOLD
            && self.age(next) > LAG_MAX
        {
            self.samples.pop_front();
        }
    }

    /// How much older a sample is than the newest one.
    fn age(&self, sample: &Sample) -> Duration {
        let last = self.samples.back().map_or(sample.at, |last| last.at);
        last.saturating_sub(sample.at)
    }
}

/// Whether a write may lie between two offsets of one stream.
fn is_written_between(earlier: u64, later: u64) -> bool {
    !matches!(later.saturating_sub(earlier), 0 | HEARTBEAT_BYTES)
}

#[cfg(test)]
mod tests {
    use super::{super::tests::at_once, *};

    const fn at(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn within_the_bound_is_who_had_everything_a_second_before_the_end() {
        let mut written = Written::default();
        let within = |written: &Written| [99, 100, 200].map(|part| written.is_within_bound(part));
        assert_eq!(within(&written), [false; 3], "nothing is known");
        written.note(at_once(at(0)), 100);
        written.note(at_once(at(1_000)), 200);
        assert_eq!(within(&written), [false, true, true]);
        written.note(at_once(at(2_000)), 200);
        assert_eq!(within(&written), [false, false, true]);
        written.note(at_once(at(9_000)), 201);
        assert_eq!(within(&written), [false; 3], "nobody told of seven seconds");
    }

    #[test]
    fn outdated_is_who_lacks_what_was_told_two_questions_before_the_last() {
        for late in [0, 1, 150] {
            let mut written = Written::default();
            for (heard, offset) in [(0, 100), (1_000 + late, 200), (2_000, 300), (3_000, 400)] {
                written.note(at_once(at(heard)), offset);
            }
            let outdated = [199, 200].map(|part| written.is_outdated(part));
            assert_eq!(outdated, [true, false], "{late} ms late");
        }
    }

    #[test]
    fn heartbeats_leave_nobody_behind_and_the_shortest_write_does() {
        for (step, lags) in [(HEARTBEAT_BYTES, false), (17, true)] {
            let mut written = Written::default();
            for second in 0..10 {
                written.note_at_least(at(second * 1_000), at(second * 1_000), 100 + second * step);
                written.note(at_once(at(second * 1_000)), 100 + second * step);
            }
            assert_eq!(written.is_outdated(100), lags);
            assert_eq!(written.is_within_bound(100), !lags);
        }
    }

    /// The Dukes lose the master first, then its replicas do, one after the other.
    #[test]
    fn who_lacks_only_a_heartbeat_that_another_replica_got_has_all_writes() {
        let mut written = Written::default();
        written.note(at_once(at(0)), 100);
        written.note_at_least(at(3_000), at(3_000), 500 + HEARTBEAT_BYTES);
        written.note_at_least(at(3_000), at(3_000), 500);
        assert!(written.is_within_bound(500) && !written.is_within_bound(499));
    }

    /// The master writes a byte a millisecond. It is cut off from the Dukes and one replica at once, and from the other one later.
    #[test]
    fn a_cut_in_two_steps_leaves_the_first_replica_within_the_bound() {
        let is_within = |cut: u64, longer: u64, period: u64| {
            let mut written = Written::default();
            for beat in (0..=cut).step_by(1_000) {
                written.note(at_once(at(beat)), beat);
                written.note_at_least(at(beat), at(beat + 1_000), beat + 1);
            }
            let last = cut + longer;
            written.note_at_least(at(last), at(last + period), last);
            written.is_within_bound(cut)
        };
        for cut in 5_000..6_000 {
            assert!(is_within(cut, 950, 250), "{cut}");
            assert!(
                !is_within(cut, 1_951, 250) && !is_within(cut, 1_201, 1_000),
                "{cut}"
            );
        }
    }

    /// The master writes a byte a millisecond, and answers at once. That answer is held up, and is the last.
    #[test]
    fn a_word_of_the_master_is_as_old_as_its_question() {
        let is_within = |delay: u64, last: u64| {
            let mut written = Written::default();
            written.note(at(0)..at(delay), 1);
            written.note_at_least(at(last), at(last), last);
            written.is_within_bound(1)
        };
        for delay in [300, 1_000, 2_000] {
            assert!(is_within(delay, 2_500), "{delay}");
            assert!(!is_within(delay, 2_501), "{delay}");
        }
    }

    #[test]
    fn a_replica_that_tells_of_a_little_more_than_the_master_widens_nothing() {
        let mut written = Written::default();
        for beat in [0, 1_000, 2_000] {
            written.note(at_once(at(beat)), beat);
            written.note_at_least(at(beat + 1), at(beat + 1), beat + 20);
        }
        assert!(written.is_within_bound(1_000) && !written.is_within_bound(999));
    }

    #[test]
    fn a_replica_that_lags_does_not_vouch_for_itself() {
        let mut written = Written::default();
        written.note_at_least(at(0), at(0), 100);
        written.note_at_least(at(1), at(1), 10_000);
        assert!(!written.is_within_bound(100));
    }

    #[test]
    fn a_replica_tells_of_what_the_master_did_not() {
        let mut written = Written::default();
        written.note(at_once(at(0)), 100);
        written.note_at_least(at(5_000), at(5_000), 100);
        assert!(written.is_within_bound(100), "nothing more was written");
        written.note_at_least(at(5_000), at(5_000), 150);
        assert!(!written.is_within_bound(100) && written.is_within_bound(150));
        assert!(written.is_outdated(99) && !written.is_outdated(100));
    }
}
