//! A master whose process dies is replaced by the evidence of that, long before it could count as silent.

use anyhow::ensure;
use duke_resp::Frame;

use crate::prober::Prober;
use crate::wire::text;
use crate::world::{Duke, World, wait_for};

/// How often the master dies.
const DEATHS: usize = 5;

#[test]
fn a_dead_master_is_replaced_long_before_silence_counts() {
    let mut world = World::seeded("death");
    world.tolerate_silence();
    let mut master = world.nodes[0].address();
    // Who only drops its clients is not dead.
    for kind in ["normal", "normal", "pubsub"] {
        let mut operator = world.node(master).login().unwrap();
        operator.ask(&["CLIENT", "KILL", "TYPE", kind]).unwrap();
        world.settled(master);
    }
    let found_down = |duke: &Duke| duke.log().contains("+sdown");
    assert!(!world.dukes.iter().any(found_down));

    let mut gaps = Vec::new();
    for _ in 0..DEATHS {
        let prober = Prober::start(world.dukes.iter().map(Duke::address).collect());
        prober.warm();
        witnessed(&world);
        // Dukes that have just come back try no new connection for a moment, and hear of the death from replicas first.
        let mut operator = world.node(master).login().unwrap();
        operator.ask(&["CLIENT", "KILL", "TYPE", "normal"]).unwrap();
        world.settled(master);
        world.node(master).process.kill();
        let next = world.next_master(master);
        gaps.push(prober.finish().longest);
        world.node(master).restart();
        world.settled(next);
        master = next;
    }
    println!("kill -9 of the master: write gaps {gaps:?}");
    let says_why = |duke: &Duke| duke.log().contains("#connection-refused");
    assert!(world.dukes.iter().any(says_why));
    // Whoever led the last change tells it who asks.
    let told = |duke: &Duke| duke.status("made-because").unwrap_or_default();
    let told: String = world.dukes.iter().map(told).collect();
    assert!(told.contains("were refused by it"), "{told:?}");
}

/// As when whoever runs it starts it again at once, and it keeps nothing on disk. `EMPTY_RESTARTS` says how often.
#[test]
fn a_master_that_is_back_empty_within_milliseconds_takes_no_key_with_it() {
    let often = std::env::var("EMPTY_RESTARTS").map_or(3, |often| often.parse().unwrap());
    let mut world = World::seeded("back-empty");
    let mut master = world.nodes[0].address();
    for keys in 1..=often {
        wait_for("both replicas to have another key", || {
            let mut client = world.node(master).login()?;
            client.ask(&["SET", &keys.to_string(), "1"])?;
            ensure!(client.ask(&["WAIT", "2", "100"])? == Frame::Integer(2));
            Ok(())
        });
        world.node(master).restart_empty();
        master = world.next_master(master);
        world.settled(master);
        for node in &world.nodes {
            let found = wait_for("its keys", || node.login()?.ask(&["DBSIZE"]));
            assert_eq!(found, Frame::Integer(keys), "{}", node.ip);
        }
    }
}

/// A stopped process stands in for one that is killed and still has its sockets while the kernel frees its memory.
#[test]
fn an_exit_report_replaces_a_master_whose_sockets_are_still_open() {
    let mut world = World::seeded("exiting");
    world.tolerate_silence();
    witnessed(&world);
    let old = world.nodes[0].address();
    for node in &world.nodes {
        wait_for("the timeout to be set", || {
            node.login()?
                .ask(&["CONFIG", "SET", "repl-timeout", "3600"])
        });
    }
    let mut client = world.nodes[0].login().unwrap();
    client.ask(&["SET", "key", "value"]).unwrap();
    client.ask(&["WAIT", "2", "0"]).unwrap();
    let info = text(&client.ask(&["INFO", "server"]).unwrap());
    let run_id = info.lines().find_map(|line| line.strip_prefix("run_id:"));
    world.node(old).process.signal("STOP");
    for duke in &world.dukes {
        let report = ["DUKE", "EXITED", run_id.unwrap()];
        duke.agent().unwrap().ask(&report).unwrap();
    }
    let new = world.next_master(old);
    world.node(old).restart();
    world.settled(new);
    let value = world.node(new).login().unwrap().ask(&["GET", "key"]);
    assert_eq!(text(&value.unwrap()), "value");
}

/// Waits until the Dukes know both replicas in touch: only who was can tell them of the master's death.
fn witnessed(world: &World) {
    for duke in &world.dukes {
        wait_for("both replicas to be in touch", || {
            let told = format!("{:?}", duke.ask(&["SENTINEL", "REPLICAS", "mymaster"])?);
            let in_touch = told.matches("b\"ok\"").count();
            ensure!(in_touch == 2, "{told}");
            Ok(())
        });
    }
}
