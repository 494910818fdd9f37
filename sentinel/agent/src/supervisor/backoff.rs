//! Decides whether and when the agent restarts a server that has exited. Does no I/O.
//!
//! If restarts do not help, the agent exits and leaves the failure to the container runtime. Kubernetes then shows the exit code,
//! the last log lines and a restart count.

use std::time::Duration;

/// The delay before the first restart. It doubles with each consecutive one.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// A run of this length resets the count of restarts.
const STEADY: Duration = Duration::from_mins(1);

/// The outcome of one run of the server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Life {
    pub(super) length: Duration,
    /// Whether the server loaded its configuration and data, and reported its role.
    pub(super) came_up: bool,
}

/// The restarts of one server.
#[derive(Debug)]
pub(super) struct Backoff {
    /// The maximum number of consecutive restarts.
    allowed: u32,
    in_a_row: u32,
}

impl Backoff {
    /// Allows this many consecutive restarts.
    pub(super) const fn new(allowed: u32) -> Self {
        Self {
            allowed,
            in_a_row: 0,
        }
    }

    /// Keeps the next exit from using up the restarts, because clients caused it and the server itself is healthy.
    pub(super) fn excuse(&mut self) {
        self.in_a_row = self.in_a_row.min(self.allowed / 2);
    }

    /// The delay before the next start, or `None` if the agent should give up.
    pub(super) fn after(&mut self, life: Life) -> Option<Duration> {
        if life.length >= STEADY {
            self.in_a_row = 0;
        }
        if !life.came_up || self.in_a_row >= self.allowed {
            return None;
        }
        let pause = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(self.in_a_row));
        self.in_a_row += 1;
        Some(pause.min(PAUSE_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pauses in milliseconds after lives of so many seconds, of which those of none never came up.
    fn pauses(allowed: u32, lives: &[u64]) -> Vec<u128> {
        let mut backoff = Backoff::new(allowed);
        let pauses = lives.iter().map_while(|seconds| {
            backoff.after(Life {
                length: Duration::from_secs(*seconds),
                came_up: *seconds > 0,
            })
        });
        pauses.map(|pause| pause.as_millis()).collect()
    }

    #[test]
    fn pauses_grow_until_the_agent_gives_up() {
        assert_eq!(pauses(5, &[1; 9]), [100, 200, 400, 800, 1600]);
        assert_eq!(pauses(99, &[1; 99]).last(), Some(&5000));
        assert!(pauses(0, &[3600]).is_empty());
    }

    #[test]
    fn excused_exits_use_up_no_restarts_unless_there_are_none() {
        for (allowed, expected) in [(5, Some(400)), (1, Some(100)), (0, None)] {
            let (mut backoff, mut pause) = (Backoff::new(allowed), None);
            for _ in 0..20 {
                backoff.excuse();
                pause = backoff.after(Life {
                    length: Duration::ZERO,
                    came_up: true,
                });
            }
            assert_eq!(pause, expected.map(Duration::from_millis));
        }
    }

    #[test]
    fn a_steady_life_makes_a_new_beginning() {
        assert_eq!(pauses(2, &[1, 59, 60, 1, 1]), [100, 200, 100, 200]);
    }

    #[test]
    fn a_server_that_never_came_up_is_not_tried_again() {
        assert_eq!(pauses(5, &[3600, 0, 1]), [100]);
    }
}
