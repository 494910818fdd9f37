//! A master that dies and is back from its disk, when all its replicas had lost touch with it long before: what only it has
//! is not given up.

use std::fs::File;
use std::io::Write as _;

use anyhow::{Context as _, Result, ensure};
use duke_resp::Frame;

use crate::wire::text;
use crate::world::{Duke, Node, REPLICA_PASSWORD, World, wait_for};

/// What was written so many seconds before a master's death is not taken for its last writes.
const LONG_AGO: u64 = 8;

/// How a server keeps its data.
#[derive(Clone, Copy, Debug)]
enum Disk {
    /// A snapshot, which knows the name of its history.
    Snapshot,
    /// A log of every write, which does not.
    Log,
}

#[test]
fn a_snapshot_that_is_newer_than_all_replicas_goes_on() {
    goes_on("comeback-snapshot", Disk::Snapshot, |_| ());
}

#[test]
fn a_log_that_is_newer_than_all_replicas_goes_on() {
    goes_on("comeback-log", Disk::Log, |_| ());
}

#[test]
fn dukes_that_were_all_restarted_still_know_that_the_replicas_lag() {
    goes_on("comeback-remembered", Disk::Snapshot, |dukes| {
        for duke in &mut *dukes {
            duke.process.kill();
        }
        dukes.iter_mut().for_each(Duke::restart);
        for duke in dukes {
            wait_for("the Duke to refuse", || {
                let reason = duke.status("reason")?;
                ensure!(reason.contains("far behind"), "{reason:?}");
                Ok(())
            });
        }
    });
}

#[test]
fn a_master_that_made_way_returns_if_its_successor_dies_before_anybody_has_followed() {
    let mut world = World::seeded("comeback-predecessor");
    let (first, second) = (world.nodes[0].address(), world.nodes[1].address());
    ask(&world.nodes[0], &["SET", "old", "x"]);
    set(&world.nodes[2], "replica-priority", "0");
    ask(&world.nodes[1], &["ACL", "SETUSER", "replica", "resetpass"]);
    for duke in &world.dukes {
        duke.ask(&["SENTINEL", "SET", "mymaster", "witnesses", "2"])
            .unwrap();
        wait_for("all witnesses to be on disk", || {
            let state = std::fs::read_to_string(duke.state())?;
            let is_named = |node: &Node| state.contains(&format!("caught-up {}", node.address()));
            ensure!(world.nodes.iter().all(is_named), "{state}");
            Ok(())
        });
    }
    let order = |duke: &Duke| duke.ask(&["SENTINEL", "FAILOVER", "mymaster"]).map(drop);
    assert_eq!(world.move_master(0, first, order), second);
    for duke in &world.dukes {
        wait_for("the Duke to know", || {
            ensure!(duke.master()? == Some(second));
            Ok(())
        });
    }

    world.dukes.iter_mut().for_each(|duke| duke.process.kill());
    world.node(second).process.kill();
    world.dukes.iter_mut().for_each(Duke::restart);
    assert_eq!(world.next_master(second), first);
    assert!(info(&world.nodes[0], "db0").unwrap().starts_with("keys=1,"));
}

#[test]
fn a_replica_that_has_the_masters_address_after_a_power_cut_is_not_taken_for_it() {
    let mut world = World::seeded("comeback-swapped");
    ask(&world.nodes[0], &["SET", "old", "x"]);
    world.nodes.iter().for_each(keep_log);
    wait_for("the replica to have a key", || info(&world.nodes[1], "db0"));
    for duke in &mut world.dukes {
        wait_for("the master's process to be on disk", || {
            ensure!(std::fs::read_to_string(duke.state())?.contains("duke process"));
            Ok(())
        });
    }
    world.dukes.iter_mut().for_each(|duke| duke.process.kill());
    let [master, replica, other] = &mut world.nodes[..] else {
        panic!("there are three");
    };
    replica.process.kill();
    other.process.kill();
    ask(master, &["SET", "new", "x"]);
    master.process.kill();
    master.swap_addresses(replica);

    world.nodes.iter_mut().for_each(Node::restart);
    world.dukes.iter_mut().for_each(Duke::restart);
    for duke in &world.dukes {
        wait_for("the Duke to refuse", || {
            let reason = duke.status("reason")?;
            ensure!(reason.contains("is another server's now"), "{reason:?}");
            Ok(())
        });
    }
    assert_eq!(info(&world.nodes[1], "role").unwrap(), "slave");
    wait_for("the former master to have read its log", || {
        ensure!(info(&world.nodes[0], "loading")? == "0");
        Ok(())
    });
    assert!(info(&world.nodes[0], "db0").unwrap().starts_with("keys=2,"));
}

/// A master that has had no replica since its start saves neither the name of its history nor an offset.
#[test]
fn what_a_master_saved_while_it_was_alone_goes_before_older_snapshots() {
    let mut world = World::seeded("comeback-alone");
    let master = world.nodes[0].address();
    ask(&world.nodes[0], &["SET", "old", "x"]);
    for node in &world.nodes {
        wait_for("a server to have a key", || info(node, "db0"));
    }
    for node in world.nodes.iter_mut().rev() {
        ask(node, &["SAVE"]);
        node.process.kill();
    }
    world.nodes[0].restart();
    ask(&world.nodes[0], &["SET", "new", "x"]);
    ask(&world.nodes[0], &["SAVE"]);
    let name = info(&world.nodes[0], "master_replid").unwrap();
    for duke in &world.dukes {
        wait_for("the Duke to have heard its master", || {
            ensure!(std::fs::read_to_string(duke.state())?.contains(&name));
            Ok(())
        });
    }

    world.nodes[0].process.kill();
    world.nodes.iter_mut().rev().for_each(Node::restart);
    world.settled(master);
    assert!(info(&world.nodes[1], "db0").unwrap().starts_with("keys=2,"));
}

/// It may be a former master whose agent held its writes. When its link ends it tells the offset 1, as after a broken copy.
#[test]
fn a_replica_that_holds_its_clients_writes_when_the_master_dies_still_has_its_data() {
    let mut world = World::seeded("comeback-paused");
    let (master, paused) = (world.nodes[0].address(), world.nodes[1].address());
    world.nodes[2].process.kill();
    wait_for("the replica to be sent the stream", || {
        world.nodes[0].login()?.ask(&["INCR", "old"])?;
        ensure!(info(&world.nodes[1], "slave_repl_offset")?.parse::<u64>()? > 1);
        Ok(())
    });
    ask(&world.nodes[1], &["CLIENT", "PAUSE", "60000", "WRITE"]);
    ask(&world.nodes[0], &["SET", "new", "x"]);
    wait_for("its link to be held", || {
        ensure!(info(&world.nodes[1], "blocked_clients")? == "1");
        Ok(())
    });
    world.nodes[0].process.kill();
    assert_eq!(world.next_master(master), paused);
}

#[test]
fn a_replica_that_loads_a_copy_is_waited_for_by_one_that_is_far_behind() {
    is_waited_for_while_it_loads("comeback-loading", |replica| {
        set(replica, "key-load-delay", "2000");
        set(replica, "loading-process-events-interval-bytes", "1024");
        set(replica, "masterauth", REPLICA_PASSWORD);
    });
}

#[test]
fn a_restarted_replica_that_reads_its_snapshot_goes_before_one_that_is_far_behind() {
    is_waited_for_while_it_loads("comeback-reading", |replica| {
        set(replica, "masterauth", REPLICA_PASSWORD);
        wait_for("it to have everything", || {
            ensure!(info(replica, "master_link_status")? == "up");
            Ok(())
        });
        ask(replica, &["SAVE"]);
        let conf = File::options().append(true).open(replica.conf());
        let slowly = "key-load-delay 2000\nloading-process-events-interval-bytes 1024";
        writeln!(conf.unwrap(), "{slowly}").unwrap();
        replica.restart();
    });
}

/// Both replicas lose touch, one of them is made to `load` all that the master has, and the master dies meanwhile.
fn is_waited_for_while_it_loads(name: &str, load: impl FnOnce(&mut Node)) {
    let mut world = World::seeded(name);
    for duke in &world.dukes {
        let patience = ["SENTINEL", "SET", "mymaster", "failover-timeout", "1000"];
        duke.ask(&patience).unwrap();
    }
    let [master, loading, behind] = &mut world.nodes[..] else {
        panic!("there are three");
    };
    ask(master, &["SET", "old", "x"]);
    for replica in [&*loading, &*behind] {
        wait_for("a replica to have a key", || info(replica, "db0"));
        set(replica, "masterauth", "wrong");
        ask(replica, &["CLIENT", "KILL", "TYPE", "master"]);
    }
    // More than the master keeps for those who are away, and five seconds to read.
    set(master, "repl-backlog-size", "16384");
    let fill = "for key = 1, 2500 do redis.call('SET', key, string.rep('x', 19)) end";
    ask(master, &["EVAL", fill, "0"]);
    wait_until_far_behind(behind);
    load(loading);
    wait_for("it to load", || {
        ensure!(info(loading, "loading")? == "1");
        Ok(())
    });
    let (master, loading) = (master.address(), loading.address());
    world.node(master).process.kill();
    assert_eq!(world.next_master(master), loading);
    let keys = info(world.node(loading), "db0").unwrap();
    assert!(keys.starts_with("keys=2501,"), "{keys}");
}

/// Only the master can tell the Dukes that this replica goes on with it.
#[test]
fn a_bounded_group_waits_for_its_master_and_then_for_a_replica_that_went_on_unseen() {
    let mut world = World::seeded("comeback-unseen");
    for duke in &world.dukes {
        let words = "SENTINEL SET mymaster durability bounded failover-timeout 1000";
        duke.ask(&words.split(' ').collect::<Vec<_>>()).unwrap();
    }
    let [master, unseen, behind] = &mut world.nodes[..] else {
        panic!("there are three");
    };
    ask(unseen, &["ACL", "SETUSER", "duke", "off"]);
    ask(unseen, &["CLIENT", "KILL", "USER", "duke"]);
    ask(master, &["SET", "old", "x"]);
    wait_for("the replica to have a key", || info(behind, "db0"));
    ask(master, &["SAVE"]);
    set(behind, "masterauth", "wrong");
    ask(behind, &["CLIENT", "KILL", "TYPE", "master"]);
    ask(master, &["SET", "new", "x"]);
    wait_until_far_behind(behind);
    let waits_for = |whom: String| {
        for duke in &world.dukes {
            wait_for("the Duke to say whom it waits for", || {
                let reason = duke.status("reason")?;
                ensure!(reason.contains(&format!("waits for {whom},")), "{reason:?}");
                Ok(())
            });
        }
    };

    master.process.kill();
    waits_for(format!("{} and {}", master.address(), unseen.address()));
    master.restart();
    waits_for(unseen.address().to_string());
    ask(unseen, &["ACL", "SETUSER", "duke", "on"]);
    let (master, unseen) = (master.address(), unseen.address());
    assert_eq!(world.next_master(master), unseen);
    assert!(info(&world.nodes[1], "db0").unwrap().starts_with("keys=2,"));
}

/// Dukes find that out from two answers of the master, up to four seconds later.
fn wait_until_far_behind(replica: &Node) {
    wait_for("a replica to be far behind", || {
        let seconds = info(replica, "master_link_down_since_seconds")?;
        ensure!(seconds.parse::<u64>()? >= LONG_AGO, "{seconds} s");
        Ok(())
    });
}

/// The operator goes by this when it counts who has all confirmed writes.
#[test]
fn a_replica_that_crashed_is_told_to_have_caught_up_only_once_it_has() {
    let mut world = World::seeded("comeback-caught-up");
    let master = world.nodes[0].address();
    let (duke, replica) = (&world.dukes[0], &mut world.nodes[1]);
    let is_told = |replica: &Node, word: &str| {
        wait_for("the Duke to say so", || {
            let said = last_word_on(duke, &info(replica, "run_id")?)?;
            ensure!(said == word, "{said}");
            Ok(())
        });
    };
    is_told(replica, "yes");
    replica.process.kill();
    let conf = File::options().append(true).open(replica.conf());
    writeln!(conf.unwrap(), "masterauth wrong").unwrap();
    replica.restart();
    wait_for("it to be told to follow the master", || {
        ensure!(info(replica, "master_host")? == master.ip().to_string());
        Ok(())
    });
    is_told(replica, "no");
    ask(replica, &["CONFIG", "SET", "masterauth", REPLICA_PASSWORD]);
    is_told(replica, "yes");
}

/// The last column of the row that `DUKE STATUS` has for a server's process.
fn last_word_on(duke: &Duke, run_id: &str) -> Result<String> {
    let status = duke.ask(&["DUKE", "STATUS"])?;
    let mut fields = status.as_array().unwrap_or_default().chunks_exact(2);
    let nodes = fields.find(|field| text(&field[0]) == "nodes");
    let rows = nodes.and_then(|field| field[1].as_array());
    let mut rows = rows.unwrap_or_default().iter().filter_map(Frame::as_array);
    let row = rows.find(|row| row.iter().any(|cell| text(cell) == run_id));
    row.and_then(<[_]>::last).map(text).context("no such row")
}

fn goes_on(name: &str, disk: Disk, while_it_is_down: impl FnOnce(&mut [Duke])) {
    let mut world = World::seeded(name);
    let master = world.nodes[0].address();
    ask(&world.nodes[0], &["SET", "old", "x"]);
    if matches!(disk, Disk::Log) {
        keep_log(&world.nodes[0]);
    }

    // The master lets its replicas in no more; when it is started anew it does.
    ask(&world.nodes[0], &["ACL", "SETUSER", "replica", "resetpass"]);
    ask(&world.nodes[0], &["CLIENT", "KILL", "TYPE", "replica"]);
    ask(&world.nodes[0], &["SET", "new", "x"]);
    for replica in &world.nodes[1..] {
        wait_until_far_behind(replica);
    }
    if matches!(disk, Disk::Snapshot) {
        ask(&world.nodes[0], &["SAVE"]);
    }

    world.node(master).process.kill();
    wait_for("all Dukes to find it down", || {
        let found = |duke: &Duke| duke.log().contains("+odown");
        ensure!(world.dukes.iter().all(found));
        Ok(())
    });
    while_it_is_down(&mut world.dukes);
    world.node(master).restart();
    world.settled(master);
    for node in &world.nodes {
        wait_for("what only the master had", || {
            let value = node.login()?.ask(&["GET", "new"])?;
            ensure!(text(&value) == "x", "{value:?}");
            Ok(())
        });
    }
}

/// Gives a command that does no harm twice: each order of a Duke cuts the server's clients off, this one among them.
fn ask(node: &Node, words: &[&str]) {
    wait_for(&words.join(" "), || node.login()?.ask(words));
}

fn set(node: &Node, name: &str, value: &str) {
    ask(node, &["CONFIG", "SET", name, value]);
}

/// One field of INFO.
fn info(node: &Node, field: &str) -> Result<String> {
    let info = text(&node.login()?.ask(&["INFO"])?);
    let mut pairs = info.lines().filter_map(|line| line.split_once(':'));
    let value = pairs.find(|(name, _)| *name == field);
    Ok(value.context(format!("no {field}"))?.1.trim().to_owned())
}

/// Has it keep a log of every write from now on, also when it is started anew.
fn keep_log(node: &Node) {
    let conf = File::options().append(true).open(node.conf());
    writeln!(conf.unwrap(), "appendonly yes\nappendfsync always").unwrap();
    ask(
        node,
        &[
            "CONFIG",
            "SET",
            "appendfsync",
            "always",
            "appendonly",
            "yes",
        ],
    );
    wait_for("its log", || {
        let busy = info(node, "aof_rewrite_in_progress")?;
        ensure!(busy == "0" && info(node, "aof_rewrite_scheduled")? == "0");
        Ok(())
    });
}
