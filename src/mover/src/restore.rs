//! The `restore` subcommand: acts as the master of a new Pipeline's servers, and sends each a snapshot and the stream after it.
//!
//! The servers are replicas meanwhile, so they expire no keys and replayed commands have their original effect.

mod feed;
mod plan;
mod progress;
mod replay;

use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use pipeline_mover_api::restore::Config;
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tracing::info;

use self::{plan::Plan, progress::Progress};
use crate::{group, listener, status};

/// Further servers wait, which bounds memory.
const CONCURRENT_FEEDS: usize = 3;

struct Restore {
    config: Config,
    /// New for each process, so that a server with part of an earlier attempt starts again.
    history: String,
    /// Chosen once, so that all servers receive the same bytes.
    plan: OnceLock<Plan>,
    feeds: Semaphore,
    progress: Mutex<Progress>,
}

impl Restore {
    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) async fn run(config: Config) -> anyhow::Result<()> {
    let listen = config.listen;
    let restore = Arc::new(Restore {
        config,
        history: format!(
            "{:032x}{:08x}",
            rand::random::<u128>(),
            rand::random::<u32>()
        ),
        plan: OnceLock::new(),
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
        reader.progress().status(reader.plan.get(), &reader.history)
    })?;
    let plan = loop {
        match Plan::find(&restore.config.store, &restore.config.target).await {
            Ok(plan) => break plan,
            Err(failure) => {
                let pause = restore.progress().fail(failure);
                sleep(pause).await;
            }
        }
    };
    info!(
        snapshot = plan.key,
        bytes = plan.total_bytes(),
        time = plan.time.map(|time| time.to_string()),
        "found the target"
    );
    restore.progress().recover();
    restore.plan.get_or_init(|| plan);
    pending().await
}
