//! What the parent gives its shards for maintenance, and what it reports of theirs.

use serde_json::json;

use super::model::{World, spec};
use crate::{
    api::{ConditionType, class::Revision, image, label},
    controller::{
        plan::input::maintenance::{ClassOffer, Turn},
        resolve::{Defaults, maintenance::patchable_image, resolve},
    },
};

#[test]
fn shards_get_patch_releases_unless_the_template_pins_the_image() {
    let mut world = World::ready(2);
    let automatic = json!({ "maintenance": { "autoUpdate": true } });
    for (template, named, expected) in [
        (json!({}), None, None),
        (automatic.clone(), None, Some(image::SHARDED)),
        (json!({}), None, Some(image::SHARDED)),
        (automatic.clone(), Some(image::SHARDED), None),
        (automatic, Some("valkey:9.1"), Some("valkey:9.1")),
    ] {
        let edited = World::new(&json!({ "template": template })).observed.parent;
        world.observed.parent.spec.template = edited.spec.template;
        world.observed.parent.spec.template.pipeline.image = named.map(str::to_owned);
        world.reconcile(usize::MAX);
        let shard = &world.observed.shards[&1];
        let resolved = resolve(shard, &Defaults::default()).unwrap();
        assert_eq!(patchable_image(shard, &resolved), expected, "{template}");
    }
}

#[test]
fn the_parent_reports_the_most_urgent_shard() {
    let mut world = World::ready(3);
    assert_eq!(
        ConditionType::Maintained.find(&world.status().conditions),
        None
    );
    let verdicts = [
        ("False", "UpdateStopped"),
        ("False", "UpdateFailed"),
        ("True", "UpdateCompleted"),
    ];
    for (shard, (truth, reason)) in world.observed.shards.values_mut().zip(verdicts) {
        let condition = json!({
            "type": "Maintained", "status": truth, "reason": reason, "message": "why", "lastTransitionTime": "2027-01-01T00:00:00Z",
        });
        let conditions = &mut shard.status.as_mut().unwrap().conditions;
        conditions.push(serde_json::from_value(condition).unwrap());
    }
    world.reconcile(usize::MAX);
    let status = world.status().clone();
    let found = ConditionType::Maintained.find(&status.conditions).unwrap();
    let found = [&found.status, &found.reason, &found.message];
    assert_eq!(found, ["False", "UpdateFailed", "shop-s1: why"]);
    assert_eq!(world.phase(), "Ready");
    world.observed.now += jiff::SignedDuration::from_mins(1);
    assert_eq!(world.plan().status, status);
}

#[test]
fn a_cluster_takes_a_changed_class_as_one_group_and_can_give_a_failed_one_back() {
    let revision = Revision {
        name: "gold".to_owned(),
        digest: "2".to_owned(),
        ..Revision::default()
    };
    let offer = ClassOffer {
        revision,
        window: None,
        sizing: None,
        memory_bound: None,
        obstacle: None,
    };
    let maintained = |world: &World| {
        ConditionType::Maintained
            .find(&world.status().conditions)
            .unwrap()
            .reason
            .clone()
    };
    for is_broken in [false, true] {
        let mut world = World::ready(2);
        let request = &mut world.observed.maintenance;
        (request.class.status, request.class.offer) =
            (Some(Box::default()), Some(Box::new(offer.clone())));
        for (turn, reason) in [
            (Turn::Wait, "UpdatePending"),
            (Turn::Wait, "UpdatePending"),
            (Turn::Granted, "Updating"),
        ] {
            world.observed.maintenance.turn = turn;
            world.reconcile(usize::MAX);
            assert_eq!(maintained(&world), reason);
        }
        if is_broken {
            world.observed.parent.spec.template.pipeline.image = Some("valkey:typo".to_owned());
            world.reconcile(usize::MAX);
            world.observed.now += jiff::SignedDuration::from_mins(15);
        }
        world.reconcile(usize::MAX);
        if is_broken {
            assert_eq!(maintained(&world), "UpdateFailed");
            assert_eq!(world.status().image.as_deref(), Some(image::SHARDED));
            let class = &mut world.observed.maintenance.class;
            (class.offer, class.rollback) = (None, Some(Box::default()));
        }
        world.reconcile(usize::MAX);
        let status = world.status();
        let active = status
            .class
            .as_ref()
            .unwrap()
            .active(status.maintenance.as_deref());
        assert_eq!(active.unwrap().digest, if is_broken { "" } else { "2" });
        assert_eq!(
            maintained(&world),
            if is_broken {
                "Updating"
            } else {
                "UpdateCompleted"
            }
        );
    }
}

#[test]
fn no_shard_gets_its_turn_during_an_undo() {
    for undo_pod in [Some("undo-shop-s1-x"), None] {
        let mut world = World::ready(2);
        world.observed.undo_pod = undo_pod.map(str::to_owned);
        let status = world.observed.shards.get_mut(&0).unwrap().status.as_mut();
        status.unwrap().shard.as_mut().unwrap().update_pending = true;
        world.reconcile(usize::MAX);
        assert_eq!(
            spec(&world.observed.shards[&0]).may_update,
            undo_pod.is_none()
        );
    }
}

#[test]
fn a_new_shard_starts_with_the_largest_grown_memory_limit() {
    let mut world = World::ready(2);
    for (shard, limit) in world.observed.shards.values_mut().zip(["2Gi", "288Mi"]) {
        let status = json!({ "memory": limit });
        shard.status.as_mut().unwrap().maintenance = serde_json::from_value(status).unwrap();
    }
    world.observed.parent.spec.shards = 3;
    world.reconcile(usize::MAX);
    let limits = world.observed.shards.values().map(|shard| {
        let annotations = shard.metadata.annotations.as_ref()?;
        annotations.get(label::GROWN_MEMORY).map(String::as_str)
    });
    assert_eq!(limits.collect::<Vec<_>>(), [None, None, Some("2Gi")]);
}
