//! Raises the memory limit of running pods. Pure.
//!
//! The pods grow first. Only when all have the new limit does the status record it, and the pod template and `maxmemory`
//! follow. A refused resize therefore leaves no outdated pod for the rolling update, and nothing to take back.
//! The one exception is a single pod on a [full node](super::full_node).

use super::{
    Growth, PAUSED, full_node, is_reported, refusal,
    size::{self, FULL_PERCENT, Size},
};
use crate::{
    api::{ConditionType, Reason, ResizePolicy},
    controller::{
        observe::DataPod,
        plan::{
            input::{
                mode::{Activity, Change},
                remedy::adapted,
                view::GroupView,
            },
            pods::{resize, storage::spelled, successor},
            step::{ApiRequest, Step, Target},
        },
        state::{Outcomes, PodsState},
    },
    kubernetes::admission::Obstacle,
};

/// Replaces [`FULL_PERCENT`] while a resize is under way or an obstacle is reported.
const STILL_FULL_PERCENT: u64 = 65;
/// Follows an obstacle that costs keys.
const EVICTS: &str = ". Meanwhile, the master evicts keys";

pub(super) fn plan(
    now: &GroupView<'_>,
    size: Option<Size>,
    is_rewritten: bool,
    state: &mut PodsState,
    outcomes: &Outcomes,
    growth: &mut Growth,
) {
    if now.mode().activity == Activity::Hibernating {
        return;
    }
    let live = now.observed.stateful_set(&now.desired.names);
    let is_settled =
        !is_rewritten && size.is_none_or(|it| live.and_then(size::limit_of) == Some(it.limit));
    let eviction = size.and_then(|it| measure(now, it, state));
    let consequence = if eviction.is_some() { EVICTS } else { "" };
    growth
        .findings
        .extend(eviction.map(|why| (Reason::GrowthTooSlow, why)));
    let size = match size.map(|it| is_full(now, it, state).map(|is_full| is_full.then_some(it))) {
        Some(Ok(size)) => size,
        Some(Err(why)) => {
            let message = format!("memory cannot grow: {why}");
            growth.findings.push((Reason::GrowthBlocked, message));
            None
        }
        None => None,
    };
    if let Some(size) = size.filter(|it| it.limit < it.bound) {
        let target = size.next();
        let outcome = if !now.may(Change::RollingUpdate) {
            Err(PAUSED.to_owned())
        } else if is_settled {
            grow(now, target, state, outcomes, growth)
        } else if is_rewritten || live.is_none() {
            Ok(())
        } else {
            Err("an update of the StatefulSet is held back; see the condition Updated".to_owned())
        };
        let limit = spelled(target.limit);
        growth.findings.push(match outcome {
            Ok(()) => (Reason::Growing, format!("memory is growing to {limit}")),
            Err(why) => (
                Reason::GrowthBlocked,
                blocked_prefix(target) + &why + consequence,
            ),
        });
        return;
    }
    // A cache is full by design.
    if let Some(size) = size.filter(|_| !now.servers().any(|(_, it)| it.usage.evicts_any_key())) {
        let message = format!(
            "memory is filling up at its bound of {}; raise spec.maintenance.growTo.memory, or delete keys",
            spelled(size.bound)
        );
        growth.findings.push((Reason::GrowthLimitReached, message));
    }
    if is_settled && now.may(Change::RollingUpdate) {
        let marked = now
            .observed
            .data
            .iter()
            .filter(|pod| resize::is_growing(pod));
        growth.steps.extend(marked.map(|pod| {
            let finish = |it| ApiRequest::FinishResize(it, pod.facts.revision.clone());
            step(pod, finish, "needs no further memory")
        }));
    }
}

/// Notes the master's use of memory. Returns a message if it has recently evicted keys below the bound.
fn measure(now: &GroupView<'_>, size: Size, state: &mut PodsState) -> Option<String> {
    let (fill, at) = (&mut state.fill, now.observed.at);
    let master = now.master.filter(|_| now.master_answers());
    if let Some(report) = master.and_then(|it| it.answer.given()) {
        fill.update(
            report,
            size.max_memory(now)?,
            now.observed.spec_generation,
            at,
        );
    }
    let most = size.with_limit(size.bound).max_memory(now)?;
    fill.has_evicted_below(most, at).then(|| {
        let is_between = size.grown().is_some() && size.limit < size.bound;
        let above = is_between.then(|| format!(" above {}", spelled(size.limit)));
        format!(
            "the master evicted keys before memory had grown to its bound of {}; to leave room for such bursts, raise \
             spec.pipeline.resources.limits.memory{}, at most to that bound, and raise the request with it",
            spelled(size.bound),
            above.unwrap_or_default()
        )
    })
}

/// Whether a server needs more memory now or soon, or else why the spec rules growth out.
fn is_full(now: &GroupView<'_>, size: Size, state: &PodsState) -> Result<bool, &'static str> {
    if now.desired.pods.lifecycle.resize_policy == ResizePolicy::Restart {
        return Err("that needs an in-place resize; remove spec.pipeline.resizePolicy");
    }
    // A server's own `maxmemory` lags behind a step, and would cause a second one.
    let max_memory = size.max_memory(now).ok_or(
        "maxmemory does not follow the limit; remove the maxmemory directive, or a maxMemoryPercent of 0",
    )?;
    let percent = if is_reported(now) || now.observed.data.iter().any(resize::is_growing) {
        STILL_FULL_PERCENT
    } else {
        FULL_PERCENT
    };
    // Only the master refuses writes, and a replica may hold two copies during a full sync.
    let is_judged = |pod: &DataPod| now.master.is_none_or(|it| it.ordinal == pod.ordinal);
    let servers = now
        .servers()
        .filter(|(pod, it)| is_judged(pod) && !it.loading);
    let used = servers.map(|(_, it)| it.usage.counted.max(it.usage.dataset));
    let fills_fast = size.limit < size.bound && state.fill.threatens(max_memory, now.observed.at);
    Ok(fills_fast || used.max() >= Some(max_memory / 100 * percent))
}

/// Plans the next requests towards `target`, or records it when all running pods have it. The error is an obstacle.
fn grow(
    now: &GroupView<'_>,
    target: Size,
    state: &mut PodsState,
    outcomes: &Outcomes,
    growth: &mut Growth,
) -> Result<(), String> {
    let pods = || {
        let all = now.observed.data.iter();
        all.filter(|pod| resize::is_resizable(now, pod))
    };
    if pods().next().is_none() || pods().any(resize::is_marked) {
        return Ok(());
    }
    let small: Vec<_> = pods()
        .filter(|pod| pod.facts.memory_limit.is_some_and(|it| it < target.limit))
        .collect();
    if small.is_empty() {
        growth.memory = Some(target.limit);
        return Ok(());
    }
    let (resources, is_last) = (target.resources(), small.len() == 1);
    let (asked, unasked): (Vec<&DataPod>, Vec<_>) = small.into_iter().partition(|pod| {
        let resize = pod.facts.resize.as_ref();
        resize.is_some_and(|it| it.requested.includes(&resources))
    });
    let mut obstacle = None;
    if !unasked.is_empty() && is_admitted(now, target, state, &mut growth.steps)? {
        for pod in unasked {
            if pod.facts.resize.is_none() {
                let mark = |it| ApiRequest::MarkPod(it, resize::GROWING.to_owned());
                growth.steps.push(step(pod, mark, "needs more memory"));
            }
            let request = step(
                pod,
                |it| ApiRequest::ResizePod(it, resources.clone()),
                "is growing",
            );
            let refused = refusal(&request, outcomes).map(|why| {
                format!(
                    "{why}. If the cluster cannot resize pods in place, as before Kubernetes 1.33, set \
                     spec.pipeline.resources.limits.memory to {} and raise the request with it",
                    spelled(target.limit)
                )
            });
            obstacle = obstacle.or(refused);
            growth.steps.push(request);
        }
    }
    let stuck = asked.into_iter().find_map(|pod| {
        let resize = pod.facts.resize.as_ref()?;
        resize::is_stuck(now, resize).then_some((pod, resize))
    });
    match (obstacle, stuck) {
        (Some(why), _) => return Err(why),
        (None, Some((pod, resize))) => {
            full_node::may_replace(now, (&pod.facts.name, resize), target, is_last)?;
            growth.memory = Some(target.limit);
        }
        (None, None) => {}
    }
    Ok(())
}

/// Whether a dry run has shown that all pods fit into the namespace at the new size, and could be recreated with it.
fn is_admitted(
    now: &GroupView<'_>,
    target: Size,
    state: &mut PodsState,
    steps: &mut Vec<Step>,
) -> Result<bool, String> {
    let trial = now
        .observed
        .stateful_set(&now.desired.names)
        .and_then(|live| {
            let mut set = live.clone();
            target.apply(&mut set);
            successor::of_data(now, &set, format!("growth to {}", target.limit))
        });
    let Some(trial) = trial else {
        return Ok(false);
    };
    let hold = successor::check(now, (trial, "larger data pods"), state, steps);
    match hold.map(|it| it.obstacle) {
        None => Ok(true),
        // A restarted operator has no verdict yet.
        Some(None) => reported_obstacle(now, target).map_or(Ok(false), Err),
        Some(Some(Obstacle::Quota { cause, .. })) => Err(format!("{cause}; raise the quota")),
        Some(Some(Obstacle::Rejected(cause))) => {
            Err(format!("{cause}; change what the namespace admits"))
        }
    }
}

fn blocked_prefix(target: Size) -> String {
    format!("memory cannot grow to {}: ", spelled(target.limit))
}

/// The obstacle to `target` in the status, unless that is a pause.
fn reported_obstacle(now: &GroupView<'_>, target: Size) -> Option<String> {
    let reported = ConditionType::Maintained.find(&now.observed.status.conditions)?;
    let why = reported.message.strip_prefix(&blocked_prefix(target))?;
    let why = why.strip_suffix(EVICTS).unwrap_or(why);
    (adapted(now.desired, why) != adapted(now.desired, PAUSED)).then(|| why.to_owned())
}

fn step(pod: &DataPod, request: impl FnOnce(Target) -> ApiRequest, why: &str) -> Step {
    let name = &pod.facts.name;
    request(Target::new(name, &pod.facts.uid)).step(format!("{name} {why}"))
}
