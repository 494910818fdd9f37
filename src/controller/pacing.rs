//! Limits what idle groups cost in a large installation. Pure.
//!
//! Changes of objects and the Dukes' events wake a reconcile at once, whatever is decided here.

use std::time::Duration;

use super::plan::LATER;

/// The average time between two polls of idle groups: 100 polls per second.
const SPACING: Duration = Duration::from_millis(10);

/// Every group is polled at least this often.
const INTERVAL_MAX: Duration = Duration::from_secs(30);

/// The poll interval that replaces the planned one, if the group is idle and one of many.
pub(super) fn stretched(planned: Duration, pipelines: usize) -> Option<Duration> {
    let round = SPACING.saturating_mul(u32::try_from(pipelines).unwrap_or(u32::MAX));
    Some(round.min(INTERVAL_MAX)).filter(|interval| planned >= LATER && *interval > planned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_idle_groups_of_a_large_installation_are_polled_less_often() {
        assert_eq!(stretched(LATER, 500), None);
        assert_eq!(stretched(LATER, 2_000), Some(Duration::from_secs(20)));
        assert_eq!(stretched(LATER, usize::MAX), Some(INTERVAL_MAX));
        assert_eq!(stretched(LATER / 2, 2_000), None);
    }
}
