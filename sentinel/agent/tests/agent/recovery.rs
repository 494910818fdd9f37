//! Two pods: how one rejoins after damage, a hang or a restart, and when its data must stay untouched.

mod one_pod;
mod overload;

use std::fs;
use std::io::Write as _;
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;

use duke_resp::Frame;

use crate::duke::Duke;
use crate::fill;
use crate::port::free_port;
use crate::process::{PATIENCE, Pod, Process, answer, folder, send, wait_for};
use crate::supervision::hook;

const RDB: &str = "save 3600 1\n";
const AOF: &str = "appendonly yes\n";
const KEYS: u32 = 100;
const EPHEMERAL: &[&str] = &["DUKE_AGENT_EPHEMERAL=true"];

/// The pod under test and its peer, which starts as the master.
struct Group {
    pod: Pod<'static>,
    agent: Process,
    peer: Process,
    duke: Duke,
    /// Earlier agents of the pod. Dropping one removes the directory.
    stopped: Vec<Process>,
}

impl Group {
    fn start(name: &str, lines: &str) -> Self {
        Self::start_with(name, lines, &[])
    }

    fn start_with(name: &str, lines: &str, variables: &'static [&'static str]) -> Self {
        let duke = Duke::start(0, 0, 0);
        let common = "repl-ping-replica-period 3600\nrepl-timeout 7200\nbusy-reply-threshold 20\n";
        let pod = Pod {
            dukes: duke.port,
            lines: format!("{common}{lines}replicaof 127.0.0.1 1\n").leak(),
            options: &["--data", ".", "--pre-stop", "hook"],
            variables,
            ..Pod::named(name.to_owned().leak())
        };
        let peer = Pod {
            name: &format!("{name}-peer"),
            ip: Ipv4Addr::new(127, 0, 0, 4),
            port: free_port(),
            ..pod
        }
        .start();
        let group = Self {
            agent: pod.start(),
            pod,
            peer,
            duke,
            stopped: Vec::new(),
        };
        group.peer.becomes(503, "waiting for the Dukes");
        group.promote(&group.peer);
        group.rejoin();
        fill(&group.peer, KEYS);
        group.has_keys(KEYS);
        let kept = if lines.contains(AOF) {
            "replica log"
        } else {
            "replica snapshots"
        };
        group.agent.waits_for_lineage(kept);
        // A master takes a new replication ID for its first replica, and its agent records that at its next poll.
        let info = group.peer.info();
        let (_, rest) = info.split_once("master_replid:").unwrap();
        let master = kept.replace("replica", "master");
        let lineage = format!("{master} {}", &rest[..40]);
        group.peer.waits_for_lineage(&lineage);
        group
    }

    fn promote(&self, master: &Process) {
        self.duke.replace_successor(master.server);
        self.duke.fail_over();
        assert_eq!(
            master.ask_directly(&["REPLICAOF", "NO", "ONE"]),
            Some(Frame::ok())
        );
        master.becomes(200, "master");
        master.waits_for_lineage("master");
    }

    fn switch(&self, from: &Process, to: &Process) {
        from.ask_directly(&["REPLICAOF", "127.0.0.1", "1"]);
        self.promote(to);
        follow(from, to);
    }

    fn rejoin(&self) {
        follow(&self.agent, &self.peer);
    }

    fn has_keys(&self, keys: u32) {
        // A server that has not synced refuses DBSIZE.
        wait_for("the keys", || {
            let info = self.agent.info();
            let count = info
                .split_once("db0:keys=")
                .and_then(|(_, rest)| rest.split_once(','));
            info.contains("\nloading:0")
                && count.map_or("0", |(count, _)| count) == keys.to_string()
        });
    }

    fn stop(&mut self) {
        self.agent.signal("TERM");
        self.agent.ends_with(0);
    }

    fn launch(&mut self) {
        self.stopped
            .push(std::mem::replace(&mut self.agent, self.pod.launch()));
    }

    fn restart(&mut self) {
        self.stopped
            .push(std::mem::replace(&mut self.agent, self.pod.start()));
    }

    fn fails_and_keeps(&mut self, file: &(PathBuf, Vec<u8>)) -> String {
        self.launch();
        fails_and_keeps(&mut self.agent, file)
    }
}

fn follow(replica: &Process, master: &Process) {
    replica.becomes(503, "waiting for the Dukes");
    replica.ask_directly(&["REPLICAOF", "127.0.0.1", &master.server.port().to_string()]);
    replica.waits_for_info("master_link_status:up");
    master.waits_for_info("state=online");
}

type Change = fn(&mut Vec<u8>);
const APPEND_ZEROES: Change = |bytes| bytes.extend([0; 4096]);

/// Edits the data file whose name has this ending. Returns its relative path and new content.
fn edit(agent: &Process, ending: &str, change: Change) -> (PathBuf, Vec<u8>) {
    let root = &agent.folder;
    let folders = [root.clone(), root.join("appendonlydir")];
    let mut files = folders
        .iter()
        .flat_map(fs::read_dir)
        .flatten()
        .map(|it| it.unwrap().path());
    let path = files
        .find(|it| it.to_str().unwrap().ends_with(ending))
        .unwrap();
    let mut bytes = fs::read(&path).unwrap();
    change(&mut bytes);
    fs::write(&path, &bytes).unwrap();
    (path.strip_prefix(root).unwrap().to_owned(), bytes)
}

/// Waits for an agent that must exit and leave this file as it is. Returns its termination message.
fn fails_and_keeps(agent: &mut Process, (path, bytes): &(PathBuf, Vec<u8>)) -> String {
    agent.ends_with(1);
    assert_eq!(&fs::read(agent.folder.join(path)).unwrap(), bytes);
    assert!(!agent.folder.join("damaged").exists());
    let log = agent.log();
    log.lines()
        .rfind(|line| !line.starts_with('{'))
        .unwrap()
        .to_owned()
}

#[test]
fn damaged_files_are_set_aside_and_the_replica_resyncs() {
    let cases: [(_, _, _, Change); 5] = [
        ("aof-zeroes", AOF, ".incr.aof", APPEND_ZEROES),
        ("aof-manifest", AOF, ".manifest", |it| it.fill(0)),
        ("rdb-short", RDB, "dump.rdb", |it| {
            it.truncate(it.len() - 50);
        }),
        ("rdb-checksum", RDB, "dump.rdb", |it| {
            *it.last_mut().unwrap() ^= 1;
        }),
        ("rdb-zeroes", RDB, "dump.rdb", |it| it.fill(0)),
    ];
    for (name, lines, file, change) in cases {
        let mut group = Group::start(name, lines);
        group.stop();
        let (path, bytes) = edit(&group.agent, file, change);
        group.restart();
        group.agent.reports("DataSetAside");
        assert_eq!(
            fs::read(group.agent.folder.join("damaged").join(path)).unwrap(),
            bytes
        );
        assert_eq!(group.agent.get(&group.agent.with_ticket("/lineage")).0, 404);
        group.rejoin();
        group.has_keys(KEYS);
    }
}

#[test]
fn damaged_files_stay_while_they_may_be_the_last_copy() {
    let mut group = Group::start("last-copy", AOF);
    group.stop();
    let file = edit(&group.agent, ".incr.aof", APPEND_ZEROES);
    let stays = |group: &mut Group, reason: &str| {
        let message = group.fails_and_keeps(&file);
        assert!(
            message.starts_with("DamagedData: ") && message.contains(reason),
            "{message}"
        );
    };
    group.duke.replace_successor(group.agent.server);
    stays(&mut group, "no other master");
    group.duke.replace_successor(group.peer.server);
    group.peer.kill();
    stays(&mut group, "not ready");
    let empty = Pod {
        name: "last-copy-empty",
        ip: Ipv4Addr::new(127, 0, 0, 5),
        port: free_port(),
        ..group.pod
    }
    .start();
    empty.becomes(503, "waiting for the Dukes");
    group.promote(&empty);
    stays(&mut group, "may lack");
}

#[test]
fn files_that_need_another_server_or_a_module_stay_beside_a_healthy_master() {
    let valkey: Change = |it| it[..9].copy_from_slice(b"VALKEY999");
    let cases: [(_, _, _, Change, _); 5] = [
        (
            "rdb-newer",
            RDB,
            "dump.rdb",
            |it| it[..9].copy_from_slice(b"REDIS0999"),
            "UnreadableFormat: ",
        ),
        ("rdb-valkey", RDB, "dump.rdb", valkey, "UnreadableFormat: "),
        ("aof-valkey", AOF, ".base.rdb", valkey, "UnreadableFormat: "),
        (
            "aof-command",
            AOF,
            ".incr.aof",
            |it| it.extend(b"*1\r\n$5\r\nX.SET\r\n"),
            "UnreadableFormat: ",
        ),
        // The key `k`, with a value of a module's type.
        (
            "rdb-module",
            RDB,
            "dump.rdb",
            |it| *it = b"REDIS0009\x07\x01k\x81module00\0\xff\0\0\0\0\0\0\0\0".to_vec(),
            "MissingModule: ",
        ),
    ];
    for (name, lines, file, change, prefix) in cases {
        let mut group = Group::start(name, lines);
        group.stop();
        let message = group.fails_and_keeps(&edit(&group.agent, file, change));
        assert!(message.starts_with(prefix), "{name}: {message}");
    }
}

#[test]
fn a_busy_master_is_killed_only_after_it_was_replaced_and_acknowledges_nothing() {
    let group = Group::start("endless", "");
    group.switch(&group.peer, &group.agent);
    let (server, mut client) = (
        group.agent.children(),
        TcpStream::connect(group.agent.server).unwrap(),
    );
    client
        .write_all(b"EVAL \"redis.call('SET', 'a', 1) while true do end\" 0\r\n")
        .unwrap();
    wait_for("BUSY", || {
        group.agent.ask(&["PING"]).unwrap().as_error().is_some()
    });
    let asked = group.duke.questions();
    wait_for("the agent to check repeatedly", || {
        group.duke.questions() > asked + 50
    });
    assert_eq!(group.agent.children(), server);
    group.promote(&group.peer);
    assert!(group.agent.reports("StuckRestart").contains("script"));
    assert_eq!(answer(PATIENCE, &mut client), None);
    group.rejoin();
    group.has_keys(KEYS);
}

#[test]
fn a_replaced_master_that_stays_frozen_is_restarted() {
    let group = Group::start("hung", "");
    group.switch(&group.peer, &group.agent);
    send("STOP", group.agent.children()[0]);
    group.promote(&group.peer);
    assert!(group.agent.reports("StuckRestart").contains("unresponsive"));
    group.rejoin();
    group.has_keys(KEYS);
}

#[test]
fn a_clean_restart_needs_only_a_partial_resync() {
    for (has_aof, was_master) in [(false, false), (false, true), (true, false), (true, true)] {
        let lines = [RDB, if has_aof { AOF } else { "" }].concat();
        let mut group = Group::start(&format!("partial-{has_aof}-{was_master}"), &lines);
        if was_master {
            group.switch(&group.peer, &group.agent);
            fill(&group.agent, KEYS + 1);
            group.peer.waits_for_info("keys=101,");
            // It stops before it follows its successor.
            group.agent.ask_directly(&["REPLICAOF", "127.0.0.1", "1"]);
            group.promote(&group.peer);
            group.agent.becomes(503, "waiting for the Dukes");
        }
        group.stop();
        group.peer.ask_directly(&["CONFIG", "RESETSTAT"]);
        wait_for("a write at the peer", || {
            group.peer.ask_directly(&["SET", "missed", "1"]) == Some(Frame::ok())
        });
        group.restart();
        group.rejoin();
        let keys = KEYS + 1 + u32::from(was_master);
        group.has_keys(keys);
        assert!(
            group.peer.info().contains("sync_full:0"),
            "{}",
            group.agent.log()
        );
        if has_aof {
            group.agent.waits_for_lineage("replica log");
            group.agent.kill_server();
            group.has_keys(keys);
            assert!(group.agent.info().contains("aof_enabled:1"));
        }
    }
}

#[test]
fn the_final_snapshot_is_skipped_only_on_ephemeral_storage_beside_a_healthy_master() {
    for case in ["skipped", "volume", "last-copy", "reboot", "directive"] {
        let variables = if case == "volume" { &[] } else { EPHEMERAL };
        let lines = match case {
            "directive" => "shutdown-on-sigterm save\n",
            _ => RDB,
        };
        let mut group = Group::start_with(&format!("final-{case}"), lines, variables);
        if case == "last-copy" {
            group.peer.kill();
        }
        if case != "reboot" {
            assert!(hook(&group.agent).wait().unwrap().success());
        }
        group.stop();
        let log = group.agent.log();
        let has_saved = log.contains("Saving the final RDB snapshot");
        assert_eq!(has_saved, case != "skipped", "{case}: {log}");
    }
}

#[test]
fn a_crashed_server_drops_an_ephemeral_snapshot_only_if_it_needs_a_full_sync_anyway() {
    for case in ["dropped", "volume", "last-copy", "recent"] {
        let variables = if case == "volume" { &[] } else { EPHEMERAL };
        let name = format!("stale-{case}");
        let mut group = Group::start_with(&name, "repl-backlog-size 16kb\n", variables);
        assert_eq!(group.agent.ask(&["SAVE"]), Some(Frame::ok()));
        let keys = if case == "recent" { KEYS + 1 } else { 10_000 };
        fill(&group.peer, keys);
        group.has_keys(keys);
        let info = group.agent.info();
        let (_, rest) = info.split_once("master_repl_offset").unwrap();
        let (offset, page) = (
            rest.lines().next().unwrap(),
            group.agent.with_ticket("/lineage"),
        );
        wait_for("the agent to see the offset", || {
            group.agent.get(&page).1.contains(offset)
        });
        if case == "last-copy" {
            group.peer.kill();
        }
        group.agent.kill_server();
        group.has_keys(if case == "dropped" { 0 } else { KEYS });
        let is_kept = group.agent.folder.join("dump.rdb").exists();
        assert_eq!(is_kept, case != "dropped", "{case}");
    }
}

#[test]
fn a_diverged_replica_resyncs_at_its_next_start_unless_it_has_the_last_copy() {
    for is_last_copy in [false, true] {
        let mut group = Group::start(&format!("diverged-{is_last_copy}"), RDB);
        // Its replica does not know this command.
        group.stop();
        group.pod.lines = format!("{}rename-command HSET ''\n", group.pod.lines).leak();
        group.restart();
        group.rejoin();
        group.peer.ask_directly(&["HSET", "skipped", "a", "b"]);
        let mark = group.agent.folder.join("diverged");
        wait_for("the mark", || mark.exists());
        group.has_keys(KEYS);
        if is_last_copy {
            group.peer.kill();
        }
        group.stop();
        group.restart();
        if !is_last_copy {
            group.rejoin();
        }
        group.has_keys(KEYS + u32::from(!is_last_copy));
        assert_eq!(mark.exists(), is_last_copy);
    }
}

#[test]
fn a_server_that_may_start_as_master_loads_its_aof() {
    let mut group = Group::start("aof-alone", &[RDB, AOF].concat());
    group.stop();
    group.peer.kill();
    group.restart();
    group.has_keys(KEYS);
    group.agent.logs("DB loaded from append only file");
}

#[test]
fn the_lineage_file_of_release_a6b0c5f1_loads() {
    let stored = include_str!("../fixtures/a6b0c5f1/lineage");
    fs::write(folder("released").join("lineage"), stored).unwrap();
    let agent = Pod {
        lines: "replicaof 127.0.0.1 1\n",
        options: &["--data", "."],
        ..Pod::named("released")
    }
    .start();
    agent.waits_for_lineage("master");
    assert_eq!(agent.get(&agent.with_ticket("/lineage")).1, stored.trim());
}
