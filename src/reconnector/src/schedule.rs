//! Decides when to sweep the node again: very often just after an abort, and with growing pauses as a suspicion ages. No I/O.

use std::time::{Duration, Instant};

/// How long after a suspicion sweeps repeat rapidly, if one aborted a connection. kube-proxy may need a second to stop
/// using a lost pod, so a client that reconnects can reach it again.
const FOLLOW_UP: Duration = Duration::from_secs(3);
const FOLLOW_UP_PAUSE: Duration = Duration::from_millis(20);
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// The sweeps since the newest suspicion.
#[derive(Debug)]
pub(crate) struct Schedule {
    suspected: Instant,
    has_aborted: bool,
}

impl Schedule {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            suspected: now,
            has_aborted: false,
        }
    }

    /// Starts again for a new suspicion, and continues a running follow-up.
    pub(crate) fn restart(&mut self, now: Instant) {
        self.has_aborted &= now.duration_since(self.suspected) < FOLLOW_UP;
        self.suspected = now;
    }

    /// The pause after a sweep.
    pub(crate) fn pause(&mut self, has_aborted: bool, now: Instant) -> Duration {
        self.has_aborted |= has_aborted;
        let age = now.duration_since(self.suspected);
        if self.has_aborted && age < FOLLOW_UP {
            FOLLOW_UP_PAUSE
        } else {
            age.clamp(PAUSE_MIN, PAUSE_MAX)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of sweeps in the first hour, if each one aborts a connection or none does.
    fn sweeps(has_aborted: bool) -> usize {
        let start = Instant::now();
        let mut schedule = Schedule::new(start);
        let next = |now: &Instant| Some(*now + schedule.pause(has_aborted, *now));
        let times = std::iter::successors(Some(start), next);
        times
            .take_while(|it| *it < start + Duration::from_hours(1))
            .count()
    }

    #[test]
    fn sweeps_back_off_also_while_a_client_keeps_dialling_a_lost_pod() {
        assert_eq!((sweeps(false), sweeps(true)), (68, 214));
    }

    #[test]
    fn only_a_recent_abort_is_followed_up() {
        let start = Instant::now();
        let mut schedule = Schedule::new(start);
        assert_eq!(schedule.pause(true, start), FOLLOW_UP_PAUSE);
        for (seconds, pause) in [(2, FOLLOW_UP_PAUSE), (9, PAUSE_MIN)] {
            let now = start + Duration::from_secs(seconds);
            schedule.restart(now);
            assert_eq!(schedule.pause(false, now), pause);
        }
    }
}
