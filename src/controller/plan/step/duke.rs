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
    /// Ask a Duke for a switchover, if `from` is still the master.
    FailOver {
        /// The current master.
        from: SocketAddr,
        /// The new master. Defaults to the best replica.
        to: Option<SocketAddr>,
    },
    /// Give a Duke its initial election state in a bootstrap.
    SeedDuke {
        /// The generation, epoch and master.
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
    /// Send a Duke the external addresses of all data servers.
    TellExternal {
        /// The external addresses, by server address.
        addresses: BTreeMap<SocketAddr, ExternalAddress>,
    },
    /// Send a Duke the list of data servers.
    TellNodes {
        /// The version of the list.
        version: u64,
        /// The servers' addresses.
        nodes: Vec<SocketAddr>,
    },
    /// Send a Duke the list of Dukes.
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
