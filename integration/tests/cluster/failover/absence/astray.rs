//! A server loses its group while no operator runs, and its kubelet lives: only its agent can tell Kubernetes.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use integration::scene::{PodView, patiently};
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

/// Half of the time for which a replica takes a silent link for alive.
const NOTICED: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn no_eviction_counts_on_a_replica_that_does_not_hear_its_master() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "unheard", &json!({})).await?;
    let master = group.settled().await?;
    let replica = group
        .data()
        .await?
        .into_iter()
        .find(|pod| pod.uid != master.uid);
    let replica = replica.context("there is a replica")?;
    let is_evictable = async |expected: bool| {
        let look = async || {
            ensure!(group.may_evict("pipeline").await? == expected);
            Ok(())
        };
        patiently("the budget follows", NOTICED, look).await
    };
    is_evictable(true).await?;
    let rule = format!("ip saddr {} ip daddr {}", master.ip, replica.ip);
    bed.operator_stopped(async || {
        bed.dropping(&rule, async || {
            becomes(&group, &replica, false, NOTICED).await?;
            is_evictable(false).await
        })
        .await?;
        becomes(&group, &replica, true, SETTLE).await
    })
    .await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_master_that_was_replaced_and_cannot_be_demoted_is_not_ready() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "replaced", &json!({})).await?;
    let master = group.settled().await?;
    let rule = format!("ip saddr {} tcp sport 6379", master.ip);
    bed.operator_stopped(async || {
        bed.dropping(&rule, async || {
            becomes(&group, &master, false, NOTICED).await?;
            let said = group.scene.redis(&master.name, &["ROLE"]).await?;
            ensure!(said.starts_with("master"), "it was demoted: {said}");
            Ok(())
        })
        .await?;
        becomes(&group, &master, true, SETTLE).await
    })
    .await?;
    group.has_another_master(&master.name).await?;
    group.end().await
}

async fn becomes(group: &Group<'_>, pod: &PodView, ready: bool, within: Duration) -> Result<()> {
    patiently(&format!("ready is {ready}"), within, async || {
        let found = group.scene.pod(&pod.name).await?;
        ensure!(found.ready == ready, "{found:?}");
        Ok(())
    })
    .await
}
