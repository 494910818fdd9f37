//! The additional configuration and status of `pipeline-mover link` for one shard of a standby in Cluster mode.
//!
//! It also defines the report of `pipeline-mover fence`, which makes a standby's source reject writes, sharded or not.

use serde::{Deserialize, Serialize};

/// The part of the source that a shard follows.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct Shard {
    /// The hash slots of one master of the source, such as `0-5460,6000`. An unsharded source has all of them.
    /// Without this field, the link reports the [slot map](Report::slot_map).
    pub slots: Option<String>,
}

/// Further fields of the link's [status](crate::link::Status).
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Report {
    /// The [shard](crate::link::Config::shard) that the status describes.
    pub shard: Option<Shard>,
    /// The slots of each master of the source, ordered by their first slot.
    pub slot_map: Vec<String>,
    /// Whether the problem is that no master of the source has exactly the shard's slots.
    pub is_resharded: bool,
    /// Why the master's write fence does not count as complete yet.
    pub partial_fence: Option<String>,
}

/// What `pipeline-mover fence` prints.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum FenceReport {
    /// It succeeded, and had to change this many servers.
    Changed(usize),
    /// The source forbids `CONFIG`, with this message. No server was changed.
    Forbidden(String),
    /// Some servers may have been changed.
    Failed(String),
}
