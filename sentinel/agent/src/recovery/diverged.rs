//! Keeps a restart from hiding that a replica has failed to apply commands.
//!
//! Such a replica has its master's offset without all of its data. Only an in-memory error counter shows that, so after a restart
//! it would rejoin by partial resync and could be promoted. The agent therefore marks the data files, and discards them before the
//! next start if a healthy master has the data.

use std::fs::{self, File};
use std::time::Duration;

use duke_resp::info::field;
use tokio::time::sleep;
use tracing::{info, warn};

use super::Recovery;
use crate::beat;
use crate::link::kept::KeptLink;

/// Marks data files that lack writes.
const MARK: &str = "diverged";
const PERIOD: Duration = Duration::from_secs(1);

impl Recovery {
    /// Marks the data files when the server has failed to apply a command as a replica.
    pub(crate) async fn mark_divergence(&self, server: &KeptLink) -> ! {
        let mut known = 0;
        loop {
            if let Some((errors, is_replica)) = count_errors(server).await {
                let mark = || self.keeper.on_disk(|it| File::create(it.join(MARK)));
                if errors <= known || !is_replica || mark().await.is_ok() {
                    known = errors;
                }
            }
            sleep(beat::until_next(PERIOD)).await;
        }
    }

    /// To be awaited before each start. Sets marked files aside if that is safe, so that the server needs a full sync.
    pub(crate) async fn discard_diverged(&self) {
        let is_marked = self.keeper.on_disk(|folder| folder.join(MARK).try_exists());
        if !(is_marked.await.unwrap_or(false) && self.finds_healthy_master().await) {
            return;
        }
        self.keeper.after_crash();
        let discard = async {
            self.clear_directory().await?;
            let unmark = self.keeper.on_disk(|it| fs::remove_file(it.join(MARK)));
            unmark.await
        };
        match discard.await {
            Ok(()) => info!("resyncing, because the replica had failed to apply commands"),
            Err(error) => warn!(%error, "cannot set diverged data files aside"),
        }
    }
}

/// How many replicated commands have failed, and whether the server is a replica.
async fn count_errors(server: &KeptLink) -> Option<(u64, bool)> {
    let reply = server.order(&["INFO", "stats", "replication"]).await.ok()?;
    let info = str::from_utf8(reply.as_text()?).ok()?;
    let errors = field(info, "unexpected_error_replies")?.parse().ok()?;
    Some((errors, field(info, "role")? == "slave"))
}
