//! Keeps a restart request active after its annotation is removed or reverted.
//!
//! `kubectl replace` and Flux remove annotations that the manifest lacks. That must not count as another request.

use std::borrow::Cow;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::PodTemplateSpec;
use kube::{ResourceExt as _, api::ObjectMeta};

use crate::{
    api::{Pipeline, label},
    kubernetes::{decode::Decode as _, store::Caches},
};

/// The Pipeline with the latest restart request that it or its workloads have.
pub(super) fn with_latest_request<'a>(
    pipeline: &'a Pipeline,
    caches: &Caches,
    now: Timestamp,
) -> Cow<'a, Pipeline> {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let names = pipeline.names();
    // A storage change deletes the StatefulSet for a moment.
    let applied = match caches.stateful_sets.get(namespace, &names.data()) {
        Some(set) => applied(&set.metadata),
        None => caches
            .deployments
            .get(namespace, &names.duke())
            .and_then(|it| applied(&it.metadata)),
    };
    let written = pipeline.annotations().get(label::RESTARTED_AT);
    let Some(applied) =
        applied.filter(|applied| written.is_none_or(|it| is_reverted(it, applied, now)))
    else {
        return Cow::Borrowed(pipeline);
    };
    let mut pipeline = pipeline.clone();
    pipeline
        .annotations_mut()
        .insert(label::RESTARTED_AT.to_owned(), applied);
    Cow::Owned(pipeline)
}

/// The request in the template that the operator rendered. `kubectl rollout restart` changes only the live template.
fn applied(workload: &ObjectMeta) -> Option<String> {
    let text = workload.annotations.as_ref()?.get(label::TEMPLATE);
    let text = text.filter(|it| it.contains(label::RESTARTED_AT))?;
    let template = PodTemplateSpec::decode(text.as_bytes()).ok()?;
    template.metadata?.annotations?.remove(label::RESTARTED_AT)
}

/// An applied time in the future comes from a wrong clock, and must not block later requests.
fn is_reverted(written: &str, applied: &str, now: Timestamp) -> bool {
    let times = written
        .parse::<Timestamp>()
        .ok()
        .zip(applied.parse::<Timestamp>().ok());
    times.is_some_and(|(written, applied)| written < applied && applied <= now)
}
