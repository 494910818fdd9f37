//! The servers' atomic slot migration, in the dialects of Valkey and Redis.
//!
//! Neither server waits for the target's replicas before it hands slots over and deletes their keys.
//! Both can hold a migration just before that point with a `DEBUG` subcommand, while writes continue
//! to stream. A migration is started only with this hold in place.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use futures::future::join_all;
use redis::{Cmd, Value, cmd, from_redis_value_ref};
use tokio::time::{Instant, sleep};
use tracing::debug;

use super::observation::{Job, JobState, Load, Server, Snapshot};
use crate::{
    api::{Pipeline, Slots},
    controller::shard_access::ShardAccess,
    kubernetes::store::Caches,
    redis_client::{
        Connection, Error,
        cluster::{self, View},
        info::Info,
    },
};

/// The limit of each request. A server that starts a migration forks.
const LIMIT: Duration = Duration::from_secs(2);
/// How long one reconcile waits for a replica to reach its master's offset, and how often it checks.
const CATCH_UP: (Duration, Duration) = (Duration::from_secs(2), Duration::from_millis(10));

/// With `appendfsync everysec`, an fsync begins within this time of a write, unless the previous one still runs.
const FSYNC_PERIOD: Duration = Duration::from_millis(1200);
/// How long one fsync is awaited, and how often it is checked. A saturated disk always has one pending.
const FSYNC_WAIT: (Duration, Duration) = (Duration::from_secs(5), Duration::from_millis(20));

/// What Valkey's source needs on the target: any command of a replication stream, but not `PSYNC`.
const IMPORT_RIGHTS: [&str; 6] = ["on", "~*", "&*", "+@all", "-@admin", "+cluster|syncslots"];

/// Redis gives up a held copy after this time. Its default is a minute, and this is an hour.
const HOLD_TIMEOUT: [&str; 2] = [
    "cluster-slot-migration-sync-buffer-drain-timeout",
    "3600000",
];
/// The states in which a source has not passed the hold.
const HELD: [&str; 3] = ["waiting-to-pause", "send-bulk-and-stream", "send-stream"];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Dialect {
    Valkey,
    Redis,
}

impl Dialect {
    fn of(info: &Info) -> Self {
        if info.text("valkey_version").is_empty() {
            Self::Redis
        } else {
            Self::Valkey
        }
    }

    /// Sets or lifts the hold on a source.
    fn hold(self, is_held: bool) -> Cmd {
        match (self, is_held) {
            (Self::Valkey, true) => command(&["DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", "1"]),
            (Self::Valkey, false) => command(&["DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", "0"]),
            (Self::Redis, true) => command(&[
                "DEBUG",
                "ASM-FAILPOINT",
                "migrate-main-channel",
                "handoff-prep",
            ]),
            (Self::Redis, false) => command(&["DEBUG", "ASM-FAILPOINT", "", ""]),
        }
    }

    /// Lists the migrations, newest first.
    fn list(self) -> Cmd {
        match self {
            Self::Valkey => command(&["CLUSTER", "GETSLOTMIGRATIONS"]),
            Self::Redis => command(&["CLUSTER", "MIGRATION", "STATUS", "ALL"]),
        }
    }
}

fn command(words: &[&str]) -> Cmd {
    let mut command = Cmd::new();
    command.arg(words);
    command
}

/// The fields of one entry in a reply.
fn fields(entry: &Value) -> BTreeMap<String, String> {
    let text = |value| from_redis_value_ref::<String>(value).ok();
    let pairs = entry.as_map_iter().into_iter().flatten();
    let pairs = pairs.filter_map(|(name, value)| text(name).zip(text(value)));
    pairs.collect()
}

/// Reads a list of migrations: the unfinished one, and the error of the newest.
fn jobs(dialect: Dialect, listed: &[BTreeMap<String, String>]) -> (Option<Job>, Option<String>) {
    let (slots, error) = match dialect {
        Dialect::Valkey => ("slot_ranges", "message"),
        Dialect::Redis => ("slots", "last_error"),
    };
    let unfinished = listed.iter().find_map(|entry| {
        let text = |name: &str| entry.get(name).map_or("", String::as_str);
        let state = match text("state") {
            "failed" if dialect == Dialect::Redis && text("operation") == "import" => {
                JobState::Failed
            }
            "success" | "completed" | "failed" | "cancelled" | "canceled" => return None,
            "waiting-for-paused" | "wait-stream-eof" => JobState::Copied,
            _ => JobState::Running,
        };
        let slots = text(slots).parse().unwrap_or_default();
        Some(Job {
            slots,
            state,
            expires: dialect == Dialect::Redis,
        })
    });
    let error = listed.first().and_then(|newest| newest.get(error));
    (unfinished, error.filter(|it| !it.is_empty()).cloned())
}

/// Whether the server has joined the cluster. Until then, its slots come from a file that may be outdated.
fn is_member(view: &View) -> bool {
    let is_placeholder = |id: &String| {
        view.get(id)
            .and_then(|it| it.ip)
            .is_some_and(|ip| ip.is_loopback())
    };
    let master = view.myself().and_then(|myself| myself.master.as_ref());
    view.nodes.len() > 2 && !master.is_some_and(is_placeholder)
}

/// The shard that owns `slot` in a view. A dead master is recognized by its replicas.
fn owner(view: &View, slot: u16, shards: &BTreeMap<String, u16>) -> Option<u16> {
    let master = view.nodes.iter().find(|node| node.slots.contains(slot))?;
    let replicas = view
        .nodes
        .iter()
        .filter(|node| node.master.as_ref() == Some(&master.id));
    let mut group = std::iter::once(master).chain(replicas);
    group.find_map(|node| shards.get(&node.id).copied())
}

pub(super) async fn info(connection: &Connection) -> Result<Info, Error> {
    let text: String = connection.ask(&cmd("INFO")).await?;
    Ok(Info::parse(&text))
}

/// What counts against `maxmemory`.
pub(super) fn counted_memory(info: &Info) -> u64 {
    let uncounted = info.number("mem_not_counted_for_evict");
    info.number("used_memory").saturating_sub(uncounted)
}

/// The number of keys in each of `slots` that the server's shard owns.
async fn key_counts(connection: &Connection, slots: &Slots) -> Option<BTreeMap<u16, u64>> {
    let mut keys = BTreeMap::new();
    for (first, last) in slots.ranges() {
        let mut stats = command(&["CLUSTER", "SLOT-STATS", "SLOTSRANGE"]);
        let listed: Vec<Value> = connection.ask(stats.arg(first).arg(last)).await.ok()?;
        for entry in &listed {
            let [slot, stats] = entry.as_sequence()? else {
                return None;
            };
            let count = fields(stats).get("key-count")?.parse::<u64>().ok()?;
            keys.insert(from_redis_value_ref::<u16>(slot).ok()?, count);
        }
    }
    Some(keys)
}

/// An open connection, and what the server reported.
struct Reading {
    connection: Connection,
    info: Info,
    view: View,
    server: Server,
}

impl Reading {
    /// Waits briefly until this replica has what `master` had written.
    async fn catches_up(&self, master: &Info) -> bool {
        let (patience, pause) = CATCH_UP;
        let deadline = Instant::now() + patience;
        while let Ok(replica) = info(&self.connection).await {
            if replica.text("master_replid") != master.text("master_replid")
                || replica.text("master_link_status") != "up"
            {
                break;
            }
            if replica.number("slave_repl_offset") >= master.number("master_repl_offset") {
                return true;
            }
            if Instant::now() >= deadline {
                break;
            }
            sleep(pause).await;
        }
        false
    }
}

/// The servers of one shard.
pub(super) struct Shard {
    access: ShardAccess,
    addresses: BTreeMap<String, SocketAddr>,
    master: Option<String>,
    has_volumes: bool,
}

impl Shard {
    /// `None` until the shard has Secrets and a status.
    pub(super) fn of(pipeline: &Pipeline, caches: &Caches) -> Option<Self> {
        let status = pipeline.status.as_ref()?;
        let identities = status.shard.as_ref()?.identities.iter();
        let addresses =
            identities.filter_map(|it| Some((it.pod.clone(), it.address.parse().ok()?)));
        Some(Self {
            access: ShardAccess::of(pipeline, caches)?,
            addresses: addresses.collect(),
            master: status.master.clone(),
            has_volumes: status
                .data_nodes
                .iter()
                .any(|server| server.claim.is_some()),
        })
    }

    async fn connect(&self, address: SocketAddr) -> Result<Connection, Error> {
        Connection::open(address, &self.access.credentials, LIMIT).await
    }

    /// Connects to a pod, if the shard has an address for it.
    pub(super) async fn open(&self, pod: &str) -> Option<Result<Connection, Error>> {
        Some(self.connect(*self.addresses.get(pod)?).await)
    }

    async fn read(&self, pod: &str, address: SocketAddr) -> Result<Option<Reading>, Error> {
        let connection = self.connect(address).await?;
        let dialect = Dialect::of(&info(&connection).await?);
        // In this order: a finished job is then reflected in the view, and copied keys in the offset.
        let listed: Vec<Value> = connection.ask(&dialect.list()).await?;
        let view = cluster::view(&connection).await?;
        let info = info(&connection).await?;
        if !is_member(&view) {
            return Ok(None);
        }
        let is_master = view.myself().is_some_and(|myself| myself.is_master);
        let (job, error) = jobs(dialect, &listed.iter().map(fields).collect::<Vec<_>>());
        let snapshot = if !self.has_volumes || info.flag("aof_enabled") {
            Snapshot::Unneeded
        } else if info.flag("rdb_bgsave_in_progress") {
            Snapshot::Saving
        } else if info.text("rdb_last_bgsave_status") == "ok" {
            Snapshot::Idle
        } else {
            Snapshot::Failed
        };
        let server = Server {
            pod: pod.to_owned(),
            id: view.myself().map(|it| it.id.clone()).unwrap_or_default(),
            is_master,
            job: job.filter(|_| is_master),
            error,
            rejected: info.number("unexpected_error_replies"),
            snapshot,
            has_aof: self.has_volumes && info.flag("aof_enabled"),
            ..Server::default()
        };
        Ok(Some(Reading {
            connection,
            info,
            view,
            server,
        }))
    }

    async fn try_read(&self, pod: &str) -> Option<Reading> {
        let read = self.read(pod, *self.addresses.get(pod)?).await;
        read.inspect_err(|error| debug!(pod, %error, "could not query a server"))
            .ok()?
    }

    /// All members that answer, with the owner of `slots` among `shards`, which are given by node ID.
    pub(super) async fn servers(
        &self,
        slots: &Slots,
        shards: &BTreeMap<String, u16>,
    ) -> Vec<Server> {
        let readings = join_all(self.addresses.keys().map(|pod| self.try_read(pod))).await;
        let readings: Vec<Reading> = readings.into_iter().flatten().collect();
        let is_copied = |job: &Job| job.state == JobState::Copied;
        let mut all = readings.iter();
        let importer = all.find(|it| it.server.job.as_ref().is_some_and(is_copied));
        let has_master = readings.iter().any(|it| it.server.is_master);
        let slot = slots.iter().next();
        let servers = readings.iter().map(|reading| async move {
            let keys = if has_master {
                None
            } else {
                key_counts(&reading.connection, slots).await
            };
            let has_caught_up = match importer {
                Some(master) if !reading.server.is_master => reading.catches_up(&master.info).await,
                Some(_) | None => false,
            };
            Server {
                owner: slot.and_then(|slot| owner(&reading.view, slot, shards)),
                has_keys: keys.map(|all| all.values().any(|count| *count > 0)),
                has_caught_up,
                ..reading.server.clone()
            }
        });
        join_all(servers).await
    }

    /// The master, with its memory use and the keys in `slots`.
    pub(super) async fn loaded_master(&self, slots: &Slots) -> Option<Server> {
        let Reading {
            connection,
            info,
            server,
            ..
        } = self.try_read(self.master.as_ref()?).await?;
        let keys = key_counts(&connection, slots).await?;
        let used = info.number("used_memory");
        let overheads = [
            "used_memory_startup",
            "mem_total_replication_buffers",
            "mem_clients_normal",
            "mem_cluster_links",
            "mem_aof_buffer",
        ];
        let data = used.saturating_sub(overheads.iter().map(|it| info.number(it)).sum());
        let load = Load {
            used: counted_memory(&info),
            maxmemory: info.number("maxmemory"),
            is_cache: info.text("maxmemory_policy").starts_with("allkeys-"),
            bytes_per_key: data.checked_div(info.keys()).unwrap_or(0),
            keys,
        };
        Some(Server {
            load: Some(load),
            ..server
        })
    }

    /// Starts to copy `slots` from this shard's master `source`, held before the cut-over.
    pub(super) async fn start(
        &self,
        source: &Connection,
        target: &Connection,
        slots: &Slots,
    ) -> Result<(), Error> {
        let dialect = Dialect::of(&info(source).await?);
        source.ask::<()>(&dialect.hold(true)).await?;
        let ranges: Vec<u16> = slots.ranges().iter().flat_map(|it| [it.0, it.1]).collect();
        match dialect {
            Dialect::Valkey => {
                let mut grant = command(&["ACL", "SETUSER", &self.access.replication_user]);
                grant.arg(self.access.replication_access.rules());
                target.ask::<()>(grant.arg(&IMPORT_RIGHTS[..])).await?;
                let id: String = target.ask(&command(&["CLUSTER", "MYID"])).await?;
                let mut migrate = command(&["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"]);
                source.ask(migrate.arg(ranges).arg("NODE").arg(id)).await
            }
            Dialect::Redis => {
                // Redis retries a failed import by itself, possibly from the source's successor.
                for address in self.addresses.values() {
                    let server = self.connect(*address).await?;
                    server.ask::<()>(&dialect.hold(true)).await?;
                }
                let mut extend = command(&["CONFIG", "SET"]);
                match source.ask::<()>(extend.arg(&HOLD_TIMEOUT[..])).await {
                    // The directive is undocumented, and a release without it can still migrate.
                    Ok(()) | Err(Error::Answered { .. }) => {}
                    Err(error) => return Err(error),
                }
                let mut import = command(&["CLUSTER", "MIGRATION", "IMPORT"]);
                target.ask(import.arg(ranges)).await
            }
        }
    }

    /// Withdraws this shard's login from `target`, which also ends a Valkey import from it.
    pub(super) async fn revoke(&self, target: &Connection) -> Result<(), Error> {
        let user = &self.access.replication_user;
        target.ask(&command(&["ACL", "DELUSER", user])).await
    }
}

/// Lets the source cut over.
pub(super) async fn release(source: &Connection) -> Result<(), Error> {
    let dialect = Dialect::of(&info(source).await?);
    source.ask(&dialect.hold(false)).await
}

/// Sets the hold again. Returns whether the source's migration is now certain not to cut over.
pub(super) async fn hold(source: &Connection) -> Result<bool, Error> {
    let dialect = Dialect::of(&info(source).await?);
    source.ask::<()>(&dialect.hold(true)).await?;
    let listed: Vec<Value> = source.ask(&dialect.list()).await?;
    let mut states = listed.iter().filter_map(|it| fields(it).remove("state"));
    Ok(states.any(|state| HELD.contains(&state.as_str())))
}

/// Cancels the migrations that this master can cancel.
pub(super) async fn cancel(master: &Connection) -> Result<(), Error> {
    let cancel = match Dialect::of(&info(master).await?) {
        Dialect::Valkey => command(&["CLUSTER", "CANCELSLOTMIGRATIONS"]),
        Dialect::Redis => command(&["CLUSTER", "MIGRATION", "CANCEL", "ALL"]),
    };
    match master.ask::<()>(&cancel).await {
        Err(error) if error.answer() == Some("ERR No migrations ongoing") => Ok(()),
        outcome => outcome,
    }
}

/// Starts a snapshot.
pub(super) async fn save(master: &Connection) -> Result<(), Error> {
    master.ask(&cmd("BGSAVE")).await
}

/// Waits until the AOF on disk has what the server has applied so far. `WAITAOF` covers only the caller's own writes.
pub(super) async fn await_fsync(master: &Connection) -> Result<(), Error> {
    let policy: Value = master
        .ask(&command(&["CONFIG", "GET", "appendfsync"]))
        .await?;
    if fields(&policy).values().any(|it| it == "everysec") {
        await_pending_fsync(master).await?;
        sleep(FSYNC_PERIOD).await;
        await_pending_fsync(master).await?;
    }
    Ok(())
}

async fn await_pending_fsync(master: &Connection) -> Result<(), Error> {
    let (patience, pause) = FSYNC_WAIT;
    let deadline = Instant::now() + patience;
    while info(master).await?.number("aof_pending_bio_fsync") > 0 && Instant::now() < deadline {
        sleep(pause).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    mod servers;

    fn listed(entries: &[[(&str, &str); 4]]) -> Vec<BTreeMap<String, String>> {
        let text = |text: &str| Value::BulkString(text.into());
        let entries = entries.iter().map(|entry| {
            let flat = entry
                .iter()
                .flat_map(|(name, value)| [text(name), text(value)]);
            Value::Array(flat.chain([text("retries"), Value::Int(0)]).collect())
        });
        entries.map(|entry| fields(&entry)).collect()
    }

    #[test]
    fn the_states_of_both_servers_are_classified() {
        use Dialect::{Redis, Valkey};
        use JobState::{Copied, Failed, Running};
        for (dialect, operation, state, expected) in [
            (Valkey, "EXPORT", "waiting-to-pause", Some(Running)),
            (Valkey, "IMPORT", "receiving-snapshot", Some(Running)),
            (Valkey, "IMPORT", "waiting-for-paused", Some(Copied)),
            (Valkey, "IMPORT", "failed", None),
            (Valkey, "EXPORT", "cancelled", None),
            (Valkey, "EXPORT", "success", None),
            (Redis, "migrate", "send-stream", Some(Running)),
            (Redis, "import", "wait-stream-eof", Some(Copied)),
            (Redis, "import", "failed", Some(Failed)),
            (Redis, "migrate", "failed", None),
            (Redis, "import", "canceled", None),
            (Redis, "import", "completed", None),
        ] {
            let (slots, error) = match dialect {
                Valkey => ("slot_ranges", "message"),
                Redis => ("slots", "last_error"),
            };
            let entry = [
                ("operation", operation),
                ("state", state),
                (slots, "0-999"),
                (error, "why"),
            ];
            let slots = Slots::range(0, 999);
            let job = expected.map(|state| Job {
                slots,
                state,
                expires: dialect == Redis,
            });
            let read = jobs(dialect, &listed(&[entry]));
            assert_eq!(read, (job, Some("why".to_owned())), "{dialect:?} {state}");
        }
    }

    #[test]
    fn a_server_behind_a_placeholder_is_no_member() {
        let view = |address: &str| {
            let text = format!(
                "a {address} master,fail - 0 0 0 disconnected 0-9\n\
                 b 10.0.0.2:6379@16379 myself,slave a 0 0 0 connected\n\
                 c 10.0.0.3:6379@16379 master - 0 0 2 connected 10-16383\n"
            );
            View::parse(&text).unwrap()
        };
        assert!(!is_member(&view("127.0.0.1:1@1")));
        assert!(is_member(&view("10.0.0.1:6379@16379")));
    }

    #[test]
    fn the_owner_is_known_by_its_id_or_by_its_replicas() {
        let view = "deposed 10.0.0.1:6379@16379 myself,master - 0 0 1 connected\n\
                    successor 10.0.0.2:6379@16379 master - 0 0 3 connected 0-9\n\
                    dead 10.0.0.3:6379@16379 master,fail - 0 0 2 disconnected 10-19\n\
                    replica 10.0.0.4:6379@16379 slave dead 0 0 2 connected\n\
                    other 10.0.0.5:6379@16379 master - 0 0 4 connected 20-29\n";
        let view = View::parse(view).unwrap();
        let shards = [("deposed", 0), ("successor", 0), ("replica", 1)];
        let shards = shards.map(|(id, index)| (id.to_owned(), index)).into();
        let owners = [0, 10, 20, 30].map(|slot| owner(&view, slot, &shards));
        assert_eq!(owners, [Some(0), Some(1), None, None]);
    }
}
