//! One client's connection: who it is, what it may do, what it subscribed to.
//!
//! Four kinds of clients: anybody may discover the master, or whoever knows a client's password; a data node's agent may
//! ask that the master be moved away from its node; another Duke may vote and say hello, too; the operator may do
//! everything.

pub(crate) mod stranger;

use std::net::SocketAddr;

use duke_proof::Exchange;
use duke_resp::{Bytes, Frame};

use crate::{
    closed::{Closed, link::Transport},
    id::ClientId,
    output::Output,
    session::{Caller, WRONG_PASSWORD},
    words::Words,
};

/// What a client has proved to be.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Right {
    /// Anybody.
    Discover,
    /// The agent beside a data node.
    Agent,
    /// Another Duke.
    Peer,
    /// The operator.
    Admin,
}

/// One client.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) id: ClientId,
    pub(crate) caller: Caller,
    pub(crate) transport: Transport,
    pub(crate) right: Right,
    pub(crate) user: &'static str,
    /// It knew a client's password.
    pub(crate) is_admitted: bool,
    /// Which other Duke it has proved to be.
    pub(crate) peer: Option<String>,
    /// In which it has yet to prove who it is.
    pub(crate) exchange: Option<Exchange>,
}

impl Session {
    pub(crate) fn new(id: ClientId, address: SocketAddr, transport: Transport) -> Self {
        Self {
            id,
            caller: Caller::new(address),
            transport,
            right: Right::Discover,
            user: "default",
            is_admitted: false,
            peer: None,
            exchange: None,
        }
    }
}

impl Closed {
    /// A client connected.
    pub(super) fn join(&mut self, client: ClientId, address: SocketAddr, transport: Transport) {
        let mut session = Session::new(client, address, transport);
        // Whoever came before a password was asked for stays, as with servers.
        session.is_admitted = !self.passwords.are_asked_of_clients();
        self.sessions.insert(client, session);
        self.trust(client);
    }

    /// A client sent a command; says whether everything is as it was before.
    pub(crate) fn asked(&mut self, client: ClientId, words: &[Bytes]) -> bool {
        if !self.sessions.contains_key(&client) || words.is_empty() {
            return true;
        }
        let words = Words(words);
        // Whose disk fails is asked what is the matter, and names no master meanwhile.
        let reports = self.outbox.is_failing() && super::command::is_report(words);
        let looks = super::command::only_looks(words) && (reports || !self.tells_too_early(words));
        let promises = !looks && self.promises(words);
        for reply in self.answers(client, words) {
            // A refusal promises nothing either.
            let free = !promises || matches!(reply, Frame::Error(_));
            let answer = Output::Answer { client, reply };
            if free {
                self.tell(answer);
            } else {
                self.emit(answer);
            }
        }
        self.trust(client);
        looks && !super::command::tells_opinion(words)
    }

    /// Whether the answer to a command that changes something may promise what must not be forgotten. That to a
    /// hello does not, nor that to whoever asks for a vote which is refused because the disk fails: what waits for
    /// the disk keeps back all that is said on the same connection, and others would take that for silence.
    fn promises(&self, words: Words<'_>) -> bool {
        let votes = super::command::tells_opinion(words) && self.is_writing();
        let is_hello = words.is(0, "publish");
        votes || !(super::command::tells_opinion(words) || is_hello)
    }

    /// Whether a command asks for a master that is not on disk yet. Who is told of it writes there: if
    /// this Duke forgot it in a crash, nobody would know that it was master.
    fn tells_too_early(&self, words: Words<'_>) -> bool {
        super::command::names_master(words) && !self.is_durable(self.switch_saved)
    }

    pub(crate) fn session(&mut self, client: ClientId) -> &mut Session {
        let address = SocketAddr::from(([0, 0, 0, 0], 0));
        self.sessions
            .entry(client)
            .or_insert_with(|| Session::new(client, address, Transport::Plain))
    }

    pub(crate) fn right(&self, client: ClientId) -> Right {
        self.sessions
            .get(&client)
            .map_or(Right::Discover, |session| session.right)
    }

    /// Whether a client proved that it is one of the group.
    pub(crate) fn is_privileged(&self, client: ClientId) -> bool {
        self.right(client) > Right::Discover
    }

    /// Whether a client has yet to log in before it is told anything.
    pub(crate) fn must_log_in(&self, client: ClientId) -> bool {
        let session = self.sessions.get(&client);
        let is_known = session.is_some_and(|it| it.is_admitted || it.right > Right::Discover);
        self.passwords.are_asked_of_clients() && !is_known
    }

    /// `AUTH [user] password`: the operator, or a client. Dukes and agents prove that they know theirs instead.
    pub(crate) fn authenticate(&mut self, client: ClientId, user: &str, password: &[u8]) -> Frame {
        let accepted = self.passwords.admin.accepted(self.now);
        let knows = accepted
            .iter()
            .any(|known| same(password, known.as_bytes()));
        let (right, user) = match user {
            "operator" if knows => (Right::Admin, "operator"),
            "default" if self.passwords.admit(password) => (Right::Discover, "default"),
            _ => return self.refuse_login(client, WRONG_PASSWORD),
        };
        let session = self.session(client);
        (session.right, session.user, session.peer) = (right, user, None);
        session.is_admitted = true;
        Frame::ok()
    }

    /// The answer to a login that failed.
    pub(crate) fn refuse_login(&mut self, client: ClientId, why: &'static str) -> Frame {
        let from = self.session(client).caller.address;
        self.strangers.fail_to_log_in(self.now, from, why);
        Frame::error(why)
    }
}

/// Compares in a time that does not depend on where they differ.
fn same(left: &[u8], right: &[u8]) -> bool {
    let difference = left
        .iter()
        .zip(right)
        .fold(0, |difference, (one, other)| difference | (one ^ other));
    left.len() == right.len() && difference == 0
}
