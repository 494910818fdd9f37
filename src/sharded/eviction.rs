//! Makes a master that serves as a cache evict keys by its own `maxmemory-policy`, by lowering `maxmemory` for a moment. A
//! resharding needs that when a single slot is too large for the shard that is to receive it.
//!
//! If the operator stops in between, the shard's reconcile restores the directive.

use std::time::Duration;

use redis::cmd;
use tokio::time::{Instant, sleep};

use super::migration::{counted_memory, info};
use crate::redis_client::{Connection, Error};

/// How long one reconcile lets the server evict, and how often it checks.
const WAIT: (Duration, Duration) = (Duration::from_secs(2), Duration::from_millis(10));

/// Frees up to about `bytes`. The caller checks what is left.
pub(super) async fn evict(master: &Connection, bytes: u64) -> Result<(), Error> {
    let before = info(master).await?;
    // 0 would remove the limit.
    let lowered = counted_memory(&before).saturating_sub(bytes).max(1);
    let evicted = shrink(master, lowered).await;
    limit(master, before.number("maxmemory")).await?;
    evicted
}

async fn shrink(master: &Connection, bytes: u64) -> Result<(), Error> {
    limit(master, bytes).await?;
    let (patience, pause) = WAIT;
    let deadline = Instant::now() + patience;
    // A full server hovers around its limit.
    while counted_memory(&info(master).await?) > bytes + bytes / 50 && Instant::now() < deadline {
        sleep(pause).await;
    }
    Ok(())
}

async fn limit(master: &Connection, bytes: u64) -> Result<(), Error> {
    let mut set = cmd("CONFIG");
    master.ask(set.arg("SET").arg("maxmemory").arg(bytes)).await
}
