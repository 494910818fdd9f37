//! The agent listening at the server's addresses, and the connections that it passes on.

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
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use super::address::{Address, Port};
use super::greeting::{self, Origin};
use super::tunnel::{self, LAST_ANSWER};
use crate::metrics::Metrics;

/// Connections that are passed on at a time, if the process may have so many open files.
const CONNECTIONS_MAX: u64 = 400;
/// Open files for each: two that it needs, and as many left for the kubelet's questions and the Dukes'.
const FILES: u64 = 4;
/// How long connecting to a server may take.
const CONNECT_PATIENCE: Duration = Duration::from_secs(1);
/// Rest after a connection could not be accepted.
const PAUSE: Duration = Duration::from_millis(10);

/// Somebody listening in the server's place.
#[derive(Debug)]
pub(super) struct Listener {
    listeners: Vec<(TcpListener, Port)>,
    /// How many connections may be passed on at a time.
    places: usize,
    /// Whether a client of the data has come in this round.
    had_client: Arc<AtomicBool>,
    tunnels: Tunnels,
}

/// The connections that are passed on.
#[derive(Debug)]
pub(super) struct Tunnels {
    /// For those of the present round.
    is_over: watch::Sender<bool>,
    /// To whom clients are led. Their connections end when that changes, or is known to nobody any more.
    master: watch::Sender<SocketAddr>,
    tasks: JoinSet<()>,
}

impl Listener {
    /// Listens at the server's addresses, for clients of `master`.
    pub(super) async fn open(address: &Address, master: SocketAddr) -> io::Result<Self> {
        let mut listeners = Vec::new();
        for port in &address.ports {
            listeners.push((TcpListener::bind(port.outer).await?, *port));
        }
        Ok(Self {
            listeners,
            places: places(),
            had_client: Arc::default(),
            tunnels: Tunnels {
                is_over: watch::Sender::new(false),
                master: watch::Sender::new(master),
                tasks: JoinSet::new(),
            },
        })
    }

    /// What says to whom clients are led.
    pub(super) fn leads_to(&self) -> watch::Sender<SocketAddr> {
        self.tunnels.master.clone()
    }

    /// Passes connections on.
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
                Ok(_) if tasks.len() >= self.places => {}
                Ok((stream, _)) => {
                    let (master, is_over) = (master.subscribe(), is_over.subscribe());
                    let had_client = Arc::clone(&self.had_client);
                    metrics.relay_connection();
                    tasks.spawn(async move {
                        let passed = pass_on(Caller(stream), port, master, is_over, &had_client);
                        if let Err(error) = passed.await {
                            debug!(%error, "a connection that was passed on ended badly");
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

    /// The next connection, and where it came in.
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

    /// Has all connections end, each when nobody waits for an answer on it: only a new one shows where proxies lead by now.
    /// Returns whether a client has come since that was done last.
    pub(super) fn end_round(&mut self) -> bool {
        let ended = mem::replace(&mut self.tunnels.is_over, watch::Sender::new(false));
        ended.send_replace(true);
        self.had_client.swap(false, Ordering::Relaxed)
    }

    /// Listens no more.
    pub(super) fn close(self) -> Tunnels {
        self.tunnels
    }
}

impl Tunnels {
    /// Ends them all, each when nobody waits for an answer on it.
    pub(super) async fn end(mut self) {
        self.is_over.send_replace(true);
        let ended = timeout(LAST_ANSWER, async {
            while self.tasks.join_next().await.is_some() {}
        });
        if ended.await.is_err() {
            debug!("connections were cut that waited for an answer");
        }
    }
}

/// A connection that was accepted, and ends with a FIN however it is given up.
///
/// To close a socket with an unread request only resets it. The client's node then keeps its translation of the Service's address
/// for ten seconds, and sends the next connection from that port to this pod, which may be gone (Linux, `nf_conntrack`).
struct Caller(TcpStream);

impl Drop for Caller {
    fn drop(&mut self) {
        // It fails if the client is gone already.
        drop(SockRef::from(&self.0).shutdown(Shutdown::Write));
    }
}

async fn pass_on(
    mut caller: Caller,
    port: Port,
    mut master: watch::Receiver<SocketAddr>,
    mut is_over: watch::Receiver<bool>,
    had_client: &AtomicBool,
) -> io::Result<()> {
    let client = &mut caller.0;
    client.set_nodelay(true)?;
    let (origin, said) = tokio::select! {
        greeted = greeting::listen(client, port.is_secured) => greeted?,
        // Who has not said anything yet loses nothing by coming again.
        _ = is_over.wait_for(|over| *over) => return Ok(()),
    };
    had_client.fetch_or(origin == Origin::Client, Ordering::Relaxed);
    let address = match origin {
        Origin::Client => port.to(*master.borrow_and_update()),
        Origin::Own => port.inner,
    };
    let stream = timeout(CONNECT_PATIENCE, TcpStream::connect(address)).await??;
    stream.set_nodelay(true)?;
    tokio::select! {
        _ = master.changed(), if origin == Origin::Client => Ok(()),
        ended = tunnel::carry(client, stream, &said, is_over) => ended,
    }
}

/// How many connections there is room for. Asks for more open files first, if that is needed and allowed.
fn places() -> usize {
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
