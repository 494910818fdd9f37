//! Snapshots are all that is left: of a group whose pods all die, and of one that has a single pod. And how one is fetched.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use integration::scene::{self, PodView, patiently};
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, nothing_lost, terminal::Terminal},
};

/// In everybody's snapshot.
const OLD: usize = 1_000;
/// Changes that only the replicas' snapshots have.
const NEW: usize = 1_501;

/// Volumes, and as many pods, which save so many seconds after a change.
fn spec(replicas: u8, pause: u16) -> Value {
    json!({ "pipeline": {
        "replicas": replicas,
        "customConfig": [format!("save {pause} 1")],
        "storage": scene::volumes("64Mi"),
    } })
}

/// Expects the report of a start from a snapshot after a crash, and acknowledges it.
pub(super) async fn acknowledge_crash(group: &Group<'_>) -> Result<()> {
    let report = [
        "DataLost=True",
        "stopped without saving",
        "MasterAvailable=True",
    ];
    group.says(&report, 2 * SETTLE).await?;
    acknowledge_loss(group).await
}

/// Acknowledges the loss that the group reports.
pub(crate) async fn acknowledge_loss(group: &Group<'_>) -> Result<()> {
    let master = group.scene.view("demo").await?.master;
    let order = format!("kubernetes.lol/accept-data-loss={master}");
    let words = [
        "-n",
        &group.scene.namespace,
        "annotate",
        "--overwrite",
        "pipeline",
        "demo",
        &order,
    ];
    group.bed.kubectl(&words).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_snapshot_wins_when_all_data_pods_die() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "snapshots", &spec(3, 1)).await?;
    let master = group.settled().await?;
    group.fill(OLD).await?;
    group.has_saved().await?;
    let shell = async |script: &str| {
        let command = ["sh", "-c", script];
        group.scene.exec(&master.name, "pipeline", &command).await
    };
    shell("cp /data/dump.rdb /data/older.rdb").await?;
    let writer = group.writes_by_sentinel(100).await?;
    group.fill(NEW).await?;
    // Snapshots promise nothing of the last second: they get the time to have every write.
    writer.pause()?;
    group.fill(NEW).await?;
    group.has_saved().await?;
    // Nobody gets to save again: the master's disk has what it had before, as after a save that failed.
    let data = group.data().await?;
    let frozen = data
        .iter()
        .map(|pod| bed.freeze_server(&group.scene, &pod.name));
    try_join_all(frozen).await?;
    shell("mv /data/older.rdb /data/dump.rdb").await?;
    try_join_all(
        data.iter()
            .map(|pod| group.scene.delete_pod(&pod.name, true)),
    )
    .await?;
    writer.resume()?;
    patiently("all data pods are new", 2 * SETTLE, async || {
        let now = group.data().await?;
        let is_new = |pod: &PodView| data.iter().all(|old| old.uid != pod.uid);
        ensure!(now.len() == 3 && now.iter().all(is_new), "{now:?}");
        Ok(())
    })
    .await?;
    acknowledge_crash(&group).await?;
    group.has_kept(NEW).await?;
    nothing_lost("Sentinel", &writer.stop().await?)?;
    group.end().await
}

/// Its server takes twice as long to save its data as Kubernetes gives a pod like it.
#[tokio::test(flavor = "multi_thread")]
async fn the_only_pod_saves_everything_before_it_is_replaced() -> Result<()> {
    let bed = Bed::get().await?;
    let mut spec = spec(1, 3_600);
    spec["pipeline"]["terminationGracePeriodSeconds"] = json!(10);
    let group = Group::whole(&bed, "slow-save", &spec).await?;
    let master = group.settled().await?;
    group.fill(OLD).await?;
    group
        .set(&master.name, ("rdb-key-save-delay", "20000"))
        .await?;
    spec["pipeline"]["resizePolicy"] = json!("Restart");
    spec["pipeline"]["resources"] = json!({ "requests": { "cpu": "11m", "memory": "32Mi" } });
    group.change(&spec).await?;
    patiently("the pod is a new one", 2 * SETTLE, async || {
        let now = group.data().await?;
        let is_new = |pod: &PodView| pod.uid != master.uid;
        ensure!(now.len() == 1 && now.iter().all(is_new), "{now:?}");
        Ok(())
    })
    .await?;
    group.has_kept(OLD).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_server_that_comes_back_empty_is_not_called_ready() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 1 } });
    let group = Group::whole(&bed, "only-emptied", &spec).await?;
    let only = group.settled().await?.name;
    group.fill(SOME).await?;
    let _writer = group.writes_by_sentinel(100).await?;
    patiently("the operator has seen the data", SETTLE, async || {
        let found = group.scene.pipelines().get("demo").await?;
        ensure!(found.data["status"]["hadData"] == true);
        Ok(())
    })
    .await?;
    bed.kill_server(&group.scene, &only).await?;
    group
        .says(
            &["Degraded", "DataLost=True", "MasterAvailable=True"],
            SETTLE,
        )
        .await?;
    let verb = ["accept-data-loss", "demo", &only];
    let unasked = group
        .plugin(&verb)
        .await
        .map_err(|error| format!("{error:#}"));
    ensure!(unasked.is_err_and(|said| said.contains("Pass --yes")));
    let terminal = Terminal::with(&group, &verb).await?;
    terminal.answer("Type the pod's name", &only).await?;
    terminal.answer("Type 'lose data'", "lose data").await?;
    group.settled().await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_is_fetched_with_the_replicas_password_and_no_other_way() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "fetched", &json!({})).await?;
    let scene = &group.scene;
    scene.client_pod().await?;
    scene.write("needle", "haystack", SETTLE).await?;
    let fetch = async |login: &str| {
        let line = format!(
            "timeout 20 redis-cli -h pipeline-demo-replicas {login} --rdb - 2>&1 | grep -ao 'needle.haystack\\|NOPERM'"
        );
        scene.exec("client", "client", &["sh", "-c", &line]).await
    };
    let password = bed.password(scene, "demo", "replica").await?;
    let login = format!("--user replica --pass {password}");
    patiently("the snapshot has the key", SETTLE, async || {
        let found = fetch(&login).await?;
        ensure!(found.starts_with("needle"), "{found:?}");
        Ok(())
    })
    .await?;
    let found = fetch("").await?;
    let is_refused = found.contains("NOPERM") && !found.contains("needle");
    ensure!(is_refused, "{found:?}");
    group.settled().await?;
    group.end().await
}
