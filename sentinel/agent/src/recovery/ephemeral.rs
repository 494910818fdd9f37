//! Spares a server whose data directory is deleted with the pod from saving or loading a useless snapshot.
//!
//! With gigabytes, either delays its return to the group by as much as a full sync takes.

use std::fs;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use super::{Doubt, Recovery};
use crate::lineage::snapshot::{SNAPSHOT, position};
use crate::lineage::{NOTE, log};
use crate::link::{LinkError, kept::KeptLink};

const DIRECTIVE: &str = "shutdown-on-sigterm";
/// Bounds the whole check, because the disk may hang.
const MASTER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the agent of a new master may take to record its role.
const PROMOTION: Duration = Duration::from_millis(500);
const RETRY: Duration = Duration::from_millis(50);

impl Recovery {
    /// To be awaited just before a replica is stopped. The kubelet also runs the `preStop` hook when it only restarts the
    /// container, and the agent cannot distinguish the two. The server therefore saves unless another master has the data.
    pub(crate) async fn skip_final_snapshot(&self, server: &KeptLink) {
        if self.finds_healthy_master().await
            && let Err(error) = disable_snapshot(server).await
        {
            warn!(%error, "cannot disable the snapshot at shutdown");
        }
    }

    /// After a crash, deletes a snapshot that is too old for a partial resync. The full sync would replace it anyway.
    pub(crate) async fn discard_stale_snapshot(&self) {
        let backlog_start = self.keeper.backlog_start();
        let is_stale = self.keeper.on_disk(move |folder| {
            let next = position(&folder.join(SNAPSHOT)).map(|it| it.offset.saturating_add(1));
            Ok(next.is_some_and(|next| next < backlog_start)
                && log::last_written(folder)?.is_none())
        });
        if !(is_stale.await.unwrap_or(false) && self.finds_healthy_master().await) {
            return;
        }
        self.keeper.forget().await;
        let removed = self.keeper.on_disk(|folder| {
            // The lineage file goes first, so that it never describes an empty directory.
            fs::remove_file(folder.join(NOTE))?;
            fs::remove_file(folder.join(SNAPSHOT))
        });
        match removed.await {
            Ok(()) => info!("deleted a snapshot that is too old for a partial resync"),
            Err(error) => warn!(%error, "cannot delete the outdated snapshot"),
        }
    }

    pub(super) async fn finds_healthy_master(&self) -> bool {
        let started = Instant::now();
        let found = timeout(MASTER_TIMEOUT, async {
            loop {
                match self.healthy_master().await {
                    Err(Doubt::NotReady(_) | Doubt::NotCovered(_))
                        if started.elapsed() < PROMOTION =>
                    {
                        sleep(RETRY).await;
                    }
                    result => return result.is_ok(),
                }
            }
        });
        found.await.unwrap_or(false)
    }
}

/// Keeps a value that the user has configured.
async fn disable_snapshot(server: &KeptLink) -> Result<(), LinkError> {
    let reply = server.order(&["CONFIG", "GET", DIRECTIVE]).await?;
    let value = reply.as_array().and_then(|pair| pair.last()?.as_text());
    if value.is_some_and(|value| value.eq_ignore_ascii_case(b"default")) {
        server
            .order(&["CONFIG", "SET", DIRECTIVE, "nosave"])
            .await?;
        info!("skipping the final snapshot: storage is ephemeral and the master has the data");
    }
    Ok(())
}
