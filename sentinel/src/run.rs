//! Starts Duke in managed or standalone mode, and runs it until a signal or `SHUTDOWN`.
//!
//! Startup reads the configuration, passwords and state, and then opens all listeners. Only after that does Duke write its state or
//! contact a peer. A second Duke on a busy port therefore exits without changing any file but its log.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use duke_core::driver::{Driver, Limits};
use duke_core::sentinel_conf;
use duke_core::settings::{self, Settings, TlsSettings};
use duke_core::{Durable, Engine, Time};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::timeout;
use tracing::{info, warn};

use crate::connection::client::accept;
use crate::connection::listener::{Listener, listen};
use crate::connection::places::places;
use crate::connection::shared::{Port, Shared};
use crate::connection::tls::{Source, Tls, Watch};
use crate::errand::Errands;
use crate::error::RunError;
use crate::event_loop::{Ended, EventLoop, Links, channels};
use crate::ready::Ready;
use crate::secret;
use crate::store::{self, BootMarker, Form, Instance, Store, StoreError};
use crate::{daemon, log, metrics, standalone};

/// Connection slots that are reserved for a managed group's other Dukes, agents and operator.
const RESERVED_PLACES: usize = 64;
/// How long running scripts may delay the exit. Redis Sentinel does not wait for them.
const SCRIPTS_PATIENCE: Duration = Duration::from_secs(2);
/// How long the final sync of the state file may delay the exit.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs Duke with the configuration file at `config` and further `lines` of configuration.
///
/// Returns after a termination signal or `SHUTDOWN`.
///
/// # Errors
///
/// Duke could not start. It has not written its state in that case.
pub async fn run(config: &Path, lines: &[String]) -> Result<(), RunError> {
    let mut terminate = signal(SignalKind::terminate()).map_err(RunError::Signal)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(RunError::Signal)?;
    let mut hangup = signal(SignalKind::hangup()).map_err(RunError::Signal)?;
    let bytes = fs::read(config).map_err(|source| RunError::Unreadable {
        path: config.to_owned(),
        source,
    })?;
    let text = sentinel_conf::decode(&store::recover(bytes));
    if sentinel_conf::is_managed(&text) {
        log::start(None, None);
        let (driver, writer) = assemble(configure(text, lines)?)?;
        tokio::select! {
            _ = terminate.recv() => info!(signal = "SIGTERM", "ended"),
            _ = interrupt.recv() => info!(signal = "SIGINT", "ended"),
            () = driver => {}
        }
        if timeout(SYNC_TIMEOUT, writer).await.is_err() {
            warn!("the disk is too slow to sync the state file before the exit");
        }
        return Ok(());
    }
    let Some(running) = standalone::assemble(config, &text, lines)? else {
        return Ok(());
    };
    let standalone::Running {
        driver,
        leavings,
        scripts,
        files,
    } = running;
    let reading = async {
        while hangup.recv().await.is_some() {
            let files = files.clone();
            // The only possible error is a panic.
            drop(spawn_blocking(move || files.read_again()).await);
        }
        std::future::pending::<()>().await;
    };
    let mut crash = None;
    tokio::select! {
        _ = terminate.recv() => info!(signal = "SIGTERM", "ended"),
        _ = interrupt.recv() => info!(signal = "SIGINT", "ended"),
        () = reading => {}
        ended = driver => if let Ended::Crashed(status) = ended {
            crash = Some(status);
        }
    }
    daemon::stops();
    // Give notification scripts time to finish.
    if timeout(SCRIPTS_PATIENCE, scripts.ended()).await.is_err() {
        warn!("left scripts running");
    }
    if let Some(status) = crash {
        log::finish();
        std::process::exit(status.into());
    }
    for path in leavings {
        // The file may already have been removed.
        drop(fs::remove_file(path));
    }
    Ok(())
}

/// Reads the configuration: the file's lines, then those of the command line.
fn configure(mut text: String, lines: &[String]) -> Result<Settings, RunError> {
    for line in lines {
        text.push('\n');
        text.push_str(line);
    }
    settings::parse(&text).map_err(RunError::Config)
}

/// Opens every socket, then starts all tasks; returns the driver, and the task that writes its state.
fn assemble(
    mut settings: Settings,
) -> Result<(impl Future<Output = ()>, JoinHandle<()>), RunError> {
    let (users, secrets) = (settings.users.clone(), secret::all(&settings.users)?);
    let instance = Instance::from_environment();
    let kept = remember(&settings.state, &instance)?;
    let (tls, certificates) = set_up_tls(&mut settings)?;
    let listen =
        |port| listen(&settings.bind, port).map_err(|source| RunError::Listen { port, source });
    let listeners = listen(settings.port)?;
    let external = settings.external_port.map(listen).transpose()?;
    let metrics = settings.metrics_port.map(listen).transpose()?;
    let ready = settings.ready_port.map(listen).transpose()?;

    let (senders, sources) = channels();
    info!(port = settings.port, kept = kept.is_some(), "started");
    if !users.as_os_str().is_empty() {
        tokio::spawn(secret::watch(
            users,
            secrets.clone(),
            senders.errands.clone(),
        ));
    }
    if let Some(certificates) = certificates {
        tokio::spawn(certificates.run(senders.errands.clone()));
    }
    let state = settings.state.clone();
    let (store, writer) = Store::start(state, Form::Sealed, instance, senders.durable);
    let limits = limits(settings.clients_max);
    let external_port = Port::external(limits.clients_max);
    let engine = Engine::new(settings, secrets, kept, rand::random(), Time::default());
    let shared = Shared::start(Driver::new(engine, limits), None, senders.clients);
    for listener in metrics.into_iter().flatten() {
        tokio::spawn(metrics::serve(tls.http_port(listener), Arc::clone(&shared)));
    }
    let internal = listeners.into_iter().map(|it| (it, Port::Internal));
    let external = external.into_iter().flatten();
    for (listener, port) in internal.chain(external.map(|it| (it, external_port.clone()))) {
        let listener = match &tls.acceptor {
            Some(acceptor) => Listener::Either(listener, acceptor.clone()),
            None => Listener::Plain(listener),
        };
        tokio::spawn(accept(listener, port, Arc::clone(&shared)));
    }
    let (errands_of_driver, _no_scripts) = Errands::new(senders.errands);
    let driver = EventLoop {
        shared,
        store,
        ready: Ready::start(ready.into_iter().flatten().map(|it| tls.http_port(it))),
        links: Links::new(senders.links, tls.connector, false),
        errands: errands_of_driver,
    };
    let running = async move {
        let ended = driver.run(sources).await;
        info!(?ended, "ended");
    };
    Ok((running, writer))
}

/// Loads the certificates in managed mode, and returns the watcher that reloads them.
///
/// TLS stays off if the file of directives does not exist. A pod that was created before its group got certificates lacks that
/// file, and must still be able to restart.
fn set_up_tls(settings: &mut Settings) -> Result<(Tls, Option<Watch>), RunError> {
    let Some(TlsSettings { file, .. }) = settings.tls.clone() else {
        return Ok((Tls::default(), None));
    };
    if !file.exists() {
        warn!(file = %file.display(), "TLS is off because this file does not exist");
        settings.tls = None;
        return Ok((Tls::default(), None));
    }
    let port = settings.port;
    let (tls, watch) = Watch::start(Source::Own { file, port }).map_err(RunError::Tls)?;
    Ok((tls, Some(watch)))
}

/// Loads the state that an earlier process saved, if it is valid for this boot and instance.
fn remember(path: &Path, instance: &Instance) -> Result<Option<Durable>, RunError> {
    let unreadable = |source| StoreError::Unreadable {
        path: path.to_owned(),
        source,
    };
    if BootMarker::of(path).is_outdated().map_err(unreadable)? {
        warn!(path = %path.display(), "the machine stopped before the state file was synced; starting as a new Duke");
        return Ok(None);
    }
    let Some(text) = store::load(path)? else {
        return Ok(None);
    };
    if !instance.owns(&text) {
        warn!(path = %path.display(), "the state file belongs to another DUKE_INSTANCE; starting as a new Duke");
        return Ok(None);
    }
    let kept = Durable::read(&text);
    kept.map(Some).map_err(|source| RunError::State {
        path: path.to_owned(),
        source,
    })
}

/// Divides the connection slots between ordinary clients and the group's members. If file descriptors are scarce, each gets half.
fn limits(wanted: usize) -> Limits {
    let places = places(wanted.saturating_add(RESERVED_PLACES), 1);
    let clients_max = wanted.min(places.saturating_sub(RESERVED_PLACES).max(places / 2));
    Limits {
        clients_max,
        reserved: RESERVED_PLACES.min(places - clients_max),
        ..Limits::default()
    }
}
