//! Changes of a class in the modelled cluster.

use kube::core::DeserializeGuard;
use serde_json::{Value, json};

use super::{
    heal,
    maintenance::{BROKEN, PATCH, assert_idle, maintained, pods, servers_with, until},
    storage,
    world::World,
};
use crate::{
    api::{Pipeline, PipelineSpec, image},
    controller::{defaults::Subject, plan::input::maintenance::ClassRequest, resolve::resolve},
    kubernetes::{
        cache::Cache,
        decode::Decode as _,
        store::classes::{Classes, Guarded},
    },
};

/// Lays the world's spec over its class, if it names one. The group has no built-in defaults.
pub(super) fn complete(world: &World, pipeline: &mut Pipeline) -> ClassRequest {
    if pipeline.spec.class_name.is_none() {
        return ClassRequest::default();
    }
    let object = json!({ "metadata": {}, "spec": world.spec });
    pipeline.spec = Pipeline::decode_value(&object).unwrap().spec;
    let subject = Subject {
        metadata: &mut pipeline.metadata,
        root: "spec",
        spec: &mut pipeline.spec,
        reported: None,
        class: world.status().class.as_deref(),
        maintenance: world.status().maintenance.as_deref(),
        volume_size: world.status().volume_size.as_ref(),
        shards: 0,
        has_served: true,
        has_ready_pod: true,
    };
    let outcome = subject.complete(&[], &[], &world.classes).class;
    outcome.request(|spec| {
        let offered = Pipeline::new("tea", spec.clone());
        resolve(&offered, &world.defaults).map_err(|it| it.to_string())
    })
}

/// Replaces the defaults of the class `gold`. `null` deletes it.
fn set_class(world: &mut World, defaults: &Value) {
    let class = json!({ "metadata": { "name": "gold" }, "spec": { "defaults": defaults } });
    let class = (!defaults.is_null()).then(|| Guarded::decode_value(&class).unwrap());
    world.classes = Classes::of(Vec::from_iter(class));
    world.resolve_again();
}

/// A healthy group with data, in a class without defaults.
fn member(pods: u8, dukes: u8) -> World {
    let mut world = World::new();
    world.upgrade_operator(image::DUKE, None);
    let data = json!({ "replicas": pods, "storage": storage(1 << 30) });
    world.apply(json!({ "className": "gold", "pipeline": data, "duke": { "replicas": dukes } }));
    set_class(&mut world, &json!({}));
    heal(&mut world).unwrap();
    world.cluster.write_data();
    world
}

#[test]
fn a_change_waits_for_the_new_window_and_outlasts_the_class_and_the_operator() {
    let world = &mut member(3, 3);
    let before = pods(world);
    let window = json!({ "schedule": "0 1 * * *", "durationMinutes": 30 });
    let defaults = json!({ "pipeline": { "image": PATCH }, "maintenance": { "window": window } });
    set_class(world, &defaults);
    until(world, "for the window at 1970-01-01T01:00:00Z");
    assert_idle(world);
    assert_eq!(pods(world), before);

    world.cluster.time = "1970-01-01T01:00:00Z".parse().unwrap();
    until(world, "is running");
    world.tick().unwrap();
    world.upgrade_operator(image::DUKE, None);
    until(world, "is complete");
    assert_eq!(servers_with(world, PATCH), 3);

    let updated = pods(world);
    let invalid = json!({ "pipeline": { "replicas": 0 } });
    for defaults in [&Value::Null, &invalid, &defaults] {
        set_class(world, defaults);
        assert_idle(world);
        assert_eq!(pods(world), updated);
    }
    assert!(world.cluster.has_data());
}

#[test]
fn an_image_that_cannot_start_stops_at_the_first_group_and_can_be_taken_back() {
    let broken = json!({ "pipeline": { "image": BROKEN } });
    for (servers, dukes) in [(3, 3), (1, 0)] {
        let world = &mut member(servers, dukes);
        set_class(world, &broken);
        until(world, "False UpdateFailed");
        assert!(maintained(world).contains("correct or revert the class"));

        let failed = world.with_decisions(Pipeline::new("first", PipelineSpec::default()));
        let other = &mut member(3, 3);
        other
            .fleet
            .add(Cache::of(vec![DeserializeGuard(Ok(failed))]));
        set_class(other, &broken);
        until(other, "False UpdateStopped");
        assert_eq!(servers_with(other, BROKEN), 0);

        set_class(world, &json!({}));
        heal(world).unwrap();
        assert_eq!(servers_with(world, image::REDIS), usize::from(servers));
        assert!(world.cluster.has_data());
    }
}

#[test]
fn a_failed_change_stays_without_its_class_and_gives_way_to_a_correction() {
    let world = &mut member(3, 3);
    set_class(world, &json!({ "pipeline": { "image": BROKEN } }));
    until(world, "False UpdateFailed");
    set_class(world, &Value::Null);
    assert_idle(world);
    set_class(world, &json!({ "pipeline": { "image": PATCH } }));
    until(world, "is complete");
    assert_eq!(servers_with(world, PATCH), 3);
}

#[test]
fn a_change_that_the_data_does_not_fit_never_starts() {
    let world = &mut member(3, 3);
    let before = pods(world);
    set_class(world, &json!({ "pipeline": { "image": "redis:6.2.20" } }));
    until(world, "False UpdateBlocked");
    assert_idle(world);
    assert_eq!(pods(world), before);
}
