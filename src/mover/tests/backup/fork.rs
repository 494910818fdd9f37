//! Two groups of one name whose data has diverged: a namesake in another cluster, and a group with outdated volumes.

mod released;

use std::fs;

use pipeline_mover_api::backup::Completed;
use pipeline_mover_api::{archive, fork};

use crate::bed::mover::{Archiver, Job, archive_config};
use crate::bed::{Bed, process::until};
use crate::lifecycle::recover;

/// Another group with the same manifest, and so the same store.
fn namesake(first: &Bed, uid: &str) -> Bed {
    let mut bed = Bed::new("");
    bed.config.store.clone_from(&first.config.store);
    bed.config.owner.uid = uid.into();
    bed
}

fn restored(first: &Bed, uid: &str) -> (Bed, Option<String>) {
    let mut bed = namesake(first, uid);
    let omitted = recover(&mut bed).omitted;
    bed.replicas.select(Some(bed.replica.port));
    (bed, omitted)
}

fn back_up(bed: &Bed, kept_data: Option<&str>) -> Completed {
    let mut config = bed.config.clone();
    (config.inherits, config.kept_data) = (true, kept_data.map(str::to_owned));
    bed.replica.catch_up(&bed.master);
    Job::start(&config, "").finish().unwrap()
}

fn start_archiver(bed: &Bed, kept_data: &str) -> Archiver {
    let config = archive::Config {
        master: None,
        inherits: true,
        kept_data: Some(kept_data.to_owned()),
        ..archive_config(bed.config.clone(), 100)
    };
    Archiver::start("archive", &config)
}

/// Takes a backup that ended long enough ago for a takeover.
fn back_up_earlier(bed: &Bed) -> String {
    let id = bed.back_up().id;
    set_completed(bed, &id, "2020-01-01T00:00:00Z");
    id
}

fn set_completed(bed: &Bed, id: &str, time: &str) {
    let path = bed.object(&format!("base/{id}/manifest.json"));
    let mut manifest: serde_json::Value =
        serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    manifest["completed"] = time.into();
    fs::write(path, manifest.to_string()).unwrap();
}

fn ids(bed: &Bed) -> Vec<String> {
    let backups = bed.catalogue().backups;
    backups.into_iter().map(|it| it.id).collect()
}

/// The remedy that the reports give.
fn adopt_fork(bed: &mut Bed) {
    let folder = fork::folder(&bed.config.owner.uid);
    bed.config.store.url = format!("{}/{folder}", bed.config.store.url);
}

#[test]
fn a_displaced_group_continues_in_a_fork_and_neither_loses_a_backup() {
    let mut first = Bed::new("");
    let mut expected = vec![back_up_earlier(&first), back_up_earlier(&first)];
    let (mut second, _) = restored(&first, "2");
    second.config.keep_days = 0;
    second.master.run("SET cluster second");
    expected.push(back_up(&second, None).backup.id);

    first.master.run("SET cluster first");
    first.replica.catch_up(&first.master);
    let completed = first.start_backup().finish().unwrap();
    let report = fork::displaced("1", &second.config.owner);
    assert_eq!(completed.prune_failure, Some(report));
    assert_eq!(ids(&second), expected);
    second.assert_restores_latest();

    // The displaced group loses its pods, and returns with its own data.
    let contents = first.master.contents();
    recover(&mut first);
    assert_eq!(first.master.contents(), contents);
    first.replicas.select(Some(first.replica.port));
    assert_eq!(second.catalogue().owner.unwrap().uid, "2");

    adopt_fork(&mut first);
    let next = first.back_up().id;
    assert_eq!(ids(&first), [completed.backup.id, next]);
    first.assert_restores_latest();
}

#[test]
fn a_group_that_is_recreated_right_after_a_backup_continues_in_its_prefix() {
    let mut bed = Bed::new("");
    let first = bed.back_up();
    // The takeover is due three seconds from now.
    let completed = jiff::Timestamp::now() - jiff::SignedDuration::from_secs(87);
    set_completed(&bed, &first.id, &completed.to_string());
    bed.config.owner.uid = "2".to_owned();
    let next = back_up(&bed, Some(&first.position.history));
    assert_eq!(next.prune_failure, None);
    assert_eq!(ids(&bed), [first.id, next.backup.id]);
}

#[test]
fn a_recovery_names_the_fork_that_it_leaves_out() {
    let first = Bed::new("");
    back_up_earlier(&first);
    let (_, omitted) = restored(&first, "2");
    assert!(!omitted.unwrap().contains("forks/"));
    first.start_backup().finish().unwrap();
    let (_, omitted) = restored(&first, "3");
    assert!(omitted.unwrap().ends_with("in the folder forks/1"));
}

#[test]
fn a_backup_that_a_takeover_overtakes_stays_out_of_the_prefix() {
    let first = Bed::new("");
    let before = back_up_earlier(&first);
    first.replica.run("CONFIG SET repl-diskless-sync-delay 600");
    let mut job = first.start_backup();
    until("the Job waits for its snapshot", || {
        first.replica.info("connected_slaves") == "1"
    });
    restored(&first, "2");
    first.replica.run("CONFIG SET repl-diskless-sync-delay 0");
    let failure = job.finish().unwrap_err();
    assert!(failure.message.contains("during the backup"), "{failure}");
    assert_eq!(ids(&first), [before]);
}

#[test]
fn outdated_volumes_leave_the_store_unchanged_and_are_archived_in_a_fork() {
    let first = Bed::new("");
    let archiver = first.archive();
    let mut stale = namesake(&first, "2");
    stale.master.follow(first.master.port);
    stale.master.catch_up(&first.master);
    let kept = stale.master.position().unwrap().to_string();
    stale.master.run("REPLICAOF NO ONE");
    stale.replica = stale.master.add_replica("");
    stale.replicas.select(Some(stale.replica.port));
    first.master.write_every_type(1);
    archiver.catch_up(&first.master);
    archiver.stop();
    let before = first.catalogue();

    stale.config.keep_days = 0;
    let archiver = start_archiver(&stale, &kept);
    let report = archiver.wait("it requests a backup", |status| {
        status.needs_backup_since.and(status.failure)
    });
    assert_eq!(report, fork::outdated("2"));
    assert_eq!(back_up(&stale, Some(&kept)).prune_failure, Some(report));
    stale.master.write_every_type(2);
    archiver.catch_up(&stale.master);
    assert_eq!(first.catalogue(), before);
    first.assert_restores_latest();
    adopt_fork(&mut stale);
    stale.assert_restores_latest();
}

#[test]
fn a_takeover_is_undone_if_the_volumes_turn_out_to_be_outdated() {
    let first = Bed::new("");
    let id = back_up_earlier(&first);
    // The restore pod runs before the operator has seen the volumes.
    let (stale, _) = restored(&first, "2");
    let kept = "0".repeat(40);
    for _ in 0..2 {
        let report = back_up(&stale, Some(&kept)).prune_failure;
        assert_eq!(report, Some(fork::outdated("2")));
    }
    assert_eq!(ids(&first), [id]);
    first.back_up();

    // Deleting the owner object accepts the outdated data.
    fs::remove_file(first.object("owner.json")).unwrap();
    assert_eq!(back_up(&stale, Some(&kept)).prune_failure, None);
    assert_eq!(ids(&first).len(), 3);
}

#[test]
fn current_volumes_continue_in_the_prefix() {
    let mut bed = Bed::new("");
    back_up_earlier(&bed);
    bed.master.write_every_type(1);
    let kept = bed.master.position().unwrap().to_string();
    let successor = bed.master.add_replica("");
    bed.fail_over(successor);
    bed.config.owner.uid = "2".into();
    // The second backup must not compare the volumes with the first.
    for _ in 0..2 {
        assert_eq!(back_up(&bed, Some(&kept)).prune_failure, None);
    }
    assert_eq!(ids(&bed).len(), 3);
    bed.assert_restores_latest();
}
