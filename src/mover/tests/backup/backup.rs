//! Taking, verifying and pruning backups.

use std::fs;
use std::process::Command;

use pipeline_mover_api::{Cause, catalogue::Backup, restore::Target};

use crate::bed::mover::{Job, PROGRAM};
use crate::bed::{Bed, assert_failure, process::until, server::Server};

#[test]
fn a_backup_under_load_restores_every_type_and_loads_in_a_plain_server() {
    let bed = Bed::new("");
    bed.master.write_every_type(1);
    let expected = bed.master.contents();
    let backup = bed.master.under_load(|| bed.back_up());
    assert!(
        backup.checker.is_some() && !backup.from_master,
        "{backup:?}"
    );
    assert_eq!(
        bed.master.info("sync_full"),
        "1",
        "only its replica synced from the master"
    );
    let sum = Command::new("sha256sum")
        .arg(bed.dump(&backup))
        .output()
        .unwrap();
    assert_eq!(&sum.stdout[..64], backup.sha256.as_bytes());

    let plain = Server::start(&format!(
        "dir {}",
        bed.dump(&backup).parent().unwrap().display()
    ));
    for server in [plain, bed.restore(Target::LatestBackup)] {
        let (left, right): (u64, u64) = server.query("MGET left right").unwrap();
        assert_eq!(left, right);
        server.run("DEL left right");
        assert_eq!(server.contents(), expected);
    }
}

#[test]
fn disk_based_sync_without_checksum_or_checker_is_backed_up() {
    let bed = Bed::new("repl-diskless-sync no; rdbchecksum no");
    let completed = Job::start(&bed.config, "PATH=.").finish().unwrap();
    assert_eq!(
        (completed.backup.checker, completed.backup.keys),
        (None, 1000)
    );
    bed.assert_restores_latest();
}

#[test]
fn the_master_is_used_when_no_replica_is_available() {
    let bed = Bed::new("");
    bed.replicas.select(None);
    assert!(bed.back_up().from_master);
    bed.assert_restores_latest();
}

/// Two backups that the next successful one prunes.
fn with_expired_backups() -> (Bed, Vec<Backup>) {
    let mut bed = Bed::new("rdbcompression no");
    bed.replica.run("DEBUG POPULATE 1000 large 1000");
    let backups = vec![bed.back_up(), bed.back_up()];
    bed.config.keep_days = 0;
    (bed, backups)
}

#[test]
fn a_full_store_or_a_failed_check_adds_and_prunes_nothing() {
    let (bed, backups) = with_expired_backups();
    let failing_checker = "for family in redis valkey; do printf '#!/bin/sh\nexit 1' >$family-check-rdb; done; chmod +x *-rdb; PATH=.";
    for (prelude, cause, text) in [
        ("trap '' XFSZ; ulimit -f 100", Cause::StoreFull, "dump.rdb"),
        (failing_checker, Cause::VerificationFailed, "exit status: 1"),
    ] {
        assert_failure(
            &Job::start(&bed.config, prelude).finish().unwrap_err(),
            cause,
            text,
        );
        assert_eq!(bed.catalogue().backups, backups);
        assert_eq!(fs::read_dir(bed.object("base")).unwrap().count(), 2);
    }
    let retried = bed.back_up();
    assert_eq!(bed.catalogue().backups, [retried]);
    assert_eq!(fs::read_dir(bed.object("base")).unwrap().count(), 1);
}

#[test]
fn an_interrupted_job_or_a_transfer_that_keeps_breaking_adds_and_prunes_nothing() {
    let (bed, backups) = with_expired_backups();
    bed.replica.run("CONFIG SET rdb-key-save-delay 50000");
    let uploading = || {
        let job = bed.start_backup();
        until("the upload has begun", || job.0.log().contains("uploading"));
        job
    };
    drop(uploading());
    let mut job = uploading();
    job.0.signal("TERM");
    assert_eq!(job.finish().unwrap_err().cause, Cause::Interrupted);
    let mut job = bed.start_backup();
    for count in 1..=7 {
        until("another upload has begun", || {
            job.0.log().matches("uploading").count() == count
        });
        bed.replica.run("CLIENT KILL TYPE replica");
    }
    assert_eq!(job.finish().unwrap_err().cause, Cause::ServerUnavailable);
    assert_eq!(bed.catalogue().backups, backups);
}

#[test]
fn a_backup_continues_with_the_master_when_its_replica_dies() {
    let bed = Bed::new("rdbcompression no");
    bed.replica.run("DEBUG POPULATE 1000 large 1000");
    bed.replica.run("CONFIG SET rdb-key-save-delay 50000");
    let mut job = bed.start_backup();
    until("the upload has begun", || job.0.log().contains("uploading"));
    bed.replica.process.signal("TERM");
    assert!(job.finish().unwrap().backup.from_master);
    assert_eq!(fs::read_dir(bed.object("base")).unwrap().count(), 1);
    bed.assert_restores_latest();
}

#[test]
fn the_installed_copy_runs_and_explains_a_missing_configuration() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    for _ in 0..2 {
        assert!(
            Command::new(PROGRAM)
                .arg("install")
                .arg(folder.path())
                .status()
                .unwrap()
                .success()
        );
    }
    let output = Command::new(folder.path().join("pipeline-mover"))
        .arg("backup")
        .env_clear()
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("set PIPELINE_MOVER_CONFIG"));
}
