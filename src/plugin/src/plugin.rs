//! `kubectl pipeline`: inspects and operates groups, and moves other Redis deployments into them.
//!
//! The code has four layers, and each imports only from those before it: `output`, `cluster`, `source` and `commands`.
//!
//! The basic commands need only the permissions to get, list, watch and patch Pipelines, and to list and watch pods. A command that
//! needs more, such as events, logs, the Secret with the clients' password or `exec` in a pod, reports what is missing.

use std::process::ExitCode;

use anyhow::anyhow;
use clap::{CommandFactory as _, Parser as _};

use self::commands::arguments::Arguments;
pub use self::commands::migrate::switchover::run as run_switchover;

mod cluster;
mod commands;
mod output;
mod source;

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
    result.map_err(|it| anyhow!(output::error::describe(it)))
}
