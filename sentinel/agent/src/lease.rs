//! How long a master takes writes that others may never see.
//!
//! A master that is cut off does not know that it was replaced: clients on its side go on writing there, and lose
//! all of it when the network is back. Where a Pipeline bounds that (`spec.durability`; see [`authorisation`]), the master
//! takes writes by a lease:
//!
//! - a majority of the Dukes renews it by naming this master;
//! - without them, all other data nodes do by following it, since then nobody can have taken its place: an outage of
//!   the Dukes alone stops nobody's writes. Each has to be in reach and lately heard: a master that was cut off still lists
//!   a replica that was promoted meanwhile, for seconds after the network is back.
//!
//! When neither does, clients' writes wait, and reading goes on. They wait for a moment at a time (`CLIENT PAUSE`), so
//! that an agent that ends leaves no server held.
//!
//! ```text
//! renewed ── 200 ms ──> Dukes are asked ── 100 ms ──> replicas, too ── 300 ms ──> writes wait
//! ```
//!
//! A renewal dates from the first of the answers that make it: whoever gave that may be out of reach when the last one comes.
//! The last span is counted only while the agent runs and its server answers: a stall of either is no cut.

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
use crate::dukes::{Dukes, Replicas};
use crate::link::kept::{KeptLink, PATIENCE};
use crate::link::{Link, LinkError};
use crate::metrics::Metrics;
use crate::monitor::Monitor;
use crate::readiness::Knowledge;
use crate::settings::Settings;

/// From the first answer of one renewal to the question for the next.
const RENEWAL: Duration = Duration::from_millis(200);
/// From the first answer of one renewal until the replicas are asked as well.
const OVERDUE: Duration = Duration::from_millis(300);
/// The rest of the lease is counted in ticks, so that a stall of the agent or of its server uses up only one of them.
const TICK: Duration = Duration::from_millis(50);
/// How many ticks an overdue lease still lasts.
const TICKS: u32 = 6;
/// Answers that are further apart renew nothing: with the ticks behind them, writes would be taken for more than 0.7 s.
const SPREAD_MAX: Duration = Duration::from_millis(380);
/// So many questions in a row that fail are repeated after a tick: for as long as the lease and its first hold last.
const QUICK_RETRIES: u32 = 20;
/// When a replica is called a second time: the kernel repeats a first packet that was lost only after a second.
const SECOND_CALL: Duration = Duration::from_millis(100);
/// How lately a replica has to have been heard, which acknowledges once a second. As with `min-replicas-max-lag 2`.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// From one question to the next where nothing is bounded, which may change at any time.
const LOOK: Duration = Duration::from_secs(5);
/// From one look for the Dukes to the next while the server is no master.
const REST: Duration = Duration::from_mins(1);
/// For how long the connection by which writes are held may be idle.
const KEEP_ALIVE: Duration = Duration::from_secs(20);
/// The shortest hold. Writes are held for as long again as the lease has been over, so a short lapse costs little.
const HOLD_MIN: Duration = Duration::from_millis(500);
/// The longest hold, which outlasts stalls of the agent.
const HOLD_MAX: Duration = Duration::from_secs(2);
/// From one hold to the next.
const HOLD_PERIOD: Duration = Duration::from_millis(100);

/// What is logged when writes wait.
const WAIT: &str =
    "pausing writes: neither a majority of the Dukes nor all replicas confirm this master";

/// The lease of one server, by which it takes writes while it is master.
#[derive(Debug)]
pub(crate) struct Lease {
    dukes: Dukes,
    /// The file that says how many replicas have to follow until the Dukes are heard.
    followers: Option<PathBuf>,
    link: KeptLink,
    metrics: Arc<Metrics>,
}

impl Lease {
    /// For the server of these settings.
    pub(crate) fn new(settings: &Settings, dukes: Dukes, metrics: Arc<Metrics>) -> Self {
        Self {
            dukes,
            followers: settings.followers.clone(),
            link: KeptLink::new(settings.server.clone(), settings.users.clone()),
            metrics,
        }
    }

    /// Renews it as long as the server is master, each time that it is.
    pub(crate) async fn run(&self, monitor: &Monitor) -> ! {
        // The mandate outlasts changes of role. A new master has the same data nodes around it as the one before, and may be cut off
        // before it hears of them; a deposed one may be given its role back by a leader that is cut off with it.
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

    /// Learns now and then where the Dukes are, and which replicas it has to have as master: when the server becomes master
    /// their name may not be found. Dukes of a new group may not know either yet, and are soon asked again.
    async fn look_around(&self, authorisation: &watch::Sender<Authorisation>) -> ! {
        if authorisation.borrow().is_heard() {
            // A reign has just ended. The report of the server's end and the relay need the same connections, and clients wait for them.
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

    /// Keeps asking the Dukes who is master, and passes on what a majority says.
    ///
    /// It begins with a pause: a new master's Dukes are busy with its clients, and may not name it yet.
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
                // Whoever refuses at once may answer a moment later.
                (1..=QUICK_RETRIES, _) => TICK,
                _ => PATIENCE,
            };
        }
    }

    /// Sees that the server is connected to before it is full, and stays so although it may end idle connections.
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

    /// Holds clients' writes whenever a term ends before the Dukes or the replicas have begun another one.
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

    /// Waits until all replicas that there have to be follow the server, and the Dukes name no other master. Once the
    /// lease has `ended` they have to be heard anew. Returns how far apart their answers were.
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
            // The lease may have ended while they were called.
            let stands = end == ended.get() && !authorisation.borrow().is_refuted();
            if let Some(spread) = spread.filter(|it| stands && *it <= SPREAD_MAX) {
                return spread;
            }
            sleep(TICK).await;
        }
    }

    /// How far apart the answers of these replicas are, if they all follow and are in reach.
    async fn call_followers(&self, replicas: &Replicas, lately: Duration) -> Option<Duration> {
        let info = self.link.order(&["INFO", "replication"]).await.ok()?;
        let in_sync = info.as_text().map(|text| followers::read(text, lately));
        let mut in_sync = in_sync.unwrap_or_default();
        if !replicas.hosts.is_empty() {
            // Whoever else follows cannot be made master, and need not be in reach.
            let own = self.dukes.announced.ip();
            in_sync.retain(|replica| replica.ip() == own || replicas.hosts.contains(&replica.ip()));
        }
        // One that is on its way out of the group may still follow, and stands in for nobody.
        let follows = |host: &IpAddr| in_sync.iter().any(|replica| replica.ip() == *host);
        if in_sync.len() < replicas.count || !replicas.hosts.iter().all(follows) {
            return None;
        }
        call_all(&in_sync).await
    }

    /// Lets an overdue lease run out, and has clients' writes wait from then on.
    async fn expire(
        &self,
        authorisation: &watch::Receiver<Authorisation>,
        ended: &OnceLock<Instant>,
    ) -> ! {
        let mut ticks = interval_at(Instant::now() + TICK, TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        for _ in 0..TICKS {
            // A server that does not answer is most likely stalled for its clients, too, and cannot tell who follows it.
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
                // A server that is busy or starting hears of the next one.
                Err(_) => {}
            }
            sleep(HOLD_PERIOD).await;
        }
    }
}

/// Connects to all these replicas: a master takes one that was cut off for a follower for some time. Returns the time from the
/// first answer to the last; nothing if one does not come.
async fn call_all(replicas: &BTreeSet<SocketAddr>) -> Option<Duration> {
    let connect = |replica: &SocketAddr| timeout(PATIENCE, call(replica.to_string()));
    let mut attempts: JoinSet<_> = replicas.iter().map(connect).collect();
    let mut first = None;
    while let Some(attempt) = attempts.join_next().await {
        attempt.ok()?.ok()?.ok()?;
        first.get_or_insert_with(Instant::now);
    }
    Some(first.map_or(Duration::ZERO, |first| first.elapsed()))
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
