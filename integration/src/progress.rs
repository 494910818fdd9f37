//! What a person at the terminal sees while something takes long.
//!
//! Writes lines to standard error: standard output belongs to results that programs read.

use std::{
    future::Future,
    io::Write,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

/// How often a step that still runs says so.
const REMINDER_PERIOD: Duration = Duration::from_secs(8);

/// What was shown, and how long after the recording began.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shown {
    /// When.
    pub at: Duration,
    /// The line, or several.
    pub text: String,
}

/// A terminal belongs to the whole process, and so does its recording.
static RECORDING: Mutex<Option<(Instant, Vec<Shown>)>> = Mutex::new(None);

/// Keeps from now on what is shown and printed.
pub fn record() {
    *RECORDING.lock().unwrap_or_else(PoisonError::into_inner) = Some((Instant::now(), Vec::new()));
}

/// Ends the recording, and returns what was kept.
#[must_use]
pub fn recorded() -> Vec<Shown> {
    let recording = RECORDING
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .take();
    recording.map(|(_, shown)| shown).unwrap_or_default()
}

fn keep(line: &str) {
    let mut recording = RECORDING.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((began, shown)) = &mut *recording {
        shown.push(Shown {
            at: began.elapsed(),
            text: line.to_owned(),
        });
    }
}

/// Shows one line.
pub fn say(line: &str) {
    keep(line);
    remind(line);
}

/// Shows a line that is no news, and is left out of a recording.
fn remind(line: &str) {
    // Nobody is left to be told when standard error is closed.
    writeln!(std::io::stderr().lock(), "{line}").ok();
}

/// Prints one line of a result to standard output.
pub fn print(line: &str) {
    keep(line);
    // A reader that went away, as `head` does, wants no more.
    writeln!(std::io::stdout().lock(), "{line}").ok();
}

/// Carries out one step and shows how long it takes, every eight seconds while it runs and at its end.
pub async fn step<T>(what: &str, work: impl Future<Output = T>) -> T {
    let started = Instant::now();
    let mut reminder = tokio::time::interval_at(
        tokio::time::Instant::now() + REMINDER_PERIOD,
        REMINDER_PERIOD,
    );
    let mut work = std::pin::pin!(work);
    loop {
        tokio::select! {
            outcome = &mut work => {
                say(&format!("{what}: {:.1} s", started.elapsed().as_secs_f64()));
                return outcome;
            }
            _ = reminder.tick() => remind(&format!("{what}: {} s …", started.elapsed().as_secs())),
        }
    }
}
