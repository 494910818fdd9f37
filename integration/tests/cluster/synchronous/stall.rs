//! Crashes a master while its replicas receive nothing, which loses every write that was acknowledged without them.
//!
//! Stopping the replicas' processes would not do: their kernel would still receive the writes.

use std::time::Duration;

use anyhow::Result;
use futures::future::try_join_all;
use integration::{fault::Container, process, scene::PodView};
use rustix::process::Signal;
use tokio::{process::Command, time::sleep};

use crate::support::Group;

/// Long enough for each client to try several writes. After seconds, the Dukes would not promote these replicas.
const STALL: Duration = Duration::from_millis(400);
const TABLE: &str = "ip testbed_stall";

/// What is killed.
#[derive(Clone, Copy, Debug)]
pub(super) enum Victim {
    Server,
    Container,
}

/// Returns when another pod is master.
pub(super) async fn crash(group: &Group<'_>, master: &PodView, victim: Victim) -> Result<()> {
    let Group { bed, scene, .. } = group;
    let container = bed.container(scene, &master.name).await?;
    let server = container.server().await?;
    let mut replicas = Vec::new();
    for pod in group.data().await? {
        if pod.name != master.name {
            replicas.push(bed.container(scene, &pod.name).await?);
        }
    }
    let rule = format!("ip saddr {} tcp sport {{ 6379, 6380 }} drop", master.ip);
    let chain = format!("chain input {{\ntype filter hook input priority 0;\n{rule}\n}}");
    filter(&replicas, &format!("table {TABLE} {{\n{chain}\n}}\n")).await?;
    sleep(STALL).await;
    match victim {
        Victim::Server => server.signal(Signal::KILL)?,
        Victim::Container => container.kill()?,
    }
    // The dead master's kernel retransmits what the replicas missed, so the filter stays until the failover is over.
    group.has_another_master(&master.name).await?;
    filter(&replicas, &format!("delete table {TABLE}\n")).await
}

/// Runs an nftables script in the network namespaces of pods.
async fn filter(containers: &[Container], script: &str) -> Result<()> {
    let run = async |container: &Container| {
        let mut nft = Command::new("nsenter");
        nft.args(["--target", &container.first.pid.to_string()]);
        process::feed(nft.args(["--net", "nft", "-f", "-"]), script).await
    };
    try_join_all(containers.iter().map(run)).await.map(drop)
}
