//! Turns the bootstrap of a group into that of a shard. Pure.
//!
//! The ordinary rules select the server. The other shards then forget this shard's old identities, the server takes
//! over, and it gets exactly the shard's slots. It meets the other masters afterwards, in [`super::join`]. In another
//! order an old identity or a surplus claim could take slots from their owner, which then deletes their keys.
//!
//! Lost Dukes may have been promoting another server, whose config epoch would depose the selected one. So the replicas that
//! answer are disconnected from all Dukes first, and the selected server forgets every other server of the shard.

use std::{collections::BTreeSet, net::SocketAddr};

use crate::{
    api::{
        FollowStage, REDIS_PORT, REDIS_TLS_PORT, image, label, rule::shard::OLD_SERVER,
        shard::Shard,
    },
    controller::{
        observe::{DataPod, peer::Survey},
        plan::{
            input::{
                mode::Change,
                topology::{self, Server, claims, forgettable, is_behind_placeholder, is_starting},
                view::GroupView,
            },
            master::seeding::{PATIENCE, Seeding},
            pods::disruption::removal,
            step::{Action, ApiRequest, DukeCommand, ServerCommand, Step, Verb},
        },
        state::{MasterState, lasted},
    },
    redis_client::{
        cluster::{ClusterNode, View},
        node::{Expected, NodeReport, Product, Role},
    },
};

/// Replaces a bootstrap's promotion with the steps that a shard needs, or holds the bootstrap.
pub(crate) fn adapt(now: &GroupView<'_>, state: &mut MasterState, seeding: Seeding) -> Seeding {
    let (Some(shard), Seeding::Steps(steps)) = (&now.desired.shard, &seeding) else {
        return seeding;
    };
    let mut adapted = Vec::new();
    let mut is_fenced = false;
    for step in steps {
        // A server that is master already gets no promotion.
        if let Action::Duke(_, DukeCommand::SeedDuke { seed, .. }) = &step.action
            && !std::mem::replace(&mut is_fenced, true)
            && let Some(master) = now.observed.data_at(seed.master.ip()).and_then(Server::of)
        {
            adapted.extend(fence_replicas(now, master));
            adapted.push(fence_master(now, master, seed.master));
        }
        let Action::Server(server, ServerCommand::Promote { expected }) = &step.action else {
            // A starting shard's master gets its label once it has met the other shards.
            if !(matches!(step.action, Action::Api(ApiRequest::LabelPod { .. }))
                && is_starting(now))
            {
                adapted.push(step.clone());
            }
            continue;
        };
        let Some(chosen) = now.observed.data_at(server.ip()).and_then(Server::of) else {
            return Seeding::Waiting(format!(
                "the server at {server} is not in Cluster mode; check spec.pipeline.command"
            ));
        };
        if let Some(held) = hold(now, state, shard, chosen) {
            return held;
        }
        let expected = Expected {
            // A restore promotes straight from the mover's stream, which has ended.
            may_be_linked: expected.may_be_linked || now.stage() == Some(FollowStage::Promoting),
            ..expected.clone()
        };
        is_fenced = true;
        adapted.extend(fence_replicas(now, chosen));
        adapted.extend(promotion(
            now,
            shard,
            chosen,
            (*server, expected),
            &step.why,
        ));
    }
    Seeding::Steps(adapted)
}

/// Why the selected server is not promoted yet.
fn hold(
    now: &GroupView<'_>,
    state: &mut MasterState,
    shard: &Shard,
    chosen: Server<'_>,
) -> Option<Seeding> {
    let (name, report) = (&chosen.pod.facts.name, chosen.pod.answer.given()?);
    let is_late = lasted(state.leaderless_since, now.observed.at) >= PATIENCE;
    let is_ordered = now.observed.order.is_some();
    if now.is_fresh() && !image::can_be_shard(report.product == Product::Valkey, &report.version) {
        let version = &report.version;
        return Some(Seeding::Waiting(format!(
            "{name} runs version {version}, but {OLD_SERVER}"
        )));
    }
    if let Some(step) = shard.step.as_ref().filter(|_| !is_ordered) {
        let why = format!(
            "the shard lost its master while slots {} were being migrated, and their owner is not decided yet",
            step.slots
        );
        return Some(if is_late {
            Seeding::Undecided(format!(
                "{why}; see the status of ShardedPipeline {}. To continue as before the migration, which may \
                 lose the keys in those slots, annotate the Pipeline with {}={name}",
                shard.parent,
                label::ACCEPT_DATA_LOSS
            ))
        } else {
            Seeding::Waiting(why)
        });
    }
    state.awaits_survey = true;
    let waiting = conflict(now, shard, chosen, report);
    let waiting = waiting.or_else(|| unreached(now, is_late || is_ordered));
    waiting.map(Seeding::Waiting)
}

/// Why a promotion would take slots from another shard.
fn conflict(
    now: &GroupView<'_>,
    shard: &Shard,
    chosen: Server<'_>,
    report: &NodeReport,
) -> Option<String> {
    let peers = now.observed.peers.shards.iter();
    for (peer, (_, view)) in peers.filter_map(|it| Some((it, it.answering_master()?))) {
        let taken = &view.myself()?.slots & &shard.slots;
        if !taken.is_empty() {
            return Some(format!(
                "the master of {} holds slots {taken}, which are assigned to this shard; see the status of \
                 ShardedPipeline {}",
                peer.name, shard.parent
            ));
        }
    }
    // A member announces its master's slots at once. A server behind a placeholder is corrected first.
    let inherited = &chosen.view.get(chosen.node.master.as_ref()?)?.slots;
    let surplus = inherited - &shard.slots;
    (!surplus.is_empty() && !is_behind_placeholder(now, report)).then(|| {
        let name = &chosen.pod.facts.name;
        format!("{name} has not learned yet that slots {surplus} belong to another shard")
    })
}

/// Waits for the other shards' servers, but only for a while: they must not keep this shard's slots unavailable.
fn unreached(now: &GroupView<'_>, is_late: bool) -> Option<String> {
    let peers = &now.observed.peers;
    if !peers.shards.is_empty() && peers.survey != Some(Survey::All) {
        return Some("the operator is asking the other shards".to_owned());
    }
    let mut servers = peers.shards.iter().flat_map(|peer| &peer.servers);
    let silent = servers.find(|it| it.is_ready && it.view.is_none())?;
    (!is_late && !now.is_fresh()).then(|| {
        let pod = &silent.pod;
        format!("{pod} has to forget this shard's previous servers, and does not respond")
    })
}

/// The replicas that the selected server knows, which follow it by gossip. All others return with new identities.
fn staying<'a>(now: &GroupView<'a>, chosen: Server<'_>) -> Vec<Server<'a>> {
    let own = now.observed.data.iter().filter_map(Server::of);
    own.filter(|it| !it.node.is_master && chosen.view.get(&it.node.id).is_some())
        .collect()
}

fn fence_replicas(now: &GroupView<'_>, chosen: Server<'_>) -> Vec<Step> {
    let fence = |replica: Server<'_>| {
        let name = &replica.pod.facts.name;
        let verb = Verb::Fence {
            is_master: false,
            rivals: Vec::new(),
        };
        let why = format!("the previous Dukes may have been promoting {name}");
        Some(verb.step(None, replica.pod.address()?, why))
    };
    let replicas = staying(now, chosen).into_iter();
    let others = replicas.filter(|it| it.node.id != chosen.node.id);
    others.filter_map(fence).collect()
}

/// Gossip passes on what the master forgets, so its bootstrap does not wait for the other shards.
fn fence_master(now: &GroupView<'_>, master: Server<'_>, address: SocketAddr) -> Step {
    let (staying, current) = (staying(now, master), topology::identities(now));
    let is_rival = |server: &ClusterNode| {
        let mut known = topology::recorded(now).iter().chain(&current);
        let is_ours =
            server.master.as_ref() == Some(&master.node.id) || known.any(|it| it.id == server.id);
        is_ours && staying.iter().all(|it| it.node.id != server.id)
    };
    let verb = Verb::Fence {
        is_master: true,
        rivals: forgettable(master.view, is_rival),
    };
    let name = &master.pod.facts.name;
    let why = format!("the previous Dukes may have been replacing {name}");
    verb.step(None, address, why)
}

fn promotion(
    now: &GroupView<'_>,
    shard: &Shard,
    chosen: Server<'_>,
    (address, expected): (SocketAddr, Expected),
    why: &str,
) -> Vec<Step> {
    let staying = staying(now, chosen).into_iter();
    let mut kept = topology::foreign_ids(now);
    kept.extend(staying.map(|it| it.node.id.as_str()));
    let current = topology::identities(now);
    let known = topology::recorded(now).iter().chain(&current);
    let known: BTreeSet<&str> = known.map(|it| it.id.as_str()).collect();
    let old = |view: &View| -> Vec<String> {
        let is_ours = |it: &ClusterNode| known.contains(it.id.as_str()) || claims(it, &shard.slots);
        forgettable(view, |it| is_ours(it) && !kept.contains(it.id.as_str()))
    };
    let mut steps = Vec::new();
    for (peer, server, view) in topology::peer_views(now) {
        let ids = old(view);
        if !ids.is_empty() {
            let why = format!("{} lists previous servers of this shard", server.pod);
            steps.push(Verb::Forget(ids).step(Some(&peer.name), server.address, why));
        }
    }
    let mut predecessors = old(chosen.view);
    predecessors.extend(chosen.node.master.clone());
    let name = &chosen.pod.facts.name;
    let take_over = Verb::TakeOver {
        expected,
        predecessors,
    };
    steps.push(take_over.step(None, address, why.to_owned()));
    let why = format!("{name} must hold exactly the shard's slots");
    steps.push(Verb::SettleSlots(shard.slots.clone()).step(None, address, why));
    steps
}

/// The address that the agents let their servers replicate from during a restore. A cluster refuses `REPLICAOF`.
pub(crate) fn placeholder(now: &GroupView<'_>) -> Option<SocketAddr> {
    now.desired.shard.as_ref()?;
    let is_copying = match now.stage()? {
        FollowStage::Demoting => now.desired.master.follow.own_store.is_none(),
        FollowStage::Following => now.is_following(),
        FollowStage::Promoting => now.servers().all(|(_, it)| it.role != Role::Master),
        FollowStage::Pending | FollowStage::Promoted => false,
    };
    let port = match now.desired.config.encryption {
        Some(_) => REDIS_TLS_PORT,
        None => REDIS_PORT,
    };
    Some(SocketAddr::new(
        now.mover_address().filter(|_| is_copying)?,
        port,
    ))
}

/// Restarts the servers that are cluster members, once a user has agreed that a restore replaces their data.
pub(crate) fn restarts(now: &GroupView<'_>) -> Vec<Step> {
    let is_due = now.stage() == Some(FollowStage::Demoting) && now.may(Change::PodRemoval);
    let restart = |pod: &DataPod| {
        let why = format!("{}: it must restart to load the backup", pod.facts.name);
        Step::new(Action::delete_pod(&pod.facts, removal(now, pod)), why)
    };
    now.servers()
        .filter(|(_, report)| is_due && !is_behind_placeholder(now, report))
        .map(|(pod, _)| restart(pod))
        .collect()
}
