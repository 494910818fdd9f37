//! Finds the losses of data that a shard cannot notice itself, and summarises the shards' `DataLost`.
//!
//! A loss is written into the shard's own condition. It then has the same alert and acknowledgement as any other.

use std::collections::BTreeMap;

use kube::ResourceExt as _;

use super::action::{Plan, Write};
use crate::{
    api::{
        ConditionStatus, ConditionType, Pipeline, Reason, Verdict, condition, label,
        sharded::ShardedPipelineStatus,
    },
    sharded::observation::Observation,
};

fn lost(message: String) -> Verdict {
    Verdict {
        kind: ConditionType::DataLost,
        truth: ConditionStatus::True,
        reason: Reason::SeededWithLess,
        message,
    }
}

/// The loss that a shard reports and that the user has not acknowledged, with the shard's name.
pub(super) fn of(shard: &Pipeline) -> Option<String> {
    let mut conditions = shard.status.as_ref()?.conditions.iter();
    let found = conditions
        .find(|it| it.type_ == ConditionType::DataLost.as_str() && it.status == "True")?;
    Some(format!("{}: {}", shard.name_any(), found.message))
}

/// The parent's condition. It is absent while no shard reports a loss.
pub(super) fn verdict(observed: &Observation) -> Option<Verdict> {
    let all: Vec<String> = observed.shards.values().filter_map(of).collect();
    (!all.is_empty()).then(|| lost(all.join("; ")))
}

/// Makes a shard report a loss. Returns whether it does already; until then, the caller must keep its evidence.
pub(super) fn report(
    observed: &Observation,
    shard: &Pipeline,
    what: &str,
    plan: &mut Plan,
) -> bool {
    if of(shard).is_some() {
        return true;
    }
    let mut shard = shard.clone();
    if let Some(status) = &mut shard.status
        && let Some(master) = &status.master
    {
        let annotation = label::ACCEPT_DATA_LOSS;
        let verdict = lost(format!(
            "{what}. To acknowledge the loss, annotate the Pipeline with {annotation}={master}"
        ));
        let generation = status.observed_generation;
        condition::merge(&mut status.conditions, &[verdict], generation, observed.now);
        plan.writes.push(Write::ReportLoss(Box::new(shard)));
    }
    false
}

/// The UIDs of what holds a shard's data, once it has a master.
fn holders(shard: &Pipeline) -> Option<Vec<String>> {
    let status = shard.status.as_ref()?;
    let nodes = status.data_nodes.iter();
    let nodes = nodes.map(|server| server.claim.as_ref().unwrap_or(&server.uid).clone());
    let is_known = status.master.is_some() && !status.data_nodes.is_empty();
    is_known.then(|| shard.uid().into_iter().chain(nodes).collect())
}

/// Updates `status.dataHolders`. A Pipeline that is recreated without its data would otherwise pass for a new one.
pub(super) fn track(observed: &Observation, plan: &mut Plan) {
    let mut before = std::mem::take(&mut plan.status.data_holders);
    for index in with_slots(&plan.status) {
        let name = observed.shard_name(index);
        let mut uids = before.remove(&name);
        if let Some(shard) = observed.shards.get(&index)
            && let Some(present) = holders(shard)
        {
            let is_kept = uids
                .iter()
                .all(|old| old.iter().any(|it| present.contains(it)));
            let what = "the shard was recreated without the pods or PVCs that held its keys";
            if is_kept || report(observed, shard, what, plan) {
                let has_data = shard.status.iter().any(|it| it.had_data == Some(true));
                uids = has_data.then_some(present);
            }
        }
        plan.status.data_holders.extend(uids.map(|it| (name, it)));
    }
}

/// The first value of `status.dataHolders` with a recovered map: no holder for each shard that left nothing behind.
pub(super) fn missing(
    observed: &Observation,
    status: &ShardedPipelineStatus,
) -> BTreeMap<String, Vec<String>> {
    let remains = |index: &u16| {
        observed.shards.contains_key(index)
            || observed.claims_of(*index).iter().any(|it| !it.is_deleted)
    };
    let (kept, gone): (Vec<u16>, Vec<u16>) = with_slots(status).into_iter().partition(remains);
    // If nothing remains, the map comes from the user's annotation and describes a new cluster.
    let gone = gone.into_iter().filter(|_| !kept.is_empty());
    gone.map(|index| (observed.shard_name(index), Vec::new()))
        .collect()
}

fn with_slots(status: &ShardedPipelineStatus) -> Vec<u16> {
    let shards = status
        .slot_map
        .iter()
        .flat_map(|map| (0..).zip(&map.shards));
    let shards = shards.filter(|(_, slots)| !slots.is_empty());
    shards.map(|(index, _)| index).collect()
}
