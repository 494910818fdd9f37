//! Volumes that a group finds when it is made: an empty pod never wins over one that has data, and all data is read.

mod left_behind;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use integration::scene::{self, patiently};
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use kube::{
    Api,
    api::{DeleteParams, Patch, PatchParams, PostParams},
};
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, nothing_lost},
};

/// What the volume of the first pod has.
const KEYS: usize = 100_000;
/// The claim of the first pod.
const CLAIM: &str = "data-pipeline-demo-0";
/// How late a volume may come: longer than anything here waits for.
const LATE: Duration = Duration::from_secs(15);

fn spec() -> Value {
    with_volumes(&["appendonly yes"])
}

fn with_volumes(config: &[&str]) -> Value {
    json!({ "pipeline": {
        "customConfig": config,
        "storage": scene::volumes("512Mi"),
    } })
}

/// Its Pipeline is deleted, and the pods stop with three histories of the same data: as when they hand the master's role on
/// while they stop, and a promotion comes to nothing.
async fn is_deleted_with_three_histories(group: &Group<'_>) -> Result<()> {
    let Group { bed, scene, .. } = group;
    let master = group.settled().await?;
    let replicas = group.data().await?;
    let run = async |words: &str| {
        let words = format!("-n {} {words}", scene.namespace);
        bed.kubectl(&words.split(' ').collect::<Vec<_>>()).await
    };
    // Nobody is left who would put the servers right.
    run("delete pipeline demo --cascade=orphan").await?;
    run("delete deployment duke-demo --cascade=foreground").await?;
    for pod in replicas.iter().filter(|pod| pod.name != master.name) {
        let order = ["REPLICAOF", "NO", "ONE"];
        let answer = bed.as_operator(scene, &pod.name, &order).await?;
        ensure!(answer.trim() == "OK", "{}: {answer}", pod.name);
    }
    run("delete statefulset pipeline-demo --cascade=foreground").await?;
    Ok(())
}

/// A group with data is deleted; of its volumes only the first pod's is left, without a claim. Returns its name.
async fn only_a_volume_is_left(group: &Group<'_>) -> Result<String> {
    let scene = &group.scene;
    let claims: Api<PersistentVolumeClaim> =
        Api::namespaced(scene.client.clone(), &scene.namespace);
    let volumes: Api<PersistentVolume> = Api::all(scene.client.clone());
    let master = group.settled().await?;
    group.fill(KEYS).await?;
    ensure!(
        group.count(&master, KEYS).await? == KEYS,
        "the data is there"
    );
    let claim = claims
        .get(CLAIM)
        .await?
        .spec
        .context("a claim has a spec")?;
    let volume = claim.volume_name.context("the claim is bound")?;
    let keep = json!({ "spec": { "persistentVolumeReclaimPolicy": "Retain" } });
    volumes
        .patch(&volume, &PatchParams::default(), &Patch::Merge(&keep))
        .await?;
    group.delete().await?;
    for ordinal in 0..3 {
        let name = format!("data-pipeline-demo-{ordinal}");
        claims.delete(&name, &DeleteParams::default()).await?;
    }
    patiently("the claims are gone", SETTLE, async || {
        let left = claims.list(&kube::api::ListParams::default()).await?;
        ensure!(left.items.is_empty(), "{} are there", left.items.len());
        Ok(())
    })
    .await?;
    Ok(volume)
}

/// Makes the volume one that the first pod's claim may bind to again, and nobody else's: whoever claims any volume
/// would be given it.
async fn release(group: &Group<'_>, volume: &str) -> Result<()> {
    let volumes: Api<PersistentVolume> = Api::all(group.scene.client.clone());
    let claim = json!({
        "namespace": group.scene.namespace, "name": CLAIM, "uid": null, "resourceVersion": null,
    });
    let free = json!({ "spec": { "claimRef": claim } });
    volumes
        .patch(volume, &PatchParams::default(), &Patch::Merge(&free))
        .await?;
    Ok(())
}

/// The claim that somebody restored: none of our labels, for a volume that is there or will be.
async fn restore_claim(group: &Group<'_>, volume: &str) -> Result<()> {
    let scene = &group.scene;
    let claims: Api<PersistentVolumeClaim> =
        Api::namespaced(scene.client.clone(), &scene.namespace);
    let claim: PersistentVolumeClaim = serde_json::from_value(json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": { "name": CLAIM, "labels": { "restored-by": "somebody" } },
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "resources": { "requests": { "storage": "512Mi" } },
            "volumeName": volume,
        },
    }))?;
    claims.create(&PostParams::default(), &claim).await?;
    Ok(())
}

/// The volume is removed with the story: nobody else would.
async fn discard(group: &Group<'_>, volume: &str) -> Result<()> {
    let volumes: Api<PersistentVolume> = Api::all(group.scene.client.clone());
    let drop_it = json!({ "spec": { "persistentVolumeReclaimPolicy": "Delete" } });
    volumes
        .patch(volume, &PatchParams::default(), &Patch::Merge(&drop_it))
        .await?;
    Ok(())
}

/// The restored volume is there, or comes late.
async fn restored(bed: &Bed, namespace: &str, late: Option<Duration>) -> Result<()> {
    let group = Group::whole(bed, namespace, &spec()).await?;
    let writer = group.writes_by_sentinel(100).await?;
    group.fill(KEYS).await?;
    // What is written while pods stop one after the other need not reach the one volume that is kept.
    writer.pause()?;
    let volume = only_a_volume_is_left(&group).await?;
    if late.is_none() {
        release(&group, &volume).await?;
    }
    restore_claim(&group, &volume).await?;
    group.change(&spec()).await?;
    writer.resume()?;
    if let Some(late) = late {
        // That it is late is the story.
        tokio::time::sleep(late).await;
        release(&group, &volume).await?;
    }
    let kept = group.has_kept(KEYS).await;
    discard(&group, &volume).await?;
    kept?;
    nothing_lost("Sentinel", &writer.stop().await?)?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_volume_that_binds_late_wins_over_empty_ones() -> Result<()> {
    restored(&Bed::get().await?, "restored-late", Some(LATE)).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_volume_whose_claim_has_no_labels_of_ours_wins_over_empty_ones() -> Result<()> {
    let bed = Bed::get().await?;
    for _ in 0..Bed::often(1, 3) {
        restored(&bed, "restored", None).await?;
    }
    Ok(())
}

/// Its servers read a log of all writes or a snapshot, as their configuration says, and there is the other one; or both, and
/// one is old.
#[tokio::test(flavor = "multi_thread")]
async fn a_group_that_is_made_anew_goes_on_with_its_volumes() -> Result<()> {
    const FEW: usize = 3_000;
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "anew", &with_volumes(&[])).await?;
    group.fill(FEW).await?;
    let mut keys = FEW;
    for logs in [true, true, false, true] {
        group.delete().await?;
        let spec = if logs { spec() } else { with_volumes(&[]) };
        group.change(&spec).await?;
        group.has_kept(keys).await?;
        let value = if logs { "yes" } else { "no" };
        group.has_setting(("appendonly", value)).await?;
        keys += FEW;
        group.fill(keys).await?;
    }
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn histories_that_went_apart_without_a_write_need_nobody_to_choose() -> Result<()> {
    let bed = Bed::get().await?;
    for (name, spec) in [("logs", spec()), ("snapshots", with_volumes(&[]))]
        .iter()
        .take(Bed::often(1, 2))
    {
        let group = Group::whole(&bed, &format!("apart-{name}"), spec).await?;
        group.fill(SOME).await?;
        is_deleted_with_three_histories(&group).await?;
        group.change(spec).await?;
        group.has_kept(SOME).await?;
        group.end().await?;
    }
    Ok(())
}
