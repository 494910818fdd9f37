//! What the API server, the data servers and the Dukes replied to earlier requests.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    time::{Duration, Instant},
};

use super::unkept::Unkept;
use crate::kubernetes::{backoff::Refusal, kind::ObjectId};

/// How long a data node is left alone that was told something about TLS: it may not have the files yet.
const TLS_PAUSE: Duration = Duration::from_secs(5);

/// Orders to move a master that lie further apart have nothing to do with each other.
const MOVES_APART: Duration = Duration::from_mins(5);

/// A directive of one process of a data node.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Setting {
    /// The process.
    pub run_id: String,
    /// The directive.
    pub directive: String,
}

impl Setting {
    /// An application's user, which a configuration file declares by the directive `user <name>`.
    #[must_use]
    pub fn of_user(run_id: &str, name: &str) -> Self {
        Self {
            run_id: run_id.to_owned(),
            directive: format!("user {name}"),
        }
    }
}

/// What came of setting a directive.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Attempt {
    /// The value that was sent.
    pub value: String,
    /// The server's words if it refused.
    pub refusal: Option<String>,
}

/// An order to move the master that a Duke has taken.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AcceptedMove {
    /// Where the master was.
    pub from: SocketAddr,
    /// Why it was to be moved; a sentence.
    pub why: String,
    /// When the Duke took the order.
    pub at: Instant,
    /// How many in a row were taken to move the master from there, this one included.
    pub attempts: u32,
}

impl AcceptedMove {
    /// Whether another order is for the same master, and of the same occasion.
    #[must_use]
    pub fn is_repeated_by(&self, from: SocketAddr, now: Instant) -> bool {
        self.from == from && now.saturating_duration_since(self.at) < MOVES_APART
    }
}

/// The results of earlier requests. The planner only reads them.
#[derive(Clone, Debug, Default)]
pub struct Outcomes {
    /// The last status that was not kept as it was written.
    pub unkept: Option<Box<Unkept>>,
    /// When a Duke was last asked to move the master.
    pub failover_asked: Option<Instant>,
    /// The last order to move the master that a Duke has taken, whoever wanted it.
    pub accepted_move: Option<AcceptedMove>,
    /// Directives that were set or refused.
    pub attempts: BTreeMap<Setting, Attempt>,
    /// When data nodes were last told something about TLS.
    pub told_of_tls: BTreeMap<SocketAddr, Instant>,
    /// Requests to the API server that were not accepted, by what they are about.
    pub refusals: BTreeMap<String, Refusal>,
    /// How many passes in a row have failed.
    pub failed_passes: u32,
}

impl Outcomes {
    /// Notes that a data node was told something about TLS, and forgets those that may be told again.
    pub fn note_told_of_tls(&mut self, server: SocketAddr, now: Instant) {
        self.told_of_tls
            .retain(|_, sent| now.saturating_duration_since(*sent) < TLS_PAUSE);
        self.told_of_tls.insert(server, now);
    }

    /// Whether a data node may be told something about TLS again.
    #[must_use]
    pub fn may_tell_of_tls(&self, server: SocketAddr, now: Instant) -> bool {
        let sent = self.told_of_tls.get(&server);
        sent.is_none_or(|sent| now.saturating_duration_since(*sent) >= TLS_PAUSE)
    }

    /// Whether an object of this Pipeline's names belongs to somebody else.
    #[must_use]
    pub fn is_foreign(&self, id: &ObjectId) -> bool {
        self.refusals
            .get(&id.to_string())
            .is_some_and(|refusal| refusal.is_foreign)
    }
}
