//! Backups, archives and restores of shards in Cluster mode, and the import of unsharded data.

mod cluster;
mod released;
mod undo;

use jiff::Timestamp;
use pipeline_mover_api::restore::Target;
use pipeline_mover_api::{Cause, catalogue::Report};

use self::cluster::{
    Cluster, MAP, NEW_MAP, Restorer, digest, fill, owner, slot_map, start_restore,
};
use crate::bed::mover::{self, Archiver};
use crate::bed::process::until;
use crate::bed::{Bed, assert_failure};

const ALL: &str = "0-16383";

fn write(cluster: &Cluster, round: u32) {
    for tag in ["a", "b", "c"] {
        let command = format!("MSET {{{tag}}}{round} x {{{tag}}}last {round}");
        until("a shard accepts the keys", || {
            cluster
                .masters
                .iter()
                .any(|it| it.query::<()>(&command).is_ok())
        });
    }
}

/// Waits until both archives extend beyond the writes so far, and returns a time after those.
fn settle(cluster: &Cluster, archivers: &[Archiver; 2]) -> Timestamp {
    let unchanged = ["SET {c}same 1", "SET {a}same 1"];
    let store_writes = || {
        for ((master, archiver), command) in cluster.masters.iter().zip(archivers).zip(unchanged) {
            master.run(command);
            let wanted = master.position().unwrap().offset;
            // Pings alone are stored only once a minute.
            master.run(command);
            archiver.wait("the write is stored", |status| {
                status.stored.filter(|it| it.offset >= wanted)
            });
        }
    };
    store_writes();
    let time = Timestamp::now();
    store_writes();
    time
}

fn archive(cluster: &Cluster) -> [Archiver; 2] {
    write(cluster, 0);
    let archivers = [0, 1].map(|index| cluster.start_archiver(index));
    for (index, archiver) in (0..).zip(&archivers) {
        cluster.back_up_for(index, archiver, 1);
    }
    archivers
}

#[track_caller]
fn assert_refused(restorer: &Restorer, cause: Cause, text: &str) {
    assert_failure(&slot_map(restorer).unwrap_err(), cause, text);
}

#[test]
fn all_shards_return_to_one_time_or_to_before_their_flushes() {
    let cluster = Cluster::new();
    let archivers = archive(&cluster);
    write(&cluster, 1);
    let (time, early) = (settle(&cluster, &archivers), cluster.digests());
    write(&cluster, 2);
    settle(&cluster, &archivers);
    let late = cluster.digests();
    for master in &cluster.masters {
        master.run("FLUSHALL");
    }
    settle(&cluster, &archivers);
    assert_eq!(cluster.restore(&Target::Time(time), MAP), early);
    assert_eq!(cluster.restore(&Target::BeforeLastFlush, MAP), late);

    let other_map = cluster.start_restore(&Target::LatestTime, 1, Some(NEW_MAP[1]));
    assert_refused(&other_map, Cause::TargetNotRecoverable, "another slot map");
    for (store, text) in [
        (cluster.store.clone(), "backups of a ShardedPipeline"),
        (cluster.folder(1), "only one shard"),
    ] {
        let unsharded = start_restore(&store, &cluster.group, &Target::LatestTime, None, None);
        assert_refused(&unsharded, Cause::InvalidConfiguration, text);
    }
    let as_whole = start_restore(
        &cluster.folder(0),
        &cluster.group,
        &Target::LatestBackup,
        Some((0, None)),
        None,
    );
    assert_refused(&as_whole, Cause::InvalidConfiguration, "the prefix above");
}

#[test]
fn a_migration_is_a_gap_until_both_shards_have_a_backup() {
    let cluster = Cluster::new();
    let archivers = archive(&cluster);
    write(&cluster, 1);
    let (before, old) = (settle(&cluster, &archivers), cluster.digests());
    cluster.migrate();
    until("the slot has moved", || cluster.has_migrated());
    write(&cluster, 2);
    let during = Timestamp::now();
    cluster.back_up_for(0, &archivers[0], 2);
    for target in [Target::Time(during), Target::LatestTime] {
        assert_refused(
            &cluster.start_restore(&target, 0, None),
            Cause::TargetNotRecoverable,
            "resharding",
        );
    }
    assert_eq!(
        slot_map(&cluster.start_restore(&Target::LatestBackup, 0, None)).unwrap(),
        MAP
    );

    cluster.back_up_for(1, &archivers[1], 2);
    write(&cluster, 3);
    settle(&cluster, &archivers);
    assert_eq!(cluster.restore(&Target::Time(before), MAP), old);
    assert_eq!(
        cluster.restore(&Target::LatestTime, NEW_MAP),
        cluster.digests()
    );
    let Report::Listed(catalogue) = mover::list(&cluster.store) else {
        panic!("the store is unreadable");
    };
    assert_eq!((catalogue.backups.len(), catalogue.ranges.len()), (2, 2));
}

#[test]
fn backups_that_start_during_a_migration_wait_for_its_end() {
    let cluster = Cluster::new();
    for round in 0..50 {
        write(&cluster, round);
    }
    cluster.masters[0].run("CONFIG SET rdb-key-save-delay 30000");
    if cluster.migrate() {
        // A source reports its export later than the target its import. Until then it can be backed up with its former slots.
        let takes_part = |(index, field): (usize, &str)| {
            let master = &cluster.masters[index];
            let info: String = master.query("CLUSTER INFO").unwrap();
            info.contains("active_tasks:1") || !["", "0"].contains(&master.info(field).as_str())
        };
        let sides = [
            (0, "mem_cluster_slot_export"),
            (1, "mem_cluster_slot_import"),
        ];
        until("both masters report the migration", || {
            sides.into_iter().all(takes_part) || cluster.has_migrated()
        });
    }
    for mut job in [0, 1].map(|index| cluster.start_backup(index)) {
        job.finish().unwrap();
    }
    // Without an archive, the latest time is that of the backups.
    for target in [Target::LatestBackup, Target::LatestTime] {
        assert_eq!(cluster.restore(&target, NEW_MAP), cluster.digests());
    }
}

#[test]
fn the_loss_of_one_shard_holds_a_backup_of_each_but_a_migration_holds_none() {
    let cluster = Cluster::new();
    write(&cluster, 1);
    cluster.masters[0].run("MSET {b}x 1 {b}y 1");
    let expire = |index| cluster.expire_backups(index, &[]);
    assert!(expire(0).is_empty() && expire(1).is_empty());
    cluster.migrate();
    until("the slot has moved", || cluster.has_migrated());
    assert!(expire(0).is_empty() && expire(1).is_empty());

    let digests = cluster.digests();
    cluster.masters[1].run("FLUSHALL");
    let held = [1, 0].map(expire);
    assert_eq!([1, 0].map(expire), held);
    assert_eq!(held.each_ref().map(Vec::len), [1, 1]);
    for id in held.concat() {
        assert_eq!(cluster.restore(&Target::Backup(id), NEW_MAP), digests);
    }
    let Report::Listed(catalogue) = mover::list(&cluster.store) else {
        panic!("the store is unreadable");
    };
    assert_eq!(catalogue.held[0].id, held[0][0]);
    assert!(cluster.expire_backups(1, &held[0]).is_empty() && expire(0).is_empty());
}

#[test]
fn a_recreated_cluster_learns_its_map_and_restores_itself() {
    let cluster = Cluster::new();
    let heir = |index, slots| {
        start_restore(
            &cluster.folder(index),
            &cluster.group,
            &Target::LatestBackup,
            Some((index, slots)),
            Some(owner(index, "1")),
        )
    };
    assert_refused(&heir(0, None), Cause::BackupNotFound, "no backups");
    let archivers = archive(&cluster);
    write(&cluster, 1);
    settle(&cluster, &archivers);
    drop(archivers);
    assert_eq!(slot_map(&heir(0, None)).unwrap(), MAP);
    assert_eq!(
        digest(&fill(&heir(1, Some(MAP[1])), MAP[1])),
        cluster.digests()[1]
    );
    assert_refused(&heir(1, Some("")), Cause::BackupNotFound, "no backups");
    assert_refused(
        &heir(1, Some(NEW_MAP[1])),
        Cause::TargetNotRecoverable,
        "no backup since",
    );
}

#[test]
fn unsharded_data_goes_into_one_shard_unless_it_has_other_databases() {
    let bed = Bed::new("");
    let start = |target: &Target, slots| {
        start_restore(
            &bed.config.store,
            &bed.config.group,
            target,
            Some((0, slots)),
            None,
        )
    };
    let archiver = bed.archive();
    bed.master.run("MSET a 1 b 2; RENAME a c");
    archiver.catch_up(&bed.master);
    assert_eq!(slot_map(&start(&Target::LatestTime, None)).unwrap(), [ALL]);
    assert_eq!(
        digest(&fill(&start(&Target::LatestTime, Some(ALL)), ALL)),
        digest(&bed.master)
    );
    assert_refused(
        &start(&Target::LatestTime, Some(MAP[0])),
        Cause::TargetNotRecoverable,
        "another slot map",
    );

    bed.master.write_every_type(1);
    archiver.catch_up(&bed.master);
    assert_refused(
        &start(&Target::LatestTime, Some(ALL)),
        Cause::LoadFailed,
        "several databases",
    );
    // Large values have other encodings.
    let long = "x".repeat(200);
    bed.master.run(&format!(
        "HSET big a {long} b 1; ZADD ranks 1 {long}; SADD members {long}; SADD numbers 1"
    ));
    if bed.master.has_field_expiry() {
        bed.master.run("HEXPIRE big 100000 FIELDS 1 a");
    }
    let file = Target::Rdb(format!("base/{}/dump.rdb", bed.back_up().id));
    assert_refused(
        &start(&file, Some(ALL)),
        Cause::LoadFailed,
        "keys in database 3",
    );

    bed.master.run("SELECT 3; FLUSHDB; SELECT 15; FLUSHDB");
    let file = Target::Rdb(format!("base/{}/dump.rdb", bed.back_up().id));
    assert_eq!(
        digest(&fill(&start(&file, Some(ALL)), ALL)),
        digest(&bed.master)
    );
}
