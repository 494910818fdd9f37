//! A group of one pod hands over while it terminates, and keeps a crashed pod whose successor might not start.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use integration::scene::patiently;
use serde_json::{Value, json};

use super::{BORROWED, FIRST, Loaded, alone, delete_twice, spec};
use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME},
};

/// Evicts the pod without a cordon, and then deletes its successor.
async fn evict_and_delete(bed: &Bed, namespace: &str, spec: &Value) -> Result<()> {
    let loaded = Loaded::start(bed, namespace, spec).await?;
    let (group, scene) = (&loaded.group, &loaded.group.scene);
    for is_eviction in [true, false] {
        let before = alone(group).await?;
        let switchovers = async || {
            let path = "jsonpath={.status.failovers[?(@.to=='pipeline-demo-1')].epoch}";
            let words = ["-n", &scene.namespace, "get", "pipeline/demo", "-o", path];
            bed.kubectl(&words).await
        };
        let earlier = switchovers().await?;
        if is_eviction {
            let evict = async || scene.evict_pod(FIRST).await;
            patiently("the eviction is granted", SETTLE, evict).await?;
        } else {
            scene.delete_pod(FIRST, false).await?;
        }
        patiently("a new pod serves alone", 2 * SETTLE, async || {
            ensure!(alone(group).await?.uid != before.uid, "the pod was kept");
            Ok(())
        })
        .await?;
        ensure!(
            switchovers().await? != earlier,
            "the pod stopped without a switchover"
        );
    }
    loaded.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_evicted_or_deleted_pod_hands_over_before_it_stops() -> Result<()> {
    let bed = Bed::alone().await?;
    let mut ephemeral = spec(false);
    ephemeral["pipeline"]["storage"] = json!({ "emptyDir": {} });
    let groups = [("evicted-pvc", spec(true)), ("evicted-cache", ephemeral)];
    let runs = groups.iter();
    try_join_all(runs.map(|(name, spec)| Box::pin(evict_and_delete(&bed, name, spec))))
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn two_deletions_in_a_row_keep_the_data_without_a_volume() -> Result<()> {
    let bed = Bed::get().await?;
    let mut ephemeral = spec(false);
    ephemeral["pipeline"]["storage"] = json!({ "emptyDir": {} });
    let run = async |namespace: &str, next: &str| {
        let group = Group::begin(&bed, namespace, &ephemeral).await?;
        alone(&group).await?;
        group.fill(SOME).await?;
        delete_twice(&group.scene, next).await?;
        alone(&group).await?;
        group.has_kept(SOME).await?;
        group.end().await
    };
    let groups = [("twice-successor", FIRST), ("twice-borrowed", BORROWED)];
    try_join_all(groups.map(|(namespace, next)| Box::pin(run(namespace, next))))
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crashed_pod_is_not_replaced_by_one_that_cannot_start() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "one-pod-bad-edit", &spec(true)).await?;
    let before = alone(&group).await?;
    group.fill(SOME).await?;
    let missing = json!({ "secretKeyRef": { "name": "typo", "key": "x" } });
    let container = json!({ "name": "pipeline", "env": [{ "name": "X", "valueFrom": missing }] });
    let template = json!({ "spec": { "containers": [container] } });
    group
        .patch(&json!({ "pipeline": { "podTemplate": template } }))
        .await?;
    // The second crash has a back-off, in which the operator sees the container down.
    for _ in 0..2 {
        group.says(&["typo"], SETTLE).await?;
        bed.kill_container(&group.scene, FIRST).await?;
        patiently("the pod serves its data again", SETTLE, async || {
            group.has_master(SETTLE).await?;
            let pod = group.scene.pod(FIRST).await?;
            ensure!(pod.uid == before.uid, "the pod was replaced");
            ensure!(group.count(&pod, SOME).await? == SOME, "keys are missing");
            Ok(())
        })
        .await?;
    }
    group
        .patch(&json!({ "pipeline": { "podTemplate": null } }))
        .await?;
    alone(&group).await?;
    group.has_kept(SOME).await?;
    group.end().await
}
