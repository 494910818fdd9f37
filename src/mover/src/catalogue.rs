//! The `list` subcommand.

use pipeline_mover_api::{self as api, Failure, catalogue::Catalogue};
use tracing::warn;

use crate::{manifest::Manifests, owner, sequence::Sequence, shards, store::Store};

const FLUSHES_MAX: usize = 50;

pub(crate) async fn read(config: &api::Store) -> Result<Catalogue, Failure> {
    let store = Store::open(config)?;
    let manifests = Manifests::read(&store).await?;
    for failure in manifests.unreadable.values() {
        warn!("{}", failure.message);
    }
    let backups = manifests.backups();
    match shards::read(config, true).await {
        Ok(parts) if !parts.is_empty() => return Ok(shards::choice::catalogue(&parts)),
        Err(failure) if backups.is_empty() => return Err(failure),
        Ok(_) | Err(_) => {}
    }
    let sequence = Sequence::open(&store).await?;
    Ok(Catalogue {
        owner: owner::read(&store).await?,
        ranges: sequence.timeline().await?.ranges(&backups),
        flushes: sequence.flushes(FLUSHES_MAX).await?,
        backups,
    })
}
