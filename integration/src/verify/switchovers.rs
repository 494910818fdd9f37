//! Five hundred planned moves in a row with each of three servers, in both kinds of groups; then the same with Dukes that die
//! or freeze while they lead. No acknowledged write may be lost.

use anyhow::Result;
use tokio::process::Command;

use crate::{debian::stock::Stock, place, process};

/// Cargo's arguments.
const BENCHMARK: &str = "run --release --package duke-bench --locked -- switchover --rounds 500";
/// The servers besides the machine's own.
const SERVERS: [&str; 2] = ["redis-8.0", "valkey-8.1"];
/// What is said besides, for each run.
const RUNS: [&str; 2] = ["", "--trouble"];

/// Prints the tables, and says whether all passed.
///
/// # Errors
/// When a server cannot be fetched, or cargo cannot be started.
pub async fn run() -> Result<bool> {
    let mut servers = Vec::new();
    for name in SERVERS {
        let stock = Stock::named(name)?;
        let folder = stock.ensure().await?.programs;
        let program = folder.join(format!("{}-server", stock.family));
        servers.push(format!("--server={}", program.display()));
    }
    let mut passed = true;
    for besides in RUNS {
        let status = process::by_hand(&mut Command::new("cargo"))
            .args(BENCHMARK.split(' ').chain(besides.split_whitespace()))
            .args(&servers)
            .current_dir(place::workspace())
            .status()
            .await?;
        passed &= status.success();
    }
    Ok(passed)
}
