//! Masters that crash, stall or hand over, while the Dukes can elect.

use std::thread;

use duke_testkit::poll::{until, until_ok};
use duke_testkit::sharded::{Cluster, Options, Shard};
use duke_testkit::wire::texts;

use crate::{assert_kept, finish, start, start_with, write};

#[test]
#[ignore = "run `cargo testbed shards`"]
fn most_masters_crash_at_once_and_return_as_replicas() {
    let mut cluster = start("crash", 3, 2);
    let clients = write(&cluster, 1);
    cluster.shards[0].pods[0].signal_server("KILL");
    cluster.shards[1].pods[0].kill();
    for shard in &cluster.shards[..2] {
        shard.next_master(0);
    }
    cluster.shards[1].pods[0].restart();
    assert_kept(&cluster, &finish(clients));
    assert_eq!(cluster.shards[2].master().unwrap(), 0);
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn a_master_that_returns_empty_before_the_failover_erases_nothing() {
    let mut cluster = start("empty", 2, 3);
    let clients = write(&cluster, 1);
    let shard = &mut cluster.shards[0];
    shard.dukes.iter().for_each(|it| it.process.signal("STOP"));
    shard.pods[0].kill();
    shard.pods[0].erase();
    shard.pods[0].restart();
    until_ok("the server is back", || shard.pods[0].myself());
    shard.dukes.iter().for_each(|it| it.process.signal("CONT"));
    shard.next_master(0);
    assert_kept(&cluster, &finish(clients));
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn concurrent_switchovers_and_shutdowns_lose_no_write() {
    let mut cluster = start("switchover", 3, 3);
    let clients = write(&cluster, 0);
    for duke in 0..3 {
        thread::scope(|scope| {
            for shard in &cluster.shards {
                scope.spawn(move || shard.switch_over(duke));
            }
        });
        cluster.settled();
    }
    let stop = |shard: &Shard| {
        let master = until_ok("the shard has a master", || shard.master());
        shard.pods[master].process.signal("TERM");
        master
    };
    let masters: Vec<usize> = cluster.shards.iter().map(stop).collect();
    for (shard, master) in cluster.shards.iter_mut().zip(masters) {
        shard.next_master(master);
        assert!(shard.pods[master].process.wait().success());
        shard.pods[master].restart();
    }
    assert_kept(&cluster, &finish(clients));
    for pod in cluster.pods() {
        assert_eq!(pod.logged("relaying clients"), 0, "clients get MOVED");
        assert_eq!(pod.logged("SyncFailed"), 0);
    }
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn a_frozen_master_is_replaced_and_rejoins() {
    let cluster = start("frozen", 2, 3);
    let clients = write(&cluster, 1);
    let shard = &cluster.shards[0];
    shard.pods[0].process.signal("STOP");
    shard.pods[0].signal_server("STOP");
    shard.next_master(0);
    clients[0].wait_for_writes();
    shard.pods[0].signal_server("CONT");
    shard.pods[0].process.signal("CONT");
    assert_kept(&cluster, &finish(clients));
    assert_ne!(shard.master().unwrap(), 0);
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn another_shard_reuses_the_address_of_a_dead_master() {
    let mut cluster = start("reuse", 2, 2);
    let clients = write(&cluster, 1);
    let signal = |cluster: &Cluster, name| {
        let dukes = cluster.shards[0].dukes.iter();
        dukes.for_each(|it| it.process.signal(name));
    };
    signal(&cluster, "STOP");
    let place = cluster.shards[0].pods[0].place;
    cluster.reschedule(0, 0);
    cluster.add_pod(1, place);
    cluster.shards[1].tell_servers();
    let heir = &cluster.shards[1].pods[2];
    until("the orphaned replica tries its master's address", || {
        heir.info("errorstat_WRONGPASS").is_some()
    });
    signal(&cluster, "CONT");
    cluster.shards[0].next_master(0);
    cluster.shards[0].tell_servers();
    let writes = finish(clients);
    cluster.settled();
    for (shard, writes) in cluster.shards.iter().zip(&writes) {
        for pod in &shard.pods {
            let keys = texts(&pod.ask(&["KEYS", "*"]).unwrap());
            assert_eq!(keys, [writes.key.as_str()], "{}", pod.ip);
        }
    }
    assert_eq!(writes[0].lost(cluster.addresses()), 0);
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn a_crashed_master_rejoins_over_tls() {
    let options = Options {
        tls: true,
        ..Options::new(2, 2)
    };
    let cluster = start_with("tls", options);
    let clients = write(&cluster, 1);
    let shard = &cluster.shards[0];
    shard.pods[0].signal_server("KILL");
    shard.next_master(0);
    assert_kept(&cluster, &finish(clients));
    let port = shard.pods[0].info("master_port");
    assert_eq!(port.as_deref(), Some("6380"));
}
