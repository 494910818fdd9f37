//! Holds each promotion against what all servers truly have at that moment.

use crate::{
    history::Place,
    queue::{MILLI, Micros, SECOND},
    world::World,
};

/// For how long a `Bounded` group may have written in vain.
const BOUND: Micros = 3_200 * MILLI;
/// After so long Dukes have connected to a server that is in their sight.
const NOTICED: Micros = 2 * SECOND;

/// A rule that was broken.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Breach {
    /// A server was promoted while one that the Dukes must have [noticed](NOTICED) had more of the group's writes.
    FullerInSight,
    /// In a `Bounded` group one was promoted while any other, or the disk of a dead one, had over [`BOUND`] of them more.
    BeyondBound,
    /// Everybody is back, and the group has no master.
    NoMaster,
    /// One of the oracle's.
    Oracle,
}

/// A server at the last look.
#[derive(Clone, Copy, Debug)]
struct Seen {
    is_master: bool,
    in_sight_since: Option<Micros>,
}

#[derive(Debug)]
pub(super) struct Judge {
    is_bounded: bool,
    /// Where the group's data ends: at the last write, or at what the last server had that was promoted.
    end: Place,
    servers: Vec<Seen>,
    breach: Option<Breach>,
}

impl Judge {
    /// Of a group that has settled, with its first server as master.
    pub(super) fn new(world: &World, is_bounded: bool) -> Self {
        let seen = |node| Seen {
            is_master: node == 0,
            in_sight_since: Some(0),
        };
        Self {
            is_bounded,
            end: world.holding(0).place,
            servers: (0..world.options.nodes).map(seen).collect(),
            breach: None,
        }
    }

    /// The first rule that was broken.
    pub(super) fn verdict(&self) -> Result<(), Breach> {
        self.breach.map_or(Ok(()), Err)
    }

    /// Something has happened, which may have been a `write`.
    pub(super) fn look(&mut self, world: &World, write: Option<Place>) {
        self.end = write.unwrap_or(self.end);
        for node in 0..self.servers.len() {
            let (holding, before) = (world.holding(node), self.servers[node]);
            let since = before.in_sight_since.unwrap_or(world.now);
            self.servers[node] = Seen {
                is_master: holding.is_master,
                in_sight_since: holding.is_in_sight.then_some(since),
            };
            if holding.is_master && !before.is_master {
                self.breach = self
                    .breach
                    .or_else(|| self.check_promotion(world, holding.place));
                self.end = holding.place;
            }
        }
        self.breach = self
            .breach
            .or_else(|| world.oracle.broken().map(|_| Breach::Oracle));
    }

    fn check_promotion(&self, world: &World, chosen: Place) -> Option<Breach> {
        let writes = |place| world.history.shared_writes(place, self.end) as u64;
        self.servers.iter().enumerate().find_map(|(node, seen)| {
            let more = writes(world.holding(node).place).saturating_sub(writes(chosen));
            let span = more.checked_sub(1)? * World::WRITE_PERIOD;
            if seen
                .in_sight_since
                .is_some_and(|since| world.now - since >= NOTICED)
            {
                Some(Breach::FullerInSight)
            } else {
                (self.is_bounded && span > BOUND).then_some(Breach::BeyondBound)
            }
        })
    }
}
