//! The configuration and status of `pipeline-mover link`, which relays a source's replication stream to a standby.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::Shard;
use crate::connection::{Access, Listen};

/// The lowest `min-replicas-to-write` that counts as a fence.
pub const FENCE_REPLICAS: u64 = 999;
/// The function library that the link adds to the data when it translates from Redis to Valkey.
pub const TRANSLATION_LIBRARY: &str = "pipeline_translation";
/// The prefix of the message of a [`Finding`] about commands that Valkey lacks. That finding does not prevent a promotion.
pub const MISSING_COMMANDS: &str = "clients of the source have used commands that Valkey lacks";

/// The directives that applications depend on, and that replication does not copy.
pub const COMPARED_SETTINGS: [&str; 3] =
    ["databases", "maxmemory-policy", "notify-keyspace-events"];

/// The link's configuration file. The link reloads it continuously; only the listening addresses need a restart.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// Where the standby's servers connect.
    pub listen: Listen,
    /// Where the status is served.
    pub http: SocketAddr,
    /// What the standby follows.
    pub source: Source,
    /// The standby's servers. The link relays nothing until it knows them.
    pub target: Option<Target>,
    /// The replication ID of the standby's data: the last [`Status::history`]. The link refuses a source that does not
    /// continue it. To accept the loss of the standby's data, set it to [`Master::history`].
    pub history: Option<String>,
    /// Set if the standby's servers run in Cluster mode. The source's address may then be any server of a cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<Shard>,
}

/// The group or server that a standby follows.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Source {
    /// How to find the master.
    pub master: Discovery,
    /// The `host:port` to copy from. Defaults to a replica that the Sentinels list, or else the master.
    pub replica_address: Option<String>,
    /// The credentials for the source's data servers.
    pub access: Access,
}

/// How the link finds the source's master.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Discovery {
    /// At this `host:port`.
    Address(String),
    /// By asking Sentinels.
    Sentinel(Sentinels),
}

/// The Sentinels of a source.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Sentinels {
    /// Each as `host:port`.
    pub addresses: Vec<String>,
    /// The name under which they monitor the master.
    pub master_name: String,
    /// The credentials for the Sentinels.
    pub access: Access,
}

/// The standby's servers, from their `INFO`. If they differ, the oldest.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Target {
    /// Whether they run Valkey.
    pub valkey: bool,
    /// `valkey_version` or `redis_version`.
    pub version: String,
    /// `maxmemory` in bytes; 0 is unlimited.
    pub maxmemory: u64,
    /// The names of the loaded modules.
    pub modules: Vec<String>,
}

/// The response at [`crate::STATUS_PATH`]: the state of the source and of the streams that the link relays.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    /// Why the standby cannot follow.
    pub problem: Option<Problem>,
    /// The source's master, while it is reachable.
    pub master: Option<Master>,
    /// The latest time at which, as far as this process saw, the standby had everything that the master had.
    pub last_contact: Option<Timestamp>,
    /// The replication ID that the standby follows, from its first sync on. Store it, and return it as [`Config::history`].
    pub history: Option<String>,
    /// The number of servers that receive the stream.
    pub streaming: usize,
    /// The number of servers in a full sync.
    pub syncing: usize,
    /// How far the most advanced server is behind the master.
    pub lag: Option<Lag>,
    /// The position at which the master stopped accepting writes. Present only if it still refused them when this status
    /// was requested. A server that has reached the position holds every acknowledged write.
    pub fence: Option<Position>,
    /// The failed checks. Their messages do not change while the cause lasts.
    pub findings: Vec<Finding>,
}

/// Further fields of the response that contains the [`Status`].
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Settings {
    /// The master's values of the [`COMPARED_SETTINGS`], as far as it reports them.
    pub source_settings: BTreeMap<String, String>,
}

/// The source's master.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Master {
    /// Its `host:port`.
    pub address: String,
    /// Its replication ID.
    pub history: String,
    /// Its replication offset.
    pub offset: u64,
}

/// A position in a replication stream.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Position {
    /// The replication ID.
    pub history: String,
    /// The replication offset.
    pub offset: u64,
}

/// The part of the master's stream that no server has received.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Lag {
    /// Its size.
    pub bytes: u64,
    /// The time since the link first saw it at the master.
    pub milliseconds: u64,
}

/// Why a standby cannot follow its source.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Problem {
    /// The kind of problem.
    pub cause: Cause,
    /// What happened, and the remedy.
    pub message: String,
}

/// The kinds of [`Problem`].
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Cause {
    /// The link cannot find or reach a master.
    SourceUnreachable,
    /// The source refuses the credentials.
    LoginRefused,
    /// The TLS handshake fails.
    TlsFailed,
    /// The source forbids a command that the link needs.
    PermissionDenied,
    /// The standby's servers cannot load the source's data.
    IncompatibleSource,
    /// The source is empty, rolled back or unrelated: a full sync would destroy the standby's data.
    SourceDiverged,
    /// Full syncs keep failing.
    SyncFailed,
}

/// Something that would go wrong at or after the cut-over.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Finding {
    /// The check that failed.
    pub check: Check,
    /// What is wrong, and the remedy.
    pub message: String,
}

/// The checks before a cut-over. A failed version check is [`Cause::IncompatibleSource`].
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Check {
    /// The source's data fits into `maxmemory`.
    Memory,
    /// The standby has the source's modules. If the data is translated, it has the commands that the source has run.
    Modules,
    /// The link may read the fence.
    Rights,
    /// The link copies from a replica, where the source's Sentinels do not see it.
    Topology,
}

/// A standby's passwords, by user. `pipeline-mover logins` reads them as JSON from its standard input.
pub type Passwords = BTreeMap<String, Vec<String>>;

/// The output of `pipeline-mover logins`. It contains no password or hash.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct LoginReport {
    /// The most thorough check that the source allows.
    pub method: LoginMethod,
    /// The source's users.
    pub users: BTreeMap<String, Verdict>,
}

/// How the logins were checked.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum LoginMethod {
    /// All passwords of all enabled users were compared, with `ACL LIST`.
    Hashes,
    /// The standby's passwords were tried for each user in `ACL USERS`, which includes disabled ones.
    AllUsers,
    /// They were tried only for the user `default`.
    DefaultUser,
}

/// Whether a user of the source could log in at the standby.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Verdict {
    /// The standby has its passwords.
    Accepted,
    /// The standby has only some of its passwords.
    Partial,
    /// The standby has none of its passwords.
    Rejected,
    /// It needs a password only at the standby.
    NoPassword,
    /// The standby has no password for this user.
    Missing,
}
