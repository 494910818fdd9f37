//! The progress of a restore or a standby.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The progress of a restore or a standby.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FollowStatus {
    /// `Pending`, `Demoting`, `Following`, `Promoting` or `Promoted`.
    #[schemars(with = "String")]
    pub stage: FollowStage,

    /// The backup or server that the data comes from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,

    /// Seconds by which a standby trails its source, rounded down to a power of two.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<i64>,

    /// When a standby last received data. Present only after it lost its source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_contact: Option<Time>,

    /// Replication ID of a standby's data. A source that does not continue it is refused. If a new group with backups
    /// found data on its volumes, that data's replication IDs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<String>,

    /// Whether a standby's source rejects writes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fenced: bool,

    /// Problems to fix before promoting a standby, or the writes that a restore lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<String>,

    /// `REPLICATION_ID:OFFSET` that the first master must have. Absent in a forced promotion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,

    /// The part that the store of `spec.backup` has in a restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_store: Option<BackupStoreStatus>,
}

/// A restore either uses the store of `spec.backup`, or has checked it for data that is newer than `spec.bootstrap`.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupStoreStatus {
    /// The store's location.
    #[serde(default)]
    pub store: String,

    /// Whether the data comes from that store.
    #[serde(default)]
    pub is_source: bool,

    /// The time of the newest state that a Pipeline of this namespace and name has stored there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest: Option<Time>,
}

/// The stage of a restore or a standby. The operator records each stage before it acts on it.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum FollowStage {
    /// The operator checks the source and looks for existing data. No server was changed.
    #[default]
    Pending,
    /// The Dukes of a group that had a master are stopping.
    Demoting,
    /// All servers replicate from the restore or link pod.
    Following,
    /// The servers stop replicating, and one becomes master.
    Promoting,
    /// The group has its own master and no longer follows the source.
    Promoted,
}

impl FollowStage {
    /// Whether the servers may hold an incomplete copy of the source.
    #[must_use]
    pub fn is_under_way(self) -> bool {
        matches!(self, Self::Demoting | Self::Following | Self::Promoting)
    }
}
