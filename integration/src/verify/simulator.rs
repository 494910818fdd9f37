//! Runs the simulator from the build that `cargo simulator-tests` uses.

use anyhow::Result;
use tokio::process::Command;

use crate::{place, process};

/// Builds the simulator if necessary and returns a command for it.
///
/// `cargo run --package duke-sim` would resolve other features and compile Duke's engine again.
///
/// # Errors
/// When it does not compile.
pub async fn command() -> Result<Command> {
    let mut build = Command::new("cargo");
    process::by_hand(&mut build)
        .args(["build", "--profile=simulator", "--locked", "--bin=duke-sim"])
        .args(["--package=duke-sim", "--package=duke-fuzz"])
        .current_dir(place::workspace());
    process::run(&mut build).await?;
    Ok(Command::new(place::target()?.join("simulator/duke-sim")))
}
