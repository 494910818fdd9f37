//! The checks that keep an undo or a rollback of one shard from missing keys that a resharding moves.
//!
//! It also converts a position in another shard's archive to a time, so that all shards undo the same period.

use anyhow::{Result, bail, ensure};
use jiff::Timestamp;
use pipeline_mover_api::session::{Live, LiveShard, Start, Undo};
use pipeline_mover_api::{self as api, Position};

use crate::changes::archive::Archive;
use crate::shard::View;
use crate::store::Store;
use crate::{group, shards};

const RESHARDED: &str = "a resharding has moved slots since --from. The archives lack the writes during it, so they cannot \
    show which keys were written. Choose a later --from, restore a copy and read the keys there, or use restore --in-place";

/// The common prefix of all shards.
pub(super) fn root(own: &api::Store, shard: &LiveShard) -> api::Store {
    api::Store {
        url: api::shard::root(&own.url, shard.index).to_owned(),
        ..own.clone()
    }
}

async fn view(live: &Live) -> Result<View> {
    let (mut client, _) = Box::pin(group::connect(&live.master, &live.group)).await?;
    Ok(Box::pin(View::read(&mut client)).await?)
}

/// Fails if the group is a shard whose master is migrating slots, or has other slots than the request.
pub(super) async fn check_at_rest(live: &Live, shard: Option<&LiveShard>) -> Result<()> {
    if let Some(shard) = shard {
        let view = view(live).await?;
        ensure!(
            !view.is_migrating && view.slots == shard.slots,
            "a resharding is changing the shard's slots, so none of its keys was changed; wait for its end"
        );
    }
    Ok(())
}

/// Fails if slots have moved during a rollback. A scan of the master does not show the keys that left.
pub(super) async fn check_unmoved(live: &Live, shard: Option<&LiveShard>) -> Result<()> {
    if let Some(shard) = shard {
        ensure!(
            view(live).await?.slots == shard.slots,
            "a resharding has moved slots meanwhile, and their keys may not be rolled back; wait for its end"
        );
    }
    Ok(())
}

/// Adds an explanation to a `MOVED` error.
pub(crate) fn explain(error: anyhow::Error) -> anyhow::Error {
    if error.root_cause().to_string().contains("replied: MOVED ") {
        error.context("the server has lost a slot in a failover or a resharding")
    } else {
        error
    }
}

/// Where the period begins in this shard's archive. Fails if the shard has had other slots since.
pub(super) async fn start(undo: &Undo, shard: &LiveShard, archive: &Archive<'_>) -> Result<Start> {
    let runs = &archive.timeline.runs;
    let from = match &undo.from {
        Start::Position(position) if !runs.iter().any(|run| run.contains(position)) => {
            Start::Time(time_of(&root(&undo.store, shard), position).await?)
        }
        Start::Position(_) | Start::Time(_) => undo.from.clone(),
    };
    let first = runs.iter().rposition(|run| match &from {
        Start::Position(position) => run.contains(position),
        Start::Time(time) => run.from.time < *time,
    });
    let mut since = runs.iter().skip(first.unwrap_or(0));
    ensure!(
        since.all(|run| run.slots.as_ref() == Some(&shard.slots)),
        RESHARDED
    );
    ensure!(
        first.is_some(),
        "the archive begins after --from, as it does if a resharding added the shard since. \
         See kubectl pipeline backups, and choose a later --from, restore a copy or use restore --in-place"
    );
    Ok(from)
}

/// When the write at a position in any shard's archive arrived.
async fn time_of(root: &api::Store, position: &Position) -> Result<Timestamp> {
    for index in shards::indexes(root).await? {
        let store = Store::open(&shards::folder(root, index))?;
        let archive = Archive::open(&store).await?;
        let mut runs = archive.timeline.runs.iter();
        if let Some(run) = runs.rfind(|run| run.contains(position)) {
            return archive.time_after(run, position.offset).await;
        }
    }
    bail!("no shard's archive contains {position}; take a position from kubectl pipeline writes")
}
