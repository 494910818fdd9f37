//! A well-behaved application that records what a group promised it while other clients overload the group.
//!
//! Unlike the prober it never gives up on a reply, so it also records writes that a stalled master acknowledges late.

use std::{cell::RefCell, collections::BTreeMap, time::Duration};

use anyhow::{Context, Result};
use clap::Args;
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::{
    net::lookup_host,
    signal::unix::{SignalKind, signal},
    time::sleep,
};

use super::{
    message::{self, Message},
    run::Running,
    wire::{Wire, encode},
};

const CONNECTIONS: usize = 4;
/// The pause after each write of a connection.
const PAUSE: Duration = Duration::from_millis(40);
/// Ends a witness whose test has died.
const LIFETIME: Duration = Duration::from_mins(15);

/// The command line of `testbed witness`.
#[derive(Debug, Args)]
pub struct Options {
    /// The master's Service, `host:port`.
    address: String,
    /// The set to which each write adds its number.
    #[arg(long)]
    set: String,
    /// A key that exists, and is read after each write.
    #[arg(long)]
    stored: String,
}

/// What the witness saw.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The numbers of the writes that a master acknowledged.
    pub acknowledged: Vec<u64>,
    /// The numbers of those that a replica also confirmed.
    pub confirmed: Vec<u64>,
    /// How often a server replied that the stored key does not exist.
    pub missed_reads: u64,
    /// How often each error occurred.
    pub errors: BTreeMap<String, u64>,
    sent: u64,
}

/// A running `testbed witness`.
pub type Witness = Running<Report>;

/// Writes and reads until SIGTERM.
///
/// # Errors
/// When the address cannot be resolved, or the process cannot be set up.
pub async fn run(options: Options) -> Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let address = resolve(&options.address).await?;
    let report = RefCell::new(Report::default());
    let client = async || {
        while let Err(error) = session(&address, &options, &report).await {
            let kind = error_kind(&error);
            *report.borrow_mut().errors.entry(kind).or_default() += 1;
            sleep(PAUSE).await;
        }
    };
    message::print(&Message::<Report>::Started);
    tokio::select! {
        _ = join_all((0..CONNECTIONS).map(|_| client())) => {}
        _ = terminate.recv() => {}
        () = sleep(LIFETIME) => {}
    }
    message::print(&Message::Ended(report.take()));
    Ok(())
}

/// Uses one connection until its first error.
async fn session(address: &str, options: &Options, report: &RefCell<Report>) -> Result<()> {
    let mut wire = Wire::open(address).await?;
    let checks = encode(&["WAIT", "1", "500"])? + &encode(&["EXISTS", &options.stored])?;
    loop {
        report.borrow_mut().sent += 1;
        let number = report.borrow().sent;
        let write = encode(&["SADD", &options.set, &number.to_string()])?;
        wire.send(&(write + &checks)).await?;
        let written = wire.next().await;
        if written.is_ok() {
            report.borrow_mut().acknowledged.push(number);
        }
        let replicas = wire.next().await;
        if written.is_ok() && replicas.is_ok_and(|count| count != ["0"]) {
            report.borrow_mut().confirmed.push(number);
        }
        let exists = wire.next().await;
        if exists.as_ref().is_ok_and(|count| count == &["0"]) {
            report.borrow_mut().missed_reads += 1;
        }
        written.and(exists)?;
        sleep(PAUSE).await;
    }
}

/// Looks a Service up once, so that reconnecting clients do not load the cluster's DNS.
pub(super) async fn resolve(service: &str) -> Result<String> {
    let address = lookup_host(service).await?.next();
    let address = address.with_context(|| format!("{service} has no address"))?;
    Ok(address.to_string())
}

/// The first words of an error, without the details that differ each time.
pub(super) fn error_kind(error: &anyhow::Error) -> String {
    let text = error.to_string();
    text.split(' ').take(4).collect::<Vec<_>>().join(" ")
}
