//! The gate's worker thread: accepts clients, proxies their connections and samples replication offsets until the gate closes.

mod admission;
mod barrier;
mod budget;
mod pipe;
mod session;
mod shared;
mod state;

use std::collections::BTreeMap;
use std::io;
use std::net::{self, IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;
use tokio::runtime::Builder;
use tokio::sync::{oneshot, watch};
use tokio::task::{AbortHandle, JoinSet, LocalSet, spawn_local};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tracing::warn;

use self::admission::Ports;
use self::shared::Shared;
use super::config::Config;
use super::orders::{Orders, View};
use crate::link::tls::Tls;
use crate::relay::tunnel::LAST_CLOSE;
use crate::settings::Settings;
use crate::status::Status;

/// The interval of the heartbeat, and of the checks for stalls and deadlines.
const TICK: Duration = Duration::from_millis(50);
/// All clients of a failed master reconnect at once.
const BACKLOG: i32 = 4096;
/// The descriptors that the rest of the agent keeps for itself, at most.
const RESERVED_FILES: u64 = 2048;

/// What the thread starts with.
#[derive(Debug)]
pub(super) struct Worker {
    pub(super) settings: Settings,
    pub(super) tls: Option<Arc<Tls>>,
    pub(super) status: Arc<Status>,
    pub(super) orders: watch::Receiver<Orders>,
    pub(super) view: watch::Sender<View>,
}

impl Worker {
    /// Binds the ports and starts the thread. The result resolves when the thread has ended.
    pub(super) fn start(self, config: &Config) -> io::Result<oneshot::Receiver<()>> {
        let plaintext = Ports {
            gate: config.port,
            server: self.settings.announced().port(),
            is_tls: false,
        };
        let tls = self.settings.tls_port.map(|server| Ports {
            gate: config.tls_port,
            server,
            is_tls: true,
        });
        let mut listeners = Vec::new();
        for ports in tls.into_iter().chain([plaintext]) {
            let listener = listen(self.settings.announce_ip, ports.gate).map_err(|error| {
                io::Error::other(format!("cannot listen on port {}: {error}", ports.gate))
            })?;
            listeners.push((listener, ports));
        }
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let (running, ended) = oneshot::channel();
        let thread = thread::Builder::new().name("gate".to_owned());
        thread.spawn(move || {
            let _running = running;
            LocalSet::new().block_on(&runtime, self.run(listeners));
        })?;
        Ok(ended)
    }

    async fn run(self, listeners: Vec<(net::TcpListener, Ports)>) {
        let mut orders = self.orders.clone();
        let shared = Rc::new(Shared::new(self, connections_by_files()));
        let mut accepting = JoinSet::new();
        for (listener, ports) in listeners {
            match TcpListener::from_std(listener) {
                Ok(listener) => {
                    accepting.spawn_local(admission::accept(listener, ports, Rc::clone(&shared)));
                }
                // Without a heartbeat, the watchdog takes the pod out of service.
                Err(error) => return warn!(%error, "the gate cannot accept connections"),
            }
        }
        spawn_local(barrier::sample_server(Rc::clone(&shared)));
        let (mut peers, mut ticks) = (BTreeMap::new(), interval(TICK));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while orders.borrow_and_update().config.is_some() {
            shared.apply_orders();
            follow_members(&shared, &mut peers);
            loop {
                tokio::select! {
                    biased;
                    changed = orders.changed() => if changed.is_ok() { break } else { return },
                    _ = ticks.tick() => shared.tick(),
                }
            }
        }
        accepting.shutdown().await;
        shared.close();
        let deadline = Instant::now() + LAST_CLOSE;
        while shared.status().connections.get() > 0 && Instant::now() < deadline {
            sleep(TICK).await;
        }
    }
}

/// Keeps one task per member.
fn follow_members(shared: &Rc<Shared>, tasks: &mut BTreeMap<IpAddr, AbortHandle>) {
    let members = shared.members();
    for (_, task) in tasks.extract_if(.., |host, _| !members.contains(host)) {
        task.abort();
    }
    for host in members {
        let start = || spawn_local(barrier::sample_peer(Rc::clone(shared), host)).abort_handle();
        tasks.entry(host).or_insert_with(start);
    }
}

/// Listens on all addresses of both families, as the server does. An agent that announces a loopback address has only that one.
fn listen(announced: IpAddr, port: u16) -> io::Result<net::TcpListener> {
    let bind = |ip: IpAddr| {
        let address = SocketAddr::new(ip, port);
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        if ip == Ipv6Addr::UNSPECIFIED {
            socket.set_only_v6(false)?;
        }
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        socket.listen(BACKLOG)?;
        Ok(socket.into())
    };
    if announced.is_loopback() {
        return bind(announced);
    }
    bind(Ipv6Addr::UNSPECIFIED.into()).or_else(|_: io::Error| bind(Ipv4Addr::UNSPECIFIED.into()))
}

/// Raises the limit on open files, and returns how many connections it allows. Each takes two descriptors.
fn connections_by_files() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    let limit = setrlimit(Resource::Nofile, raised).map_or(limit, |()| raised);
    let files = limit.current.unwrap_or(u64::MAX);
    usize::try_from((files - RESERVED_FILES.min(files / 2)) / 2).unwrap_or(usize::MAX)
}
