//! A group made smaller at the worst moment: the master just died, and the replica that stays has no data yet.

use anyhow::{Context, Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SLOW_COPIES, was_served},
};

/// Copied in seconds, and more than anybody could overlook.
const KEYS: usize = 100_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_group_made_smaller_keeps_its_only_good_copy() -> Result<()> {
    let bed = Bed::get().await?;
    let slow = format!("{} {}", SLOW_COPIES.0, SLOW_COPIES.1);
    let spec =
        |replicas: u8| json!({ "pipeline": { "replicas": replicas, "customConfig": [slow] } });
    let group = Group::whole(&bed, "scale-in", &json!({})).await?;
    group.fill(KEYS).await?;
    group.change(&spec(3)).await?;
    group.has_setting(SLOW_COPIES).await?;
    // The pod with the highest number is the one that goes: it must not be the master.
    let mut master = group.settled().await?;
    if master.name == "pipeline-demo-2" {
        group.scene.delete_pod(&master.name, false).await?;
        group.has_another_master(&master.name).await?;
        master = group.settled().await?;
    }
    let data = group.data().await?;
    let stays = data
        .into_iter()
        .find(|pod| pod.name != master.name && pod.name != "pipeline-demo-2")
        .context("a replica that stays")?;
    let writer = group.writes_by_sentinel(100).await?;
    // A copy that is over between two looks would never be seen.
    group
        .set(&master.name, ("rdb-key-save-delay", "10"))
        .await?;
    group.scene.delete_pod(&stays.name, true).await?;
    patiently("the replica that stays copies", SETTLE, async || {
        let pod = group.scene.pod(&stays.name).await?;
        ensure!(pod.uid != stays.uid, "it is the old one still");
        let info = group
            .scene
            .redis(&pod.name, &["INFO", "replication"])
            .await?;
        ensure!(info.contains("master_sync_in_progress:1"), "{info}");
        Ok(())
    })
    .await?;
    bed.kill_server(&group.scene, &master.name).await?;
    group.change(&spec(2)).await?;
    keeps_bound_until_smaller(&group).await?;
    group.has_kept(KEYS).await?;
    was_served("a client of a group made smaller", &writer.stop().await?)?;
    group.end().await
}

/// A Duke that starts while the third pod is needed must not find in its file that nothing is bounded.
async fn keeps_bound_until_smaller(group: &Group<'_>) -> Result<()> {
    let get = async |object: &str, path: &str| {
        let output = format!("--output=jsonpath={{{path}}}");
        let words = ["get", object, "-n", &group.scene.namespace, &output];
        group.bed.kubectl(&words).await
    };
    patiently("the file is that of two pods", 2 * SETTLE, async || {
        let file = get("configmap/duke-demo", ".data").await?;
        ensure!(file.contains("durability mymaster async"), "{file}");
        Ok(())
    })
    .await?;
    let pods = get("statefulset/pipeline-demo", ".spec.replicas").await?;
    ensure!(pods.trim() == "2", "the bound ended with {pods} pods");
    Ok(())
}
