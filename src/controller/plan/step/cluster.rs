//! The commands that only a shard needs. Pure data.

use std::net::{IpAddr, SocketAddr};

use super::{Action, Step, maintenance::Task};
use crate::{
    api::{ShardSpec, Slots},
    redis_client::node::Expected,
};

/// A command to one server or Duke.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ClusterCommand {
    pub(crate) address: SocketAddr,
    /// The other shard that the server belongs to, if it is not one of this Pipeline.
    pub(crate) peer: Option<String>,
    pub(crate) verb: Verb,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Verb {
    /// Give a Duke the slots and the open step.
    AssignSlots(Box<ShardSpec>),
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
    /// The command as a step for a pod of this Pipeline, or of the shard `peer`.
    pub(crate) fn step(
        self,
        peer: Option<&str>,
        pod: &str,
        address: SocketAddr,
        why: String,
    ) -> Step {
        let command = ClusterCommand {
            address,
            peer: peer.map(str::to_owned),
            verb: self,
        };
        Task::Cluster(Box::new(command)).step(pod, "", why)
    }

    /// The log field and metric label.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::AssignSlots(_) => "AssignSlots",
            Self::Fence { .. } => "FenceServer",
            Self::Forget(_) => "ForgetNodes",
            Self::Meet { .. } => "MeetNodes",
            Self::SettleSlots(_) => "SettleSlots",
            Self::TakeOver { .. } => "Promote",
        }
    }
}

impl ClusterCommand {
    /// Whether later steps build on it. A bootstrap fences, forgets, promotes and settles the slots before the Dukes hear of it.
    pub(super) fn is_foundation(&self) -> bool {
        self.peer.is_some()
            || matches!(
                self.verb,
                Verb::Fence { .. } | Verb::TakeOver { .. } | Verb::SettleSlots(_)
            )
    }
}

impl Action {
    /// The cluster command, if the action is one.
    pub(crate) fn cluster_command(&self) -> Option<&ClusterCommand> {
        if let Self::Maintain(maintenance) = self
            && let Task::Cluster(command) = &maintenance.task
        {
            return Some(command);
        }
        None
    }
}
