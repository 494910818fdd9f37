//! A replica catches up after a restart, a damaged file or a failed full sync, or the status explains why it cannot.

use anyhow::{Result, ensure};
use integration::scene::volumes;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, with_config},
};

fn on_volumes(config: &[&str]) -> Value {
    json!({ "pipeline": { "storage": volumes("256Mi"), "customConfig": config } })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_sync_that_overruns_its_buffer_is_reported() -> Result<()> {
    let bed = Bed::get().await?;
    // A full sync takes 3 s, during which 3 MB are written.
    let config = [
        "rdb-key-save-delay 3000",
        "save \"\"",
        "repl-backlog-size 1mb",
        "client-output-buffer-limit replica 1mb 1mb 60",
    ];
    let group = Group::whole(&bed, "sync-overrun", &with_config(&config)).await?;
    group.fill(1000).await?;
    let load = group.load(1000).await?;
    group.recreate(&group.replica().await?).await?;
    let cause = ["Degraded", "SyncFailing", "client-output-buffer-limit"];
    group.says(&cause, SETTLE).await?;

    // With the buffers left to the operator, the replica catches up under the same load.
    group.change(&with_config(&config[..2])).await?;
    group.settled().await?;
    let report = load.stop().await?;
    ensure!(report.lost == 0, "{report:?}");
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_with_a_damaged_aof_resyncs() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = on_volumes(&["appendonly yes", "save \"\""]);
    let group = Group::whole(&bed, "damaged-aof", &spec).await?;
    group.fill(SOME).await?;
    let (scene, replica) = (&group.scene, group.replica().await?);
    // The agent repairs only files whose replication ID it has recorded, which takes a moment in a new pod.
    integration::scene::patiently("the agent records the lineage", SETTLE, async || {
        let recorded = ["sh", "-c", "test -s /data/lineage && echo recorded"];
        let output = scene.exec(&replica, "pipeline", &recorded).await?;
        ensure!(output.contains("recorded"), "{replica} has no lineage file");
        Ok(())
    })
    .await?;
    // A power failure can leave zeroes at the end of a file.
    let damage = "for aof in /data/appendonlydir/*.incr.aof; do head -c 512 /dev/zero >>$aof; done";
    scene
        .exec(&replica, "pipeline", &["sh", "-c", damage])
        .await?;
    bed.container(scene, &replica).await?.kill()?;

    group.says(&["DataSetAside", &replica], SETTLE).await?;
    group.has_kept(SOME).await?;
    let keys = group.count(&scene.pod(&replica).await?, SOME).await?;
    ensure!(keys == SOME, "{replica} has {keys} keys");
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn pods_with_volumes_restart_with_a_partial_resync() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "partial-resync", &on_volumes(&[])).await?;
    let first = group.settled().await?.name;
    group.fill(SOME).await?;
    // A restart outlasts the server's default backlog of 1 MB at this rate.
    let load = group.load(500).await?;
    let initial = group.info(&first, "sync_full").await?;

    group.recreate(&group.replica().await?).await?;
    group.settled().await?;
    let syncs = group.info(&first, "sync_full").await?;
    ensure!(syncs == initial, "the replica needed a full sync");

    group.recreate(&first).await?;
    let second = group.has_kept(SOME).await?.name;
    let syncs = group.info(&second, "sync_full").await?;
    ensure!(syncs == 0, "the former master needed a full sync");
    let report = load.stop().await?;
    ensure!(report.lost == 0, "{report:?}");
    group.end().await
}
