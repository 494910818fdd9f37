//! What a succession wants done, and what it has to tell the next one.

use std::time::Duration;

use super::{cut::Old, transaction::Besides};
use crate::info::aside::Mark;

/// What is to be done next.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Step<N> {
    /// Have this node follow nothing, by an address that bears this mark, and cut its other clients off. That also drops any
    /// order that is still on its way from a Duke that has not heard of this election.
    SetAside(N, Mark),
    /// Ask this node what it is.
    Ask(N),
    /// The same, and only what it says from now on counts.
    AskAnew(N),
    /// Have the master hold its clients' writes for so long. The epoch comes back with the answer.
    Hold {
        master: N,
        span: Duration,
        epoch: u64,
    },
    /// Have this node hold its clients' writes no longer, which it does since this epoch.
    Release { node: N, epoch: u64 },
    /// Give this node another role, in one transaction. The epoch comes back with the answer.
    Order {
        node: N,
        role: [&'static str; 2],
        besides: Besides,
        epoch: u64,
    },
    /// Have a node follow another one.
    Follow { node: N, master: N },
    /// Publish an event about a node, or about the master.
    Publish(&'static str, Option<N>),
    /// See that no order that was given to this node arrives late.
    Withdraw(N),
    /// This node is the master, in this epoch; the old one made way for it, or did not.
    Replace {
        by: N,
        epoch: u64,
        old: Option<Old<N>>,
    },
}

/// What the next attempt has to know.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Setback<N> {
    /// This node did not become master when it was to.
    Unfit(N),
    /// It came to nothing. If that is because whom it chose cannot be promoted, the next one may come at once.
    Failed { retries_soon: bool },
}
