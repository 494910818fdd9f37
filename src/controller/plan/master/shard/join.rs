//! Keeps a shard connected to the rest of its Redis Cluster. Pure.
//!
//! It sends the shard's slots to the Dukes. Once the shard has a master, it introduces its servers to the other masters
//! (`CLUSTER MEET`), and removes the node IDs of servers that no longer exist (`CLUSTER FORGET`).
//!
//! Every rule compares the servers' current views of the cluster and records no progress, so an interrupted bootstrap completes by itself.

use std::{collections::BTreeSet, time::Duration};

use crate::{
    api::{FollowStage, shard::Shard},
    controller::{
        observe::{
            Observation,
            peer::{Peer, Survey},
        },
        plan::{
            input::{
                Requirements,
                mode::Change,
                topology::{self, Gap, Server, claims, forgettable},
                view::GroupView,
            },
            master::seeding,
            step::{Action, DukeCommand, Step, Verb},
        },
        state::{MasterState, ReconcileState},
    },
    redis_client::cluster::ClusterNode,
};

/// Which servers of the other shards have to be asked before planning.
pub(crate) fn survey(
    desired: &Requirements,
    observed: &Observation,
    state: &ReconcileState,
) -> Option<Survey> {
    desired.shard.as_ref()?;
    // Applications wait for a standby's first master, so its bootstrap does not spend a reconcile on asking.
    let mut standby = observed.status.standby.iter();
    let is_urgent = standby.any(|it| it.stage == FollowStage::Promoting)
        && observed.status.last_master.is_none();
    if state.master.awaits_survey || is_urgent {
        return Some(Survey::All);
    }
    let members = topology::members(&GroupView::of(desired, observed));
    let master = members.first()?;
    let mut others = observed.peers.shards.iter().filter_map(Peer::master_id);
    let is_new = |it: &Server<'_>| !state.master.joined.contains(&it.node.id);
    let is_due = members.iter().any(is_new) || others.any(|id| master.view.get(id).is_none());
    is_due.then_some(Survey::Masters)
}

/// Notes which identities every other master knows, so that those are not asked again.
pub(crate) fn remember(now: &GroupView<'_>, state: &mut MasterState) {
    // A bootstrap that is still due asks again.
    state.awaits_survey = false;
    let peers = &now.observed.peers;
    if peers.survey.is_none() {
        return;
    }
    let has_answered = |peer: &Peer| peer.master.is_none() || peer.answering_master().is_some();
    state.joined.clear();
    if peers.shards.iter().all(has_answered) && topology::gaps(now).is_empty() {
        let members = topology::members(now).into_iter();
        state.joined.extend(members.map(|it| it.node.id.clone()));
    }
}

/// Gives the slots to every Duke that has an older version.
pub(crate) fn slot_steps(now: &GroupView<'_>) -> Vec<Step> {
    let shard = now.desired.shard.as_ref();
    let Some(shard) = shard.filter(|_| now.may(Change::Membership)) else {
        return Vec::new();
    };
    now.answering()
        .filter(|(_, report)| report.slots_version() < shard.version)
        .filter_map(|(pod, _)| {
            let (name, version) = (&pod.facts.name, shard.version);
            let why = format!("{name} lacks version {version} of the slot map");
            let command = DukeCommand::AssignSlots(Box::new(shard.spec.clone()));
            Some(Step::new(Action::Duke(pod.address()?, command), why))
        })
        .collect()
}

/// Shortens the `usual` time until the next reconcile while a resharding waits for the Dukes.
pub(crate) fn pause(steps: &[Step], usual: Duration) -> Duration {
    let assigns = |it: &Step| matches!(it.action, Action::Duke(_, DukeCommand::AssignSlots(_)));
    if steps.iter().any(assigns) {
        Duration::from_millis(10)
    } else {
        usual
    }
}

/// The commands that connect the shard with the others and remove dead identities.
pub(crate) fn steps(now: &GroupView<'_>) -> Vec<Step> {
    let is_settled =
        now.may(Change::Membership) && !now.is_failing_over() && !seeding::is_needed(now);
    let found = now.desired.shard.as_ref().zip(topology::master(now));
    let Some((shard, master)) = found.filter(|_| is_settled) else {
        return Vec::new();
    };
    if master.view.is_alone() && shard.step.is_none() && master.node.slots != shard.slots {
        let why = "must hold exactly the shard's slots";
        let settle = command(master, Verb::SettleSlots(shard.slots.clone()), why);
        return settle.into_iter().collect();
    }
    let mut steps = forget_dead(now);
    // Meeting with a surplus claim would take slots from their owner.
    if (&master.node.slots - &shard.possible_slots()).is_empty() {
        let rivals = forget_rivals(now, shard, master);
        steps.extend(if rivals.is_empty() { meet(now) } else { rivals });
    }
    steps
}

/// Forgets the slotless identities that no shard lists. Gossip passes that on.
fn forget_dead(now: &GroupView<'_>) -> Vec<Step> {
    let own = topology::identities(now);
    let is_dead = |node: &ClusterNode| {
        // A new server of another shard may not be in that shard's status yet, but it responds.
        let was_ours = || topology::recorded(now).iter().any(|it| it.id == node.id);
        (node.is_failing || (!node.is_connected && was_ours()))
            && node.slots.is_empty()
            && own.iter().all(|it| it.id != node.id)
            && !topology::foreign_ids(now).contains(node.id.as_str())
    };
    let forget = |server: Server<'_>| {
        let ids = forgettable(server.view, is_dead);
        let verb = (!ids.is_empty()).then_some(Verb::Forget(ids))?;
        command(server, verb, "lists servers that no longer exist")
    };
    topology::members(now)
        .into_iter()
        .filter_map(forget)
        .collect()
}

/// Forgets former masters of this shard on the servers that do not know the present one.
fn forget_rivals(now: &GroupView<'_>, shard: &Shard, master: Server<'_>) -> Vec<Step> {
    topology::peer_views(now)
        .filter(|(_, _, view)| view.get(&master.node.id).is_none())
        .filter_map(|(peer, server, view)| {
            let foreign = topology::foreign_ids(now);
            let ids = forgettable(view, |it| {
                claims(it, &shard.slots) && !foreign.contains(it.id.as_str())
            });
            let verb = (!ids.is_empty()).then_some(Verb::Forget(ids))?;
            let why = format!("{} lists a previous master of this shard", server.pod);
            Some(verb.step(Some(&peer.name), server.address, why))
        })
        .collect()
}

/// Introduces members to the masters that hold no surplus slots. Replicas wait until their master is known.
fn meet(now: &GroupView<'_>) -> Vec<Step> {
    let gaps = topology::gaps(now);
    let unmet = gaps.iter().filter(|gap| gap.own.node.is_master);
    let unmet: BTreeSet<&str> = unmet.map(|gap| gap.peer.name.as_str()).collect();
    let is_due = |gap: &&Gap<'_>| {
        (&gap.node.slots - &gap.peer.slots).is_empty()
            && (gap.own.node.is_master || !unmet.contains(gap.peer.name.as_str()))
    };
    let due: Vec<&Gap<'_>> = gaps.iter().filter(is_due).collect();
    due.chunk_by(|one, next| one.own.node.id == next.own.node.id)
        .filter_map(|gaps| {
            let own = gaps.first()?.own;
            let verb = Verb::Meet {
                id: own.node.id.clone(),
                masters: gaps.iter().map(|gap| gap.server.address.ip()).collect(),
            };
            command(own, verb, "has not met every other master")
        })
        .collect()
}

fn command(server: Server<'_>, verb: Verb, why: &str) -> Option<Step> {
    let name = &server.pod.facts.name;
    Some(verb.step(None, server.pod.address()?, format!("{name} {why}")))
}
