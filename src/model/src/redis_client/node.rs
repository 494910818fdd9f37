//! The operator's queries and commands to one data server (Redis or Valkey).
//!
//! The Dukes normally decide all roles. The operator changes one only when they cannot: [`promote`] bootstraps a group in which
//! no majority of Dukes has election state, `shard::take_over` does that for a shard, and [`replicate()`] serves restores and
//! standbys. All three check the server first, and leave it alone if it has changed since the decision.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use pipeline_mover_api::RdbFormat;
use redis::cmd;
use sha2::{Digest as _, Sha256};

use super::{Connection, Credentials, Error, cluster::ClusterReport, history::History, info::Info};
use crate::{api::access::Logins, render::hash};

pub use client_access::{delete_user, set_client_access, set_own_users, set_user};
pub use replicate::replicate;
pub use usage::Usage;

mod client_access;
mod published;
mod replicate;
pub mod shard;
mod translation;
mod usage;

/// The directive with the password that a replica sends to its master. Reports contain only its hash.
pub const MASTER_PASSWORD: &str = "masterauth";
/// The directive that sets the seconds between a master's pings to its replicas.
pub const HEARTBEAT_PERIOD: &str = "repl-ping-replica-period";

/// The placeholder master address in every server's configuration. Nothing listens there, so a new server is a replica
/// without a master until a Duke or the operator assigns its role.
pub const NOWHERE: (&str, u16) = ("127.0.0.1", 1);

/// The role that a data server reports.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Role {
    /// It accepts writes.
    Master,
    /// It replicates from another server.
    Replica {
        /// Its configured master host, as it reports it.
        host: String,
        /// Its configured master port.
        port: u16,
        /// Whether its link is up.
        link_up: bool,
        /// Whether a full sync is in progress.
        syncing: bool,
    },
}

/// The server product. Each reads the files of its own older releases, but not all files of the other product.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Product {
    /// Redis.
    Redis,
    /// Valkey, which was forked from Redis 7.2.
    Valkey,
}

impl Product {
    fn of(info: &Info) -> Self {
        if info.text("valkey_version").is_empty() {
            Self::Redis
        } else {
            Self::Valkey
        }
    }
}

/// What a data server reported about itself.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NodeReport {
    /// Its role.
    pub role: Role,
    /// Its replication offset. A replica without a known position in any stream, as after an aborted sync, reports 1.
    pub offset: u64,
    /// Its replication IDs.
    pub history: History,
    /// For a replica: whether it has been connected to a master since it started or was last a master itself.
    pub was_in_touch: bool,
    /// For a replica whose link is up: the seconds since it last received anything from its master.
    pub unheard_seconds: u64,
    /// The run ID of its process.
    pub run_id: String,
    /// Whether it is Redis or Valkey.
    pub product: Product,
    /// The server's version string.
    pub version: String,
    /// Whether it is still reading its data from disk.
    pub loading: bool,
    /// Number of keys over all databases.
    pub keys: u64,
    /// The number of keys in the last snapshot that it loaded, from its own disk or from a master.
    pub keys_loaded: u64,
    /// The state of its AOF rewrite.
    pub log: WriteLog,
    /// Which file, if any, it failed to write at the last attempt.
    pub unwritten: Unwritten,
    /// How it will persist its data at shutdown.
    pub last_save: LastSave,
    /// For a master: the connected replicas, with their acknowledged offsets.
    pub followers: Vec<Follower>,
    /// The current values of the requested configuration keys.
    pub config: BTreeMap<String, String>,
    /// Its ACL users, if they were queried and the server listed them.
    pub logins: Option<Logins>,
    /// Its use of memory and connections.
    pub usage: Usage,
    /// Its view of the cluster, if it is in Cluster mode.
    pub cluster: Option<ClusterReport>,
}

/// The state of a server's AOF rewrite. Enabling `appendonly` starts a rewrite, which writes out the whole dataset.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum WriteLog {
    /// The AOF is disabled, or no rewrite is running.
    #[default]
    AtRest,
    /// A rewrite is running or scheduled. A newly enabled AOF is incomplete until the first rewrite finishes.
    BeingWritten,
    /// The last rewrite failed. The server retries automatically.
    Failed,
}

/// The file that a server failed to write to disk. A master rejects writes in that state.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Unwritten {
    /// No failure is reported.
    #[default]
    Nothing,
    /// The RDB file. A server whose snapshots have since been disabled still accepts writes.
    Snapshot,
    /// The AOF.
    Log,
}

impl Unwritten {
    fn of(info: &Info) -> Self {
        let fails = |status| info.text(status) == "err";
        if info.flag("aof_enabled") && fails("aof_last_write_status") {
            Self::Log
        } else if fails("rdb_last_bgsave_status") {
            Self::Snapshot
        } else {
            Self::Nothing
        }
    }
}

/// How a server will persist its data at shutdown.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LastSave {
    /// Its AOF has every write.
    Logged,
    /// It saves a snapshot. The duration, if known, is estimated from the previous or the running snapshot.
    Snapshot(Option<Duration>),
    /// It cannot write its AOF or a snapshot. It will refuse to stop and eventually be killed, leaving only older data on disk.
    Fails,
}

impl LastSave {
    fn of(info: &Info) -> Self {
        if info.flag("aof_enabled") {
            let is_behind = Unwritten::of(info) == Unwritten::Log;
            return if is_behind { Self::Fails } else { Self::Logged };
        }
        if info.text("rdb_last_bgsave_status") == "err" {
            return Self::Fails;
        }
        // Either is -1 if there is none.
        let seconds = |field| info.text(field).parse().ok();
        let last = seconds("rdb_last_bgsave_time_sec").max(seconds("rdb_current_bgsave_time_sec"));
        Self::Snapshot(last.map(Duration::from_secs))
    }
}

impl WriteLog {
    fn of(info: &Info) -> Self {
        let is_busy = info.flag("aof_rewrite_in_progress") || info.flag("aof_rewrite_scheduled");
        if !info.flag("aof_enabled") {
            Self::AtRest
        } else if is_busy {
            Self::BeingWritten
        } else if info.text("aof_last_bgrewrite_status") == "err" {
            Self::Failed
        } else {
            Self::AtRest
        }
    }
}

/// A replica as its master sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Follower {
    /// The replica's address as the master sees it.
    pub ip: String,
    /// Whether the master streams to it (`state=online`).
    pub online: bool,
    /// The offset it acknowledged last.
    pub offset: u64,
}

impl NodeReport {
    /// The RDB format that the server writes.
    #[must_use]
    pub fn rdb_format(&self) -> Option<RdbFormat> {
        RdbFormat::of_release(self.product == Product::Valkey, &self.version)
    }

    /// Whether the server is a replica without a master, as every newly started server is.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        match &self.role {
            Role::Master => false,
            Role::Replica { host, port, .. } => (host.as_str(), *port) == NOWHERE,
        }
    }

    /// Whether the server's offset is a real position under its replication ID.
    ///
    /// A replica without one reports 1. Offset 0 is valid for a replica with keys, because a master's first full sync can
    /// be at offset 0 and still contain everything written before it.
    #[must_use]
    pub fn has_place(&self) -> bool {
        self.offset > 1 || (self.offset == 0 && self.keys > 0 && self.role != Role::Master)
    }

    /// Whether the server is a replica that has never received data from a master and is not syncing now.
    #[must_use]
    pub fn was_never_served(&self) -> bool {
        matches!(self.role, Role::Replica { syncing: false, .. }) && !self.was_in_touch
    }

    /// Whether the server replicates from `master`, with its link up and no sync or load in progress.
    #[must_use]
    pub fn is_in_sync_with(&self, master: IpAddr) -> bool {
        match &self.role {
            Role::Master => false,
            Role::Replica {
                link_up, syncing, ..
            } => self.follows(master) && *link_up && !*syncing && !self.loading,
        }
    }

    /// Whether a replica's link is up but its master's ping is two seconds overdue. The replica itself drops such a link
    /// only after `repl-timeout`, which defaults to a minute.
    #[must_use]
    pub fn is_link_silent(&self) -> bool {
        let period = self.config.get(HEARTBEAT_PERIOD);
        let period: u64 = period.and_then(|it| it.parse().ok()).unwrap_or(1);
        self.unheard_seconds >= period.saturating_add(2)
    }

    /// Whether the server is configured to replicate from `master`.
    #[must_use]
    pub fn follows(&self, master: IpAddr) -> bool {
        match &self.role {
            Role::Master => false,
            Role::Replica { host, .. } => host.parse() == Ok(master),
        }
    }

    /// Reads an `INFO` reply.
    #[must_use]
    pub fn from_info(info: &Info, config: BTreeMap<String, String>) -> Self {
        let is_master = info.text("role") == "master";
        let role = if is_master {
            Role::Master
        } else {
            Role::Replica {
                host: info.text("master_host").to_owned(),
                port: u16::try_from(info.number("master_port")).unwrap_or(0),
                link_up: info.text("master_link_status") == "up",
                syncing: info.flag("master_sync_in_progress"),
            }
        };
        let offset = if is_master {
            "master_repl_offset"
        } else {
            "slave_repl_offset"
        };
        Self {
            role,
            offset: if shard::has_only_loaded_aof(info) {
                1
            } else {
                info.number(offset)
            },
            history: History::of(info),
            was_in_touch: !is_master && info.text("master_link_down_since_seconds") != "-1",
            unheard_seconds: info.number("master_last_io_seconds_ago"),
            run_id: info.text("run_id").to_owned(),
            product: Product::of(info),
            version: version(info),
            loading: info.flag("loading"),
            keys: info.keys(),
            keys_loaded: info.number("rdb_last_load_keys_loaded"),
            log: WriteLog::of(info),
            unwritten: Unwritten::of(info),
            last_save: LastSave::of(info),
            followers: followers(info),
            config,
            logins: None,
            usage: Usage::of(info),
            cluster: None,
        }
    }
}

/// The server's own version. Valkey also reports the Redis version with which it is compatible.
fn version(info: &Info) -> String {
    match info.text("valkey_version") {
        "" => info.text("redis_version").to_owned(),
        own => own.to_owned(),
    }
}

/// The `slave0:ip=…,port=…,state=online,offset=…` lines of a master.
fn followers(info: &Info) -> Vec<Follower> {
    (0..info.number("connected_slaves"))
        .map(|index| info.text(&format!("slave{index}")).to_owned())
        .take_while(|line| !line.is_empty())
        .map(|line| {
            let fields: BTreeMap<&str, &str> = line
                .split(',')
                .filter_map(|part| part.split_once('='))
                .collect();
            let field = |key: &str| fields.get(key).copied().unwrap_or_default();
            Follower {
                ip: field("ip").to_owned(),
                online: field("state") == "online",
                offset: field("offset").parse().unwrap_or(0),
            }
        })
        .collect()
}

/// Queries a server's role, data, ACL users and the given configuration keys.
///
/// # Errors
/// If the connection breaks or a reply times out.
pub async fn fetch_report(
    connection: &Connection,
    keys: &BTreeSet<String>,
) -> Result<NodeReport, Error> {
    let (info, acl) = (cmd("INFO"), client_access::list_command());
    let config = cmd("CONFIG").arg("GET").arg(keys).to_owned();
    let mut commands = vec![&info];
    commands.extend((!keys.is_empty()).then_some(&config));
    commands.push(&acl);
    let mut replies = connection.ask_all(&commands).await?;
    let mut report = complete_report(connection, replies.parse()?).await?;
    if !keys.is_empty() {
        report.config = directives(replies.parse()?);
    }
    report.logins = client_access::logins(connection, replies.parse()).await?;
    // A server that allows `ACL LIST` also allows `CLIENT NO-EVICT`.
    if report.logins.is_some() {
        connection.exempt_from_eviction().await?;
    }
    Ok(report)
}

/// Reads the reply to `CONFIG GET`.
fn directives(found: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let entries = found.into_iter().map(|(name, value)| {
        let name = name.to_ascii_lowercase();
        if name == MASTER_PASSWORD {
            (name, hash::hex(&Sha256::digest(value)))
        } else {
            (name, value)
        }
    });
    entries.collect()
}

/// The state that a server must still have when the operator promotes it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Expected {
    /// The run ID of its process.
    pub run_id: String,
    /// Its replication ID.
    pub history: String,
    /// Its offset when it was selected.
    pub offset: u64,
    /// Whether its link to a master may be up. True only if a user selected it, or that master is known to have stopped.
    pub may_be_linked: bool,
}

impl Expected {
    /// Why the server must not be promoted, if its report does not match.
    #[must_use]
    pub fn objection(&self, report: &NodeReport) -> Option<String> {
        let Self {
            run_id,
            history,
            offset,
            may_be_linked,
        } = self;
        if report.run_id != *run_id {
            return Some("its server has restarted".to_owned());
        }
        if report.loading {
            return Some("it is loading its data".to_owned());
        }
        match &report.role {
            Role::Master => return None,
            Role::Replica {
                host,
                port,
                link_up,
                syncing,
            } => {
                if (*link_up && !may_be_linked) || *syncing {
                    return Some(format!("it is replicating from {host}:{port}"));
                }
            }
        }
        if report.history.id != *history || report.offset < *offset {
            let (now, at) = (report.history.short(), report.offset);
            return Some(format!(
                "its data has changed to offset {at} of replication ID {now}"
            ));
        }
        None
    }
}

/// Promotes a server in a group without a master, if the server still has the `expected` state.
///
/// The check and the promotion use one connection, so both reach the same process. The only remaining race is that another
/// client assigns the server a master within that round trip. A server that is already master is left as it is. The
/// promotion succeeds only if the server then reports that it is master.
///
/// # Errors
/// If the server is unreachable, refuses, or is not in the expected state.
pub async fn promote(
    address: SocketAddr,
    credentials: &Credentials,
    expected: &Expected,
    limit: Duration,
) -> Result<(), Error> {
    let changed = |message: String| Error::Changed { address, message };
    let connection = Connection::open(address, credentials, limit).await?;
    let report = read_report(&connection).await?;
    if let Some(objection) = expected.objection(&report) {
        return Err(changed(objection));
    }
    if report.role == Role::Master {
        return Ok(());
    }
    connection
        .ask::<()>(cmd("REPLICAOF").arg("NO").arg("ONE"))
        .await?;
    let after = read_report(&connection).await?;
    if after.role != Role::Master {
        return Err(changed("another client changed its role".to_owned()));
    }
    if after.product == Product::Valkey {
        translation::delete_library(&connection, &credentials.user)
            .await
            .ok();
    }
    Ok(())
}

async fn read_report(connection: &Connection) -> Result<NodeReport, Error> {
    let text = connection.ask(&cmd("INFO")).await?;
    complete_report(connection, text).await
}

/// Reads the reply to `INFO`, and asks a server in Cluster mode for the rest.
async fn complete_report(connection: &Connection, text: String) -> Result<NodeReport, Error> {
    let info = Info::of(text);
    let mut report = NodeReport::from_info(&info, BTreeMap::new());
    if info.flag("cluster_enabled") {
        shard::complete(connection, &mut report).await?;
    }
    Ok(report)
}

/// Sets one configuration key on a running server. Takes an existing connection, because a server at `maxclients` accepts
/// no new one.
///
/// # Errors
/// If the server is unreachable or rejects the value. The error quotes its reply.
pub async fn set_config(connection: Connection, key: &str, value: &str) -> Result<(), Error> {
    let is_published = published::withdraw(&connection, key).await?;
    connection
        .ask::<()>(cmd("CONFIG").arg("SET").arg(key).arg(value))
        .await?;
    if is_published {
        published::publish(&connection, key, value).await?;
    }
    Ok(())
}

/// Sets several configuration keys on a running server atomically.
///
/// # Errors
/// If the server is unreachable or rejects a value. The error quotes its reply.
pub async fn set_together(
    address: SocketAddr,
    credentials: &Credentials,
    directives: &[(String, String)],
    limit: Duration,
) -> Result<(), Error> {
    let connection = Connection::open(address, credentials, limit).await?;
    let mut command = cmd("CONFIG");
    command.arg("SET");
    for (key, value) in directives {
        command.arg(key).arg(value);
    }
    connection.ask::<()>(&command).await
}

#[cfg(test)]
mod tests;
