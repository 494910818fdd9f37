//! Storage changes, resizing, pausing, hibernation and manual master changes, each under a writer.

use anyhow::{Context as _, Result, ensure};
use integration::{
    client::run::Writer,
    scene::{PodView, patiently},
};
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, TOLD, figure, nothing_lost},
};

const CLASSES: &str = "
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: fixed }
provisioner: testbed.local/shared
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: offline }
provisioner: testbed.local/shared
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
parameters: { expansion: offline }
";

fn sized(cpu: &str, memory: &str, volume: &str) -> Value {
    json!({ "pipeline": {
        "resources": { "requests": { "cpu": cpu }, "limits": { "memory": memory } },
        "memory": { "maxMemoryPercent": 50 },
        "storage": { "size": volume, "keepAfterDeletion": false },
    } })
}

fn storage(size: &str, class: &str) -> Value {
    json!({ "pipeline": { "storage": { "size": size, "storageClassName": class } } })
}

/// Waits until the group is Ready, and checks the capacity and class of its three PVCs.
async fn has_volumes(group: &Group<'_>, size: &str, class: &str) -> Result<()> {
    let output =
        "jsonpath={range .items[*]}{.status.capacity.storage} {.spec.storageClassName};{end}";
    group.settled().await?;
    let words = ["get", "pvc", "-n", &group.scene.namespace, "-o", output];
    let found = group.bed.kubectl(&words).await?;
    ensure!(found == format!("{size} {class};").repeat(3), "{found}");
    Ok(())
}

/// The names of the data pods that have been neither replaced nor restarted.
async fn untouched(group: &Group<'_>, before: &[PodView]) -> Result<Vec<String>> {
    let is_same = |pod: &PodView| {
        let mut before = before.iter();
        before.any(|old| old.uid == pod.uid && old.restarts == pod.restarts)
    };
    let pods = group.data().await?.into_iter();
    Ok(pods.filter(is_same).map(|pod| pod.name).collect())
}

fn is_refused<T>(outcome: Result<T>, why: &str) -> Result<()> {
    let error = outcome
        .err()
        .with_context(|| format!("accepted despite: {why}"))?;
    ensure!(format!("{error:#}").contains(why), "{error:#}");
    Ok(())
}

async fn hibernate(group: &Group<'_>) -> Result<()> {
    group.plugin(&["hibernate", "demo"]).await?;
    group.says(&["Ready=False Hibernated"], SETTLE).await?;
    ensure!(group.data().await?.is_empty() && group.dukes().await?.is_empty());
    Ok(())
}

async fn begin<'a>(bed: &'a Bed, namespace: &str, spec: &Value) -> Result<(Group<'a>, Writer)> {
    let group = Group::whole(bed, namespace, spec).await?;
    group.fill(SOME).await?;
    let writer = group.writes_by_sentinel(50).await?;
    Ok((group, writer))
}

async fn end(group: Group<'_>, writer: Writer) -> Result<()> {
    group.has_kept(SOME).await?;
    group.has_master(SETTLE).await?;
    let (who, report) = (&group.scene.namespace, writer.stop().await?);
    figure(&format!("{who}: acknowledged"), report.acknowledged);
    nothing_lost(who, &report)?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_is_paused_grown_in_place_hibernated_and_woken() -> Result<()> {
    let bed = Bed::get().await?;
    let (group, writer) = begin(&bed, "grow", &sized("20m", "128Mi", "64Mi")).await?;
    let before = group.data().await?;
    let maxmemory = async |mebibytes: u64| {
        let bytes = (mebibytes << 20).to_string();
        group.has_setting(("maxmemory", &bytes)).await
    };

    group.plugin(&["pause", "demo"]).await?;
    group.patch(&sized("30m", "256Mi", "128Mi")).await?;
    group.says(&["Updated=False Paused"], TOLD).await?;
    group.plugin(&["switchover", "demo"]).await?;
    maxmemory(64).await?;
    group.plugin(&["resume", "demo"]).await?;
    has_volumes(&group, "128Mi", "local").await?;
    maxmemory(128).await?;

    is_refused(
        group.patch(&sized("30m", "256Mi", "64Mi")).await,
        "cannot shrink",
    )?;
    group.patch(&sized("25m", "192Mi", "128Mi")).await?;
    group.settled().await?;
    maxmemory(96).await?;
    ensure!(untouched(&group, &before).await?.len() == 3);

    hibernate(&group).await?;
    group.plugin(&["wake", "demo"]).await?;
    end(group, writer).await
}

#[tokio::test(flavor = "multi_thread")]
async fn storage_is_added_moved_to_another_class_and_expanded_offline() -> Result<()> {
    let bed = Bed::get().await?;
    let (group, writer) = begin(&bed, "storage-change", &json!({})).await?;
    group.scene.apply(CLASSES).await?;
    is_refused(
        group.plugin(&["hibernate", "demo"]).await,
        "needs persistent volumes",
    )?;
    group.patch(&storage("64Mi", "fixed")).await?;
    has_volumes(&group, "64Mi", "fixed").await?;
    let removal = json!({ "pipeline": { "storage": null } });
    is_refused(group.patch(&removal).await, "from PVCs to emptyDir")?;

    // Two mistakes, which can both be corrected.
    group.patch(&storage("128Mi", "fixed")).await?;
    group.says(&["Degraded", "support resize"], TOLD).await?;
    group.patch(&storage("64Mi", "misspelt")).await?;
    group.says(&["unbound"], TOLD).await?;
    group.patch(&storage("64Mi", "offline")).await?;
    has_volumes(&group, "64Mi", "offline").await?;

    let before = group.data().await?;
    group.patch(&storage("128Mi", "offline")).await?;
    has_volumes(&group, "128Mi", "offline").await?;
    ensure!(untouched(&group, &before).await?.is_empty());
    end(group, writer).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_master_moves_only_on_request() -> Result<()> {
    let bed = Bed::get().await?;
    let mut spec = json!({
        "automaticFailover": false,
        "durability": "Acked",
        "pipeline": { "masterUpdateStrategy": "Supervised" },
    });
    let group = Group::whole(&bed, "supervised", &spec).await?;
    group.fill(SOME).await?;
    let writer = group.writes_confirmed(1, 50).await?;
    let (before, master) = (group.data().await?, group.settled().await?);
    spec["pipeline"]["terminationGracePeriodSeconds"] = json!(40);
    group.change(&spec).await?;
    group
        .says(&["Updated=False SwitchoverRequired"], 2 * SETTLE)
        .await?;
    ensure!(untouched(&group, &before).await? == [master.name]);
    group.plugin(&["switchover", "demo"]).await?;
    let master = group.settled().await?;
    ensure!(untouched(&group, &before).await?.is_empty());

    let epoch = group.scene.view("demo").await?.epoch;
    bed.kill_server(&group.scene, &master.name).await?;
    let waiting = ["Degraded", "MasterAvailable=False SwitchoverRequired"];
    group.says(&waiting, TOLD).await?;
    bed.lease_is_renewed(5).await?;
    group.says(&waiting, TOLD).await?;
    ensure!(group.scene.view("demo").await?.epoch == epoch);
    group.plugin(&["switchover", "demo"]).await?;
    group.has_another_master(&master.name).await?;
    end(group, writer).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_encrypted_group_with_aof_wakes_smaller_without_losing_its_master() -> Result<()> {
    let bed = Bed::get().await?;
    let mut spec = storage("64Mi", "local");
    spec["durability"] = json!("AckedDurable");
    spec["tls"] = json!({ "plaintext": "Allowed" });
    let (group, writer) = begin(&bed, "wake-smaller", &spec).await?;
    group
        .plugin(&["switchover", "demo", "--to", "pipeline-demo-2"])
        .await?;
    hibernate(&group).await?;
    group
        .patch(&json!({ "pipeline": { "replicas": 2, "storage": { "size": "96Mi" } } }))
        .await?;
    group.plugin(&["wake", "demo"]).await?;
    end(group, writer).await
}

#[tokio::test(flavor = "multi_thread")]
async fn operations_continue_after_the_operator_is_killed() -> Result<()> {
    let bed = Bed::alone().await?;
    let mut spec = sized("20m", "128Mi", "64Mi");
    let (group, writer) = begin(&bed, "interrupted", &spec).await?;
    group.scene.apply(CLASSES).await?;
    let before = group.data().await?;
    spec["pipeline"]["storage"]["storageClassName"] = json!("fixed");
    spec["pipeline"]["resources"]["limits"]["memory"] = json!("192Mi");
    group.patch(&spec).await?;
    patiently("the first pod is replaced", SETTLE, async || {
        ensure!(untouched(&group, &before).await?.len() < 3);
        Ok(())
    })
    .await?;
    bed.kill_operators().await?;
    has_volumes(&group, "64Mi", "fixed").await?;

    group.plugin(&["hibernate", "demo"]).await?;
    group.says(&["Ready=False Hibernat"], TOLD).await?;
    bed.kill_operators().await?;
    hibernate(&group).await?;
    group.plugin(&["wake", "demo"]).await?;
    end(group, writer).await
}
