//! The write gap that an unmodified redis-py sees when a large master is killed.

use std::{
    io::{BufRead as _, BufReader},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use duke_resp::Frame;
use duke_testkit::{
    Folder, Server,
    managed::NAME,
    poll::{PATIENCE, until, until_ok},
    process::WITH_PARENT,
    server::DATA_SERVER,
    wire::{Wire, field},
};

use super::{Arguments, start};
use crate::{
    program::{Kind, Programs},
    table::{Table, spread},
};

const CLIENT: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../integration/clients/python"
);
const KEYS_PER_MEGABYTE: usize = 10;
/// The acknowledged writes before the kill, and again after it.
const WRITES: usize = 300;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Side {
    Gate,
    Direct,
    Sentinel,
}

pub(super) fn run(programs: &Programs, agent: &Path, arguments: &Arguments) -> Result<()> {
    let (rounds, megabytes) = (arguments.rounds, arguments.megabytes);
    let library = Folder::new("redis-py");
    install(&library)?;
    let mut gaps = [
        (Side::Gate, "`Synchronous`", Vec::new()),
        (Side::Direct, "Duke without the gate", Vec::new()),
        (Side::Sentinel, "Redis Sentinel", Vec::new()),
    ];
    for _ in 0..rounds {
        for (side, _, gaps) in &mut gaps {
            let gap = if *side == Side::Sentinel {
                let (servers, sentinels) = start_stock(programs);
                fill(servers[0].address(), megabytes)?;
                measure(&library, sentinels[0].address(), || {
                    servers[0].process.signal("KILL");
                })
            } else {
                let group = start(programs, agent);
                fill(group.pods[0].address(), megabytes)?;
                if *side == Side::Gate {
                    group.announce_gates();
                }
                measure(&library, group.dukes.dukes[0].address(), || {
                    group.pods[0].signal_server("KILL");
                })
            };
            gaps.push(Some(gap?));
        }
    }
    let title = format!(
        "redis-py's Sentinel client writes every 5 ms while a master with {megabytes} MB is killed; down-after is 1 s. The longest \
         time without an acknowledged write, in milliseconds: the median of {rounds} kills, and the worst."
    );
    let table = Table::new(&title, &["System", "Write gap"]);
    for (_, name, gaps) in gaps {
        table.row(&[name.to_owned(), spread(&gaps)]);
    }
    Ok(())
}

fn install(target: &Path) -> Result<()> {
    let status = Command::new("python3")
        .args(["-m", "pip", "install", "--quiet", "--target"])
        .arg(target)
        .args(["--requirement", &format!("{CLIENT}/requirements.txt")])
        .status()
        .context("cannot run python3; install Debian's python3-pip")?;
    ensure!(status.success(), "pip could not install redis-py");
    Ok(())
}

/// Three servers, the first of which is master, and three Sentinels that know each other and both replicas.
fn start_stock(programs: &Programs) -> (Vec<Server>, Vec<Server>) {
    let start = |program: &Path, config: &str| Server::local(program, Folder::new("stock"), config);
    let mut servers = vec![start(programs.server(), DATA_SERVER)];
    let master = format!("127.0.0.1 {}", servers[0].port);
    let replica = format!("{DATA_SERVER}replicaof {master}");
    servers.extend([(); 2].map(|()| start(programs.server(), &replica)));
    until("the replicas connect", || {
        servers[0].info("connected_slaves").as_deref() == Some("2")
    });
    let config = format!(
        "sentinel monitor {NAME} {master} 2\nsentinel down-after-milliseconds {NAME} 1000\n"
    );
    let sentinels = [(); 3].map(|()| start(programs.sentinel(Kind::Stock), &config));
    for sentinel in &sentinels {
        until_ok("the Sentinels meet", || {
            let report = sentinel.ask(&["SENTINEL", "MASTER", NAME])?;
            let has_two = |name| field(&report, name).as_deref() == Some("2");
            ensure!(has_two("num-slaves") && has_two("num-other-sentinels"));
            Ok(())
        });
    }
    (servers, sentinels.into())
}

/// Gives all three servers a dataset of this size. `SETRANGE` allocates large values with little traffic.
fn fill(master: SocketAddr, megabytes: usize) -> Result<()> {
    let mut wire = Wire::connect(master, PATIENCE)?;
    let offset = (1_000_000 / KEYS_PER_MEGABYTE).to_string();
    for key in 0..megabytes * KEYS_PER_MEGABYTE {
        wire.ask(&["SETRANGE", &format!("filler:{key}"), &offset, "x"])?;
    }
    ensure!(wire.ask(&["WAIT", "2", "0"])? == Frame::Integer(2));
    Ok(())
}

/// The longest time between two acknowledged writes around `kill`.
fn measure(library: &Path, sentinel: SocketAddr, kill: impl Fn()) -> Result<Duration> {
    let mut client = Command::new(WITH_PARENT[0])
        .args(&WITH_PARENT[1..])
        .args(["timeout", "60", "python3", "-B"])
        .arg(PathBuf::from(CLIENT).join("redis_py.py"))
        .args([&sentinel.to_string(), "write:", "sentinel"])
        .env("PYTHONPATH", library)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let lines = BufReader::new(client.stdout.take().context("no output")?).lines();
    let mut times = Vec::new();
    // Closing the pipe ends the client at its next write.
    for _ in lines.take(2 * WRITES) {
        times.push(Instant::now());
        if times.len() == WRITES {
            kill();
        }
    }
    client.wait()?;
    ensure!(times.len() == 2 * WRITES, "redis-py stopped writing");
    let gaps = times[WRITES - 1..].windows(2).map(|it| it[1] - it[0]);
    Ok(gaps.max().unwrap_or_default())
}
