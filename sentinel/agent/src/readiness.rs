//! Whether a server may be counted on, by what it last said and how long ago: pure.
//!
//! A pod is ready while its server is a master, or a replica whose copy follows a master, and is not [`Astray`]. The two are
//! not treated alike when nothing new is heard. A replica whose state is not known is unready soon,
//! since whoever takes another pod away counts on its copy. A master stays ready through a stall: where
//! a Service follows its readiness, taking it out would turn a stall of seconds into an
//! outage. Whether a silent master is to be replaced is for the Dukes to decide.

use std::net::IpAddr;
use std::time::Duration;

use duke_resp::Frame;
use thiserror::Error;
use tokio::time::Instant;

use crate::link::shown;

/// How old an answer of a replica may be.
pub const REPLICA_PATIENCE: Duration = Duration::from_secs(2);
/// How long a master may say nothing. A script holds a server for five seconds before the server
/// says that it is busy (`busy-reply-threshold`); one second more is for the answer to come.
pub const MASTER_PATIENCE: Duration = Duration::from_secs(6);
/// What `/ready` returns for a replica.
pub(crate) const IN_SYNC: &str = "replica in sync";
/// Where a server looks for its master before it was given a role, and while it is to follow nobody: at its own host, at
/// ports no higher than this. Some of these addresses tell Dukes more (`aside.rs` in their engine).
const NOBODY: (&[u8], i64) = (b"127.", 2);

/// Whom a server follows, and how.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Replication {
    /// It was told to follow nobody.
    Nobody,
    /// It has no connection to its master.
    Down,
    /// It is being given a copy.
    Copying,
    /// It has a copy and follows.
    InSync,
}

/// What a server says that it is.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Role {
    /// A master, and how many replicas follow it.
    Master {
        /// Those that have their copy.
        replicas: usize,
    },
    /// A replica.
    Replica(Replication),
}

/// What a server's answers to PING and ROLE say.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Answer {
    /// A script holds the server up; it cannot say who it is.
    Busy,
    /// It reads its data from its disk.
    Loading,
    /// It will not say, or says what no server does; with its words.
    Refused(String),
    /// Who it is.
    Role(Role),
    /// Who it is, and its words for why it takes no writes: it cannot save its data.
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
                // PING is refused by replicas that may not serve stale data; ROLE tells the rest.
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

/// How the server can be reached.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Contact {
    /// It lets the agent in, or nothing else is known yet.
    Open,
    /// Nobody listens on its port.
    Absent,
    /// It does not let the agent in, or does not answer its questions; with the reason.
    Refused(String),
    /// The connection failed in another way; with the reason.
    Lost(String),
}

/// Why a server lacks the group's writes, although it says that it is master or in sync.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum Astray {
    /// It is or follows a master that has been replaced.
    #[error("the server treats {former} as the master, but the Dukes report {named}")]
    Replaced {
        /// Where that is.
        former: IpAddr,
        /// Where its successor is.
        named: IpAddr,
    },
    /// Nothing comes by its link.
    #[error("the replica receives no data from its master")]
    Unheard,
}

/// Everything that is known of the server.
#[derive(Clone, Debug)]
pub struct Knowledge {
    /// The beginning of the last attempt to learn something that came to an end.
    pub checked: Option<Instant>,
    /// How it can be reached.
    pub contact: Contact,
    /// When it was asked who it is, and what it said to that; nothing once that process is gone.
    pub answered: Option<(Instant, Said)>,
    /// When it was asked and said anything: that it is busy, too.
    pub heard: Option<Instant>,
    /// When it was asked and told its role: it may be loading a copy since.
    pub told_role: Option<Instant>,
    /// The name that its last process gave itself, by which the Dukes know it.
    pub run_id: Option<String>,
    /// How often it was seen to become master. Who looks seldom misses a short reign, but not this.
    pub terms: u64,
    /// Whether the server, there or not, said last that it is a master with replicas: one of them can succeed it.
    pub was_followed: bool,
    /// What has been found against its own word, in its present role.
    pub astray: Option<Astray>,
}

/// An answer that tells something of the server's data.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Said {
    /// It reads its data from its disk.
    Loading,
    /// Who it is.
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
    /// Takes in what was said to a question asked at `asked`.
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
                // A master still serves reads. A replica's copy would not survive a restart, so no eviction may count on it.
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

    /// Takes in that an attempt begun at `begun` told nothing of the data.
    pub fn fail(&mut self, begun: Instant, contact: Contact) {
        self.checked = self.checked.max(Some(begun));
        self.answered = self.answered.filter(|_| contact != Contact::Absent);
        self.contact = contact;
    }

    /// Who the server is, as far as is known; nothing while it is not there.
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

    /// Whether the server is master, or has been since it had so many reigns.
    pub(crate) fn has_been_master_since(&self, terms: u64) -> bool {
        self.is_master() || self.terms > terms
    }

    /// Whether the server cannot be master any more: it follows, or is gone.
    #[must_use]
    pub fn is_deposed(&self) -> bool {
        matches!(self.role(), Some(Role::Replica(_))) || self.contact == Contact::Absent
    }

    /// Whether the server may be counted on now, and as what.
    ///
    /// # Errors
    ///
    /// Why not.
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
            // Busy is alive, and a busy server does not change its role.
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
