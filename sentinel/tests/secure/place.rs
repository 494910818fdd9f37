//! Processes that use TLS, and a client for them.

use std::net::TcpStream;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use duke_resp::Frame;
use duke_testkit::server::CONFIG;
use duke_testkit::wire::{Wire, dial};
use duke_testkit::{Folder, Process, address::local, authority::NAME};
use rustls::{ClientConfig, ClientConnection, StreamOwned};

/// Runs a program with exactly this configuration, in the subfolder `name`.
pub(crate) fn start(program: &str, folder: &Folder, name: &str, conf: &str) -> Process {
    let folder = folder.child(name);
    folder.write(CONFIG, conf);
    Process::spawn(Command::new(program).arg(CONFIG), folder)
}

/// Connects with TLS. The handshake happens at the first command.
pub(crate) fn connect(
    port: u16,
    client: &Arc<ClientConfig>,
) -> Result<Wire<StreamOwned<ClientConnection, TcpStream>>> {
    let socket = dial(local(port), Duration::from_secs(10))?;
    let session = ClientConnection::new(Arc::clone(client), NAME.try_into()?)?;
    Ok(Wire::new(StreamOwned::new(session, socket)))
}

/// Sends one command with TLS. An error reply is an error.
pub(crate) fn ask(port: u16, client: &Arc<ClientConfig>, words: &[&str]) -> Result<Frame> {
    connect(port, client)?.ask(words)
}
