//! The notice period of a requested switchover, which gives clients time to prepare before their writes are paused.

use std::time::Duration;

use crate::time::Time;

/// The state of the notice period.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Notice {
    /// It starts when this Duke's own vote is durable, because the request is not answered before then.
    Owed(Duration),
    /// It ends at this time.
    Until(Time),
    /// It has ended, or there was none.
    Over,
}

impl Notice {
    /// When the period ends, if it is running.
    pub(super) fn end(self) -> Option<Time> {
        match self {
            Self::Until(end) => Some(end),
            Self::Owed(_) | Self::Over => None,
        }
    }

    /// Starts the period if necessary, and returns whether it is still running. Call this once the own vote is durable.
    pub(super) fn lasts(&mut self, now: Time) -> bool {
        let end = match *self {
            Self::Owed(span) => now.after(span),
            Self::Until(end) => end,
            Self::Over => now,
        };
        let lasts = now < end;
        *self = if lasts { Self::Until(end) } else { Self::Over };
        lasts
    }
}
