//! `cargo verify`: runs the suites of a tier one after the other, and Clippy and the simulator while they wait for servers.
//!
//! Decides the order (cheap first), the budgets and what counts as a test; the suites themselves
//! are ordinary commands that anybody can run alone. Touches nothing but its child processes.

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

pub mod capacity;
pub mod cgroup;
pub mod clients;
mod complaints;
pub mod mixed;
pub mod mover;
pub mod nemesis;
mod operator;
pub mod policy;
pub mod shards;
pub mod simulator;
mod suite;
pub mod switchovers;
mod test_list;
pub mod upstream;

pub use self::suite::default_cluster_tests;
use self::{
    complaints::Complaints,
    suite::{SUITES, Suite, Tier},
};
use crate::{
    cluster::{Cluster, ClusterName, Profile},
    image, process, progress,
};

/// The cluster of the suites `cluster` and `stories-long`, as their tests call it.
const CLUSTER: &str = "verify";

/// Which suites run, and what is left standing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
pub struct Choice {
    /// Run only these suites. A tier's name (quick, default, full, long) selects the suites that the tier adds.
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
    /// Run format, lint, unit tests and tidy. Needs no root, servers or cluster.
    #[arg(long, group = "tier")]
    pub quick: bool,
    /// Also run the remaining cluster tests, simulator seeds, upstream suites and fault injection.
    #[arg(long, group = "tier")]
    pub full: bool,
    /// Run --full plus the soak tests and benchmarks, which take many hours.
    #[arg(long, group = "tier")]
    pub long: bool,
    /// Leave the cluster of the tests standing, to look around or to run some of them again.
    #[arg(long)]
    pub keep: bool,
    /// Run `cargo testbed measure` instead. --only then names its tables.
    #[arg(long, group = "tier")]
    pub record: bool,
}

impl Choice {
    const fn tier(&self) -> Tier {
        if self.long {
            Tier::Long
        } else if self.full {
            Tier::Full
        } else if self.quick {
            Tier::Quick
        } else {
            Tier::Default
        }
    }

    /// The suites that are meant, in the order in which they run.
    fn suites(&self) -> Result<Vec<&'static Suite>> {
        let mut known: Vec<&Suite> = SUITES.iter().collect();
        let names: Vec<&str> = known.iter().map(|suite| suite.name).collect();
        let selects =
            |name: &String, suite: &Suite| name == suite.name || name == suite.tier.name();
        let is_unknown = |name: &&String| !known.iter().any(|suite| selects(name, suite));
        if let Some(name) = self.only.iter().find(is_unknown) {
            anyhow::bail!(
                "no suite is called {name:?}: there are {}",
                names.join(", ")
            );
        }
        if self.only.is_empty() {
            known.retain(|suite| suite.is_in(self.tier()));
        } else {
            known.retain(|suite| self.only.iter().any(|name| selects(name, suite)));
        }
        Ok(known)
    }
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
    /// Fires when suites that run aside no longer wait for others.
    has_machine: CancellationToken,
}

impl Lane {
    /// Runs these suites, too.
    async fn run(&mut self, suites: &[&Suite]) -> Result<()> {
        for suite in suites {
            let is_stock = suite.is_stock_among(suites);
            let is_optimised = is_stock || suite.tier >= Tier::Full;
            let profile = if is_stock {
                Profile::Stock
            } else {
                Profile::from_environment()?
            };
            if suite.needs_cluster() {
                remove_cluster_unless(profile).await?;
            }
            let allowed = Duration::from_mins(suite.longest_minutes);
            let started = Instant::now();
            let out_of_time = async {
                if suite.is_aside {
                    self.has_machine.cancelled().await;
                }
                tokio::time::sleep(allowed).await;
            };
            let tally = run_suite(
                suite,
                profile,
                is_optimised,
                out_of_time,
                &mut self.complaints,
            )
            .await;
            let took = started.elapsed();
            self.times
                .push(format!("{} {}", suite.name, took.as_secs()));
            self.total.add(tally?);
        }
        Ok(())
    }

    /// Runs these suites, with those that run aside in a second lane.
    async fn run_overlapped(&mut self, suites: &[&Suite]) -> Result<()> {
        let (first, rest) =
            suites.split_at(suites.iter().take_while(|suite| !suite.is_aside).count());
        let (aside, rest): (Vec<&Suite>, Vec<&Suite>) =
            rest.iter().copied().partition(|suite| suite.is_aside);
        let (last, overlapped): (Vec<&Suite>, Vec<&Suite>) = rest
            .into_iter()
            .partition(|suite| suite.tier == Tier::Long || suite.needs_cluster());
        self.run(first).await?;

        let mut side = Self::default();
        let make_room = side.has_machine.clone().drop_guard();
        let foreground = async {
            let _at_its_end = make_room;
            self.run(&overlapped).await
        };
        let ends = tokio::join!(foreground, side.run(&aside));
        self.join(side);
        ends.0.and(ends.1)?;
        self.run(&last).await
    }

    /// Takes over what came of a lane that ran at the same time.
    fn join(&mut self, other: Self) {
        self.total.add(other.total);
        self.complaints.join(other.complaints);
        self.times.extend(other.times);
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
    let mut main = Lane::default();
    let outcome = main.run_overlapped(&suites).await;
    let removed = if choice.keep || !has_cluster {
        Ok(())
    } else {
        Cluster::down(&ClusterName::new(CLUSTER)?).await
    };
    progress::say(&format!("seconds: {}", main.times.join(", ")));
    main.complaints.print();
    outcome.and(removed)?;
    let total = main.total;
    let skipped: Vec<_> = suites.iter().flat_map(|it| it.unavailable()).collect();
    for (test, program) in &skipped {
        progress::say(&format!("skipped {test}: it needs {program} on PATH"));
    }
    progress::say(&format!(
        "{} passed, {} failed, {} skipped",
        total.passed,
        total.failed,
        skipped.len()
    ));
    Ok(total.failed == 0)
}

/// Removes the tests' cluster if it has another profile.
async fn remove_cluster_unless(profile: Profile) -> Result<()> {
    let name = ClusterName::new(CLUSTER)?;
    if Cluster::list()?.iter().any(|(it, _)| *it == name) && profile.check(&name).is_err() {
        progress::say(&format!(
            "recreating cluster {name} with the {} profile",
            profile.name()
        ));
        Cluster::down(&name).await?;
    }
    Ok(())
}

async fn run_suite(
    suite: &Suite,
    profile: Profile,
    is_optimised: bool,
    out_of_time: impl Future<Output = ()>,
    complaints: &mut Complaints,
) -> Result<Tally> {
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
        .envs(is_optimised.then_some((image::OPTIMISED, "1")))
        .envs((profile == Profile::Stock).then_some((Profile::VARIABLE, "1")))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        // Its own group, so that whatever it started ends with it when its time is up.
        .process_group(0)
        .spawn()
        .with_context(|| format!("starting {program} for suite {}", suite.name))?;
    let mut counted = Tally::default();
    let end = follow(suite, out_of_time, &mut child, &mut counted, complaints).await?;
    let tally = judge(suite, end, counted);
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
    Ok(tally)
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
    counted: &mut Tally,
    complaints: &mut Complaints,
) -> Result<End> {
    let printed = child.stdout.take().context("the child's output is piped")?;
    let mut lines = BufReader::new(printed).lines();
    let read = async {
        while let Ok(Some(line)) = lines.next_line().await {
            if let Some(found) = Tally::read(&line) {
                counted.add(found);
            }
            complaints.read(suite, &line);
            if suite.is_aside {
                progress::say(&format!("{}: {line}", suite.name));
            } else {
                progress::say(&line);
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
    use clap::FromArgMatches as _;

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

    fn selected(arguments: &str) -> Result<Vec<&'static str>> {
        let command = Choice::augment_args(clap::Command::new("verify").no_binary_name(true));
        let matches = command.try_get_matches_from(arguments.split_whitespace())?;
        let suites = Choice::from_arg_matches(&matches)?.suites()?;
        let mut names: Vec<_> = suites.iter().map(|suite| suite.name).collect();
        names.sort_unstable();
        Ok(names)
    }

    #[test]
    fn a_tier_is_the_previous_one_plus_what_it_adds() -> Result<()> {
        assert_eq!(
            selected("--quick")?,
            ["format", "lint", "scenarios", "unit"]
        );
        assert_eq!(
            selected("")?,
            selected("--only format,lint,scenarios,default")?
        );
        for (previous, tier) in [("", "full"), ("--full", "long")] {
            let mut both = [selected(previous)?, selected(&format!("--only {tier}"))?].concat();
            both.sort_unstable();
            assert_eq!(both, selected(&format!("--{tier}"))?);
        }
        Ok(())
    }

    #[test]
    fn unknown_suites_and_conflicting_tiers_are_refused() {
        let error = selected("--only lint --only lnit").unwrap_err().to_string();
        assert!(error.contains("lnit") && error.contains("lint"), "{error}");
        assert!(selected("--quick --full").is_err());
    }
}
