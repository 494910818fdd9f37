//! Judges a restore by the mover's status and the servers' own reports. Pure.

use pipeline_mover_api::restore::Status;

use super::source::{Progress, Source, excess_data, replay_error, silent_mover};
use crate::{
    api::{FollowStatus, StoreSpec, condition::Reason, mover::Task},
    controller::plan::{
        config::sizing::mebibytes, master::seeding::promotion::has_reached, situation::Situation,
    },
    kubernetes::kind::{Kind, Object, ObjectId},
};

pub(super) fn read(now: &Situation<'_>, store: &StoreSpec, progress: &mut FollowStatus) -> Source {
    let status = now.mover_status::<Status>(Task::Restore);
    let Some(status) = status.filter(|_| is_rolled_out(now)) else {
        return Source::new(false, silent_mover(now, Task::Restore));
    };
    let what = describe(&status, store);
    progress.source = status.serving.then(|| what.clone());
    let failure = status.failure.as_ref();
    let failure = failure.map(|it| (Reason::Mover(it.cause), it.to_string()));
    let is_usable = status.serving && failure.is_none();
    let mut excess = excess_data(now);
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
    // Every server has to be complete, so that no failover can select a partial copy.
    if let Some(end) = status.end
        && now.silent_server().is_none()
        && now
            .servers()
            .all(|(pod, it)| now.says_in_sync(pod) && has_reached(it, &end))
    {
        source.progress = Progress::Complete(Some(end));
    }
    source
}

/// Whether the mover's pod runs the current spec. An older pod would restore another target.
fn is_rolled_out(now: &Situation<'_>) -> bool {
    let id = ObjectId {
        kind: Kind::Deployment,
        name: Task::Restore.name(&now.wanted.names),
    };
    let Some(live) = now.seen.live.get(&id).and_then(Object::as_deployment) else {
        return false;
    };
    now.seen.status.observed_generation == now.seen.spec_generation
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
