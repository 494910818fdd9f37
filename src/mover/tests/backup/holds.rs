//! Retention after a loss of data. With `keepDays` at 0, every backup but the newest has expired.

use std::fs;

use pipeline_mover_api::catalogue::Hold;
use pipeline_mover_api::{fork, restore::Target};

use crate::bed::mover::Job;
use crate::bed::{Bed, process::until, server::Server};
use crate::released::copy_store;

fn without_retention() -> Bed {
    let mut bed = Bed::new("");
    bed.config.keep_days = 0;
    bed
}

/// Takes a backup, and returns the holds that it reports.
fn back_up(bed: &Bed, release: &[&str]) -> Vec<Hold> {
    let mut config = bed.config.clone();
    config.release = release.iter().map(|it| (*it).to_owned()).collect();
    bed.replica.catch_up(&bed.master);
    let completed = Job::start(&config, "").finish();
    completed.unwrap().held.unwrap()
}

fn ids(holds: &[Hold]) -> Vec<&str> {
    holds.iter().map(|it| it.id.as_str()).collect()
}

#[test]
fn a_group_that_returns_empty_keeps_its_last_good_backup_until_the_release() {
    for new_keys in [0, 3, 5000] {
        let mut bed = without_retention();
        let (good, contents) = (bed.back_up().id, bed.master.contents());
        bed.fail_over(Server::start(""));
        bed.master.run(&format!("DEBUG POPULATE {new_keys} new"));
        bed.replica = bed.master.add_replica("");
        bed.replicas.select(Some(bed.replica.port));
        for _ in 0..3 {
            bed.back_up();
        }
        let catalogue = bed.catalogue();
        assert_eq!(ids(&catalogue.held), [&good]);
        assert_eq!(
            (catalogue.backups.len(), catalogue.held[0].lost_keys),
            (2, 1000)
        );
        let restored = bed.restore(Target::Backup(good.clone()));
        assert_eq!(restored.contents(), contents);
        assert_eq!(back_up(&bed, &[&good]), []);
        assert_eq!(bed.catalogue().backups.len(), 1);
    }
}

#[test]
fn a_flush_can_be_undone_after_the_retention_period() {
    let bed = without_retention();
    let archiver = bed.archive();
    bed.master.write_every_type(1);
    let contents = bed.master.contents();
    // The same keys return, so only the archive shows the loss.
    let keys: Vec<_> = (0..1000).map(|it| format!("key:{it} new")).collect();
    bed.master
        .run(&format!("FLUSHALL; MSET {}", keys.join(" ")));
    archiver.catch_up(&bed.master);
    for _ in 0..3 {
        assert_eq!(back_up(&bed, &[]).len(), 1);
        archiver.catch_up(&bed.master);
    }
    assert_eq!(bed.restore(Target::BeforeLastFlush).contents(), contents);
    bed.assert_restores_latest();
}

#[test]
fn keys_that_expire_are_no_loss() {
    let bed = without_retention();
    // Without active expiry, these keys are still in the first snapshot.
    bed.master
        .run("DEBUG SET-ACTIVE-EXPIRE 0; FLUSHALL; SET a 1 PX 20; SET b 1 PX 20");
    assert_eq!(bed.back_up().keys, 2);
    until("the keys have expired", || {
        bed.master.query::<u8>("EXISTS a b").unwrap() == 0
    });
    bed.master.run("SET c 1 EX 100000");
    assert_eq!(back_up(&bed, &[]), []);
    // A few keys with a TTL are taken for locks, and many for data.
    let keys: Vec<_> = (0..1000).map(|it| format!("session:{it}")).collect();
    let writes: Vec<_> = keys
        .iter()
        .map(|it| format!("SET {it} 1 EX 100000"))
        .collect();
    bed.master.run(&format!("DEL c; {}", writes.join("; ")));
    assert_eq!(back_up(&bed, &[]), []);
    bed.master.run(&format!("DEL {}", keys.join(" ")));
    assert_eq!(back_up(&bed, &[]).len(), 1);
}

#[test]
fn a_backup_without_a_usable_sample_is_compared_by_its_count() {
    let bed = without_retention();
    let good = bed.back_up().id;
    fs::write(bed.object(&format!("base/{good}/sample.json")), "junk").unwrap();
    bed.master.run("FLUSHALL; SET new 1");
    assert_eq!(ids(&back_up(&bed, &[])), [&good]);
}

#[test]
fn a_damaged_hold_stops_pruning_but_not_backups() {
    let bed = without_retention();
    let good = bed.back_up().id;
    bed.master.run("FLUSHALL");
    bed.back_up();
    fs::write(bed.object(&format!("holds/{good}.json")), "junk").unwrap();
    let completed = bed.start_backup().finish().unwrap();
    assert!(completed.prune_failure.unwrap().message.contains("holds/"));
    assert_eq!(completed.held, None);
    assert_eq!(bed.catalogue().backups.len(), 3);
}

#[test]
fn a_fork_holds_and_releases_its_own_backups() {
    let mut bed = without_retention();
    bed.back_up();
    let record = r#"{"version": 1, "namespace": "default", "name": "shop", "uid": "2", "predecessors": ["1"]}"#;
    fs::write(bed.object("owner.json"), record).unwrap();
    let prefix = bed.catalogue();
    let good = bed.start_backup().finish().unwrap().backup.id;
    bed.master.run("FLUSHALL");
    for _ in 0..2 {
        assert_eq!(ids(&back_up(&bed, &[])), [&good]);
    }
    assert_eq!(back_up(&bed, &[&good]), []);
    assert_eq!(bed.catalogue(), prefix);
    bed.config.store.url = format!("{}/{}", bed.config.store.url, fork::folder("1"));
    assert_eq!(bed.catalogue().backups.len(), 1);
}

/// The mover of 466ab30d wrote `held` with Redis 7.0: a backup of 40 keys `lost:N`, and then one of 40 keys `kept:N`.
/// Never regenerate a release's fixture.
#[test]
fn a_released_hold_is_kept_and_a_released_sample_is_compared() {
    const HELD: &str = "20270109-030320-0ce6";
    const LAST: &str = "20270109-030325-409f";
    let fixture = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/release-466ab30d/held"
    );
    // The count of keys never falls, so only the sample can show a loss.
    for (prefix, expected) in [("kept", &[HELD][..]), ("other", &[HELD, LAST])] {
        let bed = without_retention();
        copy_store(fixture, &bed.config.store);
        assert_eq!(ids(&bed.catalogue().held), [HELD]);
        let keys: Vec<_> = (1..=40).map(|it| format!("{prefix}:{it} 1")).collect();
        bed.master.run(&format!("MSET {}", keys.join(" ")));
        let held = back_up(&bed, &[]);
        assert_eq!(ids(&held), expected);
        assert!(held.iter().all(|it| it.lost_keys == 40), "{held:?}");
        let restored = bed.restore(Target::Backup(HELD.to_owned()));
        assert_eq!(restored.query::<u8>("GET lost:40").unwrap(), 40);
        assert_eq!(back_up(&bed, expected), []);
    }
}
