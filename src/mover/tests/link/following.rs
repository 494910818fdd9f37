//! The standby follows through restarts and failovers.

use pipeline_mover_api::link::{Cause, Check, Lag};

use crate::fixture::{Group, Link, Server, until};

#[test]
fn a_standby_resumes_without_a_full_sync_after_the_link_restarts() {
    for diskless in ["yes", "no"] {
        let master = Server::filled(&format!("repl-diskless-sync {diskless}"));
        let mut link = Link::start(master.as_source());
        let standby = link.standby("");
        standby.follows(&master);
        until("there is no lag", || {
            link.status().lag == Some(Lag::default())
        });
        assert_eq!(link.status().findings, []);
        let seen = master.info("slave0");
        assert!(seen.contains("port=0,state=online,offset=0,"), "{seen}");

        link.store_history();
        link.process.kill();
        master.run("SET during restart");
        link.process.restart();
        standby.follows(&master);
        assert_eq!(standby.full_syncs(), 1);
    }
}

#[test]
fn a_standby_follows_a_failover_unseen_by_sentinel() {
    let mut group = Group::start(2);
    let link = Link::start(group.as_source());
    let standbys = [link.standby("replica-priority 1"), link.standby("")];
    for standby in &standbys {
        standby.follows(&group.servers[0]);
    }
    assert_eq!(group.servers[0].info("connected_slaves"), "2");

    group.fail_over();
    for standby in &standbys {
        standby.follows(&group.servers[0]);
        assert_eq!(standby.info("role"), "slave");
        assert_eq!(standby.full_syncs(), 1);
    }
    assert!(group.sentinel.info("master0").contains("slaves=2,"));
    assert_eq!(
        link.status().history,
        Some(group.servers[0].info("master_replid"))
    );
}

#[test]
fn the_master_is_used_only_while_no_replica_is_in_sync() {
    let group = Group::start(1);
    let (master, replica) = (&group.servers[0], &group.servers[1]);
    let link = Link::start(group.as_source());
    let standby = link.standby("");
    standby.follows(master);

    replica.run("CONFIG SET masteruser unknown masterauth wrong");
    replica.run("CLIENT KILL TYPE master");
    master.run("SET missed 1");
    link.wait("it lags", |status| {
        status
            .lag
            .filter(|lag| lag.bytes > 0 && lag.milliseconds > 0)
    });
    standby.follows(master);
    assert_eq!(link.status().findings[0].check, Check::Topology);

    replica.run("CONFIG SET masteruser default");
    until("the link is back at the replica", || {
        replica.info("connected_slaves") == "1"
    });
    standby.follows(master);
    assert_eq!(link.status().findings, []);
    assert_eq!(standby.full_syncs(), 1);
}

#[test]
fn failing_full_syncs_are_reported_and_retried() {
    let master = Server::filled("repl-diskless-sync no; rdb-key-save-delay 100000");
    let link = Link::start(master.as_source());
    let standby = link.standby("");
    until("the link reports the failures", || {
        let status = link.status();
        if status.syncing > 0 {
            master.run("CLIENT KILL TYPE replica");
        }
        status
            .problem
            .is_some_and(|problem| problem.cause == Cause::SyncFailed)
    });
    master.run("CONFIG SET rdb-key-save-delay 0");
    master.run("CLIENT KILL TYPE replica");
    standby.follows(&master);
    until("the problem is gone", || link.status().problem.is_none());
}

#[test]
fn data_above_maxmemory_is_reported() {
    let master = Server::start("");
    let mut link = Link::start(master.as_source());
    link.configure(|config| config.target.as_mut().unwrap().maxmemory = 4 << 20);
    master.run("DEBUG POPULATE 5000 key 1000");
    let finding = link.wait("a check fails", |mut status| status.findings.pop());
    assert_eq!(finding.check, Check::Memory);
    master.run("FLUSHALL");
    until("the check passes", || link.status().findings.is_empty());
}
