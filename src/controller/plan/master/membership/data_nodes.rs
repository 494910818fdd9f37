//! Decides which data servers are on the Dukes' list. Pure.
//!
//! Dukes without a master may wait for a listed server that has more data than the others, and they know nothing about pods or
//! volumes. While the group has no master, an address therefore stays listed until its volume is mounted by a running pod. A
//! master whose data was deleted with its pod is removed, so that the Dukes do not wait for it.

use std::{collections::BTreeSet, net::SocketAddr};

use crate::{
    api::DataNode,
    controller::{
        observe::DataPod,
        plan::{input::view::GroupView, pods::scale},
    },
};

/// The servers that the Dukes may promote, replicate from or wait for.
pub(super) fn of_record(now: &GroupView<'_>) -> BTreeSet<SocketAddr> {
    let has_master = now.master_answers() && !now.master_is_down();
    let awaited = listed(now).filter(|address| !has_master && stands_for_volume(now, *address));
    let serving = now.admitted(serving(now).collect());
    let serving = serving.into_iter().filter_map(DataPod::address);
    serving.chain(awaited).chain(master(now)).collect()
}

/// The pods that may serve. Those that are to be scaled away are included while they may still be needed.
fn serving<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a DataPod> + use<'a> {
    let (end, time) = (scale::of_record(now), now.observed.time);
    let pods = now.observed.data.iter();
    pods.filter(move |pod| pod.facts.may_serve(time) && pod.ordinal < end)
}

/// The Dukes' master, unless its pod is gone and they are not replacing it.
fn master(now: &GroupView<'_>) -> Option<SocketAddr> {
    let address = now.agreed?.address;
    let is_gone = now.master_is_down() && now.master.is_none_or(|pod| pod.facts.is_over());
    // An election writes to the Dukes' disks, so do not delay it with a new list.
    let is_being_replaced = now.is_replacing_master() && listed(now).any(|it| it == address);
    (!is_gone || is_being_replaced).then_some(address)
}

/// Whether the volume that was at this address may still return. The status has no address for a pod that was never in sync, so
/// an unknown address may belong to any recorded volume.
fn stands_for_volume(now: &GroupView<'_>, address: SocketAddr) -> bool {
    let mut recorded = now.observed.status.data_nodes.iter();
    match recorded
        .clone()
        .find(|server| server.address.parse() == Ok(address))
    {
        Some(server) => is_volume_to_come(now, server),
        None => recorded.any(|server| is_volume_to_come(now, server)),
    }
}

/// Whether a recorded server's volume awaits a pod that is not running yet. That may be the same pod, after a restart of its node.
fn is_volume_to_come(now: &GroupView<'_>, server: &DataNode) -> bool {
    let ordinal = now.desired.names.ordinal(&server.pod);
    let Some(ordinal) = ordinal.filter(|it| *it < scale::of_record(now)) else {
        return false;
    };
    let claim = now
        .observed
        .claims
        .get(&ordinal)
        .filter(|claim| !claim.leaving);
    let is_claimed = claim.is_some_and(|claim| server.claim.as_ref() == Some(&claim.uid));
    let mut pods = now.observed.data.iter().map(|pod| &pod.facts);
    let own = pods.find(|pod| pod.uid == server.uid && pod.claim.is_none());
    let is_kept = own.is_some_and(|pod| !pod.is_over() && !pod.terminating);
    (is_claimed || is_kept)
        && !serving(now).any(|pod| pod.ordinal == ordinal && pod.address().is_some())
}

/// The newest list that any Duke holds.
fn listed<'a>(now: &GroupView<'a>) -> impl Iterator<Item = SocketAddr> + use<'a> {
    let reports = now.answering().map(|(_, report)| report);
    let newest = reports.max_by_key(|report| report.nodes_version);
    newest
        .into_iter()
        .flat_map(|report| &report.nodes)
        .map(|server| server.address)
}
