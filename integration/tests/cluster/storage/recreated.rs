//! A group is recreated with fewer pods, while only its last pod's PVC has the newest writes.

use anyhow::{Result, ensure};
use futures::future::try_join;
use integration::scene::patiently;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

const LAST: &str = "pipeline-demo-2";
/// The keys that all pods have, and those that the last one has.
const OLD: usize = 100;
const NEW: usize = 150;

fn spec(data: u8, dukes: u8) -> Value {
    json!({
        "pipeline": { "replicas": data, "config": { "appendonly": "yes" }, "storage": { "size": "64Mi" } },
        "duke": { "replicas": dukes },
    })
}

async fn kubectl(group: &Group<'_>, line: &str) -> Result<String> {
    let line = format!("-n {} {line}", group.scene.namespace);
    group
        .bed
        .kubectl(&line.split(' ').collect::<Vec<_>>())
        .await
}

async fn recreate(bed: &Bed, namespace: &str, smaller: &Value) -> Result<()> {
    let group = Group::whole(bed, namespace, &spec(3, 1)).await?;
    if group.settled().await?.name != LAST {
        group.plugin(&["switchover", "demo", "--to", LAST]).await?;
    }
    patiently("the last pod is master", SETTLE, async || {
        ensure!(group.settled().await?.name == LAST);
        Ok(())
    })
    .await?;
    group.fill(OLD).await?;

    // A quota keeps the replicas from returning.
    kubectl(&group, "create quota none --hard=pods=0").await?;
    patiently("the quota is enforced", SETTLE, async || {
        let hard = kubectl(&group, "get quota none -o jsonpath={.status.hard.pods}").await?;
        ensure!(hard.trim() == "0", "{hard}");
        Ok(())
    })
    .await?;
    kubectl(&group, "delete pod pipeline-demo-0 pipeline-demo-1").await?;
    group.fill(NEW).await?;
    group.delete().await?;
    kubectl(&group, "delete quota none").await?;

    group.change(smaller).await?;
    group.has_kept(NEW).await?;
    let marked = "get pvc data-pipeline-demo-2 -o jsonpath={.metadata.annotations}";
    let marked = kubectl(&group, marked).await?;
    ensure!(marked.contains("kubernetes.lol/superseded"), "{marked}");
    group.change(&spec(3, 1)).await?;
    group.has_kept(NEW).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_smaller_group_serves_the_newest_retained_pvc() -> Result<()> {
    let bed = Bed::get().await?;
    let (one, two) = (spec(1, 0), spec(2, 1));
    let one = Box::pin(recreate(&bed, "recreated-one", &one));
    let two = Box::pin(recreate(&bed, "recreated-two", &two));
    try_join(one, two).await.map(drop)
}
