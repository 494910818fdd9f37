//! Misconfigured peers that would prevent a failover are repaired or reported.

use std::fs;

use duke_testkit::address::free_port;

use crate::world::{Kind::Duke, Sentinel, World, wait_for};

const ID: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

/// Waits until the reply to `CKQUORUM` contains all of `parts`.
fn quorum_reports(duke: &Sentinel, parts: &[&str]) {
    wait_for(&format!("CKQUORUM to report {parts:?}"), || {
        let reply = duke.text(&["SENTINEL", "CKQUORUM", "lake"]);
        let reply = reply.unwrap_or_else(|error| error.to_string());
        parts.iter().all(|part| reply.contains(part))
    });
}

fn known_sentinel(port: u16, number: u8) -> String {
    format!("sentinel known-sentinel lake 127.0.0.1 {port} {ID}{number}\n")
}

#[test]
fn peers_without_an_address_do_not_prevent_a_failover() {
    let mut world = World::new("addressless", &[Duke, Duke, Duke]);
    let old = world.settled();
    for duke in &mut world.sentinels {
        // Waits until the discovered replicas are in the file.
        duke.ask(&["SENTINEL", "FLUSHCONFIG"]).unwrap();
        duke.restart_with(&[1, 2, 3].map(|number| known_sentinel(0, number)).concat());
    }
    world.server(old).process.kill();
    world.next_master(old);
    for duke in &world.sentinels {
        quorum_reports(duke, &["OK 3"]);
        wait_for("the removal to be logged and saved", || {
            duke.logged("removed a Sentinel") == 3
                && !fs::read_to_string(duke.conf()).unwrap().contains(ID)
        });
    }
}

#[test]
fn a_peer_without_an_address_is_kept_and_named_while_another_is_unreachable() {
    let mut world = World::new("partitioned", &[Duke]);
    world.settled();
    let duke = &mut world.sentinels[0];
    duke.restart_with(&[known_sentinel(0, 1), known_sentinel(free_port(), 2)].concat());
    wait_for("more than three publish periods to pass", || {
        let age = duke.master_field("role-reported-time");
        age.is_some_and(|age| age.parse::<u64>().unwrap() > 8000)
    });
    quorum_reports(duke, &["NOQUORUM 1", &format!("{ID}1"), "SENTINEL RESET"]);
    assert_eq!(duke.logged("without an address"), 1);
}

#[test]
fn a_duplicate_id_is_reported_by_both_clones_and_their_peer() {
    let mut world = World::new("cloned", &[Duke, Duke, Duke]);
    world.settled();
    for duke in &mut world.sentinels[..2] {
        assert_eq!(duke.logged("duplicate"), 0);
        duke.restart_without("sentinel myid", &format!("sentinel myid {ID}1"));
    }
    let [one, other] = [0, 1].map(|index| world.sentinels[index].port);
    let warnings = [(one, other), (other, one)]
        .map(|(a, b)| format!("duplicate Sentinel ID {ID}1 at 127.0.0.1:{a} and 127.0.0.1:{b}"));
    for duke in &world.sentinels {
        wait_for("the warning", || {
            warnings.iter().any(|it| duke.logged(it) > 0)
        });
    }
}

#[test]
fn ckquorum_fails_until_the_peers_may_request_votes() {
    const PERMISSION: &str = "+sentinel|is-master-down-by-addr";
    let mut world = World::new("denied", &[Duke, Duke, Duke]);
    world.settled();
    for duke in &mut world.sentinels {
        duke.restart_with(
            "sentinel sentinel-user peer\nsentinel sentinel-pass secret\n\
             user peer on >secret &* -@all +ping +client|setname +publish",
        );
    }
    let first = &world.sentinels[0];
    quorum_reports(first, &["NOQUORUM 1", PERMISSION]);
    wait_for("one warning per peer", || first.logged(PERMISSION) == 2);
    for duke in &world.sentinels {
        duke.ask(&["ACL", "SETUSER", "peer", PERMISSION]).unwrap();
    }
    quorum_reports(first, &["OK 3"]);
}
