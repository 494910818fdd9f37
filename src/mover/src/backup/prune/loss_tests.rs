//! Retention over many days, in a store whose group loses data.

use pipeline_mover_api::catalogue::Flush;

use super::*;
use crate::segment::{self, tests::header, tests::mark};
use crate::sequence;
use crate::timeline::tests::backup;

const DAY: u64 = 86_400;

/// Takes a backup on `day`, as a mover without samples does. Its offset is that of segment `1000 * day`.
async fn add(store: &Store, day: u64, keys: u64) -> Backup {
    let mut manifest = Manifest::of(backup(&"a".repeat(40), day * 1000, day * DAY));
    manifest.backup.keys = keys;
    manifest::create(store, &manifest).await.unwrap();
    manifest.backup
}

async fn prune(store: &Store, new: &Backup, requests: &Requests<'_>) -> Retained {
    let known = Manifests::default();
    let retained = run(store, &known, new, 1, requests).await.unwrap();
    assert_eq!(
        retained.backups,
        Manifests::read(store).await.unwrap().backups()
    );
    retained
}

async fn back_up(store: &Store, day: u64, keys: u64) -> Retained {
    prune(store, &add(store, day, keys).await, &Requests::default()).await
}

fn day_of(time: Timestamp) -> u64 {
    time.as_second().cast_unsigned() / DAY
}

/// The days of the remaining backups, and of the held ones.
fn days_of(retained: &Retained) -> [Vec<u64>; 2] {
    [
        retained.backups.iter().map(|it| day_of(it.time)).collect(),
        retained.held.iter().map(|it| day_of(it.time)).collect(),
    ]
}

fn releasing(ids: &[String]) -> Requests<'_> {
    Requests {
        release: ids,
        ..Requests::default()
    }
}

#[tokio::test]
async fn the_last_backup_before_a_loss_stays_until_it_is_released() {
    let store = Store::in_memory();
    add(&store, 1, 900).await;
    let good = [add(&store, 2, 1000).await.id];
    add(&store, 3, 1).await;
    for day in [20, 21, 22] {
        back_up(&store, day, 1000).await;
    }
    let new = add(&store, 23, 1000).await;
    let others = [new.id.clone(), "../unknown".to_owned()];
    let retained = prune(&store, &new, &releasing(&others)).await;
    assert_eq!(days_of(&retained), [vec![2, 22, 23], vec![2]]);
    assert_eq!(retained.held[0].lost_keys, 999);
    for _ in 0..2 {
        let retained = prune(&store, &new, &releasing(&good)).await;
        assert_eq!(days_of(&retained), [vec![22, 23], vec![]]);
        assert_eq!(holds::read(&store).await.unwrap(), []);
    }
    // A backup that was not held when it was named is not released in advance.
    assert_eq!(days_of(&back_up(&store, 24, 0).await)[1], [23]);
}

#[tokio::test]
async fn a_released_backup_stays_for_the_window_and_is_not_held_again() {
    let store = Store::in_memory();
    let good = [add(&store, 1, 1000).await.id];
    let new = add(&store, 2, 0).await;
    prune(&store, &new, &Requests::default()).await;
    for requests in [releasing(&good), Requests::default()] {
        let retained = prune(&store, &new, &requests).await;
        assert_eq!(days_of(&retained), [vec![1, 2], vec![]]);
    }
}

#[tokio::test]
async fn a_hold_outlasts_a_damaged_manifest_and_ends_with_its_backup() {
    let store = Store::in_memory();
    let id = add(&store, 1, 1000).await.id;
    back_up(&store, 2, 0).await;
    let key = format!("base/{id}/manifest.json");
    store
        .replace_json(&key, &serde_json::json!({}))
        .await
        .unwrap();
    assert_eq!(days_of(&back_up(&store, 9, 0).await)[1], [1]);
    assert!(store.size(&key).await.unwrap().is_some());
    manifest::delete(&store, &id).await.unwrap();
    assert_eq!(back_up(&store, 10, 0).await.held, []);
    assert_eq!(holds::read(&store).await.unwrap(), []);
}

#[tokio::test]
async fn a_queue_holds_its_first_last_and_largest_losses() {
    let store = Store::in_memory();
    for day in 1..60 {
        let keys = match day {
            1 => 2,
            21 => 1000,
            _ => day % 2 * 5,
        };
        assert!(back_up(&store, day, keys).await.backups.len() <= 2 + holds::HELD_MAX);
    }
    let [_, held] = days_of(&back_up(&store, 60, 0).await);
    assert_eq!(held, [1, 3, 5, 21, 59]);
    assert_eq!(holds::read(&store).await.unwrap().len(), holds::HELD_MAX);
}

#[tokio::test]
async fn a_shard_holds_a_matching_backup_for_as_long_as_another_shard_does() {
    let (store, other) = (Store::in_memory(), Store::in_memory());
    add(&other, 2, 1000).await;
    let mut of_others = back_up(&other, 3, 0).await.held;
    // The other shard's Job started a little earlier.
    of_others[0].time -= SignedDuration::from_secs(20);
    let requests = Requests {
        of_others,
        ..Requests::default()
    };
    for day in 1..9 {
        add(&store, day, 500).await;
    }
    let new = add(&store, 9, 500).await;
    let retained = prune(&store, &new, &requests).await;
    assert_eq!(days_of(&retained), [vec![2, 8, 9], vec![2]]);
    assert_eq!(days_of(&back_up(&store, 10, 500).await)[0], [9, 10]);
}

/// Stores every hundredth segment of an archive with 1,000 a day, which has a flush in the segments `flushed`.
async fn archive(store: &Store, days: u64, flushed: &[u64]) {
    let at = |number: u64| mark(number * DAY / 1000, number);
    for number in (0..days * 1000).step_by(100) {
        let mut header = header(number, 1);
        (header.marks, header.run.to) = (vec![at(number), at(number + 1)], at(number + 1));
        header.previous_flush = flushed.iter().copied().rfind(|it| *it < number);
        header
            .flushes
            .extend(flushed.contains(&number).then(|| Flush {
                command: "FLUSHALL".to_owned(),
                time: at(number).time,
                position: backup(&header.run.history, number, 0).position,
            }));
        let object = segment::encode(&header, b"x");
        store.create(&sequence::key(number), object).await.unwrap();
    }
}

/// The first and last day of each recoverable range, and the days of the flushes.
async fn archived(store: &Store) -> (Vec<[u64; 2]>, Vec<u64>) {
    let backups = Manifests::read(store).await.unwrap().backups();
    let sequence = Sequence::open(store).await.unwrap();
    let ranges = sequence.timeline().await.unwrap().ranges(&backups);
    let flushes = sequence.flushes(10).await.unwrap();
    (
        ranges
            .iter()
            .map(|it| [it.from, it.to].map(day_of))
            .collect(),
        flushes.iter().map(|it| day_of(it.time)).collect(),
    )
}

#[tokio::test]
async fn a_flush_holds_only_the_archive_up_to_the_next_backup() {
    let store = Store::in_memory();
    archive(&store, 13, &[2500, 6500]).await;
    let mut backups = Vec::new();
    for day in 1..=12 {
        backups.push(add(&store, day, 1000).await);
    }
    let (new, second_flush) = (&backups[11], [backups[5].id.clone()]);
    for requests in [releasing(&second_flush), Requests::default()] {
        let retained = prune(&store, new, &requests).await;
        assert_eq!(days_of(&retained), [vec![2, 11, 12], vec![2]]);
        let gap = retained.held[0].gap.unwrap();
        assert_eq!([gap.from, gap.to].map(day_of), [3, 11]);
        assert_eq!(archived(&store).await, (vec![[2, 3], [11, 12]], vec![2]));
        assert_eq!(store.folders("stream").await.unwrap().len(), 4);
    }
    prune(&store, new, &releasing(&[backups[1].id.clone()])).await;
    assert_eq!(archived(&store).await, (vec![[11, 12]], vec![]));
}
