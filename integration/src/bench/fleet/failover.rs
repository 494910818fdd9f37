//! The time from a Duke's `+switch-master` to the new master's label and the status, while a tenth of the groups is unreachable.

use std::time::Duration;

use anyhow::{Context, Result};
use futures::{StreamExt as _, future::try_join_all};
use k8s_openapi::api::core::v1::Pod;
use kube::{Client, Resource, ResourceExt as _, api::DynamicObject, runtime::watcher};
use pipeline_model::api::{Pipeline, label};
use tokio::time::{Instant, sleep, timeout};

use super::{
    TIMEOUT,
    servers::{Group, Servers},
    workloads::{self, Changes},
};

/// A failover that is not recorded by then counts with this time.
pub(super) const TIMEOUT_MS: u64 = 20_000;
/// The most groups that fail over.
const FAILOVERS: u32 = 100;
/// The time between two failovers, whether or not the first was recorded.
const INTERVAL: Duration = Duration::from_millis(200);
/// How long groups are unreachable before the first failover. The watches connect during this time.
const WARM_UP: Duration = Duration::from_secs(10);

/// Returns the milliseconds until each label and until each status.
pub(super) async fn measure(client: &Client, servers: &Servers) -> Result<(Vec<u64>, Vec<u64>)> {
    let groups = servers.groups();
    let (unreachable, healthy) = groups.split_at(groups.len() / 10);
    for group in unreachable {
        group.set_unreachable(true);
    }
    let turns = healthy.iter().zip(0..FAILOVERS);
    let times = turns.map(|(group, turn)| fail_over(client, group, INTERVAL * turn));
    let times = try_join_all(times).await?;
    for group in unreachable {
        group.set_unreachable(false);
    }
    Ok(times.into_iter().unzip())
}

async fn fail_over(client: &Client, group: &Group, delay: Duration) -> Result<(u64, u64)> {
    sleep(delay).await;
    let master = group.names.pod(group.next_master());
    let pod = watch_one::<Pod>(client, &master).await?;
    let pipeline = watch_one::<Pipeline>(client, group.names.pipeline()).await?;
    let (elected, labelled, recorded) = tokio::join!(
        async {
            sleep(WARM_UP).await;
            group.elect_next();
            Instant::now()
        },
        // The operator relabels the previous master first.
        seen_at(pod, |it| it
            .labels()
            .get(label::ROLE)
            .is_some_and(|role| role == label::ROLE_MASTER)),
        seen_at(pipeline, |it| it.data["status"]["master"] == master),
    );
    workloads::select_master(client, group).await?;
    let took = |seen: Option<Instant>| {
        seen.map_or(Ok(TIMEOUT_MS), |at| {
            u64::try_from((at - elected).as_millis())
        })
    };
    Ok((took(labelled)?, took(recorded)?))
}

/// The changes of one object after its present state.
async fn watch_one<K: Resource<DynamicType = ()>>(client: &Client, name: &str) -> Result<Changes> {
    let config = watcher::Config::default().fields(&format!("metadata.name={name}"));
    let mut changes = workloads::watch::<K>(client, config);
    let present = timeout(TIMEOUT, changes.next()).await;
    present.with_context(|| format!("reading {name}"))?;
    Ok(changes)
}

async fn seen_at(changes: Changes, holds: impl Fn(&DynamicObject) -> bool) -> Option<Instant> {
    let seen = changes.any(|object| std::future::ready(holds(&object)));
    let seen = timeout(WARM_UP + Duration::from_millis(TIMEOUT_MS), seen).await;
    seen.ok()?.then(Instant::now)
}
