//! Runs a server of one shard in Cluster mode: gives it a new identity for each start, and keeps it a member of the cluster.
//!
//! A server that kept its `nodes.conf` could return as an empty master and erase its replicas, or wait forever for addresses that
//! no longer exist. With a new file it always starts as a replica, as in an unsharded group.
//!
//! The agent trusts only the master that most Dukes report. That server must accept the agent's password, which differs between
//! shards, so a reused IP address cannot lead into another shard or cluster.

mod identity;
mod membership;
mod view;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};
use std::{fs, io};

use duke_resp::Frame;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};
use tracing::{debug, info, warn};

use self::identity::{Identity, Placeholder};
use self::membership::{Master, Membership, Step};
use self::view::View;
use crate::dukes::Dukes;
use crate::link::kept::{KeptLink, PATIENCE};
use crate::link::{Link, LinkError};
use crate::monitor::Monitor;
use crate::settings::{Settings, ShardVariables};
use crate::supervisor::Supervisor;

const NODES: [&str; 2] = ["CLUSTER", "NODES"];
const FILE_DIRECTIVE: &str = "cluster-config-file";
/// Unless this is off, Redis does not start in Cluster mode without `tls-cluster`. Servers that lack it do not start with it.
const BUS_DIRECTIVE: &str = "cluster-bus-port-protected-mode";
/// The release candidates of Redis 8.12, which first turned it on.
const BUS_PROTECTED_SINCE: (u32, u32) = (8, 11);
/// How long the search for a master may delay the server's start.
const MASTER_TIMEOUT: Duration = Duration::from_secs(2);
/// The interval between checks.
const PERIOD: Duration = Duration::from_secs(1);
/// The interval while the server joins its master. After a role change it doubles from this value.
const PERIOD_JOINING: Duration = Duration::from_millis(100);

/// The shard's settings, and what the running server was started with.
#[derive(Debug)]
pub(crate) struct Shard {
    variables: ShardVariables,
    dukes: Dukes,
    supervisor: Arc<Supervisor>,
    monitor: Arc<Monitor>,
    server: KeptLink,
    tls_port: Option<u16>,
    start: Mutex<Start>,
}

#[derive(Debug, Default)]
struct Start {
    /// The TLS port, if the server has `tls-cluster yes`.
    tls_port: Option<u16>,
    placeholder: Option<Placeholder>,
}

/// A connection to the master at this address.
type MasterLink = Option<(SocketAddr, Link)>;

impl Shard {
    pub(crate) fn new(
        variables: ShardVariables,
        settings: &Settings,
        dukes: &Dukes,
        supervisor: &Arc<Supervisor>,
        monitor: &Arc<Monitor>,
    ) -> Self {
        Self {
            variables,
            dukes: dukes.clone(),
            supervisor: Arc::clone(supervisor),
            monitor: Arc::clone(monitor),
            server: KeptLink::new(settings.server.clone(), settings.users.clone()),
            tls_port: settings.tls_port,
            start: Mutex::default(),
        }
    }

    /// Writes a new `nodes.conf`, and returns more options for the server. To be awaited before each start.
    pub(crate) async fn before_start(&self) -> io::Result<Vec<String>> {
        let directive = |name| self.supervisor.directive(name);
        let is_on = |name| -> io::Result<bool> {
            Ok(directive(name)?.is_some_and(|it| it.eq_ignore_ascii_case("yes")))
        };
        if !is_on("cluster-enabled")? {
            return Err(io::Error::other(
                "DUKE_AGENT_SHARD_ID is set, so the server's configuration needs `cluster-enabled yes`",
            ));
        }
        let name = directive(FILE_DIRECTIVE)?.unwrap_or_else(|| "nodes.conf".to_owned());
        let path = Path::new(&directive("dir")?.unwrap_or_default()).join(&name);
        let uses_tls = is_on("tls-cluster")?;
        let placeholder = Placeholder::read(&self.variables)?;
        self.start().tls_port = self.tls_port.filter(|_| uses_tls);
        self.monitor.set_listed(false);
        let mut options = Vec::new();
        if !uses_tls
            && directive(BUS_DIRECTIVE)?.is_none()
            && self.supervisor.redis_series().await >= Some(BUS_PROTECTED_SINCE)
        {
            options.extend([format!("--{BUS_DIRECTIVE}"), "no".to_owned()]);
        }

        let identity = Identity::new(&self.variables.id, self.dukes.announced);
        let find = async { self.view_of(self.other_master().await?, &mut None).await };
        let master = timeout(MASTER_TIMEOUT, Box::pin(find)).await.ok().flatten();
        let text = match &master {
            Some(view) => identity.under_master(view),
            None => identity.under_placeholder(&placeholder, SystemTime::now()),
        };
        write(path, text).await?;
        let follows = master.as_ref().map(|view| view.myself.id.as_str());
        let follows = follows.unwrap_or("a placeholder");
        info!(node = identity.id, follows, "created a cluster identity");
        self.start().placeholder = master.is_none().then_some(placeholder);
        // The configuration may change before the server reads it. Without its file the server would start as a master.
        options.extend([format!("--{FILE_DIRECTIVE}"), name]);
        Ok(options)
    }

    /// Keeps the server a member of the cluster, and a replica of the master that the Dukes report.
    pub(crate) async fn run(&self) -> ! {
        let (mut membership, mut link) = (Membership::default(), None);
        let mut period = PERIOD_JOINING;
        loop {
            self.monitor.wait_until(|it| it.role().is_some()).await;
            let role = self.monitor.knowledge().role();
            if Box::pin(self.check(&mut membership, &mut link)).await {
                period = PERIOD_JOINING;
            }
            let changed = timeout(period, self.monitor.wait_until(|it| it.role() != role));
            period = match changed.await {
                Ok(()) => PERIOD_JOINING,
                Err(_) => (period * 2).min(PERIOD),
            };
        }
    }

    /// Runs the steps that are due. Returns whether the server has yet to join a known master.
    async fn check(&self, membership: &mut Membership, link: &mut MasterLink) -> bool {
        let named = self.dukes.consult_known().await.map(|it| it.master);
        let master = match named {
            Some(address) if address == self.dukes.announced => {
                *link = None;
                Master::Myself
            }
            Some(address) => {
                let view = self.view_of(address, link).await;
                view.map_or(Master::Unknown, Master::Other)
            }
            None => Master::Unknown,
        };
        // Read last, so that no step is based on a role that the server had before a slow reply.
        let reply = self.server.order(&NODES).await;
        let own = reply.ok().and_then(|it| read(&it, self.dukes.announced));
        let Some(own) = own else {
            return false;
        };
        let is_outdated = own.follows_placeholder() && self.is_placeholder_outdated();
        let steps = membership.next(&own, &master, is_outdated, Instant::now());
        self.monitor.set_listed(membership.is_listed());
        for step in steps {
            self.take(step).await;
        }
        membership.is_joining()
    }

    async fn take(&self, step: Step) {
        let result = match &step {
            Step::Meet(address) => {
                let (ip, port) = (address.ip.to_string(), address.port.to_string());
                let bus_port = address.bus_port.to_string();
                let words = ["CLUSTER", "MEET", &ip, &port, &bus_port];
                self.server.order(&words).await
            }
            Step::Replicate(master) => {
                info!(master, "attaching the server to its shard's master");
                self.server.order(&["CLUSTER", "REPLICATE", master]).await
            }
            Step::Forget(node) => self.server.order(&["CLUSTER", "FORGET", node]).await,
            Step::Restart(reason) => {
                warn!(reason, "restarting the server with a new cluster identity");
                return self.supervisor.terminate();
            }
            Step::Kill => {
                warn!("killing the server, because it failed to shut down for its restart");
                return self.supervisor.kill();
            }
        };
        if let Err(error) = result {
            warn!(?step, %error, "a CLUSTER command failed");
        }
    }

    fn is_placeholder_outdated(&self) -> bool {
        let started_with = self.start().placeholder.clone();
        started_with.is_some_and(|old| {
            Placeholder::read(&self.variables).is_ok_and(|new| old.is_outdated_by(&new))
        })
    }

    async fn other_master(&self) -> Option<SocketAddr> {
        let named = self.dukes.consult_known().await?.master;
        (named != self.dukes.announced).then_some(named)
    }

    /// The view of the server at `address`, if it is a master and accepts the agent's password.
    async fn view_of(&self, address: SocketAddr, kept: &mut MasterLink) -> Option<View> {
        let ask = async {
            // Take the link out while it is in use, so that a late reply cannot answer the next request.
            let mut link = match kept.take() {
                Some((known, link)) if known == address => link,
                Some(_) | None => self.connect(address).await?,
            };
            let reply = link.order(&NODES).await?;
            *kept = Some((address, link));
            Ok::<_, LinkError>(reply)
        };
        let reply = timeout(PATIENCE, Box::pin(ask)).await.ok()?;
        let reply = reply.inspect_err(|error| debug!(%error, "cannot read the master's view"));
        read(&reply.ok()?, address).filter(|view| view.myself.is_master)
    }

    async fn connect(&self, master: SocketAddr) -> Result<Link, LinkError> {
        let tls = self.dukes.tls.as_deref().zip(self.start().tls_port);
        let port = tls.map_or_else(|| master.port(), |(_, port)| port);
        let mut link = Link::connect(&SocketAddr::new(master.ip(), port).to_string()).await?;
        if let Some((tls, _)) = tls {
            link = link.encrypt(tls).await?;
        }
        link.log_in(&self.dukes.users).await
    }

    fn start(&self) -> MutexGuard<'_, Start> {
        self.start.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read(reply: &Frame, server: SocketAddr) -> Option<View> {
    View::parse(str::from_utf8(reply.as_text()?).ok()?, server.ip())
}

/// The disk may hang, so this runs on another thread.
async fn write(path: PathBuf, text: String) -> io::Result<()> {
    let write = move || {
        fs::write(&path, text)
            .map_err(|error| io::Error::other(format!("cannot write {}: {error}", path.display())))
    };
    spawn_blocking(write).await?
}
