//! Keeps clients away from a starting shard until its servers know the whole cluster. Pure.
//!
//! Until then a server lists only its own slots, or lacks the others' hostnames, and some clients keep such a map for good.
//! A starting shard therefore has no role labels, which its Services select. The labels are also the record that it has
//! started, so neither a failover nor the loss of another shard takes it out of its Services again.
//!
//! The wait ends a minute after all shards have loaded their data, so that a missing shard cannot keep this one's keys unavailable.

use std::time::Duration;

use crate::{
    api::{ConditionType, Reason, Slots, Verdict},
    controller::{
        plan::{
            input::{
                topology::{self, Server, is_starting},
                view::GroupView,
            },
            master::roles,
            step::Step,
        },
        state::{MasterState, lasted},
    },
    render::announcement::{BY_IP, ENDPOINT_TYPE},
};

/// How long a new master waits for the other shards. One that does not return must not keep this shard's keys unavailable.
const PATIENCE: Duration = Duration::from_mins(1);

/// The steps that set the role labels. A starting shard's data pods have none.
pub(crate) fn label(now: &GroupView<'_>, state: &mut MasterState) -> Vec<Step> {
    if !is_starting(now) {
        state.joining_since = None;
        return roles::label(now);
    }
    let master = topology::master(now).filter(|it| !it.pod.facts.terminating);
    // A missed reply does not restart the wait. A shard that is loading its data does, because it is about to join.
    let lives =
        roles::master_pod(now).is_some_and(|it| it.facts.is_living() && !roles::says_otherwise(it));
    let awaits_peer = now.observed.peers.shards.iter().any(|it| it.is_loading);
    let since = state.joining_since.filter(|_| lives && !awaits_peer);
    state.joining_since = since.or_else(|| master.map(|_| now.observed.at));
    let is_complete = master.is_some() && shortcoming(now).is_none();
    // Pods that are all being deleted can still hand over to each other.
    let is_ending = now.observed.data.iter().all(|it| it.facts.terminating);
    if is_complete || is_ending || lasted(state.joining_since, now.observed.at) >= PATIENCE {
        roles::label(now)
    } else {
        roles::withhold(now)
    }
}

/// Why a starting shard's master is not in its Services yet.
pub(crate) fn finding(now: &GroupView<'_>) -> Option<Verdict> {
    let why = is_starting(now).then(|| shortcoming(now))??;
    let seconds = PATIENCE.as_secs();
    let message = format!(
        "{why}; the shard's Services wait for that for up to {seconds} s after all shards have loaded their data"
    );
    let kind = ConditionType::MasterAvailable;
    Some(Verdict::new(kind, false, Reason::MasterNotJoined, message))
}

/// What a client would miss in the slot map of one of the servers.
fn shortcoming(now: &GroupView<'_>) -> Option<String> {
    let has_names =
        now.desired.discovery.hostnames.is_some() && now.observed.status.discovery.is_some();
    now.servers().find_map(|(pod, report)| {
        let (name, view) = (&pod.facts.name, Server::of(pod)?.view);
        let nodes = || view.nodes.iter().filter(|it| !it.is_failing);
        let unknown = nodes().fold(Slots::all(), |rest, node| &rest - &node.slots);
        if !unknown.is_empty() {
            return Some(format!(
                "{name} has not met a master for slots {unknown} yet"
            ));
        }
        let prefers_ips = report
            .config
            .get(ENDPOINT_TYPE)
            .is_some_and(|it| it == BY_IP);
        (has_names && (prefers_ips || nodes().any(|it| !it.has_hostname)))
            .then(|| format!("{name} does not announce the hostnames of all servers yet"))
    })
}
