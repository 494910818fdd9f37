//! What a request of an open group is for, and whether it has to wait for the disk.

use crate::{group::master_change::transaction::Courtesy, link::SendOrder};

/// What a request to a server or another sentinel was for.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) enum Purpose {
    /// AUTH, the first thing said on a connection.
    Login,
    /// Which process refused it, in these words.
    Identity(String),
    /// Its answer tells nothing.
    #[default]
    Nothing,
    Ping,
    Info,
    /// A hello.
    Hello,
    /// Part of an order, whose answer tells nothing; or its EXEC.
    Order,
    /// What goes with an order, and need not be done.
    Courtesy(Courtesy),
    /// That the master holds its clients' writes, for a switchover in this epoch.
    Hold(u64),
    /// That it holds them no longer.
    Release,
    /// The EXEC that gives a server another role, by whoever leads in this epoch.
    Role(u64),
    /// Whether the peer finds this master down, and its vote, asked for in this epoch or not at all.
    Opinion(String, Option<u64>),
    /// Whether the peer lets this Duke request votes.
    Permission,
}

impl Purpose {
    /// When a request of this purpose may leave.
    pub(super) fn send_order(&self) -> SendOrder {
        match self {
            // A hello may tell of a master the disk does not know of yet.
            Self::Hello => SendOrder::Apart,
            Self::Nothing | Self::Order | Self::Courtesy(_) => SendOrder::Hold,
            // What a server says of itself must be asked behind the orders that change it. A pause ends by
            // itself, and is the shorter the longer it waits.
            Self::Info | Self::Role(_) | Self::Hold(_) | Self::Release => SendOrder::Behind,
            Self::Identity(_) | Self::Login | Self::Opinion(..) | Self::Permission | Self::Ping => {
                SendOrder::Ahead
            }
        }
    }

    /// Whether it is about who we are: the answer counts before we were let in.
    pub(super) fn introduces(&self) -> bool {
        matches!(self, Self::Identity(_) | Self::Login)
    }
}
