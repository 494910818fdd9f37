//! `pipeline-reconnector` runs on every node, and aborts that node's connections to a lost pod of a Pipeline.
//!
//! A lost node closes no connection, so a client without timeouts waits for about 15 minutes. After the abort, the client
//! reconnects as it does after a crash. The API server's data only selects the pods to examine ([`pods`]). The decision
//! depends on a probe from the client's own network namespace ([`sweep`]), so a wrong or forged label aborts no working
//! connection.

mod health;
mod kernel;
mod pods;
mod routing;
mod schedule;
mod sweep;
mod watch;
mod worker;

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, bail};
use clap::{Parser, ValueEnum};
use futures::future::join_all;
use kube::{Client, Config};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::{
    net::TcpListener,
    signal::unix::{SignalKind, signal},
    sync::oneshot,
};
use tracing::info;
use tracing_subscriber::EnvFilter;

use self::{health::Health, watch::Watch, worker::Worker};

const HTTP_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for connecting to the API server. It is short, because a new connection can go to an API server on the lost node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Ends a list that the API server has stopped answering.
const READ_TIMEOUT: Duration = Duration::from_secs(18);

/// Aborts the connections that lead from this node to the lost pods of Pipelines, so that clients reconnect.
#[derive(Debug, Parser)]
#[command(name = "pipeline-reconnector", version)]
struct Arguments {
    /// Name of this node.
    #[arg(long, env = "NODE_NAME")]
    node_name: String,
    /// Namespaces of the Pipelines, separated by commas. Defaults to all namespaces.
    #[arg(long, env = "WATCH_NAMESPACE", value_delimiter = ',')]
    watch_namespace: Vec<String>,
    /// Directory in which the container runtime mounts the network namespaces of pods.
    #[arg(long, env = "NETNS_DIRECTORY", default_value = "/netns")]
    netns_directory: PathBuf,
    /// Address that serves `/readyz` and `/metrics`.
    #[arg(long, env = "POD_IP", default_value = "127.0.0.1")]
    address: IpAddr,
    /// Port that serves them.
    #[arg(long, env = "PORT", default_value_t = 26390)]
    port: u16,
    /// Log level (trace, debug, info, warn, error), or a list of `target=level` filters.
    #[arg(long, env = "LOG_LEVEL", default_value = "info")]
    log_level: String,
    /// Log format.
    #[arg(long, env = "LOG_FORMAT", default_value = "json", value_enum)]
    log_format: Format,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Format {
    Json,
    Text,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let filter = EnvFilter::try_new(&arguments.log_level).context("--log-level (LOG_LEVEL)")?;
    let logs = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr);
    match arguments.log_format {
        Format::Json => logs.json().flatten_event(true).init(),
        Format::Text => logs.init(),
    }
    Box::pin(run(arguments)).await
}

async fn run(arguments: Arguments) -> Result<()> {
    let mut terminate = signal(SignalKind::terminate()).context("watching for SIGTERM")?;
    // A sweep holds a file for each pod of the node, and several for each probe. Some runtimes start with a limit of 1,024.
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    let current = maximum;
    setrlimit(Resource::Nofile, Rlimit { current, maximum })
        .context("raising the limit of open files")?;
    let listen = SocketAddr::new(arguments.address, arguments.port);
    let listener = TcpListener::bind(listen).await.with_context(|| {
        format!("listening on {listen}; if the node uses this port, choose another with reconnector.port")
    })?;
    let mut config = Config::infer().await.context("finding the API server")?;
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    config.read_timeout = Some(READ_TIMEOUT);
    config.reset_reader_on_write = true;
    let client = Client::try_from(config).context("creating the API client")?;

    let mut scopes: Vec<_> = arguments.watch_namespace.into_iter().map(Some).collect();
    scopes.retain(|it| it.as_deref() != Some(""));
    if scopes.is_empty() {
        scopes.push(None);
    }
    let (wake, woken) = mpsc::sync_channel(1);
    let watches: Arc<[Watch]> = scopes.into_iter().map(Watch::new).collect();
    let health = Arc::new(Health::new(Arc::clone(&watches)));
    let worker = Worker {
        node: arguments.node_name,
        directory: arguments.netns_directory,
        api_service: routing::api_service(),
        watches: Arc::clone(&watches),
        health: Arc::clone(&health),
    };
    // The worker enters other network namespaces, so it needs a thread of its own.
    let (is_working, has_ended) = oneshot::channel::<()>();
    thread::spawn(move || {
        worker.run(&woken);
        drop(is_working);
    });

    info!(version = env!("CARGO_PKG_VERSION"), "started");
    let pages = move |uri: duke_http::Uri| std::future::ready(health.page(uri.path()));
    tokio::select! {
        _ = terminate.recv() => Ok(()),
        _ = has_ended => bail!("the worker thread ended"),
        _ = join_all(watches.iter().map(|it| it.run(client.clone(), &wake))) => bail!("the watches ended"),
        _ = duke_http::serve(listener, HTTP_TIMEOUT, Duration::ZERO, pages) => bail!("the HTTP server ended"),
    }
}
