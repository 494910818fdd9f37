//! A common clock for periodic polls, so that they share their wake-ups.
//!
//! At rest, waking the agent and the server costs more than the polls themselves. Polls whose periods divide each other wake both
//! processes only as often as the most frequent one.

use std::time::Duration;

use tokio::time::Instant;

thread_local! {
    /// Each runtime has one thread, and in tests a clock of its own.
    static ORIGIN: Instant = Instant::now();
}

/// The time until the next multiple of `period`, which is never longer than that.
pub(crate) fn until_next(period: Duration) -> Duration {
    let passed = ORIGIN.with(Instant::elapsed).as_nanos() % period.as_nanos();
    period.saturating_sub(Duration::from_nanos(passed.try_into().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn polls_that_begin_at_different_times_wake_together() {
        let (short, long) = (Duration::from_millis(250), Duration::from_secs(1));
        assert_eq!(until_next(long), long);
        sleep(Duration::from_millis(870)).await;
        assert_eq!(until_next(short), until_next(long));
        sleep(until_next(long)).await;
        assert!(until_next(short) > short / 2, "a beat is used once");
    }
}
