//! Resharding and the condition `Exposed` with external access.

use serde_json::json;

use super::model::World;
use crate::api::ExternalSpec;

/// Reconciles for a while, during which the shards report these reasons for `Exposed`.
fn run(world: &mut World, reasons: [&str; 2]) {
    for _ in 0..60 {
        world.tick();
        for (shard, reason) in world.observed.shards.values_mut().zip(reasons) {
            let condition = json!({
                "type": "Exposed", "status": if reason == "AsWanted" { "True" } else { "False" },
                "reason": reason, "message": reason, "lastTransitionTime": "1970-01-01T00:00:00Z",
            });
            let conditions = &mut shard.status.as_mut().unwrap().conditions;
            conditions.push(serde_json::from_value(condition).unwrap());
        }
        world.reconcile(usize::MAX);
    }
}

fn message<'a>(world: &'a World, kind: &str) -> Option<&'a str> {
    let mut conditions = world.status().conditions.iter();
    Some(&conditions.find(|it| it.type_ == kind)?.message)
}

#[test]
fn a_new_shard_gets_no_slot_before_it_is_exposed() {
    let mut world = World::ready(1);
    world.observed.parent.spec.template.networking.external = Some(ExternalSpec::default());
    world.observed.parent.spec.shards = 2;
    run(&mut world, ["NotYet", "AddressPending"]);
    assert!(world.data[&1].is_empty() && world.step().is_none());
    for kind in ["Resharding", "Exposed"] {
        let message = message(&world, kind).unwrap();
        assert!(message.ends_with("shop-s1: AddressPending"), "{message}");
    }

    run(&mut world, ["AsWanted"; 2]);
    assert_eq!(world.data[&1].len(), 8192);
    let seed = message(&world, "Exposed").unwrap();
    assert!(seed.starts_with("Service/external-master-shop"), "{seed}");

    world.observed.parent.spec.template.networking.external = None;
    world.settle();
    assert_eq!(message(&world, "Exposed"), None);
}
