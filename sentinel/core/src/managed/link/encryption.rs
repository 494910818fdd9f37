//! What TLS changes for a closed group: at which of its ports a data server is reached, and who is served without it.
//!
//! A data server is known by its plain port, in all lists, votes and orders, whether or not it still listens there. So
//! nobody joins or leaves when a group begins to encrypt. Only here that name is turned into the port that fits.

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

use super::links;
use crate::{
    id::{ClientId, LinkId},
    info::{Info, Role},
    input::LinkError,
    managed::{Managed, session::Transport, settings::Encryption},
    output::{Control, Output},
    time::Time,
    words::Words,
};

/// How long a Duke leaves a data server to its clients and replicas after a change of role has cut all of them off.
const HANDSHAKE_DELAY: Duration = Duration::from_millis(40);

impl Managed {
    /// How far the group relies on TLS; nothing if this Duke speaks none.
    fn encryption(&self) -> Option<Encryption> {
        let tls = self.settings.tls.as_ref();
        tls.map(|_| self.master_settings().encryption)
    }

    /// Whether Dukes and data servers use TLS among themselves.
    pub(crate) fn encrypts_links(&self) -> bool {
        self.encryption() >= Some(Encryption::Links)
    }

    /// A data server's internal address for this transport.
    pub(crate) fn at_port_for(&self, transport: Transport, node: SocketAddr) -> SocketAddr {
        match (&self.settings.tls, transport) {
            (Some(tls), Transport::Tls) => SocketAddr::new(node.ip(), tls.node_port),
            (None, _) | (_, Transport::Plain) => node,
        }
    }

    /// Where this Duke, and every replica, reaches a data server.
    pub(crate) fn reach(&self, node: SocketAddr) -> SocketAddr {
        let transport = if self.encrypts_links() {
            Transport::Tls
        } else {
            Transport::Plain
        };
        self.at_port_for(transport, node)
    }

    /// When to call a data server again that has just ended this Duke's connection, if not at once.
    ///
    /// A change of role cuts everybody off but the Duke that ordered it. A server does one handshake at a time, so those of
    /// the other Dukes would keep clients waiting.
    pub(super) fn postponed_handshake(&self, error: LinkError) -> Option<Time> {
        let was_cut = matches!(error, LinkError::Closed | LinkError::Reset);
        let has_switched = self.now.since(self.last_promotion.since()) < HANDSHAKE_DELAY;
        let roles_change = self.waits_for_another() || has_switched;
        (self.encrypts_links() && was_cut && roles_change).then(|| self.now.after(HANDSHAKE_DELAY))
    }

    /// The transport of a client's connection.
    fn transport(&self, client: ClientId) -> Transport {
        self.audience(client).transport
    }

    /// Makes all connections anew, with TLS or without it.
    pub(crate) fn reconnect_all(&mut self, encrypts: bool) {
        self.overtake(Output::Control(Control::Encrypt(encrypts)));
        let established = links(&mut self.nodes, &mut self.peers);
        let established: Vec<LinkId> = established.filter_map(|link| link.id()).collect();
        for link in established {
            self.disconnect(link, LinkError::Other);
        }
    }

    /// Replaces the port at which a replica follows its master by the one that the master is known by; says whether it
    /// was the one for TLS.
    pub(crate) fn name_master(&self, info: &mut Info) -> bool {
        let Role::Replica { address, .. } = info.role else {
            return false;
        };
        let secured = self.settings.tls.as_ref().map(|tls| tls.node_port);
        let Some(reached) = address.filter(|at| Some(at.port()) == secured) else {
            return false;
        };
        let mut known = self.nodes.keys();
        if let Some(master) = known.find(|node| node.ip() == reached.ip()) {
            info.role.readdress(*master);
        }
        true
    }

    /// What somebody is answered who must speak TLS and does not. Members are no exception: a plaintext session can be taken
    /// over after its proof.
    pub(crate) fn refuse_plain(&self, client: ClientId, words: Words<'_>) -> Option<Frame> {
        let is_served = self.is_served(client) || words.is(0, "quit");
        (!is_served).then(|| {
            Frame::error(
                "NOPERM this Duke serves clients by TLS only: connect with TLS to the same port",
            )
        })
    }

    /// Whether a client may ask anything at all.
    fn is_served(&self, client: ClientId) -> bool {
        self.encryption() != Some(Encryption::Required) || self.transport(client) == Transport::Tls
    }

    /// Whether a client may be answered from the directory, which holds internal addresses with the plaintext port.
    pub(crate) fn may_use_directory(&self, client: ClientId) -> bool {
        let fits = self.settings.tls.is_none() || self.transport(client) == Transport::Plain;
        fits && !self.is_external(client) && self.is_served(client) && !self.must_log_in(client)
    }
}
