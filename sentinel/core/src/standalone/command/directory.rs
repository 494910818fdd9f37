//! Maintains the cached replies to `SENTINEL GET-MASTER-ADDR-BY-NAME`, which the [driver](crate::driver) sends without
//! calling the engine.
//!
//! A master is listed only once its address is on disk, because clients will write to it. A client is *trusted* to be
//! answered from the cache only if it has the ACL permission, has no outstanding request, and expects ordinary replies.
//! No client is trusted if any of this Duke's commands is renamed.

use duke_resp::{Bytes, Frame};

use crate::{
    id::ClientId,
    output::Output,
    question::{self, asked_master},
    standalone::{
        Standalone,
        address::Address,
        master::{Listing, Master},
    },
};

impl Standalone {
    /// The reply to a master lookup.
    pub(crate) fn address_reply(&self, address: &Address) -> Frame {
        Frame::Array(vec![
            Frame::bulk(self.host(address)),
            Frame::bulk(address.port.to_string()),
        ])
    }

    /// Updates a master's cache entry.
    pub(crate) fn publish_directory(&mut self, master: &mut Master) {
        let address = &master.server.address;
        let by_name = self.settings.sentinel.announce_hostnames;
        let durable = self.outbox.is_durable(master.last_promotion.saved());
        let is_right = match &master.listed {
            None => !durable,
            Some(it) => durable && it.by_name == by_name && it.address == *address,
        };
        if is_right {
            return;
        }
        let listing = durable.then(|| Listing {
            address: address.clone(),
            by_name,
            reply: self.address_reply(address),
        });
        let reply = listing.as_ref().map(|listing| listing.reply.clone());
        master.relist(listing);
        let name = master.name.clone();
        self.tell(Output::Directory { name, reply });
    }

    /// The fast path for a master lookup. Returns false if the request needs the normal command handling.
    pub(crate) fn answer_quickly(&mut self, client: ClientId, words: &[Bytes]) -> bool {
        let [command, sub, name] = words else {
            return false;
        };
        let name = asked_master([command, sub, name]);
        let name = name.and_then(|name| std::str::from_utf8(name).ok());
        let master = name.and_then(|name| self.masters.get(name));
        let Some(entry) = master.and_then(|master| master.listed.as_ref()) else {
            return false;
        };
        if !self.is_trusted(client) {
            return false;
        }
        let reply = entry.reply.clone();
        self.sessions
            .count_commands(client, 1, "sentinel", self.now);
        self.tell(Output::Answer { client, reply });
        self.tell(Output::Trust { client });
        true
    }

    /// Lets the driver answer this client from the cache, if it qualifies.
    pub(crate) fn trust(&mut self, client: ClientId) {
        if self.is_trusted(client) {
            self.tell(Output::Trust { client });
        }
    }

    /// Whether the client may be answered from the cache.
    fn is_trusted(&self, client: ClientId) -> bool {
        let Some(session) = self.sessions.get(&client) else {
            return false;
        };
        let renamed = !self.settings.server.renames.is_empty();
        if renamed || !session.takes_answers() || self.outbox.is_owed(client) {
            return false;
        }
        let user = session.user.as_ref();
        let user = user.and_then(|user| self.users.get(user));
        let may = |sub: &&str| user.is_some_and(|user| user.may("sentinel", sub));
        question::SUBCOMMANDS.iter().all(may)
    }
}
