//! The agent's client for the Dukes: sends a request to any one of them, or asks all of them what a majority agrees on.
//!
//! A single Duke may be partitioned from the others and report a former master, so only a majority is trusted with that. Every
//! connection first authenticates both sides with the agent's password.
//!
//! Connections stay open between queries, so that a failover does not wait for a TCP or TLS handshake.

mod opinion;
mod tally;
#[cfg(test)]
mod tests;
mod visitors;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use duke_resp::Frame;
use tokio::sync::{Mutex as Turns, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

pub(crate) use self::opinion::{GROUP, Replicas};
use self::opinion::{Opinion, QUESTION};
pub(crate) use self::tally::Consent;
use self::tally::Tally;
use crate::link::kept::KeptLink;
use crate::link::tls::Tls;
use crate::link::{Link, LinkError};
use crate::settings::Settings;

/// The timeout for one Duke's reply, including connecting.
const PATIENCE: Duration = Duration::from_millis(500);

/// How long to wait for the Dukes' Service before trying other addresses too. A failing DNS lookup takes seconds.
const SERVICE_PATIENCE: Duration = Duration::from_millis(150);

/// The delay before Dukes that disagree are asked again while another has not replied. They learn of a new master within
/// milliseconds of each other, and the silent one may have failed with the former master's node.
const SECOND_THOUGHT: Duration = Duration::from_millis(15);

/// The client for a group's Dukes. Clones share the known addresses and the connections.
#[derive(Clone, Debug)]
pub(crate) struct Dukes {
    /// The `HOST:PORT` of the Dukes' Service.
    pub(crate) service: String,
    /// The Dukes' addresses at the last majority agreement.
    known: Arc<Mutex<BTreeSet<SocketAddr>>>,
    /// The agent's server, whose client list reveals the Dukes' addresses.
    pub(crate) server: Option<Arc<KeptLink>>,
    /// The address by which the Dukes know the agent's server.
    pub(crate) announced: SocketAddr,
    /// The folder with the agent's password.
    pub(crate) users: PathBuf,
    /// Open connections, by `HOST:PORT`.
    kept: Arc<Mutex<BTreeMap<String, Arc<Lines>>>>,
    /// The TLS client, if the group has a certificate.
    pub(crate) tls: Option<Arc<Tls>>,
    /// Whether the agent stands in for the Dukes. Their Service then routes to the agent itself.
    are_absent: Arc<watch::Sender<bool>>,
}

/// Two connections to one Duke, each used by one caller at a time. The second is used while the first awaits a reply, because a new
/// connection is faster than the retransmission of a lost packet.
type Lines = [Turns<Option<Link>>; 2];

impl Dukes {
    /// Creates the client from the agent's settings.
    #[must_use]
    pub(crate) fn new(settings: &Settings) -> Self {
        let (service, users) = (settings.dukes.clone(), settings.users.clone());
        let server = KeptLink::new(settings.server.clone(), users.clone());
        Self {
            server: Some(Arc::new(server)),
            tls: settings.tls.clone().map(Tls::new).map(Arc::new),
            ..Self::behind(service, settings.announced(), users)
        }
    }

    /// Creates a plaintext client for the Dukes behind this Service.
    pub(crate) fn behind(service: String, announced: SocketAddr, users: PathBuf) -> Self {
        Self {
            service,
            known: Arc::default(),
            server: None,
            announced,
            users,
            kept: Arc::default(),
            tls: None,
            are_absent: Arc::default(),
        }
    }

    pub(crate) fn set_absent(&self, are_absent: bool) {
        self.are_absent.send_replace(are_absent);
    }

    pub(crate) fn are_absent(&self) -> bool {
        *self.are_absent.borrow()
    }

    pub(crate) async fn wait_until_present(&self) {
        drop(self.are_absent.subscribe().wait_for(|it| !*it).await);
    }

    /// Follows the server's `tls-replication` setting. Returns at once if the group has no certificate.
    pub(crate) async fn encrypt_like(self, server: KeptLink) {
        if let Some(tls) = &self.tls {
            tls.follow(&server).await;
        }
    }

    /// The TLS client, if connections must currently be encrypted.
    pub(crate) fn required_tls(&self) -> Option<&Tls> {
        self.tls.as_deref().filter(|tls| tls.is_required())
    }

    /// Connects to any Duke, and authenticates.
    ///
    /// Falls back to the Dukes' own addresses if the Service does not work: DNS may be down, or the Service may route to a dead
    /// Duke or have no endpoints yet.
    pub(crate) async fn enter(&self) -> Result<Link, LinkError> {
        if self.are_absent() {
            return Err(LinkError::Closed);
        }
        let by_service = self.enter_at(&self.service);
        let directly = async {
            sleep(SERVICE_PATIENCE).await;
            self.enter_directly().await
        };
        let refused = tokio::select! {
            biased;
            entered = by_service => match entered {
                Ok(link) => return Ok(link),
                Err(error) => error,
            },
            Some(link) = directly => return Ok(link),
        };
        self.enter_directly().await.ok_or(refused)
    }

    /// Connects to a Duke at a known address, or at one found among the server's clients.
    async fn enter_directly(&self) -> Option<Link> {
        let known = self.known().clone();
        let visitor = async {
            let port = self.service.rsplit_once(':')?.1.parse().ok()?;
            let hosts = visitors::hosts(self.server.as_deref()?).await?;
            let dukes = hosts.into_iter().map(|host| SocketAddr::new(host, port));
            self.enter_any(dukes.filter(|duke| !known.contains(duke)))
                .await
        };
        tokio::select! {
            biased;
            Some(link) = self.enter_any(known.iter().copied()) => Some(link),
            // The server may be stalled, or list a Duke whose node has failed.
            Ok(Some(link)) = timeout(2 * SERVICE_PATIENCE, visitor) => Some(link),
            else => None,
        }
    }

    /// Connects to all these addresses concurrently, and returns the first authenticated connection.
    async fn enter_any(&self, addresses: impl Iterator<Item = SocketAddr>) -> Option<Link> {
        let mut attempts = JoinSet::new();
        for duke in addresses {
            let dukes = self.clone();
            attempts.spawn(async move { dukes.enter_at(&duke.to_string()).await });
        }
        while let Some(attempt) = attempts.join_next().await {
            if let Ok(Ok(link)) = attempt {
                return Some(link);
            }
        }
        None
    }

    pub(crate) fn known(&self) -> MutexGuard<'_, BTreeSet<SocketAddr>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn enter_at(&self, address: &str) -> Result<Link, LinkError> {
        let mut duke = Link::connect(address).await?;
        if let Some(tls) = self.required_tls() {
            duke = duke.encrypt(tls).await?;
        }
        let name = self.announced.to_string();
        duke.prove(&self.users, GROUP, name).await?;
        Ok(duke)
    }

    /// What a majority of the Dukes agrees on. The Duke behind the Service supplies the others' addresses.
    pub(crate) async fn consult(&self) -> Option<Consent> {
        let first = timeout(PATIENCE, async {
            let mut link = self.enter().await.ok()?;
            Opinion::read(&link.ask_one(QUESTION).await.ok()?, self.announced)
        });
        let first = first.await.ok()??;
        let others = first.others.iter().map(SocketAddr::to_string).collect();
        self.agree(Some(first), others).await
    }

    /// Like `consult`, but asks the known addresses, which is faster. Also tries the Service if they do not agree soon.
    pub(crate) async fn consult_known(&self) -> Option<Consent> {
        let dukes = self.addresses();
        self.kept().retain(|duke, _| dukes.contains(duke));
        let mut by_known = pin!(self.agree(None, dukes));
        match timeout(SERVICE_PATIENCE, &mut by_known).await {
            Ok(Some(consent)) => Some(consent),
            Ok(None) => self.consult().await,
            Err(_) => tokio::select! {
                Some(consent) = by_known => Some(consent),
                Some(consent) = self.consult() => Some(consent),
                else => None,
            },
        }
    }

    /// The addresses to query. Each Duke lists only the others, so a single Duke is known only by its Service.
    fn addresses(&self) -> Vec<String> {
        let known: Vec<String> = self.known().iter().map(SocketAddr::to_string).collect();
        if known.is_empty() {
            vec![self.service.clone()]
        } else {
            known
        }
    }

    /// Reports that the server process with this run ID has exited. Returns how many Dukes accepted that, or `None` if one timed
    /// out. They also detect the exit themselves, but later if another process accepts connections at the server's address.
    pub(crate) async fn report_exit(&self, run_id: &str) -> Option<usize> {
        self.report("EXITED", run_id).await
    }

    /// Reports that the process with this run id is computing, and therefore silent.
    pub(crate) async fn report_busy(&self, run_id: &str) {
        self.report("BUSY", run_id).await;
    }

    async fn report(&self, subcommand: &'static str, run_id: &str) -> Option<usize> {
        let tell = |duke: String| {
            let (dukes, run_id) = (self.clone(), run_id.to_owned());
            async move { dukes.ask(duke, &["DUKE", subcommand, &run_id]).await }
        };
        let all: JoinSet<_> = self.addresses().into_iter().map(tell).collect();
        let replies = timeout(PATIENCE, all.join_all()).await.ok()?;
        let replies = replies.into_iter().flatten();
        Some(replies.filter(|it| *it == Frame::ok()).count())
    }

    /// Sends a request to one Duke, on an existing connection if that still works.
    async fn ask(&self, duke: String, question: &[&str]) -> Option<Frame> {
        if self.are_absent() {
            return None;
        }
        let lines = Arc::clone(self.kept().entry(duke.clone()).or_default());
        let [usual, spare] = &*lines;
        let mut kept = tokio::select! {
            biased;
            kept = usual.lock() => kept,
            kept = spare.lock() => kept,
        };
        let is_fit = |link: &Link| link.is_encrypted() || self.required_tls().is_none();
        // Take the link out while it is in use, so that a cancelled request leaves no stale reply for the next one.
        if let Some(mut link) = kept.take().filter(is_fit)
            && let Ok(reply) = link.ask_one(question).await
        {
            *kept = Some(link);
            return Some(reply);
        }
        let mut link = self.enter_at(&duke).await.ok()?;
        let reply = link.ask_one(question).await.ok()?;
        *kept = Some(link);
        Some(reply)
    }

    fn kept(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Lines>>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// One Duke's address and view of the group, if it replies in time.
    async fn opinion_of(self, duke: String) -> Option<(String, Opinion)> {
        let reply = timeout(PATIENCE, self.ask(duke.clone(), QUESTION)).await;
        Some((duke, Opinion::read(&reply.ok()??, self.announced)?))
    }

    /// Queries the `others` until a majority agrees, without waiting for all of them. `first` is the reply of the Duke behind the
    /// Service.
    async fn agree(&self, first: Option<Opinion>, others: Vec<String>) -> Option<Consent> {
        let mut tally = Tally::new(others.len() + usize::from(first.is_some()));
        let ask = |duke| self.clone().opinion_of(duke);
        let mut asked: JoinSet<_> = others.into_iter().map(ask).collect();
        let mut asked_again = JoinSet::new();
        let mut heard = first.map(|opinion| (self.service.clone(), opinion));
        loop {
            if let Some((duke, opinion)) = heard
                && let Some(consent) = tally.hear(duke, opinion, Instant::now())
            {
                // Let the other requests finish, so that their connections can be reused.
                asked.detach_all();
                asked_again.detach_all();
                *self.known() = tally.dukes();
                return Some(consent);
            }
            heard = tokio::select! {
                answer = asked.join_next() => answer?.ok().flatten(),
                Some(answer) = asked_again.join_next() => answer.ok().flatten(),
                () = sleep(SECOND_THOUGHT), if tally.is_quorate() && asked_again.is_empty() => {
                    // Skip the Service, which may route to a different Duke each time.
                    asked_again = tally.speakers().filter(|duke| *duke != self.service).map(ask).collect();
                    None
                }
            };
        }
    }
}
