//! Connections to data nodes and other Dukes: who is connected to, how often they are pinged, and whom their answers
//! concern.

mod encryption;
mod login;

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use duke_proof::Nonce;
use duke_resp::Frame;

pub(crate) use self::encryption::Transport;
pub(super) use self::login::Passwords;
use crate::{
    closed::{Closed, member::Peer, node::Node},
    group::evidence::Contact,
    id::{LinkId, RequestId},
    input::LinkError,
    link::{Link, RECONNECT, Way, is_pong},
    output::Output,
};

/// The longest pause between two PINGs, and the shortest.
const PING_PERIOD_MAX: Duration = Duration::from_millis(250);
const PING_PERIOD_MIN: Duration = Duration::from_millis(10);

/// What a request was for.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Purpose {
    /// AUTH, the first thing said on a connection to a data node.
    Login,
    /// `DUKE CHALLENGE` with this nonce, the first thing said on a connection to another Duke.
    Challenge(Nonce),
    /// `DUKE PROVE`, in the exchange with these nonces, ours first.
    Proof([Nonce; 2]),
    /// Its answer tells nothing.
    #[default]
    Nothing,
    /// A hello that need not wait for the disk; its answer tells nothing.
    News,
    /// PING.
    Ping,
    /// INFO.
    Info,
    /// Part of an order that need not wait for the disk; its answer tells nothing.
    Part,
    /// That the master holds its clients' writes, for a switchover in this epoch.
    Hold(u64),
    /// The EXEC that gives a node another role, by whoever leads in this epoch.
    Role(u64),
    /// The EXEC that points a node at the master.
    Pointing,
    /// Whether the peer finds the master down, and its vote, asked for in this epoch or not at all.
    Opinion(Option<u64>),
    /// `DUKE RECOVER`.
    Recovery,
}

impl Purpose {
    /// How the question or order gets past the disk.
    pub(crate) fn way(self) -> Way {
        match self {
            Self::Nothing | Self::Pointing => Way::Hold,
            // What a node says of itself must be asked behind the orders that change it.
            // Whoever leads a succession goes by a vote that is durable, and there is no master meanwhile.
            Self::Info | Self::News | Self::Part | Self::Hold(_) | Self::Role(_) => Way::Behind,
            Self::Challenge(_)
            | Self::Login
            | Self::Opinion(_)
            | Self::Ping
            | Self::Proof(_)
            | Self::Recovery => Way::Ahead,
        }
    }

    /// Whether it is about who we are: the answer counts before we were let in.
    pub(crate) fn introduces(&self) -> bool {
        matches!(self, Self::Challenge(_) | Self::Login | Self::Proof(_))
    }
}

/// Whose connection it is.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Owner {
    Node(SocketAddr),
    Peer(String),
}

/// The connections to everybody.
pub(super) fn links<'a>(
    nodes: &'a mut BTreeMap<SocketAddr, Node>,
    peers: &'a mut BTreeMap<String, Peer>,
) -> impl Iterator<Item = &'a mut Link<Purpose>> {
    let nodes = nodes.values_mut().map(|node| &mut node.link);
    nodes.chain(peers.values_mut().map(|peer| &mut peer.link))
}

impl Closed {
    /// Brings the connections in line with who belongs to the group now.
    pub(crate) fn meet(&mut self) {
        let now = self.now;
        let mut gone = Vec::new();
        let roster = &self.durable.roster;
        let id = &self.durable.id;
        self.peers.retain(|name, peer| {
            let place = (name, &peer.address);
            let stays = roster.company().any(|member| member == place) && name != id;
            gone.extend(peer.link.id().filter(|_| !stays));
            stays
        });
        for (name, address) in roster.company().filter(|(name, _)| *name != id) {
            self.peers
                .entry(name.clone())
                .or_insert_with(|| Peer::new(now, name.clone(), *address));
        }
        let mut wanted = roster.nodes().clone();
        // The operator may not know yet that a node became master, or that its pod is gone.
        wanted.extend(self.durable.master);
        self.nodes.retain(|address, node| {
            let stays = wanted.contains(address);
            gone.extend(node.link.id().filter(|_| !stays));
            stays
        });
        for address in wanted {
            self.nodes
                .entry(address)
                .or_insert_with(|| Node::new(now, address));
        }
        for link in gone {
            self.links.close(&mut self.outbox, link);
        }
    }

    /// Gives up connections on which nothing is heard any more, makes those that are missing, and pings.
    pub(super) fn tend_links(&mut self) {
        let (now, down_after) = (self.now, self.master_settings().down_after);
        let stale: Vec<LinkId> = links(&mut self.nodes, &mut self.peers)
            .filter(|link| link.is_stale(now, down_after))
            .filter_map(|link| link.id())
            .collect();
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
        }
    }

    /// Sends a command to a node, if its connection stands.
    pub(crate) fn ask_node(&mut self, address: SocketAddr, purpose: Purpose, words: &[&str]) {
        let Some(node) = self.nodes.get_mut(&address) else {
            return;
        };
        // Whoever has yet to let us in is given no orders.
        if node.link.up().is_some() || matches!(purpose, Purpose::Info) {
            let asked = (purpose, purpose.way());
            self.links
                .ask(&mut self.outbox, &mut node.link, asked, words);
        }
    }

    /// Sends a command to another Duke, if its connection stands.
    pub(crate) fn ask_peer(&mut self, id: &str, purpose: Purpose, words: &[&str]) {
        if let Some(peer) = self.peers.get_mut(id) {
            let asked = (purpose, purpose.way());
            self.links
                .ask(&mut self.outbox, &mut peer.link, asked, words);
        }
    }

    /// Ends a connection; it is made anew when that is due.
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
                self.doubt(address);
                if let Some(node) = self.nodes.get_mut(&address) {
                    node.pointing = false;
                    node.contact = node.contact.after(stood, error);
                    if stood && node.contact == Contact::Ended {
                        self.call_witnesses(address);
                    }
                }
                self.decide(|succession, now, sight| {
                    succession.link_lost(now, sight, address, stood);
                });
            }
            Owner::Peer(id) => {
                if id == self.durable.leader
                    && self.waits_for_another()
                    && let Some(master) = self.durable.master.and_then(|at| self.nodes.get_mut(&at))
                {
                    // It may have left the master half way.
                    master.next_info = now;
                }
            }
        }
    }

    /// Takes an answer; true if nothing follows from it that would have to be decided anew.
    pub(super) fn replied(&mut self, id: LinkId, request: RequestId, reply: &Frame) -> bool {
        let Some(owner) = self.links.owner(id) else {
            return true;
        };
        let found = match owner {
            Owner::Node(at) => self.nodes.get_mut(at).map(|it| (&mut it.link, it.down)),
            Owner::Peer(id) => self.peers.get_mut(id).map(|it| (&mut it.link, it.down)),
        };
        let Some((link, down)) = found else {
            return true;
        };
        match link.take(request, Purpose::introduces) {
            None => true,
            Some(Purpose::Ping) => {
                let due = link.deadline();
                link.ponged(self.now, reply);
                // Silence that has an end is judged, and the next PING may be due earlier now.
                is_pong(reply) && link.deadline() == due && down.is_none()
            }
            Some(purpose) => {
                self.answered(id, &owner.clone(), purpose, reply);
                false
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
            (Owner::Node(address), Purpose::Info) => self.informed(*address, reply),
            (Owner::Node(_), Purpose::Login) => self.logged_in(owner, id, reply),
            (Owner::Node(_), Purpose::Hold(epoch)) => {
                self.decide(|succession, now, sight| {
                    succession.hold_answered(now, sight, epoch, reply);
                });
            }
            (Owner::Node(address), Purpose::Role(epoch)) => {
                let order = (*address, epoch);
                self.decide(|succession, now, sight| {
                    succession.role_answered(now, sight, order, reply);
                });
            }
            (Owner::Node(address), Purpose::Pointing) => self.pointed(*address, reply),
            (Owner::Peer(peer), Purpose::Opinion(epoch)) => self.opinion(peer, epoch, reply),
            (Owner::Peer(peer), Purpose::Challenge(nonce)) => {
                self.challenged(peer, id, nonce, reply);
            }
            (Owner::Peer(peer), Purpose::Proof(nonces)) => self.proved(peer, id, nonces, reply),
            (Owner::Peer(peer), Purpose::Recovery) => self.recollection(peer, reply),
            (
                Owner::Node(_),
                Purpose::Challenge(_) | Purpose::Opinion(_) | Purpose::Proof(_) | Purpose::Recovery,
            )
            | (
                Owner::Peer(_),
                Purpose::Info
                | Purpose::Login
                | Purpose::Hold(_)
                | Purpose::Role(_)
                | Purpose::Pointing,
            ) => {
                unreachable!("nobody is asked what only the other kind can answer")
            }
        }
    }
}
