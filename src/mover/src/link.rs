//! `pipeline-mover link`: relays the replication stream of a source, which is another group or server, to the servers of a
//! standby Pipeline.
//!
//! The link holds no data. It monitors the source's master, and gives each server its own connection to a replica of the source,
//! which hides the standby from the source's Sentinels. If the source has no usable replica, it connects to the master instead.
//! The submodules `state`, `guard` and `checks` do no I/O.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::Context as _;
use duke_http::{Page, StatusCode, Uri};
use jiff::Timestamp;
use pipeline_mover_api::cluster::{self, FenceReport};
use pipeline_mover_api::link::{Cause, Config, LoginReport, Passwords, Settings, Status};
use pipeline_mover_api::{HEALTH_PATH, STATUS_PATH};
use serde::Serialize;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use self::shard::Monitor;
use self::state::State;
use crate::{listener, status};

mod checks;
mod commands;
mod fence;
mod frame;
mod guard;
mod logins;
mod relay;
mod settings;
mod shard;
mod source;
mod state;
mod stop;
mod topology;
mod upstream;

const RELOAD_INTERVAL: Duration = Duration::from_millis(250);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The shorter interval for a fenced source, so that the link notices a fence that is lifted only briefly.
const PROBE_INTERVAL_FENCED: Duration = Duration::from_millis(100);
/// Bounds the load that status requests can put on the source.
const PROBE_INTERVAL_MIN: Duration = Duration::from_millis(20);
/// How long a request waits for a new probe.
const PROBE_WAIT: Duration = Duration::from_millis(800);
const HTTP_TIMEOUT: Duration = Duration::from_secs(5);

/// What the link's tasks share.
struct Link {
    state: Mutex<State>,
    probe_requested: Notify,
    probe_finished: Notify,
}

#[derive(Serialize)]
struct StatusPage {
    #[serde(flatten)]
    status: Status,
    #[serde(flatten)]
    settings: Settings,
    #[serde(flatten)]
    cluster: cluster::Report,
}

/// Runs the link with the configuration file at `path`. Returns only if it cannot start.
pub(crate) async fn run(path: PathBuf) -> anyhow::Result<()> {
    let config = read(&path)?;
    let bind = |address| listener::bind(address).with_context(|| format!("listening at {address}"));
    let (servers, http) = (bind(config.listen.address)?, bind(config.http)?);
    let (port, http_port) = (servers.local_addr()?.port(), http.local_addr()?.port());
    info!(port, http_port, "listening");
    let link = Arc::new(Link {
        state: Mutex::new(State::new(config)),
        probe_requested: Notify::new(),
        probe_finished: Notify::new(),
    });
    let (for_servers, for_http) = (Arc::clone(&link), Arc::clone(&link));
    let listen = || link.state().config().listen.clone();
    let relay = move |replica| relay::serve(Arc::clone(&for_servers), replica);
    let pages = move |uri| Arc::clone(&for_http).page(uri);
    tokio::select! {
        never = listener::serve(servers, listen, relay) => never,
        never = duke_http::serve(http, HTTP_TIMEOUT, Duration::ZERO, pages) => never,
        never = link.monitor() => never,
        never = link.reload(&path) => never,
    }
}

/// Sets or lifts the write fence on the source in the configuration file at `path`.
///
/// If `partial` gives the address of a server that responds, it fences as many servers as it can.
pub(crate) async fn fence(
    path: &Path,
    lifts: bool,
    partial: Option<String>,
) -> anyhow::Result<FenceReport> {
    Ok(fence::run(read(path)?.source, lifts, partial).await)
}

/// Checks the users of the source that the configuration file at `path` names against the passwords on standard input.
pub(crate) async fn logins(path: &Path) -> anyhow::Result<LoginReport> {
    // The parser's error could quote a password.
    let passwords: Option<Passwords> = serde_json::from_reader(io::stdin()).ok();
    let passwords = passwords
        .context("standard input must be a JSON object with a list of passwords for each user")?;
    let source = read(path)?.source;
    Box::pin(logins::run(&source, &passwords)).await
}

fn read(path: &Path) -> anyhow::Result<Config> {
    let context = || format!("reading the configuration {}", path.display());
    serde_json::from_slice(&fs::read(path).with_context(context)?).with_context(context)
}

impl Link {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn reload(&self, path: &Path) -> ! {
        let mut was_valid = true;
        loop {
            sleep(RELOAD_INTERVAL).await;
            let result = read(path).map(|config| self.state().configure(config));
            if was_valid && let Err(error) = &result {
                warn!("keeping the previous configuration: {error:#}");
            }
            was_valid = result.is_ok();
        }
    }

    async fn monitor(&self) -> ! {
        let mut monitor = Monitor::default();
        let (mut pause, mut reported) = (PROBE_INTERVAL_MIN, None);
        loop {
            let Config { source, shard, .. } = self.state().config().clone();
            let asked = Timestamp::now();
            let outcome = Box::pin(monitor.probe(&source, shard.as_ref())).await;
            pause = match outcome.probe.as_ref().map_err(|problem| problem.cause) {
                Ok(_) => PROBE_INTERVAL_MIN,
                // A failover of the source causes this error too, and should not keep the standby waiting.
                Err(Cause::SourceUnreachable) => (pause * 2).min(Duration::from_secs(2)),
                Err(_) => (pause * 2).min(Duration::from_secs(15)),
            };
            self.state().conclude(outcome, Instant::now(), asked);
            self.probe_finished.notify_waiters();
            let Status { problem, fence, .. } = self.state().status(Instant::now());
            match &problem {
                _ if problem == reported => {}
                Some(problem) => warn!(cause = ?problem.cause, "{}", problem.message),
                None => info!("the source is available"),
            }
            reported = problem;
            sleep(pause).await;
            let interval = fence.map_or(PROBE_INTERVAL, |_| PROBE_INTERVAL_FENCED);
            timeout(
                interval.saturating_sub(pause),
                self.probe_requested.notified(),
            )
            .await
            .ok();
        }
    }

    /// Requests a probe of the master, and returns whether one finished in time.
    async fn refresh(&self) -> bool {
        let finished = self.probe_finished.notified();
        self.probe_requested.notify_one();
        let is_failing = self.state().is_probe_failing();
        !is_failing && timeout(PROBE_WAIT, finished).await.is_ok()
    }

    async fn page(self: Arc<Self>, uri: Uri) -> Page {
        match uri.path() {
            HEALTH_PATH => Page::line(StatusCode::OK, "ok"),
            STATUS_PATH => {
                let is_fresh = self.refresh().await;
                let state = self.state();
                let mut status = state.status(Instant::now());
                status.fence = status.fence.filter(|_| is_fresh);
                let source_settings = state.master().map(|it| it.settings.clone());
                status::json(&StatusPage {
                    status,
                    settings: Settings {
                        source_settings: source_settings.unwrap_or_default(),
                    },
                    cluster: state.report.clone(),
                })
            }
            _ => Page::missing(),
        }
    }
}
