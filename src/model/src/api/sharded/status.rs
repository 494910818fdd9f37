//! The status of a `ShardedPipeline`.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::standby::ShardedStandby;
use crate::api::{
    BindingReference, ExternalEndpoint, Slots,
    class::GroupClass,
    defaults::Fragment,
    maintenance::MaintenanceStatus,
    shard_backup::{ShardedBackup, ShardedRestore},
};

/// The observed state of a sharded Pipeline.
#[derive(Clone, Debug, Default, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-map-type" = "atomic"))]
pub struct ShardedPipelineStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,

    /// Summary: `Pending`, `Ready`, `Updating`, `Resharding`, `FailingOver`, `Degraded`, `Invalid`,
    /// `Paused`, `Hibernating` or `Hibernated`. Automation should read `conditions`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,

    /// Why the phase is not `Ready`, and the remedy. With `Ready`, any caveat, such as `readOnly`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase_reason: Option<String>,

    /// Shards whose Pipeline exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shards: Option<i32>,

    /// Shards that are ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_shards: Option<i32>,

    /// Ready and desired shards, such as `3/3`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shards_column: Option<String>,

    /// Number of hash slots whose shard has a master, out of 16384.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub served_slots: Option<i32>,

    /// Selects the data pods of all shards, for the scale subresource.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,

    /// Server image of the shards. It stays in use while the template names none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// Capacity of the smallest volume.
    #[schemars(length(max = 32))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_size: Option<String>,

    /// The owner of each hash slot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slot_map: Option<SlotMap>,

    /// The resharding in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resharding: Option<Resharding>,

    /// Share of the slots that the resharding has moved, such as `33%`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub progress: Option<String>,

    /// When the last resharding finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_resharded: Option<Time>,

    /// For each shard that has keys, the UIDs of its Pipeline and of its PVCs or pods. A shard that returns
    /// with none of them has lost its data.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub data_holders: BTreeMap<String, Vec<String>>,

    /// The Service Binding Secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<BindingReference>,

    /// The external seed address. Each shard's status lists those of its pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub external: Vec<ExternalEndpoint>,

    /// Progress of the restore with which the cluster started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore: Option<ShardedRestore>,

    /// Progress of `spec.template.standby`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<ShardedStandby>,

    /// What can be restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<ShardedBackup>,

    /// The defaults that apply because the template does not set these fields. Absent in a group that was created without defaults.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-kubernetes-preserve-unknown-fields" = true))]
    pub defaults: Option<Fragment>,

    /// What the group has from its `PipelineClass`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<Box<GroupClass>>,

    /// The update to a changed class. Each shard records its other automatic updates itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Box<MaintenanceStatus>>,

    /// Standard Kubernetes conditions.
    #[serde(default)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,

    /// The fields of a newer CRD.
    #[serde(flatten)]
    #[schemars(skip)]
    unknown: Map<String, Value>,
}

/// The owner of each hash slot.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct SlotMap {
    /// Increases with each change of the map, and when a cut-over starts or is rolled back.
    #[serde(default)]
    pub version: i64,

    /// The slots of each shard, in the order of their numbers, such as `0-99,200-299`.
    #[schemars(with = "Vec<String>")]
    pub shards: Vec<Slots>,
}

/// A change of the number of shards.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Resharding {
    /// Number of shards at the start.
    pub from: i32,

    /// Desired number of shards.
    pub to: i32,

    /// Number of slots that have moved.
    pub moved_slots: i32,

    /// Number of slots that have moved or still have to.
    pub total_slots: i32,

    /// When the resharding started.
    pub started_at: Time,

    /// When slots last changed their owner.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moved_at: Option<Time>,

    /// The open step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<MigrationStep>,
}

impl Resharding {
    /// A resharding that has not moved any slots yet.
    #[must_use]
    pub fn new(from: i32, to: i32, started_at: Time) -> Self {
        Self {
            from,
            to,
            moved_slots: 0,
            total_slots: 0,
            started_at,
            moved_at: None,
            step: None,
        }
    }
}

/// The migration of one range of slots.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MigrationStep {
    /// Number of the shard that the slots leave.
    #[schemars(with = "i32")]
    pub source: u16,

    /// Number of the shard that receives them.
    #[schemars(with = "i32")]
    pub target: u16,

    /// The slots.
    #[schemars(with = "String")]
    pub slots: Slots,

    /// `Copying`, `CuttingOver`, `Moved` or `Saving`.
    #[schemars(with = "String")]
    pub stage: StepStage,

    /// When this stage, or the last attempt to copy, started.
    pub started_at: Time,

    /// How often the copy was started.
    #[schemars(with = "i32")]
    #[serde(default)]
    pub attempts: u16,

    /// Node IDs of the target's servers that have the keys, from the cut-over until a snapshot has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
}

impl MigrationStep {
    /// The first attempt at a stage.
    #[must_use]
    pub fn new(source: u16, target: u16, slots: Slots, stage: StepStage, started_at: Time) -> Self {
        Self {
            source,
            target,
            slots,
            stage,
            started_at,
            attempts: 0,
            copies: Vec::new(),
        }
    }
}

/// How far a [`MigrationStep`] has progressed.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum StepStage {
    /// The source owns the slots, and keeps them until every server of the target has their keys.
    Copying,
    /// The source may hand the slots over at any moment, so only the servers know the owner.
    CuttingOver,
    /// The target owns the slots.
    Moved,
    /// The target and then the source save a snapshot, because they have volumes but no AOF.
    Saving,
}
