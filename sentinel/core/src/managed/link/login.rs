//! Authenticates outgoing connections. Until the login has succeeded, replies on a link are ignored and no command that
//! changes a server is sent. Queries may be pipelined behind the login.
//!
//! An IP address does not identify a member, because Kubernetes reuses the addresses of deleted pods. An unrelated
//! server without a password would answer `PING`, and another group's Duke would answer questions about the master. A
//! data server therefore counts as a member only if it accepts the group's password, and a Duke only if it
//! [proves](proof) that it knows the Dukes' password.
//!
//! A peer that rejects the login is treated as unreachable, although a master's `maxclients` error can count as a
//! [sign of life](crate::managed::node::saturation). The peer's error is kept for the log and `DUKE STATUS`.

mod password;
mod proof;

use std::net::SocketAddr;

pub(in crate::managed) use self::password::Passwords;

use duke_resp::Frame;

use crate::{
    id::LinkId,
    input::LinkError,
    link::{SendOrder, client_name, refusal},
    managed::{
        Managed,
        link::{Owner, purpose::Purpose},
        node::saturation::is_client_limit,
    },
    mutation::Mutant,
};

impl Managed {
    /// Handles a newly established connection: starts to authenticate, or completes a host probe.
    pub(in crate::managed) fn link_up(&mut self, id: LinkId) {
        match self.links.owner(id).cloned() {
            Some(Owner::Node(address)) => self.log_in(address, id),
            Some(Owner::Peer(peer)) => self.challenge(&peer, id),
            Some(Owner::Host(address)) => self.host_answered(address, id),
            None => {}
        }
    }

    /// Sends `AUTH` to a data server, and schedules a request for its `INFO`.
    fn log_in(&mut self, address: SocketAddr, id: LinkId) {
        let now = self.now;
        let Some(node) = self.nodes.get_mut(&address) else {
            return;
        };
        node.link.begin_login(now, id);
        let (links, outbox) = (&mut self.links, &mut self.outbox);
        // Try every password, so that a server that has not loaded a changed one stays reachable.
        for password in self.passwords.data.all() {
            let words = ["AUTH", "duke", password];
            links.introduce(outbox, &mut node.link, Purpose::Login, &words);
        }
        if node.link.pending().next().is_none() {
            // Without a password, as in some tests, there is no login to wait for.
            node.link.admitted();
        }
        let name = client_name(&self.durable.id, "cmd");
        links.say(outbox, id, SendOrder::Behind, &["CLIENT", "SETNAME", &name]);
        // Exempts the connection from `maxmemory-clients`. A server that rejects this is still monitored.
        links.say(outbox, id, SendOrder::Behind, &["CLIENT", "NO-EVICT", "ON"]);
        // The server may have restarted since the last connection.
        self.invalidate_info(address);
    }

    /// Handles a data server's reply to `AUTH`.
    pub(super) fn logged_in(&mut self, owner: &Owner, id: LinkId, reply: &Frame) {
        if *reply == Frame::ok() || self.broken.is(Mutant::IgnoreRefusals) {
            return self.let_in(owner);
        }
        if let Owner::Node(address) = owner
            && is_client_limit(reply)
        {
            if let Some(link) = self.link(owner) {
                link.refused(owner, refusal(reply, &[]));
            }
            self.disconnect(id, LinkError::Other);
            return self.client_limit_reported(*address);
        }
        // Another password was accepted, or its reply is still outstanding.
        let is_let_in = self.link(owner).is_none_or(|link| {
            let mut asked = link.pending();
            link.up().is_some() || asked.any(|(_, purpose)| *purpose == Purpose::Login)
        });
        if !is_let_in {
            let said: Vec<&str> = self.passwords.data.all().collect();
            let refusal = refusal(reply, &said);
            self.turned_away(owner, id, refusal);
        }
    }

    /// Marks a link as authenticated, so that its replies count.
    fn let_in(&mut self, owner: &Owner) {
        if let Some(link) = self.link(owner) {
            link.admitted();
            link.clear_refusal(owner);
        }
    }

    /// Records why authentication failed, and closes the link. It is retried later.
    fn turned_away(&mut self, owner: &Owner, id: LinkId, refusal: String) {
        if let Some(link) = self.link(owner) {
            link.refused(owner, refusal);
        }
        self.strangers.be_called();
        self.disconnect(id, LinkError::Other);
    }
}
