//! The target's disk has the keys before the source may delete them.

use super::{is_at, model::World, planned_stage, shrinking};
use crate::{
    api::sharded::StepStage,
    sharded::{
        observation::{Notes, Server, Snapshot},
        plan::action::Command,
    },
};

fn saves(world: &World) -> usize {
    let commands = world.commands.iter();
    commands.filter(|it| **it == Command::Save(0)).count()
}

/// The target has the copy, and is writing the snapshot that the operator requested.
fn saving() -> World {
    let mut world = shrinking();
    world.snapshot = Snapshot::Idle;
    world.run_until(|world| saves(world) == 1);
    world.snapshot = Snapshot::Saving;
    world
}

#[track_caller]
fn assert_waits(world: &mut World, seconds: u16) {
    for _ in 0..seconds {
        world.tick();
        world.reconcile(usize::MAX);
        assert!(is_at(StepStage::Copying)(world));
    }
}

#[test]
fn the_cut_over_waits_for_a_snapshot_that_succeeds() {
    let mut world = saving();
    assert_waits(&mut world, 10);
    world.snapshot = Snapshot::Failed;
    assert_waits(&mut world, 30);
    assert_eq!((saves(&world), world.resharding_reason()), (2, "Waiting"));
    world.snapshot = Snapshot::Idle;
    world.run_until(is_at(StepStage::CuttingOver));
    assert_eq!(saves(&world), 2);
    world.settle();
}

#[test]
fn a_repeated_copy_or_a_restarted_operator_saves_again() {
    let faults: [fn(&mut World); 2] = [
        |world| world.kill_master(0),
        |world| world.observed.notes = Notes::default(),
    ];
    for fault in faults {
        let mut world = saving();
        fault(&mut world);
        world.snapshot = Snapshot::Idle;
        world.run_until(is_at(StepStage::CuttingOver));
        assert_eq!(saves(&world), 2);
    }
}

#[test]
fn only_a_repeated_copy_that_can_expire_stops_waiting() {
    let expire = |server: &mut Server| server.job.iter_mut().for_each(|job| job.expires = true);
    let mut world = saving();
    for stage in [StepStage::Copying, StepStage::CuttingOver] {
        assert_waits(&mut world, 50);
        assert_eq!(planned_stage(&world.plan_if(expire)), Some(stage));
        world.kill_master(2);
    }
}

#[test]
fn an_aof_is_synced_before_the_cut_over() {
    let mut world = saving();
    (world.snapshot, world.observed.notes) = (Snapshot::Unneeded, Notes::default());
    let first = world.plan_if(|server| server.has_aof = true);
    assert_eq!(first.commands, [Command::AwaitFsync(0)]);
    assert_eq!(planned_stage(&first), Some(StepStage::Copying));
    world.observed.notes = first.notes;
    let second = world.plan_if(|server| server.has_aof = true);
    assert_eq!(planned_stage(&second), Some(StepStage::CuttingOver));
}
