//! Does what the condition `Resharding` says, and expects the cluster to become ready.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde_json::{Value, json};

use super::{model::World, shrinking};
use crate::{
    api::quantity,
    sharded::observation::Claim,
    tests::{
        advice::{self, Instruction},
        names::SHARDED,
    },
};

const MIB: u64 = 1 << 20;

fn message(world: &mut World, reason: &str) -> String {
    world.run_until(|world| world.resharding_reason() == reason);
    world.status().phase_reason.clone().unwrap()
}

/// Returns the edited spec.
fn follow(world: &mut World, reason: &str, words: &str) -> Value {
    let message = message(world, reason);
    let manifest = json!({ "kind": SHARDED, "spec": world.observed.parent.spec });
    let followed = advice::follow(&message, words, &manifest);
    let Ok(Instruction::Apply(mut manifest)) = followed else {
        panic!("{message}: {followed:?}");
    };
    world.observed.parent.spec = serde_json::from_value(manifest["spec"].clone()).unwrap();
    manifest["spec"].take()
}

/// `maxmemory` as a shard would set it.
fn max_memory(template: &Value, grown: Option<u64>) -> u64 {
    let bytes = |path| quantity::bytes(&Quantity(template.pointer(path)?.as_str()?.to_owned()));
    let limit = bytes("/pipeline/resources/limits/memory").unwrap();
    let bound = bytes("/maintenance/growTo/memory");
    assert!(bound.is_none_or(|it| it >= limit), "invalid: {template}");
    let directive = template["pipeline"]["config"]["maxmemory"].as_u64();
    directive.unwrap_or_else(|| limit.max(grown.unwrap_or(0)) / 2)
}

#[test]
fn a_scale_in_fits_after_the_memory_is_raised() {
    let limited = |memory: &str| json!({ "pipeline": { "replicas": 2, "resources": { "limits": { "memory": memory } } } });
    let (mut growing, mut fixed) = (limited("8Mi"), limited("64Mi"));
    growing["maintenance"] = json!({ "growTo": { "memory": "16Mi" } });
    fixed["pipeline"]["config"] = json!({ "maxmemory": 8 * MIB });
    for (template, grown) in [
        (limited("16Mi"), None),
        (growing, Some(16 * MIB)),
        (fixed, None),
    ] {
        let mut world = World::new(&json!({ "shards": 3, "template": template }));
        (world.maxmemory, world.grown_memory) = (max_memory(&template, grown), grown);
        world.settle();
        world.observed.parent.spec.shards = 2;
        let spec = follow(&mut world, "InsufficientMemory", "raise");
        world.maxmemory = max_memory(&spec["template"], grown);
        world.settle();
    }
}

#[test]
fn a_scale_out_can_give_way_to_foreign_data_or_replace_it() {
    for reason in ["NameTaken", "ExistingData"] {
        let mut world = World::ready(1);
        if reason == "NameTaken" {
            world.observed.taken.push(1);
        } else {
            world.observed.claims.insert(1, vec![Claim::default()]);
        }
        world.observed.parent.spec.shards = 2;
        let message = message(&mut world, reason);
        assert!(message.find("set ").unwrap() < message.find("delete ").unwrap());

        let mut harmless = world.clone();
        follow(&mut harmless, reason, "set");
        harmless.settle();

        world.observed.taken.clear();
        world.observed.claims.remove(&1);
        world.settle();
    }
}

#[test]
fn a_copy_succeeds_once_the_target_accepts_writes() {
    let mut world = shrinking();
    for _ in 0..60 {
        world.rejected += 1;
        world.tick();
        world.reconcile(usize::MAX);
    }
    let message = message(&mut world, "MigrationFailing");
    assert!(message.contains("rejected imported keys"), "{message}");
    world.settle();
}
