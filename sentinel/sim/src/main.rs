//! The simulator's command line: parses and calls the library, with threads and a clock.

#[path = "main/enumerate.rs"]
mod enumerate;

use std::{
    io::{self, Write as _},
    process::ExitCode,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow};
use clap::{Args, Parser, Subcommand};
use duke_sim::{Group, Hardship, Mutation, Options, SECOND, Verdict, World, run};

/// A deterministic world around Duke's engine.
#[derive(Debug, Parser)]
#[command(name = "duke-sim", version)]
struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Runs one seed and tells what happened.
    Seed {
        /// The seed, decimal or 0x…
        #[arg(value_parser = seed)]
        seed: u64,
        /// A rule to break on purpose.
        #[arg(long)]
        mutant: Option<Mutation>,
        /// Only the verdict.
        #[arg(long)]
        quiet: bool,
        #[command(flatten)]
        kind: Kind,
    },
    /// Runs many seeds.
    Swarm {
        /// How many.
        #[arg(long, default_value_t = 10_000)]
        seeds: u64,
        /// The first one.
        #[arg(long, value_parser = seed, default_value = "0")]
        from: u64,
        /// Of these only those in which the master is moved by order, only Dukes have trouble, and no write may be lost.
        #[arg(long)]
        planned: bool,
        /// On so many threads; all cores when not said.
        #[arg(long)]
        threads: Option<usize>,
        /// A rule to break on purpose.
        #[arg(long)]
        mutant: Option<Mutation>,
        #[command(flatten)]
        kind: Kind,
    },
    /// Runs every schedule of small worlds up to a bound.
    Enumerate(enumerate::Enumerate),
    /// Has managed groups bear trouble that is no reason to replace their master, for hours.
    Endure {
        /// For how many virtual hours each kind.
        #[arg(long, default_value_t = 24)]
        hours: u64,
        /// The seed, decimal or 0x…
        #[arg(long, value_parser = seed, default_value = "1")]
        seed: u64,
        /// Tell what happened.
        #[arg(long)]
        log: bool,
    },
    /// Breaks every rule in turn and says after how many seeds that was noticed.
    Mutants {
        /// After how many seeds to give up.
        #[arg(long, default_value_t = 2_000)]
        seeds: u64,
        /// Only this one.
        #[arg(long)]
        mutant: Option<Mutation>,
        #[command(flatten)]
        kind: Kind,
    },
    /// Measures how much faster than real time a healthy group is simulated.
    Bench {
        /// For how many virtual seconds.
        #[arg(long, default_value_t = 3_600)]
        seconds: u64,
        #[command(flatten)]
        kind: Kind,
    },
}

/// What kind of group is simulated.
#[derive(Args, Clone, Copy, Debug)]
struct Kind {
    /// A standalone group, as stock Sentinels form it, instead of a managed one.
    #[arg(long)]
    open: bool,
    /// A managed group in Cluster mode, as one shard of two.
    #[arg(long, conflicts_with = "open")]
    shard: bool,
    /// Add faults of whole machines to every seed, in which a Duke and a server fail together.
    #[arg(long, conflicts_with = "open")]
    machines: bool,
}

impl Kind {
    fn group(self) -> Group {
        if self.open {
            Group::Standalone
        } else {
            Group::Managed
        }
    }

    fn options(self, seed: u64, mutation: Option<Mutation>) -> Options {
        let base = if self.shard {
            Options::shard(seed)
        } else {
            Options::of(self.group(), seed)
        };
        let options = Options { mutation, ..base };
        if self.machines {
            options.with_machine_faults()
        } else {
            options
        }
    }

    fn mutations(self) -> &'static [Mutation] {
        if self.shard {
            &Mutation::SHARD
        } else {
            Mutation::of(self.group())
        }
    }
}

fn seed(word: &str) -> Result<u64, std::num::ParseIntError> {
    word.strip_prefix("0x")
        .map_or_else(|| word.parse(), |digits| u64::from_str_radix(digits, 16))
}

fn main() -> Result<ExitCode> {
    match Arguments::parse().verb {
        Verb::Seed {
            seed,
            mutant,
            quiet,
            kind,
        } => one(&kind.options(seed, mutant), quiet),
        Verb::Swarm {
            seeds,
            from,
            planned,
            threads,
            mutant,
            kind,
        } => {
            let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
            let is_meant = |options: &Options| !planned || options.must_keep_all();
            let options = |seed| Some(kind.options(seed, mutant)).filter(is_meant);
            swarm(from, seeds, threads.unwrap_or(cores).max(1), options)
        }
        Verb::Enumerate(enumerate) => enumerate.run(),
        Verb::Endure { hours, seed, log } => endure(hours, seed, log),
        Verb::Mutants {
            seeds,
            mutant,
            kind,
        } => mutants(seeds, mutant, kind),
        Verb::Bench { seconds, kind } => bench(seconds, kind),
    }
}

fn one(options: &Options, quiet: bool) -> Result<ExitCode> {
    let verdict = run(options, !quiet);
    let mut out = io::stdout().lock();
    write!(out, "{}", verdict.log)?;
    writeln!(out, "{verdict}")?;
    Ok(code(verdict.broken.is_none()))
}

fn endure(hours: u64, seed: u64, logs: bool) -> Result<ExitCode> {
    let mut out = io::stdout().lock();
    let mut failed = 0;
    for hardship in Hardship::ALL {
        let verdict = hardship.endure(seed, hours * 3_600 * SECOND, None, logs);
        write!(out, "{}", verdict.log)?;
        let said = verdict
            .broken
            .clone()
            .unwrap_or_else(|| verdict.to_string());
        writeln!(out, "{hardship:?}: {said}")?;
        failed += u64::from(verdict.broken.is_some());
    }
    close(&mut out, Hardship::ALL.len() as u64 - failed, failed)
}

/// Ends with the closing line of a test runner, by which `cargo verify` counts.
fn close(out: &mut impl io::Write, passed: u64, failed: u64) -> Result<ExitCode> {
    let word = if failed == 0 { "ok" } else { "FAILED" };
    writeln!(out, "test result: {word}. {passed} passed; {failed} failed")?;
    Ok(code(failed == 0))
}

fn code(passed: bool) -> ExitCode {
    if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// What a swarm has come to so far.
#[derive(Debug, Default)]
struct Tally {
    passed: u64,
    failed: u64,
    virtual_seconds: u64,
    events: u64,
    switches: usize,
    acknowledged: usize,
    lost: usize,
    slowest: u64,
}

impl Tally {
    fn add(&mut self, verdict: &Verdict) {
        if verdict.broken.is_none() {
            self.passed += 1;
            self.slowest = self.slowest.max(verdict.settling);
        } else {
            self.failed += 1;
        }
        self.virtual_seconds += verdict.time / SECOND;
        self.events += verdict.events;
        self.switches += verdict.switches;
        self.acknowledged += verdict.acknowledged;
        self.lost += verdict.lost;
    }
}

fn swarm(
    from: u64,
    seeds: u64,
    threads: usize,
    options: impl Fn(u64) -> Option<Options> + Sync,
) -> Result<ExitCode> {
    let begin = clock();
    let next = AtomicU64::new(from);
    let tally = Mutex::new(Tally::default());
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads)
            .map(|_| scope.spawn(|| work(&next, from + seeds, &options, &tally)))
            .collect();
        workers.into_iter().try_for_each(|worker| {
            worker
                .join()
                .map_err(|_| anyhow!("a simulation panicked"))?
        })
    })?;
    let tally = tally.into_inner().unwrap_or_else(PoisonError::into_inner);
    let mut out = io::stdout().lock();
    writeln!(
        out,
        "{} virtual hours, {} events, {} masters replaced, {} of {} acknowledged writes lost as permitted, \
         settled after {} ms at most, in {:.1} s",
        tally.virtual_seconds / 3600,
        tally.events,
        tally.switches,
        tally.lost,
        tally.acknowledged,
        tally.slowest / 1_000,
        begin.elapsed().as_secs_f64()
    )?;
    close(&mut out, tally.passed, tally.failed)
}

fn work(
    next: &AtomicU64,
    end: u64,
    options: impl Fn(u64) -> Option<Options>,
    tally: &Mutex<Tally>,
) -> Result<()> {
    loop {
        let seed = next.fetch_add(1, Ordering::Relaxed);
        if seed >= end {
            return Ok(());
        }
        let Some(options) = options(seed) else {
            continue;
        };
        let verdict = run(&options, false);
        let mut tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
        tally.add(&verdict);
        let done = tally.passed + tally.failed;
        let mut out = io::stdout().lock();
        if verdict.broken.is_some() {
            writeln!(out, "{verdict}")?;
        }
        if done.is_multiple_of(1_000) {
            writeln!(out, "{done} seeds, {} failed", tally.failed)?;
        }
    }
}

fn mutants(seeds: u64, only: Option<Mutation>, kind: Kind) -> Result<ExitCode> {
    let mut all = true;
    let mut out = io::stdout().lock();
    for &mutation in kind.mutations() {
        if only.is_some_and(|only| only != mutation) {
            continue;
        }
        let caught = (0..seeds)
            .map(|seed| run(&kind.options(seed, Some(mutation)), false))
            .find_map(|verdict| Some((verdict.options.seed, verdict.broken?)));
        if let Some((seed, broken)) = caught {
            writeln!(out, "{mutation}: caught by seed {seed}: {broken}")?;
        } else {
            all = false;
            writeln!(out, "{mutation}: not caught by {seeds} seeds")?;
        }
    }
    Ok(code(all))
}

fn bench(seconds: u64, kind: Kind) -> Result<ExitCode> {
    let (group, shard) = (kind.group(), kind.options(0, None).shard);
    // Dukes of a standalone group look for replicas each ten seconds.
    let first = match group {
        Group::Managed => 5 * SECOND,
        Group::Standalone => 30 * SECOND,
    };
    let mut out = io::stdout().lock();
    for writes in [0, 10] {
        let mut world = World::new(
            Options {
                shard,
                ..Options::at_rest(group, writes)
            },
            false,
        );
        world.run_until(first);
        if let Some(why) = world.unsettled() {
            return Err(anyhow!("the healthy group has not settled: {why}"));
        }
        let (begin, before) = (clock(), world.events);
        world.run_until(first + seconds * SECOND);
        let took = begin.elapsed().max(Duration::from_micros(1));
        if let Some(why) = world.unsettled() {
            return Err(anyhow!("the healthy group did not stay settled: {why}"));
        }
        let events = world.events - before;
        let span = Duration::from_secs(seconds).as_secs_f64();
        writeln!(
            out,
            "3 Dukes, 3 nodes, {writes} writes/s: {span:.0} s in {:.3} s: {:.0} times real time, {events} events, \
             {} ns each",
            took.as_secs_f64(),
            span / took.as_secs_f64(),
            took.as_nanos() / u128::from(events.max(1))
        )?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Only to measure how long this program takes: no run depends on it.
#[expect(
    clippy::disallowed_methods,
    reason = "the simulation has a clock of its own"
)]
fn clock() -> Instant {
    Instant::now()
}
