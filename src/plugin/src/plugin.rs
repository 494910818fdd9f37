//! `kubectl pipeline`: inspects and operates groups, and moves other Redis deployments into them.
//!
//! The basic commands need only the permissions to get, list, watch and patch Pipelines, and to list and watch pods. A command that
//! needs more, such as events, logs, the Secret with the clients' password or `exec` in a pod, reports what is missing.

use std::process::ExitCode;

use anyhow::anyhow;
use clap::{CommandFactory as _, Parser as _};

use self::arguments::Arguments;
pub use self::migrate::switchover::run as run_switchover;

mod arguments;
mod backup;
mod backup_job;
mod capacity;
mod chart;
mod choices;
mod client;
mod cluster;
mod commands;
mod completion;
mod coverage;
mod data_loss;
mod drill;
mod edit;
mod error;
mod explain;
mod fleet;
mod group;
mod groups;
mod history;
mod import;
mod inspection;
mod kubectl;
mod lifecycle;
mod logs;
mod manifest;
mod memory;
mod migrate;
mod order;
mod output;
mod progress;
mod promote;
mod prompt;
mod protection;
mod remedy;
mod repair;
mod report;
mod screen;
mod session;
mod status;
mod survey;
mod switchover;
mod table;
mod terminal;
mod time;
mod top;
mod undo;
mod watch;
mod workload;
mod writes;

/// The definition of every command and option of `kubectl pipeline`.
#[must_use]
pub fn command() -> clap::Command {
    Arguments::command()
}

/// Runs the command line of this process.
///
/// # Errors
/// When the command fails. The message gives the cause and the remedy.
pub async fn run() -> anyhow::Result<ExitCode> {
    let result = Box::pin(commands::dispatch(Arguments::parse())).await;
    result.map_err(|it| anyhow!(error::describe(it)))
}
