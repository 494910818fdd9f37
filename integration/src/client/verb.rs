//! The command line of the client programs: parses and calls them.

use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand};

use super::{
    bulk::{self, FILLED, Shape},
    discover, load, message,
    probe::{self, Client, Limit, Target},
};
use crate::progress;

/// A client program.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Writes without pause and reports, as JSON lines, how long nobody took its writes.
    Probe(Probe),
    /// Overwrites the keys of `fill` at a fixed rate, and reports gaps and lost writes as JSON lines.
    Load(load::Options),
    /// Writes as many keys of a kilobyte to a server, and waits until its replicas have them.
    Fill {
        /// The server, `host:port`.
        address: String,
        /// How many keys.
        #[arg(long, default_value_t = 300_000)]
        keys: usize,
        /// How many replicas there must be.
        #[arg(long, default_value_t = 2)]
        witnesses: usize,
    },
    /// Adds keys until a server uses a share of its `maxmemory`, and prints their number.
    FillUp {
        /// The server, `host:port`.
        address: String,
        /// What it writes.
        #[command(flatten)]
        shape: Shape,
        /// The share. A store that is completely full also refuses overwrites.
        #[arg(long, default_value_t = 99)]
        percent: usize,
        /// Stop at this many keys, even below the share.
        #[arg(long)]
        keys: Option<usize>,
        /// How many replicas there must be.
        #[arg(long, default_value_t = 2)]
        witnesses: usize,
    },
    /// Prints how many of the keys that `fill` wrote a server has.
    Count {
        /// The server, `host:port`.
        address: String,
        /// How many were written.
        #[arg(long, default_value_t = 300_000)]
        keys: usize,
    },
    /// Asks for the master, each time on a new connection, until SIGTERM; reports as JSON lines.
    Discover {
        /// Where to ask, `host:port`.
        address: String,
        /// Between two questions, in milliseconds.
        #[arg(long, default_value_t = 20)]
        period_ms: u64,
        /// End at the latest after so many seconds.
        #[arg(long, default_value_t = 10)]
        seconds: u64,
    },
    /// Prints what an HTTP address answers.
    #[command(hide = true)]
    Fetch {
        /// The server, `host:port`.
        address: String,
        /// What it is asked for.
        path: String,
    },
}

/// What the prober is told.
#[derive(Debug, Args)]
pub struct Probe {
    /// Ask a Sentinel at this host:port for the master.
    #[arg(long, required_unless_present = "address")]
    sentinel: Option<String>,
    /// Write to this host:port.
    #[arg(long, conflicts_with = "sentinel")]
    address: Option<String>,
    /// The master's name at the Sentinel.
    #[arg(long, default_value = "mymaster")]
    master: String,
    /// Log in with this password.
    #[arg(long)]
    password: Option<String>,
    /// Make a new connection for each write.
    #[arg(long)]
    reconnect: bool,
    /// Count a write only when so many replicas have confirmed it.
    #[arg(long, default_value_t = 0)]
    confirmations: usize,
    /// Count it only when it is on their disks, and on the master's.
    #[arg(long, requires = "confirmations")]
    durable: bool,
    /// List every write that counts in the report.
    #[arg(long)]
    list_writes: bool,
    /// Between two writes, in milliseconds.
    #[arg(long, default_value_t = 1)]
    period_ms: u64,
    /// End at the latest after so many seconds.
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// End when writes have flowed again for so many milliseconds after a gap.
    #[arg(long)]
    settled_ms: Option<u64>,
}

impl Verb {
    /// Runs the program to its end.
    ///
    /// # Errors
    /// As the program says.
    pub async fn run(self) -> Result<()> {
        match self {
            Self::Probe(arguments) => arguments.run().await,
            Self::Load(options) => Box::pin(load::run(options)).await,
            Self::Fill {
                address,
                keys,
                witnesses,
            } => bulk::fill(&address, FILLED, keys, witnesses).await,
            Self::FillUp {
                address,
                shape,
                percent,
                keys,
                witnesses,
            } => {
                let keys = bulk::fill_up(&address, &shape, percent, keys, witnesses).await?;
                progress::print(&keys.to_string());
                Ok(())
            }
            Self::Count { address, keys } => {
                let found = bulk::count(&address, FILLED, keys).await?;
                progress::print(&found.to_string());
                Ok(())
            }
            Self::Discover {
                address,
                period_ms,
                seconds,
            } => {
                let period = Duration::from_millis(period_ms.max(1));
                discover::run(&address, period, Duration::from_secs(seconds)).await
            }
            Self::Fetch { address, path } => {
                progress::print(probe::fetch(&address, &path).await?.trim_end());
                Ok(())
            }
        }
    }
}

impl Probe {
    async fn run(self) -> Result<()> {
        let target = match (self.sentinel, self.address) {
            (Some(sentinel), _) => Target::Sentinel(sentinel, self.master),
            (None, Some(address)) => Target::Address(address),
            (None, None) => unreachable!("clap asks for one of the two"),
        };
        let limit = Limit {
            period: Duration::from_millis(self.period_ms.max(1)),
            most: Duration::from_secs(self.seconds),
            settled: self.settled_ms.map(Duration::from_millis),
        };
        let client = Client {
            target,
            password: self.password,
            reconnects: self.reconnect,
            confirmations: self.confirmations,
            is_durable: self.durable,
            lists_writes: self.list_writes,
        };
        probe::run(&client, limit, message::print).await.map(drop)
    }
}
