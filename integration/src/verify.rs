//! `cargo verify`: runs every suite of the project, one after the other, within its time budget.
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

pub mod clients;
pub mod mixed;
pub mod nemesis;
mod operator;
pub mod policy;
mod record;
mod suite;
pub mod switchovers;
pub mod upstream;

use self::{
    record::Tables,
    suite::{SUITES, Suite, WHOLE},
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
            is_named || (self.only.is_empty() && (self.long || self.record || !suite.long))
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

/// What suites print of failures, a line each, to be shown once more at the very end, where everybody looks first.
#[derive(Debug, Default)]
struct Complaints {
    lines: Vec<String>,
    /// The test that the lines read now come from, as libtest announces it.
    test: String,
    /// How many more lines belong to the last complaint.
    more: usize,
}

impl Complaints {
    /// Whoever has read so many knows enough.
    const LINES_MAX: usize = 20;
    /// Longer ones are not read to their end. Characters.
    const LENGTH_MAX: usize = 600;
    /// How many lines behind the first of a complaint explain it.
    const EXPLANATION: usize = 4;

    /// Takes what a suite prints, line by line.
    fn read(&mut self, suite: &Suite, line: &str) {
        /// How the first line of a complaint begins: a seed that broke a promise, and what a test returned.
        const BEGINNINGS: [&str; 2] = ["seed 0x", "Error: "];
        /// What is somewhere in it: of a panic, and of what the published tests of Redis and Valkey say.
        const SIGNS: [&str; 3] = ["panicked at ", "FAILED: ", "ERROR: "];
        let line = line.trim();
        let announced = line.strip_prefix("---- ");
        let begins = BEGINNINGS.iter().any(|sign| line.starts_with(sign));
        if let Some(test) = announced.and_then(|rest| rest.strip_suffix(" stdout ----")) {
            test.clone_into(&mut self.test);
            self.more = 0;
        } else if line == "failures:" || self.lines.len() >= Self::LINES_MAX {
            // The list of all that failed, or more than anybody reads.
            self.more = 0;
        } else if begins || SIGNS.iter().any(|sign| line.contains(sign)) {
            self.more = Self::EXPLANATION;
            let parts = [suite.name, &self.test, line];
            let parts = parts.into_iter().filter(|part| !part.is_empty());
            self.lines.push(parts.collect::<Vec<_>>().join(": "));
        } else if self.more > 0 && !line.is_empty() {
            self.more = self.more.saturating_sub(1);
            if let Some(last) = self.lines.last_mut() {
                last.push_str(" | ");
                last.push_str(line);
            }
        }
    }

    /// Begins with another suite, which has no test yet.
    fn next_suite(&mut self) {
        self.test.clear();
        self.more = 0;
    }

    /// Prints what there is, cut to what is read.
    fn print(&self) {
        for line in &self.lines {
            let shown: String = line.chars().take(Self::LENGTH_MAX).collect();
            progress::say(&shown);
        }
    }
}

/// How a suite's command ended.
#[derive(Debug, Clone, Copy)]
enum End {
    Exited(ExitStatus),
    OutOfTime,
    Interrupted,
}

/// Runs the suites of `choice` and says whether everything passed.
///
/// Goes on after a failed suite, so that one run shows everything that is wrong. Takes the tests'
/// cluster away in the end, unless told to keep it.
///
/// # Errors
/// When a suite's command cannot be started at all, `only` names no suite, or somebody interrupts.
pub async fn run(choice: &Choice) -> Result<bool> {
    let mut total = Tally::default();
    let mut complaints = Complaints::default();
    let mut outcome = Ok(());
    let mut times = Vec::new();
    let mut left = WHOLE;
    let mut has_cluster = false;
    for suite in choice.suites()? {
        has_cluster |= suite.needs_cluster();
        let limit = Duration::from_mins(suite.longest_minutes);
        let allowed = if suite.long { limit } else { limit.min(left) };
        let started = Instant::now();
        let output = run_suite(suite, allowed, &mut complaints).await;
        let took = started.elapsed();
        times.push(format!("{} {}", suite.name, took.as_secs()));
        if !suite.long {
            left = left.saturating_sub(took);
        }
        let Output { tally, tables } = match output {
            Ok(output) => output,
            Err(error) => {
                outcome = Err(error);
                break;
            }
        };
        total.add(tally);
        if choice.record
            && let Err(error) = record::write(suite.name, &tables, took, tally.failed == 0)
        {
            complaints.lines.push(format!("{error:#}"));
            total.add(Tally::FAILED);
        }
    }
    if choice.record {
        outcome = outcome.and(progress::step("drawing the pictures", record::redraw()).await);
    }
    let removed = if choice.keep || !has_cluster {
        Ok(())
    } else {
        Cluster::down(&ClusterName::new(CLUSTER)?).await
    };
    progress::say(&format!("seconds: {}", times.join(", ")));
    complaints.print();
    outcome.and(removed)?;
    progress::say(&format!("{} passed, {} failed", total.passed, total.failed));
    Ok(total.failed == 0)
}

async fn run_suite(
    suite: &Suite,
    allowed: Duration,
    complaints: &mut Complaints,
) -> Result<Output> {
    complaints.next_suite();
    let words: Vec<&str> = suite.words().collect();
    progress::say(&format!("== {}: cargo {}", suite.name, words.join(" ")));
    let started = Instant::now();
    let mut child = process::by_hand(&mut Command::new("cargo"))
        .args(words)
        // Where an error was made fills the output; what it says is enough.
        .env("RUST_LIB_BACKTRACE", "0")
        .envs(suite.environment.iter().copied())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        // Its own group, so that whatever it started ends with it when its time is up.
        .process_group(0)
        .spawn()
        .with_context(|| format!("starting cargo for suite {}", suite.name))?;
    let mut output = Output::default();
    let end = follow((suite, allowed), &mut child, &mut output, complaints).await?;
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
        complaints.lines.push(end);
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
    (suite, allowed): (&Suite, Duration),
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
            progress::say(&line);
        }
        child.wait().await.context("waiting for a suite")
    };
    let mut terminated = signal(SignalKind::terminate()).context("listening for SIGTERM")?;
    let end = tokio::select! {
        status = read => return Ok(End::Exited(status?)),
        () = tokio::time::sleep(allowed) => End::OutOfTime,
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
    fn failures_are_remembered_with_what_explains_them() {
        let mut complaints = Complaints::default();
        let suite = SUITES.first().unwrap();
        let printed = [
            "test one ... ok",
            "test two ... FAILED",
            "failures:",
            "---- two stdout ----",
            "thread 'two' panicked at src/lib.rs:7:5:",
            "left: 1",
            "",
            "right: 2",
            "---- three stdout ----",
            "Error: what a test returned",
            "",
            "Caused by:",
            "    0: the reason",
            "seed 0x1: a promise",
            "again: duke-sim -- seed 0x1",
            "seed 0x2: another",
            "failures:",
            "two",
        ];
        for line in printed {
            complaints.read(suite, line);
        }
        let expected = [
            "two: thread 'two' panicked at src/lib.rs:7:5: | left: 1 | right: 2",
            "three: Error: what a test returned | Caused by: | 0: the reason",
            "three: seed 0x1: a promise | again: duke-sim -- seed 0x1",
            "three: seed 0x2: another",
        ]
        .map(|line| format!("{}: {line}", suite.name));
        assert_eq!(complaints.lines, expected);
    }

    #[test]
    fn no_suite_alone_takes_half_of_what_all_may_take() {
        for suite in SUITES.iter().filter(|suite| !suite.long) {
            let limit = Duration::from_mins(suite.longest_minutes);
            assert!(limit <= WHOLE / 2, "{}", suite.name);
        }
    }
}
