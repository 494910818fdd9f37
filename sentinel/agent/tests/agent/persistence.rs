//! Which data a server starts with after its persistence has changed, also below a wrapper script.

use std::fs;
use std::path::PathBuf;

use duke_resp::Frame;

use crate::fill;
use crate::process::{Pod, Process, wait_for};

const DIRECT: &[&str] = &["redis-server", "it.conf"];
const SCRIPT: &[&str] = &["sh", "-c", "exec redis-server it.conf"];
const BOTH: &str = "appendonly yes\nappendfsync always\nsave 3600 1\n";
const AOF: &str = "appendonly yes\nappendfsync always\n";
const RDB: &str = "save 3600 1\n";

/// A master with a data directory.
struct Master {
    pod: Pod<'static>,
    agent: Process,
    /// Earlier agents of the pod. Dropping one removes the directory.
    stopped: Vec<Process>,
}

impl Master {
    /// Starts one on an empty volume, writes ten keys and saves them.
    fn start(name: &str, command: &'static [&'static str], lines: &'static str) -> Self {
        let pod = Pod {
            lines,
            command,
            options: &["--data", ".", "--followers", "./followers"],
            ..Pod::named(format!("{name}-{}", command[0]).leak())
        };
        let agent = pod.start();
        // Without Dukes there is no switchover to wait for.
        fs::write(agent.folder.join("one-pod"), r#"{"stage":"InUse"}"#).unwrap();
        agent.becomes(200, "master");
        agent.waits_for_lineage("master");
        agent.ask(&["ACL", "SETUSER", "agent", "+bgsave"]);
        fill(&agent, 10);
        assert_eq!(agent.ask(&["SAVE"]), Some(Frame::ok()));
        Self {
            pod,
            agent,
            stopped: Vec::new(),
        }
    }

    /// Changes the running server and its file, as the operator does.
    fn configure(&mut self, lines: &'static str) {
        let appendonly = if lines.contains(AOF) { "yes" } else { "no" };
        let save = if lines.contains(RDB) { "3600 1" } else { "" };
        for [name, value] in [["appendonly", appendonly], ["save", save]] {
            let reply = self.agent.ask(&["CONFIG", "SET", name, value]);
            assert_eq!(reply, Some(Frame::ok()));
        }
        self.pod.lines = lines;
        self.pod.configure();
    }

    fn delete_three_keys(&self) {
        let deleted = self.agent.ask(&["DEL", "1", "2", "3"]);
        assert_eq!(deleted, Some(Frame::Integer(3)));
    }

    fn stop(&mut self) {
        self.agent.signal("TERM");
        self.agent.ends_with(0);
    }

    fn launch(&mut self) {
        let next = self.pod.start();
        self.stopped.push(std::mem::replace(&mut self.agent, next));
    }

    fn restart(&mut self, crashes: bool) {
        if crashes {
            self.agent.kill_server();
        } else {
            self.stop();
            self.launch();
        }
    }

    fn has_keys(&self, expected: i64) {
        let count = || self.agent.ask(&["DBSIZE"]);
        wait_for("the server to load", || {
            matches!(count(), Some(Frame::Integer(_)))
        });
        let log = self.agent.log();
        assert_eq!(count(), Some(Frame::Integer(expected)), "{log}");
    }

    fn file(&self, name: &str) -> PathBuf {
        self.agent.folder.join(name)
    }
}

#[test]
fn deleted_keys_stay_deleted_without_persistence() {
    for (command, before, crashes) in [
        (DIRECT, BOTH, false),
        (DIRECT, BOTH, true),
        (DIRECT, RDB, false),
        (SCRIPT, BOTH, true),
    ] {
        let name = format!("off-{}-{crashes}", before.len());
        let mut master = Master::start(&name, command, before);
        // An agent that has seen the server save on its own takes that for no request.
        master.restart(false);
        master.has_keys(10);
        master.agent.waits_for_lineage("master");
        if before == BOTH {
            master.agent.ask(&["CONFIG", "SET", "appendonly", "yes"]);
            master.agent.waits_for_lineage("master log");
        }
        master.configure("");
        master.delete_three_keys();
        if crashes {
            let last = master.file("outdated/appendonlydir");
            wait_for("the files to be set aside", || last.exists());
        }
        master.restart(crashes);
        master.has_keys(0);

        // The files are still good.
        master.stop();
        fs::rename(master.file("outdated/dump.rdb"), master.file("dump.rdb")).unwrap();
        master.launch();
        master.has_keys(10);
    }
}

#[test]
fn the_file_that_is_still_written_is_loaded() {
    for command in [DIRECT, SCRIPT] {
        for (before, after, crashes) in [
            (BOTH, AOF, false),
            (BOTH, AOF, true),
            (BOTH, RDB, false),
            (AOF, RDB, true),
        ] {
            let name = format!("kept-{}-{}-{crashes}", before.len(), after.len());
            let mut master = Master::start(&name, command, before);
            if after == AOF {
                master.configure(after);
                master.delete_three_keys();
            } else {
                // The agent has looked at the server once it has removed this.
                fs::write(master.file("requested"), "").unwrap();
                master.restart(true);
                wait_for("a look", || !master.file("requested").exists());
                master.agent.ask(&["ACL", "SETUSER", "agent", "+bgsave"]);
                master.delete_three_keys();
                master.configure(after);
                master
                    .agent
                    .logs("Background saving terminated with success");
            }
            master.restart(crashes);
            master.has_keys(7);
        }
    }
}

#[test]
fn an_aof_can_be_enabled_again_after_its_files_were_set_aside() {
    let mut master = Master::start("again", DIRECT, AOF);
    master.configure("");
    master.delete_three_keys();
    let aside = master.file("outdated/appendonlydir");
    wait_for("the AOF to be set aside", || aside.exists());
    master.configure(AOF);
    master
        .agent
        .logs("Background AOF rewrite finished successfully");
    master.agent.waits_for_lineage("master log");
    master.restart(false);
    master.has_keys(7);
}

#[test]
fn a_requested_snapshot_stays_without_persistence() {
    let mut master = Master::start("requested", DIRECT, "");
    for _ in 0..2 {
        master.delete_three_keys();
        master.restart(false);
        master.has_keys(10);
    }
}

#[test]
fn a_snapshot_stays_until_the_configured_aof_is_enabled() {
    let mut master = Master::start("awaited", DIRECT, RDB);
    master.pod.lines = AOF;
    for _ in 0..2 {
        master.restart(false);
        master.has_keys(10);
        master.delete_three_keys();
    }
}

#[test]
fn a_script_with_an_aof_starts_with_a_lone_or_newer_snapshot() {
    for had_aof in [false, true] {
        let lines = if had_aof { BOTH } else { RDB };
        let mut master = Master::start(&format!("lone-{had_aof}"), SCRIPT, lines);
        master.configure(RDB);
        master.agent.ask(&["SET", "last", "1"]);
        master.stop();
        master.pod.lines = BOTH;
        master.launch();
        master.has_keys(11);
        assert!(master.agent.info().contains("aof_enabled:1"));
        assert_eq!(master.file("outdated/appendonlydir").exists(), had_aof);
        master.agent.waits_for_lineage("master log");
        master.delete_three_keys();
        for crashes in [true, false] {
            master.restart(crashes);
            master.has_keys(8);
        }
    }
}

#[test]
fn a_script_without_an_aof_is_left_with_none() {
    let mut master = Master::start("unused", SCRIPT, RDB);
    master.restart(true);
    master.has_keys(10);
    master.agent.logs("offering the RDB file as an AOF");
    wait_for("its removal", || !master.file("appendonlydir").exists());
}

#[test]
fn a_script_is_not_started_if_the_snapshot_cannot_be_offered() {
    let mut master = Master::start("unoffered", SCRIPT, RDB);
    master.stop();
    let saved = fs::read(master.file("dump.rdb")).unwrap();
    fs::create_dir_all(master.file("appendonlydir/snapshot.base.rdb")).unwrap();
    master.pod.lines = BOTH;
    let mut refused = master.pod.launch();
    refused.ends_with(1);
    refused.logs("cannot prepare the RDB file");
    assert_eq!(fs::read(master.file("dump.rdb")).unwrap(), saved);
}

#[test]
fn a_value_whose_ttl_was_removed_survives_a_crash_after_its_old_deadline() {
    let mut master = Master::start("persisted", DIRECT, AOF);
    let ask = |line: &str| master.agent.ask(&line.split(' ').collect::<Vec<_>>());
    let has_field_ttls = matches!(ask("HTTL 0:none FIELDS 1 f"), Some(Frame::Array(_)));
    let removal = if has_field_ttls {
        ["HPEXPIRE hash 200 FIELDS 1 f", "HPERSIST hash FIELDS 1 f"]
    } else {
        ["PEXPIRE hash 200", "PERSIST hash"]
    };
    let script = removal.map(|it| format!("redis.call('{}')", it.replace(' ', "','")));
    ask("HSET hash f kept");
    ask(&format!("EVAL {} 0", script.join(";")));
    ask("SET clock 1 PX 300");
    wait_for("the deadline", || {
        ask("EXISTS clock") == Some(Frame::Integer(0))
    });
    master.restart(true);
    master.has_keys(11);
    assert_eq!(
        master.agent.ask(&["HGET", "hash", "f"]),
        Some(Frame::bulk("kept"))
    );
}
