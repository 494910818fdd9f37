//! What the plugin and `pipeline-mover serve` exchange, as one JSON value per line.
//!
//! The plugin starts a pod that runs `serve`, and reaches it by running `connect` with `kubectl exec`. Keys and values
//! therefore stay out of the pod's log. The plugin sends one [`Request`] and reads [`Event`]s. Sending [`PROCEED`] confirms
//! a plan or ends a drill. Closing the connection before that cancels the request.
//!
//! The JSON stays compatible between releases. These Rust types are internal to the two programs.

use std::path::PathBuf;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Group, Position, Service, Store, restore::Target, usage};

/// The line that confirms a plan or ends a drill.
pub const PROCEED: &str = "proceed";
/// The line that answers [`Event::Archived`], once the pods of all shards have sent that.
pub const CHOOSE: &str = "choose";

/// What the pod does.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// Write numbered keys until [`PROCEED`], then report the gap and the losses.
    Drill(Drill),
    /// Search the archive.
    Search(Search),
    /// Return the keys that were written in a period to their earlier state.
    Undo(Undo),
    /// Replace all data with a stored state.
    Rollback(Rollback),
    /// An undo in some databases. An older mover refuses this request, whereas it would ignore a new field of [`Undo`].
    UndoDatabases {
        /// The period and the keys.
        undo: Undo,
        /// The numbers of the databases.
        databases: Vec<u32>,
    },
    /// A search of every `step`th shard's folder from `first` on, which includes those of removed shards.
    SearchShards {
        /// Its store is the common prefix.
        search: Search,
        /// The number of the first shard.
        first: u16,
        /// The number of pods that share the search.
        step: u16,
    },
    /// One shard's part of an undo.
    UndoShard {
        /// Its store is the shard's folder. A position may be in any shard's archive.
        undo: Undo,
        /// The shard.
        shard: LiveShard,
    },
    /// One shard's part of a rollback.
    RollbackShard {
        /// Its store is the shard's folder.
        rollback: Rollback,
        /// The shard.
        shard: LiveShard,
    },
    /// Add up the keys of a snapshot or a backup.
    Survey(usage::Survey),
    /// Report the master's load until the plugin disconnects.
    Watch(usage::Watch),
}

impl Request {
    /// An undo in these databases, or in all if there are none.
    #[must_use]
    pub fn undo(undo: Undo, databases: &[u32]) -> Self {
        if databases.is_empty() {
            return Self::Undo(undo);
        }
        let databases = databases.to_vec();
        Self::UndoDatabases { undo, databases }
    }
}

/// How to reach the running group.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Live {
    /// The Service of its master.
    pub master: Service,
    /// Its TLS files and replication password.
    pub group: Group,
    /// The passwords of the user `default`, tried in order. Empty without authentication.
    pub password_files: Vec<PathBuf>,
}

/// A running shard that a request changes.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LiveShard {
    /// Its number.
    pub index: u16,
    /// Its hash slots, such as `0-5460,6000`. A master with other slots is not changed.
    pub slots: String,
    /// Whether the user named only this shard. A rollback then reads no other shard's folder.
    pub is_alone: bool,
}

/// How to start a scratch server that can load the group's data.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Server {
    /// `redis-server` or `valkey-server`.
    pub program: String,
    /// Lines for its configuration file.
    pub directives: Vec<String>,
    /// Folders whose `*.so` files it loads as modules.
    pub module_folders: Vec<PathBuf>,
}

/// A failover drill.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Drill {
    /// The group.
    pub live: Live,
    /// The `host:port` of its Dukes.
    pub dukes: String,
    /// The name under which they report the master.
    pub master_name: String,
    /// Whether they require the client password.
    pub dukes_need_password: bool,
}

/// A search of the archive.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Search {
    /// Where the archive is.
    pub store: Store,
    /// The server that knows which keys a command writes.
    pub server: Server,
    /// The first instant.
    pub since: Timestamp,
    /// The last millisecond. Defaults to the end of the archive.
    pub until: Option<Timestamp>,
    /// Glob patterns, of which a key must match one. Empty for all keys.
    pub patterns: Vec<String>,
    /// Command names. Empty for all commands.
    pub commands: Vec<String>,
    /// Report [`Minute`]s instead of [`Write`]s.
    pub summary: bool,
    /// Include each command's arguments.
    pub values: bool,
    /// Stop after this many [`Write`]s.
    pub limit: Option<u64>,
}

/// An undo.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Undo {
    /// The group.
    pub live: Live,
    /// Where its backups and archive are.
    pub store: Store,
    /// The server that holds the earlier state.
    pub server: Server,
    /// Where the period begins.
    pub from: Start,
    /// Its last millisecond.
    pub to: Timestamp,
    /// Glob patterns, of which a key must match one. Empty for all keys.
    pub patterns: Vec<String>,
    /// Also replace keys that were written after the period.
    pub overwrite: bool,
    /// The number of keys to list for each [`Action`]. Defaults to all.
    pub listed: Option<usize>,
}

/// The beginning of a period.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Start {
    /// With the first write that was archived at or after this time.
    Time(Timestamp),
    /// With the write at this position.
    Position(Position),
}

/// A restore into the running group.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Rollback {
    /// The group.
    pub live: Live,
    /// Where its backups and archive are.
    pub store: Store,
    /// The server that holds the earlier state.
    pub server: Server,
    /// That state.
    pub target: Target,
}

/// A line from the pod. The last one is `Failed`, `Drilled`, `Searched`, `Applied` or `Surveyed`.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Event {
    /// What the pod is doing.
    Progress(String),
    /// Something to know about the following plan or result.
    Warning(String),
    /// Why the request failed, and the remedy.
    Failed(String),
    /// The drill's writes are being acknowledged.
    Writing {
        /// The master's IP address.
        ip: String,
        /// The ID of its process, in its container.
        process_id: u64,
    },
    /// The result of a drill. Its keys are deleted.
    Drilled(Measurement),
    /// A write that the search found.
    Write(Write),
    /// A line of the search's summary.
    Minute(Minute),
    /// The end of a search.
    Searched(Coverage),
    /// The end of the search in one shard's folder, to which the preceding writes belong.
    ShardSearched {
        /// The shard's number.
        index: u16,
        /// What was read there.
        coverage: Coverage,
    },
    /// The shard's archive reaches the target of a rollback of all shards. The pod waits for [`CHOOSE`].
    Archived,
    /// The target that selects the same states of all shards again. `RollbackPlanned` follows.
    Chosen(Target),
    /// A key in the following `UndoPlanned` or `Applied`.
    Key(Key),
    /// What an undo would do. The pod waits for [`PROCEED`].
    UndoPlanned(UndoPlan),
    /// What a rollback would do. The pod waits for [`PROCEED`].
    RollbackPlanned(RollbackPlan),
    /// What an undo or a rollback did.
    Applied(Counts),
    /// The result of a survey.
    Surveyed(Box<usage::Surveyed>),
    /// One interval of a watch.
    Load(Box<usage::Load>),
}

/// What a client saw during a drill.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Measurement {
    /// The longest time between two acknowledged writes.
    pub gap_millis: u64,
    /// The number of acknowledged writes.
    pub acknowledged: u64,
    /// How many of them the last master lacks.
    pub lost: u64,
}

/// An archived command. Keys and arguments are quoted as by `redis-cli`, unless they are plain text.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Write {
    /// When the archiver received it.
    pub time: Timestamp,
    /// The position just before it, or before its transaction.
    pub position: Position,
    /// Unknown until the searched part of the stream selects a database.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub database: Option<u32>,
    /// Its name, in upper case.
    pub command: String,
    /// The matching keys that it writes.
    pub keys: Vec<String>,
    /// All of its arguments, on request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub arguments: Option<Vec<String>>,
}

/// The matching writes of one command in one minute.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Minute {
    /// The command's name, in upper case.
    pub command: String,
    /// How often it ran.
    pub writes: u64,
    /// The matching keys in those commands, with repetitions.
    pub keys: u64,
    /// The time of the first.
    pub first: Timestamp,
    /// The time of the last.
    pub last: Timestamp,
}

/// What a search has read.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Coverage {
    /// The parts of the requested period that the archive covers. The time between two is a gap.
    pub ranges: Vec<crate::catalogue::Range>,
    /// The size of the commands that were read.
    pub bytes: u64,
    /// Whether more writes match than the limit allows.
    pub truncated: bool,
}

/// What an undo does with a key.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    /// It gets its earlier value and expiry time.
    Restore,
    /// It did not exist before the period, or would have expired by now.
    Delete,
    /// It stays as it is, because it was written after the period or is part of a data move that cannot be undone completely.
    Keep,
}

/// A key that was written in the period.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Key {
    /// What happens to it.
    pub action: Action,
    /// Its database.
    pub database: u32,
    /// Its name, quoted as in [`Write`].
    pub key: String,
}

/// The number of keys for each [`Action`].
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Counts {
    /// See [`Action::Restore`].
    pub restore: u64,
    /// See [`Action::Delete`].
    pub delete: u64,
    /// See [`Action::Keep`]. In `Applied`, only the keys that were written since the plan.
    pub keep: u64,
}

/// What an undo would do.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct UndoPlan {
    /// The keys.
    pub counts: Counts,
    /// The keys that an earlier undo has repaired.
    pub repaired: u64,
    /// The commands in the period that changed no key, such as `FUNCTION LOAD`. They are not undone.
    pub keyless: u64,
}

/// What a rollback would do.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RollbackPlan {
    /// The ID of the backup that the state starts from.
    pub backup: Option<String>,
    /// The time of the state.
    pub time: Option<Timestamp>,
    /// The number of keys in it.
    pub keys_then: u64,
    /// The number of keys in the running group.
    pub keys_now: u64,
}
