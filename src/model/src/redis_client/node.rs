//! Questions and orders to one data node (Redis or Valkey server).
//!
//! The only order that changes a node's role is [`promote`], for seeding a group that has no Duke
//! majority with memory; everything else about roles is the Dukes' business. It is conditional: a
//! node that is not what was chosen any more is left alone.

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

/// The directive with the password that a node shows to its master. Its value is told by its hash.
pub const MASTER_PASSWORD: &str = "masterauth";
/// The directive that says how many seconds pass between two pings of a master to its replicas.
pub const HEARTBEAT_PERIOD: &str = "repl-ping-replica-period";

/// The address that a node's configuration names as its master: nothing listens there, so the node
/// is a replica of nothing until somebody gives it a role.
pub const NOWHERE: (&str, u16) = ("127.0.0.1", 1);

/// What a data node says it is.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Role {
    /// It accepts writes.
    Master,
    /// It follows another node.
    Replica {
        /// The host it was told to follow, as it prints it.
        host: String,
        /// The port it was told to follow.
        port: u16,
        /// Whether its link is up.
        link_up: bool,
        /// Whether a first or full synchronisation is under way.
        syncing: bool,
    },
}

/// Whose server it is. Either reads what older ones of its own kind have written, and not all of the other's.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Product {
    /// Redis.
    Redis,
    /// Valkey, which went its own way after Redis 7.2.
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

/// What a data node reported about itself.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NodeReport {
    /// Its role.
    pub role: Role,
    /// Bytes of the replication stream it has processed (as master: has produced). One that holds
    /// no known part of any stream, as after an aborted synchronisation, says 1.
    pub offset: u64,
    /// The names of its stream of writes.
    pub history: History,
    /// For a replica: whether it was in touch with some master since its start, or since it last was one.
    pub was_in_touch: bool,
    /// For a replica whose link is up: for how many seconds it has heard nothing.
    pub unheard_seconds: u64,
    /// The identity of its process.
    pub run_id: String,
    /// What it is a server of.
    pub product: Product,
    /// The server's version text.
    pub version: String,
    /// Whether it is still reading its data from disk.
    pub loading: bool,
    /// Number of keys over all databases.
    pub keys: u64,
    /// How many it read from the last snapshot that it loaded, its own or a master's.
    pub keys_loaded: u64,
    /// How its log of every write is doing.
    pub log: WriteLog,
    /// What it could not write to its disk when it tried last.
    pub unwritten: Unwritten,
    /// What becomes of its data when it is told to stop.
    pub last_save: LastSave,
    /// For a master: how many replicas are connected and online, with their acknowledged offsets.
    pub followers: Vec<Follower>,
    /// The current values of the configuration keys that were asked for.
    pub config: BTreeMap<String, String>,
    /// Who may log in, if it was asked and tells.
    pub logins: Option<Logins>,
    /// Its use of memory and connections.
    pub usage: Usage,
    /// Its view of the cluster, if it is in Cluster mode.
    pub cluster: Option<ClusterReport>,
}

/// A server's log of every write (`appendonly`). When it is switched on, the server first writes down all that it has.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum WriteLog {
    /// There is none, or nothing is written anew.
    #[default]
    AtRest,
    /// It is being written anew; if it is the first one, it is not whole before that is done.
    BeingWritten,
    /// It could not be written anew. The server tries again by itself.
    Failed,
}

/// What a server could not write to its disk. A master takes no writes then.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Unwritten {
    /// All is well, as far as is known.
    #[default]
    Nothing,
    /// A snapshot. One that takes none any more goes on all the same.
    Snapshot,
    /// Its log of every write.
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

/// What a server has on its disk when it was told to stop.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LastSave {
    /// Every write, by its log.
    Logged,
    /// Everything, by a snapshot that it takes then. As far as is known that takes so long: the one before did.
    Snapshot(Option<Duration>),
    /// What it had some time ago: it cannot write its AOF or snapshots, goes on, and is killed in the end.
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

    /// Whether the node is a replica of nothing, as every freshly started node is.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        match &self.role {
            Role::Master => false,
            Role::Replica { host, port, .. } => (host.as_str(), *port) == NOWHERE,
        }
    }

    /// Whether a replica's data has a place in the stream that it names. One without says 1 for its offset. The first copy that a
    /// master gives may be at 0, with all that it had written until then.
    #[must_use]
    pub fn has_place(&self) -> bool {
        self.offset > 1 || (self.offset == 0 && self.keys > 0 && self.role != Role::Master)
    }

    /// Whether the node is a replica that has got nothing from any master, and is getting nothing.
    #[must_use]
    pub fn was_never_served(&self) -> bool {
        matches!(self.role, Role::Replica { syncing: false, .. }) && !self.was_in_touch
    }

    /// Whether the node follows `master` with its link up and nothing left to synchronise.
    #[must_use]
    pub fn is_in_sync_with(&self, master: IpAddr) -> bool {
        match &self.role {
            Role::Master => false,
            Role::Replica {
                link_up, syncing, ..
            } => self.follows(master) && *link_up && !*syncing && !self.loading,
        }
    }

    /// Whether a replica's link is up, and its master's heartbeat is two seconds overdue. It gives such a link up only after
    /// `repl-timeout`, a minute unless set.
    #[must_use]
    pub fn is_link_silent(&self) -> bool {
        let period = self.config.get(HEARTBEAT_PERIOD);
        let period: u64 = period.and_then(|it| it.parse().ok()).unwrap_or(1);
        self.unheard_seconds >= period.saturating_add(2)
    }

    /// Whether the node was told to follow `master`.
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

/// Valkey prints its own version beside the Redis version it is compatible with.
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

/// Asks a node for its role, its data, the given configuration keys, and who may log in.
///
/// # Errors
/// When the connection breaks, or an answer does not come in time.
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
    // A server that lists its users has also granted the right to this.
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

/// What a node must still be when the order to become master reaches it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Expected {
    /// The process.
    pub run_id: String,
    /// The name of its stream of writes.
    pub history: String,
    /// How much of it there was when it was chosen.
    pub offset: u64,
    /// Whether it may be in touch with a master: only when a human chose it, or that master is known to have ended.
    pub may_be_linked: bool,
}

impl Expected {
    /// What keeps a node from being promoted, if anything.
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

/// Makes a node the first master of a group that has none, if it is still what was chosen.
///
/// Looks on the connection that the order takes, so order and look meet the same process. What may
/// change between the two is one thing: within that round trip somebody may give the node a master.
/// A node that is master already stays so. Looks again afterwards: an order counts as carried out
/// only when the node says that it is master.
///
/// # Errors
/// When the node cannot be reached, refuses, or is not what was chosen.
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

/// Sets one configuration key on a living node. It may have no room for another connection than the one that is kept.
///
/// # Errors
/// When the node cannot be reached or refuses the value; its words are in the error.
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

/// Sets several configuration keys on a living node at once: all of them, or none.
///
/// # Errors
/// When the node cannot be reached or refuses a value; its words are in the error.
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
