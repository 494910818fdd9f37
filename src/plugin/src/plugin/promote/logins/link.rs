//! Runs `pipeline-mover logins` in a link's pod, which can reach the source and has its credentials.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use pipeline_mover_api::link::{LoginReport, Passwords};
use tokio::{io::AsyncWriteExt as _, time::timeout};

use crate::{
    api::{
        mover::{COMPONENT, Task},
        names::Names,
    },
    plugin::cluster::Cluster,
    render::follow::logins_command,
};

const EXEC_TIMEOUT: Duration = Duration::from_secs(15);

/// The passwords go to standard input, so that no process list or audit log shows them.
pub(super) async fn ask(
    cluster: &Cluster,
    group: &str,
    passwords: &Passwords,
) -> anyhow::Result<LoginReport> {
    let link = format!("deployment/{}", Task::Link.name(&Names::new(group)));
    let words = ["exec", "--stdin", &link, "--container", COMPONENT, "--"].map(str::to_owned);
    let input = serde_json::to_vec(passwords)?;
    let mut kubectl = cluster
        .kubectl
        .spawn(&[words.to_vec(), logins_command()].concat())?;
    let output = async {
        if let Some(mut stdin) = kubectl.stdin.take() {
            // If kubectl has already ended, its output has the cause.
            stdin.write_all(&input).await.ok();
        }
        kubectl.wait_with_output().await
    };
    let output = timeout(EXEC_TIMEOUT, Box::pin(output))
        .await
        .with_context(|| format!("kubectl exec into {link} timed out"))?
        .context("waiting for kubectl")?;
    serde_json::from_slice(&output.stdout).map_err(|_| {
        let complaint = String::from_utf8_lossy(&output.stderr);
        let complaint = complaint.lines().next().unwrap_or_default();
        anyhow!("kubectl exec into {link} failed: {complaint}")
    })
}
