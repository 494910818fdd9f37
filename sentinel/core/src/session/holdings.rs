//! How much memory clients hold, and who has to go when all of it together is too much.
//!
//! What one client holds is bounded by itself, but ten thousand may each begin a request and never end it, or never read an answer.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::ClientId;

/// The most that all clients together may hold of one kind, in bytes. Requests of a group's own programs and of any client
/// library are a few hundred, and sockets take most answers at once.
const HELD_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Whoever holds less than so many bytes goes only if nobody holds more.
const MODEST_BYTES: usize = 4 * 1024;

/// What all clients hold of one kind.
#[derive(Debug, Default)]
pub(crate) struct Holdings {
    held: BTreeMap<ClientId, usize>,
    /// The same, the least first.
    ranks: BTreeSet<(usize, ClientId)>,
    total: usize,
}

impl Holdings {
    /// A client holds so many bytes now.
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

    /// Whether more than half of what all may hold is taken.
    pub(crate) const fn is_tight(&self) -> bool {
        self.total > HELD_BYTES_MAX / 2
    }

    /// Who has to go, if all hold too much: whoever holds most, or the `active` one if that holds at least half as much, since
    /// its memory is free at once. One alone may be given an answer of any size.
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
