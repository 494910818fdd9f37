//! Takes the slot map to the desired number of shards: adds shards, moves slots, and removes the drained shards.
//!
//! Slots move in steps, one at a time. Each step migrates a range of slots from one shard to another. This module opens a step once
//! both shards are in sync and the keys fit, and `step` carries it out.

use std::collections::BTreeMap;

use jiff::SignedDuration;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;

use super::{
    action::{Command, Delay, Notice, Plan, Write},
    layout::{self, Move},
    loss, shards, standby, step,
};
use crate::{
    api::{
        Reason, Slots,
        maintenance::growth,
        shard_backup::ShardedRestore,
        sharded::{MigrationStep, Resharding, ShardedPipelineStatus, StepStage},
    },
    controller::plan::input::remedy::{Growable, in_template},
    sharded::{
        backup, external,
        observation::{Observation, Question, current, is_acknowledged, is_in_sync},
    },
};

/// How long drained shards keep redirecting clients that have an older map.
const REDIRECT_TIME: SignedDuration = SignedDuration::from_secs(5);

fn map(status: &ShardedPipelineStatus) -> &[Slots] {
    status.slot_map.as_ref().map_or(&[], |map| &map.shards)
}

fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

/// Why no step may start, whatever the state of the shards.
fn hold(observed: &Observation, status: &ShardedPipelineStatus) -> Option<String> {
    let template = &observed.parent.spec.template;
    // The volumes get the record of a promotion before a resharding stops updating them.
    let mut both = observed.parent.status.iter().chain([status]);
    let statuses = observed.shards.values().filter_map(|it| it.status.as_ref());
    let mut reasons = statuses.flat_map(|it| &it.conditions).map(Reason::of);
    let holds = [
        (observed.invalid.is_some(), "a valid spec"),
        (
            reasons.any(|it| it == Some(Reason::UnsupportedPods)),
            "the update of the shards whose pods are too old",
        ),
        (template.paused == Some(true), "the end of the pause"),
        (template.hibernated == Some(true), "the end of hibernation"),
        (
            template.read_only,
            "the removal of spec.template.readOnly, under which the servers reject imported keys",
        ),
        (
            status.restore.iter().any(ShardedRestore::is_under_way),
            "the restore",
        ),
        (
            both.any(|it| standby::unpromoted(it).is_some()),
            "the promotion",
        ),
    ];
    holds
        .into_iter()
        .find_map(|(holds, what)| holds.then(|| what.to_owned()))
        .or_else(|| {
            let pod = observed.undo_pod.as_ref()?;
            Some(format!("the undo or rollback in pod {pod}"))
        })
}

/// A shard that does not yet serve what the map gives it, or that `next` involves and that is not in sync.
///
/// The target must also be exposed, or external clients would lose access to the slots.
fn unsettled(observed: &Observation, map: &[Slots], next: Option<&Move>) -> Option<u16> {
    let mut shards = (0..).zip(map);
    let found = shards.find(|(index, slots)| {
        let is_involved = next.is_some_and(|it| [it.source, it.target].contains(index));
        let shard = observed.shards.get(index);
        let held = shard.and_then(|shard| current(shard)?.slots.as_ref());
        let is_needed = !slots.is_empty() || *index < observed.desired_shards();
        let is_serving = held.map_or(!is_needed, |held| held == *slots);
        let is_target = next.is_some_and(|it| it.target == *index);
        !is_serving
            || (is_target && external::of_shard(observed, *index).is_some())
            || (is_involved && !shard.is_some_and(|it| is_in_sync(it) && is_acknowledged(it)))
    });
    found.map(|(index, _)| index)
}

/// What the planner needs from the servers. Nothing while the slots are balanced.
pub(super) fn questions(observed: &Observation, status: &ShardedPipelineStatus) -> Vec<Question> {
    if let Some(step) = status.resharding.as_ref().and_then(|it| it.step.as_ref()) {
        return [step.source, step.target]
            .map(|index| Question::Migration(index, step.clone()))
            .into();
    }
    let moves = layout::moves(map(status), observed.desired_shards());
    let lacks_shards = map(status).len() < usize::from(observed.desired_shards());
    if lacks_shards
        || hold(observed, status).is_some()
        || unsettled(observed, map(status), moves.first()).is_some()
    {
        return Vec::new();
    }
    let mut asked = BTreeMap::<u16, Slots>::new();
    for one in &moves {
        asked.entry(one.target).or_default();
        let leaving = asked.entry(one.source).or_default();
        *leaving = &*leaving | &one.slots;
    }
    let asked = asked.into_iter();
    asked
        .map(|(index, slots)| Question::Load(index, slots))
        .collect()
}

/// Plans the next change of the map. `None` if the map is as desired.
pub(super) fn plan(observed: &Observation, plan: &mut Plan) -> Option<Delay> {
    let desired = observed.desired_shards();
    let moves = layout::moves(map(&plan.status), desired);
    let hold = hold(observed, &plan.status);
    let open = plan
        .status
        .resharding
        .as_ref()
        .and_then(|it| it.step.clone());
    let is_balanced = moves.is_empty() && map(&plan.status).len() == usize::from(desired);
    let delay = if let Some(step) = open {
        let is_part = |one: &Move| {
            (one.source, one.target) == (step.source, step.target)
                && (&step.slots - &one.slots).is_empty()
        };
        let is_desired = hold.is_none() && moves.iter().any(is_part);
        Some(step::advance(observed, &step, is_desired, plan))
    } else if is_balanced {
        finish(observed, plan);
        None
    } else if let Some(what) = hold {
        Some(waiting(&what))
    } else if map(&plan.status).len() < usize::from(desired) {
        Some(add_shards(observed, plan))
    } else if let Some(index) = unsettled(observed, map(&plan.status), moves.first()) {
        Some(waiting_for_shard(observed, index))
    } else if moves.is_empty() {
        Some(remove_shards(observed, plan))
    } else {
        Some(open_step(observed, &moves, plan))
    };
    let remaining = layout::moves(map(&plan.status), desired);
    let remaining: usize = remaining.iter().map(|one| one.slots.len()).sum();
    plan.status.progress = plan.status.resharding.as_mut().map(|it| {
        (it.to, it.total_slots) = (desired.into(), it.moved_slots + count(remaining));
        let percent = (100 * i64::from(it.moved_slots)).checked_div(it.total_slots.into());
        format!("{}%", percent.unwrap_or(100))
    });
    delay
}

fn waiting(what: &str) -> Delay {
    Delay::new(Reason::Waiting, format!("the resharding waits for {what}"))
}

fn waiting_for_shard(observed: &Observation, index: u16) -> Delay {
    if let Some((_, why)) = external::of_shard(observed, index) {
        return waiting(&format!("external access; {why}"));
    }
    let name = observed.shard_name(index);
    waiting(&format!("{name} to be in sync and to serve its slots"))
}

fn begin(observed: &Observation, plan: &mut Plan) {
    if plan.status.resharding.is_some() {
        return;
    }
    let (from, to) = (
        count(map(&plan.status).len()),
        observed.desired_shards().into(),
    );
    plan.status.resharding = Some(Resharding::new(from, to, Time(observed.now)));
    let note = format!("Resharding from {from} to {to} shards");
    plan.notices
        .push(Notice::new(Reason::ReshardingStarted, note));
}

fn finish(observed: &Observation, plan: &mut Plan) {
    if let Some(done) = plan.status.resharding.take() {
        plan.status.last_resharded = Some(Time(observed.now));
        let (slots, shards) = (done.moved_slots, observed.desired_shards());
        let note = format!("Moved {slots} slots; the cluster has {shards} shards");
        plan.notices
            .push(Notice::new(Reason::ReshardingFinished, note));
    }
}

fn resize(plan: &mut Plan, shards: u16) {
    if let Some(map) = &mut plan.status.slot_map {
        map.shards.resize(shards.into(), Slots::default());
        map.version += 1;
    }
}

fn add_shards(observed: &Observation, plan: &mut Plan) -> Delay {
    let present = map(&plan.status).len();
    for index in (0..observed.desired_shards()).skip(present) {
        let harmless = format!("set spec.shards to {index}");
        if observed.taken.contains(&index) {
            return Delay::new(
                Reason::NameTaken,
                shards::name_is_taken(observed, index, &harmless),
            );
        }
        // A server claims the slots of the keys that it finds on its volume.
        match observed.claims_of(index).first() {
            Some(claim) if claim.is_deleted => {
                return waiting(&format!("the deletion of PVC {}", claim.name));
            }
            Some(claim) => {
                let message = format!(
                    "PVC {} exists and may hold other data, but a new shard must start empty; \
                     {harmless}, or delete the PVCs of {} if you do not need their data",
                    claim.name,
                    observed.shard_name(index)
                );
                return Delay::new(Reason::ExistingData, message);
            }
            None => {}
        }
        // The new shard would take this pod for its own, and could receive slots just before the pod stops.
        if let Some(pod) = observed.old_pods.get(&index) {
            return waiting(&format!("the deletion of pod {pod}"));
        }
    }
    begin(observed, plan);
    resize(plan, observed.desired_shards());
    waiting("the new shards")
}

fn open_step(observed: &Observation, moves: &[Move], plan: &mut Plan) -> Delay {
    let mut loads = BTreeMap::new();
    for index in moves.iter().flat_map(|one| [one.source, one.target]) {
        let Some(load) = observed.master(index).and_then(|it| it.load.as_ref()) else {
            let name = observed.shard_name(index);
            return waiting(&format!("the master of {name} to report its memory use"));
        };
        loads.insert(index, load);
    }
    let is_scale_in = moves
        .iter()
        .any(|one| one.source >= observed.desired_shards());
    if let Some((index, needed, allowed)) = layout::overflow(moves, &loads, is_scale_in) {
        let message = format!(
            "with spec.shards {}, {} would hold about {} MiB, but its maxmemory leaves room for {} MiB; \
             {}, or raise spec.shards",
            observed.desired_shards(),
            observed.shard_name(index),
            needed.div_ceil(1 << 20),
            allowed >> 20,
            more_max_memory(observed, index)
        );
        return Delay::new(Reason::InsufficientMemory, message);
    }
    let Some(resharding) = &mut plan.status.resharding else {
        begin(observed, plan);
        return waiting("its first step");
    };
    if resharding.moved_slots == 0
        && let Some(why) = backup::awaited(&observed.parent, &observed.pipelines(), observed.now)
    {
        return Delay::new(Reason::Waiting, why);
    }
    let next = moves.first();
    let next = next.and_then(|it| Some((it, loads.get(&it.source)?, loads.get(&it.target)?)));
    if let Some((next, source, target)) = next {
        if let Some(bytes) = layout::excess(next, source, target) {
            return evict(observed, next, bytes, plan);
        }
        resharding.step = Some(MigrationStep::new(
            next.source,
            next.target,
            layout::step(next, source, target),
            StepStage::Copying,
            Time(observed.now),
        ));
    }
    Delay::new(Reason::MovingSlots, "starting the next step".to_owned())
}

/// How to raise the `maxmemory` of a shard.
fn more_max_memory(observed: &Observation, index: u16) -> String {
    let status = observed
        .shards
        .get(&index)
        .and_then(|it| it.status.as_ref());
    if status.is_none_or(|it| it.memory.is_none_or(|it| it.max_memory_bytes.is_none())) {
        return "raise the maxmemory directive, to at most three quarters of the memory limit"
            .to_owned();
    }
    let grown = status.and_then(|it| it.maintenance.as_ref()?.memory.as_ref());
    let maintenance = observed.parent.spec.template.maintenance.as_ref();
    let bounds = maintenance.and_then(|it| it.grow_to.as_ref());
    in_template(&Growable::Memory.raise(growth::bytes(grown), bounds))
}

fn evict(observed: &Observation, next: &Move, bytes: u64, plan: &mut Plan) -> Delay {
    let [source, target] = [next.source, next.target].map(|index| observed.shard_name(index));
    plan.commands.push(Command::Evict {
        shard: next.source,
        bytes,
    });
    let message =
        format!("evicting keys on {source}, because one of its slots does not fit into {target}");
    plan.notices
        .push(Notice::new(Reason::InsufficientMemory, message.clone()));
    Delay::new(Reason::MovingSlots, message)
}

/// Deletes the shards beyond the desired number, then their PVCs, and then their entries in the map.
///
/// They have no slots, and the other masters hold all of them.
fn remove_shards(observed: &Observation, plan: &mut Plan) -> Delay {
    begin(observed, plan);
    let moved_at = plan
        .status
        .resharding
        .as_ref()
        .and_then(|it| it.moved_at.as_ref());
    if moved_at.is_some_and(|at| observed.now.duration_since(at.0) < REDIRECT_TIME) {
        return waiting("clients to leave the drained shards");
    }
    let mut drained = observed.shards.range(observed.desired_shards()..);
    if let Some(lost) = drained.find_map(|(_, shard)| loss::of(shard)) {
        let message =
            format!("a drained shard and its PVCs are kept until you acknowledge its loss. {lost}");
        return Delay::new(Reason::DataLost, message);
    }
    let mut remains = false;
    let present = map(&plan.status).len();
    for index in (0..).take(present).skip(observed.desired_shards().into()) {
        if let Some(shard) = observed.shards.get(&index) {
            remains = true;
            if shard.metadata.deletion_timestamp.is_none() {
                let (shard, uid) = (shard.name_any(), shard.uid().unwrap_or_default());
                plan.deleted.push(index);
                plan.writes.push(Write::Delete { shard, uid });
            }
        } else if !observed.taken.contains(&index) {
            for claim in observed.claims_of(index).iter().filter(|it| !it.is_deleted) {
                remains = true;
                let (claim, uid) = (claim.name.clone(), claim.uid.clone());
                plan.writes.push(Write::DeleteClaim { claim, uid });
            }
        }
    }
    if !remains {
        resize(plan, observed.desired_shards());
    }
    waiting("the deletion of the drained shards")
}
