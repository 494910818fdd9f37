//! The status of a sharded Pipeline that is a standby.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::api::{FollowStage, Slots};

/// The progress of `spec.template.standby`.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShardedStandby {
    /// `Pending`, `Following`, `Promoting` or `Promoted`.
    #[schemars(with = "String")]
    pub stage: FollowStage,

    /// The slots of each master of the source. Empty until shard 0 has read them.
    #[schemars(with = "Vec<String>")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub slot_map: Vec<Slots>,

    /// The largest `lagSeconds` of the shards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<i64>,

    /// Whether the promotion was forced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forced: bool,

    /// What a requested promotion waits for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting_for: Vec<String>,
}
