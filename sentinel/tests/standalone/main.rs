//! Dukes beside stock sentinels, around real data servers on loopback: one group, whoever leads it.
//!
//! Needs Debian's redis-server and redis-sentinel. Nothing here waits by the clock: every step is a
//! condition that must come true.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod answers;
mod clients;
mod daemon;
mod handover;
mod lead;
mod peers;
mod story;
mod users;
mod world;

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use duke_testkit::Process;

use crate::world::{Kind, World, wait_for};

use Kind::Duke;

const DUKE: &str = env!("CARGO_BIN_EXE_duke");

#[test]
fn dukes_alone_replace_a_killed_master() {
    let mut world = World::new("dukes", &[Duke, Duke, Duke]);
    let old = world.settled();
    world.server(old).process.kill();
    let new = world.next_master(old);
    world.server(old).restart();
    world.follows(new);
}

#[test]
fn a_promoted_server_is_master_after_its_restart() {
    let mut world = World::new("rewritten", &[Duke]);
    let old = world.settled();
    world.server(old).process.kill();
    let new = world.next_master(old);
    world.sentinels[0].process.kill();
    let server = world.server(new);
    server.process.kill();
    server.restart();
    wait_for("it to answer", || server.info("role").is_some());
    assert_eq!(server.info("role").as_deref(), Some("master"));
}

#[test]
fn servers_that_may_not_write_their_files_are_given_their_roles_all_the_same() {
    let mut world = World::new("unwritten", &[Duke]);
    let old = world.settled();
    for server in &world.servers {
        world::ask(server.port, &["ACL", "SETUSER", "default", "-config"]).unwrap();
    }
    world.server(old).process.kill();
    let new = world.next_master(old);
    world.server(old).restart();
    world.follows(new);
    wait_for("each refusal to be told once", || {
        world.sentinels[0].logged("denies this command") == 2
    });
}

#[test]
fn a_master_that_hung_with_its_memory_full_is_demoted() {
    let mut world = World::new("full", &[Duke]);
    let old = world.settled();
    world::ask(old, &["CONFIG", "SET", "maxmemory", "1"]).unwrap();
    world.server(old).process.signal("STOP");
    let new = world.next_master(old);
    world.server(old).process.signal("CONT");
    world.follows(new);
}

#[test]
fn a_restarted_duke_remembers_its_group() {
    let mut world = World::new("remembers", &[Duke, Duke, Duke]);
    let old = world.settled();
    world.server(old).process.kill();
    let new = world.next_master(old);
    let id = world.sentinels[0].text(&["SENTINEL", "MYID"]).unwrap();
    world.sentinels[0].restart();
    let duke = &world.sentinels[0];
    wait_for("the restarted Duke to answer", || {
        duke.text(&["SENTINEL", "MYID"]).is_ok()
    });
    assert_eq!(duke.text(&["SENTINEL", "MYID"]).unwrap(), id);
    assert_eq!(duke.master_port(), Some(new), "before it heard of anybody");
    let others = duke.master_field("num-other-sentinels");
    assert_eq!(others.as_deref(), Some("2"), "they stand in its file");
}

#[test]
fn who_can_write_its_file_in_place_only_replaces_a_master_all_the_same() {
    let mut world = World::new("in-place", &[Duke, Duke, Duke]);
    let old = world.settled();
    for duke in &mut world.sentinels {
        // No second file can be made beside it, as beside one that is mounted alone.
        let second = duke.conf().with_extension("conf.tmp").join("x");
        wait_for("a moment at which the Duke does not write", || {
            std::fs::create_dir_all(&second).is_ok()
        });
        let owner_only = std::fs::Permissions::from_mode(0o600);
        std::fs::set_permissions(duke.conf(), owner_only).unwrap();
    }
    world.server(old).process.kill();
    let new = world.next_master(old);
    for duke in &mut world.sentinels {
        let quorum = duke.text(&["SENTINEL", "CKQUORUM", "lake"]).unwrap();
        assert!(quorum.starts_with("OK 3"), "{quorum}");
        duke.restart();
        wait_for("the restarted Duke to answer", || {
            duke.master_port() == Some(new)
        });
        let mode = std::fs::metadata(duke.conf()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }
}

#[test]
fn a_script_under_way_is_not_left_behind() {
    let mut world = World::new("script", &[Duke]);
    world.settled();
    let (begun, go_on, done) = (
        world.folder.join("begun"),
        world.folder.join("go-on"),
        world.folder.join("done"),
    );
    let script = world.folder.join("script.sh");
    let text = format!(
        "#!/bin/sh\ntouch {}\nuntil [ -e {} ]; do sleep 0.01; done\ntouch {}\n",
        begun.display(),
        go_on.display(),
        done.display()
    );
    std::fs::write(&script, text).unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    let line = format!("sentinel notification-script lake {}\n", script.display());
    let duke = &mut world.sentinels[0];
    duke.restart_with(&line);
    wait_for("its settings to be changed", || {
        duke.ask(&["SENTINEL", "SET", "lake", "quorum", "1"])
            .is_ok()
    });
    wait_for("the script to begin", || begun.exists());
    duke.process.signal("TERM");
    std::fs::write(&go_on, "").unwrap();
    duke.process.wait();
    assert!(done.exists(), "it ended before Duke did");
}

#[test]
fn the_name_of_a_host_may_be_bound() {
    let mut world = World::new("bound", &[Duke]);
    world.settled();
    world.sentinels[0].restart_without("bind ", "bind localhost -192.0.2.1\n");
    wait_for("Duke to answer", || {
        world.sentinels[0].ask(&["PING"]).is_ok()
    });
}

#[test]
fn a_name_to_bind_that_leads_nowhere_is_told() {
    // No resolver is asked for a name with an empty label.
    let mut duke = Process::start(
        Command::new(DUKE).arg("conf"),
        &[("conf", b"bind no..where\n")],
    );
    assert_eq!(duke.wait().code(), Some(1));
    let said = duke.log();
    assert!(said.contains("cannot bind 'no..where'"), "{said}");
}

#[test]
fn a_taken_port_ends_the_start_before_anything_is_written() {
    let world = World::new("taken", &[Duke]);
    let first = &world.sentinels[0];
    wait_for("the first to hold its port", || {
        first.ask(&["PING"]).is_ok()
    });
    let port = first.port;
    let text = format!("port {port}\nbind 127.0.0.1\nsentinel monitor lake 127.0.0.1 1 1\n");
    let mut second = Process::start(Command::new(DUKE).arg("conf"), &[("conf", text.as_bytes())]);
    assert_eq!(second.wait().code(), Some(1));
    assert_eq!(second.folder.read("conf"), text);
}
