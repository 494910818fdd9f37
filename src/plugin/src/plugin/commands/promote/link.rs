//! Fences a standby's source against writes, lifts that fence, and checks the source's logins.
//!
//! Each runs through `kubectl exec` in the pod of the link, the program that copies the source's data into the standby. That pod has
//! the source's credentials and can reach its servers. The plugin usually cannot.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use pipeline_mover_api::{
    cluster::FenceReport,
    link::{LoginReport, Passwords},
};
use serde::de::DeserializeOwned;
use tokio::{io::AsyncWriteExt as _, time::timeout};

use crate::{
    api::{
        mover::{COMPONENT, Task},
        names::Names,
    },
    plugin::cluster::Cluster,
    render::follow::{fence_command, logins_command},
};

const FENCE_TIMEOUT: Duration = Duration::from_mins(1);
const LOGINS_TIMEOUT: Duration = Duration::from_secs(15);

/// Sets the fence on all servers of a standby's source or on none, or lifts it.
///
/// # Errors
/// When the mover returned no report. It may have run nevertheless.
pub(super) async fn fence(
    cluster: &Cluster,
    group: &str,
    lifts: bool,
) -> anyhow::Result<FenceReport> {
    exec(cluster, group, fence_command(lifts), None, FENCE_TIMEOUT).await
}

/// Sets or lifts the fence on every server that responds, through a shard that follows the master at `source`.
pub(super) async fn partial_fence(
    cluster: &Cluster,
    shard: &str,
    source: &str,
    lifts: bool,
) -> anyhow::Result<FenceReport> {
    let mut command = fence_command(lifts);
    command.push(format!("--partial={source}"));
    exec(cluster, shard, command, None, FENCE_TIMEOUT).await
}

/// The passwords go to standard input, so that no process list or audit log shows them.
pub(super) async fn logins(
    cluster: &Cluster,
    group: &str,
    passwords: &Passwords,
) -> anyhow::Result<LoginReport> {
    let input = serde_json::to_vec(passwords)?;
    exec(
        cluster,
        group,
        logins_command(),
        Some(&input),
        LOGINS_TIMEOUT,
    )
    .await
}

async fn exec<T: DeserializeOwned>(
    cluster: &Cluster,
    group: &str,
    command: Vec<String>,
    input: Option<&[u8]>,
    limit: Duration,
) -> anyhow::Result<T> {
    let link = format!("deployment/{}", Task::Link.name(&Names::new(group)));
    let mut words = vec!["exec".to_owned()];
    words.extend(input.map(|_| "--stdin".to_owned()));
    words.extend([&link, "--container", COMPONENT, "--"].map(str::to_owned));
    let mut kubectl = cluster.kubectl.spawn(&[words, command].concat())?;
    let output = async {
        if let Some((mut stdin, input)) = kubectl.stdin.take().zip(input) {
            // If kubectl has already ended, its output has the cause.
            stdin.write_all(input).await.ok();
        }
        kubectl.wait_with_output().await
    };
    let output = timeout(limit, Box::pin(output))
        .await
        .with_context(|| format!("kubectl exec into {link} timed out"))?
        .context("waiting for kubectl")?;
    serde_json::from_slice(&output.stdout).map_err(|_| {
        // The mover's usage text can follow the first paragraph.
        let complaint = String::from_utf8_lossy(&output.stderr);
        let complaint = complaint.trim().split("\n\n").next().unwrap_or_default();
        anyhow!("kubectl exec into {link} failed: {complaint}")
    })
}
