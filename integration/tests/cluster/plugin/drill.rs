//! `kubectl pipeline drill` on a group with every protection.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, figure},
};

/// Requires a password, client certificates and a label that the plugin's pods do not have.
pub(super) fn secured() -> Value {
    let clients = json!([{ "podSelector": { "matchLabels": { "app": "shop" } } }]);
    json!({
        "auth": { "discovery": "Password" },
        "tls": { "clientAuth": "Require" },
        "networking": { "networkPolicy": { "enabled": true, "clients": clients } },
        "pipeline": { "replicas": 2 },
        "duke": { "replicas": 1 },
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_measures_a_failover_and_leaves_nothing_behind() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::begin(&bed, "plugin-drill", &secured()).await?;
    bed.enforcing(&group.scene, async || Box::pin(drill_twice(&group)).await)
        .await?;
    group.end().await
}

async fn drill_twice(group: &Group<'_>) -> Result<()> {
    let first = group.scene.ready("demo", 2 * SETTLE).await?.master;
    let refusal = group.plugin(&["drill", "demo"]).await.err();
    let refusal = format!("{:#}", refusal.context("the drill did not ask")?);
    ensure!(refusal.contains("--yes"), "{refusal}");

    let text = group.plugin(&["drill", "demo", "--yes"]).await?;
    integration::progress::say(&text);
    let second = group.scene.ready("demo", 2 * SETTLE).await?.master;
    ensure!(
        second != first && text.contains(&format!("New master:   {second}")),
        "{text}"
    );

    let words = ["drill", "demo", "--switchover", "--yes", "-o", "json"];
    let report: Value = serde_json::from_str(&group.plugin(&words).await?)?;
    ensure!(
        report["newMaster"] == first && report["lost"] == 0,
        "{report}"
    );
    ensure!(report["acknowledged"].as_u64() > Some(100), "{report}");
    figure("write gap of a switchover, ms", &report["gapMillis"]);

    let keys = group.plugin(&["cli", "demo", "--", "DBSIZE"]).await?;
    ensure!(keys.trim() == "0", "{keys} keys remain");
    let selector = "--selector=kubernetes.lol/task=drill";
    let words = [
        "-n",
        &group.scene.namespace,
        "wait",
        "pods",
        selector,
        "--for=delete",
    ];
    group.bed.kubectl(&words).await.map(drop)
}
