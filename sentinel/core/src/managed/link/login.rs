//! Being let in: until our login was accepted on a connection, nothing that comes over it counts, and no
//! orders are given there. Questions may follow the login at once: if it is refused, nobody hears the answers.
//!
//! An address is no proof. A pod that is gone leaves its own to whoever comes next: a server without
//! a password answers PING to everybody, another group's Duke has opinions, too. What proves that a data node
//! belongs to this group is that it accepts the group's password; another Duke has to prove that it knows theirs
//! ([`proof`]). Whoever refuses is silent, as if nobody were there, and its own words for it are kept for people.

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
    /// A connection stands: the first thing said on it is who we are.
    pub(in crate::managed) fn link_up(&mut self, id: LinkId) {
        match self.links.owner(id).cloned() {
            Some(Owner::Node(address)) => self.log_in(address, id),
            Some(Owner::Peer(peer)) => self.challenge(&peer, id),
            Some(Owner::Host(address)) => self.host_answered(address, id),
            None => {}
        }
    }

    /// Says the password to a data node, and asks what there is to ask.
    fn log_in(&mut self, address: SocketAddr, id: LinkId) {
        let now = self.now;
        let Some(node) = self.nodes.get_mut(&address) else {
            return;
        };
        node.link.begin_login(now, id);
        let (links, outbox) = (&mut self.links, &mut self.outbox);
        // Whichever of them the server takes: one that does not know a changed password is not lost for that.
        for password in self.passwords.data.all() {
            let words = ["AUTH", "duke", password];
            links.introduce(outbox, &mut node.link, Purpose::Login, &words);
        }
        if node.link.pending().next().is_none() {
            // A group without passwords, as some tests have, lets everybody in.
            node.link.admitted();
        }
        let name = client_name(&self.durable.id, "cmd");
        links.say(outbox, id, SendOrder::Behind, &["CLIENT", "SETNAME", &name]);
        // Exempts the connection from `maxmemory-clients`. A server that refuses this is watched all the same.
        links.say(outbox, id, SendOrder::Behind, &["CLIENT", "NO-EVICT", "ON"]);
        // It may be another process than the one that answered before.
        self.invalidate_info(address);
    }

    /// A data node answered our login.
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
        // Another password was taken, or may yet be.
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

    /// Whoever is there belongs to the group: from now on what it says counts.
    fn let_in(&mut self, owner: &Owner) {
        if let Some(link) = self.link(owner) {
            link.admitted();
            link.clear_refusal(owner);
        }
    }

    /// Whoever is there does not belong to the group, or does not know that we do: it is asked again later.
    fn turned_away(&mut self, owner: &Owner, id: LinkId, refusal: String) {
        if let Some(link) = self.link(owner) {
            link.refused(owner, refusal);
        }
        self.strangers.be_called();
        self.disconnect(id, LinkError::Other);
    }
}
