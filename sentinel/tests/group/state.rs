//! Which state files a Duke accepts: those of every release, but not those of another instance.

use std::fs;

use crate::wire::text;
use crate::world::{Duke, World};

/// One group as each release stored it. These files must never be regenerated.
const RELEASED: [&[u8]; 2] = [
    include_bytes!("../fixtures/33a9d1b.state"),
    include_bytes!("../fixtures/a6b0c5f1.state"),
];
const ID: &str = "4720d0fc7a2f5dfd2e24ab3af3497d79c2dbf30b";

fn restore(duke: &mut Duke, state: &[u8]) {
    duke.process.kill();
    fs::write(duke.state(), state).unwrap();
}

/// Makes it write its state.
fn save(duke: &Duke) {
    duke.ask(&["SENTINEL", "SET", "mymaster", "quorum", "2"])
        .unwrap();
}

#[test]
fn released_state_files_load_and_survive_a_rewrite() {
    let mut world = World::start("released");
    let duke = &mut world.dukes[0];
    for state in RELEASED {
        restore(duke, state);
        for _ in 0..2 {
            duke.restart();
            assert_eq!(duke.id(), ID);
            for (field, value) in [
                ("memory", "yes"),
                ("generation", "2"),
                ("current-epoch", "7"),
                ("config-epoch", "7"),
                ("leader-epoch", "7"),
                ("master-ip", "127.0.9.4"),
                ("quorum", "2"),
                ("roster", "2.1.6c4afdb81a0410fd"),
                ("roster-in-force", "yes"),
                ("down-after-milliseconds", "4000"),
            ] {
                assert_eq!(duke.status(field).unwrap(), value, "{field}");
            }
            let info = text(&duke.ask(&["INFO", "sentinel"]).unwrap());
            assert!(info.contains("slaves=1,sentinels=3"), "{info}");
            save(duke);
        }
        restore(duke, &state[1..]);
        duke.restart();
        assert_eq!(duke.process.wait().code(), Some(1), "damage is detected");
    }
}

#[test]
fn a_state_restored_into_another_instance_is_ignored() {
    let mut world = World::start("instance");
    let duke = &mut world.dukes[0];
    restore(duke, RELEASED[1]);
    for instance in ["pod-10", "pod-10", "", "pod-10"] {
        duke.restart_as(instance);
        assert_eq!(duke.id(), ID);
        save(duke);
    }
    duke.restart_as("pod-1");
    assert_ne!(duke.id(), ID);
    assert_eq!(duke.status("memory").unwrap(), "no");
    assert_eq!(duke.master().unwrap(), None);
}
