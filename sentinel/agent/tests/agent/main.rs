//! The agent with a real server: what it says of it, and what it does when it is told to stop.
//!
//! Tests the `redis-server` that comes first in `PATH`. Timeouts only catch hangs.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod attack;
mod capacity;
mod duke;
mod encryption;
mod gate;
mod incidents;
mod late_promotion;
mod lease;
mod one_pod;
mod persistence;
mod process;
mod recovery;
mod relay;
mod shard;
mod supervision;

use std::thread;

use duke_agent::readiness::Answer;
use duke_testkit::{address as port, hello, responder};

use crate::port::free_port;
use crate::process::{Pod, Process, wait_for};

/// What the server says to PING and ROLE.
fn answer(server: &Process) -> Option<Answer> {
    Some(Answer::read(
        &server.ask(&["PING"])?,
        &server.ask(&["ROLE"])?,
    ))
}

fn fill(server: &Process, keys: u32) {
    let script = "for i = 1, ARGV[1] do redis.call('set', i, i) end";
    let reply = server.ask(&["EVAL", script, "0", &keys.to_string()]);
    assert!(reply.is_some_and(|reply| reply.as_error().is_none()));
}

#[test]
fn a_replica_is_ready_once_it_has_its_copy() {
    let first = free_port();
    let lines = &format!("replicaof 127.0.0.1 {first}\n");
    let agent = Pod {
        lines,
        ..Pod::named("sync")
    }
    .start();
    agent.becomes(503, "the replica has no connection to its master");
    // The copy is made slowly enough to be seen.
    let slowly = "rdb-key-save-delay 4000\nrepl-diskless-sync-delay 1\n";
    let master = Process::server("sync-master", first, slowly);
    fill(&master, 500);
    agent.becomes(503, "a full sync is in progress");
    agent.becomes(200, "replica in sync");
    agent.ask(&["REPLICAOF", "127.0.0.1", "1"]);
    agent.becomes(503, "waiting for the Dukes to assign a role");
    agent.ask(&["REPLICAOF", "NO", "ONE"]);
    agent.becomes(200, "master");
}

#[test]
fn a_replica_whose_link_is_up_and_silent_is_not_ready() {
    let (port, heartbeat) = (
        free_port(),
        "repl-ping-replica-period 1\nrepl-diskless-sync-delay 0\n",
    );
    let master = Process::server("silent-master", port, heartbeat);
    let lines = &format!("{heartbeat}replicaof 127.0.0.1 {port}\n");
    let agent = Pod {
        lines,
        ..Pod::named("silent-link")
    }
    .start();
    agent.becomes(200, "replica in sync");
    master.signal("STOP");
    agent.becomes(503, "the replica receives no data from its master");
    master.signal("CONT");
    agent.becomes(200, "replica in sync");
}

#[test]
fn a_server_that_has_no_port_is_reached_by_its_socket() {
    let socket = process::folder("socket").join("socket");
    let socket = socket.to_str().unwrap();
    let agent = Pod {
        lines: &format!("port 0\nunixsocket {socket}\n"),
        options: &["--server", socket],
        ..Pod::named("socket")
    }
    .start();
    agent.becomes(200, "master");
    agent.kill_server();
    wait_for("the next server", || !agent.children().is_empty());
    agent.becomes(200, "master");
}

#[test]
fn a_server_that_loads_its_data_is_not_ready() {
    let mut pod = Pod::named("loading");
    let agent = pod.start();
    agent.becomes(200, "master");
    fill(&agent, 3000);
    agent.ask(&["SAVE"]);
    // It loads slowly, and answers while it does.
    pod.lines = "key-load-delay 3000\nloading-process-events-interval-bytes 1024\n";
    pod.configure();
    agent.kill_server();
    agent.becomes(503, "the server is loading its data");
    assert_eq!(answer(&agent), Some(Answer::Loading));
    agent.ask(&["CONFIG", "SET", "key-load-delay", "0"]);
    agent.becomes(200, "master");
}

#[test]
fn a_server_that_does_not_let_the_agent_in_is_not_ready() {
    let agent = Pod::named("login").start();
    agent.becomes(200, "master");
    // As when the Secret is changed: first the server's user, then the file.
    agent.ask(&["ACL", "DELUSER", "agent"]);
    let rights = ["on", ">other", "resetkeys", "-@all", "+ping", "+role"];
    agent.ask(&[&["ACL", "SETUSER", "agent"], rights.as_slice()].concat());
    agent.becomes(503, "the agent's health check failed: WRONGPASS");
    std::fs::write(agent.folder.join("agent"), "other\n").unwrap();
    agent.becomes(200, "master");
    agent.ask(&["ACL", "SETUSER", "agent", "-role"]);
    agent.becomes(503, "the agent's health check failed: NOPERM");
}

#[test]
fn a_server_that_started_with_former_passwords_is_given_those_of_its_renewed_file() {
    let [former, next] = ["a", "b"].map(|digit| format!("#{}", digit.repeat(64)));
    let folder = process::folder("users");
    let renew = |hashes: &str| {
        std::fs::write(folder.join("new"), format!("user app on {hashes} +get\n")).unwrap();
        std::fs::rename(folder.join("new"), folder.join("users.acl")).unwrap();
    };
    renew(&former);
    let agent = Pod {
        lines: &format!("user app on {former} +get\n"),
        ..Pod::named("users")
    }
    .start();
    agent.waits_for_server();
    agent.ask(&["ACL", "SETUSER", "agent", "+acl|list", "+acl|setuser"]);
    renew(&next);
    wait_for("the server to have them", || {
        let users = format!("{:?}", agent.ask(&["ACL", "LIST"]));
        users.contains(&next) && !users.contains(&former)
    });
}

#[test]
fn a_server_held_up_by_a_script_says_that_it_is_busy() {
    let agent = Pod {
        lines: "busy-reply-threshold 20\n",
        ..Pod::named("busy")
    }
    .start();
    agent.becomes(200, "master");
    thread::scope(|scope| {
        scope.spawn(|| agent.ask(&["EVAL", "while true do end", "0"]));
        wait_for("the server to be busy", || {
            answer(&agent) == Some(Answer::Busy)
        });
        assert_eq!(agent.get("/ready"), (200, "master".to_owned()));
        agent.ask(&["SCRIPT", "KILL"]);
    });
    agent.becomes(200, "master");
}

#[test]
fn connections_cut_by_a_change_of_roles_do_not_make_a_master_unready() {
    let agent = Pod::named("cut").start();
    agent.becomes(200, "master");
    for _ in 0..200 {
        agent.ask(&["CLIENT", "KILL", "TYPE", "normal"]);
        assert_eq!(agent.get("/ready"), (200, "master".to_owned()));
    }
}

#[test]
fn a_server_that_its_node_stops_beside_the_agent_is_intact_if_it_saves_then() {
    let plain = Pod::named("").command;
    // It outlives its server until the agent tells it to stop.
    let script =
        "trap 'exit 0' TERM; setpriv --pdeathsig KILL redis-server it.conf; sleep 60 & wait";
    for (name, saves, command) in [
        ("reboot-save", true, plain),
        ("reboot-nosave", false, plain),
        ("reboot-shell", true, &["sh", "-c", script]),
    ] {
        let mut agent = Pod {
            command,
            lines: if saves { "save 3600 1\n" } else { "save ''\n" },
            options: &["--data", "."],
            ..Pod::named(name)
        }
        .start();
        agent.becomes(200, "master");
        let following = format!("replicaof 127.0.0.1 {}\n", agent.server.port());
        let _replica = Process::server(&format!("{name}-replica"), free_port(), &following);
        let says = |words: &[&str]| format!("{:?}", agent.ask(words));
        wait_for("its replica", || says(&["INFO"]).contains("state=online"));
        fill(&agent, 10);
        let lineage = agent.with_ticket("/lineage");
        wait_for("its note", || agent.get(&lineage).0 == 200);
        agent.signal("TERM");
        wait_for("the hand-over", || agent.log().contains("asked the Dukes"));
        agent.ask(&["SAVE"]);
        wait_for("it to be seen", || agent.log().contains("is still running"));
        fill(&agent, 20);
        agent.ask(&["SHUTDOWN"]);
        agent.ends_with(0);
        let is_intact = agent.folder.join("stopped").exists();
        assert_eq!(is_intact, saves, "{}", agent.log());
    }
}

#[test]
fn a_change_of_roles_is_seen_while_the_server_writes_a_snapshot() {
    let agent = Pod {
        options: &["--data", "."],
        ..Pod::named("forked")
    }
    .start();
    agent.becomes(200, "master");
    fill(&agent, 100);
    let lineage = agent.with_ticket("/lineage");
    let is_noted_as = |role: &str| agent.get(&lineage).1.starts_with(role);
    let port = free_port();
    let _replica = Process::server(
        "forked-replica",
        port,
        &format!("replicaof 127.0.0.1 {}\n", agent.server.port()),
    );
    wait_for("its note", || is_noted_as("master"));
    let says = |words: &[&str]| format!("{:?}", agent.ask(words));
    wait_for("its replica", || says(&["INFO"]).contains("state=online"));
    agent.ask(&["CONFIG", "SET", "rdb-key-save-delay", "1000000"]);
    wait_for("it to fork", || says(&["BGSAVE"]).contains("started"));
    agent.ask(&["CLIENT", "KILL", "USER", "agent"]);
    agent.ask(&["REPLICAOF", "127.0.0.1", "1"]);
    agent.becomes(503, "waiting for the Dukes");
    assert!(
        !agent.log().contains("the server does not answer"),
        "the agent waited for its timeout: {}",
        agent.log()
    );
    agent.ask(&["REPLICAOF", "NO", "ONE"]);
    let info = says(&["INFO", "replication"]);
    let (_, history) = info.split_once("master_replid:").unwrap();
    wait_for("its next note", || {
        agent.get(&lineage).1.contains(&history[..40])
    });
    assert!(says(&["INFO"]).contains("rdb_bgsave_in_progress:1"));
    agent.kill_server();
    wait_for("its child's end", || {
        agent.log().contains("the server exited")
    });
}
