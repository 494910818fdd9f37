//! Takes a shard's snapshot at a moment when it holds all keys of its slots and no others.

use std::time::Duration;

use pipeline_mover_api::{Cause, Failure, backup::Config};
use tokio::time::{Instant, sleep};
use tracing::info;

use super::snapshot::{Snapshot, source};
use crate::client::Client;
use crate::group::{self, broken};
use crate::shard::{View, is_shard};

const MIGRATION_MAX: Duration = Duration::from_mins(30);
const MIGRATION_POLL: Duration = Duration::from_secs(1);
const CATCH_UP_MAX: Duration = Duration::from_mins(1);
const CATCH_UP_POLL: Duration = Duration::from_millis(20);
/// Grows during an import into Valkey, even one that is rolled back.
const IMPORTED: &str = "total_net_cluster_slot_import_bytes";

/// Requests a snapshot. Returns its slots too, if the server is in Cluster mode.
pub(super) async fn snapshot(config: &Config) -> Result<(Snapshot, Option<String>), Failure> {
    let begun = Instant::now();
    while begun.elapsed() < MIGRATION_MAX {
        let (mut client, info) = source(config).await?;
        if !is_shard(&info) {
            return Ok((Snapshot::request(client, info).await?, None));
        }
        let service = config.master.as_ref().unwrap_or(&config.replicas);
        let (mut master, _) = group::connect(service, &config.group).await?;
        let before = View::read(&mut master).await?;
        if !before.is_migrating {
            catch_up(&mut client, before.info.number("master_repl_offset")).await?;
            let snapshot = Snapshot::request(client, info).await?;
            let after = View::read(&mut master).await?;
            let has_imported = after.info.get(IMPORTED) != before.info.get(IMPORTED);
            if !after.is_migrating && !has_imported && after.slots == before.slots {
                return Ok((snapshot, Some(after.slots)));
            }
        }
        info!("waiting for a slot migration to end");
        sleep(MIGRATION_POLL).await;
    }
    Err(Failure::new(
        Cause::Interrupted,
        "The shard has been migrating slots for 30 minutes",
    ))
}

/// Waits until the server has reached `offset`. A lagging replica may lack the keys that the last migration added, or have
/// those that it removed.
async fn catch_up(client: &mut Client, offset: Option<u64>) -> Result<(), Failure> {
    let begun = Instant::now();
    while client
        .info()
        .await
        .map_err(broken)?
        .number("master_repl_offset")
        < offset
    {
        if begun.elapsed() > CATCH_UP_MAX {
            return Err(broken("it is more than a minute behind its master"));
        }
        sleep(CATCH_UP_POLL).await;
    }
    Ok(())
}
