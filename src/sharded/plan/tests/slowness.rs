//! Slowness delays a cut-over, but discards no copy and asks for no decision.

use super::{
    is_at, is_released,
    model::{World, spec},
    shrinking,
};
use crate::{api::sharded::StepStage, sharded::plan::action::Command};

fn cutting_over() -> World {
    let mut world = shrinking();
    world.run_until(is_at(StepStage::CuttingOver));
    world
}

fn run(world: &mut World, seconds: u16) {
    for _ in 0..seconds {
        world.tick();
        world.reconcile(usize::MAX);
    }
}

fn is_holding_promotions(world: &World) -> bool {
    let mut shards = world.observed.shards.values();
    shards.any(|it| spec(it).step.is_some())
}

#[track_caller]
fn assert_first_copy_is_used(mut world: World) {
    world.run_until(is_at(StepStage::Moved));
    assert_eq!(world.step().unwrap().attempts, 1);
    for event in ["NeedsDecision", "StepRolledBack"] {
        assert!(!world.events.contains(&event), "{:?}", world.events);
    }
    world.settle();
}

#[test]
fn an_operator_may_stall_for_any_time_after_any_request() {
    for (requests, seconds) in (0..6).flat_map(|it| [(it, 20), (it, 600)]) {
        let mut world = shrinking();
        world.run_until(|world| !world.commands.is_empty());
        while !is_at(StepStage::CuttingOver)(&world) {
            world.tick();
            world.reconcile(requests);
        }
        (0..seconds).for_each(|_| world.tick());
        assert_first_copy_is_used(world);
    }
}

#[test]
fn masters_that_answer_late_are_not_taken_for_lost() {
    for silent in [&[0][..], &[2], &[0, 2]] {
        let mut world = cutting_over();
        world.silent.extend(silent);
        run(&mut world, 150);
        assert_eq!(world.resharding_reason(), "Waiting", "{silent:?}");
        world.silent.clear();
        assert_first_copy_is_used(world);
    }
}

#[test]
fn a_cut_over_that_cannot_proceed_lets_the_dukes_promote_again() {
    let mut world = cutting_over();
    let version = |world: &World| world.status().slot_map.as_ref().unwrap().version;
    let before = version(&world);
    world.is_replica_frozen = true;
    run(&mut world, 100);
    assert!(is_holding_promotions(&world));
    run(&mut world, 30);
    assert!(!is_holding_promotions(&world) && !is_released(&world));
    assert!(world.commands.contains(&Command::Hold(2)) && version(&world) > before);
    world.is_replica_frozen = false;
    assert_first_copy_is_used(world);
}

#[test]
fn a_cut_over_whose_commands_keep_failing_is_reported_and_postponed() {
    let mut world = cutting_over();
    world.observed.failure = Some("ERR Function hit already exists".to_owned());
    for _ in 0..130 {
        world.tick();
        world.reconcile(0);
    }
    let reason = world.status().phase_reason.clone().unwrap();
    assert!(reason.ends_with("already exists"), "{reason}");
    assert_eq!(world.plan().commands[0], Command::Hold(2));
}
