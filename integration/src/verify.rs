//! `cargo verify`: runs every suite of the project within its time budget: one after the other, and the simulator
//! in the time that they spend waiting.
//!
//! Decides the order (cheap first), the budgets and what counts as a test; the suites themselves
//! are ordinary commands that anybody can run alone. Touches nothing but its child processes, and
//! the book's measurements when told to record.

use std::{
    process::{ExitStatus, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use clap::Args;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
    signal::unix::{SignalKind, signal},
};
use tokio_util::sync::CancellationToken;

pub mod clients;
mod complaints;
pub mod mixed;
pub mod nemesis;
mod operator;
pub mod policy;
mod record;
mod suite;
pub mod switchovers;
pub mod upstream;

use self::{
    complaints::Complaints,
    record::Tables,
    suite::{SUITES, Suite, Turn, WHOLE},
};
use crate::{
    cluster::{Cluster, ClusterName},
    process, progress,
};

/// The cluster of the suites `cluster` and `stories-long`, as their tests call it.
const CLUSTER: &str = "verify";

/// Which suites run, and what is left standing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct Choice {
    /// Only these suites; all when not said.
    #[arg(long)]
    pub only: Vec<String>,
    /// Those that take long, too.
    #[arg(long)]
    pub long: bool,
    /// Leave the cluster of the tests standing, to look around or to run some of them again.
    #[arg(long)]
    pub keep: bool,
    /// Those that measure instead, and their tables are written into docs/measurements.md. Together they take hours.
    #[arg(long, conflicts_with = "long")]
    pub record: bool,
}

impl Choice {
    /// The suites that are meant, in the order in which they run.
    fn suites(&self) -> Result<Vec<&'static Suite>> {
        let mut known: Vec<&Suite> = SUITES.iter().collect();
        if self.record {
            let recorded = record::suites()?;
            known.retain(|suite| recorded.iter().any(|name| name == suite.name));
        }
        let names: Vec<&str> = known.iter().map(|suite| suite.name).collect();
        if let Some(name) = self
            .only
            .iter()
            .find(|name| !names.contains(&name.as_str()))
        {
            let which = if self.record { " that is recorded" } else { "" };
            anyhow::bail!(
                "no suite{which} is called {name:?}: there are {}",
                names.join(", ")
            );
        }
        known.retain(|suite| {
            let is_named = self.only.iter().any(|name| name == suite.name);
            is_named
                || (self.only.is_empty() && (self.long || self.record || suite.turn != Turn::Long))
        });
        Ok(known)
    }
}

/// What was read in a suite's output.
#[derive(Debug, Default)]
struct Output {
    tally: Tally,
    tables: Tables,
}

/// What a suite came to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Tally {
    passed: u64,
    failed: u64,
}

impl Tally {
    const PASSED: Self = Self {
        passed: 1,
        failed: 0,
    };
    const FAILED: Self = Self {
        passed: 0,
        failed: 1,
    };

    /// Reads libtest's closing line, `test result: ok. 3 passed; 1 failed; …`.
    fn read(line: &str) -> Option<Self> {
        let rest = line.trim_start().strip_prefix("test result: ")?;
        let count = |word: &str| {
            rest.split(['.', ';'])
                .filter_map(|part| part.trim().strip_suffix(word))
                .find_map(|number| number.trim().parse::<u64>().ok())
        };
        Some(Self {
            passed: count("passed")?,
            failed: count("failed")?,
        })
    }

    fn add(&mut self, other: Self) {
        self.passed = self.passed.saturating_add(other.passed);
        self.failed = self.failed.saturating_add(other.failed);
    }
}

/// How a suite's command ended.
#[derive(Debug, Clone, Copy)]
enum End {
    Exited(ExitStatus),
    OutOfTime,
    Interrupted,
}

/// Suites that run one after the other, and what they have come to so far.
#[derive(Debug, Default)]
struct Lane {
    total: Tally,
    complaints: Complaints,
    /// Of each its name and the seconds it took.
    times: Vec<String>,
    /// How much of [`WHOLE`] is used up.
    spent: Duration,
    /// Fires when suites that run aside no longer wait for others.
    has_machine: CancellationToken,
}

impl Lane {
    /// Runs these suites, too.
    async fn run(&mut self, suites: &[&Suite], choice: &Choice) -> Result<()> {
        for suite in suites {
            let is_long = suite.turn == Turn::Long;
            let limit = Duration::from_mins(suite.longest_minutes);
            let left = WHOLE.saturating_sub(self.spent);
            let allowed = if is_long { limit } else { limit.min(left) };
            let started = Instant::now();
            let out_of_time = async {
                if suite.turn.is_beside() {
                    self.has_machine.cancelled().await;
                }
                tokio::time::sleep(allowed).await;
            };
            let output = run_suite(suite, out_of_time, &mut self.complaints).await;
            let took = started.elapsed();
            self.times
                .push(format!("{} {}", suite.name, took.as_secs()));
            if !is_long {
                self.spent = self.spent.saturating_add(took);
            }
            let Output { tally, tables } = output?;
            self.total.add(tally);
            if choice.record
                && let Err(error) = record::write(suite.name, &tables, took, tally.failed == 0)
            {
                self.complaints.add(format!("{error:#}"));
                self.total.add(Tally::FAILED);
            }
        }
        Ok(())
    }

    /// Takes over what came of a lane that ran at the same time.
    fn join(&mut self, other: Self) {
        self.total.add(other.total);
        self.complaints.join(other.complaints);
        self.times.extend(other.times);
        self.spent = self.spent.max(other.spent);
    }
}

/// Runs the suites of `choice` and says whether everything passed.
///
/// Goes on after a failed suite, so that one run shows everything that is wrong. Takes the tests'
/// cluster away in the end, unless told to keep it.
///
/// # Errors
/// When a suite's command cannot be started at all, `only` names no suite, or somebody interrupts.
pub async fn run(choice: &Choice) -> Result<bool> {
    let suites = choice.suites()?;
    let has_cluster = suites.iter().any(|suite| suite.needs_cluster());
    let (aside, in_order): (Vec<&Suite>, Vec<&Suite>) =
        suites.into_iter().partition(|suite| suite.turn.is_beside());
    let early = in_order
        .iter()
        .take_while(|suite| suite.turn == Turn::InOrder && !suite.needs_cluster());
    let (early, late) = in_order.split_at(early.count());

    let (mut main, mut side) = (Lane::default(), Lane::default());
    let make_room = side.has_machine.clone().drop_guard();
    let early = async {
        let _at_its_end = make_room;
        main.run(early, choice).await
    };
    let ends = tokio::join!(early, side.run(&aside, choice));
    main.join(side);
    let mut outcome = ends.0.and(ends.1);
    if outcome.is_ok() {
        outcome = main.run(late, choice).await;
    }
    if choice.record {
        outcome = outcome.and(progress::step("drawing the pictures", record::redraw()).await);
    }
    let removed = if choice.keep || !has_cluster {
        Ok(())
    } else {
        Cluster::down(&ClusterName::new(CLUSTER)?).await
    };
    progress::say(&format!("seconds: {}", main.times.join(", ")));
    main.complaints.print();
    outcome.and(removed)?;
    let total = main.total;
    progress::say(&format!("{} passed, {} failed", total.passed, total.failed));
    Ok(total.failed == 0)
}

async fn run_suite(
    suite: &Suite,
    out_of_time: impl Future<Output = ()>,
    complaints: &mut Complaints,
) -> Result<Output> {
    complaints.next_suite();
    let words: Vec<&str> = suite.words().collect();
    progress::say(&format!("== {}: {}", suite.name, words.join(" ")));
    let (program, arguments) = words.split_first().context("a suite has a command")?;
    let started = Instant::now();
    let mut child = process::by_hand(&mut Command::new(program))
        .args(arguments)
        // Where an error was made fills the output; what it says is enough.
        .env("RUST_LIB_BACKTRACE", "0")
        .envs(suite.environment.iter().copied())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        // Its own group, so that whatever it started ends with it when its time is up.
        .process_group(0)
        .spawn()
        .with_context(|| format!("starting {program} for suite {}", suite.name))?;
    let mut output = Output::default();
    let end = follow(suite, out_of_time, &mut child, &mut output, complaints).await?;
    let tally = judge(suite, end, output.tally);
    let word = if tally.failed == 0 {
        "passed"
    } else {
        "FAILED"
    };
    let why = match end {
        End::Exited(_) if tally.failed > 0 && suite.counted && tally.passed == 0 => {
            ", no test passed"
        }
        End::Exited(_) => "",
        End::OutOfTime => ", stopped at its time budget",
        End::Interrupted => anyhow::bail!("interrupted in suite {}", suite.name),
    };
    let end = format!(
        "== {}: {word} in {} s{why}",
        suite.name,
        started.elapsed().as_secs()
    );
    progress::say(&end);
    if tally.failed > 0 {
        complaints.add(end);
    }
    Ok(Output { tally, ..output })
}

/// What a suite's end and the lines of its test runners come to.
fn judge(suite: &Suite, end: End, counted: Tally) -> Tally {
    let success = matches!(end, End::Exited(status) if status.success());
    match (suite.counted, success) {
        (false, true) => Tally::PASSED,
        (false, false) => Tally::FAILED,
        // A runner that ran nothing has checked nothing.
        (true, true) if counted.passed == 0 => Tally::FAILED,
        // It did not compile, crashed, or ran out of time: one failure that no test reported.
        (true, false) if counted.failed == 0 => Tally {
            failed: 1,
            ..counted
        },
        (true, _) => counted,
    }
}

/// Passes a child's output on until it ends, its time runs out, or somebody interrupts.
async fn follow(
    suite: &Suite,
    out_of_time: impl Future<Output = ()>,
    child: &mut Child,
    output: &mut Output,
    complaints: &mut Complaints,
) -> Result<End> {
    let printed = child.stdout.take().context("the child's output is piped")?;
    let mut lines = BufReader::new(printed).lines();
    let read = async {
        while let Ok(Some(line)) = lines.next_line().await {
            if let Some(found) = Tally::read(&line) {
                output.tally.add(found);
            }
            output.tables.read(&line);
            complaints.read(suite, &line);
            match suite.turn {
                Turn::InOrder | Turn::Long => progress::say(&line),
                Turn::Aside | Turn::Ahead => progress::say(&format!("{}: {line}", suite.name)),
            }
        }
        child.wait().await.context("waiting for a suite")
    };
    let mut terminated = signal(SignalKind::terminate()).context("listening for SIGTERM")?;
    let end = tokio::select! {
        status = read => return Ok(End::Exited(status?)),
        () = out_of_time => End::OutOfTime,
        _ = tokio::signal::ctrl_c() => End::Interrupted,
        _ = terminated.recv() => End::Interrupted,
    };
    let pid = child.id().and_then(|pid| i32::try_from(pid).ok());
    if let Some(group) = pid.and_then(Pid::from_raw) {
        kill_process_group(group, Signal::KILL).context("stopping a suite")?;
    }
    child.wait().await.context("reaping a suite")?;
    Ok(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_closing_line_of_a_test_runner() {
        let line =
            "test result: FAILED. 12 passed; 3 failed; 1 ignored; 0 measured; 4 filtered out";
        assert_eq!(
            Tally::read(line),
            Some(Tally {
                passed: 12,
                failed: 3
            })
        );
        assert_eq!(Tally::read("running 3 tests"), None);
    }

    #[test]
    fn no_suite_alone_takes_half_of_what_all_may_take() {
        for suite in SUITES.iter().filter(|suite| suite.turn != Turn::Long) {
            let limit = Duration::from_mins(suite.longest_minutes);
            assert!(limit <= WHOLE / 2, "{}", suite.name);
        }
    }
}
