//! The desired and the observed state of a group, as every stage reads them. Pure.

use std::collections::BTreeMap;

use self::{config::ConfigFile, credentials::PasswordStatus, pods::OnePod, tls::Wish};
use crate::{
    api::{Durability, names::Names},
    controller::client_access::{
        Decision, binding::Bindings, overwritten::PasswordHistory, user::UserDecision,
    },
};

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

/// What a plan has to reach: the spec, reduced to what plans look at.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Requirements {
    /// The names of its objects.
    pub names: Names,
    /// How many data pods.
    pub data: u16,
    /// How many Dukes.
    pub dukes: u32,
    /// Set if the spec has no Dukes. The first stage of a plan then adds the borrowed pods to both numbers.
    pub(crate) one_pod: Option<OnePod>,
    /// How many Dukes must agree that the master is down, if the user says so.
    pub quorum: Option<u32>,
    /// Directives for running data nodes, those that go back to their defaults because the spec no
    /// longer names them included.
    pub live: BTreeMap<String, String>,
    /// The data servers' configuration file.
    pub file: ConfigFile,
    /// Sentinel settings for running Dukes.
    pub duke_settings: BTreeMap<String, String>,
    /// What is promised of clients' writes.
    pub durability: Durability,
    /// Whether the spec leaves that to the number of data pods.
    pub has_default_durability: bool,
    /// Whether a data pod that is stopped in order finds its data again when it is back.
    pub persists: bool,
    /// Which changes the operator may make, and how.
    pub(crate) lifecycle: crate::api::Lifecycle,
    /// What the spec asks of the servers' memory; none if the spec cannot be followed.
    pub(crate) sizing: Option<sizing::Request>,
    /// The backups that the spec asks for.
    pub(crate) backup: Option<backup::Request>,
    /// What is known of the system users' passwords.
    pub passwords: PasswordStatus,
    /// Who may log in as an ordinary client; none if the spec cannot be followed.
    pub clients: Option<Decision>,
    /// The users of applications, by name.
    pub users: BTreeMap<String, UserDecision>,
    /// Which passwords of both were written over.
    pub history: PasswordHistory,
    /// Whether a Secret tells applications how to reach the group.
    pub binding: bool,
    /// The Secrets of `spec.bindings`.
    pub(crate) bindings: Bindings,
    /// The names of the external Services.
    pub(crate) external: Vec<String>,
    /// How long a new external address is not used, if the spec sets that.
    pub(crate) external_delay: Option<jiff::SignedDuration>,
    /// The request to announce hostnames.
    pub(crate) hostnames: Option<crate::api::discovery::request::Request>,
    /// How the group is to be encrypted; none for one that has nothing to do with TLS.
    pub encryption: Option<Wish>,
    /// The restore, standby or write fence that the spec asks for.
    pub(crate) follow: crate::api::follow::Request,
    /// Its place in a cluster, if it is a shard.
    pub(crate) shard: Option<crate::api::shard::Shard>,
    /// The Helm values that set the spec. Empty unless the group comes from the chart.
    pub(crate) chart_values: String,
    /// What the operator may change by itself, and what it has to offer.
    pub(crate) maintenance: maintenance::Request,
    /// The parts of the spec that probably do not do what the user meant.
    pub(crate) warnings: Vec<String>,
    /// The defaults that apply, for the status. The other fields already include them.
    pub(crate) defaults: Option<crate::api::defaults::Fragment>,
    /// What the group is doing. The first stage of a plan sets it.
    pub(crate) activity: mode::Activity,
}

impl Requirements {
    /// The quorum for a group of `size` Dukes. Those that are yet to come do not raise it above a majority.
    #[must_use]
    pub fn quorum_of(&self, size: u32) -> u32 {
        let (majority, missing) = (size / 2 + 1, self.dukes.saturating_sub(size));
        let wanted = self.quorum.unwrap_or(majority);
        let most = wanted.saturating_sub(missing).max(majority);
        wanted.min(most).clamp(1, size.max(1))
    }
}
