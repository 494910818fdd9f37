//! The commands `backup`, `backups` and `restore`.

use anyhow::{Context as _, bail};
use jiff::Zoned;
use kube::ResourceExt as _;

use self::restore::class::Inheritance;
use super::arguments::backup::{BackupCommand, RestoreArguments};
use crate::plugin::{
    cluster::{
        Cluster,
        backup_job::{back_up_and_release, cron_job, require_backups},
        group::Group,
    },
    output::Format,
    source::manifest,
};

pub(super) mod catalogue;
mod held;
mod in_place;
mod list;
mod preflight;
mod restore;
mod sharded;

pub(super) async fn run(
    command: BackupCommand,
    namespace: Option<String>,
    context: Option<String>,
) -> anyhow::Result<()> {
    let (file, name) = match &command {
        BackupCommand::Backup { name, .. } => (None, Some(name.as_str())),
        BackupCommand::Backups { name, file, .. } => (file.as_deref(), name.as_deref()),
        BackupCommand::Restore(it) => (it.file.as_deref(), it.name.as_deref()),
    };
    let read = |file| manifest::read(file, name, namespace.as_deref());
    let manifest = file.map(read).transpose()?;
    let namespace = namespace.or_else(|| manifest.as_ref()?.metadata().namespace.clone());
    // A dry run from a file needs no cluster.
    let cluster = Box::pin(Cluster::open(namespace, context)).await;
    match &command {
        BackupCommand::Backup {
            no_wait,
            release,
            yes,
            ..
        } => {
            let cluster = cluster?;
            let group = Box::pin(Group::resolve(&cluster, name)).await?;
            let pipelines = group.pipelines(&cluster).await?;
            let ids = held::to_release(&pipelines, *release, *yes).await?;
            match &group {
                Group::Pipeline(it) => {
                    Box::pin(back_up_and_release(&cluster, it, *no_wait, &ids)).await
                }
                Group::Sharded(it) => {
                    sharded::back_up_all(&cluster, it, &pipelines, *no_wait, &ids).await
                }
            }
        }
        BackupCommand::Backups {
            all, output, image, ..
        } => {
            Box::pin(show(
                &cluster?,
                manifest,
                name,
                *all,
                image.as_deref(),
                *output,
            ))
            .await
        }
        BackupCommand::Restore(arguments) if arguments.in_place => {
            Box::pin(in_place::run(&cluster?, arguments)).await
        }
        BackupCommand::Restore(arguments) => Box::pin(restore(cluster, manifest, arguments)).await,
    }
}

/// A manifest's status only supplies its class, so its backups are always read from the store.
async fn show(
    cluster: &Cluster,
    manifest: Option<Group>,
    name: Option<&str>,
    all: bool,
    image: Option<&str>,
    output: Option<Format>,
) -> anyhow::Result<()> {
    let is_from_file = manifest.is_some();
    let group = match manifest {
        Some(mut group) => {
            Box::pin(Inheritance::read(Some(cluster), &mut group)).await?;
            group
        }
        None => Box::pin(Group::resolve(cluster, name)).await?,
    };
    match group {
        Group::Pipeline(mut it) => {
            it.status.take_if(|_| is_from_file);
            Box::pin(list::run(cluster, &it, is_from_file, all, image, output)).await
        }
        Group::Sharded(mut it) if is_from_file => {
            it.status = None;
            Box::pin(sharded::list(cluster, &it, &[], true, image, output)).await
        }
        Group::Sharded(it) => {
            let shards = cluster.shards(&it.name_any()).await?;
            Box::pin(sharded::list(cluster, &it, &shards, all, image, output)).await
        }
    }
}

async fn restore(
    cluster: anyhow::Result<Cluster>,
    manifest: Option<Group>,
    arguments: &RestoreArguments,
) -> anyhow::Result<()> {
    let (cluster, mut source, shards) = if let Some(source) = manifest {
        (cluster, source, Vec::new())
    } else {
        // A mistake in the arguments is reported before the source is read.
        preflight::target(arguments, &Zoned::now())?;
        let (cluster, name) = (cluster?, arguments.name.as_deref().unwrap_or_default());
        let source = Box::pin(Group::resolve(&cluster, Some(name))).await;
        let source = source
            .context("reading the source; if it was deleted, pass its manifest with --file")?;
        if let Some(parent) = source.parent().filter(|_| !source.is_sharded()) {
            bail!(
                "a shard has only part of the keys; restore all shards: kubectl pipeline restore {parent}"
            );
        }
        let shards = source.pipelines(&cluster).await?;
        let stored = Box::pin(source.reread(&cluster)).await?;
        let stored = stored
            .with_context(|| format!("{source} was deleted; pass its manifest with --file"))?;
        (Ok(cluster), stored, shards)
    };
    let inheritance = &Box::pin(Inheritance::read(cluster.as_ref().ok(), &mut source)).await?;
    match &source {
        Group::Pipeline(it) => Box::pin(restore::run(cluster, it, inheritance, arguments)).await,
        Group::Sharded(it) => {
            Box::pin(restore::sharded::run(
                cluster,
                it,
                &shards,
                inheritance,
                arguments,
            ))
            .await
        }
    }
}
