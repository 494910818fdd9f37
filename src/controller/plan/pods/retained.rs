//! The PVCs that a group finds outside its desired pods: which it compares, and which a new pod may overwrite. Pure.
//!
//! Any PVC of a deleted Pipeline may have the newest data. A recreated group therefore runs a pod on each until it has a master,
//! and then scales down as usual. A scale-down marks the PVC that it leaves as superseded, so a later group does not depend on it.

use super::scale;
use crate::{
    api::{FollowStage, label::SUPERSEDED, rule::DATA_REPLICAS_MAX},
    controller::{
        observe::{ClaimFacts, DataPod},
        plan::{
            input::view::GroupView,
            step::{ApiRequest, Step, Target},
        },
    },
    redis_client::node::Role,
};

/// The PVCs that pods would mount and that may hold data, by ordinal.
fn claims<'a>(now: &GroupView<'a>) -> impl Iterator<Item = (u16, &'a ClaimFacts)> + use<'a> {
    let has_volumes = now.desired.pods.lifecycle.volume_size.is_some();
    let all = now.observed.claims.iter().map(|(at, claim)| (*at, claim));
    all.filter(move |(ordinal, claim)| {
        let is_mountable =
            claim.volume.has_template_name && i32::from(*ordinal) < DATA_REPLICAS_MAX;
        has_volumes && is_mountable && !claim.leaving && !claim.volume.is_blank
    })
}

/// Whether the group has neither had a master nor begun to copy its data from elsewhere.
fn is_undecided(now: &GroupView<'_>) -> bool {
    now.observed.status.last_master.is_none()
        && matches!(now.stage(), None | Some(FollowStage::Pending))
        && now.servers().all(|(_, it)| it.role != Role::Master)
}

/// Whether a recreated group has a PVC that was in use until its predecessor's end.
fn has_current_claim(now: &GroupView<'_>) -> bool {
    claims(now).any(|(_, claim)| claim.inherited && !claim.superseded)
}

/// Whether a recreated group's bootstrap leaves out a PVC, because a scale-down left it and a later one remains.
pub(crate) fn is_passed_over(now: &GroupView<'_>, ordinal: u16) -> bool {
    is_last_resort(now, ordinal) && has_current_claim(now)
}

/// Whether a recreated group knows that a PVC lacks its predecessor's last writes.
pub(crate) fn is_last_resort(now: &GroupView<'_>, ordinal: u16) -> bool {
    let claim = now.observed.claims.get(&ordinal);
    claim.is_some_and(|it| it.superseded) && is_undecided(now)
}

/// How many data pods the group needs to reach every PVC that may have the newest data.
pub(crate) fn pods_needed(now: &GroupView<'_>) -> u16 {
    let last = if is_undecided(now) {
        // A backup is better than a superseded PVC.
        let has_better = has_current_claim(now) || now.desired.master.follow.origin.is_some();
        let retained = claims(now).filter(|(_, it)| it.inherited && !(it.superseded && has_better));
        retained.map(|(ordinal, _)| ordinal).max()
    } else {
        // The StatefulSet may have been deleted before a scale-down had moved the master.
        let master = now.observed.status.last_master.as_ref();
        let master = master.and_then(|it| now.desired.names.ordinal(&it.pod));
        master.filter(|ordinal| {
            let is_left_out = now.live_data() <= Some(*ordinal) && !now.master_answers();
            is_left_out && claims(now).any(|(at, _)| at == *ordinal)
        })
    };
    last.map_or(0, |ordinal| ordinal.saturating_add(1))
}

/// The ordinal at which a scale-up has to stop, and why: its pod's first sync would overwrite data that was never compared.
pub(crate) fn scale_up_limit(now: &GroupView<'_>) -> Option<(u16, String)> {
    let recorded = now.observed.status.data_nodes.iter();
    let recorded = recorded.filter_map(|server| now.desired.names.ordinal(&server.pod));
    let present = recorded.map(|it| it.saturating_add(1));
    let present = present.chain(now.live_data()).max();
    let added = present.filter(|it| *it > 0 && !is_undecided(now))?..now.desired.data;
    let (ordinal, claim) = claims(now)
        .find(|(ordinal, claim)| added.contains(ordinal) && claim.inherited && !claim.superseded)?;
    let (pod, claim) = (now.desired.names.pod(ordinal), &claim.name);
    let why = format!(
        "{pod} would overwrite the retained PVC {claim}, whose data was never compared with the group's; if you \
         do not need that data, delete the PVC or run kubectl annotate pvc {claim} {SUPERSEDED}=true"
    );
    Some((ordinal, why))
}

/// Names the retained PVCs that a recreated group could not read, with the remedy.
pub(crate) fn unread(now: &GroupView<'_>) -> Option<String> {
    let is_unread = |(ordinal, claim): &(u16, &ClaimFacts)| {
        let is_awaited = claim.inherited && is_undecided(now) && !is_passed_over(now, *ordinal);
        is_awaited && answering_pod(now, *ordinal).is_none()
    };
    let names = claims(now).filter(is_unread);
    let names: Vec<&str> = names.map(|(_, it)| it.name.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "no server has read the retained PVC {} yet; make its pod start, or delete the PVC and then the pod if you \
             know that its data is outdated",
            names.join(" or ")
        )
    })
}

fn answering_pod<'a>(now: &GroupView<'a>, ordinal: u16) -> Option<&'a DataPod> {
    let mut pods = now.observed.data.iter();
    pods.find(|pod| pod.ordinal == ordinal && pod.answer.given().is_some())
}

/// Marks the PVCs that a scale-down leaves, and unmarks those that are in use again.
pub(crate) fn marks(now: &GroupView<'_>) -> Vec<Step> {
    if !now.master_answers() && now.stage() != Some(FollowStage::Following) {
        return Vec::new();
    }
    let staying = scale::data_now(now);
    let mark = |(ordinal, claim): (u16, &ClaimFacts)| {
        let (pod, is_left) = (answering_pod(now, ordinal), ordinal >= staying);
        let (is_due, why) = if is_left {
            let mut recorded = now.observed.status.data_nodes.iter();
            let has_joined = recorded.any(|server| server.claim.as_ref() == Some(&claim.uid));
            let is_known = !claim.inherited || has_joined || pod.is_some();
            (is_known && !claim.superseded, "is left by a scale-down")
        } else {
            let is_used = pod.is_some_and(|it| it.facts.is_living());
            (is_used && claim.superseded, "is in use again")
        };
        let why = || format!("{} {why}", claim.name);
        is_due.then(|| {
            ApiRequest::MarkSuperseded(Target::new(&claim.name, &claim.uid), is_left).step(why())
        })
    };
    claims(now).filter_map(mark).collect()
}
