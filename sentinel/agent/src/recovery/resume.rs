//! Lets a server with an AOF rejoin by partial resync after a clean shutdown.
//!
//! An AOF stores no replication offset, but the RDB file that the server saves at shutdown does. So the server loads that file and
//! then enables the AOF again, which rewrites it. Until the rewrite ends, new writes are not durable on this replica. A full sync
//! would have the same gap. A server that may start as master must not have it, so the agent does this only if another master has
//! the data.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::Recovery;
use crate::lineage::Lineage;
use crate::link::kept::KeptLink;
use crate::monitor::Monitor;

/// How long the search for a master may delay the server's start.
const MASTER_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY: Duration = Duration::from_secs(1);

impl Recovery {
    /// To be awaited before the server's first start.
    pub(crate) async fn prefer_snapshot(&self, monitor: Arc<Monitor>, server: KeptLink) {
        let found = self
            .keeper
            .on_disk(|folder| Ok(Lineage::of_final_snapshot(folder)));
        if let Ok(Some(lineage)) = found.await
            && let Ok(Ok(master)) = timeout(MASTER_TIMEOUT, self.healthy_master()).await
        {
            info!(%master, "loading the RDB file instead of the AOF to allow a partial resync");
            // The supervisor selects the file by this record.
            self.keeper.replace(lineage).await;
            tokio::spawn(async move { enable_aof(&monitor, &server).await });
        }
    }
}

async fn enable_aof(monitor: &Monitor, server: &KeptLink) {
    loop {
        monitor.wait_until(|it| it.role().is_some()).await;
        match server.order(&["CONFIG", "SET", "appendonly", "yes"]).await {
            Ok(_) => return,
            Err(error) => warn!(%error, "cannot enable the AOF yet; retrying"),
        }
        sleep(RETRY).await;
    }
}
