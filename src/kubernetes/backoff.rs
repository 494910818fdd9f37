//! Exponential backoff for failed requests. Pure: the caller supplies the time and the randomness.

use std::time::{Duration, Instant};

/// The first pause after a conflict with a newer version. The watch catches up within milliseconds.
pub const STALE: Duration = Duration::from_millis(50);

/// The first pause after any other refusal.
pub const REFUSED: Duration = Duration::from_millis(200);

/// The longest pause, before jitter. A request that keeps failing is sent about once a minute.
pub const LONGEST: Duration = Duration::from_mins(1);

/// The longest pause for a request that routes clients to the master.
pub const LONGEST_WITHOUT_MASTER: Duration = Duration::from_secs(5);

/// The pause after this many consecutive failures. It starts at `first` and doubles up to `longest`. `chance` adds up to a
/// quarter as jitter, so that requests that failed together are not retried together.
#[must_use]
pub fn pause((first, longest): (Duration, Duration), failures: u32, chance: u8) -> Duration {
    let pause = doubled(first, failures.saturating_sub(1), longest);
    pause.saturating_add(pause.saturating_mul(u32::from(chance)) / 1024)
}

/// Doubles `first` this many `times`, up to `longest`.
#[must_use]
pub fn doubled(first: Duration, times: u32, longest: Duration) -> Duration {
    let factor = 2_u32.saturating_pow(times.min(16));
    first.saturating_mul(factor).min(longest)
}

/// A request that was not accepted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Refusal {
    /// The request's content. A request with different content is sent at once.
    pub content: String,
    /// The number of consecutive failures.
    pub failures: u32,
    /// When it may be sent again.
    pub until: Instant,
    /// The error for the status. `None` while it may only be a conflict with a newer version.
    pub message: Option<String>,
    /// Whether an object of another owner has the name.
    pub is_foreign: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_to_a_minute_and_never_shrink() {
        let pauses: Vec<Duration> = (1..40)
            .map(|failures| pause((REFUSED, LONGEST), failures, 0))
            .collect();
        assert_eq!(pauses.first(), Some(&REFUSED));
        assert!(pauses.is_sorted());
        assert_eq!(pauses.last(), Some(&LONGEST));
        assert_eq!(pause((STALE, LONGEST), u32::MAX, 0), LONGEST);
    }

    #[test]
    fn chance_only_makes_a_pause_longer() {
        for chance in [1, 128, 255] {
            let longer = pause((REFUSED, LONGEST), 30, chance);
            assert!(longer > LONGEST && longer < LONGEST * 5 / 4, "{longer:?}");
        }
    }
}
