//! The store layout of a sharded Pipeline, and the settings for restoring one shard.
//!
//! Each shard writes to its own folder (`s0`, `s1` and so on) below a common prefix.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The name of a shard's folder.
#[must_use]
pub fn folder(index: u16) -> String {
    format!("s{index}")
}

/// The common prefix of all shards, given the URL of one shard's folder.
#[must_use]
pub fn root(url: &str, index: u16) -> &str {
    let url = url.trim_end_matches('/');
    url.strip_suffix(&format!("/{}", folder(index)))
        .unwrap_or(url)
}

/// The shard that a restore is for.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Shard {
    /// Its number.
    pub index: u16,
    /// Its hash slots, such as `0-5460,6000`. Data with other slots is refused. Without them, the mover serves nothing and
    /// only reports the [slot map](crate::restore::Coverage::slot_map) of the target.
    pub slots: Option<String>,
    /// Whether the configured store is the shard's own folder. Otherwise it is the common prefix.
    pub is_own_store: bool,
    /// The time that [`LatestTime`](crate::restore::Target::LatestTime) means while the archives continue beyond it.
    pub as_of: Option<Timestamp>,
}
