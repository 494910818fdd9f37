//! The `restore` subcommand: acts as the master of a new Pipeline's servers, and sends each a snapshot and the stream after it.
//!
//! The servers are replicas during the restore, so they expire no keys and replayed commands have their original effect.

mod databases;
mod dump;
mod feed;
mod plan;
mod progress;
mod replay;
mod shard;

use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use pipeline_mover_api::restore::Config;
use pipeline_mover_api::{Cause, Failure, Owner};
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tracing::{info, warn};

pub(crate) use self::shard::{choose, stored_slots};
use self::{plan::Plan, progress::Progress};
use crate::destination::Claimant;
use crate::segment::{self, Header, Seal};
use crate::sequence::{self, Sequence};
use crate::store::Store;
use crate::{group, listener, owner, status};

/// The number of servers that are fed at once. Others wait, which bounds memory use.
const CONCURRENT_FEEDS: usize = 3;

struct Restore {
    config: Config,
    is_shard: bool,
    /// The replication ID that the mover presents. It is new for each process, so a server with part of an earlier attempt
    /// starts again.
    history: String,
    /// Chosen once, so that all servers receive the same bytes.
    plan: OnceLock<Plan>,
    slot_map: OnceLock<Vec<String>>,
    feeds: Semaphore,
    progress: Mutex<Progress>,
}

enum Found {
    Plan(Box<Plan>),
    /// The slots of each shard, if the operator asked only for those.
    SlotMap(Vec<String>),
}

impl From<Plan> for Found {
    fn from(plan: Plan) -> Self {
        Self::Plan(Box::new(plan))
    }
}

impl Restore {
    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) async fn run(config: Config) -> anyhow::Result<()> {
    let listen = config.listen;
    let restore = Arc::new(Restore {
        is_shard: config.shard.is_some(),
        config,
        history: format!(
            "{:032x}{:08x}",
            rand::random::<u128>(),
            rand::random::<u32>()
        ),
        plan: OnceLock::new(),
        slot_map: OnceLock::new(),
        feeds: Semaphore::new(CONCURRENT_FEEDS),
        progress: Mutex::default(),
    });
    for port in [listen.port, listen.tls_port] {
        let socket = listener::bind((listen.address, port).into())?;
        let settings = group::listen(socket.local_addr()?, &restore.config.group);
        info!(port = settings.address.port(), "accepting servers");
        let restore = Arc::clone(&restore);
        tokio::spawn(listener::serve(
            socket,
            move || settings.clone(),
            move |replica| feed::serve(Arc::clone(&restore), replica),
        ));
    }
    let reader = Arc::clone(&restore);
    status::spawn(&listen, move || {
        let plan = reader.plan.get();
        let mut coverage = plan.map(|plan| plan.coverage.clone()).unwrap_or_default();
        coverage.slot_map = reader.slot_map.get().cloned().unwrap_or_default();
        reader.progress().status(plan, &reader.history, coverage)
    })?;
    let mut is_fenced = false;
    let plan = loop {
        match Box::pin(find(&restore.config, &mut is_fenced)).await {
            Ok(Found::Plan(plan)) => break *plan,
            Ok(Found::SlotMap(slot_map)) => {
                info!(shards = slot_map.len(), "found the slot map");
                restore.progress().recover();
                restore.slot_map.get_or_init(|| slot_map);
                return pending().await;
            }
            Err(failure) => {
                let pause = restore.progress().fail(failure);
                sleep(pause).await;
            }
        }
    };
    info!(
        snapshot = plan.dump.key,
        omitted = plan.coverage.omitted,
        bytes = plan.total_bytes(),
        time = plan.time.map(|time| time.to_string()),
        "found the target"
    );
    restore.progress().recover();
    restore.plan.get_or_init(|| plan);
    pending().await
}

async fn find(config: &Config, is_fenced: &mut bool) -> Result<Found, Failure> {
    let Some(heir) = &config.heir else {
        return Box::pin(find_in(config)).await;
    };
    let claimant = Claimant {
        store: &config.store,
        owner: heir,
        inherits: true,
        kept_data: None,
        shard: config.shard.as_ref().map(|it| it.index),
    };
    let destination = claimant.open().await?;
    if !*is_fenced {
        fence(&destination.store, heir).await?;
        *is_fenced = true;
    }
    let config = Config {
        store: destination.config.clone(),
        ..config.clone()
    };
    let mut found = match (Box::pin(find_in(&config)).await, &destination.fork) {
        // The group had data, so it must not start empty.
        (Err(failure), Some(_)) if failure.cause == Cause::BackupNotFound => {
            let owner = owner::read(&Store::open(claimant.store)?).await?;
            let message = format!(
                "The store belongs to the Pipeline with UID {}, and this one has no backup in its fork. To restore the \
                 store's data, delete this Pipeline and create it again",
                owner.map(|it| it.uid).unwrap_or_default()
            );
            return Err(Failure::new(Cause::StoreOwnedByOther, message));
        }
        (found, _) => found?,
    };
    if let Found::Plan(plan) = &mut found {
        plan.store.get_or_insert(config.store);
        match destination.omitted_fork().await {
            Ok(None) => {}
            Ok(Some(clause)) => {
                let others = plan.coverage.omitted.take().map(|it| it + "; ");
                plan.coverage.omitted = Some(others.unwrap_or_default() + &clause);
            }
            Err(failure) => warn!("{}", failure.message),
        }
    }
    Ok(found)
}

async fn find_in(config: &Config) -> Result<Found, Failure> {
    let heir = config.heir.as_ref();
    let found = match (&config.shard, heir) {
        (Some(shard), _) => return shard::find(config, shard, heir).await,
        (None, Some(_)) => Plan::for_heir(&Store::open(&config.store)?).await,
        (None, None) => Plan::find(&config.store, &config.target).await,
    };
    shard::whole(config, found).await.map(Found::from)
}

/// Writes a seal as the next segment, so that no archiver can append writes of the former servers after the restore has
/// been planned.
async fn fence(store: &Store, heir: &Owner) -> Result<(), Failure> {
    let sequence = Sequence::open(store).await?;
    sequence.check_tail()?;
    let Some(tail) = sequence.tail else {
        return Ok(());
    };
    // An earlier heir may have accepted writes without ever archiving.
    let outdated = owner::predecessors(store).await?.outdated;
    let earlier = tail.heir.as_ref();
    let may_have_served = earlier.is_some_and(|uid| *uid != heir.uid && !outdated.contains(uid));
    let seal = tail.seal.filter(|_| !may_have_served);
    let header = Header {
        heir: Some(heir.uid.clone()),
        ..tail.sealed(seal.unwrap_or(Seal::Unconfirmed))
    };
    let key = sequence::key(header.number());
    let created = store.create(&key, segment::encode(&header, &[])).await?;
    let busy = || {
        Failure::new(
            Cause::StoreOwnedByOther,
            "An archiver still writes to the store",
        )
    };
    created.then_some(()).ok_or_else(busy)
}
