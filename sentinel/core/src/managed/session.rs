//! The state of each client connection: its identity, permissions and subscriptions.
//!
//! There are four [levels of access](Right), and each includes the ones before it:
//!
//! - Any client can discover the master. It needs a password only if client passwords are configured.
//! - A server's agent can read the state of the group, report on its server, and request a switchover. Agents share one
//!   password, so Duke does not check which server an agent belongs to.
//! - Another Duke can request votes, send hellos and recover its election state.
//! - The operator can run every command.
//!
//! Clients and the operator authenticate with `AUTH`, and Dukes and agents by challenge and response. The external port
//! grants only discovery.

pub(crate) mod stranger;

use std::net::SocketAddr;

use duke_proof::{Exchange, User};
use duke_resp::Frame;

use crate::{
    id::ClientId,
    managed::Managed,
    session::{ClientInfo, WRONG_PASSWORD},
};

/// A client's level of access.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Right {
    /// Any client.
    Discover,
    /// A data server's agent.
    Agent,
    /// Another Duke.
    Peer,
    /// The operator.
    Admin,
}

/// The transport of a client's connection.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Transport {
    /// Unencrypted TCP.
    Plain,
    /// TLS.
    Tls,
}

/// Clients that receive the same addresses of data nodes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Audience {
    pub(crate) transport: Transport,
    /// Whether they connected to the external port.
    pub(crate) is_external: bool,
}

impl Audience {
    pub(crate) const PLAIN: Self = Self::internal(Transport::Plain);
    pub(crate) const TLS: Self = Self::internal(Transport::Tls);
    pub(crate) const INTERNAL: [Self; 2] = [Self::PLAIN, Self::TLS];
    pub(crate) const EXTERNAL: [Self; 2] = [Self::external(false), Self::external(true)];

    const fn internal(transport: Transport) -> Self {
        Self {
            transport,
            is_external: false,
        }
    }

    pub(crate) const fn external(secured: bool) -> Self {
        let transport = if secured {
            Transport::Tls
        } else {
            Transport::Plain
        };
        Self {
            transport,
            is_external: true,
        }
    }
}

/// One client connection.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) id: ClientId,
    pub(crate) info: ClientInfo,
    pub(crate) audience: Audience,
    right: Right,
    pub(crate) user: &'static str,
    /// Whether it sent a valid password, or connected before one was required.
    is_admitted: bool,
    /// The ID of the Duke as which it has authenticated.
    pub(crate) peer: Option<String>,
    /// The challenge that it has not answered yet.
    exchange: Option<Exchange>,
}

impl Session {
    pub(crate) fn new(
        id: ClientId,
        address: SocketAddr,
        audience: Audience,
        is_admitted: bool,
    ) -> Self {
        Self {
            id,
            info: ClientInfo::new(address),
            audience,
            right: Right::Discover,
            user: "default",
            is_admitted,
            peer: None,
            exchange: None,
        }
    }

    /// Stores a new challenge, which replaces any earlier one.
    pub(crate) fn challenge(&mut self, exchange: Exchange) {
        self.exchange = Some(exchange);
    }

    /// Removes and returns the pending challenge, so that each allows only one attempt.
    pub(crate) fn take_challenge(&mut self) -> Option<Exchange> {
        self.exchange.take()
    }

    /// Grants the access that a successful proof establishes.
    pub(crate) fn accept_proof(&mut self, exchange: Exchange) {
        self.user = exchange.user.name();
        (self.right, self.peer) = match exchange.user {
            User::Agent => (Right::Agent, None),
            User::Duke => (Right::Peer, Some(exchange.initiator.name)),
        };
    }
}

impl Managed {
    pub(crate) fn audience(&self, client: ClientId) -> Audience {
        let session = self.sessions.get(&client);
        session.map_or(Audience::PLAIN, |session| session.audience)
    }

    pub(crate) fn right(&self, client: ClientId) -> Right {
        self.sessions
            .get(&client)
            .map_or(Right::Discover, |session| session.right)
    }

    /// Whether a client has authenticated as an agent, a Duke or the operator.
    pub(crate) fn is_privileged(&self, client: ClientId) -> bool {
        self.right(client) > Right::Discover
    }

    /// Whether a client must authenticate before it can run other commands.
    pub(crate) fn must_log_in(&self, client: ClientId) -> bool {
        let session = self.sessions.get(&client);
        let is_known = session.is_some_and(|it| it.is_admitted || it.right > Right::Discover);
        self.passwords.are_asked_of_clients() && !is_known
    }

    /// `AUTH [user] password`, for the operator and for clients. Dukes and agents use `DUKE PROVE` instead.
    pub(crate) fn authenticate(&mut self, client: ClientId, user: &str, password: &[u8]) -> Frame {
        let accepted = self.passwords.admin.accepted(self.now);
        let knows = accepted
            .iter()
            .any(|known| same(password, known.as_bytes()));
        let (right, user) = match user {
            "operator" if knows && !self.is_external(client) => (Right::Admin, "operator"),
            _ if self.passwords.admit(user, password) => (Right::Discover, "default"),
            _ => return self.refuse_login(client, WRONG_PASSWORD),
        };
        let session = self.session(client);
        (session.right, session.user, session.peer) = (right, user, None);
        session.is_admitted = true;
        Frame::ok()
    }

    /// Counts a failed login, and returns its error reply.
    pub(crate) fn refuse_login(&mut self, client: ClientId, why: &'static str) -> Frame {
        let from = self.session(client).info.address;
        self.strangers.fail_to_log_in(self.now, from, why);
        Frame::error(why)
    }
}

/// Compares two passwords in a time that does not depend on where they differ.
fn same(left: &[u8], right: &[u8]) -> bool {
    let difference = left
        .iter()
        .zip(right)
        .fold(0, |difference, (one, other)| difference | (one ^ other));
    left.len() == right.len() && difference == 0
}
