//! Derives a shard's place in its cluster from its servers' views of the cluster. Pure.

use std::collections::BTreeSet;

use crate::{
    api::{ShardIdentity, Slots, mover::Task},
    controller::{
        observe::{
            DataPod, MainContainer,
            peer::{Peer, PeerServer},
        },
        plan::input::view::GroupView,
    },
    redis_client::{
        cluster::{ClusterNode, View},
        node::NodeReport,
    },
};

/// A server of this shard that reported its view.
#[derive(Clone, Copy)]
pub(crate) struct Server<'a> {
    pub(crate) pod: &'a DataPod,
    pub(crate) view: &'a View,
    pub(crate) node: &'a ClusterNode,
}

impl<'a> Server<'a> {
    pub(crate) fn of(pod: &'a DataPod) -> Option<Self> {
        let view = &pod.answer.given()?.cluster.as_ref()?.view;
        let node = view.myself()?;
        Some(Self { pod, view, node })
    }
}

/// The Dukes' master, if it answers as one.
pub(crate) fn master<'a>(now: &GroupView<'a>) -> Option<Server<'a>> {
    Server::of(now.master.filter(|_| now.master_answers())?)
}

/// The master, and those of its replicas that it knows. A forgotten server must not be introduced again.
pub(crate) fn members<'a>(now: &GroupView<'a>) -> Vec<Server<'a>> {
    let Some(master) = master(now) else {
        return Vec::new();
    };
    let follows = |it: &Server<'_>| {
        it.node.master.as_ref() == Some(&master.node.id) && master.view.get(&it.node.id).is_some()
    };
    let replicas = now.others().filter_map(Server::of).filter(follows);
    std::iter::once(master).chain(replicas).collect()
}

/// The identities of this shard's servers. One that does not answer keeps its identity while its container runs.
pub(crate) fn identities(now: &GroupView<'_>) -> Vec<ShardIdentity> {
    let identity = |pod: &DataPod| {
        let (name, address) = (&pod.facts.name, pod.address()?.to_string());
        let id = if let Some(server) = Server::of(pod) {
            &server.node.id
        } else {
            let runs = pod.facts.main == MainContainer::Running && !pod.facts.is_over();
            let mut known = recorded(now).iter();
            &known
                .find(|it| runs && it.pod == *name && it.address == address)?
                .id
        };
        Some(ShardIdentity {
            pod: name.clone(),
            id: id.clone(),
            address,
        })
    };
    now.observed.data.iter().filter_map(identity).collect()
}

/// The identities in the stored status.
pub(crate) fn recorded<'a>(now: &GroupView<'a>) -> &'a [ShardIdentity] {
    let status = now.observed.status.shard.as_ref();
    status.map_or(&[], |it| &it.identities)
}

/// The node IDs of the other shards' servers.
pub(crate) fn foreign_ids<'a>(now: &GroupView<'a>) -> BTreeSet<&'a str> {
    let peers = now.observed.peers.shards.iter();
    let published = peers.flat_map(|peer| &peer.identities);
    let surveyed = peer_views(now).filter_map(|(_, _, view)| view.myself());
    let published = published.map(|it| it.id.as_str());
    published.chain(surveyed.map(|it| it.id.as_str())).collect()
}

/// The servers of other shards that answered.
pub(crate) fn peer_views<'a>(
    now: &GroupView<'a>,
) -> impl Iterator<Item = (&'a Peer, &'a PeerServer, &'a View)> + use<'a> {
    now.observed.peers.shards.iter().flat_map(|peer| {
        let servers = peer.servers.iter();
        servers.filter_map(move |server| Some((peer, server, server.view.as_ref()?)))
    })
}

/// A member of this shard and another shard's master, of which at least one does not know the other.
pub(crate) struct Gap<'a> {
    pub(crate) own: Server<'a>,
    pub(crate) peer: &'a Peer,
    pub(crate) server: &'a PeerServer,
    pub(crate) node: &'a ClusterNode,
}

/// All gaps to the masters that answered, the master's first.
pub(crate) fn gaps<'a>(now: &GroupView<'a>) -> Vec<Gap<'a>> {
    let mut gaps = Vec::new();
    for own in members(now) {
        gaps.extend(now.observed.peers.shards.iter().filter_map(|peer| {
            let (server, view) = peer.answering_master()?;
            let node = view.myself()?;
            let are_acquainted =
                view.get(&own.node.id).is_some() && own.view.get(&node.id).is_some();
            (!are_acquainted).then_some(Gap {
                own,
                peer,
                server,
                node,
            })
        }));
    }
    gaps
}

/// Whether a server waits outside the cluster for a master or a copy.
pub(crate) fn is_behind_placeholder(now: &GroupView<'_>, report: &NodeReport) -> bool {
    report.is_blank() || now.mover_address().is_some_and(|ip| report.follows(ip))
}

/// Whether a node holds any of these slots.
pub(crate) fn claims(node: &ClusterNode, slots: &Slots) -> bool {
    !(&node.slots & slots).is_empty()
}

/// The IDs of the matching nodes that a server can forget: all but itself and its master.
pub(crate) fn forgettable(view: &View, matches: impl Fn(&ClusterNode) -> bool) -> Vec<String> {
    let master = view.myself().and_then(|it| it.master.as_ref());
    let nodes = view.nodes.iter();
    let found = nodes.filter(|it| !it.is_myself && Some(&it.id) != master && matches(it));
    found.map(|it| it.id.clone()).collect()
}

/// Whether this is a shard in which no server that clients were routed to still runs.
///
/// A standby never is. Its pods serve reads, and applications cannot write until its promotion ends.
pub(crate) fn is_starting(now: &GroupView<'_>) -> bool {
    let serves = |pod: &DataPod| {
        let is_member = match pod.answer.given() {
            Some(report) => !is_behind_placeholder(now, report),
            None => pod.facts.main == MainContainer::Running,
        };
        pod.facts.role.is_some() && pod.facts.is_living() && is_member
    };
    let is_exempt = now.is_following() || now.followed_task() == Some(Task::Link);
    now.desired.shard.is_some() && !is_exempt && !now.observed.data.iter().any(serves)
}
