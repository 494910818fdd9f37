//! The commands for a data server or its agent. Pure data.

use std::net::{IpAddr, SocketAddr};

use super::{Action, Step};
use crate::{
    api::{Slots, access::ClientAccess},
    redis_client::node::Expected,
    render::{ApplicationUser, Passwords},
};

/// A command for a data server or its agent.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ServerCommand {
    /// Change a shard's server.
    Cluster {
        /// The other shard that the server belongs to, if it is not one of this Pipeline.
        peer: Option<String>,
        verb: Verb,
    },
    /// Ask the agent of a terminating master to keep serving until it has a replica.
    DelayStop { uses_tls: bool },
    /// Remove an application user from a running server.
    DeleteUser {
        /// The user's name.
        name: String,
    },
    /// Promote a server in a bootstrap.
    Promote {
        /// The state that the server must still have.
        expected: Expected,
    },
    /// Set the master of a server that no Duke manages.
    Replicate {
        /// The run ID of the server process.
        run_id: String,
        /// The address to replicate from.
        master: SocketAddr,
        /// Whether the server may be a master now.
        demotes: bool,
    },
    /// Lift the restrictions of the user `default` on a running server.
    ResetClientRights {
        /// The ACL rules that replace them.
        rights: String,
    },
    /// Set the passwords of ordinary clients on a running server.
    SetClientAccess {
        /// The accepted passwords.
        access: ClientAccess,
        /// Whether they may run `CONFIG GET`.
        reads_config: bool,
    },
    /// Change a directive of a running server.
    SetNode {
        /// The run ID of the server process. The setting is lost when that ends.
        run_id: String,
        /// The directive.
        directive: String,
        /// Its value.
        value: String,
    },
    /// Set TLS directives on a running server, atomically.
    SetTls {
        /// The directives with their values.
        directives: Vec<(String, String)>,
    },
    /// Create or update an application user on a running server.
    SetUser {
        /// The run ID of the server process. The user may be lost when that ends.
        run_id: String,
        /// The user's name.
        name: String,
        /// The user.
        user: ApplicationUser,
    },
    /// Set the internal users' passwords on a running server, and the one with which it logs in to its master.
    TellPasswords {
        /// All internal passwords.
        passwords: Box<Passwords>,
    },
}

impl ServerCommand {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Cluster { verb, .. } => verb.name(),
            Self::DelayStop { .. } => "DelayStop",
            Self::DeleteUser { .. } => "DeleteUser",
            Self::Promote { .. } => "Promote",
            Self::Replicate { .. } => "Replicate",
            Self::ResetClientRights { .. } => "ResetClientRights",
            Self::SetClientAccess { .. } => "SetClientAccess",
            Self::SetNode { .. } => "SetNode",
            Self::SetTls { .. } => "SetTls",
            Self::SetUser { .. } => "SetUser",
            Self::TellPasswords { .. } => "TellPasswords",
        }
    }

    /// A bootstrap fences, forgets, promotes and settles the slots before the Dukes hear of it.
    pub(super) fn is_foundation(&self) -> bool {
        matches!(
            self,
            Self::Promote { .. }
                | Self::Cluster { peer: Some(_), .. }
                | Self::Cluster {
                    verb: Verb::Fence { .. } | Verb::TakeOver { .. } | Verb::SettleSlots(_),
                    ..
                }
        )
    }
}

/// A command that only a server in Cluster mode needs.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Verb {
    /// Disconnect all Dukes, which drops their commands in flight. Then forget these node IDs, if the server still has this role.
    Fence {
        is_master: bool,
        rivals: Vec<String>,
    },
    /// Forget these node IDs.
    Forget(Vec<String>),
    /// Meet these masters, if the server still has this node ID.
    Meet { id: String, masters: Vec<IpAddr> },
    /// Hold exactly these slots, while the server is the only master that it knows.
    SettleSlots(Slots),
    /// Become master, and forget these node IDs.
    TakeOver {
        expected: Expected,
        predecessors: Vec<String>,
    },
}

impl Verb {
    /// The command as a step for a server of this Pipeline, or of the shard `peer`.
    pub(crate) fn step(self, peer: Option<&str>, address: SocketAddr, why: String) -> Step {
        let command = ServerCommand::Cluster {
            peer: peer.map(str::to_owned),
            verb: self,
        };
        Step::new(Action::Server(address, command), why)
    }

    /// The log field and metric label.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Fence { .. } => "FenceServer",
            Self::Forget(_) => "ForgetNodes",
            Self::Meet { .. } => "MeetNodes",
            Self::SettleSlots(_) => "SettleSlots",
            Self::TakeOver { .. } => "Promote",
        }
    }
}
