//! One period of forwarding, from an agent's death until clients stop arriving or a time limit passes.
//!
//! The server's ports stay closed until most Dukes report another master, because refused connections are their evidence that the
//! server is dead. The gate's ports open at once and hold clients until then. Each port leads to its counterpart in the new
//! master's pod, so no client bypasses a gate.

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use duke_resp::BytesMut;
use socket2::SockRef;
use tokio::io::{AsyncReadExt as _, Interest};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::{debug, info};

use super::report::Report;
use crate::dukes::Dukes;
use crate::relay::greeting::{self, Origin};
use crate::relay::listener::{Caller, connect, places};
use crate::relay::rounds::{ROUND, Rounds};
use crate::relay::{ASK_AGAIN, ASK_SOON, TIME, tunnel};

/// How long to wait for a new master.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest pause between queries meanwhile.
const ELECTION_PAUSE_MAX: Duration = Duration::from_millis(25);
/// Bounds each socket's queues, which count against the container's small memory limit.
const KERNEL_BYTES: u32 = 16 << 10;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Port {
    Plaintext,
    Tls(u16),
    Gate(u16),
}

impl Port {
    /// Its address in the pod of `server`.
    const fn of(self, server: SocketAddr) -> SocketAddr {
        match self {
            Self::Plaintext => server,
            Self::Tls(number) | Self::Gate(number) => SocketAddr::new(server.ip(), number),
        }
    }
}

/// Where clients go. Dropping it ends their connections between two requests.
#[derive(Debug)]
struct Round {
    master: SocketAddr,
    is_over: watch::Sender<bool>,
}

#[derive(Debug)]
pub(super) struct Session {
    report: Report,
    dukes: Dukes,
    round: watch::Sender<Option<Round>>,
    /// When the first round ends.
    first_end: OnceLock<Instant>,
    /// Whether a client has arrived in this round.
    had_client: Arc<AtomicBool>,
    places: Arc<Semaphore>,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.round.send_replace(None);
    }
}

impl Session {
    pub(super) fn new(report: Report) -> Self {
        Self {
            dukes: report.dukes(),
            report,
            round: watch::Sender::new(None),
            first_end: OnceLock::new(),
            had_client: Arc::default(),
            places: Arc::new(Semaphore::new(places())),
        }
    }

    /// Until when the Service may still send clients here, once there is a new master.
    pub(super) fn needed_until(&self) -> Option<Instant> {
        self.first_end.get().copied()
    }

    /// The future owns the listeners, so dropping it frees the ports at once.
    pub(super) async fn run(&self) {
        let gates = self.report.gate_ports.iter().copied().map(Port::Gate);
        let forwarding = async {
            let Ok(master) = timeout(ELECTION_TIMEOUT, self.successor()).await else {
                return;
            };
            info!(%master, "forwarding clients to the new master");
            self.begin_round(master);
            let ports = self
                .report
                .tls_port
                .map(Port::Tls)
                .into_iter()
                .chain([Port::Plaintext]);
            tokio::select! {
                () = self.listen_on_all(ports.collect()) => {}
                () = self.follow_master() => {}
                () = self.run_rounds() => {}
            }
        };
        tokio::select! {
            () = self.listen_on_all(gates.collect()) => {}
            () = forwarding => {}
        }
    }

    async fn successor(&self) -> SocketAddr {
        let mut pause = ASK_SOON;
        loop {
            match self.dukes.consult_known().await {
                Some(named) if named.master != self.report.server => return named.master,
                Some(_) | None => sleep(pause).await,
            }
            pause = (pause * 3 / 2).min(ELECTION_PAUSE_MAX);
        }
    }

    fn master(&self) -> Option<SocketAddr> {
        self.round.borrow().as_ref().map(|it| it.master)
    }

    fn begin_round(&self, master: SocketAddr) {
        let is_over = watch::Sender::new(false);
        self.round.send_replace(Some(Round { master, is_over }));
    }

    /// Returns if the Dukes report this pod's server again.
    async fn follow_master(&self) {
        loop {
            sleep(ASK_AGAIN).await;
            match self.dukes.consult_known().await.map(|it| it.master) {
                Some(master) if master == self.report.server => return,
                Some(master) if Some(master) != self.master() => self.begin_round(master),
                Some(_) | None => {}
            }
        }
    }

    /// Returns after a round without clients, or after the last one.
    async fn run_rounds(&self) {
        let mut rounds = Rounds::new(Instant::now(), ROUND);
        sleep_until(*self.first_end.get_or_init(|| Instant::now() + TIME)).await;
        while self.had_client.swap(false, Ordering::Relaxed)
            && let Some((master, end)) = self.master().zip(rounds.next_end(Instant::now(), None))
        {
            self.begin_round(master);
            sleep_until(end).await;
        }
    }

    /// Listens on a plaintext and a TLS port, as far as they are given. Never returns.
    async fn listen_on_all(&self, ports: Vec<Port>) {
        let listen = |port: Option<Port>| async move {
            match port {
                Some(port) => self.listen(port).await,
                None => pending::<()>().await,
            }
        };
        tokio::join!(
            listen(ports.first().copied()),
            listen(ports.get(1).copied())
        );
    }

    async fn listen(&self, port: Port) -> ! {
        let listener = loop {
            // A killed server keeps its port until the kernel has freed its memory.
            match TcpListener::bind(port.of(self.report.server)).await {
                Ok(listener) => break listener,
                Err(_) => sleep(ASK_SOON).await,
            }
        };
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                sleep(ASK_SOON).await;
                continue;
            };
            let caller = Caller(stream);
            let Ok(place) = Arc::clone(&self.places).try_acquire_owned() else {
                continue;
            };
            let (round, had_client) = (self.round.subscribe(), Arc::clone(&self.had_client));
            tokio::spawn(async move {
                if let Err(error) = forward(caller, port, round, &had_client).await {
                    debug!(%error, "a forwarded connection failed");
                }
                drop(place);
            });
        }
    }
}

fn limit_buffers(stream: &TcpStream) -> io::Result<()> {
    let socket = SockRef::from(stream);
    socket.set_tcp_notsent_lowat(KERNEL_BYTES)?;
    socket.set_recv_buffer_size(KERNEL_BYTES as usize)
}

async fn forward(
    mut caller: Caller,
    port: Port,
    mut rounds: watch::Receiver<Option<Round>>,
    had_client: &AtomicBool,
) -> io::Result<()> {
    let client = &mut caller.0;
    client.set_nodelay(true)?;
    limit_buffers(client)?;
    let was_held = rounds.borrow().is_none();
    drop(rounds.wait_for(Option::is_some).await);
    let round = rounds
        .borrow_and_update()
        .as_ref()
        .map(|it| (it.master, it.is_over.subscribe()));
    let Some((master, is_over)) = round else {
        return Ok(());
    };
    let greeted = async {
        // The requests of a client that gave up must not run after its retries.
        if was_held && client.ready(Interest::READABLE).await?.is_read_closed() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if matches!(port, Port::Gate(_)) {
            let mut said = BytesMut::new();
            client.read_buf(&mut said).await?;
            return Ok((Origin::Client, said));
        }
        greeting::listen(client, port != Port::Plaintext).await
    };
    let (origin, said) = tokio::select! {
        greeted = greeted => greeted?,
        _ = rounds.changed() => return Ok(()),
    };
    // Dukes, replicas and the operator want the dead server, and must not mistake its successor for it.
    if origin == Origin::Own {
        return Ok(());
    }
    had_client.store(true, Ordering::Relaxed);
    let server = connect(port.of(master)).await?;
    limit_buffers(&server)?;
    let closed = async {
        drop(rounds.changed().await);
        let is_replaced = rounds
            .borrow()
            .as_ref()
            .is_some_and(|it| it.master != master);
        if !is_replaced {
            sleep(tunnel::LAST_CLOSE).await;
        }
    };
    tokio::select! {
        ended = tunnel::carry(client, server, &said, is_over) => ended,
        () = closed => Ok(()),
    }
}
