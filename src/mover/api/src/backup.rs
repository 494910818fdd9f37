//! The configuration and report of `pipeline-mover backup`, which takes one backup, verifies it, prunes old ones and exits.

use std::path::PathBuf;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::catalogue::{Backup, Hold};
use crate::{Failure, Group, Owner, Service, Store};

/// In [`Config::kept_data`], `pvc-created:SECONDS` is the Unix time at which the oldest PVC with the data was created. It
/// limits the takeover to PVCs that are older than the newest backup, because a later one is a copy.
pub const PVC_CREATED: &str = "pvc-created";

/// The configuration.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// Where to write.
    pub store: Store,
    /// The Pipeline that is backed up.
    pub owner: Owner,
    /// Its credentials.
    #[serde(default)]
    pub group: Group,
    /// The Service of its replicas.
    pub replicas: Service,
    /// The Service of its master, used only if no replica is available.
    pub master: Option<Service>,
    /// The retention window. The newest backup from before the window is kept too.
    pub keep_days: u32,
    /// Where to write the [`Report`]: the container's termination message path.
    pub report_file: Option<PathBuf>,
    /// Take the store over from a former Pipeline of the same namespace and name that no longer writes there.
    #[serde(default)]
    pub inherits: bool,
    /// The replication IDs, separated by spaces, of the data that the Pipeline found on its volumes and kept instead of
    /// restoring. `ID:OFFSET` means that the data may end at that offset. If the store has later writes, the mover uses a
    /// [fork](crate::fork).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_data: Option<String>,
    /// The shard's number, if the store is a shard's folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard_index: Option<u16>,
    /// The IDs of [held](Hold) backups that may expire from now on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub release: Vec<String>,
}

/// The termination message, always below 4 KB. The exit code is 0 for `Completed` and 1 for `Failed`.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Report {
    /// The backup is verified and in the catalogue.
    Completed(Box<Completed>),
    /// No backup was added and nothing was pruned.
    Failed(Failure),
}

/// The result of a successful run.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Completed {
    /// The new backup.
    pub backup: Backup,
    /// The newest ten backups in the store, oldest first. Empty if pruning failed.
    pub recent: Vec<Summary>,
    /// The time of the oldest backup that remains, if pruning succeeded.
    pub oldest_kept: Option<Timestamp>,
    /// The held backups, oldest first, if pruning succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<Vec<Hold>>,
    /// Why pruning failed, or why the backup is in a [fork](crate::fork). The new backup is valid regardless.
    pub prune_failure: Option<Failure>,
}

/// A backup in brief.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Summary {
    /// Its name in the store.
    pub id: String,
    /// When the server began the snapshot.
    pub time: Timestamp,
    /// The size of the RDB file.
    pub bytes: u64,
}
