//! The desired and the observed state of a group, as every stage reads them. Pure.

use self::{
    config::ConfigRequirements, credentials::CredentialsRequirements, pods::PodsRequirements,
};
use crate::api::{Durability, names::Names};

pub(crate) mod backup;
pub mod config;
pub mod credentials;
pub(crate) mod maintenance;
pub(crate) mod mode;
pub(crate) mod pods;
pub(crate) mod remedy;
pub(crate) mod sizing;
pub(crate) mod tls;
pub(super) mod topology;
pub mod view;

/// The desired state of a group: the parts of the spec that the planner needs.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Requirements {
    /// The names of its objects.
    pub names: Names,
    /// The number of data pods.
    pub data: u16,
    /// The number of Dukes.
    pub dukes: u32,
    /// The backups that the spec asks for.
    pub(crate) backup: Option<backup::Request>,
    /// Its place in a cluster, if it is a shard.
    pub(crate) shard: Option<crate::api::shard::Shard>,
    /// What the operator may change automatically, and the updates that are available.
    pub(crate) maintenance: maintenance::Request,
    /// What the group is doing. The first stage of a plan sets it.
    pub(crate) activity: mode::Activity,
    pub(crate) config: ConfigRequirements,
    pub(crate) credentials: CredentialsRequirements,
    pub(crate) discovery: DiscoveryRequirements,
    pub(crate) pods: PodsRequirements,
    pub(crate) master: MasterRequirements,
    pub(crate) status: StatusRequirements,
}

impl Requirements {
    /// A group of this size that asks for nothing but its default binding Secret.
    pub(crate) fn new(names: Names, data: u16, dukes: u32) -> Self {
        Self {
            names,
            data,
            dukes,
            backup: None,
            shard: None,
            maintenance: maintenance::Request::default(),
            activity: mode::Activity::default(),
            config: ConfigRequirements::default(),
            credentials: CredentialsRequirements {
                binding: true,
                ..CredentialsRequirements::default()
            },
            discovery: DiscoveryRequirements::default(),
            pods: PodsRequirements::default(),
            master: MasterRequirements {
                quorum: None,
                durability: Durability::Async,
                has_default_durability: false,
                follow: crate::api::follow::Request::default(),
            },
            status: StatusRequirements::default(),
        }
    }

    /// The quorum for a group of `size` Dukes. Those that are yet to come do not raise it above a majority.
    #[must_use]
    pub fn quorum_of(&self, size: u32) -> u32 {
        let (majority, missing) = (size / 2 + 1, self.dukes.saturating_sub(size));
        let desired = self.master.quorum.unwrap_or(majority);
        let most = desired.saturating_sub(missing).max(majority);
        desired.min(most).clamp(1, size.max(1))
    }
}

/// How the master is chosen, and what it replicates from.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct MasterRequirements {
    /// How many Dukes must agree that the master is down, if that is not a simple majority.
    pub(crate) quorum: Option<u32>,
    /// The durability class of client writes.
    pub(crate) durability: Durability,
    /// Whether the spec omits the class, so that it depends on the number of data pods.
    pub(crate) has_default_durability: bool,
    /// The restore, standby or write fence that the spec asks for.
    pub(crate) follow: crate::api::follow::Request,
}

/// The addresses that clients receive.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct DiscoveryRequirements {
    /// The names of the external Services.
    pub(crate) external: Vec<String>,
    /// How long a new external address is not used, if the spec sets that.
    pub(crate) external_delay: Option<jiff::SignedDuration>,
    /// The request to announce hostnames.
    pub(crate) hostnames: Option<crate::api::discovery::request::Request>,
}

/// What only the status needs.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct StatusRequirements {
    /// The Helm values that set the spec. Empty unless the group comes from the chart.
    pub(crate) chart_values: String,
    /// The parts of the spec that probably do not do what the user meant.
    pub(crate) warnings: Vec<String>,
    /// The defaults that apply, for the status. The other fields already include them.
    pub(crate) defaults: Option<crate::api::defaults::Fragment>,
}
