//! Growth of memory and volumes in the modelled cluster.

use std::time::Duration;

use serde_json::{Value, json};

use super::{
    Edits,
    cluster::MIB,
    heal,
    maintenance::{assert_idle, edit, maintained, pods, until},
    outcome, storage,
    world::World,
};
use crate::api::Phase;

mod bursts;
mod full_node;
mod volumes;

const GIB: u64 = 1 << 30;

/// A healthy group with 20 MiB of data, whose `maxmemory` is half of the limit.
fn group(patch: &Value) -> World {
    let mut world = World::new();
    let resources = json!({ "limits": { "memory": "128Mi" }, "requests": { "memory": "64Mi" } });
    world.spec = json!({
        "maintenance": { "growTo": { "memory": "288Mi", "storage": "3Gi" } },
        "pipeline": { "replicas": 2, "storage": storage(GIB), "resources": resources, "memory": { "maxMemoryPercent": 50 } },
        "duke": { "replicas": 1 },
    });
    edit(&mut world, patch);
    heal(&mut world).unwrap();
    world.cluster.write_data();
    fill(&mut world, 20);
    world
}

/// Changes the size of the data so slowly that the rate does not matter.
fn fill(world: &mut World, mebibytes: u64) {
    world.scene.wait(Duration::from_hours(1));
    world.cluster.added_data = (mebibytes - 20) * MIB;
}

/// Lets the group come to rest, and checks each server's limit and `maxmemory`.
#[track_caller]
fn assert_limit(world: &mut World, mebibytes: u64) {
    for _ in 0..16 {
        world.tick().unwrap();
    }
    let trace = &world.cluster.trace;
    for pod in world.cluster.pods.iter().filter(|it| !it.is_duke) {
        assert_eq!(pod.facts.memory_limit, Some(mebibytes * MIB), "{trace}");
        let half = (mebibytes * MIB / 2).to_string();
        assert_eq!(pod.config["maxmemory"], half, "{trace}");
    }
}

#[track_caller]
fn assert_volumes(world: &mut World, gibibytes: u64) {
    heal(world).unwrap();
    for claim in world.cluster.claims.values() {
        assert_eq!(claim.facts.volume.request, Some(gibibytes * GIB));
    }
}

#[test]
fn a_group_with_the_default_share_grows_when_that_fills_up() {
    let mut world = group(&json!({
        "maintenance": { "growTo": { "memory": "768Mi" } },
        "pipeline": { "memory": null, "resources": { "limits": { "memory": "512Mi" } } },
    }));
    for (data, limit, max_memory) in [(290, 512, 402), (310, 768, 626)] {
        fill(&mut world, data);
        for _ in 0..16 {
            world.tick().unwrap();
        }
        for pod in world.cluster.pods.iter().filter(|it| !it.is_duke) {
            assert_eq!(pod.facts.memory_limit, Some(limit * MIB));
            assert_eq!(pod.config["maxmemory"], (max_memory * MIB).to_string());
        }
    }
}

#[test]
fn memory_grows_to_its_bound_in_place_although_an_update_is_available() {
    let mut world = group(&json!({}));
    let before = pods(&world);
    world.upgrade_operator("operator:2", None);
    for (data, limit) in [(47, 128), (49, 192), (73, 288), (110, 288)] {
        fill(&mut world, data);
        assert_limit(&mut world, limit);
        assert_idle(&mut world);
    }
    assert!(maintained(&world).starts_with("False GrowthLimitReached"));
    assert_eq!(world.status().phase, Some(Phase::Ready));
    fill(&mut world, 20);
    edit(&mut world, &json!({}));
    assert_limit(&mut world, 288);
    assert_eq!(pods(&world), before);
}

#[test]
fn growth_continues_after_each_restart_of_the_operator() {
    let mut world = group(&json!({}));
    let before = pods(&world);
    fill(&mut world, 49);
    for _ in 0..12 {
        world.tick().unwrap();
        world.restart_operator();
    }
    assert_limit(&mut world, 192);
    assert_eq!(pods(&world), before);
}

#[test]
fn a_quota_or_a_pause_blocks_growth_and_costs_no_pod() {
    let mut world = group(&json!({}));
    let before = pods(&world);
    // Enough for one of the two pods.
    world.cluster.set_quotas(None, Some(40 * MIB));
    fill(&mut world, 49);
    until(
        &mut world,
        "GrowthBlocked: memory cannot grow to 192Mi: ResourceQuota",
    );
    assert_limit(&mut world, 128);
    assert_idle(&mut world);
    assert_eq!(world.status().phase, Some(Phase::Ready));
    edit(&mut world, &json!({ "paused": true }));
    world.cluster.set_quotas(None, Some(GIB));
    until(&mut world, "remove spec.paused");
    assert_limit(&mut world, 128);
    edit(&mut world, &json!({ "paused": null }));
    assert_limit(&mut world, 192);
    assert_eq!(pods(&world), before);
}

#[test]
fn nodes_that_are_too_small_block_growth_and_cost_no_pod() {
    let resources = json!({ "limits": { "memory": "3Gi" }, "requests": null });
    let mut world = group(&json!({
        "maintenance": { "growTo": { "memory": "8Gi" } }, "pipeline": { "resources": resources },
    }));
    let before = pods(&world);
    fill(&mut world, 1200);
    until(&mut world, "the kubelet has not resized");
    assert_limit(&mut world, 3072);
    assert_idle(&mut world);
    assert_eq!(world.status().phase, Some(Phase::Ready));
    edit(
        &mut world,
        &json!({ "maintenance": { "growTo": { "memory": "3584Mi" } } }),
    );
    assert_limit(&mut world, 3584);
    assert_eq!(pods(&world), before);
}

#[test]
fn the_grown_limit_outlasts_hibernation_and_deletion() {
    let mut world = group(&json!({}));
    fill(&mut world, 49);
    assert_limit(&mut world, 192);
    // Too little to grow again, so only the records can explain the limit.
    fill(&mut world, 20);
    edit(&mut world, &json!({ "hibernated": true }));
    for _ in 0..20 {
        world.tick().unwrap();
    }
    assert!(pods(&world).is_empty());
    for section in [Value::Null, world.spec["maintenance"].clone()] {
        edit(&mut world, &json!({ "maintenance": section }));
        for _ in 0..5 {
            world.tick().unwrap();
        }
    }
    edit(&mut world, &json!({ "hibernated": null }));
    assert_limit(&mut world, 192);

    let mut recreated = World::new();
    recreated.cluster.claims = std::mem::take(&mut world.cluster.claims);
    for claim in recreated.cluster.claims.values_mut() {
        claim.facts.inherited = true;
    }
    recreated.apply(world.spec.clone());
    assert_limit(&mut recreated, 192);
}

#[test]
fn removing_the_bound_shrinks_memory_only_if_the_data_fits() {
    let mut world = group(&json!({}));
    fill(&mut world, 70);
    assert_limit(&mut world, 192);
    edit(&mut world, &json!({ "maintenance": null }));
    assert_limit(&mut world, 192);
    let why = world.status().phase_reason.clone().unwrap();
    assert!(why.contains("does not fit"), "{why}");
    fill(&mut world, 20);
    assert_limit(&mut world, 128);
    assert_eq!(world.status().maintenance, None);
    let mut claims = world.cluster.claims.values();
    assert!(claims.all(|it| it.facts.volume.grown_memory.is_none()));
}

#[test]
fn volumes_grow_once_per_reading_and_new_ones_catch_up() {
    let mut world = group(&json!({}));
    let before = pods(&world);
    for (total, percent, size) in [(1, 70, 1), (100, 99, 1), (1, 85, 2), (2, 85, 3), (3, 85, 3)] {
        world.report_disks(total * GIB, total * GIB / 100 * percent);
        assert_volumes(&mut world, size);
    }
    assert!(maintained(&world).starts_with("False GrowthLimitReached"));
    world.report_disks(3 * GIB, GIB);
    assert_idle(&mut world);
    assert_eq!(pods(&world), before);
    edit(&mut world, &json!({ "pipeline": { "replicas": 3 } }));
    assert_volumes(&mut world, 3);
    assert_eq!(world.cluster.claims.len(), 3);
}

#[test]
fn a_refused_expansion_leaves_the_group_ready() {
    let mut world = group(&json!({
        "maintenance": { "growTo": { "storage": "500Gi" } }, "pipeline": { "storage": storage(100 * GIB) },
    }));
    world.cluster.set_quotas(None, None);
    world.report_disks(100 * GIB, 90 * GIB);
    until(&mut world, "cannot grow to 200Gi: exceeded quota");
    assert_eq!(world.status().phase, Some(Phase::Ready));
}

#[test]
fn every_edit_can_be_taken_back_during_growth() {
    let mut edits = Edits::load();
    edits.focuses = std::mem::take(&mut edits.growth);
    for seed in (0..24).step_by(2) {
        let (_, trace) = outcome(seed, &edits);
        assert!(
            trace.is_none(),
            "seed {seed}:\n{}",
            trace.unwrap_or_default()
        );
    }
}
