//! Decides a pod's readiness from the server's last replies and their age. Does no I/O.
//!
//! A pod is ready while its server is a master or a replica in sync, accepts the agent's commands, and has not lost its group
//! ([`Astray`]). A replica must also be able to write to its disk. Callers add conditions of their own, such as cluster membership.
//!
//! The two roles differ when the server stops replying. A replica soon becomes unready, because the eviction of another pod relies
//! on its copy of the data. A master stays ready through a short stall: if a Service follows its readiness, removing it would turn
//! seconds of delay into an outage. The Dukes decide whether to replace an unresponsive master.

use std::net::IpAddr;
use std::time::Duration;

use duke_resp::Frame;
use thiserror::Error;
use tokio::time::Instant;

use crate::link::shown;

/// The maximum age of a replica's last reply.
pub const REPLICA_PATIENCE: Duration = Duration::from_secs(2);
/// The maximum age of a master's last reply. A script blocks a server for five seconds before it replies `BUSY`
/// (`busy-reply-threshold`), and one more second allows for that reply to arrive.
pub const MASTER_PATIENCE: Duration = Duration::from_secs(6);
/// What `/ready` returns for a replica.
pub(crate) const IN_SYNC: &str = "replica in sync";
/// The placeholder masters of a server that has no role yet or must not replicate: a loopback host, and a port up to this one. Some
/// of these addresses carry further meaning for the Dukes (`aside.rs` in their engine).
const NOBODY: (&[u8], i64) = (b"127.", 2);

/// The state of a replica's link to its master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Replication {
    /// It points at a placeholder, and has no master.
    Nobody,
    /// It has no connection to its master.
    Down,
    /// A full sync is in progress.
    Copying,
    /// It is connected and in sync.
    InSync,
}

/// The role that a server reports.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Role {
    /// A master, and how many replicas follow it.
    Master {
        /// The number of replicas that have finished their sync.
        replicas: usize,
    },
    /// A replica.
    Replica(Replication),
}

/// The meaning of a server's replies to `PING` and `ROLE`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Answer {
    /// A script blocks the server, so it cannot report its role.
    Busy,
    /// The server is loading its data.
    Loading,
    /// An error or an invalid reply, with its text.
    Refused(String),
    /// The server's role.
    Role(Role),
    /// The server's role, and the `MISCONF` error with which it refuses writes because it cannot persist its data.
    Unsaved(Role, String),
}

impl Answer {
    /// Reads the replies to PING and ROLE.
    #[must_use]
    pub fn read(ping: &Frame, role: &Frame) -> Self {
        let mut unsaved = None;
        for reply in [ping, role] {
            let Some(text) = reply.as_error() else {
                continue;
            };
            match text.split(|byte| *byte == b' ').next() {
                Some(b"BUSY") => return Self::Busy,
                Some(b"LOADING") => return Self::Loading,
                // A replica that may not serve stale data refuses `PING`, but still answers `ROLE`.
                Some(b"MASTERDOWN") => {}
                Some(b"MISCONF") => unsaved = Some(shown(text)),
                _ => return Self::Refused(shown(text)),
            }
        }
        match (read_role(role), unsaved) {
            (Some(role), None) => Self::Role(role),
            (Some(role), Some(words)) => Self::Unsaved(role, words),
            (None, _) => Self::Refused("invalid reply to ROLE".to_owned()),
        }
    }
}

/// Whether an entry of `ROLE` is a follower without a port, such as the archiver, which cannot become master.
fn is_mover(replica: &Frame) -> bool {
    let port = replica
        .as_array()
        .and_then(|fields| fields.get(1)?.as_text());
    port.is_some_and(|port| &port[..] == b"0")
}

fn read_role(reply: &Frame) -> Option<Role> {
    let fields = reply.as_array()?;
    match (fields.first()?.as_text()?.as_ref(), fields) {
        (b"master", [_, _, replicas, ..]) => Some(Role::Master {
            replicas: replicas
                .as_array()?
                .iter()
                .filter(|it| !is_mover(it))
                .count(),
        }),
        (b"slave", [_, host, port, state, ..]) => {
            let is_own = host.as_text()?.starts_with(NOBODY.0);
            let follows_nobody = is_own && port.as_integer()? <= NOBODY.1;
            Some(Role::Replica(match state.as_text()?.as_ref() {
                _ if follows_nobody => Replication::Nobody,
                b"connected" => Replication::InSync,
                b"sync" => Replication::Copying,
                _ => Replication::Down,
            }))
        }
        _ => None,
    }
}

/// The state of the agent's connection to the server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Contact {
    /// The agent is logged in, or has not tried yet.
    Open,
    /// No process listens at the server's address.
    Absent,
    /// The server refuses the agent's login or commands, with the reason.
    Refused(String),
    /// The connection failed in another way; with the reason.
    Lost(String),
}

/// Why a server lacks the group's writes, although it reports that it is master or in sync.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum Astray {
    /// It is or follows a master that has been replaced.
    #[error("the server treats {former} as the master, but the Dukes report {named}")]
    Replaced {
        /// The replaced master.
        former: IpAddr,
        /// The master that the Dukes report.
        named: IpAddr,
    },
    /// The replica receives nothing on its replication link.
    #[error("the replica receives no data from its master")]
    Unheard,
}

/// The server's last known state.
#[derive(Clone, Debug)]
pub struct Knowledge {
    /// When the last completed poll or connection attempt began.
    pub checked: Option<Instant>,
    /// The state of the connection.
    pub contact: Contact,
    /// The time and result of the last poll that returned a role or `LOADING`. `None` once that process is gone.
    pub answered: Option<(Instant, Said)>,
    /// The time of the last poll that got a role, `LOADING` or `BUSY`.
    pub heard: Option<Instant>,
    /// The time of the last poll that returned a role. The server may be loading a full sync since.
    pub told_role: Option<Instant>,
    /// The run ID of the last process that was master, by which the Dukes know it.
    pub run_id: Option<String>,
    /// The number of times that the server was seen to become master. It reveals a short term to callers that check rarely.
    pub terms: u64,
    /// Whether the server last reported that it is a master with replicas, so that one can succeed it. This outlasts its exit.
    pub was_followed: bool,
    /// The evidence that contradicts the server's current role.
    pub astray: Option<Astray>,
}

/// A reply that shows the state of the server's data.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Said {
    /// The server is loading its data.
    Loading,
    /// The server's role.
    Role(Role),
}

impl Default for Knowledge {
    fn default() -> Self {
        Self {
            checked: None,
            contact: Contact::Open,
            answered: None,
            heard: None,
            told_role: None,
            run_id: None,
            terms: 0,
            was_followed: false,
            astray: None,
        }
    }
}

impl Knowledge {
    /// Records the result of a poll that was sent at `asked`.
    pub fn learn(&mut self, asked: Instant, answer: Answer) {
        let was_master = self.is_master();
        self.checked = Some(asked);
        self.contact = Contact::Open;
        let said = match answer {
            Answer::Busy => {
                self.heard = Some(asked);
                return;
            }
            Answer::Refused(reason) => {
                self.contact = Contact::Refused(reason);
                return;
            }
            Answer::Unsaved(role, words) => {
                self.learn(asked, Answer::Role(role));
                // A master still serves reads. A replica's data would not survive a restart, so no eviction may rely on it.
                if !self.is_master() {
                    self.contact = Contact::Refused(words);
                }
                return;
            }
            Answer::Loading => Said::Loading,
            Answer::Role(role) => {
                self.told_role = Some(asked);
                Said::Role(role)
            }
        };
        self.heard = Some(asked);
        self.answered = Some((asked, said));
        self.was_followed = matches!(said, Said::Role(Role::Master { replicas: 1.. }));
        self.terms += u64::from(self.is_master() && !was_master);
        self.astray = self.astray.filter(|_| self.is_master() == was_master);
    }

    /// Records the failure of an attempt that began at `begun`.
    pub fn fail(&mut self, begun: Instant, contact: Contact) {
        self.checked = self.checked.max(Some(begun));
        self.answered = self.answered.filter(|_| contact != Contact::Absent);
        self.contact = contact;
    }

    /// The server's last known role, or `None` while it is absent or loading.
    #[must_use]
    pub fn role(&self) -> Option<Role> {
        match self.answered? {
            (_, Said::Loading) => None,
            (_, Said::Role(role)) => Some(role),
        }
    }

    /// Whether the server is master, as far as is known.
    #[must_use]
    pub fn is_master(&self) -> bool {
        matches!(self.role(), Some(Role::Master { .. }))
    }

    /// Whether the server is master, or has been since its count of terms was `terms`.
    pub(crate) fn has_been_master_since(&self, terms: u64) -> bool {
        self.is_master() || self.terms > terms
    }

    /// Whether the server is certainly not master: it is a replica, or is gone.
    #[must_use]
    pub fn is_deposed(&self) -> bool {
        matches!(self.role(), Some(Role::Replica(_))) || self.contact == Contact::Absent
    }

    /// The server's role as text, if it is ready at `now`.
    ///
    /// # Errors
    ///
    /// The reason why it is not ready.
    pub fn readiness(&self, now: Instant) -> Result<&'static str, String> {
        match &self.contact {
            Contact::Absent => return Err("the server is not listening".to_owned()),
            Contact::Refused(reason) => {
                return Err(format!("the agent's health check failed: {reason}"));
            }
            Contact::Open | Contact::Lost(_) => {}
        }
        let Some((asked, said)) = self.answered else {
            return Err(self.silence("the server has not answered yet"));
        };
        let Said::Role(role) = said else {
            return Err("the server is loading its data".to_owned());
        };
        let (since, patience, ready) = match role {
            // A `BUSY` reply shows that the server is alive, and a busy server cannot change its role.
            Role::Master { .. } => (self.heard.unwrap_or(asked), MASTER_PATIENCE, "master"),
            Role::Replica(Replication::InSync) => (asked, REPLICA_PATIENCE, IN_SYNC),
            Role::Replica(Replication::Copying) => {
                return Err("a full sync is in progress".to_owned());
            }
            Role::Replica(Replication::Down) => {
                return Err("the replica has no connection to its master".to_owned());
            }
            Role::Replica(Replication::Nobody) => {
                return Err("waiting for the Dukes to assign a role".to_owned());
            }
        };
        let age = now.saturating_duration_since(since);
        if age > patience {
            let silence = format!("the server last answered {} ms ago", age.as_millis());
            return Err(self.silence(&silence));
        }
        self.astray
            .map_or(Ok(ready), |astray| Err(astray.to_string()))
    }

    fn silence(&self, text: &str) -> String {
        match &self.contact {
            Contact::Lost(reason) => format!("{text}: {reason}"),
            Contact::Absent | Contact::Open | Contact::Refused(_) => text.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests;
