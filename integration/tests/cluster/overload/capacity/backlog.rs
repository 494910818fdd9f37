//! The replication backlog counts against `maxmemory`, and never takes the room that a store's data had.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

/// Adds a key of 64 KiB, with almost no replication traffic.
const ADD_KEY: &str = "return redis.call('SETRANGE', 'k:' .. redis.call('DBSIZE'), 65000, 'x')";
const KEY_BYTES: u64 = 65_600;
const OVERWRITE: &str = "return redis.call('SET', 'hot', string.rep('x', 50000))";

#[tokio::test(flavor = "multi_thread")]
async fn the_backlog_does_not_grow_into_the_room_of_a_store() -> Result<()> {
    let bed = Bed::get().await?;
    let (group, master, maxmemory) = store(&bed, "backlog-growth", 2, 512).await?;
    let backlog = group.info(&master, "repl_backlog_size").await?;
    fill_to(&group, &master, maxmemory - backlog - (12 << 20)).await?;
    group.recreate(&group.replica().await?).await?;
    let master = group.settled().await?.name;
    for _ in 0..5 {
        overwrite(&group, &master).await?;
    }
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_pod_at_92_percent_accepts_overwrites_after_an_update() -> Result<()> {
    Box::pin(update_one_pod(92)).await
}

/// The data leaves less room than the usual backlog takes.
#[tokio::test(flavor = "multi_thread")]
async fn one_pod_at_98_percent_accepts_overwrites_after_an_update() -> Result<()> {
    Box::pin(update_one_pod(98)).await
}

/// The pod has no backlog until it borrows a replica for the update.
async fn update_one_pod(percent: u64) -> Result<()> {
    let bed = Bed::get().await?;
    let (group, master, maxmemory) = store(&bed, &format!("backlog-{percent}"), 1, 256).await?;
    let scene = &group.scene;
    overwrite(&group, &master).await?;
    fill_to(&group, &master, maxmemory * percent / 100).await?;
    overwrite(&group, &master).await?;
    let (keys, old) = (
        scene.redis(&master, &["DBSIZE"]).await?,
        scene.pod(&master).await?.uid,
    );

    let template = json!({ "metadata": { "annotations": { "updated": "yes" } } });
    group
        .patch(&json!({ "pipeline": { "podTemplate": template } }))
        .await?;
    patiently("one new pod is left", 2 * SETTLE, async || {
        let pod = scene.whole("demo", 1).await?;
        ensure!(
            pod.uid != old && group.dukes().await?.is_empty(),
            "{}",
            group.said().await?
        );
        Ok(())
    })
    .await?;
    bed.quiet(scene).await?;
    for _ in 0..2 {
        overwrite(&group, &master).await?;
    }
    let (kept, status) = (
        scene.redis(&master, &["DBSIZE"]).await?,
        group.said().await?,
    );
    ensure!(kept == keys, "{kept} of {keys} keys are left");
    ensure!(!status.contains("OOMKilled"), "{status}");
    group.end().await
}

/// Creates a store without persistence. Returns it with its master and the default `maxmemory`.
async fn store<'a>(
    bed: &'a Bed,
    namespace: &str,
    pods: u32,
    mebibytes: u64,
) -> Result<(Group<'a>, String, u64)> {
    let data = json!({
        "replicas": pods,
        "resources": { "limits": { "memory": format!("{mebibytes}Mi") } },
        "storage": { "emptyDir": {} },
        "config": { "maxmemory-policy": "noeviction", "appendonly": "no" },
    });
    let spec = json!({ "pipeline": data, "duke": { "replicas": pods - 1 } });
    let group = Group::begin(bed, namespace, &spec).await?;
    let master = group.settled().await?.name;
    // The operator sets more than half only once the agents have reported that they can delay writes.
    group
        .info_reaches(&master, "maxmemory", (mebibytes << 19) + 1)
        .await?;
    let maxmemory = group.info(&master, "maxmemory").await?;
    Ok((group, master, maxmemory))
}

async fn fill_to(group: &Group<'_>, master: &str, bytes: u64) -> Result<()> {
    let keys = bytes.saturating_sub(group.info(master, "used_memory").await?) / KEY_BYTES;
    let words = ["-r", &keys.to_string(), "EVAL", ADD_KEY, "0"];
    let replies = group.scene.redis(master, &words).await?;
    let added = u64::try_from(replies.lines().filter(|it| *it == "65001").count())?;
    ensure!(added == keys, "the store accepted {added} of {keys} keys");
    Ok(())
}

/// Writes one key at 2 MB/s for ten seconds, which adds no data. Fails if a write is refused.
async fn overwrite(group: &Group<'_>, master: &str) -> Result<()> {
    let words = ["-r", "400", "-i", "0.025", "EVAL", OVERWRITE, "0"];
    let replies = group.scene.redis(master, &words).await?;
    let accepted = replies.lines().filter(|it| *it == "OK").count();
    ensure!(
        accepted == 400,
        "the store accepted {accepted} of 400 overwrites: {}",
        group.scene.redis(master, &["INFO", "memory"]).await?
    );
    Ok(())
}
