//! Delays writes for as long as the memory guard requests, with `CLIENT PAUSE WRITE` on the master.
//!
//! The agent only lets a pause expire. `CLIENT UNPAUSE` would also end the pause of a switchover or a fence, and lose acknowledged
//! writes.
//!
//! A replica's agent pauses the master too, unless the replica may [lag](super::lag). No pause is sent to a Valkey version whose
//! clients could hang after it, or to Redis during a slot migration, which it would cancel.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use duke_resp::info::{Info, field};
use duke_resp::valkey::version_hangs_clients;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tracing::debug;

use crate::dukes::Dukes;
use crate::link::kept::{KeptLink, PATIENCE};
use crate::link::{Link, LinkError};
use crate::monitor::Monitor;
use crate::settings::Settings;
use crate::status::Status;
use crate::supervisor::{Memory, Reading};

/// The longest single pause outside a full sync. A longer delay renews it, so that a pause ends soon after the guard gives it up,
/// as for a bulk load, whose input the server would go on buffering.
const PAUSE_MAX: Duration = Duration::from_millis(30);
const RENEWAL: Duration = Duration::from_millis(10);
/// The shortest pause right after a delay, during which the guard measures the memory that the released writes used.
const STEP: Duration = Duration::from_millis(4);
const RETRY: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(in crate::run) struct Pauses {
    pub(in crate::run) settings: Settings,
    pub(in crate::run) server: Arc<KeptLink>,
    pub(in crate::run) dukes: Dukes,
    pub(in crate::run) monitor: Arc<Monitor>,
    pub(in crate::run) status: Arc<Status>,
}

/// The server at which writes enter the group.
pub(super) enum Master<'a> {
    Own(&'a KeptLink),
    Other(Link),
}

impl Master<'_> {
    pub(super) async fn order(&mut self, words: &[&str]) -> Result<String, LinkError> {
        let reply = match self {
            Self::Own(link) => link.order(words).await?,
            Self::Other(link) => patiently(link.order(words)).await?,
        };
        let text = reply.as_text().map(|it| String::from_utf8_lossy(it));
        Ok(text.unwrap_or_default().into_owned())
    }

    /// Returns the end of the pause. The server keeps a later end if it is paused already.
    pub(super) async fn pause(&mut self, time: Duration) -> Result<Instant, LinkError> {
        let milliseconds = time.as_micros().div_ceil(1000).to_string();
        let request = ["CLIENT", "PAUSE", &milliseconds, "WRITE"];
        self.order(&request).await?;
        Ok(Instant::now() + time)
    }

    /// Makes the server notice the `end` of a pause at once. Its timer could take another 100 ms.
    pub(super) async fn resume_at(&mut self, end: Instant) -> Result<(), LinkError> {
        sleep_until(end + Duration::from_millis(1)).await;
        self.pause(Duration::ZERO).await.map(drop)
    }

    /// Whether the server's clients survive a pause. Fails if another server is no longer the master.
    async fn may_pause(&mut self) -> Result<bool, LinkError> {
        let info = Info::of(self.order(&["INFO", "server", "replication"]).await?);
        if matches!(self, Self::Other(_)) && !info.is_master() {
            return Err(LinkError::Closed);
        }
        Ok(!hangs_clients(&info) && !self.is_migrating(&info).await)
    }

    /// Whether the server of this `INFO` exports or imports slots. Redis cancels that at any `CLIENT PAUSE`, and Valkey does not.
    pub(super) async fn is_migrating(&mut self, info: &Info) -> bool {
        if info.text("redis_mode") != "cluster" {
            return false;
        }
        let cluster = self.order(&["CLUSTER", "INFO"]).await.unwrap_or_default();
        field(&cluster, "cluster_slot_migration_active_tasks").is_some_and(|it| it != "0")
    }
}

impl Pauses {
    pub(in crate::run) async fn run(&self, memory: &Memory) -> ! {
        let mut readings = memory.reading.subscribe();
        loop {
            drop(readings.wait_for(|it| it.paused_until.is_some()).await);
            let role = self.monitor.knowledge().is_master();
            tokio::select! {
                () = self.monitor.wait_until(|it| it.is_master() != role) => {}
                result = Box::pin(self.delay_writes(memory)) => if let Err(error) = result {
                    debug!(%error, "cannot delay writes");
                    sleep(RETRY).await;
                }
            }
        }
    }

    /// Carries out the guard's delays until pacing ends.
    async fn delay_writes(&self, memory: &Memory) -> Result<(), LinkError> {
        let mut master = self.master().await?;
        let mut readings = memory.reading.subscribe();
        let left = |reading: &Reading| {
            let end = Instant::from_std(reading.paused_until?);
            end.checked_duration_since(Instant::now())
        };
        let current = || *memory.reading.borrow();
        let (mut checked, mut end) = (None, Instant::now());
        loop {
            let is_due = |it: &Reading| it.paused_until.is_none() || left(it).is_some();
            let due = readings.wait_for(is_due).await.map(|it| *it);
            let Some(due) = due.ok().filter(|it| it.paused_until.is_some()) else {
                return Ok(());
            };
            // The pause after the previous delay has had the same check.
            if checked.is_none_or(|it: Instant| it.elapsed() > RENEWAL)
                && !master.may_pause().await?
            {
                return Err(LinkError::Refused(
                    "a pause would harm the server".to_owned(),
                ));
            }
            // A full sync has only pauses, so one covers its delay. On a busy node, a renewal would come too late.
            let is_syncing = memory.activity().is_syncing;
            let whole = left(&due).filter(|_| is_syncing).unwrap_or_default();
            // A later delay does not extend this one, so that waiting writes run between the two.
            let began = Instant::now();
            while let Some(time) = left(&due).min(left(&current())) {
                end = end.max(master.pause(time.min(PAUSE_MAX.max(whole))).await?);
                sleep(RENEWAL.max(whole).min(time)).await;
            }
            master.resume_at(end).await?;
            // A pipelining client could use megabytes before the guard's next delay arrives, which takes longer on a busy node.
            end = master.pause(STEP.max(whole / 4)).await?;
            checked = master.may_pause().await?.then(Instant::now);
            let next = readings.wait_for(|it| left(it).is_some());
            if timeout_at(end - STEP / 2, next).await.is_err() {
                master.resume_at(end).await?;
            }
            self.status.memory.add_delay(began.elapsed());
        }
    }

    async fn master(&self) -> Result<Master<'_>, LinkError> {
        let mut own = Master::Own(&self.server);
        let info = Info::of(own.order(&["INFO", "replication"]).await?);
        if info.is_master() {
            return Ok(own);
        }
        let host = info.get("master_host").and_then(|it| it.parse().ok());
        let host = host.filter(|_| info.is_synced_replica());
        let (host, tls) = (host.ok_or(LinkError::Closed)?, self.dukes.required_tls());
        let entered = patiently(async {
            let link = Link::connect_to_peer(&self.settings, tls, host).await?;
            link.log_in(&self.settings.users).await
        });
        entered.await.map(Master::Other)
    }
}

async fn patiently<T>(work: impl Future<Output = Result<T, LinkError>>) -> Result<T, LinkError> {
    timeout(PATIENCE, work).await.map_err(io::Error::from)?
}

/// Whether the server of this `INFO` can leave a pipelining client without a reply after a pause.
pub(super) fn hangs_clients(info: &Info) -> bool {
    version_hangs_clients(info.text("valkey_version"))
}
