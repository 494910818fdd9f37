//! Two pods under an application's misuse: slow commands, a full disk, and reads from a server that has no data.

use std::fs;
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use duke_resp::{Bytes, Frame};

use super::{KEYS, follow};
use crate::duke::converse;
use crate::fill;
use crate::port::free_port;
use crate::process::{PATIENCE, Pod, Process, answer, ask, send, wait_for};

/// Runs until the server is killed. With the threshold below it never makes the server reply `BUSY`, just like `KEYS`.
const ENDLESS: &[u8] = b"EVAL \"while true do end\" 0\r\n";
const LINES: &str = "busy-reply-threshold 3600000\nreplicaof 127.0.0.1 1\nsave 3600 1\n";

/// A Duke that reports the given master and records all requests.
#[derive(Default)]
struct Recorder {
    master: String,
    requests: Vec<String>,
}

struct Pair {
    master: Process,
    replica: Process,
    duke: Arc<Mutex<Recorder>>,
}

impl Pair {
    fn start(name: &str, lines: &str) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let first = Pod {
            dukes: listener.local_addr().unwrap().port(),
            lines: &format!("{LINES}{lines}"),
            options: &["--data", "."],
            ..Pod::named(name)
        };
        let second = Pod {
            name: &format!("{name}-replica"),
            ip: Ipv4Addr::new(127, 0, 0, 4),
            port: free_port(),
            lines: &format!("{LINES}{lines}replica-announce-ip 127.0.0.4\n"),
            ..first
        };
        let pair = Self {
            duke: record(listener),
            master: first.start(),
            replica: second.start(),
        };
        pair.master.becomes(503, "waiting for the Dukes");
        pair.promote(&pair.master);
        fill(&pair.master, KEYS);
        follow(&pair.replica, &pair.master);
        let info = pair.master.info();
        let (_, id) = info.split_once("master_replid:").unwrap();
        for (pod, role) in [(&pair.master, "master"), (&pair.replica, "replica")] {
            pod.waits_for_lineage(&format!("{role} snapshots {}", &id[..40]));
        }
        pair
    }

    fn name(&self, master: SocketAddr) {
        self.duke.lock().unwrap().master = master.to_string();
    }

    fn promote(&self, pod: &Process) {
        let reply = pod.ask_directly(&["REPLICAOF", "NO", "ONE"]);
        assert_eq!(reply, Some(Frame::ok()));
        self.name(pod.server);
    }

    fn count(&self, prefix: &str) -> usize {
        let duke = self.duke.lock().unwrap();
        let requests = duke.requests.iter();
        requests.filter(|it| it.starts_with(prefix)).count()
    }

    /// A connection to the master that the server has accepted.
    fn client(&self) -> TcpStream {
        let mut client = TcpStream::connect(self.master.server).unwrap();
        assert_eq!(ask(&mut client, &["SELECT", "0"]), Some(Frame::ok()));
        client
    }
}

fn record(listener: TcpListener) -> Arc<Mutex<Recorder>> {
    let recorder = Arc::<Mutex<Recorder>>::default();
    let shared = Arc::clone(&recorder);
    let reply = move |words: &[&str]| {
        let mut recorder = shared.lock().unwrap();
        recorder.requests.push(words.join(" "));
        if words != ["DUKE", "GROUP", "CONFIRMATIONS"] {
            return Frame::ok();
        }
        let group = [recorder.master.as_str(), "", "", "async", "duke", "0"];
        Frame::command(group.map(|it| Bytes::from(it.to_owned())))
    };
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let reply = reply.clone();
            thread::spawn(move || converse(stream, reply));
        }
    });
    recorder
}

/// Fails a snapshot, as a full disk does: the server cannot rename its file over a directory.
fn break_disk(pod: &Process) {
    let snapshot = pod.folder.join("dump.rdb");
    drop(fs::remove_file(&snapshot));
    fs::create_dir(snapshot).unwrap();
    wait_for("a failed snapshot", || {
        pod.ask(&["BGSAVE"]);
        pod.info().contains("rdb_last_bgsave_status:err")
    });
}

fn repair_disk(pod: &Process) {
    fs::remove_dir(pod.folder.join("dump.rdb")).unwrap();
    wait_for("a snapshot", || pod.ask(&["SAVE"]) == Some(Frame::ok()));
}

fn freeze(server: u32) {
    send("STOP", server);
    wait_for("the server to stop", || {
        let stat = fs::read_to_string(format!("/proc/{server}/stat")).unwrap();
        stat.contains(") T ")
    });
}

fn get(pod: &Process) -> String {
    format!("{:?}", pod.ask_directly(&["GET", "1"]))
}

#[test]
fn a_computing_master_is_reported_and_ready_until_it_is_replaced_and_then_acknowledges_nothing() {
    let pair = Pair::start("computing", "");
    let info = pair.master.info();
    let (_, run_id) = info.split_once("run_id:").unwrap();
    let mut client = pair.client();
    client
        .write_all(&[b"SET late 1\r\n", ENDLESS].concat())
        .unwrap();
    // At ten reports a second, this outlasts the six seconds for which a silent master is ready.
    let report = format!("DUKE BUSY {}", &run_id[..40]);
    wait_for("reports", || pair.count(&report) > 70);
    assert_eq!(pair.master.get("/ready"), (200, "master".to_owned()));
    pair.promote(&pair.replica);
    assert!(pair.master.reports("StuckRestart").contains("unresponsive"));
    assert_eq!(answer(PATIENCE, &mut client), None);
}

#[test]
fn a_frozen_master_is_not_reported_and_acknowledges_nothing_after_its_replacement() {
    let pair = Pair::start("frozen", "");
    let mut client = pair.client();
    freeze(pair.master.children()[0]);
    client.write_all(b"SET late 1\r\n").unwrap();
    let observe = || {
        let questions = pair.count("DUKE GROUP");
        wait_for("the agent to follow the stall", || {
            pair.count("DUKE GROUP") > questions + 50
        });
    };
    // Reports from before the freeze arrive during the first round.
    observe();
    let reports = pair.count("DUKE BUSY");
    observe();
    assert_eq!(pair.count("DUKE BUSY"), reports);
    pair.promote(&pair.replica);
    assert!(pair.master.reports("StuckRestart").contains("unresponsive"));
    assert_eq!(answer(PATIENCE, &mut client), None);
}

#[test]
fn a_replaced_master_that_may_have_the_last_copy_keeps_it_and_drops_its_clients() {
    let mut pair = Pair::start("unproven", "");
    let (mut client, server) = (pair.client(), pair.master.children()[0]);
    pair.replica.kill();
    freeze(server);
    client.write_all(b"SET late 1\r\n").unwrap();
    pair.name(pair.replica.server);
    pair.master.logs("keeping the stalled former master");
    send("CONT", server);
    assert_eq!(answer(PATIENCE, &mut client), None);
    assert_eq!(pair.master.children(), [server]);
    assert!(get(&pair.master).contains("Bulk"));
}

#[test]
fn a_master_with_a_full_disk_stays_ready_and_moves_only_to_a_replica_that_can_write() {
    let pair = Pair::start("full-disk", "replica-ignore-disk-write-errors yes\n");
    break_disk(&pair.replica);
    pair.replica
        .becomes(503, "the agent's health check failed: MISCONF");
    break_disk(&pair.master);
    pair.master.logs("no replica in sync has enough free space");
    assert_eq!(pair.master.get("/ready"), (200, "master".to_owned()));
    assert_eq!(pair.count("DUKE DISKFULL"), 0);
    repair_disk(&pair.replica);
    let port = pair.master.server.port();
    let request = format!("DUKE DISKFULL 127.0.0.3 {port} 127.0.0.4 {port}");
    wait_for("the request", || pair.count(&request) > 0);
}

#[test]
fn a_master_accepts_writes_again_after_a_failed_snapshot_that_no_save_point_repeats() {
    let pair = Pair::start("failed-save", "");
    pair.master.ask(&["ACL", "SETUSER", "agent", "+bgsave"]);
    pair.master.ask(&["CONFIG", "SET", "save", "86400 1000000"]);
    break_disk(&pair.master);
    fs::remove_dir(pair.master.folder.join("dump.rdb")).unwrap();
    wait_for("a write", || {
        pair.master.ask(&["SET", "again", "1"]) == Some(Frame::ok())
    });
}

#[test]
fn a_replica_serves_reads_without_a_master_only_after_it_has_synced() {
    let pair = Pair::start("unsynced", "");
    pair.replica.kill_server();
    pair.replica.becomes(503, "waiting for the Dukes");
    assert!(get(&pair.replica).contains("MASTERDOWN"));
    follow(&pair.replica, &pair.master);
    wait_for("the restriction to be lifted", || {
        let value = pair
            .replica
            .ask(&["CONFIG", "GET", "replica-serve-stale-data"]);
        format!("{value:?}").contains("yes")
    });
    pair.replica.ask(&["REPLICAOF", "127.0.0.1", "1"]);
    pair.replica.becomes(503, "waiting for the Dukes");
    assert!(get(&pair.replica).contains("Bulk"));
}

#[test]
fn a_configured_value_of_replica_serve_stale_data_is_kept() {
    let agent = Pod {
        lines: &format!("{LINES}replica-serve-stale-data yes\n"),
        ..Pod::named("stale-configured")
    }
    .start();
    agent.becomes(503, "waiting for the Dukes");
    assert!(get(&agent).contains("Null"));
}

#[test]
fn the_agents_connections_are_exempt_from_client_eviction() {
    let agent = Pod::named("no-evict").start();
    agent.becomes(200, "master");
    agent.ask(&["ACL", "SETUSER", "agent", "+client|no-evict"]);
    agent.ask(&["CLIENT", "KILL", "USER", "agent"]);
    wait_for("the agent to reconnect with the flag", || {
        let clients = format!("{:?}", agent.ask(&["CLIENT", "LIST"]));
        let connections = clients.matches("user=agent").count();
        connections > 0 && clients.matches("flags=e").count() == connections
    });
}

#[test]
fn the_script_cache_is_flushed_only_when_it_takes_a_sixth_of_maxmemory() {
    let agent = Pod {
        lines: "maxmemory 48mb\n",
        ..Pod::named("scripts")
    }
    .start();
    agent.becomes(200, "master");
    agent.ask(&["ACL", "SETUSER", "agent", "+script|flush"]);
    let load = |number: u32| {
        let script = format!("return {number} --{}", "x".repeat(1 << 20));
        agent.ask(&["SCRIPT", "LOAD", &script]).unwrap();
    };
    (0..4).for_each(load);
    agent.ask(&["CONFIG", "RESETSTAT"]);
    wait_for("the agent to check repeatedly", || {
        let stats = format!("{:?}", agent.ask(&["INFO", "commandstats"]));
        let pings = stats.split_once("cmdstat_ping:calls=");
        let pings = pings.and_then(|(_, rest)| rest.split_once(',')?.0.parse::<u32>().ok());
        pings > Some(12)
    });
    assert_eq!(agent.incident("ScriptsFlushed"), None);
    (4..9).for_each(load);
    assert!(agent.reports("ScriptsFlushed").contains("MiB"));
    assert!(!agent.info().contains("number_of_cached_scripts:9"));
}

#[test]
fn a_master_that_locks_its_agent_out_at_maxclients_stays_ready() {
    let agent = Pod::named("locked-out").start();
    agent.becomes(200, "master");
    let mut client = TcpStream::connect(agent.server).unwrap();
    ask(&mut client, &["CONFIG", "SET", "maxclients", "1"]);
    ask(&mut client, &["CLIENT", "KILL", "TYPE", "normal"]);
    let mut uptime = || {
        let info = format!("{:?}", ask(&mut client, &["INFO", "server"]));
        let (_, rest) = info.split_once("uptime_in_seconds:").unwrap();
        rest.split_once('\\').unwrap().0.parse::<u32>().unwrap()
    };
    let locked_out = uptime();
    wait_for("longer than a master may be silent", || {
        uptime() > locked_out + 7
    });
    assert_eq!(agent.get("/ready"), (200, "master".to_owned()));
}
