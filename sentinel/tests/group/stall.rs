//! A master that runs a slow script stays master, as long as its host takes connections or it says that it is busy.

use anyhow::ensure;

use crate::world::{World, wait_for};

/// Keeps a server from everything else for so many seconds.
const SLOW_SCRIPT: &str = "\
    local function now() local time = redis.call('TIME'); return time[1] + time[2] / 1e6 end
    local begun = now()
    while now() - begun < tonumber(ARGV[1]) do end";

/// Has the first server, which is master, run the script, and sees that the Dukes waited for it by this veto.
pub(crate) fn outlasts_a_slow_script(world: &World, seconds: &str, veto: &str) {
    let master = world.nodes[0].address();
    let mut wire = world.nodes[0].login().unwrap();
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
