//! Fences a partitioned master by pausing its writes when its lease expires.
//!
//! A partitioned master does not know that it was replaced. Clients on its side keep writing, and lose those writes when the
//! network recovers. If a Pipeline limits that loss (`spec.durability`; see [`authorisation`]), the master accepts writes only
//! under a lease, which is renewed in either of two ways:
//!
//! - A majority of the Dukes reports this server as the master.
//! - All other data servers still replicate from it, so none can have replaced it. An outage of the Dukes alone therefore stops no
//!   writes. Each replica must be reachable and have acknowledged recently, because a master still lists a replica that was
//!   promoted during a partition for seconds after the network recovers. Replicas cannot renew the lease while a majority of the
//!   Dukes reports another master.
//!
//! Otherwise writes wait, while reads continue. The agent repeats short `CLIENT PAUSE` commands, so the server does not stay
//! paused if the agent dies.
//!
//! ```text
//! renewed ── 200 ms ──> Dukes are asked ── 100 ms ──> replicas, too ── 300 ms ──> writes wait
//! ```
//!
//! A renewal counts from the first of its replies, because that peer may be unreachable by the time the last one arrives. The
//! final 300 ms elapse only while the agent runs and its server answers, so a stall of either is not mistaken for a partition.

mod authorisation;
pub(crate) mod followers;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};
use tracing::{info, warn};

use self::authorisation::Authorisation;
use crate::beat;
use crate::dukes::{Dukes, Replicas};
use crate::link::kept::{KeptLink, PATIENCE};
use crate::link::{Link, LinkError};
use crate::metrics::Metrics;
use crate::monitor::Monitor;
use crate::readiness::Knowledge;
use crate::settings::Settings;

/// The time from the first reply of one renewal to the query for the next.
const RENEWAL: Duration = Duration::from_millis(200);
/// The time from the first reply of one renewal until the replicas are checked as well.
const OVERDUE: Duration = Duration::from_millis(300);
/// The rest of the lease is counted in ticks, so that a stall of the agent or of its server uses up only one of them.
const TICK: Duration = Duration::from_millis(50);
/// How many ticks an overdue lease still lasts.
const TICKS: u32 = 6;
/// Replies that are further apart do not renew the lease. Together with the ticks, writes would be accepted for more than 0.7 s.
const SPREAD_MAX: Duration = Duration::from_millis(380);
/// This many consecutive failed queries are retried after one tick, which covers the lease and its first pause.
const QUICK_RETRIES: u32 = 20;
/// The delay before a second connection attempt to a replica. The kernel retransmits a lost SYN only after a second.
const SECOND_CALL: Duration = Duration::from_millis(100);
/// How recent a replica's last acknowledgement must be. It sends one every second, and this equals `min-replicas-max-lag 2`.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// The interval between queries while fencing is off, which may change at any time.
const LOOK: Duration = Duration::from_secs(5);
/// The interval between refreshes of the Dukes' addresses while the server is a replica.
const REST: Duration = Duration::from_mins(1);
/// The interval between pings on the connection that pauses writes.
const KEEP_ALIVE: Duration = Duration::from_secs(20);
/// The shortest pause. Each pause lasts as long as the lease has been expired, so a short lapse costs little.
const HOLD_MIN: Duration = Duration::from_millis(500);
/// The longest pause, which outlasts a stall of the agent.
const HOLD_MAX: Duration = Duration::from_secs(2);
/// The interval at which the pause is renewed.
const HOLD_PERIOD: Duration = Duration::from_millis(100);

/// The log message when writes are paused.
const WAIT: &str =
    "pausing writes: neither a majority of the Dukes nor all replicas confirm this master";

/// The lease under which a server accepts writes while it is master.
#[derive(Debug)]
pub(crate) struct Lease {
    dukes: Dukes,
    /// The file that gives the required number of replicas until the Dukes have been reached.
    followers: Option<PathBuf>,
    link: KeptLink,
    /// The TLS port of the group's servers.
    tls_port: Option<u16>,
    metrics: Arc<Metrics>,
}

impl Lease {
    /// Creates the lease for the server in these settings.
    pub(crate) fn new(settings: &Settings, dukes: Dukes, metrics: Arc<Metrics>) -> Self {
        Self {
            dukes,
            followers: settings.followers.clone(),
            link: KeptLink::new(settings.server.clone(), settings.users.clone()),
            tls_port: settings.tls_port,
            metrics,
        }
    }

    /// Renews and enforces the lease whenever the server is master.
    pub(crate) async fn run(&self, monitor: &Monitor) -> ! {
        // The authorisation outlasts role changes. A new master has the same data servers as the previous one, and may be
        // partitioned before it learns of them. A demoted master may get its role back from a leading Duke in the same partition.
        let authorisation = watch::Sender::new(Authorisation::default());
        loop {
            tokio::select! {
                biased;
                () = monitor.wait_until(Knowledge::is_master) => {}
                never = self.look_around(&authorisation) => never,
            }
            authorisation.send_modify(|authorisation| {
                if let Err(error) = authorisation.presume(self.followers.as_deref()) {
                    warn!(%error, "cannot read a number from the --followers file");
                }
            });
            tokio::select! {
                biased;
                () = monitor.wait_until(Knowledge::is_deposed) => {}
                never = self.ask_dukes(&authorisation) => never,
                never = self.keep_link() => never,
                never = self.enforce(authorisation.subscribe()) => never,
            }
            self.metrics.bound_writes(false);
            self.metrics.stop_writes(false);
        }
    }

    /// Periodically learns the Dukes' addresses and the replicas that this server would need as master, because DNS may be down
    /// when it is promoted. Retries sooner at first, since the Dukes of a new group may not know either yet.
    async fn look_around(&self, authorisation: &watch::Sender<Authorisation>) -> ! {
        if authorisation.borrow().is_heard() {
            // The server has just stopped being master. The exit report and the relay need the same connections, and clients wait
            // for them.
            sleep(PATIENCE).await;
        }
        let mut pause = PATIENCE;
        loop {
            if let Some(consent) = self.dukes.consult_known().await {
                authorisation.send_if_modified(|authorisation| authorisation.renew(consent));
                pause = REST;
            }
            sleep(pause).await;
            pause = (pause * 2).min(REST);
        }
    }

    /// Keeps asking the Dukes for the master, and updates the authorisation from the majority's answer.
    ///
    /// It pauses first, because a new master's Dukes are busy with its clients and may not report it yet.
    async fn ask_dukes(&self, authorisation: &watch::Sender<Authorisation>) -> ! {
        let (mut pause, mut failures) = (RENEWAL, 0_u32);
        loop {
            sleep(pause).await;
            let consent = self.dukes.consult_known().await;
            let is_named =
                consent.as_ref().map(|consent| consent.master) == Some(self.dukes.announced);
            authorisation.send_if_modified(|authorisation| match consent {
                Some(consent) if is_named => authorisation.renew(consent),
                Some(consent) => authorisation.refute(consent),
                // No other server exists that could replace this one.
                None if self.dukes.are_absent() => {
                    std::mem::take(authorisation).replicas().is_some()
                }
                None => authorisation
                    .presume(self.followers.as_deref())
                    .unwrap_or(false),
            });
            failures = if is_named {
                0
            } else {
                failures.saturating_add(1)
            };
            let authorisation = authorisation.borrow();
            pause = match (failures, authorisation.replicas()) {
                (0, None) => LOOK,
                (0, Some(_)) => RENEWAL.saturating_sub(authorisation.spread()),
                // A Duke that refuses at once may answer a moment later.
                (1..=QUICK_RETRIES, _) => TICK,
                _ if self.dukes.are_absent() => beat::until_next(PATIENCE),
                _ => PATIENCE,
            };
        }
    }

    /// Connects to the server before it can reach `maxclients`, and keeps the connection from timing out.
    async fn keep_link(&self) -> ! {
        loop {
            let is_connected = self.answers_ping().await;
            sleep(if is_connected { KEEP_ALIVE } else { PATIENCE }).await;
        }
    }

    /// A master with a full disk counts as answering: it accepts writes again as soon as there is space.
    async fn answers_ping(&self) -> bool {
        match self.link.order(&["PING"]).await {
            Ok(_) => true,
            Err(error) => matches!(error, LinkError::Refused(text) if text.starts_with("MISCONF")),
        }
    }

    /// Pauses clients' writes whenever the lease expires before the Dukes or the replicas have renewed it.
    async fn enforce(&self, mut terms: watch::Receiver<Authorisation>) -> ! {
        let (authorisation, mut term_age) = (terms.clone(), Duration::ZERO);
        loop {
            let is_bounded = terms.borrow_and_update().replicas().is_some();
            self.metrics.bound_writes(is_bounded);
            let ended = OnceLock::new();
            let lapse = async {
                sleep(OVERDUE.saturating_sub(term_age)).await;
                tokio::select! {
                    biased;
                    spread = self.wait_for_followers(&authorisation, &ended) => spread,
                    never = self.expire(&authorisation, &ended) => never,
                }
            };
            term_age = tokio::select! {
                biased;
                _ = terms.changed() => authorisation.borrow().spread(),
                spread = lapse, if is_bounded => spread,
            };
            if ended.get().is_some() {
                self.metrics.stop_writes(false);
                info!("lease renewed; writes resume when the current pause ends");
            }
        }
    }

    /// Waits until all required replicas follow the server, and the Dukes report no other master. Once the lease has `ended`, only
    /// newer acknowledgements count. Returns the time between the replicas' first and last answer.
    async fn wait_for_followers(
        &self,
        authorisation: &watch::Receiver<Authorisation>,
        ended: &OnceLock<Instant>,
    ) -> Duration {
        loop {
            let replicas = authorisation
                .borrow()
                .replicas()
                .cloned()
                .unwrap_or_default();
            let end = ended.get();
            let lately = end.map_or(SILENCE_MAX, |end| end.elapsed().min(SILENCE_MAX));
            let spread = self.call_followers(&replicas, lately).await;
            // The lease may have expired during the check.
            let stands = end == ended.get() && !authorisation.borrow().is_refuted();
            if let Some(spread) = spread.filter(|it| stands && *it <= SPREAD_MAX) {
                return spread;
            }
            sleep(TICK).await;
        }
    }

    /// The time between the replicas' first and last answer, if all of them follow the server and are reachable.
    async fn call_followers(&self, replicas: &Replicas, lately: Duration) -> Option<Duration> {
        let info = self.link.order(&["INFO", "replication"]).await.ok()?;
        let in_sync = info.as_text().map(|text| followers::read(text, lately));
        let mut in_sync = in_sync.unwrap_or_default();
        if !replicas.hosts.is_empty() {
            // Other replicas cannot be promoted, and need not be reachable.
            let own = self.dukes.announced.ip();
            in_sync.retain(|replica| replica.ip() == own || replicas.hosts.contains(&replica.ip()));
        }
        // A replica that is leaving the group may still follow, but does not replace a required one.
        let follows = |host: &IpAddr| in_sync.iter().any(|replica| replica.ip() == *host);
        if in_sync.len() < replicas.count || !replicas.hosts.iter().all(follows) {
            return None;
        }
        call_all(&in_sync, self.tls_port).await
    }

    /// Lets an overdue lease expire, and pauses clients' writes from then on.
    async fn expire(
        &self,
        authorisation: &watch::Receiver<Authorisation>,
        ended: &OnceLock<Instant>,
    ) -> ! {
        let mut ticks = interval_at(Instant::now() + TICK, TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        for _ in 0..TICKS {
            // A server that does not answer is most likely stalled for its clients too, and cannot list its replicas.
            while !self.answers_ping().await {
                sleep(TICK).await;
            }
            ticks.tick().await;
        }
        warn!("{WAIT}");
        if !authorisation.borrow().is_heard() {
            let service = &self.dukes.service;
            warn!(
                service,
                "the agent has never reached a majority of the Dukes; check DNS and network policies"
            );
        }
        let (ended, mut was_refused) = (ended.get_or_init(Instant::now), false);
        loop {
            let hold = ended.elapsed().clamp(HOLD_MIN, HOLD_MAX);
            let order = ["CLIENT", "PAUSE", &hold.as_millis().to_string(), "WRITE"];
            match self.link.order(&order).await {
                Ok(_) => self.metrics.stop_writes(true),
                Err(error @ LinkError::Refused(_)) if !was_refused => {
                    was_refused = true;
                    warn!(%error, "cannot pause writes");
                }
                // A server that is busy or starting gets the next pause.
                Err(_) => {}
            }
            sleep(HOLD_PERIOD).await;
        }
    }
}

/// Connects to all these replicas, because a master still lists a partitioned one for some time. Returns the time from the first
/// connection to the last, or `None` if one fails.
async fn call_all(replicas: &BTreeSet<SocketAddr>, tls_port: Option<u16>) -> Option<Duration> {
    let connect = |replica: &SocketAddr| timeout(PATIENCE, call_any_port(*replica, tls_port));
    let mut attempts: JoinSet<_> = replicas.iter().map(connect).collect();
    let mut first = None;
    while let Some(attempt) = attempts.join_next().await {
        attempt.ok()?.ok()?.ok()?;
        first.get_or_insert_with(Instant::now);
    }
    Some(first.map_or(Duration::ZERO, |first| first.elapsed()))
}

/// A replica keeps announcing its plaintext port until it restarts, even if the group has closed that port meanwhile.
async fn call_any_port(replica: SocketAddr, tls_port: Option<u16>) -> io::Result<Link> {
    match (call(replica.to_string()).await, tls_port) {
        (Err(error), Some(port)) if error.kind() == io::ErrorKind::ConnectionRefused => {
            call(SocketAddr::new(replica.ip(), port).to_string()).await
        }
        (outcome, _) => outcome,
    }
}

async fn call(replica: String) -> io::Result<Link> {
    let again = async {
        sleep(SECOND_CALL).await;
        Link::connect(&replica).await
    };
    tokio::select! {
        first = Link::connect(&replica) => first,
        second = again => second,
    }
}
