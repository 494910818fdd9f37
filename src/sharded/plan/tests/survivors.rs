//! After the loss of both masters in a cut-over, surviving replicas decide the owner.

use super::{is_at, is_released, planned_stage, shrinking};
use crate::{
    api::{Durability, sharded::StepStage},
    sharded::{
        observation::{Observation, Server},
        plan,
    },
};

const SOURCE: u16 = 2;
const TARGET: u16 = 0;

/// Both masters died just after the release. Each shard has a replica that knows of no takeover.
fn survivors() -> Observation {
    let mut world = shrinking();
    world.run_until(is_released);
    assert!(is_at(StepStage::CuttingOver)(&world));
    let mut servers = world.observed.servers.clone();
    for (index, all) in &mut servers {
        world.kill_master(*index);
        all.retain(|it| !it.is_master);
        all[0].has_keys = Some(*index == SOURCE);
    }
    Observation {
        servers,
        ..world.observed
    }
}

fn of(observed: &mut Observation, index: u16) -> &mut Vec<Server> {
    observed.servers.get_mut(&index).unwrap()
}

fn stage_after(change: impl FnOnce(&mut Observation)) -> StepStage {
    let mut observed = survivors();
    change(&mut observed);
    planned_stage(&plan::plan(&observed)).unwrap()
}

#[test]
fn the_source_keeps_the_slots_unless_a_replica_saw_them_move() {
    assert_eq!(stage_after(|_| {}), StepStage::Copying);
    let heard = stage_after(|observed| of(observed, TARGET)[0].owner = Some(TARGET));
    let deleted = stage_after(|observed| of(observed, SOURCE)[0].has_keys = Some(false));
    assert_eq!([heard, deleted], [StepStage::Moved; 2]);
}

#[test]
fn missing_or_conflicting_evidence_decides_nothing() {
    let changes: [fn(&mut Observation); 6] = [
        |observed| of(observed, SOURCE).clear(),
        |observed| of(observed, TARGET).clear(),
        |observed| of(observed, TARGET)[0].owner = None,
        |observed| of(observed, SOURCE)[0].has_keys = None,
        |observed| {
            let mut other = of(observed, SOURCE)[0].clone();
            other.has_keys = Some(false);
            of(observed, SOURCE).push(other);
        },
        |observed| {
            let template = &mut observed.parent.spec.template;
            (template.durability, template.pipeline.replicas) = (Some(Durability::Acked), 3);
        },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        assert_eq!(stage_after(change), StepStage::CuttingOver, "{number}");
    }
}
