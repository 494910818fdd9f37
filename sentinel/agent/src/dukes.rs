//! The Dukes, as the agent of one server asks them: any one of them, or all for what a majority agrees on.
//!
//! One Duke alone may be cut off from the others and name somebody who was master once. Nobody is asked, and nobody
//! believed, who does not prove to know the group's password.
//!
//! Connections wait for the next question, so that nobody connects or shakes hands in the midst of a failover.

mod opinion;
mod tally;
#[cfg(test)]
mod tests;
mod visitors;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use duke_resp::Frame;
use tokio::sync::Mutex as Turns;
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

/// How long one Duke may take to answer, from connecting on.
const PATIENCE: Duration = Duration::from_millis(500);

/// How long their Service may take to lead to one before others are tried. A name that is looked up in vain takes seconds.
const SERVICE_PATIENCE: Duration = Duration::from_millis(150);

/// When those who disagree are asked again while another one is silent. They learn of a new master within milliseconds of each
/// other, and the silent one may have died with the former master's node.
const SECOND_THOUGHT: Duration = Duration::from_millis(15);

/// The Dukes of a group. Clones share what is learnt.
#[derive(Clone, Debug)]
pub(crate) struct Dukes {
    /// `HOST:PORT` that leads to any one of them.
    pub(crate) service: String,
    /// Where they were when a majority agreed last.
    known: Arc<Mutex<BTreeSet<SocketAddr>>>,
    /// The agent's server, whose clients they are.
    pub(crate) server: Option<Arc<KeptLink>>,
    /// Where they know the agent's server.
    pub(crate) announced: SocketAddr,
    /// The folder with the agent's password.
    pub(crate) users: PathBuf,
    /// Connections that wait for the next question, by `HOST:PORT`.
    kept: Arc<Mutex<BTreeMap<String, Arc<Lines>>>>,
    /// How they are reached, in a group that has a certificate.
    pub(crate) tls: Option<Arc<Tls>>,
    /// Whether the agent stands in for them. Their Service then leads to the agent itself.
    are_absent: Arc<AtomicBool>,
}

/// The connections to one Duke, at which those who ask take turns. The second one is for when the first waits for an answer: a
/// packet that was lost is sent again later than a new connection is made.
type Lines = [Turns<Option<Link>>; 2];

impl Dukes {
    /// Those of these settings.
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

    /// Those behind this Service.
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
        self.are_absent.store(are_absent, Ordering::Relaxed);
    }

    pub(crate) fn are_absent(&self) -> bool {
        self.are_absent.load(Ordering::Relaxed)
    }

    /// Encrypts whenever this server does; ends at once in a group without a certificate.
    pub(crate) async fn encrypt_like(self, server: KeptLink) {
        if let Some(tls) = &self.tls {
            tls.follow(&server).await;
        }
    }

    /// How they have to be reached now, unless that is in clear.
    pub(crate) fn required_tls(&self) -> Option<&Tls> {
        self.tls.as_deref().filter(|tls| tls.is_required())
    }

    /// Connects to whichever Duke answers.
    ///
    /// The Service may be of no use: its name is not found while the cluster's names are not served, or it leads to a Duke that is
    /// gone, or to none yet. They are tried directly then.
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

    /// Connects to one that is known, or that is a client of the server.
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
            // The server may stand still, and list a Duke whose node is gone.
            Ok(Some(link)) = timeout(2 * SERVICE_PATIENCE, visitor) => Some(link),
            else => None,
        }
    }

    /// Connects to whichever of these answers first.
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

    /// What a majority of them agrees on, by the Service: whoever answers there knows the others.
    pub(crate) async fn consult(&self) -> Option<Consent> {
        let first = timeout(PATIENCE, async {
            let mut link = self.enter().await.ok()?;
            Opinion::read(&link.ask_one(QUESTION).await.ok()?, self.announced)
        });
        let first = first.await.ok()??;
        let others = first.others.iter().map(SocketAddr::to_string).collect();
        self.agree(Some(first), others).await
    }

    /// The same by those that are known, which is quicker, and by the Service as well if they do not soon agree.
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

    /// Where they are asked. Dukes are known by each other: a single one only by its Service.
    fn addresses(&self) -> Vec<String> {
        let known: Vec<String> = self.known().iter().map(SocketAddr::to_string).collect();
        if known.is_empty() {
            vec![self.service.clone()]
        } else {
            known
        }
    }

    /// Tells them that the server's process with this run id has ended; returns how many took that, unless one is given up.
    /// They find out by themselves, too: only later, where somebody else takes the server's connections.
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

    /// Asks this one, on a connection that is left of an earlier question if that is still good.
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
        // Taken out meanwhile: a question that is given up leaves no answer behind for the next one.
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

    /// What this one says in time, with its address.
    async fn opinion_of(self, duke: String) -> Option<(String, Opinion)> {
        let reply = timeout(PATIENCE, self.ask(duke.clone(), QUESTION)).await;
        Some((duke, Opinion::read(&reply.ok()??, self.announced)?))
    }

    /// Asks the `others`, none of whom has to answer, until a majority agrees. The Service may have led to a `first` one.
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
                // The others' connections wait for the next question, too.
                asked.detach_all();
                asked_again.detach_all();
                *self.known() = tally.dukes();
                return Some(consent);
            }
            heard = tokio::select! {
                answer = asked.join_next() => answer?.ok().flatten(),
                Some(answer) = asked_again.join_next() => answer.ok().flatten(),
                () = sleep(SECOND_THOUGHT), if tally.is_quorate() && asked_again.is_empty() => {
                    // The Service may lead to another one each time.
                    asked_again = tally.speakers().filter(|duke| *duke != self.service).map(ask).collect();
                    None
                }
            };
        }
    }
}
