//! When a request may leave, in relation to the state that is being written to disk.

use crate::{outbox::Outbox, output::Output};

/// When a request may leave.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SendOrder {
    /// Once everything remembered until now is durable. Later requests on its connection stay behind it.
    Hold,
    /// Once everything remembered until now is durable. Later requests may overtake it.
    Apart,
    /// At once, but behind what waits on the same connection.
    Behind,
    /// At once, ahead of whatever waits.
    Ahead,
}

impl SendOrder {
    pub(super) fn put(self, outbox: &mut Outbox, output: Output) {
        match self {
            Self::Hold => outbox.hold(output),
            Self::Apart => outbox.hold_apart(output),
            Self::Behind => outbox.free(output),
            Self::Ahead => outbox.overtake(output),
        }
    }
}
