//! What else must hold before a shard's pod is removed or its master is moved. Pure.

use crate::controller::{
    observe::DataPod,
    plan::input::{topology, view::GroupView},
};

const STEP_IS_OPEN: &str = "slots are being migrated";
const AWAITS_TURN: &str = "waiting for this shard's turn; shards are updated one at a time";

/// Refuses while the owner of some slots is uncertain.
pub(crate) fn no_open_step(now: &GroupView<'_>) -> Result<(), String> {
    match now.desired.shard.as_ref().and_then(|it| it.step.as_ref()) {
        Some(_) => Err(STEP_IS_OPEN.to_owned()),
        None => Ok(()),
    }
}

/// Whether the pods other than `leaving` could take over, so that the whole cluster would follow them.
pub(crate) fn may_disrupt(now: &GroupView<'_>, leaving: Option<&DataPod>) -> Result<(), String> {
    if now.desired.shard.is_none() || now.is_following() {
        return Ok(());
    }
    no_open_step(now)?;
    let assigned = now.remembering().filter(|(_, it)| it.slots_version() > 0);
    if assigned.count() < now.majority() {
        return Err("too few Dukes know the shard's slots".to_owned());
    }
    let mut gaps = topology::gaps(now).into_iter();
    match gaps.find(|gap| leaving.is_none_or(|pod| pod.ordinal != gap.own.pod.ordinal)) {
        Some(gap) => Err(format!(
            "{} has not met the master of {} yet",
            gap.own.pod.facts.name, gap.peer.name
        )),
        None => Ok(()),
    }
}

/// Removes the ready pods from those to replace while another shard has its turn. Returns why, if none is left.
pub(crate) fn hold_updates(now: &GroupView<'_>, stale: &mut Vec<&DataPod>) -> Option<String> {
    if now.desired.shard.as_ref()?.may_update || stale.is_empty() {
        return None;
    }
    stale.retain(|pod| !pod.facts.ready);
    stale.is_empty().then(|| AWAITS_TURN.to_owned())
}
