//! A group that is recreated over retained PVCs in the modelled cluster, with fewer pods than before.

use serde_json::{Value, json};

use super::{heal, storage, world::World};
use crate::api::{ConditionType, condition};

fn spec((data, dukes): (u16, u16)) -> Value {
    json!({ "pipeline": { "replicas": data, "storage": storage(1 << 30) }, "duke": { "replicas": dukes } })
}

/// Applies a size, and expects the group to reach it with its data.
#[track_caller]
fn reach(world: &mut World, size: (u16, u16)) {
    world.apply(spec(size));
    let healed = heal(world);
    let cluster = &world.cluster;
    assert!(
        healed.is_ok() && cluster.is_complete(&world.spec) && cluster.has_data(),
        "{size:?}: {healed:?}\n{}",
        cluster.trace
    );
}

fn running(size: (u16, u16)) -> World {
    let mut world = World::new();
    world.apply(spec(size));
    heal(&mut world).unwrap();
    world.cluster.write_data();
    world.tick().unwrap();
    world
}

fn superseded(world: &World) -> Vec<u16> {
    let claims = world.cluster.claims.iter();
    let marked = claims.filter(|(_, it)| it.facts.superseded);
    marked.map(|(ordinal, _)| *ordinal).collect()
}

/// No pod can use this PVC any more.
fn strand(world: &mut World, ordinal: u16) {
    world
        .cluster
        .claims
        .get_mut(&ordinal)
        .unwrap()
        .facts
        .volume
        .class = Some("gone".to_owned());
}

#[track_caller]
fn assert_waits(world: &mut World, words: &[&str]) {
    // The operator gives starting pods five minutes.
    for _ in 0..40 {
        world.tick().unwrap();
    }
    let why = world.status().phase_reason.clone().unwrap_or_default();
    assert!(
        words.iter().all(|it| why.contains(it)),
        "{why}\n{}",
        world.cluster.trace
    );
}

#[test]
fn a_smaller_group_serves_the_data_of_a_higher_pvc() {
    for (size, lacks_first, restarts) in [
        ((1, 0), false, false),
        ((1, 0), true, true),
        ((1, 1), false, true),
        ((2, 1), false, false),
        ((2, 3), true, true),
    ] {
        let mut world = running((3, 1));
        world.delete();
        let claims = &mut world.cluster.claims;
        claims
            .range_mut(..2)
            .for_each(|(_, it)| it.has_data = false);
        claims.retain(|ordinal, _| *ordinal > 0 || !lacks_first);
        world.apply(spec(size));
        for _ in 0..if restarts { 30 } else { 0 } {
            world.restart_operator();
            world.tick().unwrap();
        }
        reach(&mut world, size);
        assert_eq!(superseded(&world).last(), Some(&2), "{size:?}");
        assert_eq!(
            condition::holds(&world.status().conditions, ConditionType::DataLost),
            None
        );
        reach(&mut world, (3, 1));
        assert_eq!(superseded(&world), [0; 0], "{size:?}");
    }
}

#[test]
fn a_pvc_that_a_scale_down_left_is_not_needed() {
    let mut world = running((3, 1));
    reach(&mut world, (2, 1));
    assert_eq!(superseded(&world), [2]);
    world.delete();
    strand(&mut world, 2);
    reach(&mut world, (2, 1));
}

#[test]
fn a_pvc_that_a_scale_down_left_is_the_last_resort() {
    let mut world = running((3, 1));
    reach(&mut world, (2, 1));
    world.delete();
    world.cluster.claims.retain(|ordinal, _| *ordinal == 2);
    world.apply(spec((2, 1)));
    assert_waits(
        &mut world,
        &["DataLost", "a PVC that a scale-down had left"],
    );
    assert!(world.cluster.has_data() && world.cluster.is_complete(&world.spec));
}

/// A group of two that waits for the PVC of its predecessor's third pod.
fn waiting() -> World {
    let mut world = running((3, 1));
    world.delete();
    strand(&mut world, 2);
    world.apply(spec((2, 1)));
    assert_waits(
        &mut world,
        &[
            "retained PVC data-pipeline-tea-2",
            "delete the PVC and then the pod",
        ],
    );
    assert!(world.cluster.master().is_none());
    world
}

#[test]
fn an_unreadable_pvc_is_awaited_until_the_user_deletes_it() {
    let mut world = waiting();
    world.cluster.claims.remove(&2);
    world.cluster.remove("pipeline-tea-2");
    reach(&mut world, (2, 1));
}

#[test]
fn a_scale_up_stops_before_a_pvc_that_was_never_compared() {
    let mut world = waiting();
    world.scene.observed.order = Some("pipeline-tea-0".to_owned());
    reach(&mut world, (2, 1));
    world.scene.observed.order = None;
    assert_eq!(superseded(&world), [0; 0]);
    world.apply(spec((3, 1)));
    assert_waits(
        &mut world,
        &["would overwrite the retained PVC data-pipeline-tea-2"],
    );
    assert!(world.cluster.has_data() && world.cluster.pod("pipeline-tea-2").is_none());
    world.cluster.claims.remove(&2);
    reach(&mut world, (3, 1));
}

#[test]
fn a_stateful_set_that_is_deleted_during_a_scale_down_returns_with_the_masters_pvc() {
    let mut world = running((3, 1));
    world.cluster.promote(2);
    heal(&mut world).unwrap();
    for ordinal in 0..3 {
        world.cluster.remove(&format!("pipeline-tea-{ordinal}"));
        world.cluster.claims.get_mut(&ordinal).unwrap().has_data = ordinal == 2;
    }
    world
        .scene
        .observed
        .live
        .retain(|_, it| it.as_deployment().is_some());
    reach(&mut world, (2, 1));
}
