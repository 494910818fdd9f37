//! Creates a sharded and a synchronous Pipeline, reads a slot map, and configures the restore of a shard.

use pipeline_mover_api::{Extended, Group, Listen, Store, restore, shard};
use pipeline_operator::{
    api::{
        Durability, Pipeline, PipelineSpec, Slots,
        sharded::{ShardedPipeline, ShardedPipelineSpec, ShardedPipelineStatus},
    },
    controller::resolve::{Defaults, resolve},
};
use serde_json::json;

#[test]
fn creates_a_sharded_pipeline() {
    let mut cluster = ShardedPipeline::new("shop", ShardedPipelineSpec::default());
    cluster.spec.shards += 2;
    cluster.spec.template = PipelineSpec {
        paused: Some(true),
        shard: None,
        ..PipelineSpec::default()
    };
    let manifest = json!(cluster);
    assert_eq!(manifest["kind"], "ShardedPipeline");
    assert_eq!(manifest["spec"]["shards"], 5);
    assert_eq!(manifest["spec"]["template"]["paused"], true);
}

#[test]
fn finds_the_owner_of_a_slot() {
    let status = json!({ "slotMap": { "shards": ["0-99,200", "100-199,201-16383"] } });
    let status: ShardedPipelineStatus = serde_json::from_value(status).unwrap();
    let shards: Vec<Slots> = status.slot_map.unwrap().shards;
    assert_eq!(shards.iter().position(|it| it.contains(150)), Some(1));
    assert_eq!(shards[0].ranges(), [(0, 99), (200, 200)]);
    assert_eq!(&shards[0] | &shards[1], Slots::all());
    let error = "9-3".parse::<Slots>().unwrap_err();
    assert!(error.to_string().contains("9-3"));
}

#[test]
fn requests_synchronous_replication() {
    let spec = serde_json::from_value(json!({ "durability": "Synchronous" })).unwrap();
    let mut pipeline = Pipeline::new("demo", spec);
    pipeline.metadata.namespace = Some("shop".to_owned());
    pipeline.metadata.uid = Some("1".to_owned());
    let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
    assert_eq!(resolved.durability, Durability::Synchronous);
}

#[test]
fn configures_the_restore_of_a_shard() {
    let config = restore::Config {
        store: Store {
            url: shard::root("s3://backups/shop/s1", 1).to_owned(),
            ..Store::default()
        },
        target: restore::Target::LatestTime,
        group: Group::default(),
        listen: Listen::default(),
    };
    let mut options = restore::Options::default();
    options.shard.get_or_insert_default().index = 1;
    let sent = json!(Extended::new(config, options));
    assert_eq!(sent["store"]["url"], "s3://backups/shop");
    assert_eq!(sent["shard"]["index"], 1);
}
