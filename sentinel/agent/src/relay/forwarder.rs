//! Forwards a master's clients from the pod's container that runs `duke-agent idle`, after the agent was killed together with its
//! server.
//!
//! The agent stays connected to a Unix socket, on which it sends a [`Report`] while its server is a master with replicas. The
//! kernel closes that connection when the agent dies. The next agent connects before it starts a server, and the forwarder
//! replies with one byte once it has released the ports. That byte says whether the previous agent died with a master.

mod registration;
mod report;
mod session;

use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs};

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::{sleep, timeout_at};
use tracing::{info, warn};

pub(crate) use self::registration::Registration;
pub(crate) use self::report::Report;
use self::session::Session;

const ACCEPT_RETRY: Duration = Duration::from_millis(100);
/// The reply to an agent that may start its server.
const START: u8 = b'+';
/// The reply if the previous agent died with a master.
const START_AFTER_MASTER: u8 = b'!';

fn socket_path() -> Option<PathBuf> {
    env::var_os("DUKE_AGENT_FORWARDER").map(PathBuf::from)
}

/// Serves one agent after another. Returns if there is no usable socket, which must not make the pod unready.
pub(crate) async fn run() {
    let Some(path) = socket_path() else {
        return;
    };
    // The volume outlives this container.
    drop(fs::remove_file(&path));
    match UnixListener::bind(&path) {
        Ok(socket) => serve(&socket).await,
        Err(error) => {
            warn!(%error, path = %path.display(), "cannot listen for the agent; clients will not be forwarded");
        }
    }
}

async fn serve(socket: &UnixListener) -> ! {
    let (mut agent, mut reply) = (accept(socket).await, START);
    loop {
        (agent, reply) = tokio::select! {
            biased;
            next = accept(socket) => (next, START),
            last = last_report(agent, reply) => match last {
                Some(report) => (stand_in(report, socket).await, START_AFTER_MASTER),
                None => (accept(socket).await, START),
            },
        };
    }
}

async fn accept(socket: &UnixListener) -> UnixStream {
    loop {
        match socket.accept().await {
            Ok((agent, _)) => return agent,
            Err(error) => warn!(%error, "cannot accept the agent's connection"),
        }
        sleep(ACCEPT_RETRY).await;
    }
}

/// Lets the agent start its server, and waits for its death. `None` unless that server was master then.
async fn last_report(mut agent: UnixStream, reply: u8) -> Option<Report> {
    agent.write_u8(reply).await.ok()?;
    let (mut lines, mut last) = (BufReader::new(agent).lines(), None);
    while let Ok(Some(line)) = lines.next_line().await {
        last = Report::parse(&line);
        let gate_ports = last.as_ref().map_or(0, |it| it.gate_ports.len());
        info!(
            is_master = last.is_some(),
            gate_ports, "the agent reported its state"
        );
    }
    last
}

/// Forwards clients, and returns the next agent's connection once the ports are free.
async fn stand_in(report: Report, socket: &UnixListener) -> UnixStream {
    info!("the master's agent has exited");
    let session = Session::new(report);
    let mut forwarding = Box::pin(session.run());
    let next = tokio::select! {
        biased;
        next = accept(socket) => Some(next),
        () = &mut forwarding => None,
    };
    // Clients that the Service still sends here would stay connected to the new, read-only server.
    if let Some(until) = session.needed_until().filter(|_| next.is_some()) {
        drop(timeout_at(until, &mut forwarding).await);
    }
    drop(forwarding);
    drop(session);
    info!("released the ports");
    match next {
        Some(next) => next,
        None => accept(socket).await,
    }
}
