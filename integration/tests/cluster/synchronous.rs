//! `durability: Synchronous`: clients that never call `WAIT` lose no acknowledged write.

use anyhow::{Result, ensure};
use integration::scene::{PodView, patiently};

use crate::{
    bed::SETTLE,
    support::{Group, group::CLIENTS},
};

mod crashes;
mod features;
mod operations;
mod stall;

/// The reason of the condition `Synchronous`, if the status has one.
async fn reason(group: &Group<'_>) -> Result<Option<String>> {
    let mut view = group.scene.view("demo").await?;
    Ok(view.conditions.remove("Synchronous").map(|it| it.1))
}

/// Waits until the group is Ready and keeps its promise. Returns the master.
async fn in_force(group: &Group<'_>) -> Result<PodView> {
    let master = group.settled().await?;
    group.says(&["Synchronous=True InForce"], SETTLE).await?;
    Ok(master)
}

/// Waits until the condition is gone and the Dukes announce the server's port again.
async fn turned_off(group: &Group<'_>) -> Result<()> {
    patiently("the condition is removed", SETTLE, async || {
        ensure!(reason(group).await?.is_none(), "{}", group.said().await?);
        Ok(())
    })
    .await?;
    group.settled().await?;
    announces(group, 6379).await
}

/// Runs `redis-cli` on the clients' node, against `host:port`.
async fn cli(group: &Group<'_>, address: &str, words: &[&str]) -> Result<String> {
    let uri = format!("redis://{address}");
    let words = [&["redis-cli", "-e", "-u", &uri], words].concat();
    group.bed.cluster().run_in_node(CLIENTS, &words).await
}

/// Waits until a Sentinel client is directed to this port of the master.
async fn announces(group: &Group<'_>, port: u16) -> Result<()> {
    let dukes = group.host("duke", 26379);
    patiently(&format!("the Dukes announce {port}"), SETTLE, async || {
        let query = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"];
        let address = cli(group, &dukes, &query).await?;
        ensure!(address.ends_with(&format!("\n{port}\n")), "{address}");
        Ok(())
    })
    .await
}

/// Changes when a data pod is replaced or one of its containers restarts.
async fn incarnations(group: &Group<'_>) -> Result<Vec<(String, i32)>> {
    let pods = group.data().await?.into_iter();
    Ok(pods.map(|pod| (pod.uid, pod.restarts)).collect())
}
