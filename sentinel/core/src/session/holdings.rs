//! Bounds the buffer memory of all clients together, and selects the client to disconnect when they exceed the limit.
//!
//! Each client's buffers have a limit of their own. That is not enough, because ten thousand clients could each leave a
//! request unfinished or a reply unread. The shared limit applies to each kind of buffer separately. A client that is
//! the only holder is not disconnected, so that a single reply may be of any size.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::ClientId;

/// The limit for one kind of buffer across all clients, in bytes. Normal requests take a few hundred bytes, and sockets
/// accept most replies at once.
const HELD_BYTES_MAX: usize = 16 * 1024 * 1024;
/// A client that holds fewer bytes than this is disconnected only if no other holds more.
const MODEST_BYTES: usize = 4 * 1024;

/// The memory that each client holds in one kind of buffer.
#[derive(Debug, Default)]
pub(crate) struct Holdings {
    held: BTreeMap<ClientId, usize>,
    /// The same entries, sorted by size.
    ranks: BTreeSet<(usize, ClientId)>,
    total: usize,
}

impl Holdings {
    /// Records how many bytes a client holds now.
    pub(crate) fn note(&mut self, client: ClientId, bytes: usize) {
        let before = if bytes == 0 {
            self.held.remove(&client)
        } else {
            self.held.insert(client, bytes)
        };
        let before = before.unwrap_or_default();
        if before == bytes {
            return;
        }
        self.ranks.remove(&(before, client));
        if bytes > 0 {
            self.ranks.insert((bytes, client));
        }
        self.total = self.total.saturating_sub(before).saturating_add(bytes);
    }

    /// How many bytes a client holds.
    pub(crate) fn of(&self, client: ClientId) -> usize {
        self.held.get(&client).copied().unwrap_or_default()
    }

    /// Whether more than half of the limit is used.
    pub(crate) const fn is_tight(&self) -> bool {
        self.total > HELD_BYTES_MAX / 2
    }

    /// The client to disconnect if the limit is exceeded.
    ///
    /// That is the largest holder, or the `active` client if it holds at least half as much, because its memory is
    /// freed at once. A sole holder is never disconnected, so a single reply may be of any size.
    pub(crate) fn greediest(&self, active: ClientId) -> Option<ClientId> {
        let is_too_much = self.total > HELD_BYTES_MAX && self.held.len() > 1;
        let (most, greediest) = self.ranks.last().filter(|_| is_too_much)?;
        let is_as_greedy = self.of(active) >= most.div_ceil(2).max(MODEST_BYTES);
        Some(if is_as_greedy { active } else { *greediest })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_holds_most_goes_when_it_is_too_much() {
        let mut holdings = Holdings::default();
        let mut note = |client, bytes| {
            holdings.note(ClientId(client), bytes);
            holdings.greediest(ClientId(client))
        };
        let kib = 1024;
        for client in 0..64 {
            assert_eq!(note(client, 255 * kib), None);
        }
        assert_eq!(note(7, 256 * kib), None);
        assert_eq!(note(100, 63 * kib), None);
        assert_eq!(note(101, 2 * kib), Some(ClientId(7)));
        assert_eq!(note(7, 0), None);
        assert_eq!(note(101, 200 * kib), None);
        assert_eq!(note(99, 128 * kib), Some(ClientId(99)));
        // Whoever is done holds nothing.
        for client in 0..=101 {
            assert_eq!(note(client, 0), None);
        }
        assert_eq!(holdings.total, 0);
        assert!(holdings.ranks.is_empty());
    }
}
