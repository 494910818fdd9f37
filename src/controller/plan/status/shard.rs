//! `status.shard`, and the conditions that depend on the cluster. Pure.

use crate::{
    api::{
        CLUSTER_BUS_PORT, ConditionType, PipelineStatus, Reason, ShardStatus, Verdict, shard::Shard,
    },
    controller::plan::{
        input::{
            topology::{self, Server, claims},
            view::GroupView,
        },
        master::follow::{restore_slot_map, source_slot_map},
    },
};

/// Writes `status.shard`. The status must already have its `pendingRestart`.
pub(crate) fn show(status: &mut PipelineStatus, now: &GroupView<'_>) {
    let Some(shard) = &now.desired.shard else {
        return;
    };
    let master = topology::master(now);
    let was_pending = now
        .observed
        .status
        .shard
        .as_ref()
        .is_some_and(|it| it.update_pending);
    status.shard = Some(Box::new(ShardStatus {
        identities: topology::identities(now),
        slots: master.map(|it| it.node.slots.clone()),
        duke_version: duke_version(now),
        joined: master.is_some() && topology::gaps(now).is_empty(),
        // The next shard begins only when the last replaced pod is back.
        update_pending: !status.pending_restart.is_empty()
            || (was_pending && shard.may_update && !is_complete(now)),
        cluster_state: master.and_then(state).map(str::to_owned),
        restore_slot_map: restore_slot_map(now),
        source_slot_map: source_slot_map(now),
    }));
}

/// The oldest version of the slot map among the running Dukes, if all of them answer.
fn duke_version(now: &GroupView<'_>) -> Option<i64> {
    let dukes = now.observed.dukes.iter();
    let running = dukes.filter(|pod| pod.facts.is_living() || pod.answer.given().is_some());
    let versions = running.map(|pod| Some(pod.answer.given()?.slots_version()));
    let oldest = versions.collect::<Option<Vec<i64>>>()?.into_iter().min();
    oldest.filter(|version| *version > 0)
}

fn is_complete(now: &GroupView<'_>) -> bool {
    let in_sync = now
        .others()
        .filter(|pod| pod.facts.ready && now.keeps_up(pod));
    in_sync.count() >= now.replicas_wanted().into() && topology::gaps(now).is_empty()
}

fn state(master: Server<'_>) -> Option<&str> {
    master
        .pod
        .answer
        .given()?
        .cluster
        .as_ref()?
        .state
        .as_deref()
}

/// What keeps a shard from being ready although its group is healthy, most important first.
pub(crate) fn findings(now: &GroupView<'_>) -> Vec<Verdict> {
    let Some((shard, master)) = now.desired.shard.as_ref().zip(topology::master(now)) else {
        return Vec::new();
    };
    let gap = topology::gaps(now).into_iter().next().map(|gap| {
        let (kind, reason) = if gap.own.node.is_master {
            (ConditionType::MasterAvailable, Reason::MasterNotJoined)
        } else {
            (ConditionType::ReplicasInSync, Reason::ReplicaNotJoined)
        };
        let message = format!(
            "{} has not met the master of {} yet; if this persists, check that the data pods can reach \
             each other on port {CLUSTER_BUS_PORT}",
            gap.own.pod.facts.name, gap.peer.name
        );
        Verdict::new(kind, false, reason, message)
    });
    let all = [mismatch(shard, master), gap, outage(now, master)];
    all.into_iter().flatten().collect()
}

fn mismatch(shard: &Shard, master: Server<'_>) -> Option<Verdict> {
    let (held, assigned) = (&master.node.slots, &shard.slots);
    (shard.step.is_none() && held != assigned).then(|| {
        let message = format!(
            "{} holds slots [{held}], but the shard is assigned [{assigned}]; see the status of \
             ShardedPipeline {}",
            master.pod.facts.name, shard.parent
        );
        Verdict::new(
            ConditionType::MasterAvailable,
            false,
            Reason::SlotMismatch,
            message,
        )
    })
}

fn outage(now: &GroupView<'_>, master: Server<'_>) -> Option<Verdict> {
    state(master).filter(|it| *it == "fail")?;
    let failing = || master.view.nodes.iter().filter(|it| it.is_failing);
    let peers = now.observed.peers.shards.iter();
    let lost = peers.filter(|peer| failing().any(|node| claims(node, &peer.slots)));
    let lost: Vec<&str> = lost.map(|peer| peer.name.as_str()).collect();
    let name = &master.pod.facts.name;
    let message = if lost.is_empty() {
        format!(
            "{name} replies CLUSTERDOWN for a few seconds after it starts or rejoins the cluster"
        )
    } else {
        format!(
            "{name} replies CLUSTERDOWN because it reaches at most half of the masters; it reaches none in \
             {}. See the status of those Pipelines, and check port {CLUSTER_BUS_PORT} between the data pods",
            lost.join(", ")
        )
    };
    Some(Verdict::new(
        ConditionType::MasterAvailable,
        false,
        Reason::ClusterDown,
        message,
    ))
}
