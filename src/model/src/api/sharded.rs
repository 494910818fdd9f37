//! The kind `ShardedPipeline`: a cluster of shards, each of which is a Pipeline.

pub use self::{
    standby::ShardedStandby,
    status::{MigrationStep, Resharding, ShardedPipelineStatus, SlotMap, StepStage},
};

pub(super) mod rule;
#[expect(
    unreachable_pub,
    reason = "the derive of KubeSchema repeats the type inside a function"
)]
#[expect(clippy::duplicated_attributes, reason = "printer columns share types")]
pub(super) mod spec;
mod standby;
#[expect(
    unreachable_pub,
    reason = "the derive of KubeSchema repeats the type inside a function"
)]
pub(super) mod status;

/// The longest name. It leaves room for `-s31` in the names of the shards.
pub const NAME_MAX: usize = super::names::NAME_MAX - 4;

/// Annotation of the shards' Pipelines and PVCs: a copy of the slot map, which outlives the status.
/// On a new `ShardedPipeline`, it supplies the map for PVCs that have no copy.
pub const SLOT_MAP: &str = "kubernetes.lol/slot-map";
/// Annotation of a `ShardedPipeline`, set by a user and removed by the operator: the shard that
/// keeps the slots of an interrupted cut-over.
pub const SLOT_OWNER: &str = "kubernetes.lol/slot-owner";
/// Annotation of a shard: when the operator last requested a switchover to spread the masters.
pub const SPREAD_AT: &str = "kubernetes.lol/spread-at";
