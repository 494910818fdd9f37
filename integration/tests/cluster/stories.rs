//! Stories in which data was lost, or people were left without a word: each in the size that made it happen.
//!
//! Writers account for every write that was acknowledged; what was filled in before a fault, every replica had.
//! `STORIES_LONG` asks for the long form of those that are told several times; those that are told in the long
//! form only are ignored tests. Two stories of [`beside`] may be told side by side, one of [`alone`] waits until nobody
//! else tells one.

use std::time::Duration;

use anyhow::{Result, ensure};
use integration::client::probe::Report;
use serde_json::{Value, json};

use self::{alone::strikes::blow::Blow, group::Group};

mod alone;
pub(crate) mod backup;
mod beside;
mod busy_master;
mod counter;
mod external;
mod group;
mod job_queues;
mod libraries;
mod memory;
mod operations;
mod platforms;
mod replication;
mod rotation;
mod secrecy;
mod server_images;
mod standby;
mod terminal;
mod workload;

/// How many keys of a kilobyte are much: 300 MB, which take a replica seconds to copy.
const MUCH: usize = 300_000;
/// How many keys are enough where only their survival is asked.
const SOME: usize = 5_000;
/// A group that has no master for this long is hung.
const MASTERLESS: Duration = Duration::from_mins(2);
/// The timeout for a problem to appear in the status.
const TOLD: Duration = Duration::from_mins(2);
/// What a master that dies may take with it, of a hundred writes a second.
const UNREPLICATED: u64 = 3;
/// Delays every full copy by so many seconds: stands for the copy of a large data set.
const SLOW_COPIES: (&str, &str) = ("repl-diskless-sync-delay", "10");

/// The spec with these lines of redis.conf.
fn with_config(lines: &[&str]) -> Value {
    json!({ "pipeline": { "customConfig": lines } })
}

/// The spec whose copies are slow.
fn slow() -> Value {
    let (name, value) = SLOW_COPIES;
    with_config(&[&format!("{name} {value}")])
}

/// No acknowledged write is missing.
fn nothing_lost(who: &str, report: &Report) -> Result<()> {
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
fn was_served(who: &str, report: &Report) -> Result<()> {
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
fn figure(what: &str, value: impl std::fmt::Display) {
    integration::progress::say(&format!("figure: {what}: {value}"));
}
