//! The loads that a container with a memory limit has to survive. Runs in the guest.

use std::{
    fmt::Display,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use duke_testkit::wire::{Wire, command};

use super::container::{CGROUPS, Container, ask, connect, delayed_seconds};
use crate::progress::print;

type Case = fn(&Container) -> Result<()>;

/// Hides the cgroup from the agent, to show that the kernel does kill such a container.
const UNGUARDED: &str = "unguarded";
pub(super) const CASES: [(&str, Case); 9] = [
    (UNGUARDED, unguarded),
    ("slow-readers", slow_readers),
    ("slow-subscribers", slow_subscribers),
    ("allocating-script", allocating_script),
    ("fitting-script", fitting_script),
    ("huge-broadcast", huge_broadcast),
    ("growing-fork", growing_fork),
    ("paced-forks", paced_forks),
    ("churn", churn),
];

/// Holds `ARGV[1]` MiB in Lua's heap.
const ALLOCATE: &str =
    "local all, mb = {}, ('v'):rep(1024):rep(1024) for i = 1, ARGV[1] do all[i] = i .. mb end";
/// Writes values of 96 KiB to the keys from `ARGV[1]` to `ARGV[2]`.
const WRITE: &str = "local value = ('v'):rep(98):rep(1000) for i = ARGV[1], ARGV[2] do redis.call('SET', i, value) end";
/// Writes values of 1 KB to `ARGV[2]` keys. It takes steps of `ARGV[3]` from step `ARGV[1]` on, and wraps around at `ARGV[4]`.
const SCATTER: &str = "local value = ('v'):rep(1000) \
    for i = ARGV[1], ARGV[1] + ARGV[2] - 1 do redis.call('SET', i * ARGV[3] % ARGV[4], value) end";
/// A fork that takes longer counts as hung.
const FORK_TIMEOUT: Duration = Duration::from_mins(2);
const EXITED: &str = "the server exited";
const SHEDDING: &str = "socket buffers are filling";

/// Runs the `selected` cases, or all, and reports like libtest.
pub(super) fn run(server: &Path, selected: &[String]) -> bool {
    let (mut passed, mut failed) = (0, 0);
    for (name, case) in CASES {
        if !selected.is_empty() && !selected.iter().any(|it| it == name) {
            continue;
        }
        let start = Instant::now();
        if let Err(error) = run_case(server, name, case) {
            failed += 1;
            print(&format!("Error: {error:#}\ntest {name} ... FAILED"));
        } else {
            passed += 1;
            print(&format!(
                "test {name} ... ok ({} s)",
                start.elapsed().as_secs()
            ));
        }
    }
    let verdict = if failed == 0 { "ok" } else { "FAILED" };
    print(&format!(
        "test result: {verdict}. {passed} passed; {failed} failed"
    ));
    failed == 0
}

fn run_case(server: &Path, name: &str, case: Case) -> Result<()> {
    let is_guarded = name != UNGUARDED;
    let container = Container::start(server, if is_guarded { CGROUPS } else { "/absent" })?;
    let result = container.wait_until_ready().and_then(|()| {
        case(&container)?;
        ensure!(
            !is_guarded || container.oom_kills()? == 0,
            "the container was OOM-killed"
        );
        Ok(())
    });
    print(&format!("  at the end: {}", container.memory()));
    let (log, kernel) = (
        container.log(),
        Command::new("dmesg").arg("-c").output()?.stdout,
    );
    print_last(
        8,
        log.lines()
            .filter(|it| it.contains("incident") && !it.contains("a client ")),
    );
    if result.is_err() {
        print_last(30, log.lines());
        print_last(
            80,
            String::from_utf8_lossy(&kernel)
                .lines()
                .skip_while(|it| !it.contains("oom-killer")),
        );
    }
    result
}

fn print_last(count: usize, lines: impl Iterator<Item = impl Display>) {
    let lines: Vec<_> = lines.collect();
    for line in &lines[lines.len().saturating_sub(count)..] {
        print(&format!("  {line:.260}"));
    }
}

fn write(first: u32, count: u32) -> Result<()> {
    ask(&[
        "EVAL",
        WRITE,
        "0",
        &first.to_string(),
        &(first + count - 1).to_string(),
    ])
    .map(drop)
}

fn subscribers(count: usize) -> Result<Vec<Wire>> {
    let subscribe = |_| {
        let mut subscriber = connect()?;
        subscriber.ask(&["SUBSCRIBE", "news"])?;
        Ok(subscriber)
    };
    (0..count).map(subscribe).collect()
}

fn unguarded(container: &Container) -> Result<()> {
    ensure!(ask(&["EVAL", ALLOCATE, "0", "1000"]).is_err());
    ensure!(
        container.oom_kills()? > 0,
        "the kernel spared the container"
    );
    Ok(())
}

fn slow_readers(container: &Container) -> Result<()> {
    write(0, 1000)?;
    let (mut healthy, mut readers) = (connect()?, Vec::new());
    healthy.ask(&["SETRANGE", "large", "1000000", "x"])?;
    for count in 1..=1000 {
        let mut reader = connect()?;
        reader.send(&command(&["GET", "large"]))?;
        readers.push(reader);
        if count % 10 == 0 {
            healthy.ask(&["STRLEN", "large"])?;
        }
        if count % 200 == 0 {
            print(&format!("  {count} readers: {}", container.memory()));
        }
    }
    container.wait_for("shedding", || Ok(container.log().contains(SHEDDING)))?;
    let mut late = connect()?;
    late.send(&command(&["GET", "large"]))?;
    ensure!(late.closed()?, "a large reply still reaches its socket");
    drop(readers);
    container.wait_for("large replies", || {
        Ok(ask(&["GET", "large"])?.ends_with('x'))
    })?;
    healthy.ask(&["PING"]).map(drop)
}

/// Small messages pass the reply limit, and collect in the sockets.
fn slow_subscribers(container: &Container) -> Result<()> {
    write(0, 1000)?;
    let (mut publisher, mut waves) = (connect()?, Vec::new());
    let message = "m".repeat(15_000);
    while !container.log().contains(SHEDDING) {
        ensure!(waves.len() < 20, "the agent shed no client");
        waves.push(subscribers(150)?);
        for _ in 0..25 {
            publisher.ask(&["PUBLISH", "news", &message])?;
        }
        print(&format!("  wave {}: {}", waves.len(), container.memory()));
    }
    container.wait_for("the subscribers to be shed", || {
        Ok(ask(&["PUBLISH", "news", &message])? == "0")
    })?;
    publisher.ask(&["PING"]).map(drop)
}

fn allocating_script(container: &Container) -> Result<()> {
    for count in 1..=2 {
        ensure!(ask(&["EVAL", ALLOCATE, "0", "1000"]).is_err());
        container.wait_for("the server's exit", || {
            Ok(container.log().matches(EXITED).count() == count)
        })?;
        container.wait_until_ready()?;
    }
    Ok(())
}

/// Takes the container to nine tenths of its limit at full speed.
fn fitting_script(container: &Container) -> Result<()> {
    let room = 230 - (container.number("memory.stat", "anon")? >> 20);
    ask(&["EVAL", ALLOCATE, "0", &room.to_string()])?;
    no_guard_acted(container)
}

/// A server that shares the message among its subscribers survives this. Any other is restarted.
fn huge_broadcast(container: &Container) -> Result<()> {
    let _subscribers = subscribers(100)?;
    if ask(&["PUBLISH", "news", &"m".repeat(5_000_000)]).is_err() {
        container.wait_for("the server's exit", || Ok(container.log().contains(EXITED)))?;
    }
    container.wait_until_ready()
}

/// The agent cannot delay the writes of one script, so it has to stop the fork.
fn growing_fork(container: &Container) -> Result<()> {
    ask(&[
        "CONFIG",
        "SET",
        "maxmemory",
        "0",
        "rdb-key-save-delay",
        "900000",
    ])?;
    write(0, 1500)?;
    ask(&["BGSAVE"])?;
    write(0, 1500)?;
    container.wait_for("the fork's end", || {
        Ok(container.log().contains("ForkStopped"))
    })?;
    ensure!(ask(&["DBSIZE"])? == "1500");
    Ok(())
}

/// A server with the default `maxmemory` of its limit is full, and forks under uniform overwrites.
fn paced_forks(container: &Container) -> Result<()> {
    let settings = "CONFIG SET maxmemory 178mb appendonly yes auto-aof-rewrite-percentage 0 rdb-key-save-delay -10";
    ask(&settings.split(' ').collect::<Vec<_>>())?;
    container.wait_for("the AOF", || Ok(info("aof_rewrite_in_progress")? == 0))?;
    let mut keys = 0_u64;
    while info("used_memory")?.saturating_sub(info("mem_not_counted_for_evict")?) < 176 << 20 {
        let first = keys.to_string();
        ask(&["EVAL", SCATTER, "0", &first, "500", "1", "1000000"])?;
        keys += 500;
    }
    print(&format!("  {keys} keys: {}", container.memory()));
    let stops = || container.log().matches("ForkStopped").count();
    // The guest's forks are several times slower than the agent assumes until it has seen one, so it may stop the first.
    overwrite_during("BGSAVE", "rdb_bgsave_in_progress", keys)?;
    let earlier = stops();
    overwrite_during("BGSAVE", "rdb_bgsave_in_progress", keys)?;
    overwrite_during("BGREWRITEAOF", "aof_rewrite_in_progress", keys)?;
    let (delayed, report) = (delayed_seconds()?, ask(&["INFO"])?);
    print(&format!("  writes were delayed for {delayed:.1} s"));
    ensure!(ask(&["DBSIZE"])? == keys.to_string(), "keys are missing");
    ensure!(!container.log().contains(EXITED), "the server was killed");
    // A write pause can hang this server's clients, so the agent only suspends it.
    if report.lines().any(|it| it == "valkey_version:9.1.0") {
        let calls = ask(&["INFO", "commandstats"])?;
        ensure!(!calls.contains("client|pause"), "the agent paused writes");
    }
    ensure!(delayed > 0.0, "the agent delayed no write");
    ensure!(stops() == earlier, "the agent stopped a later fork");
    let results = ["rdb_last_bgsave_status:ok", "aof_last_bgrewrite_status:ok"];
    ensure!(results.iter().all(|it| report.contains(it)), "{report}");
    Ok(())
}

/// Starts a `fork`, and overwrites all `keys` evenly for as long as the `INFO` field `is_running` is set.
fn overwrite_during(fork: &str, is_running: &str, keys: u64) -> Result<()> {
    let (mut writer, mut count, keys) = (connect()?, 0_u64, keys.to_string());
    let start = Instant::now();
    ask(&[fork])?;
    while info(is_running)? == 1 {
        ensure!(start.elapsed() < FORK_TIMEOUT, "{fork} does not end");
        for _ in 0..5 {
            // A full server may refuse the write.
            writer.raw(&[
                "EVAL",
                SCATTER,
                "0",
                &count.to_string(),
                "50",
                "7919",
                &keys,
            ])?;
            count += 50;
        }
    }
    let seconds = start.elapsed().as_secs();
    print(&format!("  {fork}: {seconds} s, {count} writes"));
    Ok(())
}

/// A numeric field of the server's `INFO`.
fn info(field: &str) -> Result<u64> {
    let report = ask(&["INFO", "memory", "persistence"])?;
    let mut lines = report.lines();
    let value = lines.find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    Ok(value
        .with_context(|| format!("INFO has no {field}"))?
        .parse()?)
}

/// A full cache replaces a third of its keys during each snapshot, and its AOF fills the page cache.
fn churn(container: &Container) -> Result<()> {
    ask(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"])?;
    ask(&[
        "CONFIG",
        "SET",
        "appendfsync",
        "no",
        "appendonly",
        "yes",
        "auto-aof-rewrite-percentage",
        "0",
    ])?;
    container.wait_for("the AOF", || {
        Ok(ask(&["INFO"])?.contains("aof_rewrite_in_progress:0"))
    })?;
    let mut batches = (0..).step_by(50);
    batches
        .by_ref()
        .take(30)
        .try_for_each(|first| write(first, 50))?;
    for _ in 0..3 {
        ask(&["BGSAVE"])?;
        batches
            .by_ref()
            .take(9)
            .try_for_each(|first| write(first, 50))?;
        container.wait_for("the snapshot", || {
            Ok(ask(&["INFO"])?.contains("rdb_bgsave_in_progress:0"))
        })?;
    }
    let info = ask(&["INFO"])?;
    ensure!(
        info.contains("rdb_last_bgsave_status:ok") && !info.contains("evicted_keys:0"),
        "{info}"
    );
    ensure!(
        container.number("memory.events", "max")? > 0,
        "the page cache never reached the limit"
    );
    no_guard_acted(container)
}

fn no_guard_acted(container: &Container) -> Result<()> {
    ensure!(!container.log().contains("incident"), "a guard acted");
    Ok(())
}
