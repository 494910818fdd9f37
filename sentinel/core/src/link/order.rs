//! How an outgoing request is ordered relative to pending writes of this Duke's state.
//!
//! A request that relies on the state, such as one that repoints a replica at a new master, must wait until that is
//! durable. Monitoring must not wait, or a slow disk would make healthy peers look silent.

use crate::{outbox::Outbox, output::Output};

/// When a request may be sent.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SendOrder {
    /// Once the current state is durable. Later requests on the connection wait behind it.
    Hold,
    /// Once the current state is durable. Later requests may overtake it.
    Apart,
    /// Without waiting for the disk itself, but after any request that waits on the same connection.
    Behind,
    /// At once, ahead of any waiting request.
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
