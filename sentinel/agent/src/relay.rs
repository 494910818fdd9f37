//! Forwards clients to the new master from the address of a former master.
//!
//! kube-proxy applies changes about once a second, so clients keep arriving here for some time after a master change. Whether the
//! server died or stepped down, the relay takes over its address and forwards connections byte for byte. Clients log in at the new
//! master themselves. The group's own programs need this particular server, and still reach it (`greeting`). In Cluster mode a
//! running server redirects its clients itself, so the relay replaces only a dead one.
//!
//! ```text
//!          stepped down or died            a new master is known        two or three seconds
//!  master ──────────────────────▶ waiting ───────────────────────▶ forwarding ──────────────▶ address returned
//! ```
//!
//! When that time, the first *round*, is over, each client's connection is closed, if possible between two requests, and the client
//! reconnects through the Service. Connections to the local server are closed a moment later.
//!
//! Services follow that quickly only while an operator runs, and a drain may evict the operator too. A stopping pod therefore
//! continues round by round while clients return, and reports itself ready meanwhile, because kube-proxy routes to a terminating
//! pod only then. The relay of a running server also continues while the Service routes here or clients return, because that server
//! would give them `READONLY`. Both extensions have a time limit.

mod address;
mod exchange;
pub(crate) mod forwarder;
mod greeting;
mod late_clients;
mod listener;
pub(crate) mod rounds;
pub(crate) mod service;
mod switchover;
pub(crate) mod tunnel;

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::{MutexGuard, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::info;

use self::address::{Address, Claim};
pub(crate) use self::greeting::is_own;
pub(crate) use self::late_clients::{LateClients, application_users};
use self::listener::Listener;
use self::rounds::{ROUND, Rounds};
use self::switchover::Preparation;
use crate::dukes::Dukes;
use crate::link::LinkError;
use crate::metrics::Metrics;
use crate::monitor::Monitor;
use crate::readiness::Contact;
use crate::settings::Settings;
use crate::supervisor::Supervisor;

/// How long a Service may still route clients here. Kubernetes updates its endpoints once a second, and kube-proxy takes at most
/// another second.
pub(crate) const TIME: Duration = Duration::from_secs(2);
/// The time for a running server, with one more second for the operator to change the labels. A dead server's restart is not
/// delayed for that.
pub(crate) const TIME_LIVING: Duration = Duration::from_secs(3);
/// The interval between queries for the master, while forwarding or waiting for a successor.
const ASK_AGAIN: Duration = Duration::from_millis(100);
/// The first such interval after a demotion. It doubles each time.
const ASK_SOON: Duration = Duration::from_millis(5);
/// How long to keep trying to take the server's address. The server may be exiting or starting, and a forked child briefly holds
/// its port.
const ADDRESS_PATIENCE: Duration = Duration::from_secs(1);
/// How long returning the address may wait for a login at the server.
const LOGIN_PATIENCE: Duration = Duration::from_millis(20);
/// The limit if the server is master again. The Dukes tolerate a stalled master, but replace one whose address refuses connections.
const STALL_PATIENCE: Duration = Duration::from_secs(3);

/// The relay's state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Phase {
    /// No client treats the server as the master.
    Idle,
    /// The server is master, or was and has no successor yet.
    Due,
    /// Clients are being forwarded.
    StandsIn,
    /// The last connections are ending. The server may have become master again.
    Ending,
}

impl Phase {
    const fn has_clients(self) -> bool {
        matches!(self, Self::StandsIn | Self::Ending)
    }
}

/// The server's address while the agent listens at it.
struct Taken<'a> {
    /// Keeps the supervisor from starting the server.
    held_back: MutexGuard<'a, ()>,
    listener: Listener,
    /// `None` if the address was taken before the demotion, which closed the connection.
    claim: Option<Claim>,
}

/// Listens at a former master's address, and forwards its clients.
#[derive(Debug)]
pub struct Relay {
    address: Address,
    /// `HOST:PORT` of the master's Service.
    service: Option<String>,
    dukes: Dukes,
    /// Disconnects the clients that cannot be forwarded.
    late: LateClients,
    supervisor: Arc<Supervisor>,
    metrics: Arc<Metrics>,
    phase: watch::Sender<Phase>,
    preparation: watch::Sender<Preparation>,
    /// When forwarding must end, once the pod is stopping.
    lingers_until: OnceLock<Instant>,
    /// Whether a running server redirects its clients itself, as in Cluster mode. The relay then replaces only a dead one.
    redirects: bool,
}

impl Relay {
    /// Returns `None` if the settings do not allow taking over the server's address.
    pub(crate) fn new(
        settings: &Settings,
        service: Option<String>,
        dukes: Dukes,
        supervisor: &Arc<Supervisor>,
        metrics: &Arc<Metrics>,
    ) -> Option<Self> {
        Some(Self {
            address: Address::new(settings)?,
            service,
            dukes,
            late: LateClients::new(settings),
            supervisor: Arc::clone(supervisor),
            metrics: Arc::clone(metrics),
            phase: watch::Sender::new(Phase::Idle),
            preparation: watch::Sender::new(Preparation::Idle),
            lingers_until: OnceLock::new(),
            redirects: false,
        })
    }

    /// Configures whether the server runs in Cluster mode.
    pub(crate) const fn in_cluster_mode(mut self, is_shard: bool) -> Self {
        self.redirects = is_shard;
        self
    }

    /// Records that the pod is stopping, and must be done by `deadline`. Forwarding continues while each [`ROUND`] has a client.
    pub(crate) fn linger(&self, deadline: Instant) {
        self.lingers_until
            .get_or_init(|| rounds::stop_time(Instant::now(), deadline));
    }

    /// Whether the relay is forwarding for a stopping pod.
    pub(crate) fn is_lingering(&self) -> bool {
        self.phase.borrow().has_clients() && self.lingers_until.get().is_some()
    }

    /// Whether it also still accepts new clients. Its last connections may outlast that while the server saves its data.
    pub(crate) fn is_lingering_open(&self) -> bool {
        *self.phase.borrow() == Phase::StandsIn && self.is_lingering()
    }

    /// Whether clients may treat the server as the master, and would not be forwarded.
    pub(crate) fn is_due(&self) -> bool {
        matches!(*self.phase.borrow(), Phase::Due | Phase::Ending)
    }

    /// Waits until new clients are being forwarded.
    pub(crate) async fn wait_for_start(&self) {
        self.wait_until(|phase| *phase == Phase::StandsIn).await;
    }

    /// Waits until no client is forwarded any more.
    pub(crate) async fn wait_for_end(&self) {
        self.wait_until(|phase| !phase.has_clients()).await;
    }

    async fn wait_until(&self, is_like: impl Fn(&Phase) -> bool) {
        // This cannot fail, because the relay owns the sender.
        drop(self.phase.subscribe().wait_for(is_like).await);
    }

    /// Forwards clients each time that the server stops being master.
    pub(crate) async fn run(&self, monitor: &Arc<Monitor>) -> ! {
        let mut terms = 0;
        loop {
            monitor
                .wait_until(|it| it.has_been_master_since(terms))
                .await;
            self.phase.send_replace(Phase::Due);
            let mut taken = self.wait_for_demotion(monitor).await;
            terms = monitor.knowledge().terms;
            // Two pods that are deleted together may pass the role back and forth within milliseconds.
            let return_of_role = || monitor.wait_until(move |it| it.has_been_master_since(terms));
            if taken.is_none() {
                let master = tokio::select! {
                    () = return_of_role() => continue,
                    master = self.successor() => master,
                };
                if self.redirects && monitor.knowledge().contact != Contact::Absent {
                    // While the relay is due, a stopping pod keeps its server, so that clients get `MOVED`.
                    drop(timeout(TIME, return_of_role()).await);
                    self.phase.send_replace(Phase::Idle);
                    continue;
                }
                taken = self.take_address(master, monitor).await;
            }
            // A stopping pod gets a short first round, and further rounds as needed.
            let stays = self.supervisor.has_server() && self.lingers_until.get().is_none();
            let until = Instant::now() + if stays { TIME_LIVING } else { TIME };
            match taken {
                Some(taken) => self.stand_in(taken, until, monitor, terms).await,
                None => self.address.give_back(None).await,
            }
            self.phase.send_replace(Phase::Idle);
            let rest = until.saturating_duration_since(Instant::now());
            self.late.send_away(rest, return_of_role()).await;
        }
    }

    /// Forwards clients to the current master `until` their time is over or the server is master again, and then returns the
    /// address to the server. `terms` is the server's count of terms at its demotion.
    async fn stand_in(&self, taken: Taken<'_>, until: Instant, monitor: &Monitor, terms: u64) {
        let return_of_role = || monitor.wait_until(move |it| it.has_been_master_since(terms));
        let Taken {
            held_back,
            mut listener,
            claim,
        } = taken;
        let leads_to = listener.leads_to();
        let begin = async {
            match claim {
                Some(claim) => claim.send_clients_away().await,
                None => drop(timeout(ADDRESS_PATIENCE, self.late.cut_off()).await),
            }
            self.phase.send_replace(Phase::StandsIn);
            self.metrics.begin_relay();
            info!(master = %*leads_to.borrow(), "relaying clients to the new master");
            // A TLS client without a server name looks like one of the group's own programs, and still reaches this server.
            self.late.cut_off_writers().await;
        };
        tokio::select! {
            () = self.serve(&mut listener, until) => {}
            () = begin => {}
            () = self.follow(&leads_to) => {}
            () = return_of_role() => {}
        }
        self.phase.send_replace(Phase::Ending);
        listener.end_last_round();
        let is_master = *leads_to.borrow() == self.address.announced
            || monitor.knowledge().has_been_master_since(terms);
        let patience = if is_master {
            STALL_PATIENCE
        } else {
            LOGIN_PATIENCE
        };
        let link = tokio::select! {
            never = listener.serve(&self.metrics) => never,
            link = self.address.prepare_return(patience) => link,
        };
        let tunnels = listener.close();
        // Release the supervisor only now, because a starting server needs the port.
        drop(held_back);
        // Connections left from this term must not delay forwarding after the next one.
        let next_turn = monitor.wait_until(|it| it.has_been_master_since(terms) && it.is_deposed());
        // Do both concurrently. The tunnels no longer follow master changes, so they must not wait for a stalled server.
        tokio::join!(self.address.give_back(link), tunnels.end(next_turn));
    }

    /// Forwards connections `until` then, and for further rounds while the last one had clients, unless the server is waiting to
    /// start.
    async fn serve(&self, listener: &mut Listener, mut until: Instant) {
        tokio::select! {
            never = listener.serve(&self.metrics) => never,
            () = self.wait_for_service(&mut until) => {}
        }
        let mut rounds = Rounds::new(Instant::now(), ROUND);
        loop {
            tokio::select! {
                never = listener.serve(&self.metrics) => never,
                () = sleep_until(until) => {}
            }
            let stops_at = self.lingers_until.get().copied();
            if stops_at.is_none() && !self.supervisor.has_server() {
                return;
            }
            let Some(end) = rounds.next_end(Instant::now(), stops_at) else {
                return;
            };
            if !listener.end_round() {
                return;
            }
            until = end;
        }
    }

    /// Waits while the Service routes to this running server, and extends the first round accordingly. Disconnecting clients
    /// before then would only bring them back here.
    async fn wait_for_service(&self, until: &mut Instant) {
        let stays = || self.supervisor.has_server() && self.lingers_until.get().is_none();
        // Proxies on other nodes may be slower than the one on this node.
        let extend = || *until = Instant::now() + TIME_LIVING;
        service::wait_while_routed(
            self.service.as_deref(),
            self.address.announced,
            stays,
            extend,
        )
        .await;
    }

    /// Takes over the server's address, and directs clients to `master` or to the master that the Dukes report meanwhile.
    async fn take_address(
        &self,
        mut master: SocketAddr,
        monitor: &Arc<Monitor>,
    ) -> Option<Taken<'_>> {
        let held_back = self.supervisor.hold_back().await;
        let (begun, mut pause) = (Instant::now(), ASK_SOON);
        let attempt = async |master| -> Result<_, LinkError> {
            let claim = self.address.claim(&self.supervisor).await?;
            // The server was stalled, and the master may have changed again.
            if begun.elapsed() > 2 * ADDRESS_PATIENCE {
                return Err(io::Error::from(io::ErrorKind::TimedOut).into());
            }
            Ok((claim, Listener::open(&self.address, master, monitor).await?))
        };
        while begun.elapsed() < ADDRESS_PATIENCE && master != self.address.announced {
            match attempt(master).await {
                Ok((claim, listener)) => {
                    return Some(Taken {
                        held_back,
                        listener,
                        claim: Some(claim),
                    });
                }
                Err(error) => info!(%error, "cannot start the relay"),
            }
            sleep(pause).await;
            pause = (pause * 2).min(ASK_AGAIN);
            if let Ok(Some(named)) = timeout(ASK_AGAIN, self.named()).await {
                master = named;
            }
        }
        None
    }

    /// The master that a majority of the Dukes names.
    async fn named(&self) -> Option<SocketAddr> {
        Some(self.dukes.consult_known().await?.master)
    }

    /// Waits until the Dukes name another master than this server.
    async fn successor(&self) -> SocketAddr {
        let mut pause = ASK_SOON;
        loop {
            match self.named().await {
                Some(master) if master != self.address.announced => return master,
                Some(_) | None => sleep(pause).await,
            }
            pause = (pause * 2).min(ASK_AGAIN);
        }
    }

    /// Keeps `leads_to` at the current master. Returns when that is this server again.
    async fn follow(&self, leads_to: &watch::Sender<SocketAddr>) {
        loop {
            sleep(ASK_AGAIN).await;
            let Some(named) = self.named().await else {
                continue;
            };
            // Update it even for this server, because the change closes the connections to the previous master.
            leads_to.send_if_modified(|known| std::mem::replace(known, named) != named);
            if named == self.address.announced {
                return;
            }
        }
    }
}
