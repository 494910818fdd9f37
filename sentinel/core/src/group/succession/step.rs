//! What a succession wants done.

use std::time::Duration;

use super::{cut::Old, transaction::Besides};

/// What is to be done next.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Step<N> {
    /// Ask whoever may be promoted how much it has, and say by [`asked`](super::Succession::asked) who that is.
    AskAll,
    /// Have whoever holds the group's data follow nothing from this epoch on, ask them behind that how much they have, and
    /// say by [`asked`](super::Succession::asked) who they are.
    SetAside(u64),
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
    /// Have this node hold its clients' writes no longer, unless somebody else stood for election since this epoch: that
    /// one may be holding writes by now, and a server has but one pause. It ends by itself.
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
    /// Do not promote this node for a while: it did not become master when it was to.
    Spare(N),
    /// See that no order that was given to this node arrives late.
    Withdraw(N),
    /// It came to nothing. Whom it chose cannot be promoted: then the next attempt may come at once.
    Retry { soon: bool },
    /// This node is the master, in this epoch; the old one made way for it, or did not.
    Replace {
        by: N,
        epoch: u64,
        old: Option<Old<N>>,
    },
}
