//! Deletes expired backups and archive segments. It keeps the newest backup from before the retention window, and all backups and
//! segments after it, so that the whole window stays recoverable.
//!
//! A former owner of the store may still exist in another cluster. Its backups therefore also stay for its own window. The last
//! backup of each of the three most recent former owners stays regardless of its age.
//!
//! A [held](crate::holds) backup, the last one before a loss of data, stays too, with the segments up to the first backup after
//! the loss.

#[cfg(test)]
mod loss_tests;

use std::slice;

use jiff::{SignedDuration, Timestamp};
use pipeline_mover_api::catalogue::{Backup, Hold, Range};
use pipeline_mover_api::{Cause, Failure};
use tracing::info;

use super::loss;
use crate::holds::{self, Requests};
use crate::manifest::{self, Manifest, Manifests};
use crate::{owner, segment::Run, sequence::Sequence, store::Store};

/// A younger folder without a manifest may belong to a Job that is still running.
const ABANDONED_AFTER: SignedDuration = SignedDuration::from_hours(24);
/// The maximum number of former owners whose last backup is kept.
const SPARED_MAX: usize = 3;
const FLUSHES_MAX: usize = 50;

/// What remains, oldest first.
pub(super) struct Retained {
    pub(super) backups: Vec<Backup>,
    pub(super) held: Vec<Hold>,
}

/// Deletes expired backups and segments. The `known` manifests are not read again.
pub(super) async fn run(
    store: &Store,
    known: &Manifests,
    new: &Backup,
    keep_days: u32,
    requests: &Requests<'_>,
) -> Result<Retained, Failure> {
    let manifests = known.refreshed(store).await?;
    if let Some(newer) = manifests
        .unreadable
        .values()
        .find(|failure| failure.cause == Cause::UnsupportedFormat)
    {
        return Err(newer.clone());
    }
    let sequence = Sequence::open(store).await?;
    let (timeline, flushes) = (
        sequence.timeline().await?,
        sequence.flushes(FLUSHES_MAX).await?,
    );
    let losses = loss::find(&manifests.in_order(), &timeline, &flushes);
    let mut held = holds::settle(store, &manifests, losses, requests).await?;
    let (spared, kept) = prune_backups(store, &manifests, new.time, keep_days, &held).await?;
    prune_segments(&sequence, &timeline.runs, &spared, &kept, &held).await?;
    let backups = [spared, kept].concat();
    if !held.is_empty() {
        let timeline = Sequence::open(store).await?.timeline().await?;
        let ranges = timeline.ranges(&backups);
        for hold in &mut held {
            hold.gap = gap_after(&ranges, hold.time);
        }
    }
    Ok(Retained { backups, held })
}

/// Returns the backups that remain although they have expired, and those of the window.
async fn prune_backups(
    store: &Store,
    manifests: &Manifests,
    now: Timestamp,
    keep_days: u32,
    held: &[Hold],
) -> Result<(Vec<Backup>, Vec<Backup>), Failure> {
    let backups = manifests.backups();
    let predecessors = owner::predecessors(store).await?;
    let newest_first = backups.iter().rev();
    let mut inherited: Vec<&Manifest> = newest_first
        .filter_map(|backup| manifests.valid.get(&backup.id))
        .filter(|manifest| predecessors.wrote(manifest))
        .collect();
    let window = inherited
        .iter()
        .filter_map(|it| {
            let window = days(it.writer.as_ref()?.keep_days);
            (now.duration_since(it.backup.time) < window).then_some(window)
        })
        .fold(days(keep_days), Ord::max);
    inherited.dedup_by_key(|it| it.writer.as_ref().map(|writer| writer.uid.clone()));
    inherited.truncate(SPARED_MAX);
    let before_window = backups.partition_point(|backup| now.duration_since(backup.time) >= window);
    let (expired, kept) = backups.split_at(before_window.saturating_sub(1));
    let is_held = |id: &str| held.iter().any(|it| it.id == id);
    let (spared, expired): (Vec<Backup>, Vec<Backup>) =
        expired.iter().cloned().partition(|backup| {
            is_held(&backup.id) || inherited.iter().any(|it| it.backup.id == backup.id)
        });
    let is_older =
        |id: &str, age| manifest::time_of(id).is_some_and(|time| now.duration_since(time) > age);
    let abandoned = manifests
        .incomplete
        .iter()
        .filter(|id| is_older(id, ABANDONED_AFTER));
    let damaged = manifests
        .unreadable
        .keys()
        .filter(|id| is_older(id, window) && !is_held(id));
    for id in expired
        .iter()
        .map(|backup| &backup.id)
        .chain(abandoned)
        .chain(damaged)
    {
        manifest::delete(store, id).await?;
        info!(id, "pruned a backup");
    }
    Ok((spared, kept.to_vec()))
}

fn days(count: u32) -> SignedDuration {
    SignedDuration::from_hours(24 * i64::from(count))
}

/// Deletes the segments that no remaining backup needs. The newest always stays, because the archiver continues from it.
async fn prune_segments(
    sequence: &Sequence<'_>,
    runs: &[Run],
    spared: &[Backup],
    kept: &[Backup],
    held: &[Hold],
) -> Result<(), Failure> {
    let Some(last) = runs.last().filter(|_| !kept.is_empty()) else {
        return Ok(());
    };
    // Positions decide what a backup needs. Times can only keep additional segments, because the pods' clocks may differ.
    let first_for = async |backups: &[Backup], time: Timestamp| {
        let is_needed = |run: &Run| {
            run.to.time >= time || backups.iter().any(|backup| run.contains(&backup.position))
        };
        let run = runs.iter().find(|run| is_needed(run)).unwrap_or(last);
        let first = sequence.search(run, |header| is_needed(&header.run)).await;
        first.map(|header| header.number())
    };
    let mut needed = vec![first_for(kept, kept[0].time).await?..=u64::MAX];
    for backup in spared {
        if let Some(hold) = held.iter().find(|it| it.id == backup.id)
            && runs.iter().any(|run| run.contains(&backup.position))
        {
            let first = first_for(slice::from_ref(backup), backup.time).await?;
            needed.push(first..=first_for(&[], hold.until).await?.max(first));
        }
    }
    sequence.keep_only(&needed).await
}

/// The first period after `time` that lies between two recoverable ranges.
fn gap_after(ranges: &[Range], time: Timestamp) -> Option<Range> {
    let mut later = ranges.iter().skip_while(|it| it.to < time);
    Some(Range {
        from: later.next()?.to,
        to: later.next()?.from,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::Writer;
    use crate::timeline::tests::backup;
    use crate::{segment, sequence};

    const DAY: u64 = 86_400;

    async fn add(store: &Store, offset: u64, day: u64) -> Backup {
        let manifest = Manifest::of(backup(&"a".repeat(40), offset, day * DAY));
        manifest::create(store, &manifest).await.unwrap();
        manifest.backup
    }

    async fn run(store: &Store, new: &Backup, keep_days: u32) -> Result<Vec<Backup>, Failure> {
        let (known, requests) = (Manifests::default(), Requests::default());
        let retained = super::run(store, &known, new, keep_days, &requests).await;
        retained.map(|it| it.backups)
    }

    #[tokio::test]
    async fn the_whole_window_stays_recoverable() {
        for (keep_days, first_backup, first_segment) in
            [(u32::MAX, 0, 1), (7, 1, 3), (1, 2, 5), (0, 3, 9)]
        {
            let store = Store::in_memory();
            for number in 0..10 {
                let object = segment::encode(&segment::tests::header(number, 10), &[0; 10]);
                store.create(&sequence::key(number), object).await.unwrap();
            }
            let mut backups = Vec::new();
            for (offset, day) in [(15, 1), (35, 2), (55, 25), (500, 30)] {
                backups.push(add(&store, offset, day).await);
            }
            assert_eq!(
                run(&store, &backups[3], keep_days).await.unwrap(),
                backups[first_backup..]
            );
            assert_eq!(
                Manifests::read(&store).await.unwrap().backups(),
                backups[first_backup..]
            );
            let timeline = Sequence::open(&store)
                .await
                .unwrap()
                .timeline()
                .await
                .unwrap();
            assert_eq!(timeline.runs[0].first_segment, first_segment);
        }
    }

    #[tokio::test]
    async fn a_former_owner_keeps_its_own_window_and_its_last_backup() {
        let store = Store::in_memory();
        let record = serde_json::json!({
            "namespace": "default", "name": "shop", "uid": "new", "predecessors": ["old", "older"],
            "inherited": "1970-01-13T00:00:00Z",
        });
        store.create_json(owner::KEY, &record).await.unwrap();
        // The first two are from a version that recorded no writer.
        for (uid, day, keep_days, remaining) in [
            (None, 1, 0, &[1][..]),
            (None, 2, 0, &[2]),
            (Some("old"), 10, 30, &[2, 10]),
            (Some("old"), 11, 30, &[2, 10, 11]),
            (Some("new"), 20, 1, &[2, 10, 11, 20]),
            (Some("new"), 50, 1, &[2, 11, 20, 50]),
            (Some("new"), 60, 1, &[2, 11, 50, 60]),
        ] {
            let mut manifest = Manifest::of(backup(&"a".repeat(40), 0, day * DAY));
            manifest.writer = uid.map(|uid| Writer {
                uid: uid.to_owned(),
                keep_days,
            });
            manifest::create(&store, &manifest).await.unwrap();
            let kept = run(&store, &manifest.backup, keep_days).await.unwrap();
            assert_eq!(kept, Manifests::read(&store).await.unwrap().backups());
            let found = kept
                .iter()
                .map(|it| it.time.as_second().cast_unsigned() / DAY);
            assert_eq!(found.collect::<Vec<_>>(), remaining, "day {day}");
        }
    }

    #[tokio::test]
    async fn abandoned_uploads_go_but_running_ones_and_foreign_files_stay() {
        let store = Store::in_memory();
        let cases = [
            ("19700101-000000-0000", false),
            ("19700110-230000-0000", true),
            ("exports", true),
        ];
        for (id, _) in cases {
            store
                .create(&manifest::dump_key(id), "x".into())
                .await
                .unwrap();
        }
        run(&store, &add(&store, 0, 10).await, 0).await.unwrap();
        for (id, stays) in cases {
            assert_eq!(
                store.size(&manifest::dump_key(id)).await.unwrap().is_some(),
                stays,
                "{id}"
            );
        }
    }
}
