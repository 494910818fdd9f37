//! Has a Duke made anew when one node holds a majority of them while another is free. Pure.
//!
//! Nodes that are drained one after the other leave the Dukes together on the last one. The scheduler spreads them
//! whenever they are made, so the pod of one of them is deleted, in a group that lacks nothing. It may put the new one
//! there again, because the drained node is still cordoned, or gone for good: the pauses between attempts double.

use std::time::Duration;

use k8s_openapi::api::apps::v1::Deployment;

use super::crowd::Crowd;
use crate::{
    controller::{
        plan::{
            input::{mode::Change, view::GroupView},
            step::{Action, Removal, Step},
        },
        state::{Crowding, MasterState},
    },
    kubernetes::backoff::doubled,
};

/// How long a node has to be crowded: the others may be about to get their Dukes.
const PATIENCE: Duration = Duration::from_mins(1);
/// The longest pause from one attempt to the next.
const PAUSE_MAX: Duration = Duration::from_hours(24);

/// The next Duke to be made anew, if it is time for that and the operator `is_idle` otherwise.
#[must_use]
pub fn respread(
    now: &GroupView<'_>,
    deployment: Option<&Deployment>,
    state: &mut MasterState,
    is_idle: bool,
) -> Option<Step> {
    let Some(crowd) = Crowd::of(now) else {
        // While a pod is replaced the node is not crowded: that is no sign that it helped.
        let mut dukes = now.observed.dukes.iter();
        if dukes.all(|duke| duke.facts.may_serve(now.observed.time))
            && may_spare_one(now, deployment)
        {
            state.crowding = None;
        }
        return None;
    };
    let at = now.observed.at;
    let crowding = state.crowding.get_or_insert(Crowding {
        since: at,
        attempts: 0,
    });
    let pause = doubled(PATIENCE, crowding.attempts, PAUSE_MAX);
    let is_due = at.duration_since(crowding.since) >= pause;
    if !(is_due && is_idle && now.may(Change::RollingUpdate) && may_spare_one(now, deployment)) {
        return None;
    }
    let last = crowd.dukes.last()?;
    let mut dukes = now.observed.dukes.iter();
    let pod = dukes.find(|duke| duke.facts.name == **last)?;
    (crowding.since, crowding.attempts) = (at, crowding.attempts.saturating_add(1));
    let (node, room) = (crowd.node, crowd.room());
    let why = format!("rescheduling {last}: node {node} has a majority of the Dukes, while {room}");
    Some(Step::new(
        Action::delete_pod(&pod.facts, Removal::Eviction),
        why,
    ))
}

/// Whether nothing is lost by the absence of any one Duke for a moment.
fn may_spare_one(now: &GroupView<'_>, deployment: Option<&Deployment>) -> bool {
    let agreeing = now
        .remembering()
        .filter(|(_, report)| super::is_up_to_date(now, report));
    let all = usize::try_from(now.desired.dukes).is_ok_and(|desired| agreeing.count() == desired);
    let is_listed = now
        .newest
        .is_some_and(|newest| newest.size() == now.desired.dukes);
    let is_whole = all && is_listed && now.observed.dukes.len() > 2;
    let is_led = now.master_answers() && !now.is_failing_over() && !now.master_is_down();
    is_whole && is_led && super::dukes_are_updated(now, deployment)
}
