//! Applications that exhaust or block a server by mistake, sized for a memory limit of 128Mi.
//!
//! Each runs a fixed number of clients, which repeat one mistake and reconnect after errors. They keep their keys in
//! [`DATABASE`], so that flushing it removes all their data.

use std::{cell::RefCell, collections::BTreeMap, fmt, time::Duration};

use anyhow::Result;
use clap::{Args, ValueEnum};
use futures::future::join_all;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::sleep,
};

use self::connection::Connection;
use super::{
    message::{self, Message},
    run::Running,
    witness::{error_kind, resolve},
};

mod connection;
mod main_thread;
mod replies;
mod requests;
mod scripts;
mod state;
mod writes;

/// The database that holds the applications' keys.
pub const DATABASE: &str = "1";
/// The pause before a client repeats its mistake.
const PAUSE: Duration = Duration::from_millis(200);
/// Ends applications whose test has died.
const LIFETIME: Duration = Duration::from_mins(5);
const KB: usize = 1000;
const MB: usize = 1000 * KB;

/// A misbehaving application.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub enum Application {
    /// Fifty clients fetch one value of 4 MB and read it late.
    SlowReaders,
    /// One `MGET` returns 200 MB.
    HugeReply,
    /// A hundred subscribers of a busy channel never read.
    SlowSubscribers,
    /// One message of 2 MB goes to a hundred subscribers.
    HugeBroadcast,
    /// A `MONITOR` client never reads.
    ForgottenMonitor,
    /// Ten clients each send a value of 30 MB.
    HugeRequests,
    /// A transaction queues two million small commands.
    HugeTransaction,
    /// A transaction of `KEYS` commands takes three seconds.
    SlowCommands,
    /// A script writes, and then computes for three seconds.
    LongScript,
    /// A script allocates 200 MB, and is retried when the server dies.
    AllocatingScript,
    /// Every call is a new script, with its arguments in the text.
    GeneratedScripts,
    /// A client with tracking enabled reads ever new keys.
    ClientTracking,
    /// Connections are never closed, and half of them block.
    ConnectionLeak,
    /// A stream is never trimmed.
    EndlessStream,
    /// A few keys are overwritten as fast as the master accepts.
    WriteFlood,
    /// `SETBIT` with a large ID as its offset allocates 200 MB.
    SparseBitmap,
    /// One key is overwritten at 2 MB per second, which grows only the AOF.
    SteadyWrites,
}

impl fmt::Display for Application {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

impl Application {
    fn clients(self) -> usize {
        match self {
            Self::SlowReaders => 50,
            Self::HugeRequests => 10,
            Self::WriteFlood => 4,
            Self::HugeReply
            | Self::SlowSubscribers
            | Self::HugeBroadcast
            | Self::ForgottenMonitor
            | Self::HugeTransaction
            | Self::SlowCommands
            | Self::LongScript
            | Self::AllocatingScript
            | Self::GeneratedScripts
            | Self::ClientTracking
            | Self::ConnectionLeak
            | Self::EndlessStream
            | Self::SparseBitmap
            | Self::SteadyWrites => 1,
        }
    }

    /// Makes the mistake once, on a new connection.
    async fn attempt(self, address: &str) -> Result<()> {
        let server = &mut Connection::open(address).await?;
        match self {
            Self::SlowReaders => replies::read_slowly(server).await,
            Self::HugeReply => replies::fetch_huge(server).await,
            Self::SlowSubscribers => replies::publish(server, 16 * KB, 500).await,
            Self::HugeBroadcast => replies::publish(server, 2 * MB, 1).await,
            Self::ForgottenMonitor => replies::monitor(server).await,
            Self::HugeRequests => requests::send_huge_value(server).await,
            Self::HugeTransaction => requests::queue_huge_transaction(server).await,
            Self::SlowCommands => main_thread::list_keys(server).await,
            Self::LongScript => main_thread::compute(server).await,
            Self::AllocatingScript => scripts::allocate(server).await,
            Self::GeneratedScripts => scripts::generate(server).await,
            Self::ClientTracking => state::track_keys(server).await,
            Self::ConnectionLeak => state::leak_connections(server).await,
            Self::EndlessStream => writes::grow_stream(server).await,
            Self::WriteFlood => writes::flood(server).await,
            Self::SparseBitmap => writes::set_far_bit(server).await,
            Self::SteadyWrites => writes::overwrite(server).await,
        }
    }
}

/// The command line of `testbed misbehave`.
#[derive(Debug, Args)]
pub struct Options {
    /// The master's Service, `host:port`.
    address: String,
    /// The applications, which run at the same time.
    #[arg(required = true)]
    applications: Vec<Application>,
}

/// How often each application's attempts ended in each way.
pub type Outcomes = BTreeMap<String, u64>;

/// A running `testbed misbehave`. Dropping it kills the process.
pub type Misbehaviour = Running<Outcomes>;

/// Runs the applications until SIGTERM.
///
/// # Errors
/// When the address cannot be resolved, or the process cannot be set up.
pub async fn run(options: Options) -> Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let maximum = getrlimit(Resource::Nofile).maximum;
    let current = maximum;
    setrlimit(Resource::Nofile, Rlimit { current, maximum })?;
    let address = resolve(&options.address).await?;
    let outcomes = RefCell::new(Outcomes::new());
    let client = async |application: Application| {
        loop {
            let result = application.attempt(&address).await;
            let outcome = result.map_or_else(|error| error_kind(&error), |()| "done".to_owned());
            let outcome = format!("{application}: {outcome}");
            *outcomes.borrow_mut().entry(outcome).or_default() += 1;
            sleep(PAUSE).await;
        }
    };
    let applications = options.applications.iter();
    let clients = applications.flat_map(|it| std::iter::repeat_n(*it, it.clients()));
    message::print(&Message::<Outcomes>::Started);
    tokio::select! {
        _ = join_all(clients.map(client)) => {}
        _ = terminate.recv() => {}
        () = sleep(LIFETIME) => {}
    }
    message::print(&Message::Ended(outcomes.take()));
    Ok(())
}
