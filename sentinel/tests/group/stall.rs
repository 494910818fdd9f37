//! A master that runs a slow script stays master, as long as its host takes connections or it says that it is busy.

mod overload;

use std::collections::BTreeSet;
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use anyhow::{Result, ensure};
use duke_core::settings::AGENT_PORT;

use crate::wire::{Wire, text};
use crate::world::{Duke, World, wait_for};

/// Keeps a server from everything else for so many seconds.
const SLOW_SCRIPT: &str = "\
    local function now() local time = redis.call('TIME'); return time[1] + time[2] / 1e6 end
    local begun = now()
    while now() - begun < tonumber(ARGV[1]) do end";

/// Has the first server, which is master, run the script, and sees that the Dukes waited for it by this veto.
pub(crate) fn outlasts_a_slow_script(world: &World, seconds: &str, veto: &str) {
    let master = world.nodes[0].address();
    let mut wire = world.nodes[0].login().unwrap().impatient();
    let answer = wire.ask(&["EVAL", SLOW_SCRIPT, "0", seconds]);
    assert!(answer.is_err(), "it is slow");
    wait_for("the master to answer again", || {
        let mut dukes = world.dukes.iter();
        ensure!(dukes.any(|duke| duke.log().contains(veto)), "no veto yet");
        world.nodes[0].login()?.ask(&["PING"])
    });
    for duke in &world.dukes {
        assert!(!duke.log().contains("+sdown master"), "{}", duke.log());
        assert_eq!(duke.master().unwrap(), Some(master));
    }
}

/// Restarts every Duke while the first server, which is master, is at `maxclients`. A client that is connected keeps writing.
pub(crate) fn outlasts_maxclients(world: &mut World) {
    let master = world.nodes[0].address();
    world.set("down-after-milliseconds", "2000");
    world.set("failover-timeout", "2000");
    let mut client = world.nodes[0].login().unwrap();
    client.ask(&["CONFIG", "SET", "maxclients", "1"]).unwrap();
    world.dukes.iter_mut().for_each(Duke::restart);
    let mut writes = 0;
    for duke in &world.dukes {
        wait_for(
            "the Duke to be locked out for longer than any timeout",
            || {
                client.ask(&["INCR", "count"]).unwrap();
                writes += 1;
                let info = text(&duke.ask(&["INFO", "server"])?);
                let uptime = info
                    .lines()
                    .find_map(|line| line.strip_prefix("uptime_in_seconds:"));
                ensure!(uptime.unwrap().parse::<u64>()? >= 7);
                Ok(())
            },
        );
        assert_eq!(duke.status("flags").unwrap(), "master,disconnected");
        assert_eq!(duke.master().unwrap(), Some(master));
    }
    client.ask(&["WAIT", "2", "0"]).unwrap();
    let count = world.nodes[1].login().unwrap().ask(&["GET", "count"]);
    assert_eq!(text(&count.unwrap()), writes.to_string());
    world.node(master).process.kill();
    world.next_master(master);
}

#[test]
fn a_master_at_maxclients_is_kept_until_it_dies() {
    outlasts_maxclients(&mut World::seeded("maxclients"));
}

#[test]
fn a_slow_script_deposes_nobody() {
    outlasts_a_slow_script(&World::seeded("stall"), "2", "#host-answers");
}

#[test]
fn a_master_that_says_it_is_busy_is_waited_for_longer() {
    let world = World::seeded("script");
    let words = ["CONFIG", "SET", "busy-reply-threshold", "2000"];
    world.nodes[0].login().unwrap().ask(&words).unwrap();
    outlasts_a_slow_script(&world, "5", "+veto");
}

#[test]
fn a_master_that_fills_up_with_clients_while_it_stands_still_stays_master() {
    let world = World::seeded("crowded");
    let master = &world.nodes[0];
    let mut wire = master.login().unwrap();
    wire.ask(&["CONFIG", "SET", "maxclients", "20"]).unwrap();
    // Connections are given up only when they have stood for two seconds.
    let before = wait_for("the Dukes' connections to be old", || old_links(&mut wire));
    let mut wire = wire.impatient();
    assert!(wire.ask(&["EVAL", SLOW_SCRIPT, "0", "2"]).is_err());
    let connect = |_| TcpStream::connect(master.address()).unwrap();
    let crowd: Vec<TcpStream> = (0..40).map(connect).collect();
    wait_for("the script to end", || wire.receive());
    for duke in &world.dukes {
        wait_for("the Duke to hear it again", || {
            let told = duke.ask(&["SENTINEL", "MASTER", "mymaster"])?;
            let mut fields = told.as_array().unwrap_or_default().iter().map(text);
            fields.find(|field| field == "last-ok-ping-reply");
            let silence: u64 = fields.next().unwrap_or_default().parse()?;
            ensure!(silence < 500, "silent for {silence} ms");
            Ok(())
        });
        assert!(!duke.log().contains("+sdown master"), "{}", duke.log());
    }
    assert_eq!(old_links(&mut wire).unwrap(), before);
    drop(crowd);
}

#[test]
fn a_master_that_stands_still_with_a_full_queue_is_vouched_for_by_its_agent() {
    let world = World::seeded("queue");
    let master = &world.nodes[0];
    let _agent = TcpListener::bind((master.address().ip(), AGENT_PORT)).unwrap();
    master.process.signal("STOP");
    // Who has given up keeps its place in the queue.
    while TcpStream::connect_timeout(&master.address(), Duration::from_millis(100)).is_ok() {}
    wait_for("every Duke to have waited for down-after", || {
        let has_judged = |log: String| log.contains("+veto") || log.contains("+sdown master");
        ensure!(world.dukes.iter().all(|duke| has_judged(duke.log())));
        Ok(())
    });
    master.process.signal("CONT");
    for duke in &world.dukes {
        assert!(duke.log().contains("#host-answers"), "{}", duke.log());
    }
}

/// The ids of the Dukes' connections to a server, if all have stood for three seconds.
fn old_links(wire: &mut Wire) -> Result<BTreeSet<String>> {
    let clients = text(&wire.ask(&["CLIENT", "LIST"])?);
    let dukes = || clients.lines().filter(|line| line.contains("user=duke"));
    let is_young = |line: &str| (0..3).any(|age| line.contains(&format!(" age={age} ")));
    ensure!(dukes().count() == 3 && !dukes().any(is_young), "{clients}");
    let ids = dukes().filter_map(|line| line.split(' ').next());
    Ok(ids.map(str::to_owned).collect())
}

#[test]
fn a_master_that_hung_with_its_memory_full_is_demoted() {
    let mut world = World::seeded("full");
    let old = world.nodes[0].address();
    let words = ["CONFIG", "SET", "maxmemory", "1"];
    world.node(old).login().unwrap().ask(&words).unwrap();
    world.node(old).process.signal("STOP");
    let new = world.next_master(old);
    world.node(old).process.signal("CONT");
    world.settled(new);
}
