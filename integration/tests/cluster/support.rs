//! What the tests share besides the cluster: a group with its clients, faults for one pod, and common checks.
//!
//! Writers account for every acknowledged write. `STORIES_LONG` selects the long form of repeated tests.

use std::time::Duration;

use anyhow::{Result, ensure};
use integration::client::probe::Report;
use serde_json::{Value, json};

pub(crate) use self::{blow::Blow, group::Group};

pub(crate) mod blow;
pub(crate) mod counter;
pub(crate) mod diagnosis;
pub(crate) mod group;
pub(crate) mod libraries;
pub(crate) mod rotation;
pub(crate) mod secrecy;
pub(crate) mod stall;
pub(crate) mod terminal;
pub(crate) mod workload;
pub(crate) mod writers;

/// How many keys of a kilobyte are much: 300 MB, which take a replica seconds to copy.
pub(crate) const MUCH: usize = 300_000;
/// How many keys are enough where only their survival is asked.
pub(crate) const SOME: usize = 5_000;
/// A group that has no master for this long is hung.
pub(crate) const MASTERLESS: Duration = Duration::from_mins(2);
/// The timeout for a problem to appear in the status.
pub(crate) const TOLD: Duration = Duration::from_mins(2);
/// What a master that dies may take with it, of a hundred writes a second.
pub(crate) const UNREPLICATED: u64 = 3;
/// Delays every full copy by so many seconds: stands for the copy of a large data set.
pub(crate) const SLOW_COPIES: (&str, &str) = ("repl-diskless-sync-delay", "10");

/// The spec with these lines of redis.conf.
pub(crate) fn with_config(lines: &[&str]) -> Value {
    json!({ "pipeline": { "customConfig": lines } })
}

/// The spec whose copies are slow.
pub(crate) fn slow() -> Value {
    let (name, value) = SLOW_COPIES;
    with_config(&[&format!("{name} {value}")])
}

/// No acknowledged write is missing.
pub(crate) fn nothing_lost(who: &str, report: &Report) -> Result<()> {
    let gaps: Vec<_> = report.gaps.iter().filter(|gap| gap.ms >= 100).collect();
    ensure!(
        report.lost == 0,
        "{who}: {} of {} acknowledged writes are lost, the first {:?}; gaps {gaps:?}",
        report.lost,
        report.acknowledged,
        report.lost_writes,
    );
    Ok(())
}

/// Nothing but a failover may have cost this client anything.
pub(crate) fn was_served(who: &str, report: &Report) -> Result<()> {
    figure(&format!("{who}: gap, ms"), report.gap_ms);
    figure(&format!("{who}: lost"), report.lost);
    ensure!(
        report.refused_logins == 0
            && report.lost <= UNREPLICATED
            && u128::from(report.gap_ms) <= MASTERLESS.as_millis(),
        "{who}: {report:?}"
    );
    Ok(())
}

/// Says a figure that the test's output is read for.
pub(crate) fn figure(what: &str, value: impl std::fmt::Display) {
    integration::progress::say(&format!("figure: {what}: {value}"));
}
