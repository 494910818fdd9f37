//! The conditions `Stalled` and `Reconciling` of a cluster.

use serde_json::json;

use super::model::World;
use crate::api::{ConditionType, Reason, Verdict, condition};

/// The type and reason of whichever of the two conditions the next status has.
fn progress(world: &mut World) -> String {
    let conditions = world.plan().status.conditions;
    let kinds = [ConditionType::Reconciling, ConditionType::Stalled];
    let found = kinds.iter().filter_map(|it| it.find(&conditions));
    let found: Vec<String> = found
        .map(|it| format!("{} {}", it.type_, it.reason))
        .collect();
    found.concat()
}

#[test]
fn a_new_cluster_stalls_on_its_spec_but_not_on_a_missing_secret() {
    let mut world = World::new(&json!({ "shards": 2, "template": {} }));
    assert_eq!(progress(&mut world), "Reconciling Pending");
    world.observed.shared.blocked = Some("the Secret login does not exist".to_owned());
    assert_eq!(progress(&mut world), "Reconciling Invalid");
    world.observed.invalid = Some("spec.template.pipeline.replicas: too few".to_owned());
    assert_eq!(progress(&mut world), "Stalled InvalidSpec");
}

#[test]
fn a_failover_is_reconciling_and_a_pause_is_not() {
    let mut world = World::ready(2);
    assert_eq!(progress(&mut world), "");
    world.observed.parent.spec.template.paused = Some(true);
    assert_eq!(progress(&mut world), "");
    world.kill_master(0);
    assert_eq!(progress(&mut world), "Reconciling FailingOver");
}

#[test]
fn a_shard_stalls_the_cluster_only_with_the_current_template() {
    let mut world = World::ready(2);
    let shard = world.observed.shards.get_mut(&1).unwrap();
    let verdicts = [
        Verdict::new(ConditionType::Ready, false, Reason::NotYet, ""),
        Verdict::new(ConditionType::Stalled, true, Reason::DirectiveRefused, ""),
    ];
    let conditions = &mut shard.status.as_mut().unwrap().conditions;
    let generation = shard.metadata.generation;
    condition::merge(conditions, &verdicts, generation, world.observed.now);
    assert_eq!(progress(&mut world), "Stalled DirectiveRefused");

    world.observed.parent.spec.template.pipeline.custom_config = vec!["hz 20".to_owned()];
    assert_eq!(progress(&mut world), "Reconciling Updating");
    // The shard has the new template now, and its status is outdated.
    world.reconcile(usize::MAX);
    assert_eq!(progress(&mut world), "Reconciling Updating");
}
