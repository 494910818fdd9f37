//! The gate of `durability: Synchronous`, beside a direct connection and Redis Sentinel.

mod cost;
mod crash;

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::{Args, ValueEnum};
use duke_testkit::{gated::Group, managed::Options};

use crate::program::{Kind, Programs, build};

/// Which tables are measured, and for how long.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// A built agent, instead of the one that is built now.
    #[arg(long)]
    agent: Option<PathBuf>,
    /// Only this table.
    #[arg(long)]
    only: Option<Subject>,
    /// The number of samples for each figure.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// The size of the dataset whose master is killed.
    #[arg(long, default_value_t = 2000)]
    megabytes: usize,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum Subject {
    Cost,
    Crash,
}

pub(crate) async fn run(programs: &Programs, arguments: &Arguments) -> Result<()> {
    let agent = match &arguments.agent {
        Some(path) => path.clone(),
        None => build("duke-agent")?,
    };
    if arguments.only != Some(Subject::Crash) {
        cost::run(&start(programs, &agent), arguments.rounds).await?;
    }
    if arguments.only != Some(Subject::Cost) {
        crash::run(programs, &agent, arguments)?;
    }
    Ok(())
}

fn start(programs: &Programs, agent: &Path) -> Group {
    let options = Options {
        server: programs.server().to_owned(),
        ..Options::new(programs.sentinel(Kind::Duke).to_owned())
    };
    Group::start(agent, options)
}
