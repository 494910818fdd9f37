//! A scratch server: a private Redis or Valkey process in the mover's own container.
//!
//! Searches and undos ask it which arguments of a command are keys. Undos and rollbacks also restore an earlier state into it.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{env, fs, io};

use anyhow::{Context as _, Result, bail, ensure};
use pipeline_mover_api::restore::{self, Status, Target};
use pipeline_mover_api::session::Server;
use pipeline_mover_api::shard::Shard;
use pipeline_mover_api::{CONFIG_ENV, Cause, Group, Listen, STATUS_PATH, Store};
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use tokio::time::sleep;

use crate::connection::Connection;
use crate::session::Session;

const POLL: Duration = Duration::from_millis(20);
const START_MAX: Duration = Duration::from_mins(1);
/// How long the store may be unavailable before a restore gives up.
const OUTAGE_MAX: Duration = Duration::from_mins(1);
const SOCKET: &str = "server";
const PASSWORD: &str = "password";
const DIRECTIVES: &str = "port 0\nsave \"\"\nloglevel warning\nrepl-diskless-load on-empty-db\n";

/// The scratch server and its restore process, which are killed when this is dropped.
pub(crate) struct Scratch {
    folder: PathBuf,
    server: Child,
    /// The `restore` process. The server stays its replica, so it neither expires keys nor accepts writes.
    restorer: Option<Child>,
}

impl Scratch {
    /// Starts an empty server that listens only on a socket in `folder`.
    pub(crate) async fn start(folder: &Path, settings: &Server) -> Result<Self> {
        let password = format!("{:032x}", rand::random::<u128>());
        fs::write(folder.join(PASSWORD), &password)?;
        let lines = settings.directives.join("\n");
        let text = format!("{DIRECTIVES}unixsocket {SOCKET}\nmasterauth {password}\n{lines}\n");
        fs::write(folder.join("server.conf"), text)?;
        let mut command = Command::new(&settings.program);
        command.arg("./server.conf").current_dir(folder);
        for module in modules(&settings.module_folders) {
            command.arg("--loadmodule").arg(module);
        }
        let server = command.stdin(Stdio::null()).kill_on_drop(true).spawn();
        let mut scratch = Self {
            folder: folder.to_owned(),
            server: server.with_context(|| format!("cannot start {}", settings.program))?,
            restorer: None,
        };
        let begun = Instant::now();
        while let Err(error) = scratch.connect().await {
            scratch.check_running()?;
            ensure!(begun.elapsed() < START_MAX, error);
            sleep(POLL).await;
        }
        Ok(scratch)
    }

    pub(crate) async fn connect(&self) -> Result<Connection> {
        let stream = UnixStream::connect(self.folder.join(SOCKET)).await;
        let stream = stream.context("connecting to the scratch server")?;
        Ok(Connection::new(Box::new(stream)))
    }

    fn check_running(&mut self) -> Result<()> {
        if let Some(status) = self.server.try_wait()? {
            bail!(
                "the scratch server ended with {status}; it needs the group's modules, and enough memory for its data"
            );
        }
        if let Some(restorer) = &mut self.restorer
            && let Some(status) = restorer.try_wait()?
        {
            bail!("the restore into the scratch server ended with {status}");
        }
        Ok(())
    }

    /// Loads a stored state through the `restore` subcommand, as a new Pipeline's servers do.
    /// With `is_shard`, the store is one shard's folder.
    pub(crate) async fn restore(
        &mut self,
        store: &Store,
        target: Target,
        is_shard: bool,
        session: &mut Session,
    ) -> Result<Status> {
        let listen = self.start_restorer(store, target, is_shard)?;
        let mut server = self.connect().await?;
        let (mut has_attached, mut last_healthy) = (false, Instant::now());
        loop {
            sleep(POLL).await;
            self.check_running()?;
            let status = read_status((listen.address, listen.status_port).into()).await;
            let Some(status) = status else {
                let is_starting = last_healthy.elapsed() < OUTAGE_MAX;
                ensure!(is_starting, "the restore does not report its status");
                continue;
            };
            match &status.failure {
                None => last_healthy = Instant::now(),
                Some(it)
                    if it.cause == Cause::StoreUnavailable
                        && last_healthy.elapsed() < OUTAGE_MAX => {}
                Some(failure) => bail!("{failure}"),
            }
            if !std::mem::replace(&mut has_attached, true) {
                let (host, port) = (listen.address.to_string(), listen.port.to_string());
                server.call(&["REPLICAOF", &host, &port]).await?;
            }
            if let Some(end) = &status.end {
                let info = server.info("default").await?;
                let offset = info.number("master_repl_offset");
                if info.get("master_replid") == Some(end.history.as_str())
                    && offset >= Some(end.offset)
                {
                    ensure!(
                        info.number("unexpected_error_replies").unwrap_or(0) == 0,
                        "the scratch server could not apply every archived command; it needs the version and modules that wrote them"
                    );
                    return Ok(status);
                }
            }
            let percent = status.sent_bytes * 100 / status.total_bytes.max(1);
            let text = format!("restoring the earlier state into a scratch server: {percent}%");
            session.progress(text).await;
        }
    }

    fn start_restorer(&mut self, store: &Store, target: Target, is_shard: bool) -> Result<Listen> {
        let [port, tls_port, status_port] = free_ports()?;
        let config = restore::Config {
            store: store.clone(),
            target,
            group: Group {
                password_file: Some(self.folder.join(PASSWORD)),
                tls_folder: None,
            },
            listen: Listen {
                address: Ipv4Addr::LOCALHOST.into(),
                port,
                tls_port,
                status_port,
            },
            heir: None,
            shard: is_shard.then(|| Shard {
                is_own_store: true,
                ..Shard::default()
            }),
        };
        let mut command = Command::new(env::current_exe()?);
        command.arg("restore").kill_on_drop(true);
        command.env(CONFIG_ENV, serde_json::to_string(&config)?);
        self.restorer = Some(command.spawn().context("cannot start the restore")?);
        Ok(config.listen)
    }
}

async fn read_status(address: SocketAddr) -> Option<Status> {
    let page = duke_http::get(address, STATUS_PATH, START_MAX).await;
    serde_json::from_str(&page.ok()?.1).ok()
}

fn free_ports() -> io::Result<[u16; 3]> {
    let bind = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let sockets = [bind()?, bind()?, bind()?];
    let port = |index: usize| sockets[index].local_addr().map(|it| it.port());
    Ok([port(0)?, port(1)?, port(2)?])
}

/// The shared libraries in those folders that exist, in the order in which the agent loads them.
fn modules(folders: &[PathBuf]) -> Vec<PathBuf> {
    let in_folder = |folder: &PathBuf| {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        let mut files: Vec<_> = entries.map(|entry| entry.path()).collect();
        files.retain(|file| file.extension().is_some_and(|it| it == "so"));
        files.sort();
        files
    };
    folders.iter().flat_map(in_folder).collect()
}
