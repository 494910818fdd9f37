//! The engine's monotonic time, in milliseconds from an origin that the caller chooses.
//!
//! The engine never reads a clock, so tests and the simulator control time completely.

use std::time::Duration;

/// A point in monotonic time, in milliseconds.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct Time(u64);

impl Time {
    /// The time `millis` milliseconds after the origin.
    #[must_use]
    pub const fn from_millis(millis: u64) -> Self {
        Self(millis)
    }

    /// Milliseconds since the origin.
    #[must_use]
    pub const fn as_millis(self) -> u64 {
        self.0
    }

    /// The point `wait` later.
    #[must_use]
    pub fn after(self, wait: Duration) -> Self {
        Self(self.0.saturating_add(millis(wait)))
    }

    /// The next multiple of `period`. Aligning periodic work lets the process wake once for all tasks with the same
    /// period.
    pub(crate) fn beat(self, period: Duration) -> Self {
        let period = millis(period).max(1);
        let beats = self.0.checked_div(period).unwrap_or(0).saturating_add(1);
        Self(beats.saturating_mul(period))
    }

    /// The time elapsed since `earlier`, or zero if that is in the future.
    #[must_use]
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }
}

/// The earliest of the times that are set.
pub(crate) fn earliest<const N: usize>(times: [Option<Time>; N]) -> Option<Time> {
    times.iter().flatten().min().copied()
}

/// A duration in whole milliseconds.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_done_as_often_is_done_together() {
        let second = Duration::from_secs(1);
        let next = |now| Time::from_millis(now).beat(second).as_millis();
        assert_eq!([0, 1, 999, 1_000].map(next), [1_000, 1_000, 1_000, 2_000]);
    }
}
