//! Where the master is, as clients are told all the time: handed to the shell, which then answers by
//! itself.
//!
//! Decides what stands in the directory and who is trusted to be answered from it. A master that is not
//! on disk yet does not stand there: who is told of it writes there.

use std::{net::SocketAddr, time::Duration};

use crate::{
    id::ClientId,
    managed::{Managed, address::Endpoint, command::address_reply, session::Transport},
    output::Output,
    time::Time,
};

/// How long a master that is agreed to be down is still named, while another one is chosen.
const MASTER_CHANGE_WAIT: Duration = Duration::from_secs(1);

/// What the driver was last told to answer by itself.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) enum Directory {
    /// Nothing: the engine answers.
    #[default]
    Empty,
    /// The master, or that there is none.
    Master(Option<SocketAddr>),
    /// A master that has a hostname.
    Named(Endpoint),
}

impl Directory {
    /// Takes a new entry; returns whether that is a change.
    fn update(&mut self, entry: Self) -> bool {
        std::mem::replace(self, entry) != *self
    }

    /// What the driver is told for one name of the master.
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
    /// The master that clients are told of; nobody once the group has been without one for longer than a failover
    /// takes.
    ///
    /// Until then they hear the old address, as from stock, and as they did while the master was not yet known to be
    /// down. Who hears of nobody asks again without pause, and there are libraries that end for good when the news of
    /// the new master arrives in the middle of that.
    pub(crate) fn usable_master(&self) -> Option<SocketAddr> {
        let is_vacant = self.vacant_from().is_some_and(|from| from <= self.now);
        self.durable.master.filter(|_| !is_vacant)
    }

    /// When clients hear of nobody, if nobody takes the master's place before.
    pub(crate) fn vacant_from(&self) -> Option<Time> {
        let agreed = self.agreement.since()?;
        Some(agreed.after(MASTER_CHANGE_WAIT))
    }

    /// Brings the one entry up to date.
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

    /// Has the shell answer a client's questions, if it is owed nothing and may not only listen.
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
