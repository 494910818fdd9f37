//! Maintains this Duke's outgoing connections, or links: one to each data server and one to each other Duke.
//!
//! This module opens and closes links to match the roster, replaces stale ones, and sends the `PING`s on which failure
//! detection is based. A request whose reply matters is tagged with a [`Purpose`], which routes the reply to its handler.
//! [`crate::link`] keeps the state of each connection.

mod encryption;
mod login;
pub(super) mod purpose;

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

pub(super) use self::login::Passwords;
use self::purpose::Purpose;
use crate::{
    id::{LinkId, RequestId},
    input::LinkError,
    link::{Link, RECONNECT, is_pong},
    managed::{Managed, member::Peers, node::Nodes},
    output::Output,
};

/// The bounds of the `PING` interval, which is otherwise a quarter of `down-after-milliseconds`.
const PING_PERIOD_MAX: Duration = Duration::from_millis(250);
const PING_PERIOD_MIN: Duration = Duration::from_millis(10);

/// The remote end of a link.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Owner {
    Node(SocketAddr),
    /// A probe of this server's host: a TCP connection on which nothing is sent.
    Host(SocketAddr),
    Peer(String),
}

/// The links to all servers and Dukes.
pub(super) fn links<'a>(
    nodes: &'a mut Nodes,
    peers: &'a mut Peers,
) -> impl Iterator<Item = &'a mut Link<Purpose>> {
    let nodes = nodes.values_mut().map(|node| &mut node.link);
    nodes.chain(peers.values_mut().map(|peer| &mut peer.link))
}

impl Managed {
    /// Updates the peers and servers from the roster, and closes the links to those that left it.
    pub(crate) fn sync_roster(&mut self) {
        let mut wanted = self.durable.roster.nodes().clone();
        // Monitor the master even if the operator's list lacks it. That list can lag behind promotions and deleted
        // pods.
        wanted.extend(self.durable.master);
        let peers = self
            .peers
            .sync(self.now, &self.durable.roster, &self.durable.id);
        for link in peers.into_iter().chain(self.nodes.sync(self.now, wanted)) {
            self.links.close(&mut self.outbox, link);
        }
    }

    /// Closes stale links, opens missing ones, and sends the `PING`s that are due.
    pub(super) fn tend_links(&mut self) {
        let (now, patience) = (self.now, self.patience());
        let down_after = patience.down_after;
        let nodes = self
            .nodes
            .values()
            .filter(|node| node.is_link_stale(now, patience));
        let peers = self.peers.values().map(|peer| &peer.link);
        let peers = peers.filter(|link| link.is_stale(now, down_after));
        let stale = nodes.map(|node| &node.link).chain(peers);
        let stale: Vec<LinkId> = stale.filter_map(Link::id).collect();
        for link in stale {
            self.disconnect(link, LinkError::TimedOut);
        }
        let reached: Vec<SocketAddr> = self.nodes.keys().map(|node| self.reach(*node)).collect();
        let outbox = &mut self.outbox;
        for (node, reached) in self.nodes.values_mut().zip(reached) {
            let address = node.address;
            let to = (|| Owner::Node(address), Some(reached));
            self.links.connect(outbox, now, &mut node.link, to);
        }
        for peer in self.peers.values_mut() {
            let to = (|| Owner::Peer(peer.id.clone()), Some(peer.address));
            self.links.connect(outbox, now, &mut peer.link, to);
        }
        let quarter = down_after.checked_div(4).unwrap_or(PING_PERIOD_MAX);
        let next = now.beat(quarter.clamp(PING_PERIOD_MIN, PING_PERIOD_MAX));
        for link in links(&mut self.nodes, &mut self.peers) {
            let ping = (Purpose::Ping, "PING");
            self.links.ping(outbox, now, link, ping, next);
        }
    }

    pub(super) fn link(&mut self, owner: &Owner) -> Option<&mut Link<Purpose>> {
        match owner {
            Owner::Node(address) => self.nodes.get_mut(address).map(|node| &mut node.link),
            Owner::Peer(id) => self.peers.get_mut(id).map(|peer| &mut peer.link),
            Owner::Host(_) => None,
        }
    }

    /// Sends a command to a server, if it is connected.
    pub(crate) fn ask_node(&mut self, address: SocketAddr, purpose: Purpose, words: &[&str]) {
        let Some(node) = self.nodes.get_mut(&address) else {
            return;
        };
        // Until the server has accepted the login, only requests for its state are sent.
        if node.link.up().is_some() || purpose.is_info() {
            let asked = (purpose, purpose.send_order());
            self.links
                .ask(&mut self.outbox, &mut node.link, asked, words);
        }
    }

    /// Sends a command to another Duke, if it is connected.
    pub(crate) fn ask_peer(&mut self, id: &str, purpose: Purpose, words: &[&str]) {
        if let Some(peer) = self.peers.get_mut(id) {
            let asked = (purpose, purpose.send_order());
            self.links
                .ask(&mut self.outbox, &mut peer.link, asked, words);
        }
    }

    /// Closes a link. It is reopened after the usual delay.
    pub(super) fn disconnect(&mut self, link: LinkId, why: LinkError) {
        self.overtake(Output::Disconnect { link });
        self.link_down(link, why);
    }

    pub(crate) fn link_down(&mut self, id: LinkId, error: LinkError) {
        let Some(owner) = self.links.ended(id) else {
            return;
        };
        tracing::debug!(?owner, ?error, "lost a link");
        let now = self.now;
        if error == LinkError::Untrusted {
            self.strangers.be_called();
        }
        let link = self.link(&owner);
        let stood = link.is_some_and(|link| link.down(&owner, now, error, RECONNECT));
        match owner {
            Owner::Node(address) => {
                if let Some(retry) = self.postponed_handshake(error).filter(|_| stood)
                    && let Some(link) = self.link(&owner)
                {
                    link.ended(retry);
                }
                let node = self.nodes.get_mut(&address);
                let hung_up = node.is_some_and(|node| node.link_lost(now, stood, error));
                if hung_up && self.durable.master == Some(address) {
                    self.suspect_death(address);
                }
                if !stood {
                    self.connection_failed(address, error);
                }
                self.decide(|master_change, now, group| {
                    master_change.link_lost(now, group, address, stood);
                });
            }
            Owner::Peer(id) => {
                if id == self.durable.leader && self.waits_for_another() {
                    // The leader may have failed in the middle of a switchover, so check the master's role.
                    self.refresh_master();
                }
            }
            Owner::Host(address) if error == LinkError::Refused => self.host_refused(address),
            Owner::Host(_) => {}
        }
    }

    /// Handles a reply. Returns `true` if it cannot affect any decision.
    pub(super) fn replied(&mut self, id: LinkId, request: RequestId, reply: &Frame) -> bool {
        let Some(owner) = self.links.owner(id) else {
            return true;
        };
        let patience = self.patience();
        let found = match owner {
            Owner::Node(at) => self.nodes.get_mut(at).map(|it| (&mut it.link, it.down)),
            Owner::Peer(id) => self.peers.get_mut(id).map(|it| (&mut it.link, it.down)),
            Owner::Host(_) => None,
        };
        let Some((link, down)) = found else {
            return true;
        };
        match link.take(request, Purpose::introduces) {
            None => true,
            Some(Purpose::Ping) => {
                let due = link.deadline();
                let next = match owner {
                    Owner::Node(at) => self.nodes.get_mut(at).and_then(|node| {
                        let is_master = self.durable.master == Some(*at);
                        node.ponged(self.now, reply, is_master.then_some(patience));
                        node.link.deadline()
                    }),
                    Owner::Host(_) | Owner::Peer(_) => {
                        link.ponged(self.now, reply);
                        link.deadline()
                    }
                };
                // The decisions must run if the peer was marked as down, or if the next `PING` is now due at another
                // time.
                is_pong(reply) && next == due && down.is_none()
            }
            Some(purpose) => {
                self.answered(id, &owner.clone(), purpose, reply);
                matches!(purpose, Purpose::ClusterView | Purpose::ReplicationUser)
            }
        }
    }

    fn answered(&mut self, id: LinkId, owner: &Owner, purpose: Purpose, reply: &Frame) {
        match (owner, purpose) {
            (_, Purpose::News | Purpose::Nothing | Purpose::Part | Purpose::Ping) => {
                if let Frame::Error(text) = reply {
                    let text = String::from_utf8_lossy(text);
                    tracing::warn!(?owner, %text, "a peer refused a command");
                }
            }
            (Owner::Node(address), Purpose::Info(asked)) => {
                self.info_answered(*address, asked, reply);
            }
            (Owner::Node(at), Purpose::ClusterView) => self.cluster_view_answered(*at, reply),
            (Owner::Node(at), Purpose::ReplicationUser) => {
                self.replication_user_answered(*at, reply);
            }
            (Owner::Node(_), Purpose::Login) => self.logged_in(owner, id, reply),
            (Owner::Node(_), Purpose::Hold(epoch)) => {
                self.decide(|master_change, now, group| {
                    master_change.hold_answered(now, group, epoch, reply);
                });
            }
            (Owner::Node(address), Purpose::Role(epoch)) => {
                let order = (*address, epoch);
                self.decide(|master_change, now, group| {
                    master_change.role_answered(now, group, order, reply);
                });
            }
            (Owner::Node(address), Purpose::Pointing) => self.pointed(*address, reply),
            (Owner::Node(address), Purpose::Snapshot) => self.snapshot_answered(*address, reply),
            (Owner::Peer(peer), Purpose::Opinion(epoch)) => self.opinion(peer, epoch, reply),
            (Owner::Peer(peer), Purpose::Challenge(nonce)) => {
                self.challenged(peer, id, nonce, reply);
            }
            (Owner::Peer(peer), Purpose::Proof(nonces)) => self.proved(peer, id, nonces, reply),
            (Owner::Peer(peer), Purpose::Recovery) => self.recollection(peer, reply),
            (Owner::Host(_), _)
            | (
                Owner::Node(_),
                Purpose::Challenge(_) | Purpose::Opinion(_) | Purpose::Proof(_) | Purpose::Recovery,
            )
            | (
                Owner::Peer(_),
                Purpose::Info(_)
                | Purpose::ClusterView
                | Purpose::ReplicationUser
                | Purpose::Login
                | Purpose::Hold(_)
                | Purpose::Role(_)
                | Purpose::Pointing
                | Purpose::Snapshot,
            ) => {
                unreachable!("nobody is asked what only the other kind can answer")
            }
        }
    }
}
