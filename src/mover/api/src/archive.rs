//! The configuration and status of `pipeline-mover archive`, which stores a replica's replication stream.
//!
//! The archiver runs until it is stopped, and retries after every failure.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    Failure, Group, Listen, Owner, Position, Service, Store,
    catalogue::{Flush, Range},
};

/// The number of entries that each list in [`Status`] keeps.
pub const LISTED_MAX: usize = 10;

/// The configuration.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// Where to write.
    pub store: Store,
    /// The Pipeline that is archived.
    pub owner: Owner,
    /// Its credentials.
    #[serde(default)]
    pub group: Group,
    /// The Service of its replicas.
    pub replicas: Service,
    /// How long writes are collected before they are stored.
    pub interval_millis: u64,
    /// Where to serve the status.
    #[serde(default)]
    pub listen: Listen,
    /// The Service of the master. If it is set, the archiver follows the master while no replica can continue the archive,
    /// and keeps running until servers that stop at the same time have ended.
    pub master: Option<Service>,
    /// Take the store over from a former Pipeline of the same namespace and name that no longer writes there.
    #[serde(default)]
    pub inherits: bool,
    /// As in [`crate::backup::Config::kept_data`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_data: Option<String>,
    /// The shard's number, if the store is a shard's folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard_index: Option<u16>,
}

/// The response at [`crate::STATUS_PATH`]. Lists hold the newest entries, oldest first.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    /// Whether the archiver is following a server.
    pub streaming: bool,
    /// The current problem. A failover causes `NoReplica` or `ServerUnavailable` for a few seconds.
    pub failure: Option<Failure>,
    /// The end of the stored stream.
    pub stored: Option<Position>,
    /// The age of the oldest write that is not stored yet or, while disconnected, the time since the last contact.
    pub lag_millis: u64,
    /// The compressed bytes that this process has stored.
    pub stored_bytes: u64,
    /// Set while the end of the stream cannot be reached from any backup, which is the case for a new archive and after a
    /// gap. The operator should then start a backup. The value stays the same for one gap.
    pub needs_backup_since: Option<Timestamp>,
    /// The recoverable times. The time between two ranges is a gap.
    pub ranges: Vec<Range>,
    /// The archived flushes.
    pub flushes: Vec<Flush>,
}
