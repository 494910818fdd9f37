//! Applies random valid and mistaken edits to a modelled group, restarts pods meanwhile, and restores a good spec.
//!
//! The group must then become `Ready` with its data, and no edit may cost a healthy pod whose successor was known to fail.
//! `EDIT_SEEDS=0..1000` selects the seeds. Failures are grouped by cause, and each cause has the trace of its shortest seed.

use std::{collections::BTreeMap, env, fmt::Write as _, fs, num::NonZero, panic, thread};

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};
use serde::Deserialize;
use serde_json::{Value, json};

use self::{cluster::MIB, world::World};
use crate::{
    api::Phase,
    controller::tests::{api::merge, fields},
};

mod class;
mod cluster;
mod controllers;
mod differential;
mod faults;
mod group;
mod growth;
mod load;
mod maintenance;
mod one_pod;
mod operations;
mod remedies;
mod retained;
mod world;

const PATCHES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/src/controller/plan/tests/edits.yaml"
);
/// How many seeds run by default, besides those in `edits.yaml`.
const SEEDS: u64 = 32;
/// How many reconciles a group may take to become `Ready`.
const RECONCILES_MAX: usize = 250;
/// After so many reconciles without a change, a group is stuck.
const IDLE_MAX: usize = 15;

/// Narrows a seed to one scarce resource and the edits that compete for it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Focus {
    spec: Value,
    spare_pods: Option<u64>,
    spare_mebibytes: Option<u64>,
    restarts: f64,
    /// The image and the patch release of an operator that starts before the edits.
    upgrade: Option<(String, Option<String>)>,
    patches: Vec<Value>,
}

#[derive(Deserialize)]
struct Edits {
    focuses: Vec<Focus>,
    upgrades: Vec<Focus>,
    growth: Vec<Focus>,
    patches: Vec<Value>,
    unmodelled: Vec<String>,
    advice: Vec<String>,
    seeds: Vec<u64>,
    #[serde(skip)]
    from_schema: Vec<Value>,
}

impl Edits {
    fn load() -> Self {
        let mut edits: Self =
            serde_saphyr::from_str(&fs::read_to_string(PATCHES).unwrap()).unwrap();
        edits.from_schema = fields::examples();
        edits.from_schema.retain(|edit| {
            let text = edit.to_string();
            edits.unmodelled.iter().all(|word| !text.contains(word))
        });
        edits
    }

    /// Even seeds take turns through the focuses.
    fn focus(&self, seed: u64) -> Option<&Focus> {
        let turn = usize::try_from(seed / 2).ok()? % self.focuses.len();
        seed.is_multiple_of(2).then(|| &self.focuses[turn])
    }

    fn draw(&self, focus: Option<&Focus>, rng: &mut ChaCha8Rng) -> Value {
        if let Some(focus) = focus.filter(|_| rng.random_bool(0.8)) {
            return pick(rng, &focus.patches);
        }
        if rng.random_bool(0.7) {
            return pick(rng, &self.patches);
        }
        let mut edit = pick(rng, &self.from_schema);
        if rng.random_bool(0.3) {
            mistype(rng, &mut edit);
        }
        edit
    }
}

fn pick<T: Clone>(rng: &mut ChaCha8Rng, choices: &[T]) -> T {
    choices[rng.random_range(0..choices.len())].clone()
}

/// Gives numbers and sizes a wrong magnitude or unit.
fn mistype(rng: &mut ChaCha8Rng, value: &mut Value) {
    match value {
        Value::Object(fields) => fields.values_mut().for_each(|it| mistype(rng, it)),
        Value::Array(items) => items.iter_mut().for_each(|it| mistype(rng, it)),
        Value::Number(_) => *value = json!(pick(rng, &[0, 1, 9])),
        Value::String(text) if text.ends_with("Gi") => {
            *text = text.replace("Gi", pick(rng, &["m", "Ti", ""]));
        }
        Value::String(_) | Value::Bool(_) | Value::Null => {}
    }
}

fn good_spec(rng: &mut ChaCha8Rng) -> Value {
    let mut spec = json!({
        "hardAntiAffinity": rng.random_bool(0.4),
        "pipeline": { "replicas": pick(rng, &[1, 2, 3, 3, 3]) },
        "duke": { "replicas": pick(rng, &[1, 3, 3]) },
    });
    if rng.random_bool(0.8) {
        spec["pipeline"]["resources"] = json!({ "limits": { "memory": "256Mi" } });
    }
    if rng.random() {
        spec["pipeline"]["storage"] = storage(1 << 30);
    }
    spec
}

fn storage(bytes: u64) -> Value {
    json!({ "size": format!("{}Gi", bytes >> 30), "storageClassName": "standard" })
}

/// Reconciles until the group is `Ready` and at rest. Returns what it waits for otherwise.
fn heal(world: &mut World) -> Result<(), String> {
    let mut idle = 0;
    for _ in 0..RECONCILES_MAX {
        idle = if world.tick()? { 0 } else { idle + 1 };
        if idle > 0 && world.status().phase == Some(Phase::Ready) {
            return Ok(());
        }
        if idle == IDLE_MAX {
            break;
        }
    }
    let state = if idle == IDLE_MAX {
        "stuck"
    } else {
        "restless"
    };
    let why = world.status().phase_reason.clone().unwrap_or_default();
    Err(format!("{state}: {why} {:?}", world.status().waiting_for))
}

/// Applies one edit, and lets some time pass.
fn edit(
    world: &mut World,
    edits: &Edits,
    focus: Option<&Focus>,
    rng: &mut ChaCha8Rng,
) -> Result<(), String> {
    let mut spec = world.spec.clone();
    merge(&mut spec, &edits.draw(focus, rng));
    world.apply(spec);
    for _ in 0..pick(rng, &[0, 1, 2, 4, 8, 12, 20]) {
        world.tick()?;
        if rng.random_bool(focus.map_or(0.12, |it| it.restarts)) {
            world.cluster.restart(rng.random());
        }
        if rng.random_bool(0.03) {
            world.restart_operator();
        }
    }
    Ok(())
}

/// Creates a healthy group with data, and returns its spec.
fn start(world: &mut World, focus: Option<&Focus>, rng: &mut ChaCha8Rng) -> Result<Value, String> {
    let mut good = good_spec(rng);
    match focus {
        Some(focus) => merge(&mut good, &focus.spec),
        None => world.cluster.has_limit_range = rng.random_bool(0.3),
    }
    world.apply(good.clone());
    heal(world)?;
    world.cluster.write_data();
    let (pods, mebibytes) = match focus {
        Some(focus) => (focus.spare_pods, focus.spare_mebibytes),
        None => (
            pick(rng, &[None, None, Some(0), Some(1)]),
            pick(rng, &[None, None, None, Some(0), Some(300), Some(1024)]),
        ),
    };
    world.cluster.set_quotas(pods, mebibytes.map(|it| it * MIB));
    world.cluster.describe();
    Ok(good)
}

/// Runs one seed, and returns how it ended.
fn run(world: &mut World, edits: &Edits, seed: u64) -> Result<&'static str, String> {
    let (rng, focus) = (&mut ChaCha8Rng::seed_from_u64(seed), edits.focus(seed));
    let mut good = start(world, focus, rng)?;
    let first_pod =
        |world: &mut World| Some(world.cluster.pod("pipeline-tea-0")?.facts.uid.clone());
    let before = (first_pod(world), world.had_volumes, world.had_replicas);
    if let Some((image, patch)) = focus.and_then(|it| it.upgrade.as_ref()) {
        world.upgrade_operator(image, patch.as_deref());
    }
    for _ in 0..rng.random_range(1..=4) {
        edit(world, edits, focus, rng)?;
    }
    // The CRD lets volumes neither shrink nor go.
    if world.had_volumes {
        let claims = world.cluster.claims.values();
        let largest = claims.filter_map(|it| it.facts.volume.capacity).max();
        good["pipeline"]["storage"] = storage(largest.unwrap_or(0).max(1 << 30));
    }
    world.apply(good.clone());
    let (mut healed, mut outcome) = (heal(world), "Ready");
    let has_surplus_copy = world.has_surplus_copy();
    if healed
        .as_ref()
        .is_err_and(|it| it.contains("exceeded quota"))
        && world.cluster.lift_occupied_quotas(&good, has_surplus_copy)
    {
        (healed, outcome) = (heal(world), "Ready with a larger quota");
    }
    // A group needs no help if it has kept its first pod and its kind of storage, and was not scaled up from one pod.
    let is_changed = (first_pod(world), world.had_volumes, world.had_replicas) != before;
    let outcome = match healed {
        Ok(()) if world.cluster.is_complete(&good) => outcome,
        Ok(()) => return Err("Ready without all pods".to_owned()),
        Err(why) if is_changed && edits.advice.iter().any(|it| why.contains(it)) => {
            "waits for the user"
        }
        Err(why) if why.starts_with("stuck") && world.cluster.has_volumes_on_one_node(&good) => {
            "volumes contradict the anti-affinity"
        }
        Err(why) => return Err(why),
    };
    if world.cluster.has_data() {
        Ok(outcome)
    } else {
        Err("the data is lost".to_owned())
    }
}

/// How a seed ended, and its trace if it failed.
fn outcome(seed: u64, edits: &Edits) -> (String, Option<String>) {
    outcome_of(|world| run(world, edits, seed))
}

/// The same for any run in a new world.
fn outcome_of(
    test: impl FnOnce(&mut World) -> Result<&'static str, String>,
) -> (String, Option<String>) {
    let mut world = World::new();
    let ran = panic::catch_unwind(panic::AssertUnwindSafe(|| test(&mut world)));
    match ran.unwrap_or_else(|_| Err("panicked".to_owned())) {
        Ok(outcome) => (outcome.to_owned(), None),
        Err(why) => {
            world.cluster.describe();
            let cause = why.chars().filter(|it| !it.is_ascii_digit()).take(200);
            (
                cause.collect(),
                Some(format!("{}=> {why}", world.cluster.trace)),
            )
        }
    }
}

/// Runs the seeds in `EDIT_SEEDS`, or else the default ones, on all cores.
fn check_seeds(
    default: impl Iterator<Item = u64>,
    test: impl Fn(u64) -> (String, Option<String>) + Sync,
) {
    let test = &test;
    let seeds: Vec<u64> = if let Ok(range) = env::var("EDIT_SEEDS") {
        let (first, end) = range.split_once("..").expect("a range such as 0..100");
        (first.parse::<u64>().unwrap()..end.parse().unwrap()).collect()
    } else {
        default.collect()
    };
    let threads = thread::available_parallelism().map_or(1, NonZero::get);
    let mut by_cause: BTreeMap<String, Vec<(u64, Option<String>)>> = BTreeMap::new();
    thread::scope(|scope| {
        let spawn = |offset| {
            let own = seeds.iter().copied().skip(offset).step_by(threads);
            scope.spawn(move || own.map(|seed| (seed, test(seed))).collect::<Vec<_>>())
        };
        let workers: Vec<_> = (0..threads).map(spawn).collect();
        for (seed, (cause, trace)) in workers.into_iter().flat_map(|it| it.join().unwrap()) {
            by_cause.entry(cause).or_default().push((seed, trace));
        }
    });
    let mut failures = String::new();
    for (cause, runs) in &by_cause {
        println!("{:5} {cause}", runs.len());
        let traces = runs
            .iter()
            .filter_map(|(seed, trace)| Some((seed, trace.as_ref()?)));
        if let Some((seed, trace)) = traces.min_by_key(|(_, trace)| trace.len()) {
            let all: Vec<u64> = runs.iter().map(|(seed, _)| *seed).take(20).collect();
            let replay = format!("EDIT_SEEDS={seed}..{}", seed + 1);
            writeln!(failures, "\n{cause}\nSeeds {all:?}. {replay}:\n{trace}").unwrap();
        }
    }
    assert!(failures.is_empty(), "{failures}");
}

#[test]
fn every_edit_can_be_taken_back() {
    let edits = Edits::load();
    let seeds = (0..SEEDS).chain(edits.seeds.iter().copied());
    check_seeds(seeds, |seed| outcome(seed, &edits));
}
