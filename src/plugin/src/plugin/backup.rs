//! The commands `backup`, `backups` and `restore`.

use std::slice;

use anyhow::bail;

use super::{
    arguments::backup::BackupCommand,
    backup_job::{back_up_and_release, cron_job, require_backups},
    cluster::Cluster,
    manifest::{self, Manifest},
    sharded::{Sharded, Subject},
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
    let namespace = namespace.or_else(|| manifest.as_ref()?.namespace());
    // A dry run from a file needs no cluster.
    let cluster = Box::pin(Cluster::open(namespace, context)).await;
    if let BackupCommand::Restore(arguments) = &command
        && arguments.in_place
    {
        return Box::pin(in_place::run(&cluster?, arguments)).await;
    }
    let (manifest, subject) = match (manifest, &cluster) {
        (Some(Manifest::Pipeline(it)), _) => (Some(*it), Subject::Other),
        (Some(Manifest::Sharded(mut parent)), _) => {
            parent
                .status
                .take_if(|_| matches!(command, BackupCommand::Backups { .. }));
            (
                None,
                Subject::Sharded(Box::new(Sharded {
                    parent: *parent,
                    shards: Vec::new(),
                })),
            )
        }
        (None, Ok(cluster)) => (None, Box::pin(Subject::find(cluster, name)).await?),
        (None, Err(_)) => (None, Subject::Other),
    };
    match subject {
        Subject::Sharded(it) => return Box::pin(run_sharded(command, cluster, &it)).await,
        Subject::Shard(parent) if matches!(command, BackupCommand::Restore(_)) => {
            bail!(
                "a shard has only part of the keys; restore all shards: kubectl pipeline restore {parent}"
            )
        }
        Subject::Shard(_) | Subject::Other => {}
    }
    match command {
        BackupCommand::Backup {
            name,
            no_wait,
            release,
            yes,
        } => {
            let cluster = cluster?;
            let pipeline = cluster.get(&name).await?;
            let ids = held::to_release(slice::from_ref(&pipeline), release, yes).await?;
            Box::pin(back_up_and_release(&cluster, &pipeline, no_wait, &ids)).await
        }
        BackupCommand::Backups {
            name,
            all,
            output,
            image,
            ..
        } => {
            let image = image.as_deref();
            Box::pin(list::run(&cluster?, manifest, name, all, image, output)).await
        }
        BackupCommand::Restore(arguments) => {
            Box::pin(restore::run(cluster, manifest, &arguments)).await
        }
    }
}

async fn run_sharded(
    command: BackupCommand,
    cluster: anyhow::Result<Cluster>,
    source: &Sharded,
) -> anyhow::Result<()> {
    match command {
        BackupCommand::Backup {
            no_wait,
            release,
            yes,
            ..
        } => {
            let cluster = cluster?;
            let ids = held::to_release(&source.shards, release, yes).await?;
            sharded::back_up_all(&cluster, source, no_wait, &ids).await
        }
        BackupCommand::Backups {
            all,
            output,
            file,
            image,
            ..
        } => {
            let (all, image) = (all || file.is_some(), image.as_deref());
            Box::pin(sharded::list(&cluster?, source, all, image, output)).await
        }
        BackupCommand::Restore(arguments) => {
            Box::pin(restore::sharded::run(cluster, source, &arguments)).await
        }
    }
}
