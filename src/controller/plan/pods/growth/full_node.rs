//! Handles pods for which a node has too little memory. Pure.
//!
//! A resize that does not fit waits for ever, and autoscalers add nodes only for pods that cannot be scheduled. If one pod
//! alone lacks the new size, growth records that size anyway, and the rolling update replaces the pod. The others then get
//! the larger `maxmemory` even if the replacement finds no node. With several such pods that gain is uncertain, so the user decides.
//!
//! The replacement needs three or more data pods, all Ready, so that the master keeps a replica. A resize that may still succeed gets five
//! minutes first.

use jiff::SignedDuration;

use super::size::Size;
use crate::controller::{
    observe::ResizeFacts,
    plan::{input::view::GroupView, pods::storage::spelled},
};

/// How long a node has to make room for a resize.
const PATIENCE: SignedDuration = SignedDuration::from_mins(5);
/// The replacement may find no node, and the master must keep a replica meanwhile.
const PODS_MIN: u16 = 3;

/// Whether to replace a pod whose resize is stuck, or else the advice. `is_last` is whether all other running pods have grown.
pub(super) fn may_replace(
    now: &GroupView<'_>,
    (name, resize): (&str, &ResizeFacts),
    target: Size,
    is_last: bool,
) -> Result<(), String> {
    let ready = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.ready)
        .count();
    let is_late = |since| now.observed.time.duration_since(since) >= PATIENCE;
    let borrows = now.desired.pods.one_pod.is_some();
    let remedy = if is_last && !borrows && now.desired.data < PODS_MIN {
        format!(
            "set spec.pipeline.replicas to {PODS_MIN}, so that the operator can replace the pod"
        )
    } else if !is_last || borrows || ready < usize::from(now.desired.data) {
        format!(
            "set spec.pipeline.resources.limits.memory to {} and raise the request with it. That replaces the pods, so \
             other nodes or an autoscaler must have room for them",
            spelled(target.limit)
        )
    } else if resize.pending_since.is_none_or(is_late) {
        return Ok(());
    } else {
        let minutes = PATIENCE.as_mins();
        format!("wait for the operator to replace the pod after {minutes} minutes")
    };
    let harmless = if resize.is_infeasible {
        ""
    } else {
        "free memory on its node, or "
    };
    Err(format!(
        "the kubelet has not resized {name}; {harmless}{remedy}"
    ))
}

/// Explains a pod that cannot start with a limit above the spec's.
pub(super) fn unplaced(now: &GroupView<'_>, size: Size) -> Option<String> {
    let limit = spelled(size.grown()?);
    let mut pods = now.observed.data.iter().map(|pod| &pod.facts);
    let lacks_memory = |why: &String| why.contains("Insufficient memory");
    let pending =
        pods.find(|it| it.node.is_none() && it.trouble.as_ref().is_some_and(lacks_memory));
    let is_rejected = now.observed.data.len() < usize::from(now.desired.data)
        && now.observed.warnings.iter().any(|it| it.contains("memory"));
    let (problem, remedy) = match pending {
        Some(pod) => (
            format!("no node has room for {}", pod.name),
            "Free memory on a node that can run the pod, or add such a node",
        ),
        None if is_rejected => (
            "Kubernetes rejects a data pod".to_owned(),
            "Change what the namespace admits",
        ),
        None => return None,
    };
    let purpose = if now.is_following() {
        "to copy the source's data"
    } else {
        "since they have grown"
    };
    Some(format!(
        "{problem}: the data pods ask for a memory limit of {limit} {purpose}, which spec.maintenance.growTo.memory allows. \
         {remedy}. If the data needs less, lower that bound"
    ))
}
