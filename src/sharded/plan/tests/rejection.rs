//! A target that rejects writes gets no slots, because Redis would complete the migration without those keys.

use super::{is_at, is_released, model::World, shrinking};
use crate::{
    api::{ConditionType, Reason, Verdict, condition, sharded::StepStage},
    sharded::plan::action::Command,
};

fn has_started(world: &World) -> bool {
    let mut commands = world.commands.iter();
    commands.any(|command| matches!(command, Command::Start(_)))
}

#[test]
fn a_copy_with_rejected_keys_is_repeated() {
    for stage in [StepStage::Copying, StepStage::CuttingOver] {
        let mut world = shrinking();
        // Errors from before the copy do not count.
        world.rejected = 3;
        world.run_until(|world| has_started(world) && is_at(stage)(world));
        world.rejected += 1;
        world.run_until(is_released);
        assert_eq!(world.step().unwrap().attempts, 2, "{stage:?}");
        world.settle();
    }
}

#[test]
fn a_target_that_keeps_rejecting_keys_is_reported() {
    let mut world = shrinking();
    for _ in 0..60 {
        world.rejected += 1;
        world.tick();
        world.reconcile(usize::MAX);
    }
    assert_eq!(world.resharding_reason(), "MigrationFailing");
    let reason = world.status().phase_reason.as_ref().unwrap();
    assert!(reason.contains("min-replicas-to-write"), "{reason}");
    assert!(!is_released(&world));
}

#[test]
fn read_only_cancels_a_copy_and_postpones_the_resharding() {
    let mut world = shrinking();
    world.run_until(has_started);
    world.observed.parent.spec.template.read_only = true;
    world.run_until(|world| world.resharding_reason() == "Waiting");
    assert!(world.step().is_none() && !is_released(&world));
    assert!(world.observed.shards.values().all(|it| it.spec.read_only));
    world.observed.parent.spec.template.read_only = false;
    world.settle();
}

#[test]
fn read_only_reaches_the_target_after_its_cut_over() {
    let mut world = shrinking();
    world.run_until(is_at(StepStage::CuttingOver));
    world.observed.parent.spec.template.read_only = true;
    world.run_until(|world| world.observed.shards[&0].spec.read_only);
    assert!(is_at(StepStage::Moved)(&world));
}

#[test]
fn no_resharding_starts_while_a_shard_has_unsupported_pods() {
    let mut world = shrinking();
    let status = world.observed.shards.get_mut(&0).unwrap().status.as_mut();
    let ready = Verdict::new(ConditionType::Ready, false, Reason::UnsupportedPods, "");
    condition::merge(
        &mut status.unwrap().conditions,
        &[ready],
        None,
        world.observed.now,
    );
    let status = world.plan().status;
    let resharding = ConditionType::Resharding.find(&status.conditions).unwrap();
    assert!(resharding.message.contains("too old"), "{resharding:?}");
    assert_eq!(status.resharding.and_then(|it| it.step), None);
}
