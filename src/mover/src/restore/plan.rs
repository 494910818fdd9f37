//! Resolves a target to a snapshot and the segments to replay, and checks that all of them exist.

use std::fmt::Display;

use jiff::Timestamp;
use pipeline_mover_api::{
    self as api, Cause, Failure, Position,
    catalogue::Backup,
    restore::{Coverage, Target},
};
use tracing::warn;

use super::dump::Dump;
use crate::manifest::{self, Manifest, Manifests};
use crate::owner;
use crate::segment::{Mark, Seal};
use crate::sequence::{self, Sequence, unreadable};
use crate::store::{Prefetch, Store, damaged};
use crate::timeline::{Leg, Timeline};

/// How many alternatives an error message offers.
const SUGGESTIONS_MAX: usize = 5;

pub(super) struct Plan {
    pub(super) dump: Dump,
    pub(super) manifest: Option<Manifest>,
    pub(super) spans: Vec<Span>,
    pub(super) time: Option<Timestamp>,
    pub(super) coverage: Coverage,
    /// The end of the archive, if the restored group is to continue it.
    pub(super) continues: Option<Position>,
    /// The hash slots of the data, if a shard stored it.
    pub(super) slots: Option<String>,
    /// Where the data is, if not in the configured store.
    pub(super) store: Option<api::Store>,
}

/// Consecutive segments, and the offsets between which they are replayed.
pub(super) struct Span {
    pub(super) history: String,
    pub(super) first_segment: u64,
    pub(super) sizes: Vec<u64>,
    pub(super) from: u64,
    pub(super) to: u64,
}

impl Span {
    pub(super) fn objects<'a>(&'a self, store: &'a Store) -> Prefetch<'a> {
        let numbered = (self.first_segment..).zip(&self.sizes);
        Prefetch::new(
            store,
            numbered.map(|(number, size)| (sequence::key(number), 0..*size)),
        )
    }
}

impl Plan {
    pub(super) async fn find(config: &api::Store, target: &Target) -> Result<Self, Failure> {
        Box::pin(Self::find_as(config, target, target)).await
    }

    /// Finds `target`, and reports what it omits of the `requested` one.
    pub(super) async fn find_as(
        config: &api::Store,
        target: &Target,
        requested: &Target,
    ) -> Result<Self, Failure> {
        let store = &Store::open(config)?;
        let (plan, archive) = match target {
            Target::Rdb(key) => {
                return Ok(Self::of_dump(
                    Dump::of_file(store, key.trim_matches('/')).await?,
                ));
            }
            Target::Backup(_) | Target::LatestBackup => {
                let manifests = Manifests::read(store).await?;
                let id = if let Target::Backup(id) = target {
                    id.clone()
                } else {
                    latest_backup(&manifests)?.id
                };
                let plan = Self::of_backup(store, &manifests, &id).await?;
                match Archive::open(store).await {
                    Ok(archive) => (plan, archive),
                    Err(failure) if failure.cause == Cause::StoreUnavailable => {
                        return Err(failure);
                    }
                    // A backup is restorable whatever state the archive is in.
                    Err(failure) => {
                        warn!("{}", failure.message);
                        let coverage = backups_coverage(store, &manifests.backups()).await?;
                        return Ok(Self { coverage, ..plan });
                    }
                }
            }
            Target::LatestTime => {
                let archive = Archive::open(store).await?;
                (archive.latest().await?, archive)
            }
            Target::Time(time) => {
                let archive = Archive::open(store).await?;
                (archive.at(*time).await?, archive)
            }
            Target::Before(position) => {
                let archive = Archive::open(store).await?;
                (archive.before(position).await?, archive)
            }
            Target::BeforeLastFlush => {
                let archive = Archive::open(store).await?;
                (archive.before_last_flush().await?, archive)
            }
        };
        Ok(Self {
            coverage: archive.coverage(&plan, requested).await?,
            ..plan
        })
    }

    /// Plans the newest recoverable state of a store that the restored group will continue to write to.
    pub(super) async fn for_heir(store: &Store) -> Result<Self, Failure> {
        let archive = Archive::open(store).await?;
        let plan = archive.newest_recoverable().await?;
        // Without a seal at the end, an archiver may still append what the restored group lacks.
        let tail = archive.sequence.tail.as_ref();
        let tail = tail.filter(|tail| tail.seal.is_some() && archive.ends_with(&plan));
        Ok(Self {
            coverage: archive.coverage(&plan, &Target::LatestTime).await?,
            continues: tail.map(|tail| Position {
                history: tail.run.history.clone(),
                offset: tail.run.to.offset,
            }),
            ..plan
        })
    }

    fn of_dump(dump: Dump) -> Self {
        Self {
            dump,
            manifest: None,
            spans: Vec::new(),
            time: None,
            coverage: Coverage::default(),
            continues: None,
            slots: None,
            store: None,
        }
    }

    async fn of_backup(store: &Store, manifests: &Manifests, id: &str) -> Result<Self, Failure> {
        let Some(manifest) = manifests.valid.get(id) else {
            let message = format!(
                "The store has no backup {id}. Newest backups: {}",
                newest(manifests.valid.keys())
            );
            return Err(manifests
                .unreadable
                .get(id)
                .cloned()
                .unwrap_or_else(|| Failure::new(Cause::BackupNotFound, message)));
        };
        let key = manifest::dump_key(id);
        let dump = Dump::of_backup(store, &key, manifest.backup.bytes).await?;
        let dump = dump.ok_or_else(|| damaged(&key, "it is missing or has the wrong size"))?;
        Ok(Self {
            manifest: Some(manifest.clone()),
            time: Some(manifest.backup.time),
            slots: manifest.slots.clone(),
            ..Self::of_dump(dump)
        })
    }

    pub(super) fn backup(&self) -> Option<&Backup> {
        self.manifest.as_ref().map(|manifest| &manifest.backup)
    }

    pub(super) fn total_bytes(&self) -> u64 {
        self.dump.size + self.spans.iter().flat_map(|span| &span.sizes).sum::<u64>()
    }

    pub(super) fn describe(&self) -> String {
        let origin = self.backup().map(|backup| {
            format!(
                ", from {} using {} MiB",
                backup.server,
                backup.used_memory.div_ceil(1 << 20)
            )
        });
        format!(
            "{} (format {}{})",
            self.dump.key,
            self.dump.format,
            origin.unwrap_or_default()
        )
    }
}

/// The store's coverage from its backups alone, ignoring the archive. An unreadable owner record does not prevent a restore.
async fn backups_coverage(store: &Store, backups: &[Backup]) -> Result<Coverage, Failure> {
    let owner = match owner::read(store).await {
        Err(failure) if failure.cause == Cause::StoreUnavailable => return Err(failure),
        read => read.ok().flatten(),
    };
    Ok(Coverage {
        owner,
        latest: backups.last().map(|backup| backup.time),
        ..Coverage::default()
    })
}

/// The newest backup. Fails if the newest manifest is unreadable, because only the user may choose an older backup.
fn latest_backup(manifests: &Manifests) -> Result<Backup, Failure> {
    let latest = manifests.backups().pop();
    if let Some((id, failure)) = manifests.unreadable.last_key_value()
        && manifest::time_of(id)
            >= latest
                .as_ref()
                .and_then(|backup| manifest::time_of(&backup.id))
    {
        return Err(failure.clone());
    }
    latest.ok_or_else(|| Failure::new(Cause::BackupNotFound, "The store has no backups"))
}

fn newest(items: impl DoubleEndedIterator<Item = impl Display>) -> String {
    let items: Vec<_> = items
        .rev()
        .take(SUGGESTIONS_MAX)
        .map(|item| item.to_string())
        .collect();
    if items.is_empty() {
        "none".to_owned()
    } else {
        items.join(", ")
    }
}

struct Archive<'a> {
    store: &'a Store,
    manifests: Manifests,
    backups: Vec<Backup>,
    sequence: Sequence<'a>,
    timeline: Timeline,
}

impl<'a> Archive<'a> {
    async fn open(store: &'a Store) -> Result<Self, Failure> {
        let (manifests, sequence) = (Manifests::read(store).await?, Sequence::open(store).await?);
        Ok(Self {
            store,
            backups: manifests.backups(),
            timeline: sequence.timeline().await?,
            manifests,
            sequence,
        })
    }

    async fn latest(&self) -> Result<Plan, Failure> {
        self.sequence.check_tail()?;
        let backup = latest_backup(&self.manifests)?;
        let runs = &self.timeline.runs;
        match runs.last() {
            Some(run)
                if run.contains(&backup.position)
                    || (run.to.time > backup.time && !run.leads_to(&backup.position)) =>
            {
                self.replay_to(runs.len() - 1, run.to, "The end of the archive")
                    .await
            }
            _ => Plan::of_backup(self.store, &self.manifests, &backup.id).await,
        }
    }

    /// Like [`Self::latest`], but falls back to the time before a gap that no backup follows. An automatic restore has no
    /// user to choose another target.
    async fn newest_recoverable(&self) -> Result<Plan, Failure> {
        let failure = match self.latest().await {
            Err(failure) if failure.cause == Cause::TargetNotRecoverable => failure,
            result => return result,
        };
        let backup = latest_backup(&self.manifests)?;
        match self.timeline.ranges(&self.backups).last() {
            Some(range) if range.to > backup.time => {
                let runs = &self.timeline.runs;
                let index = runs
                    .iter()
                    .rposition(|run| run.to.time == range.to)
                    .ok_or(failure)?;
                self.replay_to(index, runs[index].to, range.to).await
            }
            _ => Plan::of_backup(self.store, &self.manifests, &backup.id).await,
        }
    }

    /// Whether a plan restores everything in the archive and nothing more.
    fn ends_with(&self, plan: &Plan) -> bool {
        let (Some(run), Some(backup)) = (self.timeline.runs.last(), plan.backup()) else {
            return false;
        };
        let end = plan.spans.last().map_or_else(
            || backup.position.clone(),
            |span| Position {
                history: span.history.clone(),
                offset: span.to,
            },
        );
        end.offset == run.to.offset && run.contains(&end)
    }

    async fn coverage(&self, plan: &Plan, target: &Target) -> Result<Coverage, Failure> {
        let mut coverage = backups_coverage(self.store, &self.backups).await?;
        let archived = self
            .timeline
            .ranges(&self.backups)
            .last()
            .map(|range| range.to);
        coverage.latest = coverage.latest.max(archived);
        if matches!(target, Target::LatestBackup | Target::LatestTime) {
            coverage.omitted = plan
                .time
                .and_then(|time| self.omitted(plan, time, coverage.latest));
        }
        Ok(coverage)
    }

    /// What a plan for the latest state lacks, or may lack.
    fn omitted(&self, plan: &Plan, time: Timestamp, latest: Option<Timestamp>) -> Option<String> {
        let tail = self.sequence.tail.as_ref();
        if self.ends_with(plan) {
            let is_complete = tail.is_some_and(|tail| tail.seal == Some(Seal::Complete));
            return (!is_complete).then(|| {
                format!("the archive does not end with the master's shutdown, so writes after {time:.0} may be missing")
            });
        }
        Some(
            match tail.map(|tail| tail.run.to.time).filter(|end| *end > time) {
                Some(end) if latest > Some(time) => {
                    format!(
                        "the archive continues until {end:.0}, and its writes after {time:.0} are left out"
                    )
                }
                Some(end) => format!(
                    "writes from {time:.0} to {end:.0} are lost, because no backup follows a gap in the archive"
                ),
                None => format!("any writes after the backup of {time:.0} are missing"),
            },
        )
    }

    async fn at(&self, time: Timestamp) -> Result<Plan, Failure> {
        let ranges = self.timeline.ranges(&self.backups);
        let is_covered = ranges
            .iter()
            .any(|range| (range.from..=range.to).contains(&time));
        let index = self
            .timeline
            .runs
            .iter()
            .rposition(|run| run.from.time <= time);
        let index = index
            .filter(|_| is_covered)
            .ok_or_else(|| self.not_recoverable(time))?;
        let run = &self.timeline.runs[index];
        let header = self
            .sequence
            .search(run, |header| header.run.to.time > time)
            .await?;
        let mark = header.marks.iter().rfind(|mark| mark.time <= time);
        let mark = *mark.ok_or_else(|| unreadable(header.number().saturating_sub(1)))?;
        // While the archiver was catching up, a backup can have been ahead of it.
        let backups = self
            .backups
            .iter()
            .filter(|backup| backup.time <= time && run.contains(&backup.position));
        let marks = backups.map(|backup| Mark {
            time: backup.time,
            offset: backup.position.offset,
        });
        let ahead = marks
            .filter(|other| other.offset > mark.offset)
            .max_by_key(|other| other.offset);
        self.replay_to(index, ahead.unwrap_or(mark), time).await
    }

    async fn before(&self, position: &Position) -> Result<Plan, Failure> {
        let (runs, offset) = (&self.timeline.runs, position.offset);
        let index = runs
            .iter()
            .rposition(|run| run.contains(position))
            .ok_or_else(|| self.not_recoverable(position))?;
        let header = self
            .sequence
            .search(&runs[index], |header| header.run.to.offset >= offset)
            .await?;
        let time = header
            .marks
            .iter()
            .find(|mark| mark.offset >= offset)
            .unwrap_or(&header.run.to)
            .time;
        self.replay_to(index, Mark { time, offset }, position).await
    }

    async fn before_last_flush(&self) -> Result<Plan, Failure> {
        self.sequence.check_tail()?;
        let flush = self.sequence.flushes(1).await?.pop();
        let missing = || {
            Failure::new(
                Cause::TargetNotRecoverable,
                "The archive has no readable FLUSHALL, FLUSHDB or SWAPDB",
            )
        };
        self.before(&flush.ok_or_else(missing)?.position).await
    }

    async fn replay_to(
        &self,
        index: usize,
        end: Mark,
        target: impl Display,
    ) -> Result<Plan, Failure> {
        let route = self.timeline.route(index, end.offset, &self.backups);
        let (backup, legs) = route.ok_or_else(|| self.not_recoverable(target))?;
        let mut plan = Plan::of_backup(self.store, &self.manifests, &backup.id).await?;
        plan.time = Some(end.time.max(backup.time));
        plan.slots.clone_from(&self.timeline.runs[index].slots);
        for Leg { run, from, to } in legs {
            let first = self
                .sequence
                .search(run, |header| header.end > from)
                .await?;
            if first.start > from {
                return Err(unreadable(first.number().saturating_sub(1)));
            }
            let last = self.sequence.search(run, |header| header.end >= to).await?;
            let sizes = self.sequence.sizes(first.number()..=last.number()).await?;
            plan.spans.push(Span {
                history: run.history.clone(),
                first_segment: first.number(),
                sizes,
                from,
                to,
            });
        }
        Ok(plan)
    }

    fn not_recoverable(&self, target: impl Display) -> Failure {
        let ranges = self.timeline.ranges(&self.backups);
        let ranges = newest(
            ranges
                .iter()
                .map(|range| format!("{} to {}", range.from, range.to)),
        );
        Failure::new(
            Cause::TargetNotRecoverable,
            format!("{target} is not recoverable. Recoverable ranges: {ranges}"),
        )
    }
}
