//! Each client library's gaps after a lost node: with and without the reconnector, and with Redis Sentinel.

mod tables;

use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::time::Instant;

use self::tables::Results;
use super::{
    failover::deployment::{Deployment, RECOVERY, System},
    page::Section,
};
use crate::{
    cluster::{Cluster, reconnector},
    progress,
    scene::{PodView, Scene},
    verify::clients::lost_node::{Clients, Libraries, Outage, Route, Settings},
};

/// The default `downAfterMilliseconds`, and the faster setting.
const DEFAULT_MS: u64 = 1000;
const FASTER_MS: u64 = 300;
/// How long a node stays down for clients that do not return.
const PATIENCE: Duration = Duration::from_secs(20);
const DRY_RUN_PATIENCE: Duration = Duration::from_secs(4);

pub(super) async fn measure(
    cluster: &Cluster,
    samples: usize,
    is_dry_run: bool,
) -> Result<Section> {
    let libraries = Libraries::all().await?;
    let patience = if is_dry_run {
        DRY_RUN_PATIENCE
    } else {
        PATIENCE
    };
    let (defaults, guide) = (Settings::Default, Settings::Guide);

    let (mut ours, ()) = tokio::try_join!(
        Box::pin(Side::create(
            cluster,
            System::Pipeline,
            &libraries,
            patience
        )),
        Box::pin(reconnector::install(cluster))
    )?;
    let service = ours.deployment.master_address();
    let service = Route::Address(&service);
    let with = ours
        .series("reconnector", service, defaults, samples)
        .await?;
    ours.deployment.set_down_after(FASTER_MS).await?;
    let faster = ours.series("faster", service, defaults, samples).await?;
    ours.deployment.set_down_after(DEFAULT_MS).await?;
    reconnector::remove(cluster).await?;
    let guide_service = ours.series("guide", service, guide, samples).await?;
    let without = ours.series("no reconnector", service, defaults, 1).await?;
    ours.deployment.scene().close().await?;
    Scene::all_gone(cluster).await?;

    let mut peer = Box::pin(Side::create(
        cluster,
        System::Sentinel,
        &libraries,
        patience,
    ))
    .await?;
    let (service, sentinels) = (peer.deployment.master_address(), peer.deployment.routes());
    let (service, sentinels) = (Route::Address(&service), Route::Sentinel(&sentinels[0].0));
    let results = Results {
        patience,
        with,
        faster,
        without,
        guide_service,
        guide_sentinel: peer
            .series("Sentinel, guide", sentinels, guide, samples)
            .await?,
        peer_sentinel: peer
            .series("Sentinel client", sentinels, defaults, 1)
            .await?,
        peer_address: peer
            .series("Sentinel, one address", service, defaults, 1)
            .await?,
    };
    peer.deployment.scene().close().await?;
    Ok(Section::of(&results.tables()))
}

/// A Pipeline or the Sentinel deployment, which loses its master's node repeatedly.
struct Side<'a> {
    deployment: Deployment<'a>,
    libraries: &'a Libraries,
    patience: Duration,
    master: PodView,
    /// The node of the last loss. Its watches may still lag, so it gets no clients.
    healed: String,
}

impl<'a> Side<'a> {
    async fn create(
        cluster: &'a Cluster,
        system: System,
        libraries: &'a Libraries,
        patience: Duration,
    ) -> Result<Self> {
        let namespace = format!("lost-node-{system:?}").to_lowercase();
        let scene = Scene::open(cluster, &namespace).await?;
        let deployment = Deployment::create(cluster, scene, system, 0).await?;
        let master = deployment.settle(RECOVERY).await?;
        deployment.route_to(&master.name).await?;
        Ok(Self {
            deployment,
            libraries,
            patience,
            master,
            healed: String::new(),
        })
    }

    async fn series(
        &mut self,
        name: &str,
        route: Route<'_>,
        settings: Settings,
        count: usize,
    ) -> Result<Vec<Outage>> {
        let mut outages = Vec::new();
        for _ in 0..count {
            let started = Instant::now();
            let sample = async {
                let mut clients = self.prepare(route, settings).await?;
                if matches!((route, settings), (Route::Sentinel(_), Settings::Guide)) {
                    // The other libraries only provide the same load as on the Pipeline's side.
                    clients.observe_only("redis-py");
                }
                self.lose_master(&clients).await
            };
            let outage = Box::pin(sample).await.context(name.to_owned())?;
            progress::say(&format!("{name}: {outage}; took {:.1?}", started.elapsed()));
            outages.push(outage);
        }
        Ok(outages)
    }

    /// Starts new clients while the group recovers from the last loss.
    async fn prepare(&mut self, route: Route<'_>, settings: Settings) -> Result<Clients> {
        let (cluster, scene) = (self.deployment.cluster(), self.deployment.scene());
        let mut nodes = (1..=cluster.nodes()).map(|number| format!("node-{number}"));
        let node = nodes.find(|it| *it != self.master.node && *it != self.healed);
        let node = node.context("the cluster needs three nodes")?;
        let (master, clients) = tokio::try_join!(
            self.deployment.settle(RECOVERY),
            self.libraries.start(cluster, scene, &node, route, settings)
        )?;
        if master.name == self.master.name {
            self.master = master;
            return Ok(clients);
        }
        progress::say(&format!("the master has changed again, to {}", master.name));
        drop(clients);
        self.deployment.route_to(&master.name).await?;
        self.master = master;
        Box::pin(self.prepare(route, settings)).await
    }

    async fn lose_master(&mut self, clients: &Clients) -> Result<Outage> {
        let (cluster, servers) = (self.deployment.cluster(), self.deployment.servers().await?);
        let loss = clients.lose(cluster, &self.master, &servers).await?;
        self.deployment.route_to(&loss.successor.name).await?;
        // Clients that stay down are a result.
        clients.recover(&loss, self.patience).await.ok();
        let outage = clients.outage(&loss);
        cluster.heal(&self.master.node).await?;
        self.healed.clone_from(&self.master.node);
        self.master = loss.successor;
        Ok(outage)
    }
}
