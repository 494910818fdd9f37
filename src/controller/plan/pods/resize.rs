//! Resizes the CPU and memory of running data pods, one at a time and the master last. Pure.
//!
//! When a new pod template differs only in those values, the up-to-date pods are marked with the template's *shape*: a hash of
//! everything else. A pod whose mark matches the StatefulSet is resized, then labelled with the new revision. Any other mark
//! leaves the pod to the rolling update, as does a failure until the values change again.
//! All state is in the pods, so any operator can continue.
//!
//! [`crate::controller::plan::config::sizing`] derives `maxmemory` from the lowest limit of the spec and all pods.
//! It therefore falls before the first limit does, and rises after the last one.

use std::cmp::Reverse;

use jiff::SignedDuration;
use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::PodTemplateSpec};
use kube::ResourceExt as _;

use crate::{
    api::{ResizePolicy, label},
    controller::{
        observe::{DataPod, MainContainer, ResizeFacts},
        plan::{
            input::{
                sizing::is_applied,
                view::{GroupView, current_revision},
            },
            step::{ApiRequest, Step, Target},
        },
        state::Outcomes,
    },
    kubernetes::{
        decode::Decode as _,
        resources::{RESIZABLE, Resources},
    },
    render::hash,
};

/// Begins the mark of a pod that could not be resized. The shape and a hash of the failed template follow.
const FAILED: &str = "failed-";
/// The mark of a pod that [`super::growth`] resizes. It only makes the resize observable, and never outdates the pod.
pub(super) const GROWING: &str = "growing";
/// How often the API server may refuse a resize before the pod is replaced instead.
const ATTEMPTS: u32 = 3;
/// How long a kubelet may take before the pod is replaced instead.
const PATIENCE: SignedDuration = SignedDuration::from_mins(1);

/// The template as the operator rendered it, without the API server's defaults.
fn rendered(set: &StatefulSet) -> Option<&String> {
    set.annotations().get(label::TEMPLATE)
}

fn shape(set: &StatefulSet) -> Option<String> {
    let mut template = PodTemplateSpec::decode(rendered(set)?.as_bytes()).ok()?;
    let containers = template.spec.as_mut()?.containers.iter_mut();
    for resources in containers.filter_map(|it| it.resources.as_mut()) {
        let values = resources.limits.iter_mut().chain(&mut resources.requests);
        for (name, value) in values.flatten() {
            if RESIZABLE.contains(&name.as_str()) {
                value.0.clear();
            }
        }
    }
    Some(hash::digest(&serde_json::to_vec(&template).ok()?))
}

fn failure(set: &StatefulSet) -> Option<String> {
    let template = hash::digest(rendered(set)?.as_bytes());
    Some(format!("{FAILED}{}-{template}", shape(set)?))
}

/// A failure ends when the values change, or when the kubelet applies them after all.
fn is_marked_for(resize: &ResizeFacts, set: &StatefulSet) -> bool {
    let mark = &resize.mark;
    let target = || set.spec.template.spec.as_ref().map(Resources::requested);
    let is_applied =
        || target().is_some_and(|it| resize.requested.includes(&it) && resize.actual.includes(&it));
    shape(set).is_some_and(|shape| match mark.strip_prefix(FAILED) {
        Some(rest) => {
            rest.starts_with(&shape) && (failure(set).as_ref() != Some(mark) || is_applied())
        }
        None => *mark == shape,
    })
}

pub(super) fn is_growing(pod: &DataPod) -> bool {
    pod.facts
        .resize
        .as_ref()
        .is_some_and(|it| it.mark == GROWING)
}

/// Whether a pod is marked for a change of the template.
pub(super) fn is_marked(pod: &DataPod) -> bool {
    pod.facts.resize.is_some() && !is_growing(pod)
}

pub(super) fn is_resizable(now: &GroupView<'_>, pod: &DataPod) -> bool {
    now.desired.pods.lifecycle.resize_policy == ResizePolicy::InPlace
        && pod.facts.is_living()
        && pod.facts.main == MainContainer::Running
}

/// Whether a resize will bring the pod up to date, so that it need not be replaced.
pub(crate) fn covers(now: &GroupView<'_>, pod: &DataPod) -> bool {
    pod.facts.resize.as_ref().is_some_and(|resize| {
        let live = now.observed.stateful_set(&now.desired.names);
        is_resizable(now, pod) && live.is_some_and(|live| is_marked_for(resize, live))
    })
}

/// The marks to set before the StatefulSet is updated to `desired`.
pub(crate) fn marks(now: &GroupView<'_>, desired: &StatefulSet) -> Vec<Step> {
    let live = now.observed.stateful_set(&now.desired.names);
    let Some(live) = live.filter(|live| rendered(live) != rendered(desired)) else {
        return Vec::new();
    };
    // The only copy cannot be replaced. The mark lets it be resized if the spec returns to its shape with other values.
    let is_irreplaceable = !now.desired.pods.persists
        && now.observed.data.iter().filter(|it| it.facts.ready).count() == 1;
    let Some(mark) =
        shape(live).filter(|mark| is_irreplaceable || shape(desired).as_ref() == Some(mark))
    else {
        return Vec::new();
    };
    let pods = now.observed.data.iter();
    pods.filter(|pod| is_resizable(now, pod) && !is_marked(pod))
        .filter(|pod| current_revision(live) == Some(pod.facts.revision.as_str()))
        .map(|pod| {
            step(
                pod,
                |it| ApiRequest::MarkPod(it, mark.clone()),
                "can be resized in place",
            )
        })
        .collect()
}

/// The next step, or what it waits for. `None` if no pod is being resized.
pub(crate) fn next(now: &GroupView<'_>, outcomes: &Outcomes) -> Option<Result<Step, String>> {
    let is_master = |pod: &DataPod| now.master.is_some_and(|it| it.ordinal == pod.ordinal);
    let pods = now.observed.data.iter().filter(|pod| covers(now, pod));
    let pod = pods.min_by_key(|pod| (is_master(pod), Reverse(pod.ordinal)))?;
    let (name, resize) = (&pod.facts.name, pod.facts.resize.as_ref()?);
    let live = now.observed.stateful_set(&now.desired.names)?;
    let revision = current_revision(live)?;
    let target = Resources::requested(live.spec.template.spec.as_ref()?);
    Some(if !resize.requested.includes(&target) {
        request(now, pod, target, outcomes)
    } else if resize.actual.includes(&target) {
        let finish = |it| ApiRequest::FinishResize(it, revision.to_owned());
        Ok(step(pod, finish, "was resized in place"))
    } else if is_stuck(now, resize) {
        Ok(give_up(now, pod))
    } else {
        Err(format!("waiting for the kubelet to resize {name}"))
    })
}

fn request(
    now: &GroupView<'_>,
    pod: &DataPod,
    target: Resources,
    outcomes: &Outcomes,
) -> Result<Step, String> {
    if let Some(desired) = now.desired.config.live.get("maxmemory") {
        let present = pod.answer.given().and_then(|it| it.config.get("maxmemory"));
        if !present.is_some_and(|present| is_applied("maxmemory", desired, present)) {
            let name = &pod.facts.name;
            return Err(format!("{name} must apply maxmemory before it is resized"));
        }
    }
    let resize = step(
        pod,
        |it| ApiRequest::ResizePod(it, target),
        "is being resized in place",
    );
    let is_refused = resize.action.request().is_some_and(|(target, content)| {
        let refusal = outcomes.refusals.get(&target);
        refusal.is_some_and(|it| it.content == content && it.failures >= ATTEMPTS)
    });
    Ok(if is_refused {
        give_up(now, pod)
    } else {
        resize
    })
}

pub(super) fn is_stuck(now: &GroupView<'_>, resize: &ResizeFacts) -> bool {
    let is_late = |since| now.observed.time.duration_since(since) >= PATIENCE;
    resize.is_infeasible || resize.pending_since.is_some_and(is_late)
}

fn give_up(now: &GroupView<'_>, pod: &DataPod) -> Step {
    let mark = now
        .observed
        .stateful_set(&now.desired.names)
        .and_then(failure);
    let why = "cannot be resized in place and will be replaced";
    step(
        pod,
        |it| ApiRequest::MarkPod(it, mark.unwrap_or_else(|| FAILED.to_owned())),
        why,
    )
}

fn step(pod: &DataPod, request: impl FnOnce(Target) -> ApiRequest, why: &str) -> Step {
    let name = &pod.facts.name;
    request(Target::new(name, &pod.facts.uid)).step(format!("{name} {why}"))
}
