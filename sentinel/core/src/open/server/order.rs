//! The last order to one server, and which of the optional commands that go with an order it refuses.

use std::collections::BTreeSet;

use crate::{
    group::succession::transaction::{Besides, Courtesy},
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
    /// One of the optional commands of the last order was refused.
    was_refused: bool,
    /// The optional commands that it ever refused.
    refused: BTreeSet<Courtesy>,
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

    /// The last order was aborted. Returns it without what was refused, if that was the reason.
    pub(crate) fn take_retry(&mut self) -> Option<Given> {
        self.last.take().filter(|_| self.was_refused)
    }
}
