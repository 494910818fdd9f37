//! The configuration and status of `pipeline-mover restore`, which acts as a master that serves stored data until it is stopped.
//!
//! It writes to the store only if [`Config::heir`] is set.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Failure, Group, Listen, Owner, Position, Store, catalogue::Backup, shard::Shard};

/// The configuration.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// Where to read.
    pub store: Store,
    /// What to restore.
    pub target: Target,
    /// The new Pipeline's credentials.
    #[serde(default)]
    pub group: Group,
    /// Where to accept its servers and serve the status.
    #[serde(default)]
    pub listen: Listen,
    /// The Pipeline that continues to back up to this store. The mover takes the store over for it, and restores the
    /// newest recoverable state in place of the target.
    pub heir: Option<Owner>,
    /// The shard that is restored. Without it, the data of a single shard is refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<Shard>,
}

/// The state to restore.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Target {
    /// The newest backup, without the archive.
    LatestBackup,
    /// The backup with this ID, without the archive.
    Backup(String),
    /// The newest backup and everything archived after it.
    LatestTime,
    /// Every write that was archived up to this time.
    Time(Timestamp),
    /// Every write before this position.
    Before(Position),
    /// Every write before the newest archived flush.
    BeforeLastFlush,
    /// Any RDB file, by its path below the store's URL.
    Rdb(String),
}

/// The response at [`crate::STATUS_PATH`].
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    /// Whether the target was found, so that servers can sync. Until then they wait.
    pub serving: bool,
    /// The current problem. The mover keeps retrying, with pauses.
    pub failure: Option<Failure>,
    /// The backup that the restore starts from. `None` for [`Target::Rdb`].
    pub backup: Option<Backup>,
    /// The time of the restored state, once known.
    pub time: Option<Timestamp>,
    /// The stored bytes to read for each server.
    pub total_bytes: u64,
    /// How many of them have been sent to the slowest connected server.
    pub sent_bytes: u64,
    /// Set once all data has been verified and sent to a server. A server holds the complete data if and only if its
    /// `master_replid` is this replication ID and its offset is at least this offset.
    pub end: Option<Position>,
    /// The number of connected servers that have acknowledged `end`.
    pub servers_done: u32,
    /// Empty until the target is found.
    #[serde(flatten)]
    pub coverage: Coverage,
}

/// What the store holds besides the target.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Coverage {
    /// The Pipeline that writes to the store.
    pub owner: Option<Owner>,
    /// The newest recoverable time.
    pub latest: Option<Timestamp>,
    /// A clause for messages that describes which writes a restore of the latest state lacks or may lack.
    pub omitted: Option<String>,
    /// The slots of each shard at the target, if [`Shard::slots`] is unset.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub slot_map: Vec<String>,
}
