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

/// Plans a new object from the PVCs in `fixture`, and compares its status with the stored one whose step is at `stage`.
fn assert_recovers(fixture: &str, stage: Option<&str>) {
    let objects: Vec<Value> = serde_json::from_str(fixture).unwrap();
    let of_kind = |kind: &'static str| objects.iter().filter(move |it| it["kind"] == kind);
    let step = |status: &Value, field: &str| status["resharding"]["step"][field].clone();
    let parent = of_kind("ShardedPipeline")
        .find(|it| step(&it["status"], "stage").as_str() == stage)
        .unwrap();
    let mut world = World::new(&parent["spec"]);
    for object in of_kind("PersistentVolumeClaim") {
        let metadata = &object["metadata"];
        let shard = metadata["labels"][label::PIPELINE].as_str().unwrap();
        let index = shard.strip_prefix("shop-s").unwrap();
        let claims = world.seen.claims.entry(index.parse().unwrap());
        claims.or_default().push(Claim {
            record: metadata["annotations"][SLOT_MAP]
                .as_str()
                .map(str::to_owned),
            ..Claim::default()
        });
    }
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
