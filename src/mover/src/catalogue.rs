//! The `list` subcommand: reads a store's backups, recoverable ranges, flushes and holds, for a Pipeline or for all shards
//! together.

use pipeline_mover_api::catalogue::{Catalogue, Hold};
use pipeline_mover_api::{self as api, Failure};
use tracing::warn;

use crate::{holds, manifest::Manifests, owner, sequence::Sequence, shards, store::Store};

const FLUSHES_MAX: usize = 50;

pub(crate) async fn read(config: &api::Store) -> Result<Catalogue, Failure> {
    let store = Store::open(config)?;
    let manifests = Manifests::read(&store).await?;
    for failure in manifests.unreadable.values() {
        warn!("{}", failure.message);
    }
    let backups = manifests.backups();
    match shards::read(config, true).await {
        Ok(parts) if !parts.is_empty() => {
            return Ok(Catalogue {
                held: or_none(holds::of_shards(config, None).await),
                ..shards::choice::catalogue(&parts)
            });
        }
        Err(failure) if backups.is_empty() => return Err(failure),
        Ok(_) | Err(_) => {}
    }
    let sequence = Sequence::open(&store).await?;
    Ok(Catalogue {
        owner: owner::read(&store).await?,
        ranges: sequence.timeline().await?.ranges(&backups),
        flushes: sequence.flushes(FLUSHES_MAX).await?,
        held: or_none(holds::read(&store).await),
        backups,
    })
}

/// An unreadable hold must not hide the backups.
fn or_none(holds: Result<Vec<Hold>, Failure>) -> Vec<Hold> {
    let holds = holds.inspect_err(|failure| warn!("{}", failure.message));
    holds.unwrap_or_default()
}
