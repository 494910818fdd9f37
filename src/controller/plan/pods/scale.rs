//! Scale-down: when pods leave the Dukes' list, and when the StatefulSet shrinks. Pure.
//!
//! Once every remaining pod has all the data, the departing pods are removed from the Dukes' list, so that none of them can be
//! promoted. The StatefulSet then shrinks by one ordinal at a time, each subject to [`super::disruption`]. [`super::roll`] moves
//! the master to a remaining pod beforehand.
//!
//! If writes are confirmed, pods also leave the list one at a time, because the number of witnesses that the Dukes need depends
//! on the recorded pods.

use super::{
    disruption::{frees_room, may_leave, those_who_stay_hold},
    storage,
};
use crate::controller::plan::{
    input::view::GroupView,
    step::{Action, Removal, Step},
};

/// The ordinal below which data pods are on the Dukes' list. The master is listed whatever its ordinal.
#[must_use]
pub fn of_record(now: &GroupView<'_>) -> u16 {
    let desired = now.desired.data;
    let room = frees_room(now);
    match now.live_data() {
        // While a remaining pod lacks data, a departing one may have the only copy.
        Some(live) if live > desired && room.is_none() && those_who_stay_hold(now).is_err() => live,
        Some(live) if live > desired && now.desired.master.durability.is_confirmed() => {
            let is_last_one_missed = now.observed.status.data_nodes.len() > usize::from(live);
            live.saturating_sub(u16::from(!is_last_one_missed))
        }
        Some(_) | None => room.unwrap_or(desired),
    }
}

/// How many data pods the StatefulSet may have for the moment.
#[must_use]
pub fn data_now(now: &GroupView<'_>) -> u16 {
    let desired = now.desired.data;
    match now.live_data() {
        Some(live) if live > desired && waits(now).is_none() => live.saturating_sub(1),
        Some(live) if live > desired => live,
        Some(_) | None => desired,
    }
}

/// Deletes a pod that a scale-down has already removed from the StatefulSet, if Kubernetes will not.
///
/// Its controller removes no pod while it fails to create or update another one, which may be waiting for this pod's quota.
pub(crate) fn remove_leftover(now: &GroupView<'_>) -> Option<Step> {
    let live = now
        .observed
        .stateful_set(&now.desired.names)?
        .spec
        .replicas?;
    let live = u16::try_from(live)
        .ok()
        .filter(|it| *it >= now.desired.data)?;
    let mut pods = now.observed.data.iter();
    let pod = pods.rfind(|it| it.ordinal >= live && !it.facts.terminating)?;
    let is_stalled = pods.filter(|it| it.ordinal < live).count() < usize::from(live)
        || storage::first_without_claim(now).is_some_and(|it| it.ordinal < live);
    let has_other_master =
        now.master_answers() && now.master.is_some_and(|it| it.ordinal != pod.ordinal);
    (is_stalled && has_other_master).then(|| {
        let removal = Removal::Deletion {
            resource_version: pod.facts.resource_version.clone(),
            grace_period: None,
        };
        let why = format!("{}: scaling down removes it", pod.facts.name);
        Step::new(Action::delete_pod(&pod.facts, removal), why)
    })
}

/// Why the highest ordinal does not leave yet, if one is to leave.
#[must_use]
pub fn waits(now: &GroupView<'_>) -> Option<String> {
    let live = now.live_data().filter(|live| *live > now.desired.data)?;
    let ordinal = live.saturating_sub(1);
    if let Err(why) = may_leave(now, ordinal) {
        let mut remaining = now
            .observed
            .data
            .iter()
            .filter(|pod| pod.ordinal < now.desired.data);
        let unscheduled =
            remaining.find(|pod| pod.facts.node.is_none() && pod.facts.trouble.is_some());
        return Some(match unscheduled {
            Some(pod) => format!(
                "{why}; make room for {}, for example by adding a node",
                pod.facts.name
            ),
            None => why,
        });
    }
    let pod = now.observed.data.iter().find(|pod| pod.ordinal == ordinal);
    let address = pod?.address()?;
    let mut answering = now.answering().filter(|(duke, _)| !duke.facts.terminating);
    let knows = answering.find(|(_, report)| {
        let mut nodes = report.nodes.iter();
        nodes.any(|server| server.address == address)
    })?;
    Some(format!("{} still monitors it", knows.0.facts.name))
}
