//! The archive through failovers, outages and gaps.

use std::{mem, thread, time::Duration};

use jiff::{SignedDuration, Timestamp};
use pipeline_mover_api::{Cause, restore::Target};

use crate::bed::process::until;
use crate::bed::{Bed, server::Server};

#[test]
fn the_state_before_a_flush_is_restored_across_two_failovers() {
    let mut bed = Bed::new("");
    let mut spares = vec![bed.master.add_replica(""), bed.master.add_replica("")];
    bed.master.write_every_type(1);
    let archiver = bed.archive();
    bed.master.run("SELECT 3; SET selected-by-the-snapshot 1");
    for round in [2, 3] {
        // The archiver's own replica is promoted.
        let other = spares.pop().unwrap();
        other.follow(bed.master.port);
        bed.master.write_every_type(round);
        other.catch_up(&bed.master);
        bed.replicas.select(Some(other.port));
        // Stops pings, so that the other replica is not ahead and keeps its backlog.
        bed.master.run("CONFIG SET repl-ping-replica-period 3600");
        bed.replica.catch_up(&bed.master);
        let successor = mem::replace(&mut bed.replica, other);
        bed.fail_over(successor);
        bed.master.under_load(|| archiver.catch_up(&bed.master));
    }
    let expected = bed.master.contents();
    bed.master.run("FLUSHALL; SET after 1");
    archiver.catch_up(&bed.master);

    let status = archiver.status();
    archiver.stop();
    let catalogue = bed.catalogue();
    assert_eq!(
        (
            catalogue.backups.len(),
            catalogue.ranges.len(),
            catalogue.flushes.len()
        ),
        (1, 1, 1)
    );
    assert_eq!(
        (status.ranges.len(), &status.flushes),
        (1, &catalogue.flushes)
    );
    for target in [
        Target::BeforeLastFlush,
        Target::Before(status.flushes[0].position.clone()),
    ] {
        assert_eq!(bed.restore(target).contents(), expected);
    }
    bed.assert_restores_latest();
}

#[test]
fn a_time_selects_exactly_the_writes_before_it() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    let states = [1, 2, 3].map(|round| {
        bed.master.write_every_type(round);
        archiver.catch_up(&bed.master);
        let state = (Timestamp::now(), bed.master.contents());
        bed.back_up();
        state
    });
    bed.master.run("FLUSHALL");
    archiver.catch_up(&bed.master);
    for (time, expected) in states {
        assert_eq!(bed.restore(Target::Time(time)).contents(), expected);
    }
    for hours in [-1, 1] {
        let target = Target::Time(Timestamp::now() + SignedDuration::from_hours(hours));
        bed.assert_restore_fails(target, Cause::TargetNotRecoverable, "Recoverable ranges: 2");
    }
}

#[test]
fn deadlines_that_have_passed_do_not_change_the_replay() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    bed.master
        .run("MULTI; SET count 5 PX 300; INCR count; PERSIST count; EXEC");
    if bed.master.has_field_expiry() {
        bed.master.run("MULTI; HSET hash a 5; HPEXPIRE hash 300 FIELDS 1 a; HINCRBY hash a 1; HPERSIST hash FIELDS 1 a; EXEC");
    }
    archiver.catch_up(&bed.master);
    thread::sleep(Duration::from_millis(300));
    bed.assert_restores_latest();
}

#[test]
fn without_the_masters_service_the_archiver_only_follows_replicas() {
    let bed = Bed::new("");
    let archiver = bed.start_archiver(100);
    archiver.catch_up(&bed.master);
    let listed = bed.replica.info("slave0");
    assert!(
        listed.contains("port=0,") && listed.contains("offset=0,"),
        "{listed}"
    );

    bed.replica.run("REPLICAOF NO ONE");
    archiver.wait("it leaves", |status| {
        status
            .failure
            .filter(|failure| failure.cause == Cause::NoReplica)
    });
    assert_eq!(bed.replica.query("SET a 1; WAIT 1 200"), Ok(0));
    assert_eq!(
        ["connected_slaves", "sync_full"].map(|key| bed.replica.info(key)),
        ["0", "0"]
    );
}

#[test]
fn writes_that_a_failover_lost_are_left_out() {
    let mut bed = Bed::new("repl-ping-replica-period 3600");
    let archiver = bed.archive();
    let successor = bed.master.add_replica("");
    let its_replica = successor.add_replica("");
    bed.master.run("SET kept 1");
    its_replica.catch_up(&bed.master);
    successor.run("REPLICAOF NO ONE");
    bed.master.run("SET lost 1");
    archiver.catch_up(&bed.master);
    let (time, before_failover) = (Timestamp::now(), bed.master.contents());

    its_replica.catch_up(&successor);
    bed.replicas.select(Some(its_replica.port));
    (bed.master, bed.replica) = (successor, its_replica);
    bed.master.write_every_type(1);
    archiver.catch_up(&bed.master);
    assert_eq!(archiver.status().needs_backup_since, None);
    bed.assert_restores_latest();
    assert_eq!(bed.restore(Target::Time(time)).contents(), before_failover);
}

#[test]
fn a_backlog_overrun_and_an_unrelated_history_each_leave_a_recorded_gap() {
    let mut bed = Bed::new("repl-backlog-size 16kb");
    let archiver = bed.archive();
    archiver.catch_up(&bed.master);
    archiver.stop();
    let in_gap = Timestamp::now();
    for _ in 0..20 {
        bed.master.run(&format!("SET large {}", "x".repeat(50_000)));
    }
    bed.replica.catch_up(&bed.master);
    let archiver = bed.start_archiver(100);
    archiver.catch_up(&bed.master);
    bed.assert_restore_fails(
        Target::LatestTime,
        Cause::TargetNotRecoverable,
        "The end of the archive",
    );
    bed.back_up_for(&archiver);
    archiver.catch_up(&bed.master);

    bed.fail_over(Server::start(""));
    bed.back_up_for(&archiver);
    bed.master.write_every_type(1);
    archiver.catch_up(&bed.master);
    assert_eq!(
        (archiver.status().ranges.len(), bed.catalogue().ranges.len()),
        (3, 3)
    );
    bed.assert_restore_fails(
        Target::Time(in_gap),
        Cause::TargetNotRecoverable,
        "not recoverable",
    );
    bed.assert_restores_latest();
}

#[test]
fn an_absent_store_and_a_huge_write_cost_neither_memory_nor_data() {
    let bed = Bed::new("repl-backlog-size 200mb; client-output-buffer-limit replica 0 0 0");
    let archiver = bed.archive();
    bed.set_store_available(false);
    let noise: Vec<u8> = (0..1 << 20).map(|_| rand::random()).collect();
    redis::cmd("SET")
        .arg("huge")
        .arg(noise.repeat(110))
        .exec(&mut bed.master.connect().unwrap())
        .unwrap();
    until("the archiver disconnects", || {
        bed.replica.info("connected_slaves") == "0"
    });
    bed.master.write_every_type(1);
    let status = archiver.wait("it reports the outage", |status| {
        (status.lag_millis > 0 && !status.streaming).then_some(status)
    });
    assert_eq!(status.failure.unwrap().cause, Cause::StoreUnavailable);

    bed.set_store_available(true);
    archiver.catch_up(&bed.master);
    let (restorer, server) = (bed.start_restore(Target::LatestTime), Server::start(""));
    restorer.fill(&server);
    assert_eq!(server.contents(), bed.master.contents());
    for process in [&archiver.process, &restorer.process] {
        assert!(
            process.peak_mib().unwrap() < 100,
            "{:?}",
            process.peak_mib()
        );
    }
}

#[test]
fn two_archivers_and_their_deaths_leave_one_unbroken_archive() {
    let bed = Bed::new("");
    let archivers = [bed.archive(), bed.start_archiver(30)];
    bed.master.under_load(|| {
        let conflicts = || {
            archivers
                .iter()
                .map(|archiver| archiver.process.log().matches("another archiver").count())
                .sum::<usize>()
        };
        until("they have collided three times", || conflicts() >= 3);
        drop(archivers);
    });
    bed.master.write_every_type(1);
    bed.start_archiver(100).catch_up(&bed.master);
    assert_eq!(bed.catalogue().ranges.len(), 1);
    bed.assert_restores_latest();
}

#[test]
fn the_latest_time_is_the_end_of_the_archive_or_a_newer_backup() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    let state = |target| bed.restore(target).query::<String>("GET state").unwrap();
    bed.master.run("SET state in-backup");
    bed.back_up();
    bed.master.run("SET state in-archive");
    archiver.catch_up(&bed.master);
    archiver.stop();
    assert_eq!(state(Target::LatestTime), "in-archive");
    assert_eq!(state(Target::LatestBackup), "in-backup");
    bed.master.run("SET state after-archive");
    bed.back_up();
    assert_eq!(state(Target::LatestTime), "after-archive");
}

#[test]
fn pruning_under_a_running_archiver_keeps_what_follows_the_backup() {
    let mut bed = Bed::new("");
    let archiver = bed.archive();
    bed.master.write_every_type(1);
    archiver.catch_up(&bed.master);
    let first = bed.segments().remove(0);
    bed.config.keep_days = 0;
    let backup = bed.master.under_load(|| bed.back_up());
    assert!(!first.exists());
    bed.master.write_every_type(2);
    archiver.catch_up(&bed.master);
    assert_eq!(bed.catalogue().backups, [backup]);
    bed.assert_restores_latest();
}
