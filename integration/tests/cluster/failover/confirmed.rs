//! Clients have replicas confirm their writes, and rely on that.

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::try_join_all;
use integration::scene::{self, patiently};
use kube::api::{Patch, PatchParams};
use pipeline_model::api::label::ACCEPT_DATA_LOSS;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, figure, nothing_lost},
};

#[tokio::test(flavor = "multi_thread")]
async fn no_confirmed_write_is_lost_with_its_master() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "confirmed", &json!({ "durability": "Acked" })).await?;
    let writer = group.writes_confirmed(1, 200).await?;
    for _ in 0..Bed::often(3, 50) {
        let master = group.settled().await?;
        bed.kill_server(&group.scene, &master.name).await?;
        group.has_another_master(&master.name).await?;
    }
    group.settled().await?;
    let report = writer.stop().await?;
    figure("confirmed writes: no write for, ms", report.gap_ms);
    ensure!(report.lost == 0, "{report:?}");
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_whose_writes_are_confirmed_shrinks_although_its_master_is_to_leave() -> Result<()>
{
    let bed = Bed::get().await?;
    let spec = |pods: u8| json!({ "durability": "Acked", "pipeline": { "replicas": pods } });
    let group = Group::whole(&bed, "confirmed-less", &spec(5)).await?;
    let last = "pipeline-demo-4";
    if group.settled().await?.name != last {
        group.plugin(&["switchover", "demo", "--to", last]).await?;
    }
    let writer = group.writes_confirmed(1, 100).await?;
    group.change(&spec(2)).await?;
    group.settled().await?;
    nothing_lost("a client of a group that shrinks", &writer.stop().await?)?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_person_decides_when_too_few_are_left_that_confirmed_writes() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "unconfirmed", &json!({ "durability": "Acked" })).await?;
    group.fill(SOME).await?;
    let master = group.settled().await?;
    let mut replicas = group.data().await?;
    replicas.retain(|pod| pod.name != master.name);
    let [survivor, lost] = replicas.as_slice() else {
        bail!("{replicas:?}");
    };
    bed.freeze_server(&group.scene, &lost.name).await?;
    bed.kill_server(&group.scene, &master.name).await?;
    let asked = [
        "NeedsDecision",
        "too few servers still have",
        &survivor.name,
    ];
    group.says(&asked, SETTLE).await?;

    let accepted = json!({ "metadata": { "annotations": {
        (ACCEPT_DATA_LOSS): &survivor.name,
    } } });
    let pipelines = group.scene.pipelines();
    let patch = Patch::Merge(&accepted);
    pipelines
        .patch("demo", &PatchParams::default(), &patch)
        .await?;
    patiently("the chosen pod is master", SETTLE, async || {
        let master = group.scene.view("demo").await?.master;
        ensure!(master == survivor.name, "{}", group.said().await?);
        Ok(())
    })
    .await?;
    bed.kill_server(&group.scene, &lost.name).await?;
    group.has_kept(SOME).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_that_are_on_disks_outlive_all_servers_and_pods() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "on-disks", &on_volumes("AckedDurable")).await?;
    group.fill(SOME).await?;
    group.settled().await?;
    let before = generation(&group).await?;
    let pods = group.data().await?;
    let servers = pods.iter().map(|pod| bed.server(&group.scene, &pod.name));
    // All are found first: a failover is over sooner than that.
    for server in try_join_all(servers).await? {
        server.signal(rustix::process::Signal::KILL)?;
    }
    patiently("the group has a new beginning", SETTLE, async || {
        ensure!(
            generation(&group).await? > before,
            "{}",
            group.said().await?
        );
        Ok(())
    })
    .await?;
    group.has_kept(SOME).await?;

    replace_all(&group, true).await?;
    group.has_kept(SOME).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_force_deleted_master_that_keeps_running_costs_no_decision() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "lingering", &on_volumes("AckedDurable")).await?;
    group.fill(SOME).await?;
    let master = group.settled().await?.name;
    have_caught_up(&group).await?;
    let replica = group
        .data()
        .await?
        .into_iter()
        .find(|pod| pod.name != master);
    let replica = replica.context("a replica")?.name;
    // A full sync from the old master is still running when that master dies.
    group.set(&master, ("rdb-key-save-delay", "60000")).await?;
    // One witness is too few for a failover, so the group depends on the master's AOF.
    bed.freeze_server(&group.scene, &replica).await?;

    bed.with_lingering_pod(&group.scene, &master, async || {
        group.scene.delete_pod(&master, true).await?;
        patiently("the new pod waits or syncs", SETTLE, async || {
            let logs = ["logs", "-n", &group.scene.namespace, &master];
            let log = bed.kubectl(&logs).await?;
            let signs = ["still uses the data directory", "REPLICA sync: receiving"];
            ensure!(signs.iter().any(|sign| log.contains(sign)), "{log}");
            Ok(())
        })
        .await?;
        // The agent records a full sync in the lineage file at its next poll.
        bed.lease_is_renewed(2).await
    })
    .await?;
    bed.kill_server(&group.scene, &replica).await?;
    group.has_kept(SOME).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn confirmed_writes_outlive_all_pods_and_dukes_that_stop_in_good_order() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "stopped", &on_volumes("Acked")).await?;
    group.fill(SOME).await?;
    let writer = group.writes_confirmed(1, 200).await?;
    for _ in 0..Bed::often(1, 10) {
        group.settled().await?;
        have_caught_up(&group).await?;
        for duke in group.dukes().await? {
            group.scene.delete_pod(&duke.name, false).await?;
        }
        replace_all(&group, false).await?;
        group.has_kept(SOME).await?;
    }
    nothing_lost(
        "a client that has its writes confirmed",
        &writer.stop().await?,
    )?;
    group.end().await
}

/// Waits until the status has every server for a witness, which is a moment after the group is ready.
async fn have_caught_up(group: &Group<'_>) -> Result<()> {
    patiently("all have caught up", SETTLE, async || {
        let found = group.scene.pipelines().get("demo").await?;
        let nodes = found.data["status"]["dataNodes"].as_array();
        let nodes = nodes.context("a record")?;
        let has = |node: &Value| node["runId"].is_string() && node["caughtUp"] == node["runId"];
        ensure!(nodes.len() == 3 && nodes.iter().all(has), "{nodes:?}");
        Ok(())
    })
    .await
}

/// The spec of a group of this class whose data is on volumes.
fn on_volumes(durability: &str) -> Value {
    json!({
        "durability": durability,
        "pipeline": { "storage": scene::volumes("512Mi") },
    })
}

/// Deletes all data pods at once, and waits for others in their place.
async fn replace_all(group: &Group<'_>, by_force: bool) -> Result<()> {
    let pods = group.data().await?;
    let deletions = pods
        .iter()
        .map(|pod| group.scene.delete_pod(&pod.name, by_force));
    try_join_all(deletions).await?;
    patiently("all pods are new", SETTLE, async || {
        let now = group.data().await?;
        let is_old = now
            .iter()
            .any(|pod| pods.iter().any(|old| old.uid == pod.uid));
        ensure!(now.len() == pods.len() && !is_old, "{now:?}");
        Ok(())
    })
    .await
}

/// How often the operator gave the group a beginning.
async fn generation(group: &Group<'_>) -> Result<i64> {
    let found = group.scene.pipelines().get("demo").await?;
    found.data["status"]["seedGeneration"]
        .as_i64()
        .context("a generation")
}
