//! Observes the other shards of a cluster: always their Pipelines, and on request their servers' views.

use std::net::SocketAddr;

use futures::future::join_all;

use super::{ANSWER_LIMIT, PodFacts, pods};
use crate::{
    api::{
        Pipeline, REDIS_PORT, ShardIdentity, Slots,
        access::Logins,
        discovery::Announce,
        label::Component,
        names::Names,
        shard::{self, SHARDS_MAX},
    },
    controller::shard_access::ShardAccess,
    kubernetes::store::Caches,
    redis_client::{
        Connection,
        cluster::{self, View},
    },
};

mod logins;

/// The other shards.
#[derive(Clone, Debug, Default)]
pub(crate) struct Peers {
    pub(crate) shards: Vec<Peer>,
    /// Which of their servers were asked in this reconcile.
    pub(crate) survey: Option<Survey>,
}

/// Which servers of the other shards to ask.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Survey {
    Masters,
    All,
}

/// Another shard.
#[derive(Clone, Debug, Default)]
pub(crate) struct Peer {
    pub(crate) name: String,
    /// The slots that it may hold: its own, and those of its open step.
    pub(crate) slots: Slots,
    /// The master pod in its status.
    pub(crate) master: Option<String>,
    /// Whether its status reports no master, and a server that is loading its data.
    pub(crate) is_loading: bool,
    /// The identities in its status.
    pub(crate) identities: Vec<ShardIdentity>,
    /// What its servers announce. `None` while they have no hostnames.
    pub(crate) announce: Option<Announce>,
    /// The servers that were asked.
    pub(crate) servers: Vec<PeerServer>,
    /// After [`Peers::ask_logins`]: the ACL of each pod that answered, and `None` for a silent one that is Ready or the master.
    pub(crate) logins: Vec<(String, Option<Logins>)>,
}

/// A running server of another shard.
#[derive(Clone, Debug)]
pub(crate) struct PeerServer {
    pub(crate) pod: String,
    pub(crate) address: SocketAddr,
    pub(crate) is_ready: bool,
    /// Present if it accepted that shard's password, which proves that the address was not reused.
    pub(crate) view: Option<View>,
}

impl Peers {
    /// Reads the caches.
    pub(super) fn of(caches: &Caches, pipeline: &Pipeline) -> Self {
        let Some(own) = &pipeline.spec.shard else {
            return Self::default();
        };
        let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
        let read = |index: u16| {
            let name = shard::name(&own.parent, index);
            let found = caches.pipelines.get(namespace, &name)?;
            Peer::of(name, found.0.as_ref().ok()?)
        };
        let others = (0..SHARDS_MAX).filter(|index| *index != own.index);
        Self {
            shards: others.filter_map(read).collect(),
            survey: None,
        }
    }

    /// Asks servers for their views, all at once.
    pub(crate) async fn ask(&mut self, caches: &Caches, namespace: &str, survey: Survey) {
        let asked = self.shards.iter_mut();
        join_all(asked.map(|peer| peer.ask(caches, namespace, survey))).await;
        self.survey = Some(survey);
    }
}

impl Peer {
    fn of(name: String, pipeline: &Pipeline) -> Option<Self> {
        let (spec, status) = (pipeline.spec.shard.as_ref()?, pipeline.status.as_ref());
        let shard = status.and_then(|it| it.shard.as_ref());
        let masterless = status.filter(|it| it.master.is_none());
        let nodes = masterless.into_iter().flat_map(|it| &it.nodes);
        let mut syncs = nodes.filter_map(|it| it.sync.as_ref());
        Some(Self {
            name,
            is_loading: syncs.any(|it| it.stage == "Loading"),
            slots: spec.possible_slots(),
            master: status.and_then(|it| it.master.clone()),
            identities: shard.map(|it| it.identities.clone()).unwrap_or_default(),
            announce: status.and_then(|it| Some(it.discovery.as_ref()?.announce)),
            servers: Vec::new(),
            logins: Vec::new(),
        })
    }

    async fn ask(&mut self, caches: &Caches, namespace: &str, survey: Survey) {
        let found = caches.pipelines.get(namespace, &self.name);
        let access = found.and_then(|it| ShardAccess::of(it.0.as_ref().ok()?, caches));
        let Some(ShardAccess { credentials, .. }) = &access else {
            return;
        };
        let pods = pods(caches, namespace, &Names::new(&self.name), Component::Data);
        let asked = pods
            .iter()
            .filter_map(|pod| PodFacts::of(pod))
            .filter(|it| survey == Survey::All || self.master.as_ref() == Some(&it.name))
            .filter(PodFacts::is_running)
            .filter_map(|it| Some((SocketAddr::new(it.ip?, REDIS_PORT), it)))
            .map(|(address, facts)| async move {
                let view = match Connection::open(address, credentials, ANSWER_LIMIT).await {
                    Ok(connection) => cluster::view(&connection).await.ok(),
                    Err(_) => None,
                };
                PeerServer {
                    pod: facts.name,
                    address,
                    is_ready: facts.ready,
                    view,
                }
            });
        let asked: Vec<_> = asked.collect();
        self.servers = join_all(asked).await;
    }

    /// The node ID of the master in its status.
    pub(crate) fn master_id(&self) -> Option<&str> {
        let mut identities = self.identities.iter();
        let master = identities.find(|it| self.master.as_ref() == Some(&it.pod))?;
        Some(&master.id)
    }

    /// That master with its view, if it answered as a master.
    pub(crate) fn answering_master(&self) -> Option<(&PeerServer, &View)> {
        let mut servers = self.servers.iter();
        let server = servers.find(|it| self.master.as_ref() == Some(&it.pod))?;
        let view = server.view.as_ref()?;
        view.myself()?.is_master.then_some((server, view))
    }
}
