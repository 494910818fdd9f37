//! Bounds the bytes that the gate buffers: a shared budget, and a small amount beyond it that each connection always gets. A
//! connection without room stops reading, so the server's own buffer limits apply.

use std::cell::Cell;

/// The most that one connection buffers in one direction.
const CONNECTION_MAX: usize = 256 << 10;
/// What a connection may buffer even when the shared budget is used up, so that slow readers cannot stop the others.
const CONNECTION_MIN: usize = 2 << 10;

#[derive(Debug, Default)]
pub(super) struct Budget {
    limit: Cell<usize>,
    used: Cell<usize>,
}

impl Budget {
    pub(super) fn set_limit(&self, bytes: usize) {
        self.limit.set(bytes);
    }

    pub(super) fn used(&self) -> usize {
        self.used.get()
    }

    /// How many more bytes a connection may read that buffers `own` in this direction. Never 0 if `own` is.
    pub(super) fn room(&self, own: usize) -> usize {
        let shared = self.limit.get().saturating_sub(self.used.get());
        let room = shared.max(CONNECTION_MIN.saturating_sub(own));
        room.min(CONNECTION_MAX.saturating_sub(own))
    }

    pub(super) fn take(&self, bytes: usize) {
        self.used.set(self.used.get() + bytes);
    }

    pub(super) fn give_back(&self, bytes: usize) {
        self.used.set(self.used.get() - bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_used_up_budget_leaves_each_connection_its_minimum() {
        let budget = Budget::default();
        budget.set_limit(1 << 20);
        assert_eq!(budget.room(0), CONNECTION_MAX);
        assert_eq!(budget.room(CONNECTION_MAX), 0);
        budget.take(1 << 20);
        assert_eq!(budget.room(0), CONNECTION_MIN);
        assert_eq!(budget.room(CONNECTION_MIN), 0);
    }
}
