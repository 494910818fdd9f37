//! Tags each outgoing request with its purpose.
//!
//! The purpose selects the handler for the reply, and decides whether the request waits for the state file. Repointing
//! commands and hellos wait until the master that they name is durable, except the hellos in which a leader announces
//! its own promotion of a server, which durable votes already back. Monitoring must not wait, or a slow disk would make
//! healthy peers look dead.

use duke_proof::Nonce;

use crate::{link::SendOrder, time::Time};

/// Why a request was sent.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Purpose {
    /// `AUTH`, the first request on a link to a data server.
    Login,
    /// `DUKE CHALLENGE` with this nonce, the first request on a link to another Duke.
    Challenge(Nonce),
    /// `DUKE PROVE`, with this Duke's nonce and the peer's.
    Proof([Nonce; 2]),
    /// A request that waits for the disk, and whose reply is only checked for an error.
    #[default]
    Nothing,
    /// A hello that need not wait for the disk. Its reply is only checked for an error.
    News,
    /// PING.
    Ping,
    /// `INFO`, requested at this time.
    Info(Time),
    /// `CLUSTER NODES`, which precedes INFO in Cluster mode.
    ClusterView,
    /// `CONFIG GET` of the replication settings, which also precedes INFO in Cluster mode.
    ReplicationUser,
    /// A command that need not wait for the disk, usually part of a transaction. Its reply is only checked for an
    /// error.
    Part,
    /// `CLIENT PAUSE` on the master, for a switchover in this epoch.
    Hold(u64),
    /// The `EXEC` with which the leader of this epoch changes a server's role.
    Role(u64),
    /// The `EXEC` that repoints a server at the master.
    Pointing,
    /// BGSAVE on the last copy of the data.
    Snapshot,
    /// `SENTINEL is-master-down-by-addr`, with the epoch if it requests a vote.
    Opinion(Option<u64>),
    /// `DUKE RECOVER`.
    Recovery,
}

impl Purpose {
    /// When a request with this purpose may be sent.
    pub(crate) fn send_order(self) -> SendOrder {
        match self {
            Self::Nothing | Self::Pointing => SendOrder::Hold,
            // Requests for a server's state must follow the commands that change it. A leader's commands need not wait
            // for the disk: its vote is already durable, and the group has no master meanwhile.
            Self::Info(_)
            | Self::ClusterView
            | Self::ReplicationUser
            | Self::News
            | Self::Part
            | Self::Hold(_)
            | Self::Role(_)
            | Self::Snapshot => SendOrder::Behind,
            Self::Challenge(_)
            | Self::Login
            | Self::Opinion(_)
            | Self::Ping
            | Self::Proof(_)
            | Self::Recovery => SendOrder::Ahead,
        }
    }

    /// Whether the request reads a server's state.
    pub(crate) fn is_info(&self) -> bool {
        matches!(
            self,
            Self::Info(_) | Self::ClusterView | Self::ReplicationUser
        )
    }

    /// Whether the request is part of the login, so that its reply counts on a link that is not yet authenticated.
    pub(crate) fn introduces(&self) -> bool {
        matches!(self, Self::Challenge(_) | Self::Login | Self::Proof(_))
    }
}
