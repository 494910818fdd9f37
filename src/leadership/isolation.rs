//! Decides when a leader that reaches too few pods steps down, so that a replica on another node can try.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// How long pods may be unreachable. Kubernetes marks those of a lost node unready after 50 s, and they then no longer count.
const PATIENCE: Duration = Duration::from_mins(1);
/// Replaces [`PATIENCE`] if stepping down did not help, because every replica may have the same problem.
const PATIENCE_AGAIN: Duration = Duration::from_mins(10);
/// The interval between two checks.
const PERIOD: Duration = Duration::from_secs(2);

/// The state that a replica keeps from one term as leader to the next.
#[derive(Debug, Default)]
pub struct Isolation {
    /// Whether it has stepped down, and not reached the pods since.
    has_resigned: bool,
}

impl Isolation {
    /// Returns once `reaches` has reported `Some(false)` for long enough. It reports `None` while there are no pods to query.
    pub async fn wait(&mut self, reaches: impl Fn() -> Option<bool>) {
        let mut since = Instant::now();
        while since.elapsed() < self.patience() {
            sleep(PERIOD).await;
            let reaches = reaches();
            self.has_resigned &= reaches != Some(true);
            if reaches != Some(false) {
                since = Instant::now();
            }
        }
        self.has_resigned = true;
    }

    fn patience(&self) -> Duration {
        if self.has_resigned {
            PATIENCE_AGAIN
        } else {
            PATIENCE
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_leader_resigns_soon_unless_it_has_reached_nobody_since_it_last_did() {
        let mut isolation = Isolation::default();
        for (before, patience) in [
            (None, PATIENCE),
            (None, PATIENCE_AGAIN),
            (Some(true), PATIENCE),
        ] {
            let hour = timeout(Duration::from_hours(1), isolation.wait(|| before));
            assert!(hour.await.is_err());
            let begun = Instant::now();
            isolation.wait(|| Some(false)).await;
            assert_eq!(begun.elapsed(), patience);
        }
    }
}
