//! Evicts a Duke when one node holds a majority of them while another node is free. Pure.
//!
//! Draining nodes one after another leaves the Dukes together on the last one. The scheduler spreads only new pods, so the
//! operator evicts one Duke, provided that the group is healthy. The replacement may land on the same node, because the drained
//! node is still cordoned or was removed, so the pause between attempts doubles.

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

/// How long a node must hold a majority before the first eviction. The other nodes may be about to get their Dukes.
const PATIENCE: Duration = Duration::from_mins(1);
/// The longest pause from one attempt to the next.
const PAUSE_MAX: Duration = Duration::from_hours(24);

/// Evicts one Duke, if an attempt is due and the plan has no other step (`is_idle`).
#[must_use]
pub fn respread(
    now: &GroupView<'_>,
    deployment: Option<&Deployment>,
    state: &mut MasterState,
    is_idle: bool,
) -> Option<Step> {
    let Some(crowd) = Crowd::of(now) else {
        // The majority also disappears while a pod is being replaced, which does not show that the eviction helped.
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

/// Whether the group can safely lose any one Duke for a moment.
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
