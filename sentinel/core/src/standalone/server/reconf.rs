//! Tracks a replica's progress in switching to the new master after a failover, for the `+slave-reconf-*` events and
//! for `parallel-syncs`.

use crate::time::Time;

/// A replica's progress in switching to the new master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Reconf {
    None,
    /// `SLAVEOF` was sent at this time.
    Sent(Time),
    /// It names the new master, but its link is not up yet.
    Following,
    Done,
}

impl Reconf {
    /// Records that `SLAVEOF` is sent now.
    pub(crate) fn begin(&mut self, now: Time) {
        *self = Self::Sent(now);
    }

    /// Stops waiting for the replica.
    pub(crate) fn finish(&mut self) {
        *self = Self::Done;
    }

    /// Clears the progress.
    pub(crate) fn reset(&mut self) {
        *self = Self::None;
    }

    /// Updates the progress from whether the replica `follows` the new master and its link is up (`in_touch`). Returns
    /// the events to publish.
    pub(crate) fn advance(&mut self, follows: bool, in_touch: bool) -> Vec<&'static str> {
        let mut events = Vec::new();
        if follows && matches!(self, Self::Sent(_)) {
            *self = Self::Following;
            events.push("+slave-reconf-inprog");
        }
        if follows && in_touch && *self == Self::Following {
            *self = Self::Done;
            events.push("+slave-reconf-done");
        }
        events
    }
}
