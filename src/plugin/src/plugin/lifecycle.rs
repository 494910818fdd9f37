//! Pausing, hibernation and manual failover.

use anyhow::{Context as _, bail, ensure};
use kube::ResourceExt as _;
use serde_json::json;

use super::{cluster::Cluster, edit, say};
use crate::api::{Pipeline, label};

pub(super) async fn set_paused(cluster: &Cluster, name: &str, paused: bool) -> anyhow::Result<()> {
    let seen = Box::new(cluster.get(name).await?);
    set(cluster, &seen, "paused", paused).await?;
    say(&if paused {
        format!(
            "Paused pipeline/{name}. Failover continues. To resume, run: kubectl pipeline resume {name}\n"
        )
    } else {
        format!("Resumed pipeline/{name}. Follow it with: kubectl pipeline watch {name}\n")
    })
}

pub(super) async fn set_hibernated(
    cluster: &Cluster,
    name: &str,
    hibernated: bool,
) -> anyhow::Result<()> {
    let seen = Box::new(cluster.get(name).await?);
    ensure!(
        seen.spec.paused != Some(true),
        "pipeline/{name} is paused; first run: kubectl pipeline resume {name}"
    );
    set(cluster, &seen, "hibernated", hibernated).await?;
    let verb = if hibernated { "Hibernating" } else { "Waking" };
    say(&format!(
        "{verb} pipeline/{name}. Follow it with: kubectl pipeline watch {name}\n"
    ))
}

/// Removes the field rather than writing `false`, so that the Pipeline matches its manifest again.
async fn set(cluster: &Cluster, seen: &Pipeline, field: &str, value: bool) -> anyhow::Result<()> {
    let name = seen.name_any();
    if (json!(seen.spec)[field] == true) != value {
        edit::ensure_not_applied(&seen.metadata, &["spec", field])?;
    }
    let patch = json!({ "spec": { (field): value.then_some(true) } });
    match Box::pin(edit::patch(&cluster.pipelines, &name, patch)).await {
        Err(kube::Error::Api(refusal)) => bail!("{}", refusal.message),
        written => written
            .map(drop)
            .with_context(|| format!("updating pipeline/{name}")),
    }
}

/// The replica with the highest offset, if the master is down and awaits a manual failover. No replica is in sync then.
pub(super) fn successor_of_failed_master(pipeline: &Pipeline) -> Option<String> {
    let is_manual = pipeline.spec.automatic_failover == Some(false);
    let status = pipeline.status.as_ref();
    let status = status.filter(|status| is_manual && status.master.is_none())?;
    let failed = &status.last_master.as_ref()?.pod;
    let others = status.nodes.iter().filter(|node| node.pod != *failed);
    let replicas = others.filter(|node| node.role.as_deref() == Some(label::ROLE_REPLICA));
    Some(replicas.max_by_key(|node| node.offset)?.pod.clone())
}
