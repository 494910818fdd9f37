//! Limits what idle groups cost in a large installation: polls them less often, spreads the polls out, and decides whether their
//! connections are closed in between. Pure.
//!
//! Changes of objects and the Dukes' events wake a reconcile at once, whatever is decided here.

use std::time::Duration;

use super::{
    observe::{DataPod, Observation, incident::Incidents},
    plan::{input::Requirements, step::LATER},
};
use crate::api::{ConditionType, Phase, Reason};

/// The average time between two polls of idle groups that are not calm: 100 polls per second.
const SPACING: Duration = Duration::from_millis(10);

/// The longest poll interval, before jitter.
const INTERVAL_MAX: Duration = Duration::from_secs(30);

/// How many times longer the stretched interval of a calm group is.
const CALM_FACTOR: u32 = 6;

/// The longest interval of a calm group. With jitter it stays below the five minutes for which a server's session ticket is valid,
/// and for which the status shows disconnected clients.
const CALM_INTERVAL_MAX: Duration = Duration::from_mins(2);

/// The poll interval that replaces the planned one, if the group is idle and one of many.
pub(super) fn stretched(planned: Duration, pipelines: usize, is_calm: bool) -> Option<Duration> {
    let round = SPACING.saturating_mul(u32::try_from(pipelines).unwrap_or(u32::MAX));
    let interval = round.min(INTERVAL_MAX);
    let longer = if is_calm {
        CALM_INTERVAL_MAX.min(interval * CALM_FACTOR)
    } else {
        interval
    };
    (planned >= LATER && interval > planned).then_some(longer)
}

/// Whether a group whose plan changed nothing can wait longer for its next poll: it is healthy, its Dukes report its failures,
/// it is far from every limit, and nothing waits for what only a poll shows.
pub(super) fn is_calm(
    desired: &Requirements,
    observed: &Observation,
    incidents: &Incidents,
) -> bool {
    let status = &observed.status;
    let has_room = |pod: &DataPod| {
        let found = pod.answer.given().zip(incidents.disk(pod));
        found.is_some_and(|(report, disk)| {
            let usage = &report.usage;
            usage.max_memory > 0
                && usage.counted <= usage.max_memory / 2
                && !usage.uses_connections(50)
                && disk.available_bytes >= disk.total_bytes / 2
        })
    };
    // Growth predicts from successive polls, and an update learns of its turn in one.
    let may_grow = desired
        .maintenance
        .spec
        .iter()
        .any(|it| it.grow_to.is_some());
    let maintained = ConditionType::Maintained.find(&status.conditions);
    let is_maintained = maintained.is_none_or(|it| {
        matches!(
            Reason::of(it),
            Some(Reason::AsWanted | Reason::UpdateCompleted)
        )
    });
    // Other shards, movers and gates publish no events.
    let is_simple =
        desired.shard.is_none() && observed.movers.is_empty() && observed.gates.is_empty();
    status.phase == Some(Phase::Ready)
        // A loss of data is reported only once a poll has seen the first keys.
        && status.had_data == Some(true)
        && desired.dukes > 0
        && observed.dukes.iter().all(|it| it.answer.given().is_some())
        && observed.data.iter().all(has_room)
        && is_simple
        && is_maintained
        && !may_grow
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
        assert_eq!(stretched(LATER, 500, false), None);
        assert_eq!(
            stretched(LATER, 2_000, false),
            Some(Duration::from_secs(20))
        );
        assert_eq!(stretched(LATER, usize::MAX, false), Some(INTERVAL_MAX));
        assert_eq!(stretched(LATER / 2, 2_000, false), None);
    }

    #[test]
    fn calm_groups_of_a_large_installation_are_polled_least() {
        assert_eq!(stretched(LATER, 500, true), None);
        assert_eq!(stretched(LATER, 1_000, true), Some(Duration::from_mins(1)));
        assert_eq!(stretched(LATER, usize::MAX, true), Some(CALM_INTERVAL_MAX));
        assert_eq!(stretched(LATER / 2, 2_000, true), None);
    }

    #[test]
    fn plaintext_connections_stay_open_below_three_thousand_groups() {
        let closes = |groups, tls| disconnects(stretched(LATER, groups, false).unwrap(), tls);
        assert!(!closes(2_999, false) && closes(3_000, false) && closes(501, true));
    }
}
