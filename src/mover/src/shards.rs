//! The store of a sharded Pipeline: one ordinary store for each shard, in the folders `s0`, `s1` and so on.

pub(crate) mod choice;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use pipeline_mover_api::catalogue::{Backup, Flush, Range};
use pipeline_mover_api::{self as api, Failure, shard};

use crate::manifest::Manifests;
use crate::segment::Run;
use crate::sequence::Sequence;
use crate::store::Store;

const SHARDS_MAX: u16 = 32;
const CONCURRENT_READS: usize = 8;
const FLUSHES_MAX: usize = 50;

/// What one shard's folder holds. Backups and ranges come with their slots, and every list is ordered oldest first.
#[derive(Debug, Default)]
pub(crate) struct Part {
    pub(crate) backups: Vec<(Backup, String)>,
    pub(crate) ranges: Vec<(Range, String)>,
    pub(crate) flushes: Vec<Flush>,
    pub(crate) runs: Vec<Run>,
    /// Set if the newest backup or segment is unreadable, so that an earlier state is not mistaken for the latest.
    pub(crate) damage: Option<Failure>,
}

impl Part {
    /// Reads one shard's folder. The archive is read only `with_archive`, because a backup is restorable whatever state that is in.
    pub(crate) async fn read(config: &api::Store, with_archive: bool) -> Result<Self, Failure> {
        let store = Store::open(config)?;
        let manifests = Manifests::read(&store).await?;
        let backups = manifests.backups();
        let with_slots =
            |it: &Backup| Some((it.clone(), manifests.valid.get(&it.id)?.slots.clone()?));
        let newest = manifests.valid.keys().next_back();
        let unreadable = manifests.unreadable.last_key_value();
        let mut part = Self {
            backups: backups.iter().filter_map(with_slots).collect(),
            damage: unreadable
                .filter(|(id, _)| Some(*id) > newest)
                .map(|(_, failure)| failure.clone()),
            ..Self::default()
        };
        if with_archive {
            let sequence = Sequence::open(&store).await?;
            let timeline = sequence.timeline().await?;
            let slots_at = |time: Timestamp| {
                let run = timeline.runs.iter().rfind(|run| run.from.time <= time);
                run?.slots.clone()
            };
            let ranges = timeline.ranges(&backups).into_iter();
            part.ranges = ranges
                .filter_map(|range| Some((range, slots_at(range.from)?)))
                .collect();
            part.flushes = sequence.flushes(FLUSHES_MAX).await?;
            part.damage = part.damage.or_else(|| sequence.check_tail().err());
            part.runs = timeline.runs;
        }
        Ok(part)
    }
}

pub(crate) fn folder(root: &api::Store, index: u16) -> api::Store {
    api::Store {
        url: format!(
            "{}/{}",
            root.url.trim_end_matches('/'),
            shard::folder(index)
        ),
        ..root.clone()
    }
}

/// The numbers of the shards that have a folder below `root`, in order. That includes removed ones.
pub(crate) async fn indexes(root: &api::Store) -> Result<Vec<u16>, Failure> {
    let names = Store::open(root)?.folders("").await?;
    let has_folder = |index: &u16| names.contains(&shard::folder(*index));
    Ok((0..SHARDS_MAX).filter(has_folder).collect())
}

/// The folders below `root`, by shard number. Empty unless a shard has a backup there.
pub(crate) async fn read(root: &api::Store, with_archive: bool) -> Result<Vec<Part>, Failure> {
    let last = indexes(root).await?.pop();
    let reads = stream::iter(0..last.map_or(0, |last| last + 1))
        .map(|index| async move { Part::read(&folder(root, index), with_archive).await });
    let mut parts: Vec<Part> = reads.buffered(CONCURRENT_READS).try_collect().await?;
    if parts.iter().all(|it| it.backups.is_empty()) {
        parts.clear();
    }
    Ok(parts)
}
