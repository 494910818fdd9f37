//! A cluster that a released operator created restarts from its volumes after the upgrade, and then reshards and fails over.

use anyhow::{Result, ensure};
use integration::{cluster::operator, image::released::FOURTH, scene::volumes};

use super::{
    data::{SMALL, redis_py},
    sharded::{Sharded, small},
};
use crate::{installation::upgrade::released::under_release, support::diagnosis::step};

#[tokio::test(flavor = "multi_thread")]
async fn from_e84b0af0_with_two_shards() -> Result<()> {
    let programs = redis_py().await?;
    let mut spec = small(2);
    spec["template"]["pipeline"]["storage"] = volumes("64Mi");
    Box::pin(under_release(FOURTH, async |bed| {
        let demo = Sharded::begin(bed, "released-shards", &spec).await?;
        step("create", demo.fill(SMALL)).await?;
        step("operator upgrade", Box::pin(upgrade(&demo))).await?;
        let mut writers = step("start the writer", demo.start_writers(&programs)).await?;
        demo.planned(&mut writers, "add a shard", demo.scale(3))
            .await?;
        demo.crash(&mut writers, "kill a master", demo.kill_master(0))
            .await?;
        drop(writers);
        demo.end().await
    }))
    .await
}

async fn upgrade(demo: &Sharded<'_>) -> Result<()> {
    let before = identities(demo).await?;
    operator::install(demo.bed.cluster()).await?;
    for shard in [0, 1] {
        demo.shard_reports(shard, &["UnsupportedPods"]).await?;
    }
    demo.bed.quiet(&demo.scene).await?;
    let after = identities(demo).await?;
    ensure!(
        before == after,
        "the upgrade changed {before:?} to {after:?}"
    );
    for name in ["demo-s0", "demo-s1"] {
        let remedy =
            format!("scale --replicas=0 statefulset/pipeline-{name} deployment/duke-{name}");
        demo.kubectl(&remedy).await?;
    }
    demo.settled().await?;
    demo.has_kept().await
}

/// The slot map, the pods and PVCs, and the servers' node IDs, which change with each start.
async fn identities(demo: &Sharded<'_>) -> Result<Vec<String>> {
    let line = "get pod,pvc -o jsonpath={.items[*].metadata.uid}/{.items[*].status.containerStatuses[*].restartCount}";
    let map = demo.status().await?["slotMap"].to_string();
    let mut all = vec![map, demo.kubectl(line).await?];
    for pod in demo.all_pods().await? {
        all.extend(demo.myself(&pod).await?.into_iter().take(1));
    }
    Ok(all)
}
