//! Finds one shard's part of a sharded restore, and keeps a part from being restored as the whole.
//!
//! When all shards are restored from a store, the restore pod of each checks the folders of all shards, so none serves data that
//! the others cannot complete. A shard that recovers automatically from its own store, and already knows its slots, reads its own
//! folder instead and restores the newest state with those slots, because the other shards may still be serving.

use jiff::Timestamp;
use pipeline_mover_api::restore::{Config, Target};
use pipeline_mover_api::shard::{Shard, root};
use pipeline_mover_api::{self as api, Cause, Failure, Owner};

use super::plan::Plan;
use super::{Found, databases};
use crate::owner;
use crate::shard::ALL_SLOTS;
use crate::shards::choice::{self, Set};
use crate::shards::{self, Part};
use crate::store::Store;

/// Refuses the data of one shard, or the store of several, for a Pipeline that is not sharded.
pub(super) async fn whole(config: &Config, found: Result<Plan, Failure>) -> Result<Plan, Failure> {
    let message = match found {
        Ok(plan) => match plan.slots.as_deref() {
            None | Some(ALL_SLOTS) => return Ok(plan),
            Some(slots) => format!(
                "The store has only one shard's keys, those of slots {slots:.100}. Restore the prefix above it into a \
                 ShardedPipeline. For this shard alone, set rdb: {}",
                plan.dump.key
            ),
        },
        Err(failure) if is_missing(&failure) && !matches!(config.target, Target::Rdb(_)) => {
            if !shards::read(&config.store, false)
                .await
                .is_ok_and(|it| !it.is_empty())
            {
                return Err(failure);
            }
            "The store has the backups of a ShardedPipeline. Restore it into a ShardedPipeline"
                .to_owned()
        }
        Err(failure) => return Err(failure),
    };
    Err(Failure::new(Cause::InvalidConfiguration, message))
}

fn is_missing(failure: &Failure) -> bool {
    matches!(
        failure.cause,
        Cause::BackupNotFound | Cause::TargetNotRecoverable
    )
}

pub(super) async fn find(
    config: &Config,
    shard: &Shard,
    heir: Option<&Owner>,
) -> Result<Found, Failure> {
    match heir {
        Some(heir) => Box::pin(from_own_store(&config.store, shard, heir)).await,
        // The operator only wants to know how new the shard's own backups are, and an undo checks the slots itself.
        None if shard.is_own_store => Ok(Plan::find(&config.store, &config.target).await?.into()),
        None => Box::pin(from_source(&config.store, &config.target, shard)).await,
    }
}

async fn from_source(store: &api::Store, target: &Target, shard: &Shard) -> Result<Found, Failure> {
    let parts = match target {
        Target::Rdb(_) => Vec::new(),
        Target::Backup(_) | Target::LatestBackup => shards::read(store, false).await?,
        Target::LatestTime | Target::Time(_) | Target::Before(_) | Target::BeforeLastFlush => {
            shards::read(store, true).await?
        }
    };
    if parts.is_empty() {
        return unsharded(store, Plan::find(store, target).await?, shard).await;
    }
    let is_exact = matches!(
        target,
        Target::Backup(_) | Target::Time(_) | Target::Before(_)
    );
    let set = match choose(store, &parts, target, shard.as_of).await {
        Ok(set) => set,
        // The prefix may also hold the backups from before the data was sharded.
        Err(failure) if is_exact && is_missing(&failure) => {
            let plan = Plan::find(store, target).await.map_err(|_| failure)?;
            return unsharded(store, plan, shard).await;
        }
        Err(failure) => return Err(failure),
    };
    let Some(slots) = &shard.slots else {
        return Ok(slot_map(&set));
    };
    let state = set.get(usize::from(shard.index));
    let state = state.ok_or_else(|| other_slots("", slots))?;
    let folder = shards::folder(store, shard.index);
    let mut plan = Plan::find_as(&folder, &state.target, target).await?;
    plan.store = Some(folder);
    checked(plan, slots)
}

/// The slots of the state that `target` selects in one shard's folder.
pub(crate) async fn stored_slots(own: &api::Store, target: &Target) -> Result<String, Failure> {
    let slots = Plan::find(own, target).await?.slots;
    Ok(slots.unwrap_or_else(|| ALL_SLOTS.to_owned()))
}

/// The state of each shard that `target` selects. `store` is the common prefix.
pub(crate) async fn choose<'a>(
    store: &api::Store,
    parts: &'a [Part],
    target: &Target,
    as_of: Option<Timestamp>,
) -> Result<Set<'a>, Failure> {
    let missing = |what: &str| {
        Failure::new(
            Cause::TargetNotRecoverable,
            format!("No shard's archive has {what}"),
        )
    };
    let flushes = choice::flushes(parts);
    match target {
        Target::LatestBackup | Target::Rdb(_) => choice::newest(parts, Timestamp::MAX),
        Target::Backup(id) => choice::with_backup(parts, id),
        // If that time falls in a gap, use the backups that ended the gap.
        Target::LatestTime => choice::latest(parts, as_of.unwrap_or(Timestamp::MAX))
            .or_else(|_| choice::latest(parts, Timestamp::MAX)),
        Target::Time(time) => choice::at(parts, *time),
        Target::BeforeLastFlush => {
            let last = flushes
                .last()
                .ok_or_else(|| missing("a FLUSHALL or FLUSHDB"))?;
            choice::before_flush(parts, last)
        }
        Target::Before(position) => {
            if let Some(flush) = flushes.iter().find(|it| it.position == *position) {
                return choice::before_flush(parts, flush);
            }
            let (index, _) = (0_u16..)
                .zip(parts)
                .find(|(_, part)| part.runs.iter().any(|run| run.contains(position)))
                .ok_or_else(|| missing(&position.to_string()))?;
            let plan = Plan::find(&shards::folder(store, index), target).await?;
            let mut set = choice::at(parts, plan.time.unwrap_or_default())?;
            if let Some(state) = set.get_mut(usize::from(index)) {
                state.target = target.clone();
            }
            Ok(set)
        }
    }
}

/// The newest state that has the shard's slots. A shard that loses its data restores itself while the others serve.
async fn from_own_store(own: &api::Store, shard: &Shard, heir: &Owner) -> Result<Found, Failure> {
    let common = api::Store {
        url: root(&own.url, shard.index).to_owned(),
        ..own.clone()
    };
    let Some(slots) = shard.slots.as_deref() else {
        let parts = shards::read(&common, true).await?;
        if parts.is_empty() {
            return from_unsharded_predecessor(&common, shard, heir).await;
        }
        return Ok(slot_map(&choice::newest(&parts, Timestamp::MAX)?));
    };
    // A shard that a scale-out adds may find the folder of one that was removed.
    if slots.is_empty() {
        return Err(no_backups());
    }
    let newest = match Plan::for_heir(&Store::open(own)?).await {
        Err(failure) if failure.cause == Cause::BackupNotFound && slots == ALL_SLOTS => {
            return from_unsharded_predecessor(&common, shard, heir).await;
        }
        found => found?,
    };
    if newest.slots.as_deref() == Some(slots) {
        return Ok(newest.into());
    }
    let part = Part::read(own, true).await?;
    let Some(state) = part
        .states(Timestamp::MAX)
        .into_iter()
        .rfind(|it| it.slots == slots)
    else {
        let message = format!(
            "The shard has no backup since it was given the slots {slots:.100}, and some of their keys are in other shards' \
             backups. Restore the whole store into a new ShardedPipeline"
        );
        return Err(Failure::new(Cause::TargetNotRecoverable, message));
    };
    checked(
        Plan::find_as(own, &state.target, &Target::LatestTime).await?,
        slots,
    )
}

/// Restores the backups of an unsharded Pipeline of the same name. A manifest whose kind was changed to `ShardedPipeline`
/// must not start empty while those exist.
async fn from_unsharded_predecessor(
    common: &api::Store,
    shard: &Shard,
    heir: &Owner,
) -> Result<Found, Failure> {
    let store = Store::open(common)?;
    let is_namesake = |it: &Owner| {
        it.namespace == heir.namespace
            && heir.name == format!("{}-{}", it.name, api::shard::folder(0))
    };
    if !owner::read(&store).await?.as_ref().is_none_or(is_namesake) {
        return Err(no_backups());
    }
    let mut plan = Plan::for_heir(&store).await?;
    (plan.store, plan.continues) = (Some(common.clone()), None);
    unsharded(common, plan, shard).await
}

/// Accepts unsharded data only for a single shard with all slots, because its keys can be in any slot.
async fn unsharded(store: &api::Store, plan: Plan, shard: &Shard) -> Result<Found, Failure> {
    if plan.slots.as_deref().is_some_and(|it| it != ALL_SLOTS) {
        let message = "The store is the folder of one shard. Name the prefix above it";
        return Err(Failure::new(Cause::InvalidConfiguration, message));
    }
    match shard.slots.as_deref() {
        None => return Ok(Found::SlotMap(vec![ALL_SLOTS.to_owned()])),
        Some(ALL_SLOTS) => {}
        Some(slots) => return Err(other_slots(ALL_SLOTS, slots)),
    }
    if plan.slots.is_none() {
        Box::pin(databases::check(&Store::open(store)?, &plan)).await?;
    }
    Ok(plan.into())
}

fn slot_map(set: &Set<'_>) -> Found {
    Found::SlotMap(set.iter().map(|it| it.slots.to_owned()).collect())
}

fn checked(plan: Plan, slots: &str) -> Result<Found, Failure> {
    match plan.slots.as_deref().unwrap_or(ALL_SLOTS) {
        stored if stored == slots => Ok(plan.into()),
        stored => Err(other_slots(stored, slots)),
    }
}

fn other_slots(stored: &str, own: &str) -> Failure {
    let message = format!(
        "The target has the slots [{stored:.100}] for this shard, but the restore began with [{own:.100}]. For a target with \
         another slot map, delete the ShardedPipeline and its PVCs, and create it again"
    );
    Failure::new(Cause::TargetNotRecoverable, message)
}

fn no_backups() -> Failure {
    Failure::new(Cause::BackupNotFound, "The store has no backups")
}
