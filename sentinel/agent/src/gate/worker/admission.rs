//! Accepts clients, and connects each to the local server or to the gate of its successor.

use std::io;
use std::net::{IpAddr, Shutdown, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, Interest};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, warn};

use super::pipe::Pipe;
use super::session::Session;
use super::shared::Shared;
use crate::gate::orders::Redirect;
use crate::relay::{service, tunnel};

/// The pause after a failure to accept or connect.
const PAUSE: Duration = Duration::from_millis(10);
/// How long a client waits for a server that refuses connections.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The interval at which a waiting connection checks whether its client has given up.
const CLIENT_CHECK: Duration = Duration::from_millis(100);
/// The operator's default of `tcp-keepalive`, used until the server has reported its value.
const KEEPALIVE_SECONDS: u64 = 60;
/// Linux refuses a longer time.
const KEEPALIVE_SECONDS_MAX: u64 = 32_767;
/// Bounds what the kernel queues for a slow reader. The kernel doubles a receive buffer's size.
const KERNEL_BYTES: u32 = 128 << 10;
const FULL: &[u8] = b"-ERR max number of clients reached\r\n";

/// A port of the gate, and the server's port behind it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ports {
    pub(super) gate: u16,
    pub(super) server: u16,
    pub(super) is_tls: bool,
}

enum Route {
    Local,
    /// The server was master and has no successor yet.
    Wait,
    Successor(IpAddr, watch::Receiver<bool>),
}

fn route(shared: &Shared) -> Route {
    let view = *shared.worker.view.borrow();
    match &shared.worker.orders.borrow().redirect {
        Some((term, Redirect::Successor { master, round })) if *term == view.terms => {
            Route::Successor(*master, round.subscribe())
        }
        Some((term, Redirect::Over)) if *term == view.terms => Route::Local,
        _ if view.master_id.is_some() || view.terms == 0 => Route::Local,
        _ => Route::Wait,
    }
}

/// A counted connection. It ends with a FIN, because a reset would leave a stale conntrack entry on the client's node.
struct Client {
    stream: TcpStream,
    shared: Rc<Shared>,
}

impl Drop for Client {
    fn drop(&mut self) {
        drop(SockRef::from(&self.stream).shutdown(Shutdown::Write));
        self.shared.status().connections.dec();
    }
}

pub(super) async fn accept(listener: TcpListener, ports: Ports, shared: Rc<Shared>) -> ! {
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                warn!(%error, "the gate could not accept a connection");
                sleep(PAUSE).await;
                continue;
            }
        };
        let open = usize::try_from(shared.status().connections.inc()).unwrap_or(0);
        let mut client = Client {
            stream,
            shared: Rc::clone(&shared),
        };
        if open >= shared.connections_max() {
            shared.status().refused.inc();
            if !ports.is_tls {
                drop(SockRef::from(&client.stream).send(FULL));
            }
            continue;
        }
        spawn_local(async move {
            let Client { stream, shared } = &mut client;
            if let Err(error) = serve(stream, ports, shared).await {
                debug!(%error, "a connection through the gate failed");
            }
        });
    }
}

enum Admitted {
    Local(TcpStream, Rc<Session>),
    Forwarded(IpAddr, watch::Receiver<bool>),
}

async fn serve(client: &mut TcpStream, ports: Ports, shared: &Shared) -> io::Result<()> {
    client.set_nodelay(true)?;
    let socket = SockRef::from(&*client);
    let keepalive = shared.worker.orders.borrow().keepalive;
    keep_alive(&socket, keepalive.unwrap_or(KEEPALIVE_SECONDS))?;
    socket.set_tcp_notsent_lowat(KERNEL_BYTES)?;
    socket.set_recv_buffer_size(KERNEL_BYTES as usize)?;
    // The boxes keep the task of an established connection small.
    let admitted = tokio::select! {
        biased;
        admitted = Box::pin(admit(ports, shared)) => admitted?,
        () = Box::pin(abandoned(client)) => return Ok(()),
    };
    match admitted {
        Admitted::Local(server, session) => Pipe::new(client, server, shared, session).run().await,
        Admitted::Forwarded(master, round) => {
            Box::pin(forward(client, (master, ports.gate).into(), round, shared)).await
        }
    }
}

/// Applies `tcp-keepalive` as the server does, whose own probes reach only the gate.
fn keep_alive(socket: &SockRef<'_>, seconds: u64) -> io::Result<()> {
    if seconds == 0 {
        return Ok(());
    }
    let idle = Duration::from_secs(seconds.min(KEEPALIVE_SECONDS_MAX));
    let interval = (idle / 3).max(Duration::from_secs(1));
    socket.set_tcp_keepalive(
        &TcpKeepalive::new()
            .with_time(idle)
            .with_interval(interval)
            .with_retries(3),
    )
}

/// Returns when a client that had to wait has closed its connection. Its requests must not run later, after its retries.
async fn abandoned(client: &TcpStream) {
    loop {
        sleep(CLIENT_CHECK).await;
        let ready = client.ready(Interest::READABLE).await;
        if !ready.is_ok_and(|it| !it.is_read_closed()) {
            return;
        }
    }
}

async fn admit(ports: Ports, shared: &Shared) -> io::Result<Admitted> {
    let (mut view, mut orders) = (shared.worker.view.subscribe(), shared.worker.orders.clone());
    let mut refused_since = None;
    loop {
        view.mark_unchanged();
        orders.mark_unchanged();
        let is_local = match route(shared) {
            Route::Successor(master, round) => return Ok(Admitted::Forwarded(master, round)),
            Route::Local => true,
            Route::Wait => false,
        };
        let connected = tokio::select! {
            biased;
            connected = connect_locally(ports, shared), if is_local => connected,
            _ = view.changed() => continue,
            changed = orders.changed() => {
                changed.map_err(io::Error::other)?;
                continue;
            }
        };
        match connected {
            Ok(Some(admitted)) => return Ok(admitted),
            Ok(None) if !matches!(route(shared), Route::Local) => {}
            Err(error)
                if refused_since.get_or_insert_with(Instant::now).elapsed() > CONNECT_TIMEOUT =>
            {
                return Err(error);
            }
            Ok(None) | Err(_) => sleep(PAUSE).await,
        }
    }
}

/// Samples the server after connecting, so that a client of the master never lands on a server that was just demoted.
async fn connect_locally(ports: Ports, shared: &Shared) -> io::Result<Option<Admitted>> {
    let server = TcpStream::connect((shared.worker.settings.loopback(), ports.server)).await?;
    server.set_nodelay(true)?;
    SockRef::from(&server).set_recv_buffer_size(KERNEL_BYTES as usize)?;
    let ticket = shared.request_sample();
    drop(
        shared
            .sampled
            .subscribe()
            .wait_for(|it| *it >= ticket)
            .await,
    );
    let session = shared
        .session()
        .filter(|_| matches!(route(shared), Route::Local));
    Ok(session.map(|session| Admitted::Local(server, session)))
}

async fn forward(
    client: &mut TcpStream,
    master: SocketAddr,
    round: watch::Receiver<bool>,
    shared: &Shared,
) -> io::Result<()> {
    let (mut first, mut waiting) = ([0; service::PROBE.len()], round.clone());
    let length = tokio::select! {
        length = client.read(&mut first) => length?,
        _ = waiting.changed() => 0,
    };
    match &first[..length] {
        [] => client.shutdown().await,
        service::PROBE => service::answer(client, shared.worker.settings.announced()).await,
        said => {
            shared.status().note_forwarded();
            let server = timeout(CONNECT_TIMEOUT, TcpStream::connect(master)).await??;
            server.set_nodelay(true)?;
            tunnel::carry(client, server, said, round).await
        }
    }
}
