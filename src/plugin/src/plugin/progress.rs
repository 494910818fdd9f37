//! What a long command prints to standard error while it waits.

use std::{
    io::{self, Write as _},
    time::{Duration, Instant},
};

/// The pause between two looks at running work.
pub(super) const POLL: Duration = Duration::from_millis(500);
/// How long a pod may take to start before a command stops waiting.
pub(super) const START_MAX: Duration = Duration::from_mins(5);
const REPEAT: Duration = Duration::from_secs(10);

/// Prints a line to standard error.
pub(super) fn note(line: &str) {
    writeln!(io::stderr(), "{line}").ok();
}

/// Prints a state when it changes, and every ten seconds while it does not.
pub(super) struct Progress {
    begun: Instant,
    state: String,
    changed: Instant,
    shown: Instant,
}

impl Progress {
    pub(super) fn new() -> Self {
        let now = Instant::now();
        Self {
            begun: now,
            state: String::new(),
            changed: now,
            shown: now,
        }
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    /// How long the state has been the same.
    pub(super) fn unchanged(&self) -> Duration {
        self.changed.elapsed()
    }

    pub(super) fn show(&mut self, state: String) {
        if state != self.state {
            (self.state, self.changed) = (state, Instant::now());
        } else if self.shown.elapsed() < REPEAT {
            return;
        }
        self.shown = Instant::now();
        note(&format!("{} ({} s)", self.state, self.elapsed().as_secs()));
    }
}
