//! The requests and results of the plugin's `memory` and `top`, which are part of a [session](crate::session).
//!
//! Keys and patterns are raw bytes, and the plugin escapes them. No value is included.

use std::{collections::BTreeMap, net::IpAddr, path::PathBuf};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Group, Service, Store, patterns::Weight};

/// The names of the data types. Other types in this module refer to them by index.
pub const TYPES: [&str; 8] = [
    "string", "list", "set", "zset", "hash", "stream", "module", "other",
];

/// How to reach the servers of a running group.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Servers {
    /// The Service of its master.
    pub master: Service,
    /// The Service of its replicas. Only a group without any has its data read from the master.
    pub replicas: Option<Service>,
    /// Its TLS files and replication password.
    pub group: Group,
}

/// A request to total the keys and their sizes by pattern, type and database.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Survey {
    /// The group.
    pub servers: Servers,
    /// Where its backups are.
    pub store: Store,
    /// The backup to read in place of a new snapshot.
    pub backup: Option<Choice>,
    /// The backup to compare with.
    pub since: Option<Choice>,
}

/// Selects a backup.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Choice {
    /// The one with this ID.
    Id(String),
    /// The one that was taken at about the same time as the backup with this ID, which may be another shard's.
    Near(String),
    /// The newest one up to this time.
    Before(Timestamp),
    /// The newest one.
    Latest,
}

/// The result of a [`Survey`].
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Surveyed {
    /// The snapshot, or the backup in its place.
    pub now: Contents,
    /// The backup to compare with.
    pub before: Option<Contents>,
    /// The numeric fields of the master's `INFO` about memory. Empty for a backup, or if the master did not respond.
    pub memory: BTreeMap<String, u64>,
}

/// What an RDB file holds.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Contents {
    /// The ID of the backup, if it is one.
    pub backup: Option<String>,
    /// When the server began the snapshot.
    pub time: Timestamp,
    /// All keys, by pattern.
    pub patterns: Vec<(Vec<u8>, Tally)>,
    /// All keys, by database.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<(u64, Tally)>,
    /// The largest keys, in descending order.
    pub largest: Vec<LargeKey>,
}

/// A sum of keys. Sizes estimate `MEMORY USAGE`.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tally {
    /// Their number.
    pub keys: u64,
    /// Their size, for each of the [`TYPES`].
    pub bytes: [u64; TYPES.len()],
    /// The size of those without a TTL.
    pub persistent_bytes: u64,
    /// Their database, if they are all in one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub database: Option<u64>,
}

impl Weight for Tally {
    fn add(&mut self, other: &Self) {
        if self.keys == 0 {
            self.database = other.database;
        } else if other.keys > 0 && self.database != other.database {
            self.database = None;
        }
        self.keys += other.keys;
        self.persistent_bytes += other.persistent_bytes;
        for (sum, bytes) in self.bytes.iter_mut().zip(other.bytes) {
            *sum += bytes;
        }
    }

    fn weight(&self) -> u64 {
        self.bytes.iter().sum()
    }
}

/// One key.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct LargeKey {
    /// Its name, or the beginning of a very long one.
    pub name: Vec<u8>,
    /// Its database.
    pub database: u64,
    /// An index into [`TYPES`].
    pub kind: usize,
    /// Its size.
    pub bytes: u64,
    /// Whether it has a TTL.
    pub expires: bool,
}

/// A request to report the master's [`Load`] at regular intervals.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Watch {
    /// The group.
    pub servers: Servers,
    /// The passwords of the user `default`, tried in order. Empty without authentication.
    pub password_files: Vec<PathBuf>,
    /// Whether its master follows another group, and so reports the role of a replica.
    pub is_standby: bool,
    /// The length of each interval.
    pub interval_millis: u64,
}

/// What a master did in one interval.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Load {
    /// Why the master could not be read. The other fields are then empty.
    pub problem: Option<String>,
    /// The length of the interval.
    pub micros: u64,
    /// The CPU time of the server's process.
    pub cpu_micros: u64,
    /// The lookups that found their key.
    pub hits: u64,
    /// The lookups that did not.
    pub misses: u64,
    /// The evicted keys.
    pub evictions: u64,
    /// The commands that ran.
    pub commands: Vec<CommandLoad>,
    /// The connections at the end of the interval.
    pub clients: Vec<Connections>,
    /// The newest entries of the slow log, which can be older than the interval.
    pub slow: Vec<SlowCommand>,
    /// The writes in a thousand seconds at the sampled rate, by key pattern. `None` if no server could supply its stream.
    pub written: Option<Vec<(Vec<u8>, u64)>>,
}

/// The calls of one command.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CommandLoad {
    /// Its name, such as `get` or `client|list`.
    pub name: String,
    /// Their number.
    pub calls: u64,
    /// The time that they took together.
    pub micros: u64,
}

/// A client, as the server sees it.
#[derive(Clone, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Peer {
    /// Its address. `None` on loopback or a Unix socket.
    pub ip: Option<IpAddr>,
    /// The name from `CLIENT SETNAME`, only if it has no address.
    pub name: String,
}

/// The connections of one client and user.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Connections {
    /// The client.
    pub peer: Peer,
    /// The user that it has logged in as.
    pub user: String,
    /// Their number.
    pub count: u64,
    /// Their memory, which is mostly buffers.
    pub bytes: u64,
}

/// An entry of the slow log.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SlowCommand {
    /// When it ran.
    pub time: Timestamp,
    /// How long it took.
    pub micros: u64,
    /// The command's name, in upper case.
    pub command: String,
    /// Its first key, or the pattern of `KEYS`.
    pub key: Option<Vec<u8>>,
    /// The client that sent it.
    pub peer: Peer,
}
