//! The purpose of each outgoing request in standalone mode. It determines how the reply is handled, and whether the
//! request waits for the state to be durable.

use crate::{group::master_change::transaction::Courtesy, link::SendOrder};

/// The purpose of a request to a server or another sentinel.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) enum Purpose {
    /// `AUTH`, the first command on a connection.
    Login,
    /// `INFO`, to identify a server that rejected the login with this error.
    Identity(String),
    /// A command whose reply is ignored.
    #[default]
    Nothing,
    Ping,
    Info,
    /// A hello.
    Hello,
    /// A command in a role change, including its `EXEC` unless that is a [`Self::Role`].
    Order,
    /// An optional command in a role change.
    Courtesy(Courtesy),
    /// `CLIENT PAUSE`, for a switchover in this epoch.
    Hold(u64),
    /// `CLIENT UNPAUSE`.
    Release,
    /// The `EXEC` of a role change by the leader of this epoch.
    Role(u64),
    /// Whether the peer considers this master down. With an epoch, also a request for its vote.
    Opinion(String, Option<u64>),
    /// Whether the peer lets this Duke request votes.
    Permission,
}

impl Purpose {
    /// When a request with this purpose may be sent.
    pub(super) fn send_order(&self) -> SendOrder {
        match self {
            // A hello may name a master that is not on disk yet.
            Self::Hello => SendOrder::Apart,
            Self::Nothing | Self::Order | Self::Courtesy(_) => SendOrder::Hold,
            // `INFO` must follow the role changes before it. A pause expires by itself, and any wait for the disk would
            // use up part of it.
            Self::Info | Self::Role(_) | Self::Hold(_) | Self::Release => SendOrder::Behind,
            Self::Identity(_) | Self::Login | Self::Opinion(..) | Self::Permission | Self::Ping => {
                SendOrder::Ahead
            }
        }
    }

    /// Whether the request is part of the login, so that its reply counts before that is complete.
    pub(super) fn introduces(&self) -> bool {
        matches!(self, Self::Identity(_) | Self::Login)
    }
}
