//! What a request of a closed group is for, and whether it has to wait for the disk.

use duke_proof::Nonce;

use crate::{link::SendOrder, time::Time};

/// What a request was for.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Purpose {
    /// AUTH, the first thing said on a connection to a data node.
    Login,
    /// `DUKE CHALLENGE` with this nonce, the first thing said on a connection to another Duke.
    Challenge(Nonce),
    /// `DUKE PROVE`, in the exchange with these nonces, ours first.
    Proof([Nonce; 2]),
    /// Its answer tells nothing.
    #[default]
    Nothing,
    /// A hello that need not wait for the disk; its answer tells nothing.
    News,
    /// PING.
    Ping,
    /// INFO, asked then.
    Info(Time),
    /// `CLUSTER NODES`, which precedes INFO in Cluster mode.
    ClusterView,
    /// `CONFIG GET` of the replication settings, likewise.
    ReplicationUser,
    /// Part of an order that need not wait for the disk; its answer tells nothing.
    Part,
    /// That the master holds its clients' writes, for a switchover in this epoch.
    Hold(u64),
    /// The EXEC that gives a node another role, by whoever leads in this epoch.
    Role(u64),
    /// The EXEC that points a node at the master.
    Pointing,
    /// BGSAVE on the last copy of the data.
    Snapshot,
    /// Whether the peer finds the master down, and its vote, asked for in this epoch or not at all.
    Opinion(Option<u64>),
    /// `DUKE RECOVER`.
    Recovery,
}

impl Purpose {
    /// When a request of this purpose may leave.
    pub(crate) fn send_order(self) -> SendOrder {
        match self {
            Self::Nothing | Self::Pointing => SendOrder::Hold,
            // What a node says of itself must be asked behind the orders that change it.
            // Whoever leads a succession goes by a vote that is durable, and there is no master meanwhile.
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

    /// Whether a node is to say what it is.
    pub(crate) fn is_info(&self) -> bool {
        matches!(
            self,
            Self::Info(_) | Self::ClusterView | Self::ReplicationUser
        )
    }

    /// Whether it is about who we are: the answer counts before we were let in.
    pub(crate) fn introduces(&self) -> bool {
        matches!(self, Self::Challenge(_) | Self::Login | Self::Proof(_))
    }
}
