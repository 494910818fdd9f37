//! The commands for a Duke. Pure data.

use std::{collections::BTreeMap, net::SocketAddr};

use duke_core::ExternalAddress;

use crate::{
    api::ShardSpec,
    redis_client::duke::{Member, Roster, Seed},
};

/// A command for a Duke.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum DukeCommand {
    /// Give a shard's Duke the slots and the open step.
    AssignSlots(Box<ShardSpec>),
    /// Ask a Duke to move the master away from a data node, if it is the master still.
    FailOver {
        /// The data node.
        from: SocketAddr,
        /// Where it is to be master next; whoever is best if nobody said so.
        to: Option<SocketAddr>,
    },
    /// Give a Duke memory of the group.
    SeedDuke {
        /// What it has to know.
        seed: Seed,
        /// How many Dukes must agree that the master is down.
        quorum: u32,
        /// All Dukes of the group from now on.
        members: Vec<Member>,
    },
    /// Change a Sentinel setting of a Duke.
    SetDuke {
        /// The option's name.
        option: String,
        /// Its value.
        value: String,
    },
    /// Send a Duke the external addresses of all data nodes.
    TellExternal {
        /// The addresses, by data node.
        addresses: BTreeMap<SocketAddr, ExternalAddress>,
    },
    /// Tell a Duke all data nodes.
    TellNodes {
        /// The number of the list.
        version: u64,
        /// All of them.
        nodes: Vec<SocketAddr>,
    },
    /// Tell a Duke all Dukes.
    TellRoster {
        /// The list.
        roster: Roster,
    },
}

impl DukeCommand {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::AssignSlots(_) => "AssignSlots",
            Self::FailOver { .. } => "FailOver",
            Self::SeedDuke { .. } => "SeedDuke",
            Self::SetDuke { .. } => "SetDuke",
            Self::TellExternal { .. } => "TellExternal",
            Self::TellNodes { .. } => "TellNodes",
            Self::TellRoster { .. } => "TellRoster",
        }
    }
}
