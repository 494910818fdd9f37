//! The command `switchover`: asks the operator to promote a replica, and waits for the result.

use anyhow::ensure;
use kube::ResourceExt as _;

use super::order;
use crate::{
    api::{Pipeline, label},
    plugin::{
        cluster::{Cluster, group::Group},
        output::{progress::with_progress, say},
    },
};

pub(super) async fn run(cluster: &Cluster, name: &str, to: Option<String>) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, Some(name))).await?;
    check_target(group, to.as_deref())?;
    let pipeline = group
        .pipeline_of(cluster, to.as_deref().unwrap_or_default())
        .await?;
    let name = &pipeline.name_any();
    let to = match to.or_else(|| successor_of_failed_master(&pipeline)) {
        Some(to) => to,
        None => order::successor(name, &cluster.pods(name).await?)?,
    };
    with_progress(
        "waiting for the switchover",
        order::switch_over(cluster, &pipeline, &to),
    )
    .await?;
    say(&format!("{to} is master of pipeline/{name}\n"))
}

fn check_target(group: &Group, to: Option<&str>) -> anyhow::Result<()> {
    let name = group.name();
    ensure!(
        to.is_some() || !group.is_sharded(),
        "{name} has one master for each shard; name a pod with --to, or a shard: kubectl pipeline switchover {name}-s0"
    );
    Ok(())
}

/// The replica with the highest offset, if the master is down and awaits a manual failover. No replica is in sync then.
fn successor_of_failed_master(pipeline: &Pipeline) -> Option<String> {
    let is_manual = pipeline.spec.automatic_failover == Some(false);
    let status = pipeline.status.as_ref();
    let status = status.filter(|status| is_manual && status.master.is_none())?;
    let failed = &status.last_master.as_ref()?.pod;
    let others = status.nodes.iter().filter(|node| node.pod != *failed);
    let replicas = others.filter(|node| node.role.as_deref() == Some(label::ROLE_REPLICA));
    Some(replicas.max_by_key(|node| node.offset)?.pod.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plugin::commands::lifecycle::tests::groups;

    #[test]
    fn only_a_sharded_pipeline_needs_a_target() {
        let [plain, shard, parent] = groups();
        assert!(check_target(&plain, None).is_ok() && check_target(&shard, None).is_ok());
        assert!(check_target(&parent, Some("pipeline-shop-s1-0")).is_ok());
        let refusal = check_target(&parent, None).unwrap_err();
        assert!(refusal.to_string().contains("--to"));
    }
}
