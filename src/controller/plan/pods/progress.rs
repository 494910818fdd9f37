//! Detects that a running automatic update has failed: a new pod has crashed, or no pod was replaced for too long. Pure.
//!
//! After the crash of a new data pod, the rolling update replaces no further healthy one. This module also decides when the update
//! replaces the pinned pod templates with the rendered ones.

use jiff::SignedDuration;

use crate::{
    api::{
        PipelineStatus, Reason,
        maintenance::{AutomaticUpdate, UpdateStage},
    },
    controller::{
        observe::PodFacts,
        plan::input::view::{GroupView, current_revision},
    },
};

/// How long an update may make no progress although none of its pods reports an error.
pub(crate) const STALL: SignedDuration = SignedDuration::from_mins(15);

pub(crate) fn active<'a>(now: &GroupView<'a>) -> Option<&'a AutomaticUpdate> {
    let state = now.observed.status.maintenance.as_ref()?;
    state.active_update()
}

/// Whether the pinned pod templates give way to the rendered ones. Another operator's templates need an update of their own.
pub(crate) fn renews_templates(now: &GroupView<'_>) -> bool {
    active(now).is_some_and(|update| {
        matches!(update.stage, UpdateStage::Running | UpdateStage::Failed)
            && update.renews_templates()
            && update.operator == now.desired.maintenance.offer.operator
    })
}

/// Why no further healthy data pod may be replaced: a server of the new revision has crashed.
pub(crate) fn hold(now: &GroupView<'_>) -> Option<String> {
    let update = active(now)?;
    let revision = current_revision(now.observed.stateful_set(&now.desired.names)?)?;
    let mut pods = now.observed.data.iter().map(|pod| &pod.facts);
    pods.find(|pod| pod.revision == revision && has_crashed(pod, update))
        .map(crash_message)
}

fn pods<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a PodFacts> + use<'a> {
    let data = now.observed.data.iter().map(|pod| &pod.facts);
    data.chain(now.observed.dukes.iter().map(|pod| &pod.facts))
}

fn is_new(pod: &PodFacts, update: &AutomaticUpdate) -> bool {
    !pod.terminating && pod.created >= update.started_at.as_ref().map(|it| it.0)
}

fn has_crashed(pod: &PodFacts, update: &AutomaticUpdate) -> bool {
    is_new(pod, update) && pod.restart.is_some()
}

fn crash_message(pod: &PodFacts) -> String {
    format!(
        "{} has restarted since its automatic update; read its previous log, and delete the pod if the update is not the cause",
        pod.name
    )
}

/// The crash of an updated server or Duke. It counts for as long as the pod exists.
pub(crate) fn crash(now: &GroupView<'_>, update: &AutomaticUpdate) -> Option<String> {
    let crashed = pods(now).find(|pod| has_crashed(pod, update));
    crashed.map(crash_message)
}

/// Whether the update waits for something that may rightly take long: a full sync, or a shard's turn.
pub(crate) fn is_busy(now: &GroupView<'_>, status: &PipelineStatus) -> bool {
    let mut reasons = status.conditions.iter().map(|it| it.reason.as_str());
    let is_syncing = status.nodes.iter().any(|it| it.sync.is_some())
        && reasons.all(|it| it != Reason::SyncFailing.as_str());
    let shard = now.desired.shard.as_ref();
    let lacks_turn = shard.is_some_and(|it| !it.may_update || it.step.is_some());
    is_syncing || (lacks_turn && !status.pending_restart.is_empty())
}

/// Whether no pod has been replaced for too long.
pub(crate) fn is_stalled(now: &GroupView<'_>, update: &AutomaticUpdate) -> bool {
    let settling = now.desired.maintenance.offer.settling;
    let is_stuck = pods(now).any(|it| is_new(it, update) && !it.ready && it.trouble.is_some());
    let limit = if is_stuck {
        settling
    } else {
        settling.max(STALL)
    };
    let created = pods(now).filter_map(|pod| pod.created);
    let progress = created.fold(update.since.0, Ord::max);
    now.observed.time.duration_since(progress) >= limit
}
