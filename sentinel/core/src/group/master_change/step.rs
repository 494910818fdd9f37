//! The outputs of the failover and switchover state machine: steps for the caller to carry out, and failures that
//! affect the next attempt.

use std::time::Duration;

use super::{cut::Old, transaction::Besides};
use crate::info::aside::Mark;

/// An action for the caller to carry out.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Step<N> {
    /// Detach this server by pointing it at the mark's address, and disconnect its other clients. That also discards
    /// any command in flight from a Duke that has not heard of this election.
    SetAside(N, Mark),
    /// Request this server's `INFO`.
    Ask(N),
    /// Request this server's `INFO`, and disregard replies to earlier requests.
    AskAnew(N),
    /// Pause writes on the master for `span`. Pass the epoch back with the reply.
    Hold {
        master: N,
        span: Duration,
        epoch: u64,
    },
    /// End the pause that was started on this server in `epoch`.
    Release { node: N, epoch: u64 },
    /// Change this server's role in one transaction. Pass the epoch back with the reply.
    Order {
        node: N,
        role: [&'static str; 2],
        besides: Besides,
        epoch: u64,
    },
    /// Make `node` replicate from `master`.
    Follow { node: N, master: N },
    /// Publish an event about a server, or about the master if none is given.
    Publish(&'static str, Option<N>),
    /// Ensure that no command already sent to this server can arrive late.
    Withdraw(N),
    /// Record `by` as the master of `epoch`. `old` is the master that stepped down for it, if any.
    Replace {
        by: N,
        epoch: u64,
        old: Option<Old<N>>,
    },
}

/// A failure that affects the next attempt.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Setback<N> {
    /// This server could not be promoted.
    Unfit(N),
    /// The attempt failed. `retries_soon` means that the selected server was the cause, so the next attempt may start
    /// at once.
    Failed { retries_soon: bool },
}
