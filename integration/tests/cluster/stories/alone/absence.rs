//! Those who look after a group are away: all Dukes, the API server, or the operator.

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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn clients_of_the_service_outlast_a_deleted_master_and_an_operator_that_is_late() -> Result<()>
{
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "late-operator", &json!({})).await?;
    let master = group.settled().await?;
    let writers = [
        group.writes_by_service(200).await?,
        group.writes_by_service_anew(100).await?,
    ];
    bed.scale_operator(0).await?;
    let deleted = group.scene.delete_pod(&master.name, false).await;
    // The absence is the fault here: longer than the agent's first two seconds, and than two probes that fail.
    sleep(Duration::from_secs(6)).await;
    bed.scale_operator(2).await?;
    deleted?;
    group.has_another_master(&master.name).await?;
    group.settled().await?;
    for writer in writers {
        let report = writer.stop().await?;
        figure("a late operator: no write for, ms", report.gap_ms);
        ensure!(report.gap_ms < PAUSE, "no write for {} ms", report.gap_ms);
        nothing_lost("a client of the Service", &report)?;
    }
    group.end().await
}
