//! Restoring all shards to one time, and moving an unsharded backup into a cluster.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use integration::{process, scene::patiently};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{
    data::{SMALL, fill_commands, redis_py},
    sharded::{Sharded, small},
};
use crate::{
    backup::restore::{CLAIM, PROTECTED},
    bed::{Bed, SETTLE},
    support::diagnosis::{diagnosed, step},
};

#[tokio::test(flavor = "multi_thread")]
async fn all_shards_are_restored_to_one_time_with_their_slot_map() -> Result<()> {
    let programs = redis_py().await?;
    let bed = Bed::get().await?;
    let store = json!({ "claimName": "backups", "path": "shop" });
    let mut spec = small(2);
    spec["template"]["backup"] =
        json!({ "store": store, "continuous": {}, "restoreWhenEmpty": true });
    let demo = Sharded::begin(&bed, "sharded-backup", &spec).await?;
    demo.scene.apply(CLAIM).await?;
    diagnosed(&bed, &demo.scene, async {
        step("create", demo.fill(SMALL)).await?;
        step("first backup", demo.reports(&PROTECTED)).await?;
        let mut writers = step("start the writer", demo.start_writers(&programs)).await?;
        demo.crash(&mut writers, "kill a master", demo.kill_master(1))
            .await?;
        drop(writers);
        let (keys, time) = step("archive", async {
            is_recoverable(&demo, Timestamp::now()).await?;
            let (keys, time) = (demo.keys().await?, Timestamp::now());
            is_recoverable(&demo, time).await?;
            for shard in [0, 1] {
                // The hash tag keeps it in the same shard.
                let later = format!("later:{}", demo.key_in(shard).await?);
                demo.ask(&demo.master(shard).await?, &["SET", &later, "1"])
                    .await?;
            }
            Ok((keys, time))
        })
        .await?;
        spec["shards"] = json!(3);
        step("reshard and back up", async {
            demo.apply(&spec).await?;
            demo.has_kept().await?;
            demo.reports(&PROTECTED).await?;
            let output = demo.plugin("backup demo").await?;
            ensure!(output.matches("is verified").count() == 3, "{output}");
            Ok(())
        })
        .await?;
        step(
            "restore a time with two shards",
            restore(&demo, time, &keys),
        )
        .await?;
        step("delete and apply again", recreate(&demo, &spec)).await
    })
    .await?;
    demo.end().await
}

/// The copy starts with the recorded slot map, and is then resharded to its spec.
async fn restore(demo: &Sharded<'_>, time: Timestamp, keys: &BTreeSet<String>) -> Result<()> {
    demo.plugin(&format!("restore demo --to-time {time} --into early"))
        .await?;
    let early = demo.sibling("early");
    early.settled().await?;
    let found = early.keys().await?;
    ensure!(
        found == *keys,
        "{} keys instead of {}",
        found.len(),
        keys.len()
    );
    let status = early.status().await?;
    let recorded = json!(["0-8191", "8192-16383"]);
    ensure!(
        status["restore"]["slotMap"] == recorded && status["shards"] == 3,
        "{status}"
    );
    early.check_rights().await?;
    demo.kubectl("delete shardedpipeline early").await.map(drop)
}

/// Without volumes, `restoreWhenEmpty` brings back the newest data and its slot map.
async fn recreate(demo: &Sharded<'_>, spec: &Value) -> Result<()> {
    let keys = demo.keys().await?;
    let map = demo.status().await?["slotMap"]["shards"].take();
    demo.kubectl("delete shardedpipeline demo").await?;
    patiently("the shards are gone", SETTLE, async || {
        let left = demo
            .kubectl("get pipeline,pods -l kubernetes.lol/sharded-pipeline=demo -o name")
            .await?;
        ensure!(left.is_empty(), "{left}");
        Ok(())
    })
    .await?;
    demo.apply(spec).await?;
    demo.settled().await?;
    let found = demo.keys().await?;
    ensure!(
        found == keys,
        "{} keys instead of {}",
        found.len(),
        keys.len()
    );
    let status = demo.status().await?;
    ensure!(status["slotMap"]["shards"] == map, "{status}");
    Ok(())
}

/// Waits until the archives of all shards reach `time`.
async fn is_recoverable(demo: &Sharded<'_>, time: Timestamp) -> Result<()> {
    patiently(&format!("{time} is recoverable"), SETTLE, async || {
        // An idle archive advances only once a minute.
        for shard in [0, 1] {
            let write = ["SET", &demo.key_in(shard).await?, "rewritten"];
            demo.ask(&demo.master(shard).await?, &write).await?;
        }
        let listing = demo.plugin("backups demo --all -o json").await?;
        let listing: Value = serde_json::from_str(&listing)?;
        let ranges = listing["recoverable"].as_array().into_iter().flatten();
        let mut ends = ranges.filter_map(|it| it["to"].as_str()?.parse::<Timestamp>().ok());
        ensure!(ends.any(|end| end >= time), "{listing}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsharded_backup_is_spread_over_two_shards() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene("sharded-import").await?;
    let demo = Sharded {
        bed: &bed,
        scene,
        name: "demo",
    };
    let store = json!({ "claimName": "backups", "path": "shop" });
    demo.scene.apply(CLAIM).await?;
    diagnosed(&bed, &demo.scene, async {
        step("back up a Pipeline", async {
            let plain = json!({
                "pipeline": { "replicas": 2 },
                "duke": { "replicas": 1 },
                "backup": { "store": store },
            });
            demo.scene.pipeline("plain", plain).await?;
            let master = demo.scene.ready("plain", SETTLE).await?.master;
            let container = bed.container(&demo.scene, &master).await?;
            let commands = fill_commands(SMALL)? + "WAIT 1 10000\n";
            process::feed(&mut container.command(&["redis-cli"]), &commands).await?;
            demo.kubectl("wait pipeline/plain --for=condition=BackedUp --timeout=3m")
                .await?;
            demo.plugin("backup plain").await?;
            demo.scene.delete_pipeline("plain").await
        })
        .await?;
        step("import and reshard", async {
            let mut spec = small(2);
            spec["template"]["bootstrap"] = json!({ "store": store });
            demo.apply(&spec).await?;
            demo.has_kept().await?;
            demo.key_in(1).await.map(drop)
        })
        .await
    })
    .await?;
    demo.end().await
}
