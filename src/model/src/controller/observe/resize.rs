//! Reads the progress of a pod's in-place resize from its annotations and status. No I/O.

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
pub struct ResizeFacts {
    /// The value of the annotation [`label::RESIZING`]. After a failure, a hyphen and the hashes of the failed template follow.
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
    let mut mark = pod.annotations().get(label::RESIZING)?.clone();
    if let Some(template) = pod.annotations().get(label::FAILED_RESIZE) {
        mark.extend(["-", template]);
    }
    let pending = trouble::condition(pod, "PodResizePending");
    // Until the kubelet has seen a corrected request, the condition is about the previous one.
    let pending = pending.filter(|it| {
        it.observed_generation.is_none() || it.observed_generation >= pod.metadata.generation
    });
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    #[test]
    fn a_failure_is_read_with_its_template() {
        let annotations = json!({ (label::RESIZING): "failed", (label::FAILED_RESIZE): "a-b" });
        let pod =
            json!({ "metadata": { "annotations": annotations }, "spec": { "containers": [] } });
        assert_eq!(
            of(&Pod::decode_value(&pod).unwrap()).unwrap().mark,
            "failed-a-b"
        );
    }

    #[test]
    fn the_refusal_of_an_earlier_request_is_ignored() {
        for (observed, expected) in [(Some(2), false), (Some(3), true), (None, true)] {
            let condition = json!({ "type": "PodResizePending", "reason": "Infeasible", "observedGeneration": observed });
            let pod = json!({
                "metadata": { "generation": 3, "annotations": { (label::RESIZING): "shape" } },
                "spec": { "containers": [] },
                "status": { "conditions": [condition] },
            });
            assert_eq!(
                of(&Pod::decode_value(&pod).unwrap()).unwrap().is_infeasible,
                expected
            );
        }
    }
}
