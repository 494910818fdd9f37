//! How far an in-place resize of a pod has come. Pure.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;

use super::trouble;
use crate::{
    api::{label, quantity},
    kubernetes::{pod::main_status, resources::Resources},
};

/// A pod that the operator has marked for an in-place resize.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[doc(hidden)]
pub struct ResizeFacts {
    /// The value of the mark.
    pub mark: String,
    /// What the pod's spec asks for.
    pub requested: Resources,
    /// What its containers run with.
    pub actual: Resources,
    /// Whether its node can never satisfy the request.
    pub is_infeasible: bool,
    /// Since when the kubelet has deferred the request or tried to apply it.
    pub pending_since: Option<Timestamp>,
}

pub(super) fn of(pod: &Pod) -> Option<ResizeFacts> {
    let mark = pod.annotations().get(label::RESIZING)?.clone();
    let pending = trouble::condition(pod, "PodResizePending");
    let unfinished = pending.or_else(|| trouble::condition(pod, "PodResizeInProgress"));
    Some(ResizeFacts {
        mark,
        requested: Resources::requested(pod.spec.as_ref()?),
        actual: Resources::actual(pod),
        is_infeasible: pending.is_some_and(|it| it.reason.as_deref() == Some("Infeasible")),
        pending_since: unfinished.and_then(|it| Some(it.last_transition_time.as_ref()?.0)),
    })
}

/// The main container's memory limit. During a resize, the lower of the `requested` and the actual one.
pub(super) fn memory_limit(pod: &Pod, requested: u64) -> u64 {
    let actual = main_status(pod).and_then(|main| main.resources.as_ref());
    let actual = actual.and_then(|it| quantity::memory(it.limits.as_ref()));
    // No kubelet applies an implausible limit, so `maxmemory` must not follow it.
    actual
        .filter(|it| *it < requested || requested < quantity::PLAUSIBLE)
        .unwrap_or(requested)
}
