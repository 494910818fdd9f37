//! Dukes and real servers under overload: full disks, successive crashes and client eviction.

use std::fs;

use anyhow::ensure;
use duke_resp::Frame;
use duke_testkit::wire::command;

use crate::wire::text;
use crate::world::{Node, World, wait_for};

fn ask(node: &Node, words: &[&str]) -> Frame {
    wait_for(words[0], || node.login()?.ask(words))
}

fn write_everywhere(world: &World) {
    ask(&world.nodes[0], &["SET", "kept", "1"]);
    for node in &world.nodes {
        wait_for("the key", || {
            ensure!(text(&node.login()?.ask(&["GET", "kept"])?) == "1");
            Ok(())
        });
    }
}

#[test]
fn a_master_that_cannot_save_stays_master() {
    let world = World::seeded("cannot-save");
    write_everywhere(&world);
    let master = &world.nodes[0];
    let folder = ask(master, &["CONFIG", "GET", "dir"]);
    let folder = text(&folder.as_array().unwrap()[1]);
    // The server cannot rename its snapshot over a directory.
    fs::create_dir(format!("{folder}/dump.rdb")).unwrap();
    ask(master, &["CONFIG", "SET", "save", "3600 1"]);
    ask(master, &["BGSAVE"]);
    // Three Dukes ping four times a second, so this is longer than any timeout.
    wait_for("many rejected pings", || {
        let info = text(&master.login()?.ask(&["INFO", "errorstats"])?);
        let mut lines = info.lines();
        let count = lines.find_map(|line| line.strip_prefix("errorstat_MISCONF:count="));
        ensure!(count.unwrap_or("0").parse::<u32>()? > 48);
        Ok(())
    });
    for duke in &world.dukes {
        assert!(!duke.log().contains("+sdown master"), "{}", duke.log());
        assert_eq!(duke.master().unwrap(), Some(master.address()));
    }
}

#[test]
fn the_data_survives_the_crash_of_every_master_in_turn() {
    let mut world = World::seeded("last-copy");
    write_everywhere(&world);
    for node in &world.nodes {
        ask(node, &["ACL", "SETUSER", "duke", "+bgsave"]);
    }
    let first = world.nodes[0].address();
    world.node(first).process.kill();
    let second = world.next_master(first);
    for duke in &world.dukes {
        wait_for("the other replica to follow", || {
            let replicas = duke.ask(&["SENTINEL", "REPLICAS", "mymaster"])?;
            let follows = |replica: &Frame| {
                let fields: Vec<String> = replica.as_array().unwrap().iter().map(text).collect();
                let has = |pair: [&str; 2]| fields.windows(2).any(|it| it == pair);
                has(["master-link-status", "ok"]) && has(["master-host", &second.ip().to_string()])
            };
            ensure!(duke.master()? == Some(second));
            ensure!(replicas.as_array().unwrap().iter().any(follows));
            Ok(())
        });
    }
    world.node(second).process.kill();
    let master = world.next_master(second);
    let mut dukes = world.dukes.iter();
    assert!(dukes.any(|duke| duke.log().contains("+save-last-copy")));
    world.node(master).process.kill();
    for node in &mut world.nodes {
        if node.address() == master {
            node.restart();
        } else {
            node.restart_empty();
        }
    }
    world.settled(master);
    for node in &world.nodes {
        assert_eq!(text(&ask(node, &["GET", "kept"])), "1");
    }
}

#[test]
fn the_data_of_a_group_of_two_survives_a_script_that_crashes_both_servers() {
    let mut world = World::start("last-copy-of-two");
    world.nodes.truncate(2);
    world.bootstrap();
    for node in &world.nodes {
        ask(node, &["ACL", "SETUSER", "duke", "+bgsave"]);
        ask(node, &["CONFIG", "SET", "busy-reply-threshold", "600"]);
    }
    write_everywhere(&world);
    world.tolerate_silence();
    let [first, second] = [0, 1].map(|index| world.nodes[index].address());
    let crash = |node: &mut Node| {
        let (mut client, mut observer) = (node.connect(), node.connect());
        let script = command(&["EVAL", "while true do end", "0"]);
        client.send(&script).unwrap();
        wait_for("the script to block the server", || {
            ensure!(observer.raw(&["PING"])?.as_error().is_some());
            Ok(())
        });
        node.process.kill();
    };
    crash(world.node(first));
    assert_eq!(world.next_master(first), second);
    crash(world.node(second));
    world.node(first).restart_empty();
    world.node(second).restart();
    world.settled(second);
    for node in &world.nodes {
        assert_eq!(text(&ask(node, &["GET", "kept"])), "1");
    }
}

#[test]
fn the_dukes_connections_are_exempt_from_client_eviction() {
    let world = World::seeded("no-evict");
    let master = &world.nodes[0];
    ask(master, &["ACL", "SETUSER", "duke", "+client|no-evict"]);
    ask(master, &["CLIENT", "KILL", "USER", "duke"]);
    wait_for("the Dukes to reconnect with the flag", || {
        let clients = text(&master.login()?.ask(&["CLIENT", "LIST"])?);
        let is_exempt = |line: &&str| line.contains("user=duke") && line.contains("flags=e");
        ensure!(clients.lines().filter(is_exempt).count() == 3, "{clients}");
        Ok(())
    });
}
