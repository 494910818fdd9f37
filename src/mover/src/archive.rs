//! The `archive` subcommand: follows a replica, or the master if necessary, and appends its replication stream to the store in
//! numbered pieces called segments.
//!
//! A short queue connects the receiver to the writer. When the store cannot keep up, the receiver disconnects, so that the
//! replica buffers nothing for it, and later resumes from the replica's backlog.
//!
//! When a Pipeline or its namespace is deleted, the archiver receives SIGTERM together with the servers, and the master accepts
//! writes for a few more seconds. If the master's Service is configured, the archiver therefore continues after SIGTERM until the
//! servers are gone, another archiver has taken over, or [`LINGER`] has passed and it is following a replica, which shows that
//! the group keeps running. This also applies to an archiver that has not followed a server yet, as just after a restore.

mod choice;
mod cutter;
mod receive;
mod shard;
pub(crate) mod sources;
mod state;

use std::time::Duration;

use jiff::Timestamp;
use pipeline_mover_api::Failure;
use pipeline_mover_api::archive::{Config, LISTED_MAX};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use self::choice::View;
use self::cutter::{Cut, Cutter};
use self::shard::SlotCheck;
use self::sources::Sources;
use self::state::Shared;
use crate::destination::{Claimant, Destination};
use crate::manifest::Manifests;
use crate::sequence::{self, Sequence};
use crate::store::Store;
use crate::{owner, segment, status};

const QUEUED_SEGMENTS_MAX: usize = 6;
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How often the list of backups is read while the archive waits for one.
const REFRESH: Duration = Duration::from_secs(1);
/// While the archive needs no backup, the list is read once in this many [`REFRESH`] periods.
const REFRESH_PERIODS_IDLE: u32 = 30;
/// How much later than the archiver the servers may receive SIGTERM.
const LINGER: Duration = Duration::from_secs(10);
/// After SIGTERM, the group counts as gone once no server was usable for this long. It covers a switchover.
const GONE_AFTER: Duration = Duration::from_secs(3);
/// The longest pause between searches for a restored group, whose Services may be deleted soon after it begins to serve.
const SEARCH_PAUSE: Duration = Duration::from_millis(200);
/// How long queued segments may take to reach the store at the end.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) async fn run(config: &Config, stop: &CancellationToken) -> anyhow::Result<()> {
    let state = Shared::new();
    let reader = state.clone();
    status::spawn(&config.listen, move || reader.lock().status())?;
    let archiver = Archiver {
        config,
        state,
        stop,
        end: CancellationToken::new(),
    };
    tokio::select! {
        () = Box::pin(archiver.run()) => {}
        () = archiver.deadline() => warn!("stopping with segments not stored"),
    }
    Ok(())
}

struct Archiver<'a> {
    config: &'a Config,
    state: Shared,
    /// Cancelled by SIGTERM.
    stop: &'a CancellationToken,
    /// Cancelled when the archiver stops receiving.
    end: CancellationToken,
}

/// Why the archiver discards its queue and reads the store again.
enum Restart {
    /// Another archiver, or a restore, created the next segment first.
    Overtaken,
    /// The next segment has part of a slot migration.
    Migration,
}

impl Archiver<'_> {
    async fn run(&self) {
        // Outlives each reload, because the Services may be gone by then.
        let mut sources = Sources::new(self);
        let mut was_stopping = false;
        while let Some((destination, manifests)) = Box::pin(self.prepare(&mut sources)).await {
            // A stopping archiver yields to its replacement. If the new segment is a seal, a restore wrote it, and a
            // restore archives nothing.
            if was_stopping && !self.state.lock().is_sealed() {
                return;
            }
            tokio::select! {
                result = self.follow(&mut sources, destination.clone()) => match result {
                    Ok(()) => return,
                    Err(Restart::Overtaken) => info!("another archiver or a restore wrote the next segment; resuming after it"),
                    Err(Restart::Migration) if self.stop.is_cancelled() => return,
                    Err(Restart::Migration) => self.skip_migration().await,
                },
                () = self.watch(destination, manifests) => {}
            }
            was_stopping = self.stop.is_cancelled();
            self.state.lock().abandon_queue();
            self.stop.run_until_cancelled(sleep(REFRESH)).await;
        }
    }

    /// Reads the store, and learns the servers' addresses meanwhile. `None` if the archiver has to stop first.
    async fn prepare(&self, sources: &mut Sources<'_>) -> Option<(Destination<'_>, Manifests)> {
        let too_late = async {
            self.stop.cancelled().await;
            sleep(DRAIN_TIMEOUT).await;
        };
        tokio::select! {
            loaded = self.load() => loaded,
            never = sources.track(), if self.config.master.is_some() => never,
            () = self.end.cancelled() => None,
            () = too_late => None,
        }
    }

    async fn skip_migration(&self) {
        info!("slots are migrating, so the archive has a gap until the next backup");
        self.state.lock().stopped_at_migration();
        let mut check = SlotCheck::new(self);
        self.stop
            .run_until_cancelled(check.wait_for_migration())
            .await;
    }

    /// After SIGTERM, stops the archiver of a group that keeps running, and returns when its queue has had time to drain.
    async fn deadline(&self) {
        self.stop.cancelled().await;
        if self.config.master.is_some() {
            sleep(LINGER).await;
            while !self.state.lock().follows_replica() {
                sleep(PAUSE_MIN).await;
            }
        }
        self.end.cancel();
        sleep(DRAIN_TIMEOUT).await;
    }

    fn view(&self) -> View {
        View {
            timeline: self.state.lock().received_timeline(),
            is_stopping: self.stop.is_cancelled(),
        }
    }

    /// Retries until an attempt that began after SIGTERM has failed.
    async fn load(&self) -> Option<(Destination<'_>, Manifests)> {
        let mut pause = PAUSE_MIN;
        loop {
            let is_last = self.stop.is_cancelled();
            let loaded = self.try_load().await;
            self.state.lock().set_store_failure(loaded.as_ref().err());
            if loaded.is_ok() || is_last {
                return loaded.ok();
            }
            self.stop.run_until_cancelled(back_off(&mut pause)).await;
        }
    }

    async fn try_load(&self) -> Result<(Destination<'_>, Manifests), Failure> {
        let claimant = Claimant {
            store: &self.config.store,
            owner: &self.config.owner,
            inherits: self.config.inherits,
            kept_data: self.config.kept_data.as_deref(),
            shard: self.config.shard_index,
        };
        let destination = claimant.open().await?;
        let store = &destination.store;
        store.check_conditional_writes(owner::KEY).await?;
        let manifests = Manifests::read(store).await?;
        let sequence = Sequence::open(store).await?;
        let (timeline, flushes) = (
            sequence.timeline().await?,
            sequence.flushes(LISTED_MAX).await?,
        );
        let mut state = self.state.lock();
        state.resume_after(sequence.tail, sequence.next);
        (state.timeline, state.flushes, state.backups) = (timeline, flushes, manifests.backups());
        state.fork.clone_from(&destination.fork);
        Ok((destination, manifests))
    }

    /// Keeps the list of backups current. Returns if the store was emptied, or another Pipeline or pod has written to it.
    async fn watch(&self, mut destination: Destination<'_>, mut manifests: Manifests) {
        loop {
            for _ in 0..REFRESH_PERIODS_IDLE {
                sleep(REFRESH).await;
                if self.is_overtaken(&destination.store).await {
                    return;
                }
                if !self.state.lock().is_recoverable() {
                    break;
                }
            }
            if destination.is_current().await == Ok(false) {
                return;
            }
            match manifests.refreshed(&destination.store).await {
                Ok(refreshed) => {
                    manifests = refreshed;
                    self.state.lock().backups = manifests.backups();
                }
                Err(failure) => {
                    warn!("{}", failure.message);
                    destination.reopen();
                    sleep(PAUSE_MAX).await;
                }
            }
        }
    }

    /// Whether another writer has added a segment while the archiver had nothing to store. Discovering that only when it
    /// stores its first segment would cost the archiver its connection to a restored group.
    async fn is_overtaken(&self, store: &Store) -> bool {
        let next = || self.state.lock().next_while_idle();
        let Some(number) = next() else {
            return false;
        };
        matches!(store.size(&sequence::key(number)).await, Ok(Some(_))) && next() == Some(number)
    }

    /// Follows one server after another, until the process is stopped.
    async fn follow(
        &self,
        sources: &mut Sources<'_>,
        mut destination: Destination<'_>,
    ) -> Result<(), Restart> {
        let mut pause = PAUSE_MIN;
        // The later of SIGTERM and the end of the last connection.
        let (mut left, mut gone_since) = (None, Instant::now());
        loop {
            let attached = self
                .end
                .run_until_cancelled(Box::pin(sources.attach()))
                .await;
            // A stopping replica waits for this connection, and the master for that replica.
            drop(left.take());
            match attached {
                None => return Ok(()),
                Some(Err(failure)) => {
                    self.state.lock().disconnected(Some(&failure));
                    if !self.stop.is_cancelled() {
                        gone_since = Instant::now();
                    }
                    let is_complete = self.state.lock().has_final_write();
                    if is_complete || gone_since.elapsed() > GONE_AFTER {
                        self.seal(&mut destination).await?;
                        if self.stop.is_cancelled() {
                            return Ok(());
                        }
                    }
                }
                Some(Ok((client, server, start))) => {
                    info!(position = %start.position, master = server.info.is_master(), "following a server");
                    let cutter = {
                        let state = self.state.lock();
                        Cutter::new(start, state.tail.as_ref(), state.next, Timestamp::now())
                    };
                    self.state.lock().connected(&server, cutter.run());
                    let (queue, queued) = mpsc::channel(QUEUED_SEGMENTS_MAX);
                    let receive = async {
                        let leave = Box::pin(sources.watch(&server));
                        let client = receive::run(self, client, cutter, queue, leave).await;
                        Ok(client.filter(|_| !server.info.is_master()))
                    };
                    left = tokio::try_join!(receive, self.write(&mut destination, queued))?.0;
                    (pause, gone_since) = (PAUSE_MIN, Instant::now());
                }
            }
            let is_sealed = self.state.lock().is_sealed();
            pause = pause.min(if is_sealed { SEARCH_PAUSE } else { REFRESH });
            back_off(&mut pause).await;
        }
    }

    /// Records that the group has stopped, so that a successor can take the store over at once.
    async fn seal(&self, destination: &mut Destination<'_>) -> Result<(), Restart> {
        let Some(header) = self.state.lock().seal() else {
            return Ok(());
        };
        info!(seal = ?header.seal, "the group has stopped");
        let object = segment::encode(&header, &[]);
        self.append(
            destination,
            Cut {
                header,
                object,
                first_write: None,
                has_migration: false,
            },
        )
        .await
    }

    /// Stores segments strictly in order, so that the archive has no holes.
    async fn write(
        &self,
        destination: &mut Destination<'_>,
        mut queued: mpsc::Receiver<Cut>,
    ) -> Result<(), Restart> {
        let mut check = SlotCheck::new(self);
        while let Some(cut) = queued.recv().await {
            if check.has_migration(&cut).await {
                return Err(Restart::Migration);
            }
            self.append(destination, cut).await?;
        }
        Ok(())
    }

    async fn append(&self, destination: &mut Destination<'_>, cut: Cut) -> Result<(), Restart> {
        let (key, mut pause) = (sequence::key(cut.header.number()), PAUSE_MIN);
        loop {
            let created = destination.store.create(&key, cut.object.clone()).await;
            self.state.lock().set_store_failure(created.as_ref().err());
            match created {
                Ok(true) => break,
                Ok(false) => return Err(Restart::Overtaken),
                Err(_) => back_off(&mut pause).await,
            }
            destination.reopen();
        }
        self.state.lock().stored(cut);
        Ok(())
    }
}

async fn back_off(pause: &mut Duration) {
    sleep(*pause).await;
    *pause = PAUSE_MAX.min(*pause * 2);
}
