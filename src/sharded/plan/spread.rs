//! Spreads the masters over the nodes, one switchover at a time.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt as _;

use super::action::Write;
use crate::{
    api::{Pipeline, label, sharded::SPREAD_AT},
    sharded::observation::{Observation, is_ready},
};

/// How long a new master stays, so that a drain or an update can finish first.
const SETTLING: SignedDuration = SignedDuration::from_mins(1);
/// The pause between two requests to one shard, in case they are refused.
const REPEAT: SignedDuration = SignedDuration::from_mins(10);

/// Whether a switchover has been requested and is not complete.
pub(super) fn is_switching(shard: &Pipeline) -> bool {
    shard.annotations().contains_key(label::SWITCHOVER_TO)
        || shard.status.iter().any(|it| it.target_master.is_some())
}

/// The switchover that takes a master from a crowded node to one with at least two masters fewer.
pub(super) fn switchover(observed: &Observation) -> Option<Write> {
    let (spec, shards) = (&observed.parent.spec, || observed.shards.values());
    let is_enabled = spec.spread_masters != Some(false)
        && spec.template.automatic_failover != Some(false)
        && spec.template.paused != Some(true);
    if !is_enabled || !shards().all(|it| is_ready(it) && !is_switching(it)) {
        return None;
    }
    let mut masters = BTreeMap::<&str, usize>::new();
    for node in shards().filter_map(master_node) {
        *masters.entry(node).or_default() += 1;
    }
    let count = |node: &str| masters.get(node).copied().unwrap_or(0);
    let options = shards()
        .filter(|it| may_move(it, observed.now))
        .flat_map(|shard| {
            let here = master_node(shard).map_or(0, count);
            let servers = shard.status.iter().flat_map(|status| &status.nodes);
            servers.filter(|it| it.in_sync).filter_map(move |server| {
                let gain = here.checked_sub(count(server.node.as_deref()?))?;
                (gain >= 2).then_some((gain, shard, server))
            })
        });
    let (_, shard, server) = options.max_by_key(|(gain, ..)| *gain)?;
    Some(Write::Switchover {
        shard: shard.name_any(),
        pod: server.pod.clone(),
    })
}

fn master_node(shard: &Pipeline) -> Option<&str> {
    let status = shard.status.as_ref()?;
    let mut servers = status.nodes.iter();
    let master = servers.find(|it| Some(&it.pod) == status.master.as_ref())?;
    master.node.as_deref()
}

fn may_move(shard: &Pipeline, now: Timestamp) -> bool {
    let requested = shard.annotations().get(SPREAD_AT);
    let requested = requested.and_then(|at| at.parse::<Timestamp>().ok());
    let change = shard.status.as_ref().and_then(|it| it.failovers.first());
    // The first master of a new shard can move at once.
    let change = change.filter(|it| !it.from.is_empty());
    requested.is_none_or(|at| now.duration_since(at) >= REPEAT)
        && change.is_none_or(|it| now.duration_since(it.time.0) >= SETTLING)
}
