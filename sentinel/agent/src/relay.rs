//! Stands in for the server at its address, once another node is master in its place.
//!
//! Proxies of Services look for changes once a second, so that clients come here for some time after
//! that. Whether the server died or made way, their connections are passed on to the new master, byte
//! for byte, to whom they log in themselves. The group's own programs mean this very server and get to it
//! (`greeting`).
//!
//! ```text
//!           made way, or died                another one is master       two or three seconds
//!  master ─────────────────────▶ nobody here ─────────────────────▶ relayed ─────────────▶ the server's again
//! ```
//!
//! When the time is over each client's connection ends between two requests, and it comes again by
//! itself, to the new master. Those to this very server are cut a moment later.
//!
//! Proxies follow that soon only while an operator works, and a drain may take the operator, too. A pod that is being stopped
//! would leave clients with nobody to come to. So it goes on round by round as long as clients come again, and says that it is
//! ready meanwhile: proxies lead to a pod that is being deleted only on that condition.
//! The relay of a running server also continues while the Service routes here or clients return, because they would get
//! `READONLY` from that server.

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

/// How long proxies may lead clients here. Kubernetes changes a Service's addresses once a second, and
/// proxies take a second more at most.
pub(crate) const TIME: Duration = Duration::from_secs(2);
/// The same, and a second for the operator, whose labels Kubernetes waits for. A dead server is not kept from starting for that.
pub(crate) const TIME_LIVING: Duration = Duration::from_secs(3);
/// From one question for the master to the next, while connections are passed on or a successor is awaited.
const ASK_AGAIN: Duration = Duration::from_millis(100);
/// The first of these pauses after the server was deposed; each is twice the one before.
const ASK_SOON: Duration = Duration::from_millis(5);
/// How long the server's address is tried for. The server may be dying or starting just now, and a child that it has forked
/// holds its port for a moment.
const ADDRESS_PATIENCE: Duration = Duration::from_secs(1);
/// How long the address is kept for a login at the server, when it is due to be given back.
const LOGIN_PATIENCE: Duration = Duration::from_millis(20);
/// The same for a server that is master again. Dukes bear with one that stands still, and replace one at whose address they are refused.
const STALL_PATIENCE: Duration = Duration::from_secs(3);

/// How far a relay is.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Phase {
    /// No client takes the server for the master.
    Idle,
    /// The server is master, or was and has no successor yet.
    Due,
    /// Clients are passed on.
    StandsIn,
    /// The last ones are. The server may be master again, or have been.
    Ending,
}

impl Phase {
    const fn has_clients(self) -> bool {
        matches!(self, Self::StandsIn | Self::Ending)
    }
}

/// The server's address while the agent listens at it.
struct Taken<'a> {
    /// Keeps the server from being started.
    held_back: MutexGuard<'a, ()>,
    listener: Listener,
    /// `None` if the address was taken before the demotion, which closed the connection.
    claim: Option<Claim>,
}

/// Passes connections on in the server's place.
#[derive(Debug)]
pub struct Relay {
    address: Address,
    /// `HOST:PORT` of the master's Service.
    service: Option<String>,
    dukes: Dukes,
    /// Those that cannot be passed on.
    late: LateClients,
    supervisor: Arc<Supervisor>,
    metrics: Arc<Metrics>,
    phase: watch::Sender<Phase>,
    preparation: watch::Sender<Preparation>,
    /// Until when it may do so, once the pod is being stopped.
    lingers_until: OnceLock<Instant>,
    /// Whether a running server redirects its clients itself, as in Cluster mode. The relay then replaces only a dead one.
    redirects: bool,
}

impl Relay {
    /// For the server of these settings, if it may lose its address.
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

    /// The same, for a server that may run in Cluster mode.
    pub(crate) const fn in_cluster_mode(mut self, is_shard: bool) -> Self {
        self.redirects = is_shard;
        self
    }

    /// The pod is being stopped, and has to be done by the `deadline`: clients are passed on for as long as each [`ROUND`] has one.
    pub(crate) fn linger(&self, deadline: Instant) {
        self.lingers_until
            .get_or_init(|| rounds::stop_time(Instant::now(), deadline));
    }

    /// Whether it stands in for a server that is being stopped.
    pub(crate) fn is_lingering(&self) -> bool {
        self.phase.borrow().has_clients() && self.lingers_until.get().is_some()
    }

    /// The same, as long as it takes new clients. Its last ones may have to wait for a server that saves its data.
    pub(crate) fn is_lingering_open(&self) -> bool {
        *self.phase.borrow() == Phase::StandsIn && self.is_lingering()
    }

    /// Whether clients may take the server for the master, and would not be passed on.
    pub(crate) fn is_due(&self) -> bool {
        matches!(*self.phase.borrow(), Phase::Due | Phase::Ending)
    }

    /// Waits until it passes new clients on.
    pub(crate) async fn wait_for_start(&self) {
        self.wait_until(|phase| *phase == Phase::StandsIn).await;
    }

    /// Waits until it has no client left.
    pub(crate) async fn wait_for_end(&self) {
        self.wait_until(|phase| !phase.has_clients()).await;
    }

    async fn wait_until(&self, is_like: impl Fn(&Phase) -> bool) {
        // The other end is this relay's own.
        drop(self.phase.subscribe().wait_for(is_like).await);
    }

    /// Stands in for the server whenever it is deposed.
    pub(crate) async fn run(&self, monitor: &Arc<Monitor>) -> ! {
        let mut terms = 0;
        loop {
            monitor
                .wait_until(|it| it.has_been_master_since(terms))
                .await;
            self.phase.send_replace(Phase::Due);
            let mut taken = self.wait_for_demotion(monitor).await;
            terms = monitor.knowledge().terms;
            // Two pods that are deleted together may hand over to each other, and on within milliseconds.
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
            // A pod that is being stopped goes on in rounds.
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

    /// Passes clients on to the master, or to whoever takes its place, `until` their time is over or the server is master again.
    /// Then the server has its address back. It has had so many `terms`.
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
        // Not before: the server may be waiting for its port.
        drop(held_back);
        // The clients of its next reign wait for nobody who is left of this one.
        let next_turn = monitor.wait_until(|it| it.has_been_master_since(terms) && it.is_deposed());
        // They follow the master no more, and must not wait for a server that stands still.
        tokio::join!(self.address.give_back(link), tunnels.end(next_turn));
    }

    /// Passes connections on `until` then, and for another round while the last one had clients, unless the server waits to start.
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

    /// Listens in the server's place, for clients of `master` or of whoever is named by then.
    async fn take_address(
        &self,
        mut master: SocketAddr,
        monitor: &Arc<Monitor>,
    ) -> Option<Taken<'_>> {
        let held_back = self.supervisor.hold_back().await;
        let (begun, mut pause) = (Instant::now(), ASK_SOON);
        let attempt = async |master| -> Result<_, LinkError> {
            let claim = self.address.claim(&self.supervisor).await?;
            // The server has stood still, and another one may be master by now.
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

    /// Leads clients to whoever is master; ends when that is this server again.
    async fn follow(&self, leads_to: &watch::Sender<SocketAddr>) {
        loop {
            sleep(ASK_AGAIN).await;
            let Some(named) = self.named().await else {
                continue;
            };
            // Also if it is this server: nobody goes on writing at a master of before.
            leads_to.send_if_modified(|known| std::mem::replace(known, named) != named);
            if named == self.address.announced {
                return;
            }
        }
    }
}
