//! The configuration and report of `pipeline-mover list`, which prints a store's contents as one line of JSON.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Failure, Owner, Position, Store};

/// The configuration. That of `backup`, `archive` or `restore` is accepted too.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// The store to list.
    pub store: Store,
}

/// The last line of output. The exit code is 0 for `Listed` and 1 for `Failed`.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Report {
    /// The store's contents.
    Listed(Catalogue),
    /// The store could not be read.
    Failed(Failure),
}

/// What can be restored from a store. Every list is ordered oldest first.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Catalogue {
    /// The Pipeline that writes there.
    pub owner: Option<Owner>,
    /// The verified backups.
    pub backups: Vec<Backup>,
    /// The recoverable times. The time between two ranges is a gap.
    pub ranges: Vec<Range>,
    /// The archived flushes.
    pub flushes: Vec<Flush>,
    /// The backups that are held because data was lost after them.
    pub held: Vec<Hold>,
}

/// The last backup before a loss of data. It stays, with the archive that follows it, until a user releases it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Hold {
    /// The backup's name in the store.
    pub id: String,
    /// When the server began its snapshot.
    pub time: Timestamp,
    /// When the first backup after the loss began. The archive is held up to this time.
    pub until: Timestamp,
    /// An estimate of the backup's keys that were lost. 0 if only the archive or another shard shows the loss.
    pub lost_keys: u64,
    /// The next period that is not recoverable. Only a backup reports it, because a running archiver does not notice that
    /// segments were deleted from the middle of the archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gap: Option<Range>,
}

/// A verified backup.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Backup {
    /// Its name in the store, such as `20270101-030000-5f3a`.
    pub id: String,
    /// When the server began the snapshot.
    pub time: Timestamp,
    /// When verification ended.
    pub completed: Timestamp,
    /// The snapshot's position in the replication stream.
    pub position: Position,
    /// The size of the RDB file.
    pub bytes: u64,
    /// Its SHA-256 digest, in hexadecimal.
    pub sha256: String,
    /// Its first nine bytes, such as `REDIS0011`.
    pub rdb_format: String,
    /// The server that wrote it, such as `redis 7.2.4`.
    pub server: String,
    /// The number of keys shortly before the snapshot.
    pub keys: u64,
    /// The server's `used_memory` at that time.
    pub used_memory: u64,
    /// Whether it was taken from the master.
    pub from_master: bool,
    /// The program that checked its structure. `None` if the image has none, so that only the digest was verified.
    pub checker: Option<String>,
}

/// A period in which every instant is recoverable.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Range {
    /// The first instant.
    pub from: Timestamp,
    /// The last instant.
    pub to: Timestamp,
}

/// An archived `FLUSHALL`, `FLUSHDB` or `SWAPDB`.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Flush {
    /// The command's name, in upper case.
    pub command: String,
    /// When the archiver received it.
    pub time: Timestamp,
    /// The position just before it, or before its transaction.
    pub position: Position,
}
