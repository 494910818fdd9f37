//! Adapts the master's timeout to its recent response times, in managed mode.
//!
//! A master that always replies at once is declared down sooner than one that stalls occasionally or is behind a lossy
//! network. `down-after-milliseconds` is the upper limit, and also applies until the master has replied once.
//!
//! ```text
//! shortest = max(down-after − max(down-after / 4, 300 ms), 700 ms)
//! timeout  = min(shortest + 4 × the longest recent response time, down-after)
//! ```

use std::time::Duration;

/// The timeout is never shortened below this. By then the agent's lease has stopped a partitioned master from accepting
/// writes, and TCP has retransmitted a lost packet twice.
const SHORTEST: Duration = Duration::from_millis(700);
/// Silence counts from the next PING, up to 250 ms after a node is lost, and the election follows. With this head start, the failover
/// ends within down-after. A client with the same timeout then finds the new master at its first retry.
const HEAD_START: Duration = Duration::from_millis(300);
/// The margin is this multiple of the longest recent response time.
const FACTOR: u32 = 4;
/// Each reply reduces the margin by one part in this many. At four PINGs a second, it halves in eleven seconds.
const DECAY: u32 = 64;

/// A master's recent response times.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Latency {
    /// The time added to the shortest timeout. `None` until the master has replied once.
    margin: Option<Duration>,
}

impl Latency {
    /// Forgets all measurements.
    pub(crate) fn reset(&mut self) {
        self.margin = None;
    }

    /// Records that the master responded after `waited`.
    pub(crate) fn note(&mut self, waited: Duration, down_after: Duration) {
        let known = self.margin.unwrap_or_default();
        let remembered = known.saturating_sub(part(known, DECAY));
        self.margin = Some(remembered.max(waited.saturating_mul(FACTOR).min(down_after)));
    }

    /// How long the master may be silent, unless a [veto](super::veto) extends that.
    pub(crate) fn timeout(self, down_after: Duration) -> Duration {
        let head_start = part(down_after, 4).max(HEAD_START);
        let shortest = down_after.saturating_sub(head_start).max(SHORTEST);
        let margin = self.margin.unwrap_or(down_after);
        let millis = shortest.saturating_add(margin).min(down_after).as_millis();
        u64::try_from(millis).map_or(down_after, Duration::from_millis)
    }
}

fn part(whole: Duration, parts: u32) -> Duration {
    whole.checked_div(parts).unwrap_or(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The time-out after so many answers that each took so long, one row after the other; all in milliseconds.
    fn timeout(down_after: u64, answers: &[(u32, u64)]) -> u128 {
        let (down_after, mut latency) = (Duration::from_millis(down_after), Latency::default());
        for (count, waited) in answers {
            (0..*count).for_each(|_| latency.note(Duration::from_millis(*waited), down_after));
        }
        latency.timeout(down_after).as_millis()
    }

    #[test]
    fn a_master_earns_a_shorter_time_out_by_answering_at_once() {
        assert_eq!(timeout(1_000, &[]), 1_000);
        assert_eq!(timeout(1_000, &[(1, 1)]), 704);
        assert_eq!(timeout(1_000, &[(1_000, 1)]), 704);
        assert_eq!(timeout(1_000, &[(1_000, 30)]), 820);
    }

    #[test]
    fn one_long_wait_brings_down_after_back_for_a_while() {
        assert_eq!(timeout(1_000, &[(1_000, 1), (1, 200)]), 1_000);
        assert_eq!(timeout(1_000, &[(1, 200), (60, 1)]), 1_000);
        assert_eq!(timeout(1_000, &[(1, 3_600_000), (1_000, 1)]), 704);
    }

    #[test]
    fn it_never_exceeds_down_after_and_is_not_shortened_below_the_lease() {
        for (down_after, least) in [
            (200, 200),
            (700, 700),
            (900, 700),
            (1_100, 800),
            (30_000, 22_500),
        ] {
            assert_eq!(timeout(down_after, &[(9_000, 0)]), least);
            assert_eq!(timeout(down_after, &[(1, 60_000)]), u128::from(down_after));
        }
    }
}
