//! Which data nodes the Dukes are told of. Pure.
//!
//! Dukes without a master may wait for a node that has more data than the others, for as long as its address is on their list. They
//! know nothing of pods and volumes. So while the group has no master, an address stays there until its volume is in a pod that runs,
//! and a master whose data went with its pod is taken off.

use std::{collections::BTreeSet, net::SocketAddr};

use crate::{
    api::DataNode,
    controller::{
        observe::DataPod,
        plan::{input::view::Situation, pods::scale},
    },
};

/// The data nodes that may be promoted, followed or waited for.
pub(super) fn of_record(now: &Situation<'_>) -> BTreeSet<SocketAddr> {
    let has_master = now.master_answers() && !now.master_is_down();
    let awaited = listed(now).filter(|address| !has_master && stands_for_volume(now, *address));
    let serving = now.admitted(serving(now).collect());
    let serving = serving.into_iter().filter_map(DataPod::address);
    serving.chain(awaited).chain(master(now)).collect()
}

/// All pods that are to stay and may serve, and those that are to leave as long as they may be needed.
fn serving<'a>(now: &Situation<'a>) -> impl Iterator<Item = &'a DataPod> + use<'a> {
    let (end, time) = (scale::of_record(now), now.seen.time);
    let pods = now.seen.data.iter();
    pods.filter(move |pod| pod.facts.may_serve(time) && pod.ordinal < end)
}

/// Whom the Dukes call master, unless its pod is gone and they have found no other.
fn master(now: &Situation<'_>) -> Option<SocketAddr> {
    let address = now.agreed?.address;
    let is_gone = now.master_is_down() && now.master.is_none_or(|pod| pod.facts.is_over());
    // An election needs the Dukes' disks, and is not disturbed with a new list.
    let is_being_replaced = now.is_replacing_master() && listed(now).any(|it| it == address);
    (!is_gone || is_being_replaced).then_some(address)
}

/// Whether the volume that was at this address is still to come. The status has no address of a pod that was never in sync, so
/// that may have had any of them.
fn stands_for_volume(now: &Situation<'_>, address: SocketAddr) -> bool {
    let mut recorded = now.seen.status.data_nodes.iter();
    match recorded
        .clone()
        .find(|node| node.address.parse() == Ok(address))
    {
        Some(node) => is_volume_to_come(now, node),
        None => recorded.any(|node| is_volume_to_come(now, node)),
    }
}

/// Whether a node has left its volume to a pod that does not run yet. That may be its own, whose node was started anew.
fn is_volume_to_come(now: &Situation<'_>, node: &DataNode) -> bool {
    let ordinal = now.wanted.names.ordinal(&node.pod);
    let Some(ordinal) = ordinal.filter(|it| *it < scale::of_record(now)) else {
        return false;
    };
    let claim = now.seen.claims.get(&ordinal).filter(|claim| !claim.leaving);
    let is_claimed = claim.is_some_and(|claim| node.claim.as_ref() == Some(&claim.uid));
    let mut pods = now.seen.data.iter().map(|pod| &pod.facts);
    let own = pods.find(|pod| pod.uid == node.uid && pod.claim.is_none());
    let is_kept = own.is_some_and(|pod| !pod.is_over() && !pod.terminating);
    (is_claimed || is_kept)
        && !serving(now).any(|pod| pod.ordinal == ordinal && pod.address().is_some())
}

/// The newest list that any Duke holds.
fn listed<'a>(now: &Situation<'a>) -> impl Iterator<Item = SocketAddr> + use<'a> {
    let reports = now.answering().map(|(_, report)| report);
    let newest = reports.max_by_key(|report| report.nodes_version);
    newest
        .into_iter()
        .flat_map(|report| &report.nodes)
        .map(|node| node.address)
}
