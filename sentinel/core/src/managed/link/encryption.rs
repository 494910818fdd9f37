//! TLS in managed mode: which port of a data server to connect to, and which clients are served in plaintext. The
//! group's [`Encryption`] stage decides both.
//!
//! A server is always identified by its plaintext port, in lists, votes and requests, even if it no longer listens
//! there. Enabling TLS therefore does not change the membership. This module translates between that identity and the
//! TLS port.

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

/// How long a Duke waits before it reconnects to a server whose role change has closed all connections.
const HANDSHAKE_DELAY: Duration = Duration::from_millis(40);

impl Managed {
    /// The group's TLS stage. `None` if this Duke has no TLS configuration.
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

    /// The address at which this Duke and the replicas connect to a server.
    pub(crate) fn reach(&self, node: SocketAddr) -> SocketAddr {
        let transport = if self.encrypts_links() {
            Transport::Tls
        } else {
            Transport::Plain
        };
        self.at_port_for(transport, node)
    }

    /// When to reconnect to a server that has just closed the link. `None` for the usual schedule.
    ///
    /// A role change disconnects every client except the Duke that requested it. A server performs one TLS handshake at
    /// a time, so those of the other Dukes would delay the applications.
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

    /// Closes all links, so that they are reopened with or without TLS.
    pub(crate) fn reconnect_all(&mut self, encrypts: bool) {
        self.overtake(Output::Control(Control::Encrypt(encrypts)));
        let established = links(&mut self.nodes, &mut self.peers);
        let established: Vec<LinkId> = established.filter_map(|link| link.id()).collect();
        for link in established {
            self.disconnect(link, LinkError::Other);
        }
    }

    /// Rewrites the master's address in a replica's `INFO` from the TLS port to the plaintext port that identifies the
    /// master. Returns whether the replica uses the TLS port.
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

    /// The error for a plaintext client when TLS is required. Dukes and agents are not exempt, because a plaintext
    /// session can be hijacked after it has authenticated.
    pub(crate) fn refuse_plain(&self, client: ClientId, words: Words<'_>) -> Option<Frame> {
        let is_served = self.is_served(client) || words.is(0, "quit");
        (!is_served).then(|| {
            Frame::error(
                "NOPERM this Duke serves clients by TLS only: connect with TLS to the same port",
            )
        })
    }

    /// Whether the client's transport is allowed at the current TLS stage.
    fn is_served(&self, client: ClientId) -> bool {
        self.encryption() != Some(Encryption::Required) || self.transport(client) == Transport::Tls
    }

    /// Whether a client may be answered from the directory, which holds internal addresses with the plaintext port.
    pub(crate) fn may_use_directory(&self, client: ClientId) -> bool {
        let fits = self.settings.tls.is_none() || self.transport(client) == Transport::Plain;
        fits && !self.is_external(client) && self.is_served(client) && !self.must_log_in(client)
    }
}
