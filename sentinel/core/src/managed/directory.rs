//! A cached reply to `SENTINEL get-master-addr-by-name`, which lets the driver answer the most frequent request without
//! calling the engine.
//!
//! This module keeps that cache, the directory, up to date, and decides which clients may be answered from it. The
//! directory is empty while a new master is not yet on disk, so that the engine can hold the reply. Clients would
//! otherwise write to that master, and a crash could erase the record of it.

use std::{net::SocketAddr, time::Duration};

use crate::{
    id::ClientId,
    managed::{Managed, address::Endpoint, command::address_reply, session::Transport},
    output::Output,
    time::Time,
};

/// How long clients still receive the master's address after the Dukes have agreed that it is down.
const MASTER_CHANGE_WAIT: Duration = Duration::from_secs(1);

/// The directory entry that the driver received last.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) enum Directory {
    /// No entry: the engine answers each request.
    #[default]
    Empty,
    /// The master's address, or a null reply.
    Master(Option<SocketAddr>),
    /// A master that has a hostname.
    Named(Endpoint),
}

impl Directory {
    /// Replaces the entry, and returns whether it changed.
    fn update(&mut self, entry: Self) -> bool {
        std::mem::replace(self, entry) != *self
    }

    /// The output that passes this entry to the driver, for one name of the master.
    fn listing(&self, name: &str) -> Output {
        Output::Directory {
            name: name.to_owned(),
            reply: match self {
                Self::Empty => None,
                Self::Master(master) => Some(address_reply(*master)),
                Self::Named(master) => Some(address_reply(Some(master.clone()))),
            },
        }
    }
}

impl Managed {
    /// The master to announce to clients. `None` once it has been down for longer than a failover normally takes.
    ///
    /// Until then clients receive the old address, as they would from Redis Sentinel. Clients that get a null reply
    /// retry in a tight loop, and some libraries fail permanently if `+switch-master` arrives during that loop.
    pub(crate) fn usable_master(&self) -> Option<SocketAddr> {
        let is_vacant = self.vacant_from().is_some_and(|from| from <= self.now);
        self.durable.master.filter(|_| !is_vacant)
    }

    /// When clients start to receive a null reply, unless the master is replaced or returns first.
    pub(crate) fn vacant_from(&self) -> Option<Time> {
        let agreed = self.agreement.since()?;
        Some(agreed.after(MASTER_CHANGE_WAIT))
    }

    /// Sends the entry to the driver if it has changed.
    pub(crate) fn publish_directory(&mut self) {
        let entry = if self.is_durable(self.last_promotion.saved()) {
            let master = self.usable_master();
            let name = master.and_then(|it| self.durable.roster.hostnames().of_node(it));
            match master.map(|it| self.client_address(Transport::Plain, it)) {
                Some(address) if name.is_some() => Directory::Named(Endpoint::named(name, address)),
                address => Directory::Master(address),
            }
        } else {
            Directory::Empty
        };
        if self.directory.update(entry) {
            for name in self.settings.names() {
                self.outbox.free(self.directory.listing(name));
            }
        }
    }

    /// Lets the driver answer a client from the directory, unless the client is in subscriber mode, may not use the
    /// directory, or has a reply waiting for the disk.
    pub(crate) fn trust(&mut self, client: ClientId) {
        let Some(session) = self.sessions.get(&client) else {
            return;
        };
        let may_ask = !session.info.only_listens() && self.may_use_directory(client);
        if may_ask && !self.outbox.is_owed(client) {
            self.tell(Output::Trust { client });
        }
    }
}
