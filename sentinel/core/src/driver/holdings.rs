//! What clients have sent of requests that are not whole yet, and who has to go when all of it together is too much.
//!
//! Each request is bounded by itself, but ten thousand clients may begin one each and never end it.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::ClientId;

/// The most that all unfinished requests may hold together, in bytes. Those of a group's own programs, and of any client
/// library, are a few hundred.
const HELD_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The unfinished requests of all clients.
#[derive(Debug, Default)]
pub(super) struct Unfinished {
    held: BTreeMap<ClientId, usize>,
    /// The same, the least first.
    ranks: BTreeSet<(usize, ClientId)>,
    total: usize,
}

impl Unfinished {
    /// A client's request holds so many bytes now. Says who has to go for it, if that is too much: whoever holds most.
    pub(super) fn note(&mut self, client: ClientId, bytes: usize) -> Option<ClientId> {
        let before = if bytes == 0 {
            self.held.remove(&client)
        } else {
            self.held.insert(client, bytes)
        };
        let before = before.unwrap_or_default();
        if before == bytes {
            return None;
        }
        self.ranks.remove(&(before, client));
        if bytes > 0 {
            self.ranks.insert((bytes, client));
        }
        self.total = self.total.saturating_sub(before).saturating_add(bytes);
        let (_, greediest) = self.ranks.last()?;
        (self.total > HELD_BYTES_MAX).then_some(*greediest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_holds_most_goes_when_it_is_too_much() {
        let mut unfinished = Unfinished::default();
        let kib = 1024;
        for client in 0..64 {
            assert_eq!(unfinished.note(ClientId(client), 255 * kib), None);
        }
        assert_eq!(unfinished.note(ClientId(7), 256 * kib), None);
        assert_eq!(unfinished.note(ClientId(100), 63 * kib), None);
        assert_eq!(unfinished.note(ClientId(101), 2 * kib), Some(ClientId(7)));
        assert_eq!(unfinished.note(ClientId(7), 0), None);
        assert_eq!(unfinished.note(ClientId(101), 200 * kib), None);
        // Whoever is done holds nothing.
        for client in 0..=101 {
            assert_eq!(unfinished.note(ClientId(client), 0), None);
        }
        assert_eq!(unfinished.total, 0);
        assert!(unfinished.ranks.is_empty());
    }
}
