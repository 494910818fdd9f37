//! Prevents a failover of a master that has only reached `maxclients`.
//!
//! Such a master rejects a Duke's connection but still serves its existing clients. Replacing it would lose their
//! writes, because no Duke could connect to demote it. The rejection therefore counts as a sign of life.
//!
//! Without TLS, the server sends an error before it closes the connection. With TLS it only closes it, just as a proxy
//! in front of a dead server would, so a replica must confirm that the master is running. The same applies to a master
//! that is already marked as down, which may have restarted.

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

use super::Node;
use crate::{input::LinkError, managed::Managed, time::Time};

/// The maximum age of a replica's last contact with the master, and of the `INFO` that reports it. Both happen once a
/// second.
const RECENT: Duration = Duration::from_secs(2);

/// Whether this is the reply of a server at `maxclients`.
pub(in crate::managed) fn is_client_limit(reply: &Frame) -> bool {
    let error = reply.as_error();
    error.is_some_and(|text| text.starts_with(b"ERR max number of clients"))
}

impl Node {
    fn has_just_heard(&self, now: Time, master: SocketAddr) -> bool {
        self.replicates(master)
            && self.informed.is_some_and(|at| now.since(at) <= RECENT)
            && self.unheard_seconds() <= RECENT.as_secs()
    }
}

impl Managed {
    /// Handles a connection to a server that failed before the login was accepted.
    pub(in crate::managed) fn connection_failed(&mut self, address: SocketAddr, error: LinkError) {
        let is_rejected = matches!(error, LinkError::Closed | LinkError::Reset);
        if is_rejected && self.is_heard_by_replica(address) {
            self.keep_saturated_master(address);
        }
    }

    /// Handles a server's `maxclients` error.
    pub(in crate::managed) fn client_limit_reported(&mut self, address: SocketAddr) {
        // A master that is already down may have restarted. Only a replica can show that it has not.
        if self.master_down().is_none() || self.is_heard_by_replica(address) {
            self.keep_saturated_master(address);
        }
    }

    fn is_heard_by_replica(&self, master: SocketAddr) -> bool {
        let mut nodes = self.nodes.values();
        nodes.any(|node| node.has_just_heard(self.now, master))
    }

    fn keep_saturated_master(&mut self, address: SocketAddr) {
        let is_master = self.durable.master == Some(address);
        if let Some(node) = self.nodes.get_mut(&address)
            && is_master
            && !node.contact.is_gone()
        {
            node.mark_saturated();
        }
    }
}
