//! Reports the result of a plan in the status, events, metrics and logs.
//!
//! The status is written only if it has changed, and conditional on the version that it was computed from. If two operators write
//! over the same version, the second is therefore rejected.

use tracing::{debug, info, warn};

use super::{
    apply::{Error, Executor},
    plan::{
        Plan,
        step::{Step, answer::OrderAnswer},
    },
    state::Unkept,
};
use crate::{
    api::PipelineStatus,
    kubernetes::event::{EventSink, publish, send},
};

mod backup;
pub mod event;

/// Writes the status, if it differs from the one `before`, and shows it in the metrics.
///
/// # Errors
/// When the API server refuses the status.
pub async fn write_status(
    executor: &Executor<'_>,
    before: &PipelineStatus,
    resource_version: &str,
    plan: &Plan,
    unkept: &mut Option<Box<Unkept>>,
) -> Result<(), Error> {
    let after = &plan.status;
    if !after.waiting_for.is_empty() {
        debug!(
            waiting = after.waiting_for.join("; "),
            "reconcile is waiting"
        );
    }
    let is_futile = unkept
        .as_ref()
        .is_some_and(|known| known.is_repeated(before, after));
    if after != before && !is_futile {
        let written = executor
            .write_status("WriteStatus", after, resource_version)
            .await?;
        let found = Unkept::of(after, written.status.unwrap_or_default());
        if found.is_some() && unkept.is_none() {
            warn!("the API server dropped status fields; apply the CRD of this operator version");
        }
        *unkept = found;
    }
    let (namespace, name) = (executor.namespace, executor.name);
    executor.metrics.show(namespace, name, after, plan.figures);
    // Neither the first master nor the same pod at a new address counts as a change.
    let [former, present] = [before, after].map(event::last_pod);
    if event::has_new_master(before, after) && !former.is_empty() && former != present {
        executor.metrics.master_changed(namespace, name);
    }
    Ok(())
}

/// Publishes events for the differences between the previous and the newly written status.
pub async fn publish_changes(
    sink: &EventSink<'_>,
    before: &PipelineStatus,
    after: &PipelineStatus,
) {
    if event::has_new_master(before, after) {
        info!(
            from = event::last_pod(before),
            to = event::last_pod(after),
            address = after.last_master.as_ref().map_or("", |last| &last.address),
            epoch = after.epoch,
            "recorded a new master"
        );
    }
    for event in event::of_change(before, after) {
        publish(sink, event).await;
    }
}

/// Publishes events for the completed steps that matter to users.
pub async fn publish_steps(sink: &EventSink<'_>, steps: &[&Step]) {
    for event in steps.iter().filter_map(|step| event::of_step(step)) {
        publish(sink, event).await;
    }
}

/// Publishes the answer to a user's request.
pub async fn publish_answer(sink: &EventSink<'_>, answer: &OrderAnswer) {
    send(sink.recorder, &event::of_answer(answer), &sink.subject).await;
}
