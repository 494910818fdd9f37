//! `backup` and `backups` for all shards of a sharded Pipeline.

use anyhow::{Context as _, ensure};
use futures::future::join_all;
use kube::ResourceExt as _;

use super::{back_up_and_release, catalogue, list};
use crate::{
    api::{BackupSpec, BackupStatus, Pipeline, ShardedPipeline},
    plugin::{
        cluster::Cluster,
        output::{
            Format,
            error::describe,
            progress::{START_MAX, note},
        },
    },
};

pub(super) fn require_backups(parent: &ShardedPipeline) -> anyhow::Result<&BackupSpec> {
    let (name, spec) = (parent.name_any(), parent.spec.template.backup.as_deref());
    spec.with_context(|| {
        format!("shardedpipeline/{name} has no backups; set spec.template.backup.store")
    })
}

/// Backs up all shards at once. One that fails does not stop the others.
pub(super) async fn back_up_all(
    cluster: &Cluster,
    parent: &ShardedPipeline,
    shards: &[Pipeline],
    no_wait: bool,
    release: &[String],
) -> anyhow::Result<()> {
    require_backups(parent)?;
    let name = parent.name_any();
    ensure!(
        !shards.is_empty(),
        "{name} has no shards yet; run: kubectl pipeline explain {name}"
    );
    if parent
        .status
        .as_ref()
        .is_some_and(|it| it.resharding.is_some())
    {
        note(
            "Slots are moving, so these backups may not fit together. The operator takes new ones afterwards.",
        );
    }
    let backups = shards
        .iter()
        .map(|it| Box::pin(back_up_and_release(cluster, it, no_wait, release)));
    let results = join_all(backups).await.into_iter().zip(shards);
    let failures: Vec<String> = results
        .filter_map(|(result, shard)| {
            Some(format!("{}: {}", shard.name_any(), describe(result.err()?)))
        })
        .collect();
    ensure!(
        failures.is_empty(),
        "not every shard was backed up:\n{}",
        failures.join("\n")
    );
    Ok(())
}

/// Lists the store if `all` is set, as it must be for a manifest, and otherwise what the status has.
pub(super) async fn list(
    cluster: &Cluster,
    parent: &ShardedPipeline,
    shards: &[Pipeline],
    all: bool,
    image: Option<&str>,
    output: Option<Format>,
) -> anyhow::Result<()> {
    let store = require_backups(parent)?.store.location();
    let found = if all {
        Some(
            Box::pin(catalogue::read_shards(
                cluster, parent, shards, image, START_MAX,
            ))
            .await?,
        )
    } else {
        note(
            "These are the newest backups of the shards. Any of their IDs restores all shards, and --all lists older ones.",
        );
        None
    };
    list::show(&with_backups(parent, shards, store), found, output)
}

fn with_backups(parent: &ShardedPipeline, shards: &[Pipeline], store: String) -> Pipeline {
    let common = parent.status.as_ref().and_then(|it| it.backup.as_ref());
    let own = shards
        .iter()
        .filter_map(|it| it.status.as_ref()?.backup.as_ref());
    let mut stored = BackupStatus {
        store,
        backups: own
            .clone()
            .filter_map(|it| it.backups.first().cloned())
            .collect(),
        recoverable: common.map(|it| it.recoverable.clone()).unwrap_or_default(),
        held: own.clone().flat_map(|it| it.held.clone()).collect(),
        flushes: own.flat_map(|it| it.flushes.clone()).collect(),
    };
    stored
        .flushes
        .sort_by_key(|it| std::cmp::Reverse(it.time.0));
    let mut pipeline = parent.as_pipeline();
    pipeline.status.get_or_insert_default().backup = Some(stored);
    pipeline
}
