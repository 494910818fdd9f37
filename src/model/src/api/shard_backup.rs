//! Backups and restores of a sharded Pipeline: its status, and its instructions to each shard.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{HeldBackup, RecoverableRange, Slots};

/// How a shard's backups and restores fit with those of the other shards.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShardBackups {
    /// UID that owns the shard's folder in the store, so that a shard that is added again can use it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// Only read the slot map of the restore's target, and copy no data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub survey: bool,
    /// Promote no restored server yet, because other shards may still fail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hold_promotion: bool,
    /// The time that `bootstrap.time: latest` means on all shards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest: Option<Time>,
    /// Take a backup unless one began after this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_after: Option<Time>,
    /// Take no backup for a gap in the archive, because more slots are about to move.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub expects_gaps: bool,
}

impl ShardBackups {
    /// Whether no field is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The progress of the restore with which a sharded Pipeline starts.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShardedRestore {
    /// `Surveying`, `Copying`, `Promoting` or `Done`.
    #[schemars(with = "String")]
    pub stage: RestoreStage,
    /// The slots of each shard in the restored data. Empty if nothing is restored.
    #[schemars(with = "Vec<String>")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub slot_map: Vec<Slots>,
}

impl ShardedRestore {
    /// Whether the number of shards and their slots must not change yet.
    #[must_use]
    pub fn is_under_way(&self) -> bool {
        self.stage != RestoreStage::Done
    }
}

/// How far a [`ShardedRestore`] is.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum RestoreStage {
    /// Only shard 0 exists. Its restore pod reads the slot map from the store.
    #[default]
    Surveying,
    /// The servers of all shards copy their data, and none is promoted.
    Copying,
    /// Every shard has its data, and promotes a server.
    Promoting,
    /// The restore is finished, and the cluster no longer depends on the store.
    Done,
}

/// What can be restored on all shards together.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShardedBackup {
    /// The common prefix of the shards' folders.
    pub store: String,
    /// Every shard has a verified backup from this time or later.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_backup: Option<Time>,
    /// Periods that the archives of all shards cover, newest first. A resharding ends one.
    #[serde(default)]
    pub recoverable: Vec<RecoverableRange>,
    /// The backups that the shards hold because data was lost after them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<HeldBackup>,
}
