//! Those who look after a group are away: all Dukes, or the API server.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;
use tokio::time::sleep;

use crate::{
    bed::Bed,
    stories::{Group, MASTERLESS, SOME, figure, nothing_lost},
};

/// What a busy machine may cost a client that nothing happens to, in milliseconds.
const PAUSE: u64 = 1_000;

#[tokio::test(flavor = "multi_thread")]
async fn clients_write_on_while_there_is_no_duke() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "no-dukes", &json!({})).await?;
    let master = group.settled().await?;
    group.fill(SOME).await?;
    let writer = group.writes_by_service(200).await?;
    let nodes = ["node-1", "node-2", "node-3"];
    let away = async || {
        for duke in group.dukes().await? {
            group.scene.delete_pod(&duke.name, true).await?;
        }
        // Half a minute, or ten.
        for _ in 0..Bed::often(1, 20) {
            bed.window().await?;
        }
        Ok(())
    };
    bed.cordoned(&nodes, away).await?;
    group.has_master(MASTERLESS).await?;
    let present = group.has_kept(SOME).await?;
    ensure!(present.uid == master.uid, "{} is master", present.name);
    let report = writer.stop().await?;
    figure("without Dukes: the longest pause, ms", report.gap_ms);
    let outage = report.gaps.iter().find(|gap| gap.is_outage);
    ensure!(outage.is_none(), "a write failed: {outage:?}");
    ensure!(report.gap_ms < PAUSE, "no write for {} ms", report.gap_ms);
    nothing_lost("a client of the Service", &report)?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_master_is_replaced_while_there_is_no_api_server() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "no-api", &json!({})).await?;
    let master = group.settled().await?;
    group.fill(SOME).await?;
    let writer = group.writes_by_sentinel(200).await?;
    let server = bed.server(&group.scene, &master.name).await?;
    let struck = async || {
        // The outage is the fault here: nothing is waited for.
        sleep(Duration::from_mins(Bed::often(0, 10).try_into()?)).await;
        server.end().await?;
        group.has_master(MASTERLESS).await
    };
    bed.without_api(struck).await?;
    group.has_another_master(&master.name).await?;
    group.has_kept(SOME).await?;
    let report = writer.stop().await?;
    figure("without an API server: no write for, ms", report.gap_ms);
    ensure!(report.gap_ms < PAUSE, "no write for {} ms", report.gap_ms);
    group.end().await
}
