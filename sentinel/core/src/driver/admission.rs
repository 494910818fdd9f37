//! Limits the number of client connections, and reserves some slots for other Dukes, agents and the operator.
//!
//! Ordinary clients must not be able to lock these members out, but a member is recognised only when it authenticates.
//! Once the ordinary slots are full, a new connection therefore gets a reserved slot, in which it may only send login commands
//! until it has authenticated as a member.
//!
//! When the reserved slots are full too, a connection in them that has not done so is evicted: the oldest one of the IP address
//! that has the most, counting the new connection. A client that keeps connecting thus evicts only itself once its address has
//! the most. If members hold all reserved slots, the new connection is refused.

use std::{cmp::Reverse, net::IpAddr};

use crate::id::ClientId;

/// The result of admitting a connection.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Admitted {
    /// It has an ordinary slot.
    Freely,
    /// It has a reserved slot and must authenticate first. The given client, if any, must be evicted for it.
    ToLogIn(Option<ClientId>),
    /// No slot is available.
    No,
}

/// The connection slots.
#[derive(Debug)]
pub(super) struct Admission {
    free: usize,
    reserved: usize,
    /// The occupied reserved slots, oldest first.
    places: Vec<Place>,
}

/// A client in a reserved slot.
#[derive(Debug)]
struct Place {
    client: ClientId,
    ip: IpAddr,
    /// It has authenticated as a member of the group.
    proven: bool,
}

impl Admission {
    pub(super) const fn new(clients_max: usize, reserved: usize) -> Self {
        Self {
            free: clients_max,
            reserved,
            places: Vec::new(),
        }
    }

    pub(super) fn admit(&mut self, client: ClientId, ip: IpAddr) -> Admitted {
        if let Some(free) = self.free.checked_sub(1) {
            self.free = free;
            return Admitted::Freely;
        }
        let mut evicted = None;
        if self.places.len() >= self.reserved {
            let Some(index) = self.greediest(ip) else {
                return Admitted::No;
            };
            evicted = Some(self.places.remove(index).client);
        }
        let proven = false;
        self.places.push(Place { client, ip, proven });
        Admitted::ToLogIn(evicted)
    }

    /// The slot to evict: the oldest unauthenticated one of the address that has the most, counting the `newcomer`.
    fn greediest(&self, newcomer: IpAddr) -> Option<usize> {
        let unproven = || self.places.iter().enumerate().filter(|(_, it)| !it.proven);
        let count = |ip: IpAddr| {
            let known = unproven().filter(|(_, it)| it.ip == ip).count();
            known.saturating_add(usize::from(ip == newcomer))
        };
        let most = unproven().max_by_key(|(index, it)| {
            let other = it.ip != newcomer;
            (count(it.ip), other, Reverse(*index))
        });
        most.map(|(index, _)| index)
    }

    /// Records whether a client in a reserved slot is authenticated as a member.
    pub(super) fn prove(&mut self, client: ClientId, proven: bool) {
        if let Some(place) = self.places.iter_mut().find(|it| it.client == client) {
            place.proven = proven;
        }
    }

    /// Whether a client has a reserved slot and has not authenticated yet.
    pub(super) fn must_log_in(&self, client: ClientId) -> bool {
        let place = self.places.iter().find(|it| it.client == client);
        place.is_some_and(|it| !it.proven)
    }

    /// Releases a client's slot. `free` means that it was an ordinary one.
    pub(super) fn leave(&mut self, client: ClientId, free: bool) {
        if free {
            self.free = self.free.saturating_add(1);
        } else {
            self.places.retain(|it| it.client != client);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANY: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));
    const PEER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));

    #[test]
    fn whoever_has_most_reserved_places_loses_its_oldest() {
        let mut places = Admission::new(1, 3);
        assert_eq!(places.admit(ClientId(1), MANY), Admitted::Freely);
        assert_eq!(places.admit(ClientId(2), PEER), Admitted::ToLogIn(None));
        for client in [3, 4] {
            assert_eq!(
                places.admit(ClientId(client), MANY),
                Admitted::ToLogIn(None)
            );
        }
        let instead = |client| Admitted::ToLogIn(Some(ClientId(client)));
        assert_eq!(places.admit(ClientId(5), MANY), instead(3));
        assert_eq!(places.admit(ClientId(6), PEER), instead(4));
        assert!(places.must_log_in(ClientId(2)));
        places.prove(ClientId(2), true);
        assert!(!places.must_log_in(ClientId(2)));
        assert_eq!(places.admit(ClientId(7), MANY), instead(5));
        places.prove(ClientId(6), true);
        places.prove(ClientId(7), true);
        assert_eq!(places.admit(ClientId(8), MANY), Admitted::No);
        places.leave(ClientId(1), true);
        assert_eq!(places.admit(ClientId(8), MANY), Admitted::Freely);
    }
}
