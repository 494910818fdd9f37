//! How far a replica is in following the new master after a failover.

use crate::time::Time;

/// How far a replica is in following the new master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Reconf {
    None,
    /// It was told then.
    Sent(Time),
    /// It follows, but has not all data yet.
    Following,
    Done,
}

impl Reconf {
    /// It is told now to follow the new master.
    pub(crate) fn begin(&mut self, now: Time) {
        *self = Self::Sent(now);
    }

    /// It is not waited for any more.
    pub(crate) fn finish(&mut self) {
        *self = Self::Done;
    }

    /// The failover is over.
    pub(crate) fn reset(&mut self) {
        *self = Self::None;
    }

    /// The replica said whether it `follows` the new master, and is `in_touch`. Returns the events for the steps it made.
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
