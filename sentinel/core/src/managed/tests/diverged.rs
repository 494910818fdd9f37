//! When a replica that has skipped commands is promoted.

use super::*;

const SOUND: &str = "redis_version:8.2.1 unexpected_error_replies:0";
const DIVERGED: &str = "redis_version:7.2.4 unexpected_error_replies:3";

fn at(port: u16) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, 1], port))
}

/// The server at this port answers PING, and reports these fields.
fn reports(duke: &mut Managed, port: u16, fields: &str) {
    let link = duke.nodes[&at(port)].link.id().unwrap();
    if duke.nodes[&at(port)].link.up().is_none() {
        duke.handle(duke.now, Input::Link(link, LinkInput::Up));
    }
    let node = duke.nodes.get_mut(&at(port)).unwrap();
    node.link.ponged(duke.now, &Frame::simple("PONG"));
    let text = format!("master_replid:h db0:keys=1,expires=0 {fields} ").replace(' ', "\r\n");
    duke.info_answered(at(port), duke.now, &Frame::bulk(text));
}

fn replicas_report(duke: &mut Managed, replicas: &[&str], link: &str) {
    for (port, fields) in (2..).zip(replicas) {
        let usual = format!(
            "run_id:r{port} role:slave master_host:10.0.0.1 master_port:1 master_link_status:{link} slave_repl_offset:900"
        );
        reports(duke, port, &format!("{usual} {fields}"));
    }
}

/// The only Duke of a master at port 1, and of these replicas from port 2 on. The first would win a tie.
fn watching(replicas: &[&str]) -> Managed {
    let mut duke = only_duke().0;
    let nodes: Vec<SocketAddr> = (1..).map(at).take(replicas.len() + 1).collect();
    let all = roster(&[("d", at(26379))], &nodes);
    duke.durable.change(|state| state.roster = all).settle();
    duke.sync_roster();
    duke.tick(duke.now);
    let master = format!("run_id:a role:master master_repl_offset:900 {SOUND}");
    reports(&mut duke, 1, &master);
    replicas_report(&mut duke, replicas, "up");
    duke
}

fn crashed(replicas: &[&str]) -> Managed {
    let mut duke = watching(replicas);
    duke.process_exited("a");
    duke.judge();
    replicas_report(&mut duke, replicas, "down");
    duke
}

fn successor(duke: &Managed) -> Option<u16> {
    duke.group_view(at(1)).successor(None).map(|it| it.port())
}

#[test]
fn a_failover_prefers_a_replica_that_has_applied_every_command() {
    let as_master = "redis_version:8.2.1 unexpected_error_replies:3";
    let valkey = "redis_version:8.2.1 valkey_version:9.1.4 unexpected_error_replies:3";
    for (first, expected) in [(SOUND, 2), (DIVERGED, 3), (valkey, 3), (as_master, 2)] {
        let duke = crashed(&[first, SOUND]);
        assert_eq!(successor(&duke), Some(expected), "{first}");
    }
}

#[test]
fn a_running_master_is_not_moved_to_a_diverged_replica() {
    let duke = watching(&[DIVERGED, SOUND]);
    let obstacle = |port| duke.group_view(at(1)).nodes[&at(port)].obstacle_of_heir();
    let why = "failed to apply commands from the master";
    assert_eq!([obstacle(2), obstacle(3)], [Some(why), None]);
    let alone = watching(&[DIVERGED]);
    assert!(!alone.group_view(at(1)).may_inherit(&at(2)));
}

#[test]
fn the_only_copy_is_promoted_once_the_master_has_had_time_to_return() {
    for replicas in [&[DIVERGED][..], &[DIVERGED, DIVERGED]] {
        let mut duke = crashed(replicas);
        let link = duke.nodes[&at(1)].link.id().unwrap();
        let refused = LinkInput::Down(LinkError::Refused);
        duke.handle(duke.now, Input::Link(link, refused));
        replicas_report(&mut duke, replicas, "down");
        assert_eq!(successor(&duke), None);
        let timeout = duke.master_settings().failover_timeout;
        duke.now = duke.now.after(timeout + Duration::from_secs(1));
        replicas_report(&mut duke, replicas, "down");
        assert_eq!(successor(&duke), Some(2));
    }
}

#[test]
fn a_master_that_returns_with_its_aof_goes_before_a_diverged_replica() {
    let mut duke = crashed(&[DIVERGED]);
    let returned = "run_id:c role:slave master_host:127.0.0.1 master_port:1 master_link_status:down \
        master_link_down_since_seconds:-1 master_replid:other slave_repl_offset:1 aof_enabled:1";
    reports(&mut duke, 1, &format!("{returned} {SOUND}"));
    replicas_report(&mut duke, &[DIVERGED], "down");
    assert_eq!(successor(&duke), Some(1));
}
