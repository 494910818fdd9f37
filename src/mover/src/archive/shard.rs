//! Keeps slot migrations out of a shard's archive.
//!
//! Replaying part of a migration loses keys, or leaves some in the wrong shard. The archive therefore stops before a migration
//! begins, and resumes after it with a gap. Most migrations are visible in the stream. In Valkey, the source's stream shows only
//! deletions, so the archiver also checks the shard's slots before it stores each segment. It asks the master, or else a replica.
//! If neither responds, it relies on the stream alone.

use std::time::Duration;

use pipeline_mover_api::Service;
use tokio::time::{sleep, timeout};

use super::Archiver;
use super::cutter::Cut;
use crate::client::Client;
use crate::group;
use crate::shard::View;

/// The timeout for reading a server's slots, so that a failed master does not hold up the archive.
const ANSWER_MAX: Duration = Duration::from_secs(1);
const MIGRATION_POLL: Duration = Duration::from_millis(500);

pub(super) struct SlotCheck<'a> {
    archiver: &'a Archiver<'a>,
    /// Kept open, because the master's Service may be deleted before the master stops.
    master: Option<Client>,
}

impl<'a> SlotCheck<'a> {
    pub(super) fn new(archiver: &'a Archiver<'a>) -> Self {
        Self {
            archiver,
            master: None,
        }
    }

    /// Whether the segment may contain part of a migration. If no server responds, as after a shard has stopped, only the
    /// stream decides.
    pub(super) async fn has_migration(&mut self, cut: &Cut) -> bool {
        let Some(slots) = &cut.header.run.slots else {
            return false;
        };
        cut.has_migration || self.view().await.is_some_and(|it| it.slots != *slots)
    }

    pub(super) async fn wait_for_migration(&mut self) {
        while self.view().await.is_some_and(|it| it.is_migrating) {
            sleep(MIGRATION_POLL).await;
        }
    }

    /// The slots and migration state as the master reports them, or else a replica.
    async fn view(&mut self) -> Option<View> {
        let Archiver { config, .. } = self.archiver;
        for service in config.master.iter().chain([&config.replicas]) {
            if let Ok(Some(view)) = timeout(ANSWER_MAX, Box::pin(self.ask(service))).await {
                return Some(view);
            }
        }
        None
    }

    async fn ask(&mut self, service: &Service) -> Option<View> {
        let credentials = &self.archiver.config.group;
        let mut client = match self.master.take() {
            Some(client) => client,
            None => group::connect(service, credentials).await.ok()?.0,
        };
        let view = View::read(&mut client).await.ok()?;
        self.master = view.info.is_master().then_some(client);
        Some(view)
    }
}
