//! A recreated `ShardedPipeline` recovers the slot map that a released operator stored on its PVCs.

use serde_json::{Value, json};

use super::model::World;
use crate::{
    api::{label, sharded::SLOT_MAP},
    sharded::observation::Claim,
};

const AT_REST: &str = include_str!("../../../../tests/compatibility/releases/e84b0af0/stored.json");
const RESHARDING: &str =
    include_str!("../../../../tests/compatibility/releases/e84b0af0/resharding.json");
const PLANNED: &str =
    include_str!("../../../../tests/compatibility/releases/e64697aa/planned.json");

/// A new object with `spec`, whose PVCs are those among `objects`.
fn recreated(spec: &Value, objects: &[Value]) -> World {
    let mut world = World::new(spec);
    for object in of_kind(objects, "PersistentVolumeClaim") {
        let metadata = &object["metadata"];
        let shard = metadata["labels"][label::PIPELINE].as_str().unwrap();
        let (_, index) = shard.rsplit_once("-s").unwrap();
        let claims = world.observed.claims.entry(index.parse().unwrap());
        claims.or_default().push(Claim {
            record: metadata["annotations"][SLOT_MAP]
                .as_str()
                .map(str::to_owned),
            ..Claim::default()
        });
    }
    world
}

fn of_kind<'a>(objects: &'a [Value], kind: &'a str) -> impl Iterator<Item = &'a Value> {
    objects.iter().filter(move |it| it["kind"] == kind)
}

/// Plans a new object from the PVCs in `fixture`, and compares its status with the stored one whose step is at `stage`.
fn assert_recovers(fixture: &str, stage: Option<&str>) {
    let objects: Vec<Value> = serde_json::from_str(fixture).unwrap();
    let step = |status: &Value, field: &str| status["resharding"]["step"][field].clone();
    let parent = of_kind(&objects, "ShardedPipeline")
        .find(|it| step(&it["status"], "stage").as_str() == stage)
        .unwrap();
    let mut world = recreated(&parent["spec"], &objects);
    let (before, after) = (&parent["status"], &json!(world.plan().status));
    assert_eq!(after["slotMap"]["shards"], before["slotMap"]["shards"]);
    assert!(after["slotMap"]["version"].as_i64() > before["slotMap"]["version"].as_i64());
    for field in ["source", "target", "slots", "stage"] {
        assert_eq!(step(after, field), step(before, field), "{field}");
    }
}

#[test]
fn the_map_after_a_resharding_is_recovered() {
    assert_recovers(AT_REST, None);
}

#[test]
fn an_open_cut_over_is_recovered() {
    assert_recovers(RESHARDING, Some("CuttingOver"));
}

#[test]
fn a_standby_recovers_the_map_of_its_source_and_remains_a_standby() {
    let objects: Vec<Value> = serde_json::from_str(PLANNED).unwrap();
    let parent = of_kind(&objects, "ShardedPipeline").last().unwrap();
    let before = &parent["status"];
    assert_eq!(before["standby"]["stage"], "Following");
    let after = json!(recreated(&parent["spec"], &objects).plan().status);
    assert_eq!(after["slotMap"]["shards"], before["slotMap"]["shards"]);
    assert_eq!(after["standby"]["slotMap"], before["standby"]["slotMap"]);
    assert_eq!(after["standby"]["stage"], "Pending");
}
