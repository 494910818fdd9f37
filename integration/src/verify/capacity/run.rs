//! Takes one group through its schedule, and checks that every fork ends and that the servers keep the same data.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufRead as _, BufReader, Write as _},
    net::SocketAddr,
    os::unix::fs::MetadataExt as _,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, bail, ensure};
use duke_resp::Frame;
use duke_testkit::wire::{Wire, command};
use pipeline_model::render::user::Identity;

use super::{
    configuration::{Configuration, Programs},
    container::{Container, cgroup_prefix},
    group::{Group, Site},
    info::{Info, PATIENCE},
    schedule::{Fork, Schedule, Step, Target},
    workload::Workload,
};
use crate::cluster::cgroup;

/// The least time between two requests for a fork.
const RETRY: Duration = Duration::from_secs(1);

/// Returns the run's figures. Only a failed run leaves its logs in `folder`, unless it `keeps` them.
pub(super) fn run(
    schedule: &Schedule,
    programs: &Programs,
    site: &Site,
    folder: &Path,
    keeps: bool,
) -> Result<String> {
    let outcome = play(schedule, programs, site, folder);
    site.runtime
        .block_on(cgroup::remove(&cgroup_prefix(schedule.seed)))?;
    for index in (0..schedule.pods).filter(|_| outcome.is_ok() || !keeps) {
        fs::remove_dir_all(folder.join(format!("pod-{index}/data"))).ok();
    }
    if outcome.is_ok() && !keeps {
        fs::remove_dir_all(folder)?;
    }
    outcome
}

fn play(schedule: &Schedule, programs: &Programs, site: &Site, folder: &Path) -> Result<String> {
    let (start, mut events) = (Instant::now(), File::create(folder.join("events"))?);
    writeln!(events, "{schedule}")?;
    let configuration = Configuration::new(schedule, programs)?;
    let password = configuration.passwords.of(Identity::Replica);
    let mut group = Group::start(schedule, &configuration, site, folder)?;
    let mut workload = Workload::new(schedule.seed, schedule.limit_mib, group.servers().to_vec());
    for step in &schedule.steps {
        let (now, seconds) = (jiff::Timestamp::now(), start.elapsed().as_secs_f64());
        writeln!(events, "{now:.3} {seconds:5.1} {step}")?;
        let outcome = match *step {
            Step::Write(phase) => {
                let outcome = workload.run(phase);
                // An OOM kill explains why a write failed.
                group.check().and(outcome)
            }
            Step::Fork(fork) => {
                let has_bulk_load = schedule.seed % 4 == 1;
                under_load(&mut group, &mut workload, fork, has_bulk_load, password)
            }
            Step::Crash(target) => reload(schedule, &mut group, &mut workload, target, true),
            Step::Restart(target) => reload(schedule, &mut group, &mut workload, target, false),
        };
        outcome.with_context(|| format!("at \"{step}\""))?;
    }
    let mut incidents = BTreeMap::<_, usize>::new();
    for (kind, count) in group.pods.iter().flat_map(Container::incidents) {
        *incidents.entry(kind).or_default() += count;
    }
    let mut figures = vec![workload.figures()?];
    figures.extend(
        incidents
            .iter()
            .map(|(kind, count)| format!("{count} {kind}")),
    );
    Ok(figures.join(", "))
}

/// The indexes of a target's pods.
fn select(group: &Group, master: usize, target: Target) -> Vec<usize> {
    match target {
        Target::Master => vec![master],
        Target::Replica => vec![(master + 1) % group.pods.len()],
        Target::All => (0..group.pods.len()).collect(),
    }
}

fn under_load(
    group: &mut Group,
    workload: &mut Workload,
    fork: Fork,
    has_bulk_load: bool,
    password: &str,
) -> Result<()> {
    let (master, is_done) = (group.settle()?, AtomicBool::new(false));
    let replica = select(group, master, Target::Replica)[0];
    thread::scope(|scope| {
        let load = scope.spawn(|| {
            if has_bulk_load {
                // The fork has to begin first.
                thread::sleep(Duration::from_millis(200));
                workload.bulk_load()?;
            }
            workload.overwrite_until(&is_done)
        });
        let outcome = match fork {
            Fork::Save(target) => complete(group, &select(group, master, target), "BGSAVE"),
            Fork::Rewrite(target) => {
                complete(group, &select(group, master, target), "BGREWRITEAOF")
            }
            Fork::Backup => group.wait_for("a whole snapshot", |it| {
                read_snapshot(it.servers()[replica], password)
            }),
            Fork::FullSync => group.replace(replica, false).and_then(|()| {
                group.wait_for("the full sync", |it| {
                    let info = Info::of(it.servers()[replica])?;
                    ensure!(info.text("master_link_status") == "up", "the link is down");
                    Ok(())
                })
            }),
        };
        is_done.store(true, Ordering::SeqCst);
        outcome.and(load.join().map_err(|_| anyhow!("the load panicked"))?)
    })
}

/// Repeats `verb` on each pod until a fork has replaced the snapshot or the AOF's base file.
fn complete(group: &mut Group, pods: &[usize], verb: &str) -> Result<()> {
    let version = |group: &Group, pod: usize| {
        let data = group.pods[pod].data();
        if verb == "BGSAVE" {
            let file = fs::metadata(data.join("dump.rdb")).ok()?;
            return Some(format!("{}.{}", file.mtime(), file.mtime_nsec()));
        }
        let manifest =
            fs::read_to_string(data.join("appendonlydir/appendonly.aof.manifest")).ok()?;
        manifest
            .lines()
            .find(|it| it.contains("type b"))
            .map(str::to_owned)
    };
    let mut open: Vec<_> = pods
        .iter()
        .map(|pod| (*pod, version(group, *pod)))
        .collect();
    let mut requested: Option<Instant> = None;
    group.wait_for(&format!("{verb} to complete"), |group| {
        let mut idle = Vec::new();
        for (pod, _) in &open {
            idle.extend((!Info::of(group.servers()[*pod])?.is_forking()).then_some(*pod));
        }
        open.retain(|(pod, before)| version(group, *pod).is_none_or(|it| Some(it) == *before));
        if requested.is_none_or(|at| at.elapsed() > RETRY) {
            requested = Some(Instant::now());
            for (pod, _) in open.iter().filter(|it| idle.contains(&it.0)) {
                Wire::connect(group.servers()[*pod], PATIENCE)?.ask(&[verb])?;
            }
        }
        ensure!(open.is_empty(), "these pods keep their files: {open:?}");
        Ok(())
    })
}

/// Reads and discards a snapshot, with the requests of a backup.
fn read_snapshot(server: SocketAddr, password: &str) -> Result<()> {
    let mut wire = Wire::login(server, PATIENCE, Identity::Replica.key(), password)?;
    wire.ask(&["REPLCONF", "capa", "eof"])?;
    wire.ask(&["REPLCONF", "rdb-only", "1"])?;
    wire.send(&command(&["SYNC"]))?;
    let (mut stream, mut head) = (
        BufReader::with_capacity(1 << 18, wire.stream),
        String::new(),
    );
    // The server sends empty lines until it forks.
    let start = Instant::now();
    while head.trim().is_empty() && start.elapsed() < PATIENCE {
        ensure!(
            stream.read_line(&mut head)? > 0,
            "the connection was closed"
        );
    }
    let Some(mark) = head.trim().strip_prefix("$EOF:") else {
        bail!("SYNC was answered {:?}", head.trim());
    };
    let mut tail = Vec::new();
    while !tail.ends_with(mark.as_bytes()) {
        let chunk = stream.fill_buf()?;
        let length = chunk.len();
        ensure!(length > 0, "the snapshot is incomplete");
        tail.drain(..tail.len().saturating_sub(mark.len()));
        tail.extend_from_slice(&chunk[length.saturating_sub(mark.len())..]);
        stream.consume(length);
    }
    Ok(())
}

/// Crashes or restarts servers that have every write, so that a store may lose nothing.
fn reload(
    schedule: &Schedule,
    group: &mut Group,
    workload: &mut Workload,
    target: Target,
    is_crash: bool,
) -> Result<()> {
    let (master, probes) = (group.settle().context("before it")?, workload.probes());
    let before = common_data(group, &probes).context("before it")?;
    let pods = select(group, master, target);
    if is_crash {
        let servers = pods.iter().map(|pod| group.pods[*pod].crash());
        let servers = servers.collect::<Result<Vec<_>>>()?;
        group.wait_for("the servers to die", |_| {
            ensure!(!servers.iter().any(|it| it.alive()), "one still runs");
            Ok(())
        })?;
    } else {
        for pod in pods {
            group.replace(pod, !schedule.is_cache)?;
        }
    }
    group.settle()?;
    let after = common_data(group, &probes)?;
    if !schedule.is_cache {
        ensure!(after.0 == before.0, "{} keys became {}", before.0, after.0);
        let mut replies = probes.iter().zip(before.1.iter().zip(&after.1));
        if let Some((probe, _)) = replies.find(|(_, (before, after))| before != after) {
            bail!("the reply to {} has changed", probe.join(" "));
        }
    }
    Ok(())
}

/// The number of keys without a TTL and the replies to the probes, once all servers agree on them.
fn common_data(group: &mut Group, probes: &[Vec<String>]) -> Result<(u64, Vec<Frame>)> {
    let encode =
        |words: &Vec<String>| command(&words.iter().map(String::as_str).collect::<Vec<_>>());
    let request: Vec<u8> = probes.iter().flat_map(encode).collect();
    let read = |server: &SocketAddr| {
        let mut wire = Wire::connect(*server, PATIENCE)?;
        let keys = Info::read(&mut wire)?.lasting_keys();
        wire.send(&request)?;
        let replies = probes
            .iter()
            .map(|_| wire.receive())
            .collect::<Result<Vec<_>>>()?;
        let error = replies.iter().find(|it| it.as_error().is_some());
        ensure!(error.is_none(), "{server} replied {error:?}");
        Ok((keys, replies))
    };
    group.wait_for("the servers to have the same data", |group| {
        let mut all = group
            .servers()
            .iter()
            .map(read)
            .collect::<Result<Vec<_>>>()?;
        let keys: Vec<u64> = all.iter().map(|it| it.0).collect();
        all.dedup();
        ensure!(all.len() == 1, "they differ, with {keys:?} keys");
        Ok(all.remove(0))
    })
}
