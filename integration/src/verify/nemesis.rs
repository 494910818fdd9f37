//! The nemesis: closed groups of real processes under random faults, and a count of every write that their clients were told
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
pub mod run;
mod schedule;
mod stranger;
mod strike;
mod verdict;

use self::{
    configuration::Programs,
    schedule::{Choice, SERVERS, Schedule, Scope},
    verdict::Outcome,
};
use crate::{
    build,
    cluster::{Cluster, ClusterName, bare::Wire},
    debian::{package, stock::Stock},
    image, place, process, progress,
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
    ensure!(
        rustix::process::geteuid().is_root(),
        "machines are made of namespaces: run as root"
    );
    package::ensure().await?;
    for name in Cluster::sweep().await? {
        progress::say(&format!("removed what was left of {name}"));
    }
    let seeds = plan.seed..plan.seed.saturating_add(plan.runs);
    let schedules: Vec<Schedule> = seeds
        .map(|seed| Schedule::draw(seed, &plan.choice))
        .collect();
    let ours = match &plan.programs {
        Some(folder) => std::path::absolute(folder)?,
        None => image::programs().await?,
    };
    let programs = programs(&schedules, &ours).await?;
    let places = Places(Mutex::new((1..=plan.parallel.max(1)).collect()));
    let runs = stream::iter(&schedules).map(async |schedule| {
        let place = places.take();
        let outcome = one(plan, schedule, &programs, place).await;
        places.give_back(place);
        tell(schedule, &outcome);
        (schedule, outcome)
    });
    let outcomes: Vec<_> = runs.buffer_unordered(plan.parallel.max(1)).collect().await;
    let is_well =
        |outcome: &Result<Outcome>| outcome.as_ref().is_ok_and(|one| one.broken.is_empty());
    let passed = outcomes
        .iter()
        .filter(|(_, outcome)| is_well(outcome))
        .count();
    let failed = outcomes.len() - passed;
    progress::print(&table(&outcomes));
    let word = if failed == 0 { "ok" } else { "FAILED" };
    progress::print(&format!(
        "test result: {word}. {passed} passed; {failed} failed"
    ));
    Ok(failed == 0)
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
            "/usr/bin/redis-server".into()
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
    let name = format!("nemesis-{place}");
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
        .args(["--minutes", &plan.choice.minutes.to_string()])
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
    if outcome.broken.is_empty() && !plan.keep {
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
    let folder = history::folder(schedule);
    let folder = folder.map_or_else(|error| error.to_string(), |path| path.display().to_string());
    progress::print(&format!("Error: {schedule}: {wrong}"));
    progress::print(&format!("its history is in {folder}"));
}

/// What came of all runs, by what their groups promise and how far trouble went.
fn table(outcomes: &[(&Schedule, Result<Outcome>)]) -> String {
    let mut rows: BTreeMap<(String, Scope), Vec<&Outcome>> = BTreeMap::new();
    for (schedule, outcome) in outcomes {
        if let Ok(outcome) = outcome {
            let row = (format!("{:?}", schedule.durability), schedule.scope);
            rows.entry(row).or_default().push(outcome);
        }
    }
    let mut lines = vec![
        "| durability | trouble | runs | changes of master | acknowledged writes | confirmed by replicas | lost | of the \
         confirmed | longest in vain, ms | longest beside another master, ms | longest without a write, ms | at rest after, ms |"
            .to_owned(),
        "|---|---|---|---|---|---|---|---|---|---|---|---|".to_owned(),
    ];
    for ((durability, scope), all) in rows {
        let sum = |count: fn(&Outcome) -> usize| all.iter().map(|one| count(one)).sum::<usize>();
        let most = |time: fn(&Outcome) -> u64| all.iter().map(|one| time(one)).max().unwrap_or(0);
        lines.push(format!(
            "| `{durability}` | {scope} | {} | {} | {} | {} | {} | {} | {} | {} | {} | {} |",
            all.len(),
            sum(|one| one.changes),
            sum(|one| one.writes),
            sum(|one| one.confirmed),
            sum(|one| one.lost),
            sum(|one| one.lost_confirmed),
            most(|one| one.vain_ms),
            most(|one| one.beside_ms),
            most(|one| one.gap_ms),
            most(|one| one.rest_ms),
        ));
    }
    lines.join("\n")
}
