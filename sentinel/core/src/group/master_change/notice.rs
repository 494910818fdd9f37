//! The time that clients are given before a succession which somebody ordered holds their writes.

use std::time::Duration;

use crate::time::Time;

/// How much of it is left.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Notice {
    /// It begins when the own vote is durable: before that nobody has an answer to the order.
    Owed(Duration),
    /// It ends then.
    Until(Time),
    /// It is over, or nobody was promised any.
    Over,
}

impl Notice {
    /// When it ends, if it has begun.
    pub(super) fn end(self) -> Option<Time> {
        match self {
            Self::Until(end) => Some(end),
            Self::Owed(_) | Self::Over => None,
        }
    }

    /// Whether clients still have time, now that the own vote is durable.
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
