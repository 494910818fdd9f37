//! Progress reports on standard error, so that a command that waits is never silent for long.

use std::{
    io::{self, Write as _},
    time::{Duration, Instant},
};

/// The interval at which commands poll running work.
pub(crate) const POLL: Duration = Duration::from_millis(500);
/// How long a pod may take to start before a command stops waiting.
pub(crate) const START_MAX: Duration = Duration::from_mins(5);
const REPEAT: Duration = Duration::from_secs(10);
/// How long [`with_progress`] waits before each line.
const SILENCE: Duration = Duration::from_secs(2);

/// Prints a line to standard error.
pub(crate) fn note(line: &str) {
    writeln!(io::stderr(), "{line}").ok();
}

/// Prints `what` and the elapsed time to standard error, until `work` ends.
pub(crate) fn with_progress<T>(
    what: &str,
    work: impl Future<Output = T>,
) -> impl Future<Output = T> {
    let (begun, mut work) = (Instant::now(), Box::pin(work));
    async move {
        loop {
            if let Ok(done) = tokio::time::timeout(SILENCE, &mut work).await {
                return done;
            }
            writeln!(io::stderr(), "{what} ({} s)", begun.elapsed().as_secs()).ok();
        }
    }
}

/// Prints a state when it changes, and every ten seconds while it does not.
pub(crate) struct Progress {
    begun: Instant,
    state: String,
    changed: Instant,
    shown: Instant,
}

impl Progress {
    pub(crate) fn new() -> Self {
        let now = Instant::now();
        Self {
            begun: now,
            state: String::new(),
            changed: now,
            shown: now,
        }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    /// How long the state has been the same.
    pub(crate) fn unchanged(&self) -> Duration {
        self.changed.elapsed()
    }

    pub(crate) fn show(&mut self, state: String) {
        if state != self.state {
            (self.state, self.changed) = (state, Instant::now());
        } else if self.shown.elapsed() < REPEAT {
            return;
        }
        self.shown = Instant::now();
        note(&format!("{} ({} s)", self.state, self.elapsed().as_secs()));
    }
}
