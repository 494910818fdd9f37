//! What the API server, the data servers and the Dukes replied to earlier requests.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    time::{Duration, Instant},
};

use super::unkept::Unkept;
use crate::kubernetes::{backoff::Refusal, kind::ObjectId};

/// The pause between two TLS commands for a server, which may not have the files yet.
const TLS_PAUSE: Duration = Duration::from_secs(5);

/// Switchover requests that are further apart than this count as unrelated.
const MOVES_APART: Duration = Duration::from_mins(5);

/// A directive of one server process.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Setting {
    /// The run ID of the process.
    pub run_id: String,
    /// The directive.
    pub directive: String,
}

impl Setting {
    /// The setting for an application user, named like the directive `user <name>`.
    #[must_use]
    pub fn of_user(run_id: &str, name: &str) -> Self {
        Self {
            run_id: run_id.to_owned(),
            directive: format!("user {name}"),
        }
    }
}

/// The result of setting a directive.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Attempt {
    /// The value that was sent.
    pub value: String,
    /// The server's error reply, if it rejected the value.
    pub refusal: Option<String>,
}

/// A switchover request that a Duke has accepted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AcceptedMove {
    /// The master's address at that time.
    pub from: SocketAddr,
    /// The reason for the switchover, as a sentence.
    pub why: String,
    /// When the Duke accepted the request.
    pub at: Instant,
    /// The number of consecutive accepted requests for this master, including this one.
    pub attempts: u32,
}

impl AcceptedMove {
    /// Whether a new request is a retry of this one.
    #[must_use]
    pub fn is_repeated_by(&self, from: SocketAddr, now: Instant) -> bool {
        self.from == from && now.saturating_duration_since(self.at) < MOVES_APART
    }
}

/// The results of earlier requests. The planner only reads them.
#[derive(Clone, Debug, Default)]
pub struct Outcomes {
    /// The last status from which the API server dropped fields.
    pub unkept: Option<Box<Unkept>>,
    /// When a Duke was last asked for a switchover.
    pub failover_asked: Option<Instant>,
    /// The last switchover request that a Duke accepted, whether for a user or a rolling update.
    pub accepted_move: Option<AcceptedMove>,
    /// Directives that were set or refused.
    pub attempts: BTreeMap<Setting, Attempt>,
    /// When each server was last sent a TLS command.
    pub told_of_tls: BTreeMap<SocketAddr, Instant>,
    /// The requests that the API server did not accept, by target.
    pub refusals: BTreeMap<String, Refusal>,
    /// The number of consecutive failed reconciles.
    pub failed_passes: u32,
}

impl Outcomes {
    /// Records that a server was sent a TLS command, and forgets those whose pause is over.
    pub fn note_told_of_tls(&mut self, server: SocketAddr, now: Instant) {
        self.told_of_tls
            .retain(|_, sent| now.saturating_duration_since(*sent) < TLS_PAUSE);
        self.told_of_tls.insert(server, now);
    }

    /// Whether a server may be sent another TLS command.
    #[must_use]
    pub fn may_tell_of_tls(&self, server: SocketAddr, now: Instant) -> bool {
        let sent = self.told_of_tls.get(&server);
        sent.is_none_or(|sent| now.saturating_duration_since(*sent) >= TLS_PAUSE)
    }

    /// Whether the object with this name has another owner.
    #[must_use]
    pub fn is_foreign(&self, id: &ObjectId) -> bool {
        self.refusals
            .get(&id.to_string())
            .is_some_and(|refusal| refusal.is_foreign)
    }
}
