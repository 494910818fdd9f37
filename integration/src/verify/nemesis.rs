//! The nemesis: managed groups of real processes under random faults, and a count of every write that their clients were told
//! is taken.
//!
//! Each run is drawn from a seed, has machines of its own, and leaves a history if something did not hold. Decides which runs
//! there are and how many at a time; [`run`](mod@run) is one of them.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    sync::{Mutex, PoisonError},
};

use anyhow::{Context, Result, ensure};
use clap::Args;
use futures::{StreamExt as _, stream};
use tokio::process::Command;

mod cable;
mod configuration;
mod container;
mod group;
mod history;
mod homes;
mod observer;
mod order;
mod reads;
pub mod run;
mod schedule;
mod stranger;
mod strike;
mod table;
mod verdict;

use self::{
    configuration::Programs,
    schedule::{Choice, SERVERS, SHARD_REDIS, Schedule, Sentinel},
    verdict::Outcome,
};
use crate::{
    build,
    cluster::{
        Cluster, ClusterName,
        bare::{Sweeper, Wire},
    },
    debian::{package, stock::Stock},
    image, place, process, progress,
    servers::REDIS_8_8,
};

/// Which runs there are.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// How many.
    #[arg(long, default_value_t = 16)]
    runs: u32,
    /// The seed of the first; the others have those that follow.
    #[arg(long, default_value_t = 0)]
    seed: u32,
    /// How many at a time.
    #[arg(long, default_value_t = 4)]
    parallel: usize,
    /// Have each run once more with stock Sentinels, for the table.
    #[arg(long, conflicts_with = "sentinel")]
    beside_stock: bool,
    /// Leave the histories of runs in which everything held, too.
    #[arg(long)]
    keep: bool,
    /// With the Duke and the agent in this folder, instead of those that the source tree gives.
    #[arg(long)]
    programs: Option<PathBuf>,
    #[command(flatten)]
    choice: Choice,
}

/// Names of machines that are free.
#[derive(Debug)]
struct Places(Mutex<Vec<usize>>);

impl Places {
    fn take(&self) -> usize {
        let mut free = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        free.pop().unwrap_or_default()
    }

    fn give_back(&self, place: usize) {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(place);
    }
}

/// Goes through the runs of a plan, prints each, a table and a closing line, and says whether everything held.
///
/// # Errors
/// When programs are missing, or machines cannot be made.
pub async fn run(plan: &Plan) -> Result<bool> {
    let runs = go_through(plan, plan.schedules()).await?;
    progress::print(&table::of_losses(&runs));
    Ok(conclude(checks(&runs)))
}

impl Plan {
    fn schedules(&self) -> Vec<Schedule> {
        let stock = self.beside_stock.then(|| Choice {
            sentinel: Sentinel::Stock,
            ..self.choice.clone()
        });
        let seeds = self.seed..self.seed.saturating_add(self.runs);
        let each = |seed| {
            [&self.choice]
                .into_iter()
                .chain(&stock)
                .map(move |choice| Schedule::draw(seed, choice))
        };
        seeds.flat_map(each).collect()
    }
}

/// A run that is over.
#[derive(Debug)]
struct Run {
    schedule: Schedule,
    outcome: Result<Outcome>,
}

impl Run {
    fn is_well(&self) -> bool {
        self.outcome.as_ref().is_ok_and(|one| one.broken.is_empty())
    }
}

/// Whether each run of ours went well; and whether writes were counted in any of stock's, if there are such.
fn checks(runs: &[Run]) -> impl Iterator<Item = bool> {
    let of = |sentinel| {
        runs.iter()
            .filter(move |run| run.schedule.sentinel == sentinel)
    };
    let is_counted = |run: &Run| run.outcome.as_ref().is_ok_and(Outcome::is_counted);
    let stock = of(Sentinel::Stock).map(is_counted).max();
    let ours = of(Sentinel::Duke).chain(of(Sentinel::Shard));
    ours.map(Run::is_well).chain(stock)
}

/// Prints the closing line, and says whether all checks held.
fn conclude(checks: impl Iterator<Item = bool>) -> bool {
    let (passed, failed): (Vec<bool>, Vec<bool>) = checks.partition(|held| *held);
    let (passed, failed) = (passed.len(), failed.len());
    let word = if failed == 0 { "ok" } else { "FAILED" };
    progress::print(&format!(
        "test result: {word}. {passed} passed; {failed} failed"
    ));
    failed == 0
}

/// Goes through these runs, as many at a time as the plan says, and prints each.
async fn go_through(plan: &Plan, schedules: Vec<Schedule>) -> Result<Vec<Run>> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "machines are made of namespaces: run as root"
    );
    package::ensure().await?;
    for name in Cluster::sweep().await? {
        progress::say(&format!("removed what was left of {name}"));
    }
    let ours = match &plan.programs {
        Some(folder) => std::path::absolute(folder)?,
        None => image::programs().await?,
    };
    let programs = programs(&schedules, &ours).await?;
    let sweeper = Sweeper::start()?;
    let places = Places(Mutex::new((1..=plan.parallel.max(1)).collect()));
    let runs = stream::iter(schedules).map(async |schedule| {
        let place = places.take();
        let outcome = one(plan, &schedule, &programs, place).await;
        places.give_back(place);
        tell(&schedule, &outcome);
        Run { schedule, outcome }
    });
    let runs = runs.buffer_unordered(plan.parallel.max(1)).collect();
    let runs = progress::step("the runs", runs).await;
    sweeper.finish().await?;
    Ok(runs)
}

/// What the runs need, by server.
async fn programs(schedules: &[Schedule], ours: &Path) -> Result<BTreeMap<&'static str, Programs>> {
    let delay = build::ensure_delay().await?;
    let mut programs = BTreeMap::new();
    for Schedule { server, .. } in schedules {
        if programs.contains_key(server) {
            continue;
        }
        let server_program = if *server == SERVERS[0] {
            place::on_path("redis-server", "redis-server")?
        } else if *server == SHARD_REDIS {
            REDIS_8_8.program("server").await?
        } else {
            let stock = Stock::named(server)?;
            let unpacked = stock.ensure().await?;
            unpacked.programs.join(format!("{}-server", stock.family))
        };
        programs.insert(
            *server,
            Programs {
                ours: ours.to_owned(),
                server_program,
                delay: delay.clone(),
            },
        );
    }
    Ok(programs)
}

/// One run, on machines of its own.
async fn one(
    plan: &Plan,
    schedule: &Schedule,
    programs: &BTreeMap<&'static str, Programs>,
    place: usize,
) -> Result<Outcome> {
    // Runs of other kinds may go on in another program.
    let name = format!("run-{}-{place}", schedule.scope);
    let programs = programs
        .get(schedule.server)
        .context("its server is there")?;
    let wire = Wire::lay(ClusterName::new(&name)?, homes::machines(schedule.pods)).await?;
    let mut command: Command = wire.command("setpriv");
    command
        // Nobody would count what it finds.
        .args(["--pdeathsig", "KILL"])
        .arg(place::program()?)
        .args(["nemesis-run", "--wire", &name])
        .args(["--seed", &schedule.seed.to_string()])
        .args(["--server", schedule.server])
        .args(["--durability", &format!("{:?}", schedule.durability)])
        .args(["--pods", &schedule.pods.to_string()])
        .args(["--scope", &schedule.scope.to_string()])
        .args(["--sentinel", &schedule.sentinel.to_string()])
        .args(["--minutes", &plan.choice.minutes.to_string()])
        .args(schedule.down_after.map(|it| format!("--down-after={it}")))
        .arg("--ours")
        .arg(&programs.ours)
        .arg("--server-program")
        .arg(&programs.server_program)
        .arg("--delay")
        .arg(&programs.delay)
        .stdin(Stdio::null());
    let printed = process::run(&mut command).await;
    wire.remove().await?;
    let outcome: Outcome = serde_json::from_str(&printed?).context("reading what came of a run")?;
    let is_judged = schedule.sentinel != Sentinel::Stock || !outcome.is_counted();
    let is_of_interest = is_judged && !outcome.broken.is_empty();
    if !is_of_interest && !plan.keep {
        fs::remove_dir_all(history::folder(schedule)?).context("removing a history")?;
    }
    Ok(outcome)
}

fn tell(schedule: &Schedule, outcome: &Result<Outcome>) {
    let wrong = match outcome {
        Ok(outcome) => {
            progress::print(&format!("{schedule}: {outcome}"));
            outcome.broken.join("; ")
        }
        Err(error) => format!("{error:#}"),
    };
    if wrong.is_empty() {
        return;
    }
    if schedule.sentinel == Sentinel::Stock {
        return progress::print(&format!("{schedule}: {wrong}"));
    }
    let folder = history::folder(schedule);
    let folder = folder.map_or_else(|error| error.to_string(), |path| path.display().to_string());
    progress::print(&format!("Error: {schedule}: {wrong}"));
    progress::print(&format!("its history is in {folder}"));
}
