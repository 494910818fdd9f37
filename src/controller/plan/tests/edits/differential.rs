//! Applies the same random events to a group of one pod and to a plain StatefulSet of one pod.
//!
//! Once an event has settled, the group must serve whenever the plain pod does, with at least its data. A bad edit takes the plain
//! pod down, and without a volume it keeps nothing, so two rules go further. With room for a replica, neither a bad edit nor a
//! later crash may cost a healthy pod, and no eviction or graceful deletion may cost the data.

use std::{collections::BTreeSet, time::Duration};

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};
use serde_json::{Value, json};

use super::{
    SEEDS, check_seeds,
    cluster::{Cluster, Pod},
    heal,
    one_pod::FIRST,
    outcome_of, pick, storage,
    world::World,
};
use crate::controller::tests::api::merge;

/// How long an event may take to settle. It covers the longest back-off, and the wait for room.
const PATIENCE: Duration = Duration::from_mins(10);
/// After so many reconciles without a change, the group is at rest.
const IDLE: usize = 3;
/// Merge patches for `spec.pipeline`.
const GOOD_EDITS: [&str; 3] = [
    "{ podTemplate: { metadata: { annotations: { edited: once } } } }",
    "{ config: { databases: 4 } }",
    "{ resources: { limits: { memory: 384Mi } } }",
];
const BAD_EDITS: [&str; 4] = [
    "{ customConfig: ['loadmodule /no-such.so'] }",
    "{ image: 'redis:typo' }",
    "{ customConfig: ['no-such-directive 1'] }",
    "{ resources: { limits: { memory: 64Gi } } }",
];

/// Events affect the master's pod, or the first pod if there is no master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Event {
    /// So many crashes in a row.
    Crash(u8),
    /// One eviction request without a cordon.
    Evict,
    /// A cordon, and eviction requests from so many reconciles later.
    Drain(usize),
    Uncordon,
    Delete,
    /// A second deletion follows so many reconciles later.
    DeleteTwice(usize),
    /// The operator needs a minute to react.
    DeleteUnnoticed,
    ForceDelete,
    DeleteNode,
    /// It also takes back any bad edit.
    GoodEdit(&'static str),
    BadEdit(&'static str),
    /// To the previous good spec.
    Rollback,
    Damage,
    Repair,
    FillDisk,
    FreeDisk,
    Reinstall,
    Wait,
}

impl Event {
    fn is_graceful_removal(self) -> bool {
        matches!(
            self,
            Self::Evict
                | Self::Drain(_)
                | Self::Delete
                | Self::DeleteTwice(_)
                | Self::DeleteUnnoticed
        )
    }
}

/// Both deployments have an AOF, on a node-bound PVC or in an `emptyDir`.
#[derive(Clone, Copy, Debug)]
struct Setup {
    has_volume: bool,
    has_room: bool,
    is_cache: bool,
}

impl Setup {
    fn spec(self) -> Value {
        let mut spec = json!({ "duke": { "replicas": 0 }, "pipeline": {
            "replicas": 1,
            "resources": { "limits": { "memory": "256Mi" } },
            "config": { "appendonly": "yes" },
            "storage": { "emptyDir": {} },
        } });
        if self.has_volume {
            spec["pipeline"]["storage"] = storage(1 << 30);
        }
        if self.is_cache {
            spec["pipeline"]["config"]["maxmemory-policy"] = json!("allkeys-lru");
        }
        spec
    }
}

#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Obstacle {
    BadSpec,
    CordonedVolume,
    DamagedFiles,
}

/// A StatefulSet with a `RollingUpdate` strategy and no PDB, in its settled state. It serves unless there is an obstacle.
#[derive(Default)]
struct Plain {
    obstacles: BTreeSet<Obstacle>,
    /// Whether its files have the latest write that it accepted.
    has_data: bool,
}

impl Plain {
    fn apply(&mut self, event: Event, setup: Setup, is_spec_changed: bool) {
        let obstacles = &mut self.obstacles;
        let mut is_recreated = is_spec_changed;
        match event {
            Event::Evict
            | Event::Delete
            | Event::DeleteTwice(_)
            | Event::DeleteUnnoticed
            | Event::ForceDelete
            | Event::DeleteNode
            | Event::Reinstall => is_recreated = true,
            Event::Drain(_) => {
                is_recreated = true;
                obstacles.extend(setup.has_volume.then_some(Obstacle::CordonedVolume));
            }
            Event::Uncordon => obstacles.retain(|it| *it != Obstacle::CordonedVolume),
            Event::BadEdit(_) => obstacles.extend([Obstacle::BadSpec]),
            Event::GoodEdit(_) | Event::Rollback => obstacles.retain(|it| *it != Obstacle::BadSpec),
            Event::Damage => {
                obstacles.insert(Obstacle::DamagedFiles);
                // The user will repair the files on a store's PVC, and delete any others.
                self.has_data &= setup.has_volume && !setup.is_cache;
            }
            Event::Repair => obstacles.retain(|it| *it != Obstacle::DamagedFiles),
            Event::Crash(_) | Event::FillDisk | Event::FreeDisk | Event::Wait => {}
        }
        self.has_data &= setup.has_volume || !is_recreated;
    }

    fn serves(&self) -> bool {
        self.obstacles.is_empty()
    }

    /// How the group is worse, if it is.
    fn compare(&self, ours: &Cluster) -> Option<&'static str> {
        match ours.master() {
            None => self.serves().then_some("only the plain pod serves"),
            Some(master) => {
                (self.has_data && !master.has_data).then_some("only the plain pod has the data")
            }
        }
    }
}

/// Reconciles while the condition holds, up to [`PATIENCE`]. The condition gets the number of idle reconciles in a row.
fn run_while(
    world: &mut World,
    mut holds: impl FnMut(&mut World, usize) -> bool,
) -> Result<(), String> {
    let (end, mut idle) = (world.cluster.time + PATIENCE, 0);
    while world.cluster.time < end && holds(world, idle) {
        idle = if world.tick()? { 0 } else { idle + 1 };
    }
    Ok(())
}

/// The PDB always allows the eviction of a pod that is not ready.
fn evict(world: &mut World, name: &str) {
    let is_ready = world.cluster.pod(name).is_some_and(|it| it.facts.ready);
    if !is_ready || world.allows_eviction() {
        world.cluster.terminate(name);
    }
}

fn drain(world: &mut World, node: &str, delay: usize) -> Result<(), String> {
    world.cluster.cordoned.insert(node.to_owned());
    for _ in 0..delay {
        world.tick()?;
    }
    run_while(world, |world, _| {
        let is_left = |it: &&Pod| !it.is_duke && !it.facts.terminating;
        let pod = world.cluster.neighbours(node).find(is_left);
        let name = pod.map(|it| it.facts.name.clone());
        if let Some(name) = &name {
            evict(world, name);
        }
        name.is_some()
    })
}

fn patched(spec: &Value, patch: &str) -> Value {
    let (mut spec, patch): (_, Value) = (spec.clone(), serde_saphyr::from_str(patch).unwrap());
    merge(&mut spec["pipeline"], &patch);
    spec
}

/// Applies an event to the group. `good` has the good specs that were applied, oldest first.
fn apply(world: &mut World, event: Event, good: &mut Vec<Value>) -> Result<(), String> {
    let cluster = &mut world.cluster;
    let master = cluster.master().map(|it| it.facts.name.clone());
    let name = master.as_deref().unwrap_or(FIRST);
    let node = cluster.pod(name).and_then(|it| it.facts.node.clone());
    match event {
        Event::Crash(times) => {
            for _ in 0..times {
                world.cluster.crash(name);
                run_while(world, |world, _| world.cluster.is_in_transition())?;
            }
        }
        Event::Evict => evict(world, name),
        Event::Drain(delay) => node.map_or(Ok(()), |node| drain(world, &node, delay))?,
        Event::Uncordon => cluster.cordoned.clear(),
        Event::Delete => cluster.terminate(name),
        Event::DeleteTwice(delay) => {
            cluster.terminate(name);
            for _ in 0..delay {
                world.tick()?;
            }
            world.cluster.terminate_master();
        }
        Event::DeleteUnnoticed => {
            cluster.terminate(name);
            world.stall_operator();
        }
        Event::ForceDelete => cluster.remove(name),
        Event::DeleteNode => {
            if let Some(node) = node {
                cluster.delete_node(&node);
            }
        }
        Event::GoodEdit(patch) => {
            world.apply(patched(&good[good.len() - 1], patch));
            good.push(world.spec.clone());
        }
        Event::BadEdit(patch) => world.apply(patched(&world.spec, patch)),
        Event::Rollback => {
            if good.len() > 1 && good.last() == Some(&world.spec) {
                good.pop();
            }
            world.apply(good[good.len() - 1].clone());
        }
        Event::Damage => cluster.damage(name),
        Event::Repair => cluster.faults.damaged.clear(),
        Event::FillDisk | Event::FreeDisk => cluster.faults.is_disk_full = event == Event::FillDisk,
        Event::Reinstall => {
            let spec = world.spec.clone();
            world.delete();
            world.apply(spec);
        }
        Event::Wait => run_while(world, |_, _| true)?,
    }
    Ok(())
}

/// Writes to each deployment that accepts it. A volume that misses the write no longer has the data.
fn write(world: &mut World, plain: &mut Plain) -> Result<(), String> {
    let cluster = &mut world.cluster;
    if cluster.faults.is_disk_full || cluster.master().is_none() {
        return Ok(());
    }
    plain.has_data |= plain.serves();
    for claim in cluster.claims.values_mut() {
        claim.has_data = false;
    }
    cluster.write_data();
    world.tick().map(drop)
}

fn run(world: &mut World, setup: Setup, events: &[Event]) -> Result<&'static str, String> {
    world.cluster.note(&format!("{setup:?}: {events:?}"));
    let (mut plain, mut good) = (Plain::default(), vec![setup.spec()]);
    world.apply(setup.spec());
    heal(world)?;
    if !setup.has_room {
        world.cluster.set_quotas(Some(0), None);
    }
    for &event in events {
        write(world, &mut plain)?;
        world.cluster.note(&format!("event: {event:?}"));
        let is_harmless = matches!(event, Event::BadEdit(_) | Event::Crash(_) | Event::Wait);
        let hands_over = event.is_graceful_removal() && plain.serves();
        let must_survive =
            (is_harmless || hands_over) && setup.has_room && world.cluster.has_data();
        let before = world.spec.clone();
        apply(world, event, &mut good)?;
        plain.apply(event, setup, world.spec != before);
        let fault = |ours: &Cluster| {
            let is_lost = must_survive && !ours.has_data();
            let lost = is_lost.then_some("a healthy pod no longer serves its data");
            plain.compare(ours).or(lost)
        };
        run_while(world, |world, idle| {
            idle < IDLE || world.cluster.is_in_transition() || fault(&world.cluster).is_some()
        })?;
        if let Some(fault) = fault(&world.cluster) {
            let (phase, why) = (&world.status().phase, &world.status().phase_reason);
            return Err(format!("{fault} after {event:?}: {phase:?} {why:?}"));
        }
    }
    Ok("no worse than a plain pod")
}

fn draw_event(rng: &mut ChaCha8Rng) -> Event {
    let events = [
        Event::Crash(1),
        Event::Crash(3),
        Event::Evict,
        Event::Delete,
        Event::DeleteTwice(rng.random_range(1..24)),
        Event::DeleteUnnoticed,
        Event::ForceDelete,
        Event::DeleteNode,
        Event::GoodEdit(pick(rng, &GOOD_EDITS)),
        Event::BadEdit(pick(rng, &BAD_EDITS)),
        Event::Rollback,
        Event::Reinstall,
        Event::Wait,
    ];
    pick(rng, &events)
}

/// A sequence that ends with a good spec. Half of the lasting faults have another event before their end.
fn draw(rng: &mut ChaCha8Rng, setup: Setup) -> Vec<Event> {
    let mut events = Vec::new();
    for _ in 0..5 {
        let (begin, end) = match rng.random_range(0..12) {
            0 => (Event::Drain(0), Event::Uncordon),
            1 => (Event::Drain(2), Event::Uncordon),
            2 => (Event::Damage, Event::Repair),
            3 => (Event::FillDisk, Event::FreeDisk),
            _ => {
                events.push(draw_event(rng));
                continue;
            }
        };
        events.push(begin);
        // An edit discards a plain pod's damaged `emptyDir`. The operator keeps the only copy of the data.
        if rng.random_bool(0.5) && (begin != Event::Damage || setup.has_volume) {
            events.push(draw_event(rng));
        }
        events.push(end);
    }
    events.push(Event::Rollback);
    events
}

#[test]
fn one_pod_is_never_worse_than_a_plain_stateful_set() {
    check_seeds(0..SEEDS, |seed| {
        let setup = Setup {
            has_volume: seed % 2 == 1,
            has_room: seed % 8 < 6,
            is_cache: seed % 3 == 2,
        };
        let events = draw(&mut ChaCha8Rng::seed_from_u64(seed), setup);
        outcome_of(|world| run(world, setup, &events))
    });
}

#[test]
fn a_pod_that_served_before_a_bad_edit_serves_again_after_crashes() {
    for (patch, has_volume) in BAD_EDITS.iter().flat_map(|it| [(*it, false), (*it, true)]) {
        let setup = Setup {
            has_volume,
            has_room: true,
            is_cache: false,
        };
        let events = [Event::BadEdit(patch), Event::Crash(3), Event::Rollback];
        let (_, trace) = outcome_of(|world| run(world, setup, &events));
        assert!(trace.is_none(), "{}", trace.unwrap_or_default());
    }
}
