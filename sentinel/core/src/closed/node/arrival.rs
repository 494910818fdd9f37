//! Since when a data node follows the present master, as far as this Duke saw.

use crate::{info::Info, time::Time};

/// How a node came to the present master in its reign.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Arrival {
    /// It has followed that address all along: its connection may be older than the reign.
    #[default]
    Unseen,
    /// It follows another address.
    Elsewhere,
    /// It was first seen to follow the master at `since`, not yet in touch. If `new`, its process had never been in touch with
    /// any master.
    At { since: Time, new: bool },
}

impl Arrival {
    /// The node says this of itself, and `follows` the present master or not.
    pub(super) fn after(self, now: Time, info: &Info, follows: bool) -> Self {
        match self {
            _ if !follows => Self::Elsewhere,
            Self::Unseen if !info.unsynced => Self::Unseen,
            Self::Unseen | Self::Elsewhere => Self::At {
                since: now,
                new: info.untouched,
            },
            Self::At { since, new } => Self::At {
                since,
                new: new || info.untouched,
            },
        }
    }
}
