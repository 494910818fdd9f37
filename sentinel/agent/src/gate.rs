//! Synchronous replication for unmodified clients: a proxy that holds the server's replies until enough replicas have the writes
//! behind them. It needs no parsing of client traffic for that.
//!
//! ```text
//!  client ──▶ gate ──▶ server      1. Queue each chunk of reply bytes.
//!              │  └─ INFO ─▶       2. Then read the server's replication offset.
//!              └─ INFO ─▶ replicas 3. Release the chunk once enough replicas report that offset.
//! ```
//!
//! The gate listens while its [configuration file](config) exists, and holds replies unless that file sets the mode `Passing`.
//! Connections run on a thread of their own ([`worker`]), so that load cannot delay the lease. The tasks here and in [`term`],
//! [`bypass`] and [`watchdog`] run on the agent's main thread, and exchange [messages](orders) with the worker. Both threads update
//! the gate's status and metrics.

mod bypass;
mod config;
mod ledger;
mod orders;
mod sample;
mod term;
mod watchdog;
mod worker;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use duke_resp::Frame;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use self::config::Config;
use self::orders::{Login, Orders, View};
use self::worker::Worker;
use crate::beat;
use crate::dukes::Dukes;
use crate::link::kept::KeptLink;
use crate::monitor::Monitor;
use crate::relay::rounds;
use crate::settings::Settings;
use crate::status::Status;

/// The interval between reads of the configuration file and of the server's settings.
const PERIOD: Duration = Duration::from_secs(1);
/// The interval while the gate is open, or the server has not answered.
const SHORT_PERIOD: Duration = Duration::from_millis(250);
/// How long connections may take to finish when the gate closes.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The main thread's side of the gate.
#[derive(Debug)]
pub(crate) struct Gate {
    settings: Settings,
    file: PathBuf,
    /// `HOST:PORT` of the master's Service.
    service: Option<String>,
    dukes: Dukes,
    monitor: Arc<Monitor>,
    status: Arc<Status>,
    orders: watch::Sender<Orders>,
    view: watch::Sender<View>,
    /// Whether clients are being forwarded to the server's successor.
    is_forwarding: watch::Sender<bool>,
    /// When forwarding has to end, once the pod is stopping.
    stops_at: OnceLock<Instant>,
}

impl Gate {
    /// Returns `None` without `--followers`, because the gate's file is in the same directory as that one.
    pub(crate) fn new(
        settings: &Settings,
        service: Option<String>,
        dukes: Dukes,
        monitor: Arc<Monitor>,
        status: Arc<Status>,
    ) -> Option<Self> {
        Some(Self {
            file: settings.followers.as_ref()?.with_file_name(config::FILE),
            settings: settings.clone(),
            service,
            dukes,
            monitor,
            status,
            orders: watch::Sender::default(),
            view: watch::Sender::default(),
            is_forwarding: watch::Sender::new(false),
            stops_at: OnceLock::new(),
        })
    }

    /// Opens the gate when its file appears, and closes it when the file is removed.
    pub(crate) async fn run(&self) -> ! {
        loop {
            let outcome = match Config::read(&self.file) {
                Ok(Some(config)) => self.serve(config).await,
                Ok(None) => {
                    self.status.gate.configure(None);
                    Ok(())
                }
                Err(error) => Err(error),
            };
            let error = outcome.err().map(|error| error.to_string());
            if self.status.gate.set_error(error.clone())
                && let Some(error) = error
            {
                warn!(error, "cannot open the gate");
            }
            sleep(beat::until_next(PERIOD)).await;
        }
    }

    /// The ports on which the gate listens; none while it is closed.
    pub(crate) fn ports(&self) -> Vec<u16> {
        let config = self.orders.borrow().config;
        let tls = self.settings.tls_port.and(config).map(|it| it.tls_port);
        config.map(|it| it.port).into_iter().chain(tls).collect()
    }

    /// The server has begun to exit. Its sockets can stay open for as long as the kernel needs to free its memory.
    pub(crate) fn note_exit(&self) {
        self.orders.send_modify(|orders| orders.exits += 1);
    }

    /// The pod is stopping, and has to be done by `deadline`.
    pub(crate) fn stop_by(&self, deadline: Instant) {
        self.stops_at
            .get_or_init(|| rounds::stop_time(Instant::now(), deadline));
        self.status.gate.note_stop();
    }

    /// Waits until no client is forwarded any more.
    pub(crate) async fn wait_for_end(&self) {
        drop(self.is_forwarding.subscribe().wait_for(|it| !it).await);
    }

    /// Runs the gate until its file is removed or names other ports.
    async fn serve(&self, config: Config) -> io::Result<()> {
        self.status.gate.configure(Some(config.mode));
        self.view.send_replace(View::default());
        self.orders.send_replace(Orders::new(config));
        let worker = Worker {
            settings: self.settings.clone(),
            tls: self.dukes.tls.clone(),
            status: Arc::clone(&self.status),
            orders: self.orders.subscribe(),
            view: self.view.clone(),
        };
        let ended = worker.start(&config)?;
        info!(mode = ?config.mode, port = config.port, "opened the gate");
        self.status.gate.set_error(None);
        self.status.gate.set_open(true);
        let server = KeptLink::new(self.settings.server.clone(), self.settings.users.clone());
        let grace = self.settings.grace_period;
        tokio::select! {
            () = self.follow_file(&self.file, config) => {}
            never = self.follow_server(&server) => never,
            never = Box::pin(self.follow_terms()) => never,
            never = Box::pin(self.disconnect_direct_clients(&server)) => never,
            never = Box::pin(watchdog::run(&self.status.gate, &self.monitor, &self.dukes, grace)) => never,
        }
        self.orders.send_replace(Orders::default());
        drop(timeout(CLOSE_TIMEOUT, ended).await);
        self.set_forwarding(false);
        self.status.gate.set_open(false);
        info!("closed the gate");
        Ok(())
    }

    async fn follow_file(&self, file: &Path, mut applied: Config) {
        loop {
            sleep(SHORT_PERIOD).await;
            match Config::read(file) {
                Ok(Some(config)) if config == applied => {}
                Ok(Some(config)) if config.has_ports_of(&applied) => {
                    info!(mode = ?config.mode, "reconfigured the gate");
                    self.status.gate.configure(Some(config.mode));
                    self.orders.send_modify(|it| it.config = Some(config));
                    applied = config;
                }
                Ok(_) => return,
                // An unreadable file must not turn synchronous replication off.
                Err(error) => {
                    if self.status.gate.set_error(Some(error.to_string())) {
                        warn!(%error, "keeping the gate's configuration");
                    }
                    continue;
                }
            }
            self.status.gate.set_error(None);
        }
    }

    /// Keeps the worker informed of the server's connection settings and replication login.
    async fn follow_server(&self, server: &KeptLink) -> ! {
        loop {
            let request = [
                "CONFIG",
                "GET",
                "maxclients",
                "masteruser",
                "masterauth",
                "tcp-keepalive",
            ];
            let Ok(reply) = server.order(&request).await else {
                sleep(SHORT_PERIOD).await;
                continue;
            };
            let max_clients = setting(&reply, "maxclients").and_then(|it| it.parse().ok());
            let keepalive = setting(&reply, "tcp-keepalive").and_then(|it| it.parse().ok());
            let login = Login {
                user: setting(&reply, "masteruser").unwrap_or_default(),
                password: setting(&reply, "masterauth").unwrap_or_default(),
            };
            self.orders.send_if_modified(|orders| {
                let is_new = (orders.max_clients, orders.keepalive, &orders.login)
                    != (max_clients, keepalive, &login);
                (orders.max_clients, orders.keepalive, orders.login) =
                    (max_clients, keepalive, login);
                is_new
            });
            sleep(PERIOD).await;
        }
    }

    fn set_forwarding(&self, is_forwarding: bool) {
        self.is_forwarding.send_replace(is_forwarding);
        self.status.gate.set_forwarding(is_forwarding);
    }
}

/// One value in the reply to `CONFIG GET`.
fn setting(reply: &Frame, name: &str) -> Option<String> {
    let mut pairs = reply.as_array()?.chunks_exact(2);
    let pair = pairs.find(|pair| pair[0].as_text().is_some_and(|it| it == name))?;
    String::from_utf8(pair[1].as_text()?.to_vec()).ok()
}
