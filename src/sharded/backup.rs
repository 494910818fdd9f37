//! Backups and restores of all shards together. Pure.
//!
//! Each shard backs up and restores as any Pipeline does, with its own folder in the store. The parent learns the stored slot
//! map from shard 0, lets no shard serve before all have their data, and requests backups around a resharding.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;
use pipeline_mover_api::shard::folder;

use crate::api::{
    ConditionType, FollowStage, Pipeline, PipelineSpec, PipelineStatus, ShardedPipeline, StoreSpec,
    condition,
    shard_backup::{RestoreStage, ShardBackups, ShardedRestore},
    sharded::ShardedPipelineStatus,
};

mod summary;
#[cfg(test)]
mod tests;

pub(crate) use self::summary::{status, verdicts};

/// How long a resharding waits for the backups before it.
const BACKUP_WAIT_MAX: SignedDuration = SignedDuration::from_mins(10);
/// A resharding that has moved no slots for this long is stuck, and the archives should not stay without a backup.
const STALL: SignedDuration = SignedDuration::from_mins(5);

/// The next value of `status.restore`. `has_recovered_map` is set if the PVCs of a former cluster exist.
pub(crate) fn restore(
    parent: &ShardedPipeline,
    shards: &[&Pipeline],
    has_recovered_map: bool,
) -> Option<ShardedRestore> {
    let (template, status) = (&parent.spec.template, parent.status.as_ref());
    let restores_itself = template
        .backup
        .as_ref()
        .is_some_and(|it| it.restore_when_empty);
    let Some(mut restore) = status.and_then(|it| it.restore.clone()) else {
        let is_new = shards.is_empty() && status.is_none_or(|it| it.slot_map.is_none());
        let is_due = template.bootstrap.is_some() || (restores_itself && !has_recovered_map);
        return (is_new && is_due).then(ShardedRestore::default);
    };
    let current = |index: usize| current_status(parent, shards, index);
    let all = |holds: fn(&PipelineStatus) -> bool| {
        (0..restore.slot_map.len()).all(|index| current(index).is_some_and(holds))
    };
    restore.stage = match restore.stage {
        RestoreStage::Surveying => {
            let has_source = template.bootstrap.is_some() || restores_itself;
            if !has_source || current(0).is_some_and(is_promoted) {
                RestoreStage::Done
            } else if let Some(found) = current(0).and_then(|it| it.shard.as_ref())
                && !found.restore_slot_map.is_empty()
            {
                restore.slot_map.clone_from(&found.restore_slot_map);
                RestoreStage::Copying
            } else {
                RestoreStage::Surveying
            }
        }
        RestoreStage::Copying if all(has_data) => RestoreStage::Promoting,
        RestoreStage::Promoting if all(is_promoted) => RestoreStage::Done,
        RestoreStage::Copying | RestoreStage::Promoting | RestoreStage::Done => restore.stage,
    };
    Some(restore)
}

/// A shard's status, unless it may describe a target that the user has corrected since.
fn current_status<'a>(
    parent: &ShardedPipeline,
    shards: &[&'a Pipeline],
    index: usize,
) -> Option<&'a PipelineStatus> {
    let has_index = |it: &&Pipeline| {
        it.spec
            .shard
            .as_ref()
            .is_some_and(|it| usize::from(it.index) == index)
    };
    let shard = shards.iter().copied().find(has_index)?;
    let status = shard.status.as_ref()?;
    let is_current = shard.spec.bootstrap == parent.spec.template.bootstrap
        && status.observed_generation >= shard.metadata.generation;
    (is_current || is_promoted(status)).then_some(status)
}

fn is_promoted(status: &PipelineStatus) -> bool {
    let restore = status.restore.as_ref();
    restore.is_some_and(|it| it.stage == FollowStage::Promoted)
}

/// A shard that is held records the position that all of its servers have reached.
fn has_data(status: &PipelineStatus) -> bool {
    is_promoted(status)
        || status
            .restore
            .as_ref()
            .is_some_and(|it| it.position.is_some())
}

/// Completes the spec of a shard, which has the template's settings and its `shard`.
pub(crate) fn adapt(spec: &mut PipelineSpec, parent: &ShardedPipeline, now: Timestamp) {
    let Some(shard) = spec.shard.as_deref_mut() else {
        return;
    };
    let status = parent.status.as_ref();
    let restore = status.and_then(|it| it.restore.as_ref()).filter(|restore| {
        restore.is_under_way() && usize::from(shard.index) < restore.slot_map.len().max(1)
    });
    let stage = restore.map(|it| it.stage);
    spec.bootstrap.take_if(|_| restore.is_none());
    // The API server rounds the creation time down.
    let created = parent
        .creation_timestamp()
        .filter(|_| spec.bootstrap.is_some());
    shard.backups = ShardBackups {
        survey: stage == Some(RestoreStage::Surveying),
        hold_promotion: matches!(stage, Some(RestoreStage::Surveying | RestoreStage::Copying)),
        latest: created.map(|it| Time(it.0 + SignedDuration::from_secs(1))),
        ..ShardBackups::default()
    };
    if let Some(backup) = &mut spec.backup {
        backup.store = shard_store(&backup.store, shard.index);
        shard.backups.owner = parent.uid();
        shard.backups.needed_after = status.and_then(needed_after);
        shard.backups.expects_gaps =
            status
                .and_then(|it| it.resharding.as_ref())
                .is_some_and(|it| {
                    let moved = it.moved_at.as_ref().unwrap_or(&it.started_at);
                    it.step.is_some() || now.duration_since(moved.0) < STALL
                });
    }
}

fn shard_store(root: &StoreSpec, index: u16) -> StoreSpec {
    let extended = |prefix: &str| {
        let joined = format!("{}/{}", prefix.trim().trim_end_matches('/'), folder(index));
        Some(joined.trim_start_matches('/').to_owned())
    };
    let mut store = root.clone();
    match root.url.as_deref().filter(|it| !it.is_empty()) {
        Some(url) => store.url = extended(url),
        None => store.path = extended(root.path.as_deref().unwrap_or_default()),
    }
    store
}

/// Every shard needs a backup from the start of a resharding, and one from its end.
fn needed_after(status: &ShardedPipelineStatus) -> Option<Time> {
    let started = status.resharding.as_ref().map(|it| it.started_at.clone());
    started.or_else(|| status.last_resharded.clone())
}

/// Why the first slots must not move yet. Backups that fail do not hold up a resharding, which may be urgent.
pub(crate) fn awaited(
    parent: &ShardedPipeline,
    shards: &[&Pipeline],
    now: Timestamp,
) -> Option<String> {
    parent
        .spec
        .template
        .backup
        .as_ref()
        .filter(|it| !it.suspend)?;
    let resharding = parent.status.as_ref()?.resharding.as_ref()?;
    let started = resharding.started_at.0;
    if resharding.moved_slots > 0 || now.duration_since(started) > BACKUP_WAIT_MAX {
        return None;
    }
    let is_awaited = |shard: &&Pipeline| {
        let backs_up = |it: &PipelineStatus| {
            condition::holds(&it.conditions, ConditionType::BackedUp) == Some(true)
        };
        shard.status.as_ref().is_some_and(backs_up) && summary::last_backup(shard) < Some(started)
    };
    let awaited = summary::with_slots(shards).into_iter().find(is_awaited)?;
    Some(format!(
        "waiting for a backup of {} before slots move",
        awaited.name_any()
    ))
}
