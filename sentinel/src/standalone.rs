//! Starts Duke in standalone mode, from a sentinel.conf that Duke also rewrites with its state.
//!
//! The order is that of Redis Sentinel: read the configuration, change the directory and open all listeners. Only then are the PID
//! file and the state written, so a second process with the same configuration fails at a busy TCP port without overwriting them.

use std::fs::{self, OpenOptions};
use std::io::{Write as _, stderr};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use duke_core::driver::{Driver, Limits};
use duke_core::sentinel_conf::{Conf, ConfError, Included, ServerConf, decode};
use duke_core::{Engine, ErrandInput, Time};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tracing::info;

use crate::connection::client::accept;
use crate::connection::listener::{Listener, listen, listen_locally};
use crate::connection::places::places;
use crate::connection::shared::{Port, Shared};
use crate::connection::tls::{Source, Tls, Watch};
use crate::daemon::{self, Place};
use crate::errand::{Errands, Scripts, is_executable, read_text};
use crate::error::RunError;
use crate::event_loop::{Ended, EventLoop, Links, channels};
use crate::log::{self, LogFile};
use crate::ready::Ready;
use crate::store::{Form, Instance, Store, recover};

/// The default PID file of a daemon, as in Redis.
const PIDFILE: &str = "/var/run/redis.pid";
const NO_SYSLOG: &str =
    "syslog-enabled is ignored: Duke logs to its logfile, or to standard output";

/// A Duke whose sockets are open.
pub(crate) struct Running<D> {
    pub(crate) driver: D,
    /// The files to remove at exit: the PID file and the Unix socket.
    pub(crate) leavings: Vec<PathBuf>,
    pub(crate) scripts: Scripts,
    pub(crate) files: Files,
}

/// Opens all sockets, and then starts all tasks. Returns `None` if this process has started a daemon instead.
pub(crate) fn assemble(
    path: &Path,
    text: &str,
    added: &[String],
) -> Result<Option<Running<impl Future<Output = Ended>>>, RunError> {
    let mut conf = Conf::read_including(text, added, &include).map_err(RunError::Conf)?;
    if conf.server.wants_syslog {
        // Print to standard error, because the log may be discarded.
        drop(writeln!(stderr(), "{NO_SYSLOG}"));
    }
    let Some(place) = daemon::place(&conf.server) else {
        let begun = daemon::start().map_err(RunError::Background)?;
        return begun.then_some(None).ok_or(RunError::Told);
    };
    let Prepared {
        path,
        listeners,
        tls: (tls, watch),
        leavings,
    } = prepare(&mut conf, path, place)?;

    let (senders, sources) = channels();
    info!(
        port = conf.server.port,
        tls_port = conf.server.tls_port,
        "started"
    );
    let (store, _writer) = Store::start(path, Form::Plain, Instance::default(), senders.durable);
    tokio::spawn(watch.run(senders.errands.clone()));
    let files = Files {
        server: conf.server.clone(),
        tls: tls.clone(),
        read: senders.errands.clone(),
    };
    let limits = Limits {
        clients_max: places(conf.server.clients_max, conf.masters.len()),
        ..Limits::default()
    };
    let idle_max = conf.server.idle_max;
    let engine = Engine::standalone(conf, rand::random(), Time::default());
    let shared = Shared::start(Driver::new(engine, limits), idle_max, senders.clients);
    for listener in listeners {
        tokio::spawn(accept(listener, Port::Internal, Arc::clone(&shared)));
    }
    let (errands_of_driver, scripts) = Errands::new(senders.errands);
    let driver = EventLoop {
        shared,
        store,
        ready: Ready::start([]),
        links: Links::new(senders.links, tls.connector, true),
        errands: errands_of_driver,
    };
    daemon::is_ready(place, files.server.supervised);
    let driver = async move {
        let ended = driver.run(sources).await;
        info!(?ended, "ended");
        ended
    };
    Ok(Some(Running {
        driver,
        leavings,
        scripts,
        files,
    }))
}

/// The files that `SIGHUP` reloads: certificates and the ACL file. The sentinel.conf is not reloaded, because Duke writes it.
#[derive(Clone)]
pub(crate) struct Files {
    server: ServerConf,
    tls: Tls,
    read: mpsc::UnboundedSender<ErrandInput>,
}

impl Files {
    /// Reloads the files. An invalid file leaves its previous settings active.
    pub(crate) fn read_again(&self) {
        daemon::reloads();
        match self.tls.renew(&Source::Conf(Box::new(self.server.clone()))) {
            Ok(()) => info!("reloading certificates and the ACL file"),
            Err(error) => {
                let error = anyhow::Error::from(error);
                tracing::error!(
                    "could not reload the certificates; keeping the current ones: {error:#}"
                );
            }
        }
        if let Some(path) = self.server.aclfile.clone() {
            let text = read_text(&path).map_err(|error| error.to_string());
            // This fails only while the process is shutting down.
            drop(self.read.send(ErrandInput::FileRead { path, text }));
        }
        daemon::reloaded();
    }
}

/// Reads the files of an `include`. As in Redis, a pattern may match no file, but a plain path must exist.
fn include(wanted: &str) -> Result<Vec<Included>, String> {
    if !wanted.contains(['*', '?', '[']) {
        return Ok(vec![included(Path::new(wanted))?]);
    }
    let found = glob::glob(wanted).map_err(|error| format!("invalid file pattern: {error}"))?;
    found
        .map(|path| included(&path.map_err(|error| error.to_string())?))
        .collect()
}

fn included(path: &Path) -> Result<Included, String> {
    let path_shown = path.display().to_string();
    let bytes = fs::read(path).map_err(|error| format!("can't open '{path_shown}': {error}"))?;
    Ok(Included {
        path: path_shown,
        text: decode(&bytes),
    })
}

/// The results of all startup steps that can fail.
struct Prepared {
    path: PathBuf,
    listeners: Vec<Listener>,
    tls: (Tls, Watch),
    leavings: Vec<PathBuf>,
}

fn prepare(conf: &mut Conf, path: &Path, place: Place) -> Result<Prepared, RunError> {
    // Resolve the path before changing the directory, because it may be relative.
    let path = fs::canonicalize(path).map_err(|source| RunError::Unreadable {
        path: path.to_owned(),
        source,
    })?;
    OpenOptions::new()
        .append(true)
        .open(&path)
        .map_err(|source| RunError::NotWritable {
            path: path.clone(),
            source,
        })?;
    enter(&conf.server)?;
    check_scripts(conf)?;
    read_users(conf)?;
    let log_to = open_log(&conf.server, place)?;
    log::start(log_to, Some(conf.server.loglevel));
    let opened = open_listeners(&conf.server);
    let (listeners, tls) = opened.map_err(|error| {
        if conf.server.logfile.is_empty() {
            return error;
        }
        // As in Redis Sentinel, report the error in the log file if one is configured.
        tracing::error!("{:#}", anyhow::Error::from(error));
        RunError::Told
    })?;
    let usual = (place == Place::Background).then(|| PIDFILE.to_owned());
    let pidfile = conf.server.pidfile.clone().or(usual).map(PathBuf::from);
    if let Some(pidfile) = &pidfile {
        // As in Redis Sentinel, failing to write the PID file is not fatal.
        drop(fs::write(pidfile, format!("{}\n", std::process::id())));
    }
    let local = Some(&conf.server.local.path).filter(|path| !path.is_empty());
    let leavings = pidfile.into_iter().chain(local.map(PathBuf::from));
    let leavings = leavings.collect();
    conf.path = path.display().to_string();
    conf.executable = std::env::current_exe()
        .map(|program| program.display().to_string())
        .unwrap_or_default();
    let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    conf.started_unix_ms = since_1970.map_or(0, |since| {
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    });
    Ok(Prepared {
        path,
        listeners,
        tls,
        leavings,
    })
}

/// Loads the TLS configuration, and opens all listeners.
fn open_listeners(server: &ServerConf) -> Result<(Vec<Listener>, (Tls, Watch)), RunError> {
    let source = Source::Conf(Box::new(server.clone()));
    let (tls, watch) = Watch::start(source).map_err(RunError::Tls)?;
    let plain = listen_on(server, server.port)?.into_iter();
    let mut listeners: Vec<Listener> = plain.map(Listener::Plain).collect();
    if let Some(acceptor) = &tls.acceptor {
        let secured = listen_on(server, server.tls_port)?.into_iter();
        listeners.extend(secured.map(|listener| Listener::Secured(listener, acceptor.clone())));
    }
    // Open the Unix socket last. A second process with this configuration then fails at a TCP port before it replaces the socket.
    if !server.local.path.is_empty() {
        let local = listen_locally(&server.local).map_err(RunError::Local)?;
        listeners.push(Listener::Local(local));
    }
    Ok((listeners, (tls, watch)))
}

fn enter(server: &ServerConf) -> Result<(), RunError> {
    let Some(dir) = server.dir.clone() else {
        return Ok(());
    };
    std::env::set_current_dir(&dir).map_err(|source| RunError::Dir { dir, source })
}

fn check_scripts(conf: &Conf) -> Result<(), RunError> {
    for (path, reason) in conf.scripts() {
        if !is_executable(path) {
            return Err(RunError::Conf(ConfError {
                line: conf.document.line_of(path),
                text: path.to_owned(),
                reason: reason.to_owned(),
            }));
        }
    }
    Ok(())
}

fn read_users(conf: &mut Conf) -> Result<(), RunError> {
    let Some(aclfile) = conf.server.aclfile.clone() else {
        return Ok(());
    };
    let users = fs::read(&aclfile).map_err(|source| RunError::Unreadable {
        path: aclfile.into(),
        source,
    })?;
    conf.read_users(&decode(&recover(users)))
        .map_err(RunError::Conf)
}

fn open_log(server: &ServerConf, place: Place) -> Result<Option<LogFile>, RunError> {
    let path = match (server.logfile.as_str(), place) {
        ("", Place::Foreground) => return Ok(None),
        ("", Place::Background) => daemon::NOWHERE,
        (path, _) => path,
    };
    LogFile::open(Path::new(path))
        .map(Some)
        .map_err(RunError::Log)
}

fn listen_on(server: &ServerConf, port: u16) -> Result<Vec<TcpListener>, RunError> {
    if port == 0 {
        return Ok(Vec::new());
    }
    let wrong = |source| RunError::Listen { port, source };
    if server.bind.is_empty() {
        return listen(&[], port).map_err(wrong);
    }
    let mut listeners = Vec::new();
    for word in &server.bind {
        // As in Redis, a `-` prefix marks an address that this host may lack.
        let (optional, word) = match word.strip_prefix('-') {
            Some(word) => (true, word),
            None => (false, word.as_str()),
        };
        let address = match word {
            "*" => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            "::*" => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
            word => host_address(word).ok_or_else(|| RunError::UnknownHost(word.to_owned()))?,
        };
        match listen(&[address], port) {
            Ok(opened) => listeners.extend(opened),
            Err(error) if error.is_passed_over(optional) => {}
            Err(source) => return Err(wrong(source)),
        }
    }
    Ok(listeners)
}

/// Parses an IP address, or resolves a host name to an IPv4 address as Redis Sentinel does.
fn host_address(word: &str) -> Option<IpAddr> {
    let named = || (word, 0).to_socket_addrs().ok()?.find(SocketAddr::is_ipv4);
    word.parse()
        .ok()
        .or_else(|| named().map(|found| found.ip()))
}
