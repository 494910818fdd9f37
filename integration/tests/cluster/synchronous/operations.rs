//! Turning the class on and off, and routine changes to a synchronous group, each under writers.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use integration::{
    client::run::Writer,
    scene::{PodView, patiently},
};
use rustix::process::Signal;
use serde_json::json;
use tokio::time::timeout;

use super::{
    announces, cli, in_force, incarnations,
    stall::{self, Victim},
    turned_off,
};
use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group, TOLD,
        diagnosis::{diagnosed, step},
        figure,
        group::GATE_PORT,
        nothing_lost,
    },
};

/// A writer by Service and one by Sentinel.
async fn start_writers(group: &Group<'_>) -> Result<[Writer; 2]> {
    Ok([
        group.writes_by_service(50).await?,
        group.writes_by_sentinel(50).await?,
    ])
}

async fn stop_writers(writers: [Writer; 2]) -> Result<()> {
    for (route, writer) in ["Service", "Sentinel"].into_iter().zip(writers) {
        let report = writer.stop().await?;
        figure(&format!("{route}: acknowledged"), report.acknowledged);
        figure(&format!("{route}: longest gap, ms"), report.gap_ms);
        nothing_lost(route, &report)?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_group_becomes_synchronous_and_loses_no_write_in_a_crash() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "synchronous", &json!({})).await?;
    diagnosed(&bed, &group.scene, async {
        step("create", group.settled()).await?;
        let pods = incarnations(&group).await?;
        let writers = step("start the writers", start_writers(&group)).await?;
        let master = step("turn on", async {
            group
                .change(&json!({ "durability": "Synchronous" }))
                .await?;
            let master = in_force(&group).await?;
            announces(&group, GATE_PORT).await?;
            Ok(master)
        })
        .await?;
        let master = step("kill the master", async {
            stall::crash(&group, &master, Victim::Server).await?;
            in_force(&group).await
        })
        .await?;
        step("bypass the gate", bypass(&group, &master)).await?;
        step("turn off", async {
            group.change(&json!({ "durability": "Acked" })).await?;
            turned_off(&group).await?;
            stop_writers(writers).await
        })
        .await?;
        ensure!(incarnations(&group).await? == pods, "a pod was restarted");
        Ok(())
    })
    .await?;
    group.end().await
}

/// A client on the server's own port is disconnected each time it connects, and the status reports it.
async fn bypass(group: &Group<'_>, master: &PodView) -> Result<()> {
    let address = format!("{}:6379", master.ip);
    patiently("the bypass is reported", TOLD, async || {
        let reply = cli(group, &address, &["BLPOP", "empty", "20"]).await;
        let reply = reply.unwrap_or_else(|error| format!("{error:#}"));
        let is_closed = reply.contains("closed the connection") || reply.contains("reset by peer");
        ensure!(is_closed, "the client stayed connected: {reply}");
        let status = group.said().await?;
        ensure!(status.contains("Synchronous=False Bypassed"), "{status}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_synchronous_group_is_scaled_updated_paused_and_hibernated() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = |replicas: u8, grace: u8| {
        json!({ "durability": "Synchronous", "pipeline": {
            "replicas": replicas,
            "storage": { "size": "64Mi", "keepAfterDeletion": false },
            "terminationGracePeriodSeconds": grace,
        } })
    };
    let group = Group::begin(&bed, "synchronous-operations", &spec(3, 30)).await?;
    diagnosed(&bed, &group.scene, async {
        step("create", in_force(&group)).await?;
        let refusal = format!("{:?}", group.change(&spec(2, 30)).await);
        ensure!(refusal.contains("Synchronous"), "two data pods: {refusal}");
        let writers = step("start the writers", start_writers(&group)).await?;
        step("freeze both replicas", freeze_replicas(&group)).await?;
        for (what, spec) in [
            ("scale to 5", spec(5, 30)),
            ("scale to 3", spec(3, 30)),
            ("rolling update", spec(3, 40)),
        ] {
            step(what, async {
                group.change(&spec).await?;
                in_force(&group).await
            })
            .await?;
        }
        step("pause and apply again", async {
            let pods = incarnations(&group).await?;
            group.plugin(&["pause", "demo"]).await?;
            group.plugin(&["switchover", "demo"]).await?;
            group.says(&["Synchronous=True"], SETTLE).await?;
            group.has_master(SETTLE).await?;
            group.plugin(&["resume", "demo"]).await?;
            group.change(&spec(3, 40)).await?;
            in_force(&group).await?;
            ensure!(incarnations(&group).await? == pods, "a pod was restarted");
            Ok(())
        })
        .await?;
        step("hibernate and wake", async {
            group.plugin(&["hibernate", "demo"]).await?;
            group.says(&["Ready=False Hibernated"], SETTLE).await?;
            group.plugin(&["wake", "demo"]).await?;
            in_force(&group).await?;
            announces(&group, GATE_PORT).await
        })
        .await?;
        step("turn off", async {
            group.patch(&json!({ "durability": null })).await?;
            turned_off(&group).await?;
            stop_writers(writers).await
        })
        .await
    })
    .await?;
    group.end().await
}

/// Without replicas the master stops answering and stays master, and the status gives the reason.
async fn freeze_replicas(group: &Group<'_>) -> Result<()> {
    let master = in_force(group).await?;
    let mut replicas = Vec::new();
    for pod in group.data().await? {
        if pod.name != master.name {
            replicas.push(group.bed.server(&group.scene, &pod.name).await?);
        }
    }
    let signal = |signal| replicas.iter().try_for_each(|it| it.signal(signal));
    signal(Signal::STOP)?;
    group
        .says(&["Synchronous=False WaitingForReplicas"], TOLD)
        .await?;
    let service = group.host("pipeline", 6379);
    let write = cli(group, &service, &["SET", "unconfirmed", "1"]);
    if let Ok(reply) = timeout(Duration::from_secs(1), write).await {
        bail!("a write was not held: {reply:?}");
    }
    signal(Signal::CONT)?;
    ensure!(in_force(group).await? == master, "the master has changed");
    group.has_master(SETTLE).await
}
