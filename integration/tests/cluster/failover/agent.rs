//! The agent as the first process of a container, in an image that has nothing but the server.

use std::path::Path;

use anyhow::{Result, ensure};
use integration::{image::WITHOUT_SHELL, scene::patiently};
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, nothing_lost},
};

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_restarts_and_hands_over_a_server_whose_image_has_no_shell() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({ "pipeline": { "image": WITHOUT_SHELL } });
    let group = Group::whole(&bed, "no-shell", &spec).await?;
    group.fill(SOME).await?;
    let first = group.settled().await?;
    let container = bed.container(&group.scene, &first.name).await?;
    let root = Path::new("/proc").join(format!("{}/root", container.first.pid));
    ensure!(root.join("data").exists() && !root.join("bin/sh").exists());

    container.server().await?.end().await?;
    group.has_another_master(&first.name).await?;
    let second = group.has_kept(SOME).await?;
    let same = bed.container(&group.scene, &first.name).await?;
    ensure!(same == container, "the container has ended with its server");

    let writer = group.writes_by_sentinel(200).await?;
    group.scene.delete_pod(&second.name, false).await?;
    patiently("its pod is a new one", SETTLE, async || {
        ensure!(group.scene.pod(&second.name).await?.uid != second.uid);
        Ok(())
    })
    .await?;
    group.has_kept(SOME).await?;
    nothing_lost("Sentinel", &writer.stop().await?)?;
    let namespace = &group.scene.namespace;
    let events = bed.kubectl(&["get", "events", "-n", namespace]).await?;
    ensure!(!events.contains("FailedPreStopHook"), "{events}");
    group.end().await
}
