//! The planner against a model of the cluster.

use kube::ResourceExt as _;
use serde_json::json;

use self::model::{World, spec};
use super::action::{Command, Plan, Write};
use crate::{
    api::{
        BootstrapSpec, image,
        sharded::{SLOT_MAP, SLOT_OWNER, StepStage},
    },
    sharded::observation::{Claim, Snapshot},
};

mod caveats;
mod disk;
mod external;
mod ingress;
mod loss;
mod maintenance;
mod model;
mod progress;
mod rejection;
mod released;
mod remedies;
mod slowness;
mod standby;
mod survivors;
mod template;

fn is_at(stage: StepStage) -> impl Fn(&World) -> bool {
    move |world| world.step().is_some_and(|step| step.stage == stage)
}

fn planned_stage(plan: &Plan) -> Option<StepStage> {
    Some(plan.status.resharding.as_ref()?.step.as_ref()?.stage)
}

fn is_released(world: &World) -> bool {
    let mut commands = world.commands.iter();
    commands.any(|command| matches!(command, Command::Release(_)))
}

/// Three shards that are to become two, with few slots to move.
fn shrinking() -> World {
    let template = json!({ "pipeline": { "replicas": 2 } });
    let mut world = World::new(&json!({ "shards": 2, "template": template }));
    let map = json!({ "shards": ["0-8189", "8190-16379", "16380-16383"] }).to_string();
    world
        .observed
        .parent
        .annotations_mut()
        .insert(SLOT_MAP.to_owned(), map);
    world.run_until(|world| world.status().resharding.is_some());
    world.observed.parent.annotations_mut().clear();
    world
}

#[test]
fn a_ready_cluster_needs_no_write_and_no_server() {
    let mut world = World::ready(3);
    world.tick();
    let plan = world.plan();
    assert_eq!(&plan.status, world.status());
    assert_eq!((plan.writes, plan.commands), (vec![], vec![]));
    assert!(world.observed.servers.is_empty());
    assert_eq!(plan.status.shards_column.as_deref(), Some("3/3"));
    assert_eq!(plan.status.served_slots, Some(16_384));
}

#[test]
fn shards_share_one_password_and_one_certificate() {
    let template = json!({ "auth": {}, "tls": { "issuerRef": { "name": "ca" } } });
    let mut world = World::new(&json!({ "shards": 2, "template": template }));
    world.reconcile(usize::MAX);
    assert_eq!(world.observed.shards.len(), 2);
    for (index, shard) in &world.observed.shards {
        let spec = json!(shard.spec);
        assert_eq!(spec["auth"]["secret"]["name"], "pipeline-shop-auth");
        assert_eq!(spec["tls"], json!({ "secretName": "pipeline-shop-issued" }));
        assert_eq!(spec["pipeline"]["image"], image::SHARDED);
        assert_eq!(shard.spec.binding.enabled, *index == 0);
    }
}

#[test]
fn three_shards_grow_to_five_and_shrink_to_two() {
    let mut world = World::ready(3);
    for shards in [5, 2] {
        world.observed.parent.spec.shards = shards;
        world.settle();
    }
    assert_eq!(
        (world.observed.shards.len(), world.observed.claims.len()),
        (2, 2)
    );
    let finished = world
        .events
        .iter()
        .filter(|it| **it == "ReshardingFinished");
    assert_eq!(finished.count(), 2);
    assert!(!world.events.contains(&"StepRolledBack"));
    assert!(!world.events.contains(&"HoldIgnored"));
}

#[test]
fn a_resharding_waits_for_an_undo() {
    for shards in [1, 3] {
        let mut world = World::ready(2);
        let map = world.status().slot_map.clone();
        world.observed.undo_pod = Some("undo-shop-s1-x".to_owned());
        world.observed.parent.spec.shards = shards;
        for _ in 0..5 {
            world.reconcile(usize::MAX);
            world.tick();
        }
        let status = world.status();
        assert_eq!((&status.slot_map, &status.resharding), (&map, &None));
        let mut messages = status.conditions.iter().map(|it| &it.message);
        assert!(messages.any(|it| it.contains("pod undo-shop-s1-x")));
        world.observed.undo_pod = None;
        world.settle();
    }
}

#[test]
fn a_shard_is_added_again_only_after_its_old_pods_are_gone() {
    let mut world = World::ready(1);
    let old_pod = "pipeline-shop-s1-1";
    world.observed.old_pods.insert(1, old_pod.to_owned());
    world.observed.parent.spec.shards = 2;
    for _ in 0..5 {
        world.reconcile(usize::MAX);
        world.tick();
    }
    assert_eq!(world.observed.shards.len(), 1);
    let mut messages = world.status().conditions.iter().map(|it| &it.message);
    assert!(messages.any(|it| it.contains(&format!("the deletion of pod {old_pod}"))));

    world.observed.old_pods.clear();
    world.settle();
    assert_eq!(world.observed.shards.len(), 2);
}

#[test]
fn a_server_that_ignores_the_hold_is_reported() {
    let mut world = shrinking();
    world.ignores_hold = true;
    world.settle();
    assert!(world.events.contains(&"HoldIgnored") && !is_released(&world));
}

#[test]
fn a_new_shard_has_the_latest_functions_before_its_first_slot() {
    let mut world = World::ready(2);
    world.library.extend([(0, 1), (1, 1)]);
    world.observed.parent.spec.shards = 3;
    world.run_until(is_at(StepStage::CuttingOver));
    assert_eq!(world.library[&2], 1);
    world.library.insert(0, 2);
    world.run_until(is_released);
    assert!(world.data[&2].is_empty());
    assert_eq!(world.library[&2], 2);
    // An application's update reaches the target first, between two steps.
    world.library.insert(2, 3);
    world.tick();
    world.settle();
    assert_eq!(world.library[&2], 3);
}

#[test]
fn a_resharding_survives_every_fault_at_every_point() {
    let faults: [fn(&mut World); 6] = [
        |_| {},
        |world| world.kill_master(2),
        |world| [0, 1].into_iter().for_each(|it| world.kill_master(it)),
        |world| [0, 1, 2].into_iter().for_each(|it| world.kill_master(it)),
        World::recreate,
        |world| world.observed.parent.status = None,
    ];
    let mut world = shrinking();
    let mut points = 0;
    while world.phase() != "Ready" {
        let plan = world.plan();
        let requests = plan.writes.len() + plan.commands.len();
        // The fault comes after each request, and after the servers have acted on the last.
        for (sent, fault) in (0..=requests + 1).flat_map(|sent| faults.map(|it| (sent, it))) {
            let mut world = world.clone();
            world.reconcile(sent);
            if sent > requests {
                world.tick();
            }
            fault(&mut world);
            world.settle();
            points += 1;
        }
        world.reconcile(usize::MAX);
        world.tick();
    }
    assert!(points > 200, "{points}");
}

#[test]
fn a_lagging_replica_of_the_target_prevents_the_cut_over() {
    let mut world = shrinking();
    world.is_replica_frozen = true;
    for _ in 0..30 {
        world.tick();
        world.reconcile(usize::MAX);
    }
    assert!(is_at(StepStage::Copying)(&world) && !is_released(&world));
    let mut shards = world.observed.shards.values();
    assert!(
        shards.all(|it| spec(it).step.is_none()),
        "failover stays possible"
    );
    world.is_replica_frozen = false;
    world.settle();
}

#[test]
fn the_loss_of_both_masters_in_a_cut_over_needs_a_decision() {
    let mut world = shrinking();
    world.run_until(is_released);
    world.tick();
    for index in [0, 2] {
        world.kill_master(index);
    }
    world.run_until(|world| world.resharding_reason() == "NeedsDecision");
    assert_eq!(world.phase(), "Degraded");
    assert!(
        world
            .status()
            .phase_reason
            .as_ref()
            .unwrap()
            .contains(SLOT_OWNER)
    );
    world.settle();
    assert!(!world.observed.parent.annotations().contains_key(SLOT_OWNER));
}

#[test]
fn a_failing_copy_backs_off_and_is_reported() {
    let mut world = shrinking();
    for _ in 0..60 {
        world.tick();
        // The operator never gets as far as the command.
        world.reconcile(0);
    }
    assert_eq!(world.step().unwrap().attempts, 6);
    assert_eq!(world.resharding_reason(), "MigrationFailing");
    let mut updated = world.clone();
    let status = updated.observed.shards.get_mut(&1).unwrap().status.as_mut();
    status.unwrap().shard.as_mut().unwrap().update_pending = true;
    updated.reconcile(usize::MAX);
    assert!(
        spec(&updated.observed.shards[&1]).may_update,
        "an update may cure it"
    );
    world.settle();
}

#[test]
fn a_scale_in_that_does_not_fit_moves_no_slot() {
    let mut world = World::ready(3);
    world.maxmemory = 8 << 20;
    world.observed.parent.spec.shards = 2;
    for _ in 0..3 {
        world.reconcile(usize::MAX);
        world.tick();
    }
    assert_eq!(
        (world.phase(), world.resharding_reason()),
        ("Degraded", "InsufficientMemory")
    );
    assert_eq!(
        (&world.status().resharding, &world.commands),
        (&None, &vec![])
    );
    assert_eq!(world.events, ["InsufficientMemory"]);
    world.maxmemory = 10 << 20;
    world.settle();
}

#[test]
fn a_full_cache_shrinks() {
    let mut world = World::ready(2);
    (world.maxmemory, world.is_cache) = (8 << 20, true);
    world.observed.parent.spec.shards = 1;
    world.settle();
    assert!(!world.events.contains(&"InsufficientMemory"));
}

#[test]
fn a_slot_that_fills_a_cache_is_reduced_before_it_moves() {
    let mut world = World::ready(2);
    (world.maxmemory, world.is_cache) = (8 << 20, true);
    world.observed.parent.spec.shards = 1;
    world.run_until(|world| world.status().resharding.is_some());
    let plan = world.plan_if(|server| {
        server.load.as_mut().unwrap().keys.insert(16_383, 8000);
    });
    assert!(matches!(
        plan.commands[..],
        [Command::Evict { shard: 1, .. }]
    ));
    assert_eq!(planned_stage(&plan), None);
}

#[test]
fn a_resharding_can_be_reversed_during_a_copy() {
    let mut world = World::ready(1);
    world.observed.parent.spec.shards = 2;
    world.run_until(|world| !world.commands.is_empty());
    world.observed.parent.spec.shards = 1;
    world.settle();
    assert!(!is_released(&world));
}

#[test]
fn hibernation_waits_for_the_cut_over() {
    let mut world = shrinking();
    world.run_until(is_at(StepStage::CuttingOver));
    world.observed.parent.spec.template.hibernated = Some(true);
    let is_asleep = |world: &World| world.observed.shards[&0].spec.hibernated == Some(true);
    world.run_until(is_asleep);
    assert!(world.step().is_none() && is_released(&world));
    assert_eq!(world.status().progress.as_deref(), Some("50%"));
}

#[test]
fn volumes_without_an_aof_are_saved_after_each_step() {
    let mut world = shrinking();
    world.snapshot = Snapshot::Idle;
    world.run_until(is_at(StepStage::Saving));
    assert!(
        world.commands.contains(&Command::Save(0)) && !world.commands.contains(&Command::Save(2))
    );
    for snapshot in [Snapshot::Saving, Snapshot::Failed] {
        world.snapshot = snapshot;
        assert_eq!(world.plan().commands, []);
    }
    world.commands.clear();
    world.run_until(|world| world.commands.contains(&Command::Save(0)));
    assert!(!world.commands.contains(&Command::Save(2)));
    world.snapshot = Snapshot::Idle;
    world.run_until(|world| world.step().is_none());
    assert!(world.commands.contains(&Command::Save(2)));
    world.settle();
}

#[test]
fn a_recreated_object_starts_with_the_map_of_its_volumes() {
    let mut world = World::ready(2);
    world.observed.parent.spec.shards = 3;
    world.settle();
    let map = world.status().slot_map.clone().unwrap();
    world.observed.parent.spec.shards = 2;
    world.observed.parent.spec.template.bootstrap = Some(BootstrapSpec::default());
    world.recreate();
    world.reconcile(usize::MAX);
    assert_eq!(world.status().restore, None);
    assert_eq!(world.status().slot_map.as_ref().unwrap().shards, map.shards);
    world.settle();
}

#[test]
fn a_leftover_map_annotation_does_not_prevent_a_restore() {
    let bootstrap = json!({ "store": { "url": "s3://bucket/shop" }, "backup": "latest" });
    let mut world = World::new(&json!({ "shards": 2, "template": { "bootstrap": bootstrap } }));
    let map = json!({ "shards": ["0-16383"] }).to_string();
    world
        .observed
        .parent
        .annotations_mut()
        .insert(SLOT_MAP.to_owned(), map);
    world.reconcile(usize::MAX);
    assert!(world.status().restore.as_ref().unwrap().is_under_way());
}

#[test]
fn a_shard_that_was_paused_or_hibernated_alone_is_reverted() {
    let mut world = World::ready(2);
    let shard = &mut world.observed.shards.get_mut(&1).unwrap().spec;
    (shard.paused, shard.hibernated) = (Some(true), Some(true));
    world.reconcile(usize::MAX);
    let shard = &world.observed.shards[&1].spec;
    assert_eq!((shard.paused, shard.hibernated), (Some(false), Some(false)));
}

#[test]
fn the_shards_of_a_deleted_predecessor_are_awaited_and_orphans_adopted() {
    let mut world = World::ready(2);
    world.observed.parent.status = None;
    world.observed.parent.metadata.uid = Some("2".to_owned());
    let plan = world.plan();
    assert_eq!((plan.status.slot_map, plan.writes), (None, vec![]));
    for shard in world.observed.shards.values_mut() {
        shard.owner_references_mut().clear();
    }
    world.settle();
    assert_eq!(world.observed.shards[&1].owner_references()[0].uid, "2");
}

#[test]
fn volumes_of_unknown_origin_are_never_used() {
    let claim = vec![Claim {
        name: "data-pipeline-shop-s1-0".to_owned(),
        ..Claim::default()
    }];
    let mut new = World::new(&json!({}));
    new.observed.claims.insert(1, claim.clone());
    new.reconcile(usize::MAX);
    assert_eq!((new.phase(), new.observed.shards.len()), ("Invalid", 0));

    let mut growing = World::ready(1);
    growing.observed.claims.insert(1, claim);
    growing.observed.parent.spec.shards = 2;
    growing.reconcile(usize::MAX);
    assert_eq!(
        (growing.resharding_reason(), growing.observed.shards.len()),
        ("ExistingData", 1)
    );
}

#[test]
fn a_pipeline_with_the_name_of_a_shard_is_left_alone() {
    let mut world = World::new(&json!({ "shards": 2 }));
    world.observed.taken.push(1);
    world.reconcile(usize::MAX);
    assert_eq!(
        (world.phase(), world.observed.shards.len()),
        ("Degraded", 1)
    );
}

#[test]
fn an_invalid_template_reaches_no_shard() {
    let mut world = World::ready(2);
    world.observed.parent.spec.template.pipeline.replicas = 1;
    world.observed.invalid = Some("spec.template.pipeline.replicas: too few".to_owned());
    let plan = world.plan();
    assert_eq!(
        (plan.status.phase.as_deref(), plan.writes),
        (Some("Invalid"), vec![])
    );
}

#[test]
fn one_shard_at_a_time_may_restart_pods() {
    let mut world = World::ready(3);
    let mut turns = |pending: &[u16], down: Option<u16>| {
        world.tick();
        if let Some(index) = down {
            world.kill_master(index);
        }
        for (index, shard) in &mut world.observed.shards {
            let status = shard.status.as_mut().unwrap().shard.as_mut().unwrap();
            status.update_pending = pending.contains(index);
        }
        world.reconcile(usize::MAX);
        let shards = world.observed.shards.values().map(spec);
        shards
            .filter(|it| it.may_update)
            .map(|it| it.index)
            .collect::<Vec<_>>()
    };
    assert_eq!(turns(&[1, 2], None), [1]);
    assert_eq!(turns(&[0, 1, 2], None), [1]);
    assert_eq!(turns(&[0, 2], Some(1)), [1], "it has not recovered");
    assert_eq!(turns(&[0, 2], None), [0]);
    assert_eq!(turns(&[], None), [0_u16; 0]);
}

#[test]
fn masters_leave_a_crowded_node_one_at_a_time() {
    let mut world = World::ready(3);
    for shard in world.observed.shards.values_mut() {
        shard.status.as_mut().unwrap().nodes[0].node = Some("crowded".to_owned());
    }
    world.observed.parent.spec.spread_masters = Some(false);
    assert_eq!(world.plan().writes, []);
    world.observed.parent.spec.spread_masters = None;
    let writes = world.plan().writes;
    assert!(matches!(&writes[..], [Write::Switchover { pod, .. }] if pod == "pod-1"));
    world.reconcile(usize::MAX);
    assert_eq!((world.plan().writes, world.phase()), (vec![], "Updating"));
}
