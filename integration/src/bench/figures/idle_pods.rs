//! The CPU time of whole idle pods with default settings, compared with a plain Redis pod.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use tokio::time::sleep;

use super::{
    group::{Group, NAME},
    markdown::{Table, ratio},
};
use crate::{
    bench::{PATIENCE, footprint::pod_processor_time, stock},
    cluster::Cluster,
    scene::{Scene, patiently},
};

/// The plain StatefulSet's pod has the same name as a Pipeline's first.
const WORKLOAD: &str = "pipeline-demo";
const POD: &str = "pipeline-demo-0";
/// The time for the work that follows a start to end.
const SETTLING: Duration = Duration::from_secs(15);
const WINDOW: Duration = Duration::from_secs(30);

async fn plain_pod(cluster: &Cluster) -> Result<Scene> {
    let scene = Scene::open(cluster, "idle-plain").await?;
    let [set, service] = stock::plain_pod(WORKLOAD, true);
    scene.apply(&format!("{set}\n---\n{service}")).await?;
    patiently("the plain pod is ready", PATIENCE, async || {
        ensure!(scene.pod(POD).await?.ready, "not ready");
        Ok(())
    })
    .await?;
    Ok(scene)
}

pub(super) async fn measure(cluster: &Cluster) -> Result<Table> {
    let plain = Box::pin(plain_pod(cluster)).await?;
    let spec = json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 0 } });
    let one = Group::with_defaults(cluster, "idle-one", spec).await?.scene;
    let three = Group::with_defaults(cluster, "idle-three", json!({}))
        .await?
        .scene;
    sleep(SETTLING).await;
    let master = three.view(NAME).await?.master;
    let mut pods = three.pods(NAME, "pipeline").await?.into_iter();
    let replica = pods
        .find(|it| it.name != master)
        .context("there is no replica")?;
    let duke = three
        .pods(NAME, "duke")
        .await?
        .pop()
        .context("there is no Duke")?;
    let mut rows = Vec::new();
    for (label, scene, pod) in [
        ("Plain StatefulSet", &plain, POD),
        ("One-pod Pipeline", &one, POD),
        ("Master of three", &three, master.as_str()),
        ("Replica", &three, replica.name.as_str()),
        ("Duke", &three, duke.name.as_str()),
    ] {
        rows.push((label, cluster.container(&scene.namespace, pod).await?.first));
    }
    let times = || {
        let all = rows.iter().map(|(_, it)| pod_processor_time(*it));
        all.collect::<Result<Vec<_>>>()
    };
    let (start, before) = (Instant::now(), times()?);
    sleep(WINDOW).await;
    let (after, millis) = (times()?, u64::try_from(start.elapsed().as_millis())?);
    let mut table = Table::new(&["Pod", "Idle CPU, millicores", "Ratio"]);
    let mut baseline = None;
    for (((label, _), after), before) in rows.into_iter().zip(after).zip(before) {
        let micros = u64::try_from(after.saturating_sub(before).as_micros())?;
        let first = *baseline.get_or_insert(micros);
        table.add(label, [ratio(micros, millis), ratio(micros, first)]);
    }
    for scene in [plain, one, three] {
        scene.close().await?;
    }
    Ok(table)
}
