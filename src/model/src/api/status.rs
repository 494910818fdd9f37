//! The status that the operator reports for a Pipeline.
//!
//! Most fields record observations. Some are state that later reconciles act on, such as the last master, the stage of a restore
//! or standby, automatic updates and the announced hostnames. [`PipelineStatus::seed_generation`] is incremented before a
//! bootstrap so that only one of two concurrent operators can perform it.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

pub use self::{
    backup::{ArchiveGap, ArchivedFlush, BackupStatus, HeldBackup, RecoverableRange, StoredBackup},
    deprecated::LastFailover,
    external::ExternalEndpoint,
    follow::{BackupStoreStatus, FollowStage, FollowStatus},
    workload::{MemoryStatus, SyncProgress},
};
use super::{
    Durability, class::GroupClass, defaults::Fragment, discovery::DiscoveryStatus,
    maintenance::MaintenanceStatus,
};

mod backup;
mod deprecated;
mod external;
mod follow;
pub(super) mod truth;
mod workload;

/// The number of master changes that a status keeps.
const FAILOVERS_MAX: usize = 10;

/// The observed state of a Pipeline.
#[derive(Clone, Debug, Default, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
// Only the operator writes the status, always as a whole. Without `atomic`, the API server would track an owner for each
// field and process them all on every write.
#[schemars(extend("x-kubernetes-map-type" = "atomic"))]
pub struct PipelineStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,

    /// Number of times the operator has bootstrapped the group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed_generation: Option<i64>,

    /// Epoch in which the current master was elected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<i64>,

    /// Name of the master pod. Absent while there is no master.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub master: Option<String>,

    /// Address of the master, as `ip:port`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub master_address: Option<String>,

    /// When the current master was promoted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub master_since: Option<Time>,

    /// Target pod of a pending switchover request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_master: Option<String>,

    /// The most recent master, which locates the newest data after a total outage. Cleared only when a restore or standby
    /// replaces the data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_master: Option<LastMaster>,

    /// Ready and desired data pods, such as `3/3`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas_column: Option<String>,

    /// Ready and desired Dukes, such as `3/3`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dukes_column: Option<String>,

    /// Data pods that are ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_replicas: Option<i32>,

    /// Data pods that exist.
    #[serde(default, deserialize_with = "number_or_nothing")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i32>,

    /// Dukes that are ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_dukes: Option<i32>,

    /// Dukes that exist.
    #[serde(default, deserialize_with = "number_or_nothing")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dukes: Option<i32>,

    /// Last reported state of each server.
    #[serde(default)]
    pub nodes: Vec<Node>,

    /// Data pods that await a restart for a new revision or a start-only directive.
    #[serde(default)]
    pub pending_restart: Vec<String>,

    /// What blocks the operator's next steps.
    #[serde(default)]
    pub waiting_for: Vec<String>,

    /// The image of the master's server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// The version of the master's server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_version: Option<String>,

    /// Selects the data pods, for the scale subresource.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,

    /// Summary: `Pending`, `Ready`, `Updating`, `FailingOver`, `Degraded`, `Invalid`, `Paused`,
    /// `Hibernating`, `Hibernated` or `Deleting`.
    /// Automation should read `conditions`.
    #[schemars(with = "Option<String>")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<Phase>,

    /// Why the phase is not `Ready`, and the remedy. With `Ready`, any caveat, such as `readOnly`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase_reason: Option<String>,

    /// Standard Kubernetes conditions.
    #[serde(default)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,

    /// The last ten changes of master, the newest first.
    #[serde(default)]
    pub failovers: Vec<Failover>,

    /// Pods that hold, or last held, the data. Used for recovery, and updated only while there is a
    /// master.
    #[serde(default)]
    pub data_nodes: Vec<DataNode>,

    /// The group's replication IDs, newest first, used to compare restarted servers.
    #[serde(default)]
    pub histories: Vec<String>,

    /// The Service Binding Secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<BindingReference>,

    /// Addresses for clients outside the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub external: Vec<ExternalEndpoint>,

    /// Whether the master ever held a key. If so, an empty bootstrap is reported as data loss.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub had_data: Option<bool>,

    /// Durability class under which the master last accepted writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub durability: Option<Durability>,

    /// The master's last observed `appendfsync`, with `AckedDurable`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub append_fsync: Option<String>,

    /// Whether the Dukes have run on three nodes since the last spec change. If so, the operator
    /// spreads them again after drains.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub was_spread: Option<bool>,

    /// The memory and buffer sizes that the operator derived.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<MemoryStatus>,

    /// Capacity of the smallest volume.
    #[schemars(length(max = 32))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_size: Option<String>,

    /// The class that PVCs are moved to, after a change of the spec.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_storage_class: Option<String>,
    /// The storage class in the StatefulSet's claim template. Empty if the template names none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template_storage_class: Option<String>,

    /// UIDs of the data pods that are known to have stopped for hibernation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopped_pods: Vec<String>,

    /// What can be restored from the store of `spec.backup`, newest first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,

    /// Progress of `spec.bootstrap`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore: Option<FollowStatus>,

    /// Progress of `spec.standby`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<FollowStatus>,

    /// The state of a shard in its cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<Box<super::ShardStatus>>,

    /// What the operator has changed, or is about to change, without an edit of the spec.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Box<MaintenanceStatus>>,

    /// The hostnames of `spec.discovery`, once they resolve and the certificate covers them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub discovery: Option<DiscoveryStatus>,

    /// The defaults that apply because the spec does not set these fields. Absent in a group that was created without defaults.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-kubernetes-preserve-unknown-fields" = true))]
    pub defaults: Option<Fragment>,

    /// What the group has from its `PipelineClass`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<Box<GroupClass>>,

    /// No longer written: use `seedGeneration`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,

    /// No longer written: use `failovers`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failover: Option<LastFailover>,

    /// No longer written: use `replicas`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total_replicas: Option<i32>,

    /// No longer written: use `dukes`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total_dukes: Option<i32>,

    /// The fields of a newer CRD.
    #[serde(flatten)]
    #[schemars(skip)]
    pub unknown: Map<String, Value>,
}

/// Reads anything but a number as absent, because earlier operator versions stored column text in these fields.
fn number_or_nothing<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i32>, D::Error> {
    let written = Value::deserialize(deserializer)?;
    Ok(written.as_i64().and_then(|number| number.try_into().ok()))
}

impl PipelineStatus {
    /// Whether both record the same decisions for the next reconcile.
    #[must_use]
    pub fn has_decisions_of(&self, other: &Self) -> bool {
        self.maintenance == other.maintenance
            && self.discovery == other.discovery
            && self.defaults == other.defaults
            && self.class == other.class
    }

    /// Records the newest master change, and drops the oldest when the list is full.
    pub fn add_failover(&mut self, failover: Failover) {
        self.failovers.insert(0, failover);
        self.failovers.truncate(FAILOVERS_MAX);
    }
}

/// A Secret of the Pipeline's namespace.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct BindingReference {
    /// Name of the Secret.
    pub name: String,
}

/// The state of one server.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    /// Pod name.
    pub pod: String,

    /// `master` or `replica`. Absent while the server is unreachable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,

    /// Replication offset in bytes. Refreshed only when other server state changes, or while no server is master.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offset: Option<i64>,

    /// Number of keys. Refreshed together with `offset`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keys: Option<i64>,

    /// Whether the server is the master or a synchronized replica.
    #[serde(default)]
    pub in_sync: bool,

    /// Whether the replica's link to the master is up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link_up: Option<bool>,

    /// Replication lag in bytes, as a power of two; 0 below 1 MiB. Absent while the replication IDs
    /// differ.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_bytes: Option<i64>,

    /// The progress of a running full sync, or of loading data from disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync: Option<SyncProgress>,

    /// Server version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,

    /// StatefulSet revision of the pod.
    pub revision: String,

    /// Kubernetes node of the pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,

    /// Zone of the node. Before Kubernetes 1.35, the operator needs permission to get Nodes for this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

/// A pod that holds, or last held, the data.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DataNode {
    /// Pod name.
    pub pod: String,

    /// Pod UID.
    pub uid: String,

    /// Kubernetes node of the pod.
    pub node: String,

    /// Server address, as `ip:port`.
    pub address: String,

    /// UID of the PVC, if the data outlives the pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim: Option<String>,

    /// Run ID of the server process.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_id: Option<String>,

    /// Run ID of the last process seen to catch up, where writes are confirmed. Only it and its
    /// clean restarts count as holding all acknowledged writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caught_up: Option<String>,

    /// Whether the server was in sync when last observed.
    #[serde(default)]
    pub in_sync: bool,
}

/// A master of the past or the present.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LastMaster {
    /// Pod name.
    pub pod: String,

    /// Server address, as `ip:port`.
    pub address: String,
}

/// A change of master.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Failover {
    /// The epoch in which the new master was elected.
    pub epoch: i64,

    /// Previous master pod. Empty for the first master.
    #[serde(default)]
    pub from: String,

    /// The pod that became master.
    pub to: String,

    /// `Outage` (failover), `Order` (switchover), `Seeding` (bootstrap) or `Unknown`.
    #[schemars(with = "String")]
    pub kind: FailoverKind,

    /// Why the master changed.
    #[serde(default)]
    pub cause: String,

    /// When the operator observed the change.
    pub time: Time,

    /// Why the Dukes considered the previous master down, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<String>,

    /// Duration of each consecutive stage. Absent if the leading Duke stopped before reporting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timings: Option<Timings>,

    /// Unreplicated data that the previous master discarded on rejoining, in bytes, including
    /// replication pings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discarded_bytes: Option<i64>,
}

/// How long the parts of a change of master took, in milliseconds, one after the other.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Timings {
    /// From the master's last sign of life until a Duke marked it down, in milliseconds. Absent for
    /// switchovers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detection: Option<i64>,

    /// Until a quorum agreed, in milliseconds. Absent for switchovers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agreement: Option<i64>,

    /// Until the Dukes elected a leader, in milliseconds.
    pub election: i64,

    /// Until the leader sent the promotion, in milliseconds. Includes a healthy master stepping
    /// down.
    pub selection: i64,

    /// Until the new master accepted writes, in milliseconds.
    pub promotion: i64,
}

impl Timings {
    /// The stages that occurred, each with its field name and duration.
    pub fn stages(&self) -> impl Iterator<Item = (&'static str, Duration)> {
        let stages = [
            ("detection", self.detection),
            ("agreement", self.agreement),
            ("election", Some(self.election)),
            ("selection", Some(self.selection)),
            ("promotion", Some(self.promotion)),
        ];
        let took = |ms: i64| Duration::from_millis(u64::try_from(ms).unwrap_or(0));
        let stages = stages.into_iter();
        stages.filter_map(move |(name, ms)| Some((name, took(ms?))))
    }

    /// The total duration of all stages.
    #[must_use]
    pub fn total(&self) -> Duration {
        self.stages().map(|(_, took)| took).sum()
    }
}

/// The cause of a master change.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum FailoverKind {
    /// A failover: the Dukes considered the master down.
    Outage,
    /// A switchover from a running master, requested by a user, by the operator or because its pod was terminating.
    Order,
    /// A bootstrap: no majority of Dukes could hold an election, so the operator selected the master.
    Seeding,
    /// The operator did not observe the cause, for example because it was not running. Also any value written by a newer operator.
    #[serde(other)]
    Unknown,
}

impl FailoverKind {
    /// The value in the status.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Outage => "Outage",
            Self::Order => "Order",
            Self::Seeding => "Seeding",
            Self::Unknown => "Unknown",
        }
    }
}

/// A one-word summary of a Pipeline's state, worst first.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum Phase {
    /// The spec is invalid. The condition `SpecAccepted` gives the reason.
    Invalid,
    /// The group has not been ready since its creation.
    #[default]
    Pending,
    /// There is no master now; the Dukes are replacing it.
    FailingOver,
    /// There is a fault that no routine change of pods or settings explains, or data was lost.
    Degraded,
    /// A rolling update, scaling or a requested switchover is under way, and nothing blocks it.
    Updating,
    /// The group is in its desired state.
    Ready,
    /// It is being deleted.
    Deleting,
    /// Changes to pods and volumes are held back.
    Paused,
    /// The pods are stopping for hibernation.
    Hibernating,
    /// No pod runs, and the volumes are kept.
    Hibernated,
    /// A value written by a newer operator.
    #[serde(other)]
    Unknown,
}

impl Phase {
    /// The value in the status.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Invalid => "Invalid",
            Self::Pending => "Pending",
            Self::FailingOver => "FailingOver",
            Self::Degraded => "Degraded",
            Self::Updating => "Updating",
            Self::Ready => "Ready",
            Self::Deleting => "Deleting",
            Self::Paused => "Paused",
            Self::Hibernating => "Hibernating",
            Self::Hibernated => "Hibernated",
            Self::Unknown => "Unknown",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_of_a_newer_operator_is_readable() {
        let text = r#"{"phase": "Teleporting", "moons": 3}"#;
        let status: PipelineStatus = serde_json::from_str(text).unwrap();
        assert_eq!(status.phase, Some(Phase::Unknown));
    }

    #[test]
    fn a_status_of_an_older_operator_is_readable() {
        let text = r#"{"lastFailover": {"from": "a", "to": "b", "epoch": 3, "time": "2026-12-01T08:00:00Z"}}"#;
        let status: PipelineStatus = serde_json::from_str(text).unwrap();
        assert_eq!(status.last_failover.unwrap().to, "b");
    }

    #[test]
    fn the_last_changes_of_master_are_kept_newest_first() {
        let mut status = PipelineStatus::default();
        for epoch in 1..=12 {
            status.add_failover(Failover {
                epoch,
                from: String::new(),
                to: "pipeline-tea-0".to_owned(),
                kind: FailoverKind::Outage,
                cause: String::new(),
                time: Time(jiff::Timestamp::UNIX_EPOCH),
                evidence: None,
                timings: None,
                discarded_bytes: None,
            });
        }
        let epochs: Vec<i64> = status.failovers.iter().map(|one| one.epoch).collect();
        assert_eq!(epochs, [12, 11, 10, 9, 8, 7, 6, 5, 4, 3]);
    }

    #[test]
    fn what_a_change_came_from_is_written_as_its_word() {
        for kind in [
            FailoverKind::Outage,
            FailoverKind::Order,
            FailoverKind::Seeding,
            FailoverKind::Unknown,
        ] {
            assert_eq!(serde_json::to_value(kind).unwrap(), kind.as_str());
        }
        let newer: FailoverKind = serde_json::from_str(r#""Whim""#).unwrap();
        assert_eq!(newer, FailoverKind::Unknown);
    }

    /// A status is replaced whole, and the API server would keep a `null`.
    #[test]
    fn what_is_absent_is_not_written() {
        let absent = serde_json::to_value(PipelineStatus::default()).unwrap();
        for (field, value) in absent.as_object().unwrap() {
            assert!(!value.is_null(), "{field}");
        }
    }

    #[test]
    fn a_phase_is_written_as_its_word() {
        for phase in [
            Phase::Invalid,
            Phase::Pending,
            Phase::FailingOver,
            Phase::Ready,
        ] {
            assert_eq!(serde_json::to_value(phase).unwrap(), phase.as_str());
        }
    }
}
