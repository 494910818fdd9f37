//! Dukes in Cluster mode, with real servers: a shard of three that they manage, and a second shard of one.
//!
//! The tests do the work of the operator and the agents. Any server since Redis 7.0 has the commands that Duke needs.

use std::net::SocketAddr;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use duke_resp::Frame;
use duke_testkit::address::unique_ip;
use duke_testkit::managed::{NAME, OPERATOR_PASSWORD, duke_config};
use duke_testkit::server::{CONFIG, DATA_SERVER};
use duke_testkit::wire::{Wire, field, text};
use duke_testkit::{Folder, Server, program};

use crate::PATIENCE;
use crate::world::wait_for;

const SLOTS: &str = "0-8191";
/// A key in slot 3300.
const KEY: &str = "b";
/// A key in slot 8195.
const IMPORTED: &str = "imported5954";
const USERS: &str = "user duke on >duke-secret +ping +info +multi +exec +client|kill +client|setname +client|pause +client|unpause \
    +cluster|nodes +cluster|failover +cluster|forget +cluster|addslotsrange +cluster|delslotsrange +cluster|bumpepoch \
    +cluster|replicate +config|get +config|set\nuser replica on >replica-secret +psync +sync +replconf\n";

struct Shard {
    servers: Vec<Server>,
    other: Server,
    dukes: Vec<Server>,
    _folder: Folder,
}

fn run(server: &Server, command: &str) -> Result<Frame> {
    server.ask(&command.split(' ').collect::<Vec<_>>())
}

fn start_server(folder: &Folder) -> Server {
    let ip = unique_ip();
    let config = format!(
        "{DATA_SERVER}{USERS}masteruser replica\nmasterauth replica-secret\ncluster-enabled yes\ncluster-announce-ip {ip}\n\
         cluster-replica-no-failover yes\ncluster-allow-replica-migration no\ncluster-require-full-coverage no\n"
    );
    let mut command = Command::new(program::find("redis-server"));
    let folder = folder.child(&format!("server-{ip}"));
    Server::start(command.arg(CONFIG), folder, (ip, 6379), &config)
}

fn start_duke(folder: &Folder, settings: &str) -> Server {
    let ip = unique_ip();
    let folder = folder.child(&format!("duke-{ip}"));
    let config = format!("{}duke cluster yes\n{settings}", duke_config(&folder));
    let mut command = Command::new(program::duke());
    Server::start(command.arg(CONFIG), folder, (ip, 26379), &config)
}

fn ask_duke(duke: &Server, command: &str) -> Result<Frame> {
    let mut wire = Wire::login(duke.address(), PATIENCE, "operator", OPERATOR_PASSWORD)?;
    wire.ask(&command.split(' ').collect::<Vec<_>>())
}

fn status(duke: &Server, name: &str) -> Result<String> {
    field(&ask_duke(duke, "DUKE STATUS")?, name).context("no such field")
}

/// The line of `CLUSTER NODES` in which `viewer` describes the server at this address.
fn entry(viewer: &Server, address: SocketAddr) -> Result<String> {
    let view = text(&run(viewer, "CLUSTER NODES")?);
    let mut lines = view.lines();
    let line = lines.find(|line| line.contains(&format!(" {address}@")));
    line.map(str::to_owned).context(view.clone())
}

impl Shard {
    fn start(name: &str, settings: &str) -> Self {
        let folder = Folder::new(name);
        let shard = Self {
            servers: (0..3).map(|_| start_server(&folder)).collect(),
            other: start_server(&folder),
            dukes: (0..3).map(|_| start_duke(&folder, settings)).collect(),
            _folder: folder,
        };
        shard.form_cluster();
        shard.bootstrap_dukes();
        shard.settled(&[0, 1, 2]);
        wait_for("a write", || shard.servers[0].ask(&["SET", KEY, "1"]));
        for server in &shard.servers {
            wait_for("the write is replicated", || {
                ensure!(text(&run(server, "DBSIZE")?) == "1");
                Ok(())
            });
        }
        shard
    }

    fn form_cluster(&self) {
        let all = || self.servers.iter().chain([&self.other]);
        for (epoch, server) in all().enumerate() {
            let command = format!("CLUSTER SET-CONFIG-EPOCH {}", epoch + 1);
            wait_for("the server starts", || run(server, &command));
        }
        run(&self.servers[0], "CLUSTER ADDSLOTSRANGE 0 8191").unwrap();
        run(&self.other, "CLUSTER ADDSLOTSRANGE 8192 16383").unwrap();
        for (server, peer) in all().flat_map(|server| all().map(move |peer| (server, peer))) {
            if server.ip < peer.ip {
                run(server, &format!("CLUSTER MEET {} 6379", peer.ip)).unwrap();
            }
        }
        let master = text(&run(&self.servers[0], "CLUSTER MYID").unwrap());
        for replica in &self.servers[1..] {
            let command = format!("CLUSTER REPLICATE {master}");
            wait_for("the replica knows its master", || run(replica, &command));
        }
        for (viewer, replica) in all().flat_map(|viewer| [1, 2].map(|index| (viewer, index))) {
            wait_for("every server knows the replicas", || {
                ensure!(entry(viewer, self.servers[replica].address())?.contains(&master));
                Ok(())
            });
        }
    }

    fn bootstrap_dukes(&self) {
        let member = |duke: &Server| {
            let id = wait_for("the Duke starts", || status(duke, "myid"));
            format!("{id}@{}", duke.address())
        };
        let members: Vec<String> = self.dukes.iter().map(member).collect();
        let addresses = self.servers.iter().map(|it| it.address().to_string());
        let (addresses, master) = (addresses.collect::<Vec<_>>(), self.servers[0].ip);
        self.tell(&format!("DUKE SLOTS 1 {SLOTS}"));
        self.tell(&format!("DUKE NODES 1 {}", addresses.join(" ")));
        self.tell(&format!(
            "DUKE SEED 1 {master} 6379 1 2 {}",
            members.join(" ")
        ));
    }

    fn tell(&self, command: &str) {
        for duke in &self.dukes {
            wait_for(command, || ask_duke(duke, command));
        }
    }

    /// Waits until all Dukes and the other shard name one of the `living` servers, and the rest replicate from it.
    fn settled(&self, living: &[usize]) -> &Server {
        wait_for("the shard settles", || {
            let ip = status(&self.dukes[0], "master-ip")?;
            let servers = || living.iter().map(|index| &self.servers[*index]);
            let master = servers().find(|server| server.ip.to_string() == ip);
            let master = master.with_context(|| format!("the Dukes name {ip}"))?;
            for duke in &self.dukes {
                ensure!(status(duke, "master-ip")? == ip);
            }
            let id = text(&run(master, "CLUSTER MYID")?);
            for server in servers() {
                // Gossip does not move a replica whose master's slots have changed. Its agent would.
                if !entry(server, server.address())?.contains(&id) {
                    run(server, &format!("CLUSTER REPLICATE {id}"))?;
                }
                server.follows(master.address())?;
                let login = field(&run(server, "CONFIG GET masteruser")?, "masteruser");
                ensure!(login.as_deref() == Some("replica"), "{login:?}");
            }
            let routed = entry(&self.other, master.address())?;
            ensure!(routed.contains(" connected 0-"), "{routed}");
            Ok(master)
        })
    }
}

fn fails_over(name: &str, settings: &str) {
    let mut shard = Shard::start(name, settings);
    shard.servers[0].process.kill();
    let master = shard.settled(&[1, 2]);
    assert_eq!(master.text(&["INCR", KEY]).unwrap(), "2");
    assert!(entry(master, shard.servers[0].address()).is_err());
}

#[test]
fn a_killed_master_is_replaced_and_forgotten() {
    fails_over("shard-killed", "");
}

#[test]
fn detached_replicas_are_reattached_after_a_failover() {
    fails_over("shard-acked", &format!("sentinel witnesses {NAME} 2\n"));
}

#[test]
fn a_switchover_redirects_a_client_and_loses_no_write() {
    let shard = Shard::start("shard-switchover", "");
    shard.tell(&format!(
        "SENTINEL SET {NAME} down-after-milliseconds 60000"
    ));
    let mut client = shard.servers[0].connect();
    let handover = format!("DUKE HANDOVER {} 6379", shard.servers[0].ip);
    let mut last = "1".to_owned();
    let error = wait_for("the client is redirected", || {
        drop(ask_duke(&shard.dukes[0], &handover));
        let reply = client.raw(&["INCR", KEY]).unwrap();
        if reply.as_error().is_none() {
            last = text(&reply);
        }
        reply.as_error().cloned().context("the write was accepted")
    });
    let master = shard.settled(&[0, 1, 2]);
    assert_eq!(error, format!("MOVED 3300 {}", master.address()));
    assert_eq!(master.text(&["GET", KEY]).unwrap(), last);
}

#[test]
fn a_failover_waits_for_the_step_and_then_takes_the_imported_slots() {
    let mut shard = Shard::start("shard-step", "");
    // The replicas get a key of the step, but do not hear that their master owns its slot.
    let source = text(&run(&shard.other, "CLUSTER MYID").unwrap());
    let mut client = shard.servers[0].connect();
    for command in [
        &["CLUSTER", "SETSLOT", "8195", "IMPORTING", &source][..],
        &["ASKING"],
        &["SET", IMPORTED, "1"],
        &["CLUSTER", "SETSLOT", "8195", "STABLE"],
        &["WAIT", "2", "0"],
    ] {
        client.ask(command).unwrap();
    }
    shard.tell(&format!("DUKE SLOTS 2 {SLOTS} 8192-8200"));
    shard.dukes[0].restart();
    shard.servers[0].process.kill();
    for duke in &shard.dukes {
        wait_for("the Dukes hold the failover", || {
            let reason = status(duke, "reason")?;
            ensure!(reason.contains("resharding step"), "{reason}");
            Ok(())
        });
    }
    shard.tell("DUKE SLOTS 3 0-8200");
    let master = shard.settled(&[1, 2]);
    let routed = entry(&shard.other, master.address()).unwrap();
    assert!(routed.ends_with(" 0-8200"), "{routed}");
    assert_eq!(master.text(&["GET", IMPORTED]).unwrap(), "1");
    wait_for("the new master knows the source's slots", || {
        ensure!(entry(master, shard.other.address())?.ends_with(" 8201-16383"));
        Ok(())
    });
}
