//! The CPU time and memory of each process of an idle Pipeline, beside Redis with Redis Sentinel.

use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::json;
use tokio::time::sleep;

use super::{
    group::{Group, NAME},
    markdown::{Table, median, ratio},
};
use crate::{
    bench::{
        self, PATIENCE,
        footprint::{kib, processor_time},
    },
    cluster::Cluster,
    scene::Scene,
};

const WINDOW_SECONDS: u64 = 4;

pub(super) async fn measure(cluster: &Cluster, samples: usize) -> Result<Table> {
    let stock = bench::Group::stock(Scene::open(cluster, "idle-sentinel").await?).await?;
    let scene = Group::with_defaults(cluster, "idle", json!({}))
        .await?
        .scene;
    let (theirs, master) = (
        stock.settled(PATIENCE).await?,
        scene.view(NAME).await?.master,
    );
    let mut pods = scene.pods(NAME, "pipeline").await?.into_iter();
    let replica = pods
        .find(|it| it.name != master)
        .context("there is no replica")?
        .name;
    let duke = scene
        .pods(NAME, "duke")
        .await?
        .pop()
        .context("there is no Duke")?
        .name;
    let ours = async |pod: &str| cluster.container(&scene.namespace, pod).await;
    let processes = [
        ("Duke", ours(&duke).await?.first),
        (
            "Redis Sentinel",
            cluster.server(&stock.scene.namespace, "sentinel-0").await?,
        ),
        ("Master's agent", ours(&master).await?.first),
        ("Replica's agent", ours(&replica).await?.first),
        ("Master under Duke", ours(&master).await?.server().await?),
        (
            "Master under Sentinel",
            cluster.server(&stock.scene.namespace, &theirs).await?,
        ),
    ];
    let times = || {
        processes
            .iter()
            .map(|(_, it)| processor_time(*it))
            .collect::<Result<Vec<_>>>()
    };
    let mut micros = processes.map(|_| Vec::new());
    for _ in 0..samples {
        let before = times()?;
        sleep(Duration::from_secs(WINDOW_SECONDS)).await;
        for ((after, before), micros) in times()?.into_iter().zip(before).zip(&mut micros) {
            micros.push(after.saturating_sub(before).as_micros().try_into()?);
        }
    }
    let mut table = Table::new(&["Process", "Millicores", "Private MiB"]);
    for ((name, process), micros) in processes.into_iter().zip(micros) {
        table.add(
            name,
            [
                ratio(median(&micros), WINDOW_SECONDS * 1000),
                ratio(kib(process, "RssAnon:")?, 1024),
            ],
        );
    }
    scene.close().await?;
    stock.scene.close().await?;
    Ok(table)
}
