//! Benchmarks Duke and Redis Sentinel on this machine, in the same run and with the same scenarios.
//!
//! Every table is Markdown, ready for `docs/measurements.md`. A benchmark fails on a slow result only if it is given a bound. A
//! result that is worse than Redis Sentinel's is printed like any other.

mod failover;
mod program;
mod scale;
mod shards;
mod switchover;
mod synchronous;
mod table;
mod trio;
mod wire;

use std::{
    io::{self, Write as _},
    path::PathBuf,
};

use anyhow::Result;
use clap::{Args, Parser, Subcommand};

use crate::{
    failover::Fault,
    program::{Kind, Programs},
};

/// Duke and a stock sentinel side by side.
#[derive(Debug, Parser)]
#[command(name = "duke-bench", version)]
struct Arguments {
    #[command(flatten)]
    choice: Choice,
    #[command(subcommand)]
    verb: Verb,
}

/// Which programs are compared.
#[derive(Debug, Args)]
pub(crate) struct Choice {
    /// A built Duke, instead of the one that is built now.
    #[arg(long, global = true)]
    duke: Option<PathBuf>,
    /// An earlier build of Duke, which takes turns with the others wherever stock is measured.
    #[arg(long, global = true)]
    former: Option<PathBuf>,
    /// A folder with a stock server and sentinel, instead of the installed ones.
    #[arg(long, global = true)]
    stock: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// How long a failover takes, stage by stage.
    Failover(Failover),
    /// What many masters cost at rest, and how long it takes until many dead ones are replaced.
    Scale(Scale),
    /// Write gap after a kill, and throughput, of three shards and of a plain cluster. Needs Valkey 9 or Redis 8.4 as `--stock`.
    Shards(shards::Plan),
    /// What clients notice of planned moves of the master, and whether a write is lost.
    Switchover(Switchover),
    /// What `durability: Synchronous` costs.
    Synchronous(synchronous::Arguments),
}

/// Which planned moves are measured.
#[derive(Debug, Args)]
pub(crate) struct Switchover {
    /// How often the master is moved, with each server.
    #[arg(long, default_value_t = 500)]
    rounds: usize,
    /// How many clients write all the time.
    #[arg(long, default_value_t = 4)]
    writers: usize,
    /// Also with this data server, a program.
    #[arg(long)]
    server: Vec<PathBuf>,
    /// Only in groups of this kind.
    #[arg(long)]
    only: Option<trio::Rules>,
    /// In every tenth move the Duke that leads it is killed or frozen.
    #[arg(long)]
    trouble: bool,
    /// Fail if the median gap of a row is longer than this, in milliseconds.
    #[arg(long)]
    p50: Option<u64>,
    /// The same for the 99th percentile.
    #[arg(long)]
    p99: Option<u64>,
}

/// Which failovers are measured.
#[derive(Debug, Args)]
pub(crate) struct Failover {
    /// How often each case is measured.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Only with this down-after, in milliseconds; 200, 500, 1000 and 5000 when not said.
    #[arg(long)]
    down_after: Vec<u64>,
    /// Only after this fault; all when not said, the last one only with a down-after of 1000.
    #[arg(long)]
    fault: Vec<Fault>,
    /// Only with this sentinel; may be said more than once.
    #[arg(long)]
    only: Vec<Kind>,
    /// A folder that is to be left with all configurations and logs.
    #[arg(long)]
    keep: Option<PathBuf>,
    /// Instead, kill the masters of managed groups while their disk is quiet and while it is busy. Needs 1 GiB in `TMPDIR`.
    #[arg(long, conflicts_with_all = ["down_after", "fault", "only", "keep"])]
    busy_disk: bool,
    /// A built agent for `--busy-disk`, instead of the one that is built now.
    #[arg(long, requires = "busy_disk")]
    agent: Option<PathBuf>,
}

/// What is measured with many masters.
#[derive(Debug, Args)]
pub(crate) struct Scale {
    /// Only with so many masters at rest; 1, 100, 1000 and 5000 when not said.
    #[arg(long)]
    masters: Vec<usize>,
    /// How long they rest, in seconds; 0 leaves rest out.
    #[arg(long, default_value_t = 20)]
    seconds: u64,
    /// How many masters are watched when some of them die.
    #[arg(long, default_value_t = 1_000)]
    watched: usize,
    /// How many of them die; 0 leaves deaths out.
    #[arg(long, default_value_t = 100)]
    dying: usize,
    /// How many replicas every master has; fewer at rest where the limit of open files allows no more.
    #[arg(long, default_value_t = 2)]
    replicas: usize,
    /// With this down-after when they die, in milliseconds.
    #[arg(long, default_value_t = 1_000)]
    down_after: u64,
    /// For so many seconds before they die the sentinels have too little of a processor. Fails if Dukes agree meanwhile that a
    /// master is down, or do not replace the dead ones.
    #[arg(long)]
    starved: Option<u64>,
    /// How often they die.
    #[arg(long, default_value_t = 1)]
    rounds: usize,
    /// When to stop waiting for those that are not replaced, in seconds.
    #[arg(long, default_value_t = 600)]
    patience: u64,
    /// Only with this sentinel; may be said more than once.
    #[arg(long)]
    only: Vec<Kind>,
    /// A folder that is to be left with the sentinels' configurations and logs.
    #[arg(long)]
    keep: Option<PathBuf>,
}

/// Prints a line.
pub(crate) fn say(line: &str) {
    // A closed standard output cannot be reported anywhere.
    drop(writeln!(io::stdout().lock(), "{line}"));
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let programs = Programs::find(&arguments.choice)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        match arguments.verb {
            Verb::Failover(wanted) => failover::run(&programs, &wanted).await,
            Verb::Scale(wanted) => scale::run(&programs, &wanted).await,
            Verb::Shards(plan) => shards::run(&programs, &plan),
            Verb::Switchover(wanted) => switchover::run(&programs, &wanted).await,
            Verb::Synchronous(wanted) => synchronous::run(&programs, &wanted).await,
        }
    })
}
