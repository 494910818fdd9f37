//! Remembers the last role change sent to a server, and which of its optional commands the server rejects, so that an
//! aborted transaction can be retried without them.

use std::collections::BTreeSet;

use crate::{
    group::master_change::transaction::{Besides, Courtesy},
    link::SendOrder,
};

/// A role change as it was sent.
#[derive(Clone, Debug)]
pub(crate) struct Given {
    pub(crate) send_order: SendOrder,
    pub(crate) role: [String; 2],
    pub(crate) besides: Besides,
}

/// The record of role changes for one server.
#[derive(Debug, Default)]
pub(crate) struct OrderLog {
    last: Option<Given>,
    /// The last role change was rejected for a reason that a retry will avoid.
    was_refused: bool,
    /// The optional commands that the server has ever rejected.
    refused: BTreeSet<Courtesy>,
    /// The server has rejected a role change for lack of memory.
    was_full: bool,
}

impl OrderLog {
    /// Records a role change that was sent.
    pub(crate) fn record(&mut self, given: Given) {
        (self.last, self.was_refused) = (Some(given), false);
    }

    /// Records that the server rejected an optional command. Returns whether this is the first time.
    pub(crate) fn refuse(&mut self, what: Courtesy) -> bool {
        if let Some(given) = &mut self.last {
            given.besides = given.besides.without(what);
            self.was_refused = true;
        }
        self.refused.insert(what)
    }

    /// Records that the server rejected part of a role change for lack of memory. Only the first time justifies an
    /// immediate retry.
    pub(crate) fn found_full(&mut self) {
        self.was_refused |= !self.was_full;
        self.was_full = true;
    }

    /// Whether the server has ever rejected a role change for lack of memory.
    pub(crate) fn was_full(&self) -> bool {
        self.was_full
    }

    /// Takes the aborted role change without its rejected commands, if a retry could succeed.
    pub(crate) fn take_retry(&mut self) -> Option<Given> {
        self.last.take().filter(|_| self.was_refused)
    }
}
