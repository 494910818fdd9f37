//! The master is moved while all servers write snapshots. Redis 7.0 then leaves the connections open that it cuts off.

use anyhow::{Result, ensure};
use integration::servers::REDIS_7_0;
use serde_json::json;

use crate::{
    bed::Bed,
    support::{Group, blow::Blow, figure, nothing_lost},
};

/// How many keys there are, of which each takes a server [`DELAY`] microseconds to save: longer than a move and what follows it.
const KEYS: usize = 1_000;
const DELAY: &str = "60000";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_master_that_is_moved_amid_snapshots_stays_where_it_is_put() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(
        &bed,
        "forked",
        &json!({ "pipeline": { "image": REDIS_7_0.image } }),
    )
    .await?;
    group.fill(KEYS).await?;
    let master = group.settled().await?;
    let clients = [
        ("the Dukes", group.writes_by_sentinel(200).await?),
        ("the Service", group.writes_by_service(200).await?),
    ];
    for pod in group.data().await? {
        group.set(&pod.name, ("rdb-key-save-delay", DELAY)).await?;
        let said = group.scene.redis(&pod.name, &["BGSAVE"]).await?;
        ensure!(said.contains("started"), "{said}");
        group.set(&pod.name, ("rdb-key-save-delay", "0")).await?;
    }
    let (epoch, since) = (
        group.scene.view("demo").await?.epoch,
        ready_since(&group).await?,
    );
    Blow::Order.move_master(&group, &master.name).await?;
    bed.lease_is_renewed(3).await?;
    let later = group.scene.view("demo").await?.epoch;
    ensure!(later == epoch + 1, "the new master was replaced");
    ensure!(
        ready_since(&group).await? == since,
        "a pod was unready meanwhile"
    );
    for pod in group.data().await? {
        let info = group
            .scene
            .redis(&pod.name, &["INFO", "persistence"])
            .await?;
        ensure!(info.contains("rdb_bgsave_in_progress:1"), "{info}");
        ensure!(pod.ready, "{pod:?}");
    }
    for (by, client) in clients {
        let report = client.stop().await?;
        figure(&format!("amid snapshots, ms by {by}"), report.gap_ms);
        nothing_lost(by, &report)?;
    }
    group.end().await
}

/// When the readiness of each pod changed last.
async fn ready_since(group: &Group<'_>) -> Result<String> {
    let times = r#"jsonpath={.items[*].status.conditions[?(@.type=="Ready")].lastTransitionTime}"#;
    let words = ["-n", &group.scene.namespace, "get", "pods", "-o", times];
    group.bed.kubectl(&words).await
}
