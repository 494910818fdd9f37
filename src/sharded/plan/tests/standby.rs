//! A standby: the source's slot map, the promotion of all shards or none, and what a repeated manifest does.

use serde_json::{Value, json};

use super::model::{World, spec};
use crate::{
    api::{FollowStage, Promote, follow::AWAITS_FENCE, sharded::ShardedStandby},
    sharded::plan::{IDLE, standby::refusal},
};

const MAP: [&str; 2] = ["0-9,20-8199", "10-19,8200-16383"];

fn new() -> World {
    let template = json!({
        "pipeline": { "replicas": 2 },
        "standby": { "source": { "address": "old:6379" } },
        "backup": { "store": { "url": "s3://bucket/shop" }, "restoreWhenEmpty": true },
    });
    World::new(&json!({ "shards": 3, "template": template }))
}

/// A shard reports `progress`, and waits for `waiting_for`.
fn report(world: &mut World, index: u16, progress: &Value, waiting_for: &[&str]) {
    let shard = world.observed.shards.get_mut(&index).unwrap();
    let condition = |kind: &str| {
        json!({
            "type": kind, "status": "True", "reason": "AsWanted", "message": "",
            "lastTransitionTime": "1970-01-01T00:00:00Z",
        })
    };
    let node = json!({ "pod": "pod", "inSync": true, "revision": "" });
    let status = json!({
        "observedGeneration": shard.metadata.generation,
        "phase": "Ready",
        "nodes": [node, node],
        "conditions": [condition("Ready"), condition("Following")],
        "standby": progress,
        "waitingFor": waiting_for,
        "shard": { "sourceSlotMap": MAP, "joined": true },
    });
    shard.status = serde_json::from_value(status).unwrap();
    world.reconcile(usize::MAX);
}

fn in_stage(stage: &str) -> Value {
    json!({ "stage": stage })
}

fn at_fence() -> Value {
    json!({ "stage": "Following", "position": "a:1" })
}

fn progress(world: &World) -> &ShardedStandby {
    world.status().standby.as_ref().unwrap()
}

fn request(world: &mut World, promote: Promote) {
    let standby = world.observed.parent.spec.template.standby.as_mut();
    standby.unwrap().promote = promote;
    world.reconcile(usize::MAX);
}

/// What each shard is asked to do, and whether it may.
fn requests(world: &World) -> Vec<(Promote, bool)> {
    let shards = world.observed.shards.values();
    shards
        .map(|it| {
            (
                it.spec.standby.as_ref().unwrap().promote,
                spec(it).may_promote,
            )
        })
        .collect()
}

fn following() -> World {
    let mut world = new();
    world.reconcile(usize::MAX);
    assert!(world.observed.shards.len() == 1 && spec(&world.observed.shards[&0]).surveys_source);
    report(&mut world, 0, &in_stage("Pending"), &[]);
    world.data.insert(0, MAP[0].parse().unwrap());
    for index in [0, 1] {
        report(&mut world, index, &in_stage("Following"), &[]);
    }
    world
}

fn promoted() -> World {
    let mut world = following();
    request(&mut world, Promote::WhenFenced);
    for progress in [at_fence(), in_stage("Promoted")] {
        for index in [0, 1] {
            report(&mut world, index, &progress, &[]);
        }
    }
    assert_eq!(progress(&world).stage, FollowStage::Promoted);
    world
}

#[test]
fn a_standby_has_the_shards_of_its_source_and_is_at_rest() {
    let mut world = following();
    let slots = world.observed.shards.values().map(|it| &spec(it).slots);
    assert_eq!(json!(slots.collect::<Vec<_>>()), json!(MAP));
    let plan = world.plan();
    assert_eq!(&plan.status, world.status());
    assert_eq!((plan.writes, plan.requeue), (vec![], IDLE));
    assert_eq!(
        (world.phase(), world.resharding_reason()),
        ("Ready", "Waiting")
    );
    let mut conditions = plan.status.conditions.iter();
    assert!(conditions.any(|it| it.type_ == "Following" && it.status == "True"));
    assert_eq!(plan.status.restore, None);
}

#[test]
fn a_standby_that_follows_reports_its_lag_instead_of_unserved_slots() {
    let available = |world: &World| {
        let mut conditions = world.status().conditions.iter();
        let it = conditions.find(|it| it.type_ == "Available").unwrap();
        format!("{} {}: {}", it.status, it.reason, it.message)
    };
    let mut world = following();
    report(
        &mut world,
        1,
        &json!({ "stage": "Following", "lagSeconds": 4 }),
        &[],
    );
    let shown = available(&world);
    assert!(
        shown.starts_with("False AsWanted: the standby is at least 4 s behind"),
        "{shown}"
    );

    world.observed.shards.get_mut(&1).unwrap().status = None;
    world.reconcile(usize::MAX);
    assert!(available(&world).starts_with("False SlotsUnserved"));
}

#[test]
fn no_shard_may_promote_before_all_are_at_the_fence() {
    let mut world = following();
    request(&mut world, Promote::WhenFenced);
    report(&mut world, 0, &in_stage("Following"), &[AWAITS_FENCE]);
    report(&mut world, 1, &in_stage("Following"), &["timed out"]);
    assert_eq!(progress(&world).waiting_for, ["shop-s1: timed out"]);
    report(&mut world, 1, &at_fence(), &[]);
    assert_eq!(progress(&world).waiting_for, [AWAITS_FENCE]);
    assert_eq!(requests(&world), [(Promote::WhenFenced, false); 2]);

    let mut cancelled = world.clone();
    let template = &mut cancelled.observed.parent.spec.template;
    template.standby.as_mut().unwrap().promote = Promote::Never;
    report(&mut cancelled, 0, &at_fence(), &[]);
    assert_eq!(requests(&cancelled), [(Promote::Never, false); 2]);

    report(&mut world, 0, &at_fence(), &[]);
    request(&mut world, Promote::Never);
    assert_eq!(requests(&world), [(Promote::WhenFenced, true); 2]);
    request(&mut world, Promote::Force);
    request(&mut world, Promote::Never);
    assert_eq!(requests(&world), [(Promote::Force, true); 2]);
}

#[test]
fn force_waits_for_a_pause_and_for_a_shard_that_has_not_begun() {
    let mut world = following();
    report(&mut world, 1, &in_stage("Pending"), &[]);
    request(&mut world, Promote::Force);
    world.observed.parent.spec.template.paused = Some(true);
    report(&mut world, 1, &in_stage("Following"), &[]);
    assert_eq!(requests(&world), [(Promote::WhenFenced, false); 2]);
    world.observed.parent.spec.template.paused = None;
    world.reconcile(usize::MAX);
    assert_eq!(requests(&world), [(Promote::Force, true); 2]);
}

#[test]
fn a_promoted_cluster_reshards_and_never_follows_again() {
    let changes: [fn(&mut World); 4] = [
        |_| {},
        |world| world.observed.parent.spec.template.standby = None,
        |world| request(world, Promote::Never),
        World::recreate,
    ];
    for change in changes {
        let mut world = promoted();
        world.observed.parent.spec.template.backup = None;
        world.tick();
        change(&mut world);
        world.settle();
        let mut shards = world.observed.shards.values();
        assert!(shards.all(|it| it.spec.standby.is_none()));
    }
    let mut world = promoted();
    request(&mut world, Promote::Never);
    let mut conditions = world.status().conditions.iter();
    assert!(conditions.any(|it| it.reason == "SpecWarning" && it.message.contains("is ignored")));
}

#[test]
fn a_recreated_standby_does_not_serve_its_copy() {
    let mut world = following();
    world.recreate();
    world.reconcile(usize::MAX);
    assert_eq!(json!(progress(&world).slot_map), json!(MAP));
    assert_eq!(requests(&world), [(Promote::Never, false); 2]);

    let mut surveying = new();
    for _ in 0..2 {
        surveying.reconcile(usize::MAX);
    }
    surveying.recreate();
    surveying.reconcile(usize::MAX);
    assert!(spec(&surveying.observed.shards[&0]).surveys_source);
    assert!(surveying.status().data_holders.is_empty());
}

#[test]
fn the_section_can_be_removed_only_before_a_shard_copies() {
    let mut world = following();
    world.observed.parent.spec.template.standby = None;
    assert!(refusal(&world.observed).is_some());

    let mut world = new();
    world.reconcile(usize::MAX);
    world.observed.parent.spec.template.standby = None;
    assert_eq!(refusal(&world.observed), None);
    world.settle();
    assert_eq!(world.status().standby, None);
}

#[test]
fn the_shards_of_a_standby_are_updated_in_turn() {
    let mut world = following();
    for index in [0, 1] {
        let status = world
            .observed
            .shards
            .get_mut(&index)
            .unwrap()
            .status
            .as_mut();
        status.unwrap().shard.as_mut().unwrap().update_pending = true;
    }
    world.reconcile(usize::MAX);
    assert!(spec(&world.observed.shards[&0]).may_update);
    report(&mut world, 0, &in_stage("Following"), &[]);
    assert!(spec(&world.observed.shards[&1]).may_update);
}
