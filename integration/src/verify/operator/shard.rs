//! What the stand-in operator does differently for a group that is the only shard of a cluster.

use std::{collections::HashMap, net::SocketAddr};

use anyhow::{Context, Result, ensure};
use pipeline_model::{api::Slots, redis_client::duke::Seed};
use redis::{Value, from_redis_value};

use super::{Addresses, Operator};

impl Operator {
    /// Promotes a server, in either mode. Can be repeated.
    pub(super) async fn promote(&self, server: SocketAddr) -> Result<()> {
        let info: String = self.ask(server, &["INFO"]).await?;
        if !info.contains("cluster_enabled:1") {
            return self.ask(server, &["REPLICAOF", "NO", "ONE"]).await;
        }
        ensure!(info.contains("\nloading:0"), "{server} is loading");
        let nodes: String = self.ask(server, &["CLUSTER", "NODES"]).await?;
        let myself = nodes.lines().find(|line| line.contains("myself"));
        let master = myself.and_then(|line| line.split(' ').nth(3));
        let master = master.context("the server lists itself")?;
        if master != "-" {
            let takeover = ["CLUSTER", "FAILOVER", "TAKEOVER"];
            self.ask::<()>(server, &takeover).await?;
            // The agent may have forgotten a placeholder first.
            let forget = ["CLUSTER", "FORGET", master];
            self.ask::<()>(server, &forget).await.ok();
        }
        Ok(())
    }

    /// Gives a Duke in Cluster mode all slots.
    pub(super) async fn tell_slots(&self, duke: SocketAddr) -> Result<()> {
        if self.status(duke, "slots-version").await?.is_some() {
            let slots = Slots::all().to_string();
            return self.ask(duke, &["DUKE", "SLOTS", "1", &slots]).await;
        }
        Ok(())
    }

    /// Bootstraps from the server that most Dukes would promote, but cannot because it is not a cluster member.
    pub(in crate::verify) async fn bootstrap_if_awaited(&self, group: &Addresses) -> Result<()> {
        let mut awaited: Vec<SocketAddr> = Vec::new();
        for duke in &group.dukes {
            let server = self.status(*duke, "awaits-bootstrap").await?;
            awaited.extend(server.and_then(|it| it.parse::<SocketAddr>().ok()));
        }
        let votes = |server: &SocketAddr| awaited.iter().filter(|it| *it == server).count();
        let Some(master) = awaited.iter().find(|it| votes(it) > group.dukes.len() / 2) else {
            return Ok(());
        };
        let reports = self.reports(group).await?;
        let newest = reports.iter().map(|it| (it.generation, it.current_epoch));
        let (generation, epoch) = newest.max().context("there are Dukes")?;
        let seed = Seed {
            generation: generation + 1,
            master: *master,
            epoch: epoch + 1,
        };
        self.begin(group, seed).await
    }

    /// A field of `DUKE STATUS`.
    async fn status(&self, duke: SocketAddr, field: &str) -> Result<Option<String>> {
        let mut status: HashMap<String, Value> = self.ask(duke, &["DUKE", "STATUS"]).await?;
        Ok(status.remove(field).map(from_redis_value).transpose()?)
    }
}
