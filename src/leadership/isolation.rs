//! When a leader that reaches too few pods lets another replica try.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// How long pods may be out of reach. Kubernetes calls those of a lost node unready after 50 s, and they count no more then.
const PATIENCE: Duration = Duration::from_mins(1);
/// The same after the lead was given up in vain: every replica may be as badly off.
const PATIENCE_AGAIN: Duration = Duration::from_mins(10);
/// From one look to the next.
const PERIOD: Duration = Duration::from_secs(2);

/// What one replica knows of that, from one term to the next.
#[derive(Debug, Default)]
pub struct Isolation {
    /// Whether it has given the lead up, and reached nobody since.
    has_resigned: bool,
}

impl Isolation {
    /// Ends when `reaches` has said no for long enough. That says nothing while there is nobody to ask.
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
