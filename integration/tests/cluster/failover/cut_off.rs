//! A node is cut off with the master and a client of it, while the others make another master.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::{
    bed::Bed,
    support::{Group, TOLD, figure},
};

/// How often the client writes in a second.
const RATE: u64 = 100;
/// How many seconds' worth of its writes may be lost: its agent holds them 600 ms after the last word of the Dukes.
const SECONDS: f64 = 0.7;

#[tokio::test(flavor = "multi_thread")]
async fn a_master_that_is_cut_off_takes_writes_for_less_than_a_second() -> Result<()> {
    let bed = Bed::alone().await?;
    cut_off(&bed, Group::whole(&bed, "cut-off", &json!({})).await?).await
}

/// A new group is Ready before the Service of its Dukes leads to them. Here it never does.
#[tokio::test(flavor = "multi_thread")]
async fn so_does_a_master_that_is_cut_off_before_a_service_leads_to_its_dukes() -> Result<()> {
    let bed = Bed::alone().await?;
    bed.dropping("ct status dnat tcp dport 26379", async || {
        let group = Group::whole(&bed, "cut-off-early", &json!({})).await?;
        let ping = "timeout 1 redis-cli -h duke-demo -p 26379 PING || echo hidden";
        let said = group
            .scene
            .exec("pipeline-demo-0", "pipeline", &["sh", "-c", ping])
            .await?;
        ensure!(said == "hidden", "the Service leads to a Duke: {said}");
        cut_off(&bed, group).await
    })
    .await
}

async fn cut_off(bed: &Bed, group: Group<'_>) -> Result<()> {
    let master = group.settled().await?;
    // The bound is for replicas that receive writes, which they do up to a second after their first copy.
    group
        .scene
        .redis(&master.name, &["SET", "first", "1"])
        .await?;
    group.scene.replicated("first", TOLD).await?;
    let client = group.writes_beside(&master, RATE).await?;
    bed.cut(&master.node).await?;
    let outcome = async {
        group.has_another_master(&master.name).await?;
        let has_no_clients = async || {
            let dukes = group.dukes().await?;
            // The scheduler only prefers to spread them.
            let may_go = dukes.iter().all(|duke| duke.node != master.node);
            let pods = [group.data().await?, dukes].concat();
            for pod in pods.iter().filter(|pod| pod.node == master.node) {
                ensure!(pod.role == "out-of-sync" || !pod.ready, "{pod:?}");
            }
            ensure!(
                group.may_evict("duke").await? == may_go,
                "the Dukes' budget is wrong"
            );
            Ok(())
        };
        patiently("no Service leads to that node", TOLD, has_no_clients).await?;
        bed.window().await?;
        // It lacks a replica, so only the Dukes can give it a lease.
        let successor = group.scene.view("demo").await?.master;
        group.scene.redis(&successor, &["SET", "a", "1"]).await
    }
    .await;
    bed.heal(&master.node).await?;
    outcome?;
    group.settled().await?;
    let report = client.stop().await?;
    figure("cut off: lost beside the old master", report.lost);
    #[expect(clippy::cast_precision_loss, reason = "a few thousand writes")]
    let seconds = report.lost as f64 / RATE as f64;
    ensure!(
        seconds <= SECONDS,
        "{seconds} s' worth of writes: {report:?}"
    );
    group.end().await
}
