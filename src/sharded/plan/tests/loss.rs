//! However a shard loses its data, the `ShardedPipeline` reports it until the user acknowledges it.

use super::{is_at, model::World, shrinking};
use crate::{
    api::sharded::StepStage,
    sharded::{observation::Snapshot, plan::action::Command},
};

fn acknowledge(world: &mut World, index: u16) {
    let status = world
        .observed
        .shards
        .get_mut(&index)
        .unwrap()
        .status
        .as_mut();
    status
        .unwrap()
        .conditions
        .retain(|it| it.type_ != "DataLost");
}

#[track_caller]
fn assert_reported(mut world: World, index: u16, words: &str) {
    // The operator stops between its own status and that of the shard.
    for requests in [usize::MAX, 0, 0, usize::MAX] {
        world.reconcile(requests);
        world.tick();
    }
    world.run_until(|world| world.loss().is_some());
    for _ in 0..20 {
        world.tick();
        world.reconcile(usize::MAX);
    }
    let message = world.loss().unwrap();
    assert!(
        message.starts_with(&format!("shop-s{index}: ")) && message.contains(words),
        "{message}"
    );
    assert_eq!(world.phase(), "Degraded");
    assert!(world.events.contains(&"DataLost"));
    acknowledge(&mut world, index);
    world.settle();
    assert_eq!(world.loss(), None);
}

#[test]
fn a_deleted_shard_has_lost_its_data_unless_its_volumes_remain() {
    let mut world = World::ready(2);
    world.observed.shards.remove(&1);
    let mut kept = world.clone();
    kept.settle();
    assert!(!kept.events.contains(&"DataLost"));
    world.observed.claims.remove(&1);
    assert_reported(world, 1, "recreated without");
}

#[test]
fn a_recreated_cluster_reports_the_shard_whose_volumes_are_gone() {
    let mut world = World::ready(2);
    world.recreate();
    world.observed.claims.remove(&0);
    assert_reported(world, 0, "recreated without");
}

#[test]
fn a_scale_in_does_not_delete_the_report_with_the_shard() {
    let mut world = World::ready(2);
    world.observed.shards.remove(&1);
    world.observed.claims.remove(&1);
    world.observed.parent.spec.shards = 1;
    world.run_until(|world| world.resharding_reason() == "DataLost");
    assert_reported(world, 1, "recreated without");
}

#[test]
fn a_restart_of_the_target_before_its_snapshot_is_reported() {
    for stage in [StepStage::Moved, StepStage::Saving] {
        let mut world = shrinking();
        world.snapshot = Snapshot::Idle;
        world.run_until(is_at(stage));
        world.restarts += 1;
        assert_reported(world, 0, "16382-16383");
    }
}

#[test]
fn a_restart_with_an_aof_or_after_the_snapshot_loses_no_moved_key() {
    let mut logged = shrinking();
    logged.run_until(is_at(StepStage::Moved));
    let mut saved = shrinking();
    saved.snapshot = Snapshot::Idle;
    saved.run_until(|world| world.commands.contains(&Command::Save(2)));
    for mut world in [logged, saved] {
        world.restarts += 1;
        world.settle();
        assert!(!world.events.contains(&"DataLost"));
    }
}

#[test]
fn a_replica_that_takes_over_the_target_saves_before_the_source() {
    let mut world = shrinking();
    world.snapshot = Snapshot::Idle;
    world.run_until(is_at(StepStage::Saving));
    let resharding = world
        .observed
        .parent
        .status
        .as_mut()
        .unwrap()
        .resharding
        .as_mut();
    resharding.unwrap().step.as_mut().unwrap().copies.reverse();
    world.commands.clear();
    world.run_until(|world| world.step().is_none());
    world.commands.retain(|it| matches!(it, Command::Save(_)));
    assert_eq!(world.commands, [Command::Save(0), Command::Save(2)]);
    assert_eq!(world.loss(), None);
}
