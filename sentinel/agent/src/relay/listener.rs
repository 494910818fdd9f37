//! Accepts connections at the server's ports, and forwards applications to the master and the group's own programs to the local
//! server.

use std::future::poll_fn;
use std::io;
use std::mem;
use std::net::{Shutdown, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::SockRef;
use tokio::io::{AsyncWriteExt as _, copy_bidirectional_with_sizes};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, warn};

use super::address::{Address, Port};
use super::greeting::{self, Origin};
use super::service;
use super::tunnel::{self, CHUNK, LAST_CLOSE};
use crate::metrics::Metrics;
use crate::monitor::Monitor;
use crate::readiness::Knowledge;

/// The maximum number of forwarded connections, if the open file limit allows it.
const CONNECTIONS_MAX: u64 = 400;
/// File descriptors per connection: two for its sockets, and two that stay free for probes and queries to the Dukes.
const FILES: u64 = 4;
/// How long connecting to a server may take.
const CONNECT_PATIENCE: Duration = Duration::from_secs(1);
/// How long the group's own programs stay connected after the last round. A replica that is disconnected during its handshake
/// retries only a second later, but at once if the handshake was complete.
const HANDSHAKE: Duration = Duration::from_millis(100);
/// The delay after a failed `accept`.
const PAUSE: Duration = Duration::from_millis(10);

/// The relay's listeners and connections.
#[derive(Debug)]
pub(super) struct Listener {
    listeners: Vec<(TcpListener, Port)>,
    /// The maximum number of forwarded connections.
    places: usize,
    shared: Arc<Shared>,
    tunnels: Tunnels,
}

/// What all connections of a listener share.
#[derive(Debug)]
struct Shared {
    /// The address by which the Dukes know the local server.
    announced: SocketAddr,
    monitor: Arc<Monitor>,
    /// Whether an application has connected in this round.
    had_client: AtomicBool,
    /// Whether the last round is over. The group's own programs stay connected until then.
    is_closing: watch::Sender<bool>,
}

/// The forwarded connections.
#[derive(Debug)]
pub(super) struct Tunnels {
    /// Signals the end of the current round to its connections.
    is_over: watch::Sender<bool>,
    /// The master to which clients are forwarded. Their connections close when it changes, or when all senders are dropped.
    master: watch::Sender<SocketAddr>,
    tasks: JoinSet<()>,
}

impl Listener {
    /// Listens at the server's addresses, for clients of `master`.
    pub(super) async fn open(
        address: &Address,
        master: SocketAddr,
        monitor: &Arc<Monitor>,
    ) -> io::Result<Self> {
        let mut listeners = Vec::new();
        for port in &address.ports {
            listeners.push((TcpListener::bind(port.outer).await?, *port));
        }
        Ok(Self {
            listeners,
            places: places(),
            shared: Arc::new(Shared {
                announced: address.announced,
                monitor: Arc::clone(monitor),
                had_client: AtomicBool::new(false),
                is_closing: watch::Sender::new(false),
            }),
            tunnels: Tunnels {
                is_over: watch::Sender::new(false),
                master: watch::Sender::new(master),
                tasks: JoinSet::new(),
            },
        })
    }

    /// The handle for changing the master to which clients are forwarded.
    pub(super) fn leads_to(&self) -> watch::Sender<SocketAddr> {
        self.tunnels.master.clone()
    }

    /// Accepts and forwards connections.
    pub(super) async fn serve(&mut self, metrics: &Metrics) -> ! {
        loop {
            let (accepted, port) = self.accept().await;
            let Tunnels {
                is_over,
                master,
                tasks,
            } = &mut self.tunnels;
            while tasks.try_join_next().is_some() {}
            match accepted {
                Ok((stream, _)) if tasks.len() >= self.places => drop(Caller(stream)),
                Ok((stream, _)) => {
                    let (master, is_over) = (master.subscribe(), is_over.subscribe());
                    let shared = Arc::clone(&self.shared);
                    metrics.relay_connection();
                    tasks.spawn(async move {
                        let passed = pass_on(Caller(stream), port, master, is_over, &shared);
                        if let Err(error) = passed.await {
                            debug!(%error, "a relayed connection failed");
                        }
                    });
                }
                Err(error) => {
                    warn!(%error, "could not accept a connection");
                    sleep(PAUSE).await;
                }
            }
        }
    }

    /// The next connection, and the port that accepted it.
    async fn accept(&self) -> (io::Result<(TcpStream, SocketAddr)>, Port) {
        poll_fn(|context| {
            let mut listeners = self.listeners.iter();
            let next = listeners.find_map(|(listener, port)| match listener.poll_accept(context) {
                Poll::Ready(accepted) => Some((accepted, *port)),
                Poll::Pending => None,
            });
            next.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Closes each application's connection once it has no pending request, because only a new connection shows where the Service
    /// routes now. Returns whether an application connected during the round.
    pub(super) fn end_round(&mut self) -> bool {
        let ended = mem::replace(&mut self.tunnels.is_over, watch::Sender::new(false));
        ended.send_replace(true);
        self.shared.had_client.swap(false, Ordering::Relaxed)
    }

    /// Ends the last round. From now on, only the group's own programs are forwarded.
    pub(super) fn end_last_round(&self) {
        self.tunnels.is_over.send_replace(true);
        self.shared.is_closing.send_replace(true);
    }

    /// Closes the listeners.
    pub(super) fn close(self) -> Tunnels {
        self.tunnels
    }
}

impl Tunnels {
    /// Waits for the connections to end after the last round. Aborts them after a timeout, or when `is_late` completes.
    pub(super) async fn end(mut self, is_late: impl Future<Output = ()>) {
        let ended = timeout(LAST_CLOSE, async {
            while self.tasks.join_next().await.is_some() {}
        });
        tokio::select! {
            _ = ended => {}
            () = is_late => {}
        }
        if !self.tasks.is_empty() {
            debug!("closed relayed connections with pending replies");
        }
    }
}

/// An accepted connection that sends a FIN whenever it is dropped.
///
/// Closing a socket with unread input sends only a reset. Linux's `nf_conntrack` on the client's node then keeps the Service's NAT
/// entry for ten seconds, and sends the next connection from that source port to this pod, which may be gone.
pub(super) struct Caller(pub(super) TcpStream);

impl Drop for Caller {
    fn drop(&mut self) {
        // This fails if the client has already disconnected.
        drop(SockRef::from(&self.0).shutdown(Shutdown::Write));
    }
}

async fn pass_on(
    mut caller: Caller,
    port: Port,
    mut master: watch::Receiver<SocketAddr>,
    is_over: watch::Receiver<bool>,
    shared: &Shared,
) -> io::Result<()> {
    let client = &mut caller.0;
    client.set_nodelay(true)?;
    let (origin, said) = tokio::select! {
        greeted = greeting::listen(client, port.is_secured) => greeted?,
        () = cut(is_over.clone()) => return Ok(()),
    };
    match origin {
        _ if said == service::PROBE => service::answer(client, shared.announced).await,
        Origin::Own => {
            let mut server = connect(port.inner).await?;
            server.write_all(&said).await?;
            tokio::select! {
                ended = copy_bidirectional_with_sizes(client, &mut server, CHUNK, CHUNK) => ended.map(drop),
                () = cut(shared.is_closing.subscribe()) => Ok(()),
            }
        }
        // After the last round, the master's address may be outdated.
        Origin::Client if *is_over.borrow() => Ok(()),
        Origin::Client => {
            shared.had_client.store(true, Ordering::Relaxed);
            let server = tokio::select! {
                server = connect_to_master(port, &mut master, shared) => server?,
                () = cut(is_over.clone()) => return Ok(()),
            };
            tokio::select! {
                _ = master.changed() => Ok(()),
                ended = tunnel::carry(client, server, &said, is_over.clone()) => ended,
            }
        }
    }
}

async fn cut(mut is_over: watch::Receiver<bool>) {
    drop(is_over.wait_for(|over| *over).await);
    sleep(HANDSHAKE).await;
}

/// Connects to the master, which is the local server ahead of a switchover. Waits while that is demoted and has no successor.
async fn connect_to_master(
    port: Port,
    master: &mut watch::Receiver<SocketAddr>,
    shared: &Shared,
) -> io::Result<TcpStream> {
    loop {
        let named = *master.borrow_and_update();
        if named != shared.announced {
            return connect(port.to(named)).await;
        }
        tokio::select! {
            biased;
            changed = master.changed() => changed.map_err(io::Error::other)?,
            server = connect_before_demotion(port.inner, &shared.monitor) => return server,
        }
    }
}

/// Returns a connection that the local server accepted while it was master, and that a demotion will therefore close.
async fn connect_before_demotion(address: SocketAddr, monitor: &Monitor) -> io::Result<TcpStream> {
    loop {
        monitor.wait_until(Knowledge::is_master).await;
        let server = connect(address).await?;
        // Twice, because the server can send the first answer before it accepts, within one turn of its event loop.
        if is_still_master(monitor).await && is_still_master(monitor).await {
            return Ok(server);
        }
    }
}

async fn is_still_master(monitor: &Monitor) -> bool {
    let now = Instant::now();
    let known = monitor.look(Duration::ZERO, CONNECT_PATIENCE).await;
    known.is_master() && known.heard >= Some(now)
}

pub(super) async fn connect(server: SocketAddr) -> io::Result<TcpStream> {
    let stream = timeout(CONNECT_PATIENCE, TcpStream::connect(server)).await??;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// How many connections the open file limit allows. Raises the limit first, if that is needed and permitted.
pub(super) fn places() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let wanted = CONNECTIONS_MAX * FILES;
    let raised = limit.maximum.map_or(wanted, |most| most.min(wanted));
    let mut files = limit.current.unwrap_or(u64::MAX);
    let higher = Rlimit {
        current: Some(raised),
        ..limit
    };
    if files < raised && setrlimit(Resource::Nofile, higher).is_ok() {
        files = raised;
    }
    usize::try_from((files / FILES).min(CONNECTIONS_MAX)).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_client_that_waits_for_an_answer_does_not_hold_up_the_next_relay() {
        let mut tunnels = Tunnels {
            is_over: watch::Sender::new(true),
            master: watch::Sender::new("10.0.0.2:6379".parse().unwrap()),
            tasks: JoinSet::new(),
        };
        tunnels.tasks.spawn(std::future::pending());
        let begun = Instant::now();
        tunnels.end(sleep(PAUSE)).await;
        assert_eq!(begun.elapsed(), PAUSE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_replica_that_came_last_finishes_its_handshake_and_is_cut_off_then() {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let agent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (outer, inner) = (agent.local_addr().unwrap(), server.local_addr().unwrap());
        // Time stands still while this runs.
        let handshake = tokio::task::spawn_blocking(move || {
            let mut replica = std::net::TcpStream::connect(outer).unwrap();
            replica.write_all(b"PING\r\n").unwrap();
            replica.read_exact(&mut [0; 7]).unwrap();
            replica.write_all(b"AUTH replica a\r\n").unwrap();
            let (mut server, _) = server.accept().unwrap();
            server.read_exact(&mut [0; 16]).unwrap();
            replica.write_all(b"PSYNC ? -1\r\n").unwrap();
            server.read_exact(&mut [0; 12]).unwrap();
            (replica, server)
        });
        let caller = Caller(agent.accept().await.unwrap().0);
        let port = Port {
            outer,
            inner,
            is_secured: false,
        };
        let (master, is_over) = (watch::channel(outer).1, watch::channel(true).1);
        let shared = Shared {
            announced: outer,
            monitor: Arc::new(Monitor::new(crate::settings::Server::Tcp(inner), "".into())),
            had_client: AtomicBool::new(false),
            is_closing: watch::Sender::new(true),
        };
        pass_on(caller, port, master, is_over, &shared)
            .await
            .unwrap();
        let (mut replica, _server) = handshake.await.unwrap();
        assert_eq!(replica.read(&mut [0]).unwrap(), 0);
    }
}
