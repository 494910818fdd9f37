//! `pipeline-mover` moves data into and out of a Pipeline over the replication protocol.
//!
//! It acts as a replica (`backup`, `archive`), as a master (`restore`) or as both (`link`). With `serve`, it runs the plugin's
//! drills, searches, undos and analyses. It does not use the Kubernetes API: `pipeline-mover-api` defines its configuration
//! and reports, and `docs/backup-format.md` what it stores.

mod archive;
mod backup;
mod catalogue;
mod changes;
mod client;
mod connection;
mod destination;
mod drill;
mod group;
mod holds;
mod kept_data;
mod key_slot;
mod link;
mod listener;
mod load;
mod manifest;
mod owner;
mod rdb;
mod restore;
mod scanner;
mod scratch;
mod search;
mod secret;
mod segment;
mod sequence;
mod session;
mod shard;
mod shards;
mod status;
mod store;
mod survey;
mod timeline;
mod tls;
mod translation;
mod undo;
mod walker;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{env, fs};

use anyhow::{Context as _, Result, anyhow};
use clap::Parser;
use pipeline_mover_api::{self as api, CONFIG_ENV, PROGRAM};
use serde::{Serialize, de::DeserializeOwned};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing::error;
use tracing_subscriber::EnvFilter;

use self::session::Session;

#[derive(Debug, Parser)]
#[command(name = PROGRAM, version, about)]
#[command(after_help = format!("backup, archive, restore and list read their configuration as JSON from {CONFIG_ENV}."))]
enum Command {
    /// Copy this program into a folder, for a container of another image to run
    Install {
        /// An existing folder
        folder: PathBuf,
    },
    /// Take one backup, verify it and prune old ones
    Backup,
    /// Store a replica's replication stream until stopped
    Archive,
    /// Serve stored data to servers, as their master
    Restore,
    /// Print a store's backups, recoverable times and flushes as JSON
    List,
    /// Relay another group's replication stream to a standby
    Link {
        /// A JSON file, which is reloaded when it changes
        #[arg(long)]
        config: PathBuf,
    },
    /// Make every server of a standby's source reject writes
    Fence {
        /// The link's configuration file
        #[arg(long)]
        config: PathBuf,
        /// Restore the settings that this command changed
        #[arg(long)]
        lift: bool,
        /// Change the servers that respond even if others do not, and find them through this one
        #[arg(long, value_name = "HOST:PORT")]
        partial: Option<String>,
    },
    /// Check the users of a standby's source against the standby's passwords, given as JSON on standard input
    Logins {
        /// The link's configuration file
        #[arg(long)]
        config: PathBuf,
    },
    /// Run one request of the kubectl plugin
    Serve {
        /// An empty, writable folder
        folder: PathBuf,
    },
    /// Join standard input and output to a running `serve`
    Connect {
        /// The folder that `serve` was given
        folder: PathBuf,
    },
}

// A fixed number of threads keeps memory use independent of the node's size.
#[tokio::main(worker_threads = 2)]
async fn main() -> ExitCode {
    let command = Command::parse();
    let filter =
        EnvFilter::try_from_default_env().unwrap_or_else(|_| "info,object_store=warn".into());
    tracing_subscriber::fmt()
        .json()
        .flatten_event(true)
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .init();
    Box::pin(run(command)).await.unwrap_or_else(|error| {
        error!("{error:#}");
        ExitCode::FAILURE
    })
}

async fn run(command: Command) -> Result<ExitCode> {
    let provider = rustls::crypto::ring::default_provider();
    provider
        .install_default()
        .map_err(|_| anyhow!("cannot install the TLS provider"))?;
    let stop = stop_on_signal()?;
    match command {
        Command::Install { folder } => {
            install(&folder)
                .with_context(|| format!("cannot install into {}", folder.display()))?;
        }
        Command::Backup => return back_up(&config()?, &stop).await,
        Command::List => return list(&config()?).await,
        Command::Archive => archive::run(&config()?, &stop).await?,
        Command::Restore => until(&stop, restore::run(config()?)).await?,
        Command::Link { config } => until(&stop, link::run(config)).await?,
        Command::Fence {
            config,
            lift,
            partial,
        } => return fence(&config, lift, partial).await,
        Command::Logins { config } => print(&link::logins(&config).await?)?,
        Command::Serve { folder } => return serve(&folder, &stop).await,
        Command::Connect { folder } => session::connect(&folder)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn config<T: DeserializeOwned>() -> Result<T> {
    let text = env::var(CONFIG_ENV)
        .with_context(|| format!("set {CONFIG_ENV} to the configuration, as JSON"))?;
    serde_json::from_str(&text).with_context(|| format!("{CONFIG_ENV} is invalid"))
}

fn stop_on_signal() -> io::Result<CancellationToken> {
    let stop = CancellationToken::new();
    for kind in [SignalKind::terminate(), SignalKind::interrupt()] {
        let (mut signals, stop) = (signal(kind)?, stop.clone());
        tokio::spawn(async move {
            signals.recv().await;
            stop.cancel();
        });
    }
    Ok(stop)
}

async fn until(stop: &CancellationToken, work: impl Future<Output = Result<()>>) -> Result<()> {
    stop.run_until_cancelled(Box::pin(work))
        .await
        .unwrap_or(Ok(()))
}

fn install(folder: &Path) -> io::Result<()> {
    let program = folder.join(PROGRAM);
    let partial = program.with_extension("partial");
    fs::copy(env::current_exe()?, &partial)?;
    fs::rename(partial, program)
}

async fn back_up(config: &api::backup::Config, stop: &CancellationToken) -> Result<ExitCode> {
    use api::backup::Report;
    let (report, code) = match Box::pin(backup::run(config, stop)).await {
        Ok(completed) => (Report::Completed(Box::new(completed)), ExitCode::SUCCESS),
        Err(failure) => {
            error!("{failure}");
            (Report::Failed(failure), ExitCode::FAILURE)
        }
    };
    if let Some(file) = &config.report_file {
        fs::write(file, serde_json::to_vec(&report)?)
            .with_context(|| format!("cannot write {}", file.display()))?;
    }
    print(&report).and(Ok(code))
}

async fn list(config: &api::catalogue::Config) -> Result<ExitCode> {
    use api::catalogue::Report;
    match catalogue::read(&config.store).await {
        Ok(catalogue) => print(&Report::Listed(catalogue)).and(Ok(ExitCode::SUCCESS)),
        Err(failure) => print(&Report::Failed(failure)).and(Ok(ExitCode::FAILURE)),
    }
}

async fn fence(config: &Path, lifts: bool, partial: Option<String>) -> Result<ExitCode> {
    let report = link::fence(config, lifts, partial).await?;
    let has_failed = !matches!(report, api::cluster::FenceReport::Changed(_));
    print(&report).and(Ok(ExitCode::from(u8::from(has_failed))))
}

async fn serve(folder: &Path, stop: &CancellationToken) -> Result<ExitCode> {
    use api::session::{Event, Request};
    let accepted = stop.run_until_cancelled(Session::accept(folder)).await;
    let (mut session, request) = accepted.context("the pod was stopped")??;
    let abandoned = session.abandoned();
    // A drill checks for a disconnect or SIGTERM itself, so that it can delete its keys.
    let is_interruptible = !matches!(request, Ok(Request::Drill(_)));
    let work = Box::pin(async {
        match request? {
            Request::Drill(drill) => drill::run(&drill, &mut session, stop).await,
            Request::Search(search) => search::run(&search, folder, &mut session).await,
            Request::Undo(undo) => {
                Box::pin(undo::run(&undo, &[], None, folder, &mut session)).await
            }
            Request::UndoDatabases { undo, databases } => {
                Box::pin(undo::run(&undo, &databases, None, folder, &mut session)).await
            }
            Request::Rollback(it) => {
                Box::pin(undo::rollback::run(&it, None, folder, &mut session)).await
            }
            Request::SearchShards {
                search,
                first,
                step,
            } => {
                Box::pin(search::in_shards(
                    &search,
                    first,
                    step,
                    folder,
                    &mut session,
                ))
                .await
            }
            Request::UndoShard { undo, shard } => {
                let work = undo::run(&undo, &[], Some(&shard), folder, &mut session);
                Box::pin(work).await.map_err(undo::shard::explain)
            }
            Request::RollbackShard { rollback, shard } => {
                let work = undo::rollback::run(&rollback, Some(&shard), folder, &mut session);
                Box::pin(work).await.map_err(undo::shard::explain)
            }
            Request::Survey(survey) => Box::pin(survey::run(&survey, &mut session)).await,
            Request::Watch(watch) => Box::pin(load::run(&watch, &mut session)).await,
        }
    });
    let result = tokio::select! {
        biased;
        result = work => result,
        () = abandoned, if is_interruptible => Err(anyhow!("the plugin disconnected")),
        () = stop.cancelled(), if is_interruptible => Err(anyhow!("the pod was stopped")),
    };
    let code = ExitCode::from(u8::from(result.is_err()));
    // The message may name keys, so it is not logged.
    let last = result.unwrap_or_else(|error| Event::Failed(format!("{error:#}")));
    session.finish(&last).await;
    Ok(code)
}

fn print(report: &impl Serialize) -> Result<()> {
    Ok(writeln!(
        io::stdout(),
        "{}",
        serde_json::to_string(report)?
    )?)
}
