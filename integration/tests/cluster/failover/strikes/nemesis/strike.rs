//! Carries a fault out on the cluster, and undoes it.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use integration::{
    process::Identity,
    scene::{PodView, patiently},
};
use rustix::process::Signal;
use serde_json::json;
use tokio::time::sleep;

use super::schedule::{Fault, Member};
use crate::{
    bed::SETTLE,
    support::{Group, blow::Blow},
};

/// A group at the beginning of a round.
#[derive(Debug)]
pub(super) struct Target<'a> {
    group: &'a Group<'a>,
    master: PodView,
    replicas: Vec<PodView>,
}

impl<'a> Target<'a> {
    /// Waits until the group is at rest.
    pub(super) async fn of(group: &'a Group<'a>) -> Result<Self> {
        let master = group.settled().await?;
        let mut replicas = group.data().await?;
        replicas.retain(|pod| pod.name != master.name);
        Ok(Self {
            group,
            master,
            replicas,
        })
    }

    /// The master's pod.
    pub(super) fn master(&self) -> &PodView {
        &self.master
    }

    /// Strikes, and returns when the fault is over.
    ///
    /// # Errors
    /// When it misses: other faults may have taken away what it is aimed at.
    pub(super) async fn strike(&self, fault: Fault, lasts: Duration) -> Result<()> {
        let Group { bed, scene, .. } = self.group;
        let cluster = bed.cluster();
        let heal = async |who| {
            sleep(lasts).await;
            cluster.heal(&self.pod(who)?.node).await
        };
        match fault {
            Fault::Data(who, blow) => blow.strike(self.group, &self.pod(who)?.name).await,
            Fault::AllData(blow) => self.strike_all(self.group.data().await?.iter(), blow).await,
            Fault::Remake => self.remake().await,
            Fault::Dukes(count, blow) => {
                self.strike_all(self.group.dukes().await?.iter().take(count), blow)
                    .await
            }
            Fault::FreezeServer(who) => {
                freeze(bed.server(scene, &self.pod(who)?.name).await?, lasts).await
            }
            Fault::FreezeAgent(who) => {
                let container = bed.container(scene, &self.pod(who)?.name).await?;
                freeze(container.first, lasts).await
            }
            Fault::Cut(who, way) => {
                let node = &self.pod(who)?.node;
                match way {
                    Some(direction) => cluster.cut_direction(node, direction).await?,
                    None => cluster.cut(node).await?,
                }
                heal(who).await
            }
            Fault::Lose(who, percent) => {
                cluster.drop_packets(&self.pod(who)?.node, percent).await?;
                heal(who).await
            }
            Fault::Lag(who, millis) => {
                cluster.delay_packets(&self.pod(who)?.node, millis).await?;
                heal(who).await
            }
            Fault::Roll(part, millis) => self.group.roll(part, millis).await,
            Fault::Resize(part, pods) => {
                self.group
                    .patch(&json!({ (part): { "replicas": pods } }))
                    .await
            }
            Fault::KillOperators => bed.kill_operators().await,
        }
    }

    /// Sees that no cable is left with a fault, whatever missed or was cut short, and waits for nodes and pods.
    pub(super) async fn recover(&self) -> Result<()> {
        let cluster = self.group.bed.cluster();
        for pod in self.replicas.iter().chain([&self.master]) {
            cluster.heal(&pod.node).await?;
        }
        cluster.ready().await?;
        // The status may not tell yet of those that were struck last.
        patiently(
            "all data pods are ready, and stay",
            2 * SETTLE,
            async || {
                let pods = self.group.data().await?;
                let is_ready = !pods.is_empty() && pods.iter().all(|pod| pod.ready);
                ensure!(is_ready, "{}", self.group.said().await?);
                Ok(())
            },
        )
        .await
    }

    async fn strike_all(&self, pods: impl Iterator<Item = &PodView>, blow: Blow) -> Result<()> {
        let blows = pods.map(|pod| blow.strike(self.group, &pod.name));
        try_join_all(blows).await.map(drop)
    }

    async fn remake(&self) -> Result<()> {
        let pipeline = self.group.scene.pipelines().get("demo").await?;
        self.group.delete().await?;
        self.group.change(&pipeline.data["spec"]).await
    }

    fn pod(&self, who: Member) -> Result<&PodView> {
        match who {
            Member::Master => Ok(&self.master),
            Member::Replica(at) => self.replicas.get(at).context("there is no such replica"),
        }
    }
}

async fn freeze(process: Identity, lasts: Duration) -> Result<()> {
    process.signal(Signal::STOP)?;
    sleep(lasts).await;
    process.signal(Signal::CONT)
}
