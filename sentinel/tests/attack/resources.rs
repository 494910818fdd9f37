//! Files and time that clients take: none of what Duke needs for its duty, and none after its end.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;

use duke_testkit::address::free_port;
use duke_testkit::wire::{self, Wire};

use crate::unharmed;
use crate::victim::{Victim, take_all, wait_for};

#[test]
fn the_limit_of_files_is_raised_to_what_maxclients_needs() {
    let duke = Victim::duke_with_files("raised", "maxclients 300\n", "100:4096");
    // The first question's place may still be taken.
    assert!(take_all(&duke).len() >= 299);
    assert_eq!(duke.files_max(), 4096, "and beyond: others need files, too");
    unharmed_again(&duke);
}

#[test]
fn where_files_are_few_clients_leave_some_for_links() {
    let port = free_port();
    let lines = format!(
        "sentinel monitor lake 127.0.0.1 {port} 1\nsentinel down-after-milliseconds lake 1000\n"
    );
    let duke = Victim::duke_with_files("few", &lines, "200:200");
    let mut asker = duke.wire();
    asker.ask(&["PING"]).unwrap();
    let held = take_all(&duke);
    assert!((100..200).contains(&held.len()), "{} served", held.len());
    // All places are taken; only now there is a server to be found.
    let _server = Victim::server("few-server", port, "");
    wait_for("the server to be found", || {
        field(&mut asker, "flags") == "master"
    });
    drop(held);
    unharmed_again(&duke);
}

#[test]
fn a_duke_without_files_finds_nobody_down() {
    let port = free_port();
    let server = Victim::server("shortage-server", port, "");
    let lines = format!(
        "sentinel monitor lake 127.0.0.1 {port} 1\nsentinel down-after-milliseconds lake 1000\n"
    );
    let duke = Victim::duke("shortage", &lines);
    let mut asker = duke.wire();
    wait_for("the server to be found", || {
        field(&mut asker, "flags") == "master"
    });
    // As if somebody else had used up all files of the host.
    duke.limit_files("5:4096");
    let cut = ["CLIENT", "KILL", "TYPE", "normal"];
    server.wire().ask(&cut).unwrap();
    wait_for("it to be unheard for twice down-after", || {
        let unheard = field(&mut asker, "last-ok-ping-reply");
        unheard.parse::<u64>().unwrap() > 2_000
    });
    assert!(duke.log().contains("out of file descriptors"));
    duke.limit_files("1024:4096");
    wait_for("the server to be found again", || {
        field(&mut asker, "flags") == "master"
    });
    assert!(!duke.log().contains("+sdown"), "{}", duke.log());
    unharmed(&duke);
}

/// What Duke says of the master by this name.
fn field(asker: &mut Wire, name: &str) -> String {
    let reply = asker.ask(&["SENTINEL", "MASTER", "lake"]).unwrap();
    wire::field(&reply, name).unwrap()
}

fn unharmed_again(duke: &Victim) {
    wait_for("places to be free again", || duke.answers());
    unharmed(duke);
}

#[test]
fn clients_are_let_go_before_the_last_script_ends() {
    let port = free_port();
    let mut duke = Victim::duke(
        "end",
        &format!("sentinel monitor lake 127.0.0.1 {port} 1\nsentinel deny-scripts-reconfig no\n"),
    );
    let (begun, go_on) = (
        duke.process.folder.join("begun"),
        duke.process.folder.join("go-on"),
    );
    let script = duke.process.folder.join("script.sh");
    let lines = format!(
        "#!/bin/sh\ntouch {}\nfor _ in $(seq 6000); do [ -e {} ] && exit; sleep 0.01; done\n",
        begun.display(),
        go_on.display()
    );
    fs::write(&script, lines).unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    let mut wire = duke.wire();
    let script = script.to_str().unwrap();
    wire.ask(&["SENTINEL", "SET", "lake", "notification-script", script])
        .unwrap();
    wait_for("the script to run", || {
        wire.ask(&["SENTINEL", "SET", "lake", "quorum", "1"])
            .unwrap();
        begun.exists()
    });
    let mut idle = duke.wire();
    idle.ask(&["PING"]).unwrap();
    duke.process.signal("TERM");
    assert!(idle.closed().unwrap());
    wait_for("new clients to be refused", || {
        TcpStream::connect(duke.address()).is_err()
    });
    fs::write(&go_on, "").unwrap();
    duke.0.process.wait();
    let log = duke.log();
    assert!(!log.contains("left scripts running"), "{log}");
}
