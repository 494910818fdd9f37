//! The contract between a sharded Pipeline and the Pipeline of each of its shards.

use std::{collections::BTreeMap, ops::Deref};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{label, shard_backup::ShardBackups, slots::Slots};

/// The most shards of a cluster.
pub const SHARDS_MAX: u16 = 32;

/// Makes the Pipeline one shard of a cluster. Only the operator sets it.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShardSpec {
    /// Name of the sharded Pipeline. Immutable.
    #[schemars(length(min = 1, max = 40))]
    pub parent: String,
    /// Number of the shard, from 0. Immutable.
    #[schemars(with = "i32", range(min = 0, max = 31))]
    pub index: u16,
    /// The parent's additional Services, whose names a certificate in `tls.secretName` may have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parent_services: Vec<String>,
    /// Hash slots of the shard, such as `0-5460,6000`. An open step does not change them yet.
    #[schemars(with = "String")]
    #[serde(default)]
    pub slots: Slots,
    /// Version of the slot map. It increases whenever `slots` or `step` changes.
    #[serde(default)]
    pub version: i64,
    /// The open resharding step, if this shard is its source or target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<ShardStep>,
    /// Whether a rolling update may restart serving pods now. One shard updates at a time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_update: bool,
    /// Whether other network policies decide which clients reach the data pods. Otherwise the policy that
    /// protects the cluster bus admits every source to the other ports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub isolated: Option<bool>,
    /// How its backups and restores fit with those of the other shards.
    #[serde(default, skip_serializing_if = "ShardBackups::is_empty")]
    pub backups: ShardBackups,
    /// Whether a standby only reads its source's slot map, and copies no data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub surveys_source: bool,
    /// Whether a standby may promote a server, because all shards are ready for that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_promote: bool,
}

/// Slots that are being migrated.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct ShardStep {
    /// The slots.
    #[schemars(with = "String")]
    pub slots: Slots,
    /// Index of the source shard.
    #[schemars(with = "i32", range(min = 0, max = 31))]
    pub from: u16,
    /// Index of the target shard.
    #[schemars(with = "i32", range(min = 0, max = 31))]
    pub to: u16,
}

/// The state of a shard in its cluster.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShardStatus {
    /// Cluster node IDs of the servers that may be running. Each start creates a new one.
    #[serde(default)]
    pub identities: Vec<ShardIdentity>,
    /// Hash slots that the master holds. Absent while there is no master.
    #[schemars(with = "Option<String>")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slots: Option<Slots>,
    /// The `spec.shard.version` that all Dukes hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duke_version: Option<i64>,
    /// Whether the masters of the other shards know this shard's servers.
    #[serde(default)]
    pub joined: bool,
    /// Whether a rolling update has pods left to restart.
    #[serde(default)]
    pub update_pending: bool,
    /// The master's `cluster_state`: `ok` or `fail`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_state: Option<String>,
    /// The slots of each shard in the data to restore, while `spec.shard.backups.survey` is set.
    #[schemars(with = "Vec<String>")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restore_slot_map: Vec<Slots>,
    /// The slots of each master of a standby's source, while `spec.shard.surveysSource` is set.
    #[schemars(with = "Vec<String>")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub source_slot_map: Vec<Slots>,
}

/// The identity of one server process in the cluster.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct ShardIdentity {
    /// Pod name.
    pub pod: String,
    /// Cluster node ID.
    pub id: String,
    /// Server address, as `ip:port`.
    pub address: String,
}

/// A validated [`ShardSpec`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Shard {
    /// What the parent has assigned.
    pub spec: ShardSpec,
}

impl Deref for Shard {
    type Target = ShardSpec;

    fn deref(&self) -> &ShardSpec {
        &self.spec
    }
}

impl ShardSpec {
    /// The shard's slots and those of its open step.
    #[must_use]
    pub fn possible_slots(&self) -> Slots {
        match &self.step {
            Some(step) => &self.slots | &step.slots,
            None => self.slots.clone(),
        }
    }

    /// The labels of the shard's objects and pods.
    #[must_use]
    pub fn labels(&self) -> BTreeMap<String, String> {
        BTreeMap::from([
            (label::SHARDED_PIPELINE.to_owned(), self.parent.clone()),
            (label::SHARD.to_owned(), self.index.to_string()),
        ])
    }
}

/// The name of a shard's Pipeline.
#[must_use]
pub fn name(parent: &str, index: u16) -> String {
    format!("{parent}-s{index}")
}

/// The ACL user with which a shard's servers replicate.
///
/// Valkey migrates slots with this login. Because the name differs between shards, a target can admit it for a
/// migration without also letting it replicate.
#[must_use]
pub fn replication_user(index: u16) -> String {
    format!("replica-s{index}")
}
