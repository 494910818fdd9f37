//! Waiting for a condition. The timeout only catches hangs.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};

/// Longer than any step takes on a busy machine.
pub const PATIENCE: Duration = Duration::from_mins(3);
/// The pause between attempts grows from the first to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(2), Duration::from_millis(25));

/// Retries until `attempt` succeeds. Panics with its last error after [`PATIENCE`].
#[track_caller]
pub fn until_ok<T>(what: &str, mut attempt: impl FnMut() -> Result<T>) -> T {
    let start = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(error) if start.elapsed() > PATIENCE => panic!("timed out: {what}: {error:#}"),
            Err(_) => sleep((start.elapsed() / 50).clamp(PAUSES.0, PAUSES.1)),
        }
    }
}

/// Retries until `attempt` returns a value.
#[track_caller]
pub fn until_some<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    until_ok(what, || attempt().context("it did not happen"))
}

/// Waits until `condition` holds.
#[track_caller]
pub fn until(what: &str, mut condition: impl FnMut() -> bool) {
    until_some(what, || condition().then_some(()));
}
