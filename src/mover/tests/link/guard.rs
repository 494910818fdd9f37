//! A source that is away, empty, rolled back or unreadable leaves the standby's data alone.

use pipeline_mover_api::link::Cause;

use crate::fixture::{Link, Server, until};

fn following(standby_directives: &str) -> (Server, Link, Server) {
    let master = Server::filled("");
    let mut link = Link::start(master.as_source());
    let standby = link.standby(standby_directives);
    standby.follows(&master);
    link.store_history();
    (master, link, standby)
}

#[test]
fn an_empty_source_is_refused_across_restarts_until_it_is_accepted() {
    let (mut master, mut link, mut standby) = following("appendonly yes; appendfsync always");
    let data = standby.digest();

    master.0.kill();
    link.reports(Cause::SourceUnreachable, "check spec.standby.source");
    standby.is_turned_away();
    assert!(link.status().last_contact.is_some());

    master.0.restart();
    link.reports(Cause::SourceDiverged, "is empty");
    // A server that restarts from its AOF has data but no replication ID.
    until("the AOF is written", || {
        standby.info("aof_rewrite_in_progress") == "0"
    });
    standby.0.restart();
    link.process.restart();
    master.run("SET other data");
    master.run("CONFIG SET min-replicas-to-write 999");
    link.reports(Cause::SourceDiverged, "unrelated");
    standby.is_turned_away();
    assert_eq!(standby.digest(), data);
    assert_eq!(master.info("sync_full"), "0");
    let status = link.status();
    assert_eq!((status.history, status.fence), (None, None));

    master.run("CONFIG SET min-replicas-to-write 0");
    link.configure(|config| config.history = Some(status.master.unwrap().history));
    standby.follows(&master);
    assert_eq!(link.status().problem, None);
}

#[test]
fn a_source_that_restarts_from_an_old_snapshot_is_refused() {
    let (mut master, mut link, standby) = following("");
    until("no background save runs", || {
        master.info("rdb_bgsave_in_progress") == "0"
    });
    master.run("SAVE");
    standby.follows(&master);
    let data = standby.digest();
    master.0.restart();
    for _ in 0..2 {
        link.reports(Cause::SourceDiverged, "older data");
        standby.is_turned_away();
        link.process.restart();
    }
    assert_eq!(standby.digest(), data);
}

#[test]
fn a_source_that_restarts_with_all_its_data_is_followed() {
    let (mut master, link, standby) = following("");
    master.query::<()>("SHUTDOWN SAVE NOW").unwrap_err();
    master.0.restart();
    standby.follows(&master);
    assert_eq!(link.status().problem, None);
}

#[test]
fn a_newer_source_is_refused_before_it_forks() {
    let master = Server::filled("");
    let mut link = Link::start(master.as_source());
    link.configure(|config| config.target.as_mut().unwrap().version = "6.2.0".to_owned());
    link.reports(Cause::IncompatibleSource, "set spec.pipeline.image");
    let standby = link.standby("");
    standby.is_turned_away();
    assert_eq!(master.info("sync_full"), "0");

    link.configure(|config| {
        config.target.as_mut().unwrap().version = standby.info("redis_version");
    });
    standby.follows(&master);
}
