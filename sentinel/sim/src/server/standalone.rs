//! What servers of an open group do besides: they keep whom they follow in a file, and carry what sentinels
//! publish.
//!
//! Pure as the rest of the server.

use std::net::SocketAddr;

use duke_resp::{Bytes, Frame};

use super::{Backlog, Consequence, Effect, Link, Persistence, Role, Server, UNKNOWN};
use crate::{history::History, network::ConnectionId, options::Group, queue::Micros};

/// What is different in an open group.
#[derive(Debug, Default)]
pub(crate) struct Standalone {
    /// What kind of group the server belongs to.
    pub(crate) group: Group,
    /// Whom it follows by its file; nobody if it is a master.
    written: Option<SocketAddr>,
    /// Who listens to its channel.
    pub(crate) subscribers: Vec<ConnectionId>,
}

impl Standalone {
    pub(super) fn forget(&mut self, connection: ConnectionId) {
        self.subscribers.retain(|id| *id != connection);
    }
}

impl Server {
    /// Belongs to an open group from now on, whose first master is at `master`.
    pub(crate) fn standalone(&mut self, master: SocketAddr) {
        self.standalone.group = Group::Standalone;
        self.standalone.written = (self.address != master).then_some(master);
        self.is_placeless = self.standalone.written.is_some();
        self.role = match self.standalone.written {
            None => Role::Master,
            Some(master) => Role::Replica {
                master,
                link: Link::Down,
            },
        };
    }

    /// The role its file gives it when it starts. A master that knows the name of its history goes on in
    /// a branch of its own; its replicas would have to ask for what it lost.
    pub(super) fn take_written_role(&mut self, kept: Persistence, history: &mut History) {
        self.standalone.subscribers.clear();
        if let Some(master) = self.standalone.written {
            self.role = Role::Replica {
                master,
                link: Link::Down,
            };
            return;
        }
        (self.role, self.is_placeless) = (Role::Master, false);
        if kept == Persistence::Snapshot && self.is_stored_by_name {
            self.backlog = Backlog::From(self.place.offset);
            self.before = Some(self.place);
            self.place.branch = history.branch(Some(self.place), self.place.offset);
        }
    }

    /// Takes a command that only Dukes of open groups send, or send otherwise.
    pub(super) fn take_standalone(
        &mut self,
        now: Micros,
        from: ConnectionId,
        words: &[Bytes],
        history: &mut History,
    ) -> Effect {
        let word = |index: usize| words.get(index).map_or(&b""[..], |word| word);
        match (word(0), word(1)) {
            (b"SLAVEOF", _) => self.replicate(now, words, history),
            (b"CONFIG", b"REWRITE") => {
                self.standalone.written = match self.role {
                    Role::Master => None,
                    Role::Replica { master, .. } => Some(master),
                };
                Effect::plain(Frame::ok())
            }
            (b"PUBLISH", _) => {
                let count = self.standalone.subscribers.len();
                Effect {
                    consequence: words.get(2).cloned().map(Consequence::Publish),
                    ..Effect::plain(Frame::number(count))
                }
            }
            (b"SUBSCRIBE", channel) => {
                self.standalone.subscribers.push(from);
                let reply = vec![
                    Frame::bulk("subscribe"),
                    Frame::Bulk(Bytes::copy_from_slice(channel)),
                    Frame::Integer(1),
                ];
                Effect::plain(Frame::Array(reply))
            }
            (_, _) => Effect::plain(Frame::error(UNKNOWN)),
        }
    }
}
