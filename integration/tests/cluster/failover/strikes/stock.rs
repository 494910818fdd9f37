//! The same blows at a Pipeline and at stock Redis with stock Sentinel, in turn.
//!
//! Each blow meets a new group: stock Sentinels never forget a pod that was replaced, and would soon lack a majority.

use std::time::Duration;

use anyhow::{Result, ensure};
use integration::{
    bench,
    client::probe::Report,
    progress,
    scene::{Scene, patiently},
};
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group,
        blow::Blow,
        figure,
        group::{CLIENTS, start_writer},
        nothing_lost,
    },
};

const BLOWS: [(&str, Blow); 6] = [
    ("ordered move", Blow::Order),
    ("pod deletion", Blow::Deletion),
    ("eviction", Blow::Eviction),
    ("node drain", Blow::Drain),
    ("rolling update", Blow::Roll),
    ("forced deletion", Blow::ForcedDeletion),
];
const WRITES_PER_SECOND: u64 = 500;
/// How long a roll of stock's servers waits behind each pod. Sentinels ask the master for new replicas every ten seconds.
const ROLL_PAUSE_SECONDS: u32 = 11;
/// The first lines of the table.
const HEAD: &str = "| event on the master | sentinels | n | did not recover | gap min, ms | p50 | max | acknowledged writes | lost |\n\
                    |---|---|---|---|---|---|---|---|---|";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn pipelines_lose_no_write_where_stock_is_measured_beside_them() -> Result<()> {
    let (bed, rounds) = (Bed::alone().await?, Bed::often(1, 5));
    for (name, blow) in BLOWS {
        let (mut ours, mut stocks) = (Vec::new(), Vec::new());
        for round in 0..rounds {
            let namespace = format!("{}-{round}", name.replace(' ', "-"));
            ours.push(strike_pipeline(&bed, &namespace, blow).await?);
            stocks.extend(strike_stock(&bed, &format!("stock-{namespace}"), blow).await?);
        }
        print(name, "Duke", rounds, &ours);
        print(name, "stock", rounds, &stocks);
        for report in ours.iter().filter(|_| blow.is_planned()) {
            nothing_lost(name, report)?;
        }
    }
    Ok(())
}

async fn strike_pipeline(bed: &Bed, namespace: &str, blow: Blow) -> Result<Report> {
    let group = Group::begin(bed, namespace, &json!({})).await?;
    let master = group.settled().await?;
    let writer = group.writes_by_sentinel(WRITES_PER_SECOND).await?;
    blow.move_master(&group, &master.name).await?;
    let report = writer.stop().await?;
    group.end().await?;
    Ok(report)
}

/// Nothing if the group does not recover, which is a finding.
async fn strike_stock(bed: &Bed, namespace: &str, blow: Blow) -> Result<Option<Report>> {
    let group = bench::Group::stock(bed.scene(namespace).await?).await?;
    let (scene, master) = (&group.scene, group.settled(SETTLE).await?);
    let address = scene.pod(&master).await?.ip;
    let target = ["--sentinel", &group.sentinel];
    let writer = start_writer(bed, CLIENTS, &target, WRITES_PER_SECOND).await?;
    if blow == Blow::Order {
        order_move(scene).await?;
    } else if blow == Blow::Roll {
        roll(bed, namespace).await?;
    } else {
        blow.strike_pod(bed, scene, &master).await?;
    }
    let recovery = patiently("stock has another master", 2 * SETTLE, async || {
        let master = group.settled(Duration::ZERO).await?;
        ensure!(scene.pod(&master).await?.ip != address, "{master} still is");
        Ok(())
    });
    let report = match recovery.await {
        Ok(()) => Some(writer.stop().await?),
        Err(error) => {
            figure(namespace, format!("{error:#}"));
            None
        }
    };
    if let Some(first) = report.as_ref().and_then(|it| it.lost_writes.first()) {
        let changes = changes_of_master(bed, namespace).await?;
        figure(namespace, format!("lost {first:?} first; {changes:?}"));
    }
    scene.close().await?;
    Ok(report)
}

/// What one of stock's Sentinels has announced.
async fn changes_of_master(bed: &Bed, namespace: &str) -> Result<Vec<String>> {
    let log = bed
        .kubectl(&["-n", namespace, "logs", "sentinel-0"])
        .await?;
    let changes = log.lines().filter(|line| line.contains("+switch-master"));
    Ok(changes.map(str::to_owned).collect())
}

/// Tells one of stock's Sentinels to move the master.
async fn order_move(scene: &Scene) -> Result<()> {
    let words: Vec<&str> = "redis-cli -e -p 26379 SENTINEL FAILOVER mymaster"
        .split(' ')
        .collect();
    let order = async || scene.exec("sentinel-0", "sentinel", &words).await;
    patiently("a Sentinel takes the order", SETTLE, order)
        .await
        .map(drop)
}

/// Begins to replace stock's servers, the master last.
async fn roll(bed: &Bed, namespace: &str) -> Result<()> {
    let template = json!({ "metadata": { "annotations": { "rolled": "once" } } });
    let patch = json!({ "spec": { "minReadySeconds": ROLL_PAUSE_SECONDS, "template": template } });
    let words = [
        "-n",
        namespace,
        "patch",
        "statefulset/stock",
        "-p",
        &patch.to_string(),
    ];
    bed.kubectl(&words).await.map(drop)
}

/// Prints what the clients of one kind of group went through as a table of one line.
fn print(blow: &str, sentinels: &str, rounds: usize, reports: &[Report]) {
    let gaps: Vec<u64> = reports
        .iter()
        .map(|it| it.outage_between(0, u64::MAX))
        .collect();
    let gaps = [0, 50, 100].map(|share| bench::cell(&gaps, share));
    let acknowledged: u64 = reports.iter().map(|report| report.acknowledged).sum();
    let lost: u64 = reports.iter().map(|report| report.lost).sum();
    let (stuck, gaps) = (rounds.saturating_sub(reports.len()), gaps.join(" | "));
    progress::print(&format!(
        "\n{HEAD}\n| {blow} | {sentinels} | {rounds} | {stuck} | {gaps} | {acknowledged} | {lost} |\n"
    ));
}
