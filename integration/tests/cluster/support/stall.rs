//! Stalls replication with a packet filter in the replicas' pods.
//!
//! Stopping their processes would not do: their kernel would still receive the writes.

use anyhow::Result;
use futures::future::try_join_all;
use integration::{
    fault::Container,
    process,
    scene::{PodView, Scene},
};
use tokio::process::Command;

use crate::bed::Bed;

const TABLE: &str = "ip testbed_stall";

/// Replicas that receive nothing from their master.
pub(crate) struct Stall(Vec<Container>);

impl Stall {
    /// Applies to all of `pods` but the master.
    pub(crate) async fn begin(
        bed: &Bed,
        scene: &Scene,
        master: &PodView,
        pods: &[PodView],
    ) -> Result<Self> {
        let replicas = pods.iter().filter(|pod| pod.name != master.name);
        let replicas = replicas.map(|pod| bed.container(scene, &pod.name));
        let stall = Self(try_join_all(replicas).await?);
        let rule = format!("ip saddr {} tcp sport {{ 6379, 6380 }} drop", master.ip);
        let chain = format!("chain input {{\ntype filter hook input priority 0;\n{rule}\n}}");
        stall
            .run(&format!("table {TABLE} {{\n{chain}\n}}\n"))
            .await?;
        Ok(stall)
    }

    pub(crate) async fn end(self) -> Result<()> {
        self.run(&format!("delete table {TABLE}\n")).await
    }

    /// Runs an nftables script in each replica's network namespace.
    async fn run(&self, script: &str) -> Result<()> {
        let run = async |container: &Container| {
            let mut nft = Command::new("nsenter");
            nft.args(["--target", &container.first.pid.to_string()]);
            process::feed(nft.args(["--net", "nft", "-f", "-"]), script).await
        };
        try_join_all(self.0.iter().map(run)).await.map(drop)
    }
}
