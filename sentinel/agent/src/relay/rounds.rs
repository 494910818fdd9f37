//! Schedules how long the relay or gate of a former master forwards clients to the new one. Does no I/O.
//!
//! Each round ends by disconnecting the clients, so that they reconnect through the Service. Another round follows if clients came
//! during the last one, and only if it would end before the deadline.

use std::time::Duration;

use tokio::time::Instant;

use super::tunnel::LAST_ANSWER;

/// The shortest round. A client in a blocking command is disconnected only after [`LAST_ANSWER`], and needs time to return.
pub(crate) const ROUND: Duration = LAST_ANSWER.saturating_add(Duration::from_millis(500));
/// The limit for all rounds together: enough for another operator to take over from a dead one, and for proxies to follow.
const LINGER_MAX: Duration = Duration::from_secs(15);

/// When forwarding ends in a pod that begins to stop `now`, and has to be done by `deadline`.
pub(crate) fn stop_time(now: Instant, deadline: Instant) -> Instant {
    deadline.min(now + LINGER_MAX)
}

/// The schedule of the rounds after the first.
#[derive(Debug)]
pub(crate) struct Rounds {
    deadline: Instant,
    length: Duration,
}

impl Rounds {
    /// Begins once the Service routes elsewhere. `length` is that of the second round.
    pub(crate) fn new(now: Instant, length: Duration) -> Self {
        Self {
            deadline: now + LINGER_MAX,
            length,
        }
    }

    /// When forwarding ends in a pod that keeps running.
    pub(crate) const fn deadline(&self) -> Instant {
        self.deadline
    }

    /// The end of a round that begins `now`, if there is time for one. A stopping pod runs short rounds until `stops_at`.
    pub(crate) fn next_end(&mut self, now: Instant, stops_at: Option<Instant>) -> Option<Instant> {
        let (length, deadline) = stops_at.map_or((self.length, self.deadline), |at| (ROUND, at));
        // Clients that read from this replica on purpose always return. Longer rounds disconnect them less often.
        self.length = self.length.saturating_mul(2);
        let end = now + length;
        (end <= deadline).then_some(end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_double_unless_the_pod_stops_and_end_by_the_deadline() {
        for (grace_seconds, expected) in [
            (None, vec![1500, 3000, 6000]),
            (Some(1), vec![]),
            (Some(3), vec![1500; 2]),
            (Some(60), vec![1500; 10]),
        ] {
            let mut now = Instant::now();
            let stops_at = grace_seconds.map(|it| stop_time(now, now + Duration::from_secs(it)));
            let (mut rounds, mut lengths) = (Rounds::new(now, ROUND), Vec::new());
            while let Some(end) = rounds.next_end(now, stops_at) {
                lengths.push((end - now).as_millis());
                now = end;
            }
            assert_eq!(lengths, expected, "{grace_seconds:?}");
        }
    }
}
