//! Sets and lifts the fence on the source of a sharded standby, through the link of one shard.
//!
//! That pod has the source's credentials and can reach its servers, which the plugin usually cannot.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use pipeline_mover_api::cluster::FenceReport;
use tokio::time::timeout;

use crate::{
    api::{
        mover::{COMPONENT, Task},
        names::Names,
        shard,
    },
    plugin::cluster::Cluster,
    render::follow::fence_command,
};

const EXEC_TIMEOUT: Duration = Duration::from_mins(1);

/// Sets the fence on all servers or on none, or lifts it.
///
/// # Errors
/// When the mover returned no report. It may have run nevertheless.
pub(super) async fn run(
    cluster: &Cluster,
    parent: &str,
    lifts: bool,
) -> anyhow::Result<FenceReport> {
    exec(cluster, &shard::name(parent, 0), fence_command(lifts)).await
}

/// Sets or lifts the fence on every server that responds, through a shard that follows the master at `source`.
pub(super) async fn run_partial(
    cluster: &Cluster,
    shard: &str,
    source: &str,
    lifts: bool,
) -> anyhow::Result<FenceReport> {
    let mut command = fence_command(lifts);
    command.push(format!("--partial={source}"));
    exec(cluster, shard, command).await
}

async fn exec(cluster: &Cluster, shard: &str, command: Vec<String>) -> anyhow::Result<FenceReport> {
    let link = Task::Link.name(&Names::new(shard));
    let link = format!("deployment/{link}");
    let words = ["exec", &link, "--container", COMPONENT, "--"].map(str::to_owned);
    let words = [words.to_vec(), command].concat();
    let output = timeout(
        EXEC_TIMEOUT,
        cluster.kubectl.spawn(&words)?.wait_with_output(),
    );
    let output = output
        .await
        .with_context(|| format!("kubectl exec into {link} timed out"))?
        .context("waiting for kubectl")?;
    serde_json::from_slice(&output.stdout).map_err(|_| {
        let complaint = String::from_utf8_lossy(&output.stderr);
        anyhow!("kubectl exec into {link} failed: {}", complaint.trim())
    })
}
