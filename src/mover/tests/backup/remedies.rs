//! Causes a failure, does what its message says, and expects the mover to succeed.

use pipeline_mover_api::{Cause, Failure, restore::Target};

use crate::bed::{Bed, process::until, server::Server};

#[track_caller]
fn assert_advice(failure: &Failure, cause: Cause, advice: &str) {
    let is_given = failure.to_string().contains(advice);
    assert!(failure.cause == cause && is_given, "{failure:?}");
}

#[test]
fn a_backup_succeeds_once_the_url_is_corrected() {
    let mut bed = Bed::new("");
    let url = bed.config.store.url.clone();
    bed.config.store.url = url.replace("file:", "fiel:");
    let failure = bed.start_backup().finish().unwrap_err();
    assert_advice(&failure, Cause::InvalidConfiguration, "Correct the store's");
    bed.config.store.url = url;
    bed.back_up();
}

#[test]
fn another_backup_succeeds_after_an_interruption() {
    let mut bed = Bed::new("rdbcompression no");
    // The mover would otherwise continue with the master.
    bed.config.master = None;
    // The server sends nothing until its buffer is full.
    bed.replica.run("DEBUG POPULATE 1000 large 1000");
    bed.replica.run("CONFIG SET rdb-key-save-delay 50000");
    let uploading = || {
        let job = bed.start_backup();
        until("the upload has begun", || job.0.log().contains("uploading"));
        job
    };
    let mut job = uploading();
    job.0.signal("TERM");
    let failure = job.finish().unwrap_err();
    assert_advice(&failure, Cause::Interrupted, "Take another backup");

    let mut job = uploading();
    bed.replica.process.signal("TERM");
    let failure = job.finish().unwrap_err();
    assert_advice(&failure, Cause::ServerUnavailable, "data pods are ready");

    let successor = bed.master.add_replica("");
    bed.replicas.select(Some(successor.port));
    let backup = bed.start_backup().finish().unwrap().backup;
    assert_eq!(bed.catalogue().backups, [backup]);
}

#[test]
fn the_archive_continues_once_a_replica_is_ready() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    bed.replica.run("REPLICAOF NO ONE");
    let failure = archiver.wait("it finds no replica", |status| {
        status.failure.filter(|it| it.cause == Cause::NoReplica)
    });
    assert_advice(&failure, Cause::NoReplica, "a replica is ready");
    bed.replica.follow(bed.master.port);
    archiver.catch_up(&bed.master);
    archiver.wait("the failure ends", |it| it.failure.is_none().then_some(()));
}

#[test]
fn the_target_that_a_failure_offers_is_restored() {
    let bed = Bed::new("");
    let backup = bed.back_up();
    let fails = |target| bed.start_restore(target).wait("it fails", |it| it.failure);

    let failure = fails(Target::Backup("yesterday".into()));
    assert_advice(&failure, Cause::BackupNotFound, "Newest backups: ");
    let listed = failure.message.rsplit(' ').next().unwrap();
    let restored = bed.restore(Target::Backup(listed.into()));
    assert_eq!(restored.contents(), bed.master.contents());

    let failure = fails(Target::Time(backup.completed));
    assert_advice(&failure, Cause::TargetNotRecoverable, "the time `latest`");
    bed.assert_restores_latest();
}

#[test]
fn a_server_with_the_databases_of_the_source_loads_the_backup() {
    let bed = Bed::new("databases 32");
    bed.master.run("SELECT 20; SET far 1");
    bed.back_up();
    let restorer = bed.start_restore(Target::LatestBackup);
    // Such a server exits, and its container is restarted.
    let failure = restorer.wait("the load fails", |status| {
        if status.failure.is_none() {
            let server = Server::start("");
            server.follow(restorer.port());
            until("the server exits", || server.connect().is_err());
        }
        status.failure
    });
    assert_advice(&failure, Cause::LoadFailed, "`databases`");

    let server = Server::start("databases 32");
    server.follow(restorer.port());
    let is_loaded = |end| server.has(&end);
    until("it has loaded", || {
        restorer.status().end.is_some_and(is_loaded)
    });
}
