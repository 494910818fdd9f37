//! The `archive` subcommand: follows a replica and appends its replication stream to the store.
//!
//! The receiver and the writer are joined by a short queue. When the store cannot keep up, the receiver disconnects, so that
//! the replica buffers nothing for it, and later continues from the replica's backlog.

mod attach;
mod cutter;
mod receive;
mod state;

use std::time::Duration;

use jiff::Timestamp;
use pipeline_mover_api::Failure;
use pipeline_mover_api::archive::{Config, LISTED_MAX};
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use self::cutter::{Cut, Cutter};
use self::state::Shared;
use crate::manifest::Manifests;
use crate::sequence::{self, Sequence};
use crate::store::Store;
use crate::{owner, status};

const QUEUED_SEGMENTS_MAX: usize = 6;
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How often the list of backups is read while the archive waits for one.
const REFRESH: Duration = Duration::from_secs(1);
/// Otherwise it is read once in this many periods.
const REFRESH_PERIODS_IDLE: u32 = 30;
/// How long queued segments may take to reach the store after SIGTERM.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) async fn run(config: &Config, stop: &CancellationToken) -> anyhow::Result<()> {
    let state = Shared::new();
    let reader = state.clone();
    status::spawn(&config.listen, move || reader.lock().status())?;
    let archiver = Archiver {
        config,
        state,
        stop,
    };
    let deadline = async {
        stop.cancelled().await;
        sleep(DRAIN_TIMEOUT).await;
    };
    tokio::select! {
        () = Box::pin(archiver.run()) => {}
        () = deadline => warn!("stopping with segments not stored"),
    }
    Ok(())
}

struct Archiver<'a> {
    config: &'a Config,
    state: Shared,
    stop: &'a CancellationToken,
}

/// Another archiver created the next segment first.
struct Overtaken;

impl Archiver<'_> {
    async fn run(&self) {
        while let Some((store, manifests)) = self.stop.run_until_cancelled(self.load()).await {
            tokio::select! {
                result = self.follow(store.clone()) => if result.is_err() {
                    info!("another archiver wrote the next segment; resuming after it");
                },
                () = self.watch(store, manifests) => {}
            }
            self.state.lock().abandon_queue();
            self.stop.run_until_cancelled(sleep(REFRESH)).await;
        }
    }

    async fn load(&self) -> (Store, Manifests) {
        let mut pause = PAUSE_MIN;
        loop {
            let loaded = self.try_load().await;
            self.state.lock().set_store_failure(loaded.as_ref().err());
            match loaded {
                Ok(loaded) => return loaded,
                Err(_) => back_off(&mut pause).await,
            }
        }
    }

    async fn try_load(&self) -> Result<(Store, Manifests), Failure> {
        let store = Store::open(&self.config.store)?;
        owner::claim(&store, &self.config.owner).await?;
        let manifests = Manifests::read(&store).await?;
        let sequence = Sequence::open(&store).await?;
        let (timeline, flushes) = (
            sequence.timeline().await?,
            sequence.flushes(LISTED_MAX).await?,
        );
        let mut state = self.state.lock();
        (state.next, state.tail) = (sequence.next, sequence.tail);
        (state.timeline, state.flushes, state.backups) = (timeline, flushes, manifests.backups());
        Ok((store, manifests))
    }

    /// Keeps the list of backups current. Returns if another Pipeline has taken the store over.
    async fn watch(&self, mut store: Store, mut manifests: Manifests) {
        loop {
            for _ in 0..REFRESH_PERIODS_IDLE {
                sleep(REFRESH).await;
                if !self.state.lock().is_recoverable() {
                    break;
                }
            }
            if matches!(owner::read(&store).await, Ok(Some(owner)) if owner.uid != self.config.owner.uid)
            {
                return;
            }
            match manifests.refreshed(&store).await {
                Ok(refreshed) => {
                    manifests = refreshed;
                    self.state.lock().backups = manifests.backups();
                }
                Err(failure) => {
                    warn!("{}", failure.message);
                    self.reopen(&mut store);
                    sleep(PAUSE_MAX).await;
                }
            }
        }
    }

    /// Follows one replica after another, until the process is stopped.
    async fn follow(&self, mut store: Store) -> Result<(), Overtaken> {
        let mut pause = PAUSE_MIN;
        loop {
            let timeline = self.state.lock().timeline.clone();
            let attach = Box::pin(attach::to_replica(self.config, &timeline));
            match self.stop.run_until_cancelled(attach).await {
                None => return Ok(()),
                Some(Err(failure)) => self.state.lock().disconnected(Some(&failure)),
                Some(Ok((client, start))) => {
                    info!(position = %start.position, "following a replica");
                    let cutter = {
                        let state = self.state.lock();
                        Cutter::new(start, state.tail.as_ref(), state.next, Timestamp::now())
                    };
                    let (queue, queued) = mpsc::channel(QUEUED_SEGMENTS_MAX);
                    let receive = async {
                        receive::run(self, client, cutter, queue).await;
                        Ok(())
                    };
                    tokio::try_join!(receive, self.write(&mut store, queued))?;
                    pause = PAUSE_MIN;
                }
            }
            pause = pause.min(REFRESH);
            back_off(&mut pause).await;
        }
    }

    /// Stores segments strictly in order, so that the archive has no holes.
    async fn write(
        &self,
        store: &mut Store,
        mut queued: mpsc::Receiver<Cut>,
    ) -> Result<(), Overtaken> {
        while let Some(cut) = queued.recv().await {
            let (key, mut pause) = (sequence::key(cut.header.number()), PAUSE_MIN);
            loop {
                let created = store.create(&key, cut.object.clone()).await;
                self.state.lock().set_store_failure(created.as_ref().err());
                match created {
                    Ok(true) => break,
                    Ok(false) => return Err(Overtaken),
                    Err(_) => back_off(&mut pause).await,
                }
                self.reopen(store);
            }
            self.state.lock().stored(cut);
        }
        Ok(())
    }

    /// Picks up rotated credentials.
    fn reopen(&self, store: &mut Store) {
        match Store::open(&self.config.store) {
            Ok(reopened) => *store = reopened,
            Err(failure) => warn!("{failure}"),
        }
    }
}

async fn back_off(pause: &mut Duration) {
    sleep(*pause).await;
    *pause = PAUSE_MAX.min(*pause * 2);
}
