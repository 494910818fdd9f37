//! The last order to one server, and which of the optional commands that go with an order it refuses.

use std::collections::BTreeSet;

use crate::{
    group::master_change::transaction::{Besides, Courtesy},
    link::SendOrder,
};

/// An order as it was given.
#[derive(Clone, Debug)]
pub(crate) struct Given {
    pub(crate) send_order: SendOrder,
    pub(crate) role: [String; 2],
    pub(crate) besides: Besides,
}

/// What is kept of the orders to one server.
#[derive(Debug, Default)]
pub(crate) struct OrderLog {
    last: Option<Given>,
    /// The last order was refused for something that the next one will avoid.
    was_refused: bool,
    /// The optional commands that it ever refused.
    refused: BTreeSet<Courtesy>,
    /// It has refused an order for want of memory.
    was_full: bool,
}

impl OrderLog {
    /// An order was sent.
    pub(crate) fn record(&mut self, given: Given) {
        (self.last, self.was_refused) = (Some(given), false);
    }

    /// The server refused an optional command. Returns whether that is the first time.
    pub(crate) fn refuse(&mut self, what: Courtesy) -> bool {
        if let Some(given) = &mut self.last {
            given.besides = given.besides.without(what);
            self.was_refused = true;
        }
        self.refused.insert(what)
    }

    /// The server refused a part of an order for want of memory. Only the first time is a reason to give it again at once.
    pub(crate) fn found_full(&mut self) {
        self.was_refused |= !self.was_full;
        self.was_full = true;
    }

    /// Whether the server ever was too full for an order.
    pub(crate) fn was_full(&self) -> bool {
        self.was_full
    }

    /// The last order was aborted. Returns it without what was refused, if that was the reason.
    pub(crate) fn take_retry(&mut self) -> Option<Given> {
        self.last.take().filter(|_| self.was_refused)
    }
}
