//! Those who look after a group are away: all Dukes, the API server, a kubelet, or the operator.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use integration::scene::{PodView, patiently};
use serde_json::json;
use tokio::time::sleep;

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, MASTERLESS, SOME, figure, nothing_lost},
};

mod astray;
mod new_dukes;

/// Milliseconds. A client that had to wait for the absent component would be blocked for longer.
const PAUSE: u64 = 5_000;
/// All that there are.
const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];

#[tokio::test(flavor = "multi_thread")]
async fn clients_write_on_while_there_is_no_duke() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "no-dukes", &json!({})).await?;
    let master = group.settled().await?;
    group.fill(SOME).await?;
    let writer = group.writes_by_service(200).await?;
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
    bed.cordoned(&NODES, away).await?;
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_master_whose_kubelet_is_dead_makes_way_for_one_that_its_service_leads_to() -> Result<()>
{
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "no-kubelet", &json!({})).await?;
    let master = group.settled().await?;
    let writer = group.writes_by_sentinel(200).await?;
    bed.without_kubelet(&master.node, async || {
        group.has_another_master(&master.name).await?;
        is_served(&group).await?;
        group
            .says(&["the kubelet on its node has stopped reporting"], SETTLE)
            .await
    })
    .await?;
    group.settled().await?;
    nothing_lost("a client of the Dukes", &writer.stop().await?)?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn the_only_duke_is_succeeded_although_no_kubelet_stops_it() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "ghost", &json!({ "duke": { "replicas": 1 } })).await?;
    let duke = group.dukes().await?.pop().context("there is a Duke")?;
    bed.without_kubelet(&duke.node, async || {
        // As Kubernetes does after five minutes.
        bed.cordoned(&[&duke.node], async || {
            group.scene.delete_pod(&duke.name, false).await?;
            patiently("another Duke is ready", 2 * SETTLE, async || {
                let is_successor = |other: &PodView| other.ready && other.uid != duke.uid;
                ensure!(
                    group.dukes().await?.iter().any(is_successor),
                    "{}",
                    group.said().await?
                );
                Ok(())
            })
            .await
        })
        .await?;
        // The former one hears nothing of this.
        let master = group.scene.view("demo").await?.master;
        group.order_move().await?;
        group.has_another_master(&master).await?;
        bed.window().await?;
        is_served(&group).await?;
        let said = group.said().await?;
        ensure!(!group.scene.view("demo").await?.master.is_empty(), "{said}");
        Ok(())
    })
    .await?;
    group.settled().await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn an_operator_that_reaches_the_api_server_but_no_pod_lets_its_standby_lead() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "blind", &json!({})).await?;
    let master = group.settled().await?;
    let leader = bed.leading_operator().await?;
    let ip = leader
        .status
        .as_ref()
        .and_then(|status| status.pod_ip.as_ref());
    let ip = ip.context("it has an address")?;
    let rule = format!("ip daddr {ip} tcp sport {{ 6379, 26379, 26381 }}");
    bed.dropping(&rule, async || {
        bed.kill_server(&group.scene, &master.name).await?;
        patiently("another operator leads", 2 * SETTLE, async || {
            ensure!(bed.leading_operator().await?.metadata.uid != leader.metadata.uid);
            Ok(())
        })
        .await?;
        group.has_another_master(&master.name).await?;
        is_served(&group).await
    })
    .await?;
    group.end().await
}

/// Waits until the Service leads to a master that takes writes.
async fn is_served(group: &Group<'_>) -> Result<()> {
    patiently("a client of the Service writes", SETTLE, async || {
        group.writes_by_service(100).await?.stop().await.map(drop)
    })
    .await
}
