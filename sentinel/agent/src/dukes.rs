//! The Dukes, as the agent of one server asks them: any one of them, or all for what a majority agrees on.
//!
//! One Duke alone may be cut off from the others and name somebody who was master once. Nobody is asked, and nobody
//! believed, who does not prove to know the group's password.
//!
//! Connections wait for the next question, so that nobody connects or shakes hands in the midst of a failover.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use duke_resp::Frame;
use tokio::sync::Mutex as Turns;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::link::kept::KeptLink;
use crate::link::tls::Tls;
use crate::link::{Link, LinkError};
use crate::settings::Settings;

/// The name under which the Dukes know the group, as Sentinel clients ask for it.
pub(crate) const GROUP: &str = "mymaster";
/// How long one Duke may take to answer, from connecting on.
const PATIENCE: Duration = Duration::from_millis(500);

/// How long their Service may take to lead to one before others are tried. A name that is looked up in vain takes seconds.
const SERVICE_PATIENCE: Duration = Duration::from_millis(150);

/// Whom a Duke names, which other Dukes it knows, and what it knows of the group.
const QUESTIONS: [&[&str]; 3] = [
    &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", GROUP],
    &["SENTINEL", "SENTINELS", GROUP],
    &["SENTINEL", "MASTER", GROUP],
];

/// The Dukes of a group. Clones share what is learnt.
#[derive(Clone, Debug)]
pub struct Dukes {
    /// `HOST:PORT` that leads to any one of them.
    pub(crate) service: String,
    /// Where they were when a majority agreed last.
    known: Arc<Mutex<BTreeSet<SocketAddr>>>,
    /// Where they know the agent's server.
    pub(crate) announced: SocketAddr,
    /// The folder with the agent's password.
    pub(crate) users: PathBuf,
    /// Connections that wait for the next question.
    kept: Arc<Mutex<BTreeMap<SocketAddr, SharedLink>>>,
    /// How they are reached, in a group that has a certificate.
    pub(crate) tls: Option<Arc<Tls>>,
}

/// The connection to one Duke, at which those who ask take turns.
type SharedLink = Arc<Turns<Option<Link>>>;

/// What a majority of the Dukes agrees on.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Consent {
    /// Who is master.
    pub(crate) master: SocketAddr,
    /// Who has to follow one that takes writes without them; nothing where nothing is bounded.
    pub(crate) replicas: Option<Replicas>,
    /// Where the Dukes are.
    pub(crate) dukes: BTreeSet<SocketAddr>,
}

/// The data nodes that the Dukes could make master instead of the agent's server.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Replicas {
    pub(crate) count: usize,
    /// Where they are. Dukes of an earlier version do not say.
    pub(crate) hosts: BTreeSet<IpAddr>,
}

impl Replicas {
    /// Those of both.
    fn and(mut self, other: Self) -> Self {
        self.count = self.count.max(other.count);
        self.hosts.extend(other.hosts);
        self
    }
}

/// What one Duke says.
struct Opinion {
    master: Option<SocketAddr>,
    replicas: Option<Replicas>,
    others: Vec<SocketAddr>,
}

/// What a Duke answered, and whether it was asked by TLS.
struct Replies {
    frames: Vec<Frame>,
    by_tls: bool,
}

impl Replies {
    async fn of(duke: &mut Link, questions: &[&[&str]]) -> Option<Self> {
        Some(Self {
            frames: duke.ask(questions).await.ok()?,
            by_tls: duke.is_encrypted(),
        })
    }
}

impl Dukes {
    /// Those of these settings.
    #[must_use]
    pub fn new(settings: &Settings) -> Self {
        let (service, users) = (settings.dukes.clone(), settings.users.clone());
        Self {
            tls: settings.tls.clone().map(Tls::new).map(Arc::new),
            ..Self::behind(service, settings.announced(), users)
        }
    }

    /// Those behind this Service.
    pub(crate) fn behind(service: String, announced: SocketAddr, users: PathBuf) -> Self {
        Self {
            service,
            known: Arc::default(),
            announced,
            users,
            kept: Arc::default(),
            tls: None,
        }
    }

    /// Encrypts whenever this server does; ends at once in a group without a certificate.
    pub(crate) async fn encrypt_like(self, server: KeptLink) {
        if let Some(tls) = &self.tls {
            tls.follow(&server).await;
        }
    }

    /// How they have to be reached now, unless that is in clear.
    fn required_tls(&self) -> Option<&Tls> {
        self.tls.as_deref().filter(|tls| tls.is_required())
    }

    /// Connects to whichever Duke answers.
    ///
    /// The Service may be of no use: its name is not found while the cluster's names are not served, or leads to a Duke that is
    /// gone. Those that are known are tried then.
    pub(crate) async fn enter(&self) -> Result<Link, LinkError> {
        let by_service = self.enter_at(&self.service);
        let known = async {
            sleep(SERVICE_PATIENCE).await;
            self.enter_known().await
        };
        let refused = tokio::select! {
            biased;
            entered = by_service => match entered {
                Ok(link) => return Ok(link),
                Err(error) => error,
            },
            Some(link) = known => return Ok(link),
        };
        self.enter_known().await.ok_or(refused)
    }

    /// Connects to whichever of the known Dukes answers first.
    async fn enter_known(&self) -> Option<Link> {
        let known = self.known().clone();
        let mut attempts = JoinSet::new();
        for duke in known {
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

    fn known(&self) -> MutexGuard<'_, BTreeSet<SocketAddr>> {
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
            self.read_opinion(&Replies::of(&mut link, &QUESTIONS).await?)
        });
        let first = first.await.ok()??;
        let others = first.others.clone();
        self.agree(Some(first), &others).await
    }

    /// The same by those that are known, which is quicker, and by the Service as well if they do not soon agree.
    pub(crate) async fn consult_known(&self) -> Option<Consent> {
        let known = self.known().clone();
        let mut by_known = pin!(self.consult_all(&known));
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

    /// What a majority of these Dukes agrees on, none of whom has to answer.
    async fn consult_all(&self, dukes: &BTreeSet<SocketAddr>) -> Option<Consent> {
        self.forget_all_but(dukes);
        let dukes: Vec<SocketAddr> = dukes.iter().copied().collect();
        self.agree(None, &dukes).await
    }

    /// Tells them that the server's process with this run id has ended; returns how many took that, unless one is given up.
    /// They find out by themselves, too: only later, where somebody else takes the server's connections.
    pub(crate) async fn report_exit(&self, run_id: &str) -> Option<usize> {
        let tell = |duke: &SocketAddr| {
            let (dukes, duke, run_id) = (self.clone(), *duke, run_id.to_owned());
            async move { dukes.ask(duke, &[&["DUKE", "EXITED", &run_id]]).await }
        };
        let all: JoinSet<_> = self.known().iter().map(tell).collect();
        let told = async {
            if all.is_empty() {
                // Dukes are known by each other: a single one only by its Service.
                let mut duke = self.enter().await.ok()?;
                let taken = duke.order(&["DUKE", "EXITED", run_id]).await;
                return Some(usize::from(taken.is_ok()));
            }
            let replies = all.join_all().await.into_iter().flatten();
            Some(replies.filter(|it| it.frames == [Frame::ok()]).count())
        };
        timeout(PATIENCE, told).await.ok()?
    }

    /// Asks this one, on the connection that is left of the last question if it is still good.
    async fn ask(&self, duke: SocketAddr, questions: &[&[&str]]) -> Option<Replies> {
        let kept = Arc::clone(self.kept().entry(duke).or_default());
        let mut kept = kept.lock().await;
        let is_fit = |link: &Link| link.is_encrypted() || self.required_tls().is_none();
        // Taken out meanwhile: a question that is given up leaves no answer behind for the next one.
        if let Some(mut link) = kept.take().filter(is_fit)
            && let Some(replies) = Replies::of(&mut link, questions).await
        {
            *kept = Some(link);
            return Some(replies);
        }
        let mut link = self.enter_at(&duke.to_string()).await.ok()?;
        let replies = Replies::of(&mut link, questions).await?;
        *kept = Some(link);
        Some(replies)
    }

    /// What this one says.
    async fn hear_from(&self, duke: SocketAddr) -> Option<Opinion> {
        self.read_opinion(&self.ask(duke, &QUESTIONS).await?)
    }

    /// Reads the replies to [`QUESTIONS`].
    fn read_opinion(&self, replies: &Replies) -> Option<Opinion> {
        let [named, others, master] = replies.frames.as_slice() else {
            return None;
        };
        let mut named = read_address(named);
        if let Some(named) = named.as_mut().filter(|_| replies.by_tls) {
            // Who asks by TLS is told the port for TLS; servers are known by the other one.
            named.set_port(self.announced.port());
        }
        let others = others.as_array().unwrap_or_default();
        Some(Opinion {
            master: named,
            replicas: read_replicas(master, self.announced.ip()),
            others: others.iter().filter_map(read_peer).collect(),
        })
    }

    /// Ends the connections to others than these.
    pub(crate) fn forget_all_but(&self, dukes: &BTreeSet<SocketAddr>) {
        self.kept().retain(|duke, _| dukes.contains(duke));
    }

    fn kept(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, SharedLink>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn agree(&self, first: Option<Opinion>, others: &[SocketAddr]) -> Option<Consent> {
        let size = others.len() + usize::from(first.is_some());
        let ask = |duke: &SocketAddr| {
            let (dukes, duke) = (self.clone(), *duke);
            async move { timeout(PATIENCE, dukes.hear_from(duke)).await.ok()? }
        };
        let mut asked: JoinSet<_> = others.iter().map(ask).collect();
        let mut heard = first;
        let mut naming: BTreeMap<SocketAddr, (usize, Option<Replicas>)> = BTreeMap::new();
        let mut dukes = BTreeSet::new();
        loop {
            if let Some(opinion) = heard.take() {
                dukes.extend(opinion.others);
                if let Some(master) = opinion.master {
                    let (agreeing, replicas) = naming.entry(master).or_default();
                    *agreeing += 1;
                    // A Duke that was replaced just now may not have been told of them.
                    let told = replicas.take().into_iter().chain(opinion.replicas);
                    *replicas = told.reduce(Replicas::and);
                    if *agreeing > size / 2 {
                        // The others' connections wait for the next question, too.
                        asked.detach_all();
                        if !dukes.is_empty() {
                            self.known().clone_from(&dukes);
                        }
                        return Some(Consent {
                            master,
                            replicas: replicas.take(),
                            dukes,
                        });
                    }
                }
            }
            heard = asked.join_next().await?.ok().flatten();
        }
    }
}

/// An address and a port, as `SENTINEL GET-MASTER-ADDR-BY-NAME` tells them.
fn read_address(reply: &Frame) -> Option<SocketAddr> {
    let [ip, port] = reply.as_array()? else {
        return None;
    };
    address(ip, port)
}

/// Who has to stand by a master at `own`, by the reply to `SENTINEL MASTER`; nothing where nothing is bounded.
fn read_replicas(master: &Frame, own: IpAddr) -> Option<Replicas> {
    let text = |name| std::str::from_utf8(value(master, name)?.as_text()?).ok();
    let is_bounded = text("durability") == Some("bounded");
    let count = text("num-slaves").filter(|_| is_bounded)?.parse().ok()?;
    let nodes = text("data-nodes").unwrap_or_default().split(',');
    let hosts = nodes
        .filter_map(|ip| ip.parse().ok())
        .filter(|ip| *ip != own);
    Some(Replicas {
        count,
        hosts: hosts.collect(),
    })
}

/// Where a Duke in the reply to `SENTINEL SENTINELS` answers.
fn read_peer(fields: &Frame) -> Option<SocketAddr> {
    address(value(fields, "ip")?, value(fields, "port")?)
}

/// The value of a field: names and values take turns.
fn value<'a>(fields: &'a Frame, name: &str) -> Option<&'a Frame> {
    let mut pairs = fields.as_array()?.chunks_exact(2);
    let is_it = |key: &Frame| key.as_text().is_some_and(|key| key == name.as_bytes());
    pairs.find_map(|pair| pair.last().filter(|_| pair.first().is_some_and(is_it)))
}

fn address(ip: &Frame, port: &Frame) -> Option<SocketAddr> {
    let text = |frame: &Frame| String::from_utf8(frame.as_text()?.to_vec()).ok();
    let ip: IpAddr = text(ip)?.parse().ok()?;
    Some(SocketAddr::new(ip, text(port)?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stage::Electorate;

    const NEW: &str = "10.0.0.2:6379";
    const OLD: &str = "10.0.0.1:6379";

    async fn named_by(dukes: &Dukes) -> Option<String> {
        Some(dukes.consult().await?.master.to_string())
    }

    #[tokio::test(start_paused = true)]
    async fn a_majority_decides() {
        for (named, found) in [
            (&[Some(NEW)][..], Some(NEW)),
            (&[Some(NEW), Some(NEW), Some(NEW)], Some(NEW)),
            (&[Some(NEW), Some(OLD), Some(NEW)], Some(NEW)),
            (&[Some(OLD), Some(NEW), Some(NEW)], Some(NEW)),
            (&[Some(NEW), None, Some(NEW)], Some(NEW)),
            (&[None, Some(NEW), Some(NEW)], Some(NEW)),
            (&[Some(NEW), Some(OLD), None], None),
            (&[Some(NEW), None, None], None),
            (&[Some(NEW), Some(OLD)], None),
        ] {
            let electorate = Electorate::start(named.len(), 2);
            electorate.name(named);
            let dukes = electorate.seen_by(OLD);
            assert_eq!(named_by(&dukes).await.as_deref(), found, "{named:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn who_was_known_is_asked_when_the_service_leads_nowhere() {
        let electorate = Electorate::start(3, 2);
        electorate.name(&[Some(NEW); 3]);
        let dukes = electorate.seen_by(OLD);
        // One takes connections and says nothing; one refuses them.
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let services = [&silent, &closed].map(|service| service.local_addr().unwrap().to_string());
        drop(closed);
        for service in services {
            let elsewhere = Dukes {
                service,
                ..dukes.clone()
            };
            dukes.known().clear();
            assert_eq!(named_by(&elsewhere).await, None, "nobody is known yet");
            assert_eq!(named_by(&dukes).await.as_deref(), Some(NEW));
            assert_eq!(named_by(&elsewhere).await.as_deref(), Some(NEW));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn dukes_that_are_known_need_no_service() {
        let electorate = Electorate::start(3, 2);
        electorate.name(&[Some(NEW); 3]);
        electorate.give_durability("bounded");
        let dukes = electorate.seen_by(OLD);
        let mut known = dukes.consult().await.unwrap().dukes;
        assert_eq!(known.len(), 3);
        // One of them is gone.
        let first = dukes.service.parse().unwrap();
        assert!(known.remove(&first));
        known.insert("10.0.0.9:26379".parse().unwrap());
        let agreed = dukes.consult_all(&known).await.unwrap();
        assert_eq!(agreed.master.to_string(), NEW);
        assert_eq!(agreed.replicas.unwrap().count, 2);
        assert!(agreed.dukes.contains(&first));
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_does_not_know_the_password_is_not_believed() {
        let electorate = Electorate::start(1, 2);
        electorate.name(&[Some(NEW)]);
        let dukes = electorate.seen_by(OLD);
        assert_eq!(named_by(&dukes).await.as_deref(), Some(NEW));
        std::fs::write(dukes.users.join("agent"), "other\n").unwrap();
        assert_eq!(named_by(&dukes).await, None);
    }
}
