//! A server near its memory limit: its forks, its connections and the replay of its AOF. Files stand in for a cgroup of 1000 MiB.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::thread::sleep;
use std::time::Duration;

use duke_resp::Frame;
use duke_testkit::wire::{text, texts};

use crate::fill;
use crate::incidents::{SLOW_FORK, charge, write_empty_cgroup};
use crate::port::free_port;
use crate::process::{Pod, Process, ask, folder, wait_for};

const LEAST_SIZE: &str = "auto-aof-rewrite-min-size";
const TAKEN_OVER: &str = "1125899906842625";

fn limited<'a>(name: &'a str, lines: &'a str) -> Pod<'a> {
    write_empty_cgroup(name);
    Pod {
        lines,
        options: &["--cgroup", ".", "--data", "."],
        ..Pod::named(name)
    }
}

fn setting(server: &Process, name: &str) -> String {
    let reply = server.ask(&["CONFIG", "GET", name]).unwrap();
    texts(&reply).pop().unwrap()
}

/// Adds 66 MiB to the AOF, and 1 MiB to the data.
fn overwrite(server: &Process) {
    let script = "for i = 1, 66 do redis.call('SET', 'k', string.rep('x', 2^20)) end";
    assert!(server.ask(&["EVAL", script, "0"]).is_some());
}

#[test]
fn the_agent_starts_the_rewrites_and_gives_them_back_if_it_may_not() {
    let agent = limited("schedule", "appendonly yes\n").start();
    agent.becomes(200, "master");
    agent.ask(&["ACL", "SETUSER", "agent", "+bgrewriteaof"]);
    wait_for("the take-over", || {
        setting(&agent, LEAST_SIZE) == TAKEN_OVER
    });
    overwrite(&agent);
    agent.logs("started a fork");
    agent.logs("Background AOF rewrite finished successfully");
    assert!(!agent.log().contains("Starting automatic rewriting"));

    agent.ask(&["ACL", "SETUSER", "agent", "-bgrewriteaof"]);
    overwrite(&agent);
    agent.logs("Starting automatic rewriting");
    assert_eq!(setting(&agent, LEAST_SIZE), "67108864");
}

#[test]
fn a_configured_trigger_of_rewrites_stays() {
    let mut pod = limited("own-trigger", "appendonly yes\n");
    let agent = pod.start();
    agent.becomes(200, "master");
    wait_for("the take-over", || {
        setting(&agent, LEAST_SIZE) == TAKEN_OVER
    });
    pod.lines = "appendonly yes\nauto-aof-rewrite-percentage 300\n";
    pod.configure();
    wait_for("the server's trigger", || {
        setting(&agent, LEAST_SIZE) == "67108864"
    });
}

#[test]
fn a_replica_lags_in_its_fork_only_while_another_is_in_sync() {
    let master = Pod::named("lag-master").start();
    master.becomes(200, "master");
    let (ip, follows) = (Ipv4Addr::new(127, 0, 0, 4), master.server);
    let follows = format!("replicaof {} {}\n", follows.ip(), follows.port());
    let mut spare = Process::server("lag-spare", free_port(), &follows);
    let lines = format!("{follows}replica-announce-ip {ip}\n{SLOW_FORK}");
    let replica = Pod {
        ip,
        http: master.port,
        ..limited("lag", &lines)
    }
    .start();
    replica.becomes(200, "replica in sync");
    fill(&master, 1000);
    let turn = format!(
        "{}&for=running&host={ip}&received=0",
        master.with_ticket("/fork-turn")
    );
    wait_for("a spare replica", || master.get(&turn).1 == "spare");
    replica.waits_for_info("keys=1000");

    let mut used = 780;
    charge("lag", "kernel", used);
    replica.ask(&["BGSAVE"]);
    // A megabyte at a time, as under writes that a pause holds.
    wait_for("the lag", || {
        sleep(Duration::from_millis(25));
        used = (used + 1).min(930);
        charge("lag", "kernel", used);
        replica.log().contains("applies no writes")
    });
    replica.becomes(503, "the replica applies no writes");
    master.ask(&["SET", "late", "1"]);
    let has_write = |server: &Process| server.ask(&["EXISTS", "late"]) == Some(Frame::Integer(1));
    wait_for("the write", || has_write(&spare));
    assert!(!has_write(&replica));

    spare.kill();
    replica.logs("until the replica has caught up");
    wait_for("the lag to end", || has_write(&replica));
    assert_eq!(replica.incident("ForkStopped"), None);
}

#[test]
fn a_server_at_rest_gets_no_pause() {
    let agent = limited("rest", "").start();
    wait_for("the report", || {
        agent.status()["pacing"]["possible"] == true
    });
    let calls = text(&agent.ask(&["INFO", "commandstats"]).unwrap());
    assert!(!calls.contains("client|pause"), "{calls}");
}

#[test]
fn ordinary_connections_get_room_and_are_refused_where_there_is_none() {
    // The configured share holds 200 new connections, and what the data leaves at most 400 more.
    let lines = "maxmemory 32mb\nmaxmemory-clients 8388608\n";
    let agent = limited("connections", lines).start();
    agent.becomes(200, "master");
    let (mut clients, mut refusal) = (Vec::new(), None);
    while refusal.is_none() && clients.len() < 900 {
        let mut client = TcpStream::connect(agent.server).unwrap();
        refusal = ask(&mut client, &["PING"]).filter(|it| it.as_error().is_some());
        clients.push(client);
        if clients.len() % 50 == 0 && refusal.is_none() {
            // These files do not show the growth that would wake the agent.
            wait_for("room for the next connections", || {
                let reply = ask(&mut clients[0], &["CONFIG", "GET", "maxmemory-clients"]);
                let limit: u64 = texts(&reply.unwrap()).pop().unwrap().parse().unwrap();
                let info = text(&ask(&mut clients[0], &["INFO", "memory"]).unwrap());
                let taken = info
                    .lines()
                    .find_map(|it| it.strip_prefix("mem_clients_normal:"));
                limit > taken.unwrap().parse::<u64>().unwrap() + (3 << 20)
            });
        }
    }
    let refusal = format!("{refusal:?}");
    assert!(refusal.contains("max number of clients"), "{refusal}");
    assert!(clients.len() > 256, "{}", clients.len());
    let stats = text(&ask(&mut clients[0], &["INFO", "stats"]).unwrap());
    assert!(stats.contains("evicted_clients:0"), "{stats}");
    clients.truncate(1);
    wait_for("the configured limits", || {
        let reply = ask(
            &mut clients[0],
            &["CONFIG", "GET", "maxclients", "maxmemory-clients"],
        );
        let values = texts(&reply.unwrap()).concat();
        values.contains("8388608") && values.contains("10000")
    });
}

/// Writes an AOF with two databases, and a key whose first deadline has passed. Returns the data's digest.
fn write_aof(agent: &Process) -> Frame {
    let mut client = TcpStream::connect(agent.server).unwrap();
    ask(&mut client, &["DEBUG", "SET-ACTIVE-EXPIRE", "0"]);
    ask(&mut client, &["SELECT", "3"]);
    let script = "for i = 1, 20 do redis.call('INCR', 'n') redis.call('APPEND', KEYS[1], string.rep('x', 99)) end";
    ask(
        &mut client,
        &[
            "EVAL",
            "redis.call('SET', 'kept', 1, 'PX', 1) redis.call('PEXPIRE', 'kept', 9000)",
            "0",
        ],
    );
    for key in 0..200 {
        ask(&mut client, &["EVAL", script, "1", &key.to_string()]);
    }
    assert_eq!(
        ask(&mut client, &["PERSIST", "kept"]),
        Some(Frame::Integer(1))
    );
    agent.waits_for_info("aof_buffer_length:0");
    ask(&mut client, &["DEBUG", "DIGEST"]).unwrap()
}

const AOF: &str = "appendonly yes\nenable-debug-command yes\n";

fn has_new_base(name: &str) -> bool {
    let manifest = folder(name).join("appendonlydir/appendonly.aof.manifest");
    !fs::read_to_string(manifest).unwrap().contains(".1.base")
}

#[test]
fn a_replay_that_nears_the_limit_is_compacted_in_parts() {
    let mut pod = limited("replay", AOF);
    let agent = pod.start();
    agent.becomes(200, "master");
    let digest = write_aof(&agent);
    // A replica reports its role while it loads.
    let slowly = format!("{AOF}key-load-delay 300\nreplicaof 127.0.0.1 1\n");
    pod.lines = &slowly;
    pod.configure();
    agent.kill_server();
    agent.waits_for_info("\nloading:1");
    agent.becomes(503, "waiting for the Dukes");
    charge("replay", "kernel", 950);
    agent.logs("compacting its beginning");
    charge("replay", "kernel", 0);
    agent.waits_for_info("\nloading:0");
    assert_eq!(agent.ask(&["DEBUG", "DIGEST"]), Some(digest));
    assert_eq!(agent.incident("OutOfMemory"), None);
}

#[test]
fn a_replay_that_the_kernel_has_killed_is_compacted_at_the_next_start() {
    let agent = limited("replay-killed", AOF).start();
    agent.becomes(200, "master");
    let digest = write_aof(&agent);
    for round in 0..2 {
        wait_for("the end of the last attempt", || {
            !agent.folder.join("replay").exists()
        });
        fs::write(agent.folder.join("replay"), "1").unwrap();
        agent.kill_server();
        wait_for("the same data", || {
            agent.ask(&["DEBUG", "DIGEST"]).as_ref() == Some(&digest)
        });
        assert_eq!(agent.log().matches("compacting").count(), round + 1);
        assert!(has_new_base("replay-killed"));
    }
}
