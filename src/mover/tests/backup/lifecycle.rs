//! The archive through planned changes, through the end of its group, and into the group that inherits it.

use pipeline_mover_api::restore::{self, Coverage, Target};
use pipeline_mover_api::{Cause, archive, backup};

use crate::bed::mover::{Archiver, LOOPBACK, Running, archive_config};
use crate::bed::process::until;
use crate::bed::service::{self, Service};
use crate::bed::{Bed, assert_failure, server::Server};

type Heir = Running<restore::Status>;

/// An archiver as the operator configures it.
fn start_archiver(bed: &Bed, interval_millis: u64) -> Archiver {
    let config = archive::Config {
        inherits: true,
        ..archive_config(bed.config.clone(), interval_millis)
    };
    Archiver::start("archive", &config)
}

fn start_heir(bed: &Bed) -> Heir {
    let backup::Config {
        store,
        owner,
        group,
        ..
    } = bed.config.clone();
    let config = restore::Config {
        store,
        target: Target::LatestTime,
        group,
        listen: LOOPBACK,
        heir: Some(owner),
        shard: None,
    };
    Heir::start("restore", &config)
}

/// Restores a new master and its replica from the store.
pub(crate) fn recover(bed: &mut Bed) -> Coverage {
    let heir = start_heir(bed);
    let port = |line: &str| serde_json::from_str::<serde_json::Value>(line).ok()?["port"].as_u64();
    heir.wait("it serves", |status| status.serving.then_some(()));
    let port = heir.process.log().lines().find_map(port).unwrap();
    let server = Server::start("");
    server.follow(port.try_into().unwrap());
    let coverage = heir.wait("the server has all the data", |status| {
        server.has(&status.end?).then_some(status.coverage)
    });
    server.run("REPLICAOF NO ONE");
    bed.replica = server.add_replica("");
    bed.master = server;
    bed.config.master = Some(service::at(bed.master.port));
    coverage
}

fn follows(server: &Server) -> bool {
    let listed = server.query::<String>("INFO replication").unwrap();
    listed.contains(",port=0,")
}

#[test]
fn a_group_of_two_replaces_its_replica_without_a_gap() {
    let mut bed = Bed::new("");
    let archiver = start_archiver(&bed, 100);
    bed.back_up_for(&archiver);
    bed.replica.process.signal("KILL");
    until("it follows the master", || follows(&bed.master));
    assert_eq!(bed.master.query("SET a 1; WAIT 1 200"), Ok(0));
    bed.master.write_every_type(1);

    bed.replica = bed.master.add_replica("");
    bed.replicas.select(Some(bed.replica.port));
    bed.master.under_load(|| {
        until("it returns to the replica", || {
            follows(&bed.replica) && !follows(&bed.master)
        });
    });
    archiver.catch_up(&bed.master);
    assert_eq!(bed.master.info("sync_full"), "2");
    assert_eq!(bed.catalogue().ranges.len(), 1);
    bed.assert_restores_latest();
}

#[test]
fn the_archiver_does_not_satisfy_min_replicas_to_write() {
    let bed = Bed::new("");
    bed.master.run("CONFIG SET min-replicas-to-write 1");
    let archiver = start_archiver(&bed, 100);
    archiver.catch_up(&bed.master);
    let syncs = bed.master.info("sync_partial_ok");
    bed.replica.process.signal("KILL");
    archiver.wait("it finds no server", |status| {
        status
            .failure
            .filter(|it| it.message.contains("Cannot connect"))
    });
    assert_eq!(bed.master.info("sync_partial_ok"), syncs);
}

#[test]
fn a_deleted_group_loses_no_write_and_its_heir_continues_the_archive() {
    let mut bed = Bed::new("");
    for round in 1..=3 {
        let mut archiver = start_archiver(&bed, 1000);
        if round == 1 {
            bed.back_up_for(&archiver);
        }
        archiver.catch_up(&bed.master);
        // As in Kubernetes, the Service disappears first, and the master accepts writes for longer than the replica runs.
        bed.replicas.select(None);
        archiver.process.signal("TERM");
        bed.replica.process.signal("TERM");
        bed.master.under_load(|| bed.replica.process.exit());
        until("it follows the master", || follows(&bed.master));
        bed.master.write_every_type(round);
        let expected = bed.master.contents();
        bed.master.process.signal("TERM");
        assert!(archiver.process.exit().success());
        bed.master.process.exit();
        assert!(!bed.master.process.log().contains("Lagging replica"));

        bed.config.owner.uid = format!("heir-{round}");
        let omitted = recover(&mut bed).omitted;
        assert_eq!(bed.master.contents(), expected);
        assert_eq!(omitted, None);
        bed.replicas.select(Some(bed.replica.port));
        // This write precedes the archiver, and no backup follows it.
        bed.master.run("INCR before-the-archiver");
    }
    let catalogue = bed.catalogue();
    assert_eq!((catalogue.backups.len(), catalogue.ranges.len()), (1, 1));
}

/// Stops the group as the deletion of its Pipeline does, and checks that the next one gets every write.
fn assert_deletion_loses_nothing(bed: &mut Bed, mut archiver: Archiver) {
    until("it follows the master", || follows(&bed.master));
    bed.master.write_every_type(9);
    let expected = bed.master.contents();
    bed.replica.process.signal("TERM");
    bed.replica.process.exit();
    bed.master.process.signal("TERM");
    assert!(archiver.process.exit().success());
    bed.master.process.exit();
    bed.config.owner.uid.push('0');
    assert_eq!(recover(bed).omitted, None);
    assert_eq!(bed.master.contents(), expected);
}

/// A group that was deleted after it had archived every write.
fn deleted_group() -> Bed {
    let mut bed = Bed::new("");
    let mut archiver = start_archiver(&bed, 100);
    bed.back_up_for(&archiver);
    bed.replicas.select(None);
    archiver.process.signal("TERM");
    bed.replica.process.signal("TERM");
    until("it follows the master", || follows(&bed.master));
    bed.master.process.signal("TERM");
    assert!(archiver.process.exit().success());
    bed.config.owner.uid = "heir".into();
    bed
}

/// Starts the archiver before the restore, as the operator does. Returns the master's Service, which has no endpoint yet.
fn start_early_archiver(bed: &mut Bed) -> (Archiver, Service) {
    let master = Service::to(0);
    master.select(None);
    bed.config.master = Some(service::at(master.port));
    (start_archiver(bed, 1000), master)
}

#[test]
fn a_group_that_is_stopped_as_soon_as_it_is_restored_loses_no_write() {
    let mut bed = deleted_group();
    let (archiver, master) = start_early_archiver(&mut bed);
    archiver.wait("it has read the store", |status| status.stored);
    // While it is suspended, the archiver notices neither the restore's seal nor the new servers.
    archiver.process.signal("STOP");
    recover(&mut bed);
    bed.master.write_every_type(1);
    master.select(Some(bed.master.port));
    archiver.process.signal("TERM");
    archiver.process.signal("CONT");
    archiver.catch_up(&bed.master);
    assert_deletion_loses_nothing(&mut bed, archiver);
}

#[test]
fn an_archiver_that_reads_the_store_only_after_its_services_are_gone_loses_no_write() {
    let mut bed = deleted_group();
    recover(&mut bed);
    bed.master.write_every_type(1);
    bed.set_store_available(false);
    let (archiver, master) = start_early_archiver(&mut bed);
    archiver.wait("the store fails", |status| status.failure);
    // The archiver connects to the replica once the master has named it.
    bed.replica.run("ACL LOG RESET; ACL SETUSER replica off");
    master.select(Some(bed.master.port));
    let refused = || bed.replica.query::<Vec<redis::Value>>("ACL LOG").unwrap();
    until("it knows an address", || !refused().is_empty());
    bed.replica.run("ACL SETUSER replica on");
    master.select(None);
    bed.set_store_available(true);
    archiver.process.signal("TERM");
    archiver.catch_up(&bed.master);
    assert_deletion_loses_nothing(&mut bed, archiver);
}

#[test]
fn a_restored_group_that_never_archived_is_not_reported_as_complete() {
    let mut bed = deleted_group();
    for _ in 0..2 {
        assert_eq!(recover(&mut bed).omitted, None);
    }
    bed.master.run("SET unarchived 1");
    bed.config.owner.uid = "next".into();
    let omitted = recover(&mut bed).omitted.unwrap();
    assert!(omitted.contains("may be missing"), "{omitted}");
}

#[test]
fn an_heir_waits_for_a_live_group() {
    let mut bed = Bed::new("");
    let archiver = bed.archive();
    bed.config.owner.uid = "heir".into();
    let failure = start_heir(&bed).wait("it is refused", |status| status.failure);
    assert_failure(&failure, Cause::StoreOwnedByOther, "still writes");
    archiver.catch_up(&bed.master);
    assert_eq!(bed.catalogue().owner.unwrap().uid, "1");
}

#[test]
fn a_recovery_reports_the_writes_that_it_may_lack() {
    let mut bed = Bed::new("");
    bed.back_up();
    assert!(
        recover(&mut bed)
            .omitted
            .unwrap()
            .contains("after the backup")
    );

    bed.replicas.select(Some(bed.replica.port));
    let archiver = bed.archive();
    bed.master.write_every_type(1);
    archiver.catch_up(&bed.master);
    archiver.stop();
    let expected = bed.master.contents();
    assert!(
        recover(&mut bed)
            .omitted
            .unwrap()
            .contains("may be missing")
    );

    bed.fail_over(Server::start(""));
    bed.replicas.select(Some(bed.replica.port));
    let archiver = bed.start_archiver(100);
    archiver.catch_up(&bed.master);
    archiver.stop();
    assert!(
        recover(&mut bed)
            .omitted
            .unwrap()
            .contains("no backup follows a gap")
    );
    assert_eq!(bed.master.contents(), expected);
}
