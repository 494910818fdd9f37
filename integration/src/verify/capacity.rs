//! Tests capacity with real shapes of data: seeded workloads fill groups of real processes in memory cgroups, which then fork,
//! crash and restart.
//!
//! Decides which seeds run and how many at a time.

use std::{
    net::SocketAddr,
    ops::Range,
    path::{self, PathBuf},
    sync::atomic::{AtomicU32, Ordering},
    thread,
    time::Instant,
};

use anyhow::{Context, Result, ensure};
use clap::Args;
use tokio::{runtime::Handle, task::block_in_place};

mod configuration;
mod container;
mod group;
mod info;
mod run;
mod schedule;
mod workload;

use self::{
    configuration::Programs,
    group::Site,
    schedule::{SERVERS, Schedule, Step},
    workload::Workload,
};
use crate::{image, place, progress, servers::stand_in};

/// Which seeds run.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// One seed, or a range that excludes its end.
    #[arg(long, default_value = "0..100", value_parser = parse_seeds)]
    seeds: Range<u32>,
    /// How many run at a time.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=64))]
    jobs: u8,
    /// Use this agent and the `duke` in its folder, instead of building them.
    #[arg(long)]
    agent: Option<PathBuf>,
    /// Print the seeds' schedules, and run nothing.
    #[arg(long)]
    dry_run: bool,
    /// Keep the logs of seeds that pass, and the data files of those that fail.
    #[arg(long)]
    keep: bool,
}

fn parse_seeds(text: &str) -> Result<Range<u32>> {
    let seeds = if let Some((first, end)) = text.split_once("..") {
        first.parse()?..end.parse()?
    } else {
        let seed: u32 = text.parse()?;
        seed..seed.saturating_add(1)
    };
    ensure!(!seeds.is_empty(), "the range is empty");
    Ok(seeds)
}

/// Runs the seeds, prints a line for each, and returns whether all passed.
///
/// # Errors
/// Without root, or when a program is missing.
pub async fn run(plan: &Plan) -> Result<bool> {
    let stand_in = stand_in()?;
    let draw = |seed| {
        let mut schedule = Schedule::draw(seed);
        schedule.server = stand_in.unwrap_or(schedule.server);
        schedule
    };
    if plan.dry_run {
        for seed in plan.seeds.clone() {
            progress::print(&format!("{:#}", draw(seed)));
        }
        return Ok(true);
    }
    ensure!(
        rustix::process::geteuid().is_root(),
        "creating cgroups needs root"
    );
    let programs = programs(plan).await?;
    container::remove_abandoned_cgroups().await?;
    let (next, passed) = (AtomicU32::new(plan.seeds.start), AtomicU32::new(0));
    let take = |seed: u32| (seed < plan.seeds.end).then(|| seed + 1);
    let work = |site: Site| {
        while let Ok(seed) = next.fetch_update(Ordering::SeqCst, Ordering::SeqCst, take) {
            let has_passed = run_seed(plan, &draw(seed), &programs, &site);
            passed.fetch_add(has_passed.into(), Ordering::SeqCst);
        }
    };
    block_in_place(|| {
        thread::scope(|scope| {
            for _ in 0..plan.jobs {
                let site = Site::new(Handle::current());
                scope.spawn(|| work(site));
            }
        });
    });
    let passed = passed.into_inner();
    let failed = plan.seeds.end - plan.seeds.start - passed;
    let verdict = if failed == 0 { "ok" } else { "FAILED" };
    progress::print(&format!(
        "test result: {verdict}. {passed} passed; {failed} failed"
    ));
    Ok(failed == 0)
}

async fn programs(plan: &Plan) -> Result<Programs> {
    let agent = match &plan.agent {
        Some(agent) => path::absolute(agent)?,
        None => image::programs().await?.join("duke-agent"),
    };
    let duke = agent.with_file_name("duke");
    for program in [&agent, &duke] {
        ensure!(program.is_file(), "{} is missing", program.display());
    }
    let mut servers = Vec::new();
    for server in stand_in()?.map_or_else(|| SERVERS.to_vec(), |it| vec![it]) {
        servers.push((server, server.program("server").await?));
    }
    Ok(Programs {
        agent,
        duke,
        servers,
    })
}

fn run_seed(plan: &Plan, schedule: &Schedule, programs: &Programs, site: &Site) -> bool {
    let (seed, start) = (schedule.seed, Instant::now());
    let attempt = || {
        let folder = place::empty_folder(place::cache()?.join(format!("capacity/{seed}")))?;
        run::run(schedule, programs, site, &folder, plan.keep)
            .with_context(|| format!("see the logs in {}", folder.display()))
    };
    let outcome = attempt();
    let seconds = start.elapsed().as_secs_f64();
    progress::print(&match &outcome {
        Ok(figures) => format!("{schedule}: ok in {seconds:.1} s; {figures}"),
        Err(error) => {
            let agent = plan.agent.as_ref();
            let agent = agent.map(|it| format!(" --agent {}", it.display()));
            format!(
                "Error: {schedule:#}\n  failed after {seconds:.1} s; {error:#}\n  \
                 replay: cargo testbed capacity --seeds {seed}{}",
                agent.unwrap_or_default()
            )
        }
    });
    outcome.is_ok()
}

/// A seed's writes, for a group that is already running.
#[derive(Debug, Clone, Args)]
pub struct Writes {
    /// The seed.
    #[arg(long)]
    seed: u32,
    /// The servers' memory limit.
    #[arg(long)]
    limit_mib: u64,
    /// Every server of the group, as `IP:PORT`. They must not need a password.
    #[arg(required = true)]
    servers: Vec<SocketAddr>,
}

/// Sends the writes of a seed to the master, without the seed's forks and crashes, and prints its figures.
///
/// # Errors
/// When the group has no master, or cannot be filled.
pub fn write(writes: &Writes) -> Result<()> {
    let mut workload = Workload::new(writes.seed, writes.limit_mib, writes.servers.clone());
    for step in Schedule::draw(writes.seed).steps {
        if let Step::Write(phase) = step {
            workload.run(phase).with_context(|| step.to_string())?;
        }
    }
    progress::print(&workload.figures()?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_one_number_or_a_range() {
        assert_eq!(parse_seeds("7").unwrap(), 7..8);
        assert_eq!(parse_seeds("0..100").unwrap(), 0..100);
        for text in ["", "5..5", "9..2", "..3", "-1"] {
            assert!(parse_seeds(text).is_err(), "{text}");
        }
    }
}
