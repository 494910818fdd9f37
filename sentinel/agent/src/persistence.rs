//! Keeps the files that a server no longer updates from bringing deleted keys back at its next start.
//!
//! | the server now writes | the agent |
//! |---|---|
//! | an AOF | does nothing, because the next start loads that |
//! | only snapshots | requests one when it changes to that, so that the RDB file is as new as the AOF |
//! | neither | sets the AOF and the RDB file aside, once the data has changed |
//!
//! A snapshot that a client requests of a server that writes neither stays, because that client relies on it.

mod files;
mod process;
pub(crate) mod stand_in;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::sleep;
use tracing::{info, warn};

use self::process::{Look, Process, Task};
use crate::beat;
use crate::lineage::Keeper;
use crate::link::kept::KeptLink;
use crate::supervisor::Supervisor;

const PERIOD: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct Persistence {
    keeper: Arc<Keeper>,
    supervisor: Arc<Supervisor>,
    process: Mutex<Process>,
}

impl Persistence {
    pub(crate) fn new(keeper: Arc<Keeper>, supervisor: Arc<Supervisor>) -> Self {
        Self {
            keeper,
            supervisor,
            process: Mutex::default(),
        }
    }

    pub(crate) async fn run(&self, server: &KeptLink) -> ! {
        let mut has_failed = false;
        loop {
            // A change from an AOF to snapshots takes two commands. The pause keeps the moment between them from counting.
            let result = self.check(server, PERIOD).await;
            if let (Err(error), false) = (&result, has_failed) {
                warn!(%error, "cannot set outdated data files aside; retrying");
            }
            has_failed = result.is_err();
            sleep(beat::until_next(PERIOD)).await;
        }
    }

    /// To be awaited just before the server is stopped.
    pub(crate) async fn before_stop(&self, server: &KeptLink) {
        if let Err(error) = self.check(server, Duration::ZERO).await {
            warn!(%error, "cannot set outdated data files aside");
        }
    }

    /// Sets files aside that are outdated both before and after a `pause`.
    async fn check(&self, server: &KeptLink, pause: Duration) -> io::Result<()> {
        if !self.look(server).await? {
            return Ok(());
        }
        let outdated = self.keeper.on_disk(files::unrequested).await?;
        if outdated.is_empty() {
            return Ok(());
        }
        sleep(pause).await;
        if !self.look(server).await? {
            return Ok(());
        }
        let set_aside = self.keeper.on_disk(move |folder| {
            let present = files::unrequested(folder)?;
            let mut unchanged = outdated.iter().filter(|file| present.contains(file));
            unchanged.try_for_each(|(name, _)| files::set_aside(folder, name))
        });
        set_aside.await
    }

    /// Polls the server and runs the tasks that are due. Returns whether it has changes that it will never write to its files.
    async fn look(&self, server: &KeptLink) -> io::Result<bool> {
        let mut process = self.process.lock().await;
        let Some(look) = Look::take(server).await else {
            return Ok(false);
        };
        let is_configured_for_aof = || {
            let value = self.supervisor.directive("appendonly").ok().flatten();
            value.is_some_and(|value| value.eq_ignore_ascii_case("yes"))
        };
        // A task that fails or is cancelled is due again at the next look.
        let mut next = process.clone();
        for task in next.learn(&look, is_configured_for_aof) {
            match task {
                Task::RemoveStandIn => self.keeper.on_disk(stand_in::remove_unused).await?,
                Task::RecordRequest => self.keeper.on_disk(files::record_request).await?,
                Task::ForgetRequest => self.keeper.on_disk(files::forget_request).await?,
                Task::Save => match server.order(&["BGSAVE"]).await {
                    Ok(_) => info!("requested a snapshot, because the server writes no AOF"),
                    Err(error) => warn!(%error, "cannot request a snapshot"),
                },
            }
        }
        *process = next;
        Ok(process.outdates_files(&look))
    }
}
