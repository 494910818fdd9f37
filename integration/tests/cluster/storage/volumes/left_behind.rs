//! The pod of a `Bounded` group's master is lost while its only replica is seconds behind.

use anyhow::{Context as _, Result, ensure};
use integration::scene::{self, patiently};
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    storage::snapshots::acknowledge_crash,
    support::{Group, SOME},
};

/// What only the master has.
const KEY: &str = "unreplicated";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn the_masters_volume_is_waited_for() -> Result<()> {
    let pods = json!({ "replicas": 2, "storage": scene::volumes("64Mi") });
    ensure!(outlives_its_master("left-behind", pods).await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn without_a_volume_the_replica_goes_on_unasked() -> Result<()> {
    ensure!(!outlives_its_master("left-alone", json!({ "replicas": 2 })).await?);
    Ok(())
}

/// Whether [`KEY`] is there when the group is whole again.
async fn outlives_its_master(namespace: &str, mut pods: Value) -> Result<bool> {
    let bed = Bed::get().await?;
    pods["customConfig"] = json!(["save 1 1", "repl-timeout 3", "repl-ping-replica-period 1"]);
    let dukes = json!({ "customConfig": ["failover-timeout 1000"] });
    let spec = json!({ "durability": "Bounded", "pipeline": pods, "duke": dukes });
    let has_volumes = pods["storage"].is_object();
    let group = Group::whole(&bed, namespace, &spec).await?;
    group.fill(SOME).await?;
    let (scene, master) = (&group.scene, group.settled().await?.name);
    let mut pods = group.data().await?.into_iter().map(|pod| pod.name);
    let replica = pods.find(|pod| *pod != master).context("a replica")?;
    let master_says = async |line: &str| {
        patiently(line, SETTLE, async || {
            let info = scene.redis(&master, &["INFO"]).await?;
            ensure!(info.lines().any(|found| found == line), "{info}");
            Ok(())
        })
        .await
    };

    bed.freeze_server(scene, &replica).await?;
    master_says("connected_slaves:0").await?;
    // A snapshot is taken a second after the last one at the earliest.
    for _ in 0..4 {
        scene.redis(&master, &["INCR", KEY]).await?;
        master_says("rdb_changes_since_last_save:0").await?;
    }
    bed.freeze_server(scene, &master).await?;
    bed.cluster()
        .thaw_server(&scene.namespace, &replica)
        .await?;
    group
        .says(&["NeedsDecision", "which may have more"], SETTLE)
        .await?;
    scene.delete_pod(&master, true).await?;

    if has_volumes {
        acknowledge_crash(&group).await?;
    }
    let master = group.has_kept(SOME).await?;
    let value = scene.redis(&master.name, &["GET", KEY]).await?;
    group.end().await?;
    Ok(value.trim() == "4")
}
