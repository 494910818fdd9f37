//! Limits what idle groups cost in a large installation: polls them less often, spreads the polls out, and decides whether their
//! connections are closed in between. Pure.
//!
//! Changes of objects and the Dukes' events wake a reconcile at once, whatever is decided here.

use std::time::Duration;

use super::plan::step::LATER;

/// The average time between two polls of idle groups: 100 polls per second.
const SPACING: Duration = Duration::from_millis(10);

/// The longest poll interval, before jitter.
const INTERVAL_MAX: Duration = Duration::from_secs(30);

/// The poll interval that replaces the planned one, if the group is idle and one of many.
pub(super) fn stretched(planned: Duration, pipelines: usize) -> Option<Duration> {
    let round = SPACING.saturating_mul(u32::try_from(pipelines).unwrap_or(u32::MAX));
    Some(round.min(INTERVAL_MAX)).filter(|interval| planned >= LATER && *interval > planned)
}

/// Whether a group that is polled at this stretched interval closes its connections in between.
///
/// TLS sessions take more memory than everything else that is kept for a group. At the longest interval, a connection would
/// serve only two polls before the pool replaces it.
pub(super) fn disconnects(stretched: Duration, uses_tls: bool) -> bool {
    uses_tls || stretched >= INTERVAL_MAX
}

/// Varies an idle group's interval by up to a quarter either way. Otherwise the groups that a
/// starting operator reconciles together would be polled in bursts from then on.
pub(super) fn jittered(interval: Duration, chance: u8) -> Duration {
    if interval < LATER {
        return interval;
    }
    interval.mul_f64(0.75 + f64::from(chance) / 512.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_idle_polls_are_spread_out() {
        assert_eq!(jittered(LATER, 0), LATER * 3 / 4);
        assert!((LATER..LATER * 5 / 4).contains(&jittered(LATER, u8::MAX)));
        assert_eq!(jittered(LATER / 2, 0), LATER / 2);
    }

    #[test]
    fn only_idle_groups_of_a_large_installation_are_polled_less_often() {
        assert_eq!(stretched(LATER, 500), None);
        assert_eq!(stretched(LATER, 2_000), Some(Duration::from_secs(20)));
        assert_eq!(stretched(LATER, usize::MAX), Some(INTERVAL_MAX));
        assert_eq!(stretched(LATER / 2, 2_000), None);
    }

    #[test]
    fn plaintext_connections_stay_open_below_three_thousand_groups() {
        let closes = |groups, tls| disconnects(stretched(LATER, groups).unwrap(), tls);
        assert!(!closes(2_999, false) && closes(3_000, false) && closes(501, true));
    }
}
