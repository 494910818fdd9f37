//! Reports the progress of a restore, and decides when it is complete, from the restore pod's status and the servers' reports. Pure.
//!
//! Every server must have reached the end of the restored data, so that no failover can select a partial copy.

use pipeline_mover_api::restore::Status;

use super::source::{Finding, Progress, Source, excess_data, replay_error, silent_mover};
use crate::{
    api::{
        FollowStage, FollowStatus, Reason, Slots, StoreSpec,
        follow::{Origin, OwnStore},
        mover::Task,
    },
    controller::plan::{
        config::sizing::mebibytes,
        input::{remedy, view::GroupView},
        master::seeding::promotion::has_reached,
    },
    kubernetes::kind::{Kind, Object, ObjectId},
};

pub(super) fn read(now: &GroupView<'_>, store: &StoreSpec, progress: &mut FollowStatus) -> Source {
    let is_held = now
        .desired
        .shard
        .as_ref()
        .is_some_and(|it| it.backups.hold_promotion);
    progress.position.take_if(|_| is_held);
    let Some(status) = report(now, &store.location()) else {
        return Source::new(false, silent_mover(now, Task::Restore));
    };
    let what = describe(&status, store);
    progress.source = status.serving.then(|| what.clone());
    progress.findings = status.coverage.omitted.iter().cloned().collect();
    let failure = status.failure.as_ref();
    let failure = failure.map(|it| (Reason::from(it.cause), it.to_string()));
    let is_usable = status.serving && failure.is_none();
    // Every server has to be complete, so that no failover can select a partial copy.
    let end = status.end.clone().filter(|end| {
        let mut servers = now.servers();
        now.silent_server().is_none()
            && servers.all(|(pod, it)| now.says_in_sync(pod) && has_reached(it, end))
    });
    let mut excess = excess_data(now).or_else(|| oom_kill(now).filter(|_| end.is_none()));
    if let (Some((_, message)), Some(backup)) = (&mut excess, &status.backup) {
        *message = format!(
            "{message}. The backup's server used {}",
            mebibytes(backup.used_memory)
        );
    }
    if let Some(finding) = replay_error(now).or(excess).or(failure) {
        return Source::new(is_usable, finding);
    }
    // Coarse steps limit the status updates.
    let steps = status.sent_bytes.saturating_mul(20) / status.total_bytes.max(1);
    let message = if status.serving {
        format!("restoring {what}: {}%", steps.min(20) * 5)
    } else {
        format!("reading {}", store.location())
    };
    let mut source = Source::new(is_usable, (Reason::Restoring, message));
    if is_held && end.is_some() {
        // The parent releases the shards once each has recorded its position.
        progress.position = end.map(String::from);
        source.progress = Progress::Waiting("waiting for the other shards".to_owned());
    } else if end.is_some() {
        source.progress = Progress::Complete(end);
    }
    source
}

/// The slots of each shard at the target, once the restore pod of shard 0 has read them.
pub(crate) fn slot_map(now: &GroupView<'_>) -> Vec<Slots> {
    let Some(Origin::Restore(store, _)) = now.desired.master.follow.origin.as_deref() else {
        return Vec::new();
    };
    let found = report(now, &store.location()).map(|it| it.coverage.slot_map);
    let parsed = found.iter().flatten().map(|it| it.parse().ok());
    parsed.collect::<Option<_>>().unwrap_or_default()
}

/// The size of the RDB file that the servers are copying from a store.
pub(crate) fn backup_bytes(now: &GroupView<'_>) -> Option<u64> {
    let Some(Origin::Restore(store, _)) = now.desired.master.follow.origin.as_deref() else {
        return None;
    };
    let backup = report(now, &store.location())?.backup?;
    (now.stage() == Some(FollowStage::Following)).then_some(backup.bytes)
}

/// The status of the restore pod, once that has found the data that the servers are to copy.
pub(crate) fn target(now: &GroupView<'_>) -> Option<Status> {
    let Some(Origin::Restore(store, _)) = now.desired.master.follow.origin.as_deref() else {
        return None;
    };
    let is_copied = now.desired.master.follow.own_store != Some(OwnStore::Check);
    report(now, &store.location()).filter(|it| it.serving && is_copied)
}

/// The status of the restore pod, if that reads the store at `location` as the spec asks.
pub(super) fn report(now: &GroupView<'_>, location: &str) -> Option<Status> {
    let pod = now.observed.mover(Task::Restore)?;
    let is_current = is_rolled_out(now) && pod.store.as_deref().is_none_or(|it| it == location);
    pod.status().filter(|_| is_current)
}

/// A server that the kernel kills while it loads never gets to report its memory use.
fn oom_kill(now: &GroupView<'_>) -> Option<Finding> {
    let loading = now
        .observed
        .data
        .iter()
        .filter(|pod| !now.says_in_sync(pod));
    let pod = loading
        .map(|pod| &pod.facts)
        .find(|it| it.oom_killed_at.is_some() && !it.terminating)?;
    let message = format!(
        "{} was OOM-killed while it loaded the data; {}",
        pod.name,
        remedy::more_memory(now.desired)
    );
    Some((Reason::MemoryLimitTooLow, message))
}

/// Whether the mover's pod runs the current spec. An older pod would restore another target.
fn is_rolled_out(now: &GroupView<'_>) -> bool {
    let id = ObjectId {
        kind: Kind::Deployment,
        name: Task::Restore.name(&now.desired.names),
    };
    let Some(live) = now.observed.live.get(&id).and_then(Object::as_deployment) else {
        return false;
    };
    now.observed.status.observed_generation == now.observed.spec_generation
        && live.status.as_ref().is_some_and(|it| {
            it.observed_generation >= live.metadata.generation && it.updated_replicas == it.replicas
        })
}

fn describe(status: &Status, store: &StoreSpec) -> String {
    let location = store.location();
    let Some(backup) = &status.backup else {
        return format!("an RDB file in {location}");
    };
    let time = status.time.unwrap_or(backup.time);
    format!("backup {} in {location}, as of {time:.0}", backup.id)
}
