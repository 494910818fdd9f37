//! When the master wrote what: turns bytes that a replica lacks into the time for which it lacks writes.

use std::{collections::VecDeque, time::Duration};

/// How far a replica may be behind a master that it is in touch with: what was written longer ago it has. A little less than
/// two periods of questions to the master, so that an answer that came late does not make three of them.
const LAG_MAX: Duration = Duration::from_millis(1_800);

/// The same where it is bounded what may be lost: a little more than from one question to the master to the next.
const LAG_BOUNDED: Duration = Duration::from_millis(1_200);

/// What a master's heartbeat adds to its stream: `*1 $4 ping`. Every write is longer.
const HEARTBEAT_BYTES: u64 = 14;

/// How far the master had written at one moment.
#[derive(Clone, Copy, Debug)]
struct Sample {
    /// After the beginning of time.
    at: Duration,
    /// Where its last write ends, at the latest.
    offset: u64,
    /// The master said so itself. By a replica's word it may have been any further.
    is_exact: bool,
}

/// What was told of one history.
#[derive(Debug, Default)]
pub(super) struct Written {
    /// The oldest first. They reach just beyond [`LAG_MAX`].
    samples: VecDeque<Sample>,
    /// The [floor](Self::floor) until a sample is old enough: that of a record, or of the history before.
    first_floor: u64,
    /// How far its stream went by the last word, with the heartbeats behind that write.
    streamed: Option<u64>,
}

impl Written {
    /// All that is known is that so much was written long ago.
    pub(super) fn recall(floor: u64) -> Self {
        Self {
            first_floor: floor,
            ..Self::default()
        }
    }

    /// The master says how far it is.
    pub(super) fn note(&mut self, heard: Duration, offset: u64) {
        let offset = self.skip_heartbeat(offset);
        self.push(heard, offset, true);
    }

    /// A replica says how far it is, which last heard the master at `heard`. That is news only if nobody has told of as much.
    pub(super) fn note_at_least(&mut self, heard: Duration, offset: u64) {
        let offset = self.skip_heartbeat(offset);
        if self.samples.iter().all(|sample| sample.offset < offset) {
            let last = self.samples.back().map_or(heard, |last| last.at);
            self.push(heard.max(last), offset, false);
        }
    }

    /// This history goes on from the one `before` at the offset `fork`: who was far behind there is so here.
    pub(super) fn inherit(&mut self, before: Self, fork: u64) {
        self.first_floor = self.first_floor.max(before.floor().min(fork));
        for Sample { at, offset, .. } in before.samples.into_iter().rev() {
            let (offset, is_exact) = (offset.min(fork), false);
            self.samples.push_front(Sample {
                at,
                offset,
                is_exact,
            });
        }
    }

    /// Whether whoever has no more than `part` is known to lack what was written long before the master was last heard of.
    pub(super) fn is_outdated(&self, part: u64) -> bool {
        part < self.floor()
    }

    /// How much is known to have been written that long before.
    pub(super) fn floor(&self) -> u64 {
        let older = self.samples.iter().rfind(|it| self.age(it) > LAG_MAX);
        older.map_or(self.first_floor, |sample| sample.offset)
    }

    /// Whether it is known to lack no more than may be lost where that is bounded. What was written while the master did not
    /// tell of it may be of any age.
    pub(super) fn is_within_bound(&self, part: u64) -> bool {
        let has_all = self
            .samples
            .back()
            .is_some_and(|last| !is_written_between(part, last.offset));
        let is_matched = |sample: &Sample| sample.is_exact && sample.offset <= part;
        has_all
            || self
                .samples
                .iter()
                .any(|sample| is_matched(sample) && self.age(sample) <= LAG_BOUNDED)
    }

    /// The stream goes to this offset. Returns where its last write ends, at the latest: two heartbeats are as long as a write.
    fn skip_heartbeat(&mut self, offset: u64) -> u64 {
        let is_idle = self
            .streamed
            .is_some_and(|before| !is_written_between(before, offset));
        self.streamed = self.streamed.max(Some(offset));
        let last = self.samples.iter().map(|sample| sample.offset).max();
        last.filter(|_| is_idle)
            .map_or(offset, |last| last.min(offset))
    }

    fn push(&mut self, at: Duration, offset: u64, is_exact: bool) {
        self.samples.push_back(Sample {
            at,
            offset,
            is_exact,
        });
        while self
            .samples
            .get(1)
            .is_some_and(|next| self.age(next) > LAG_MAX)
        {
            self.samples.pop_front();
        }
    }

    /// How long before the last one a sample was taken.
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
    use super::*;

    const fn at(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn within_the_bound_is_who_had_everything_a_second_before_the_end() {
        let mut written = Written::default();
        let within = |written: &Written| [99, 100, 200].map(|part| written.is_within_bound(part));
        assert_eq!(within(&written), [false; 3], "nothing is known");
        written.note(at(0), 100);
        written.note(at(1_000), 200);
        assert_eq!(within(&written), [false, true, true]);
        written.note(at(2_000), 200);
        assert_eq!(within(&written), [false, false, true]);
        written.note(at(9_000), 201);
        assert_eq!(within(&written), [false; 3], "nobody told of seven seconds");
    }

    #[test]
    fn outdated_is_who_lacks_what_was_told_two_questions_before_the_last() {
        for late in [0, 1, 150] {
            let mut written = Written::default();
            for (heard, offset) in [(0, 100), (1_000 + late, 200), (2_000, 300), (3_000, 400)] {
                written.note(at(heard), offset);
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
                written.note_at_least(at(second * 1_000), 100 + second * step);
                written.note(at(second * 1_000), 100 + second * step);
            }
            assert_eq!(written.is_outdated(100), lags);
            assert_eq!(written.is_within_bound(100), !lags);
        }
    }

    /// The Dukes lose the master first, then its replicas do, one after the other.
    #[test]
    fn who_lacks_only_a_heartbeat_that_another_replica_got_has_all_writes() {
        let mut written = Written::default();
        written.note(at(0), 100);
        written.note_at_least(at(2_000), 500 + HEARTBEAT_BYTES);
        written.note_at_least(at(2_000), 500);
        assert!(written.is_within_bound(500) && !written.is_within_bound(499));
    }

    #[test]
    fn a_replica_that_lags_does_not_vouch_for_itself() {
        let mut written = Written::default();
        written.note_at_least(at(0), 100);
        written.note_at_least(at(1), 10_000);
        assert!(!written.is_within_bound(100));
    }

    #[test]
    fn a_replica_tells_of_what_the_master_did_not() {
        let mut written = Written::default();
        written.note(at(0), 100);
        written.note_at_least(at(5_000), 100);
        assert!(written.is_within_bound(100), "nothing more was written");
        written.note_at_least(at(5_000), 150);
        assert!(!written.is_within_bound(100) && written.is_within_bound(150));
        assert!(written.is_outdated(99) && !written.is_outdated(100));
    }
}
