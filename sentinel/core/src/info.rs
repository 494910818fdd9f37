//! Parses a data server's `INFO` reply into the facts that failover decisions need.
//!
//! These are mainly its role, replication IDs, offset and sync state. Unknown fields are skipped and missing ones get
//! defaults, so that one parser serves all versions of Redis and Valkey.

pub(crate) mod aside;
#[cfg(test)]
mod tests;

use std::{
    borrow::Cow,
    net::{IpAddr, SocketAddr},
};

use self::aside::Mark;

/// The offset that a replica reports when it has no position in any replication stream.
const NO_OFFSET: u64 = 1;

/// The replication role that a server reports.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) enum Role {
    /// The server has not reported a role yet.
    #[default]
    Unknown,
    /// It is a master.
    Master,
    /// It is a replica.
    Replica {
        /// Its master's host, as configured.
        host: String,
        /// Its master's port.
        port: u16,
        /// The parsed address, if the host is an IP address. Cached because it is compared often.
        address: Option<SocketAddr>,
        /// Whether its link to the master is up.
        link_up: bool,
    },
}

impl Role {
    /// Redis Sentinel's name for the role.
    pub(crate) fn word(&self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Master => "master",
            Self::Replica { .. } => "slave",
        }
    }

    /// Whether it replicates from the placeholder `127.0.0.1:1`, as a managed server does at startup and a master after
    /// it steps down.
    pub(crate) fn is_blank(&self) -> bool {
        matches!(self, Self::Replica { host, port, .. } if host == "127.0.0.1" && *port == 1)
    }

    /// Whether it is a replica whose link to its master is up.
    pub(crate) fn is_in_touch(&self) -> bool {
        matches!(self, Self::Replica { link_up: true, .. })
    }

    /// Whether it is a replica without a real master: it has the placeholder address, or was set aside.
    pub(crate) fn follows_nothing(&self) -> bool {
        self.is_blank() || self.mark().is_some()
    }

    /// The mark of the epoch in which it was [set aside](aside), if it was.
    pub(crate) fn mark(&self) -> Option<Mark> {
        match self {
            Self::Replica { address, .. } => Mark::read((*address)?),
            Self::Unknown | Self::Master => None,
        }
    }

    /// Whether it was set aside in an epoch after `epoch`.
    pub(crate) fn is_aside_after(&self, epoch: u64) -> bool {
        self.mark().is_some_and(|mark| mark.after(epoch).is_some())
    }

    /// Whether it is configured to replicate from `master`.
    pub(crate) fn follows(&self, master: SocketAddr) -> bool {
        matches!(self, Self::Replica { address: Some(address), .. } if *address == master)
    }

    /// Replaces the reported port of its master with the one by which this Duke identifies that server.
    pub(crate) fn readdress(&mut self, master: SocketAddr) {
        if let Self::Replica { port, address, .. } = self {
            (*port, *address) = (master.port(), Some(master));
        }
    }
}

/// The parsed fields of one `INFO` reply.
#[expect(clippy::struct_excessive_bools, reason = "each is a field of INFO")]
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Info {
    pub(crate) run_id: String,
    /// The path of the server's configuration file.
    pub(crate) config_file: String,
    pub(crate) version: String,
    pub(crate) is_valkey: bool,
    pub(crate) role: Role,
    pub(crate) offset: u64,
    pub(crate) priority: u32,
    pub(crate) loading: bool,
    /// AOF is enabled (`aof_enabled`), so the server loads that file when it starts.
    pub(crate) logs: bool,
    /// It is writing a snapshot in the background.
    pub(crate) is_saving: bool,
    /// Its resident memory, in bytes.
    pub(crate) resident: u64,
    /// Its `maxmemory`, in bytes; 0 if it has none.
    pub(crate) maxmemory: u64,
    /// The number of keys in all databases.
    pub(crate) keys: u64,
    /// Seconds the link to the master has been down.
    pub(crate) link_down_seconds: u64,
    /// Seconds since it last heard from its master, while the link is up.
    pub(crate) heard_seconds: u64,
    /// A full sync is in progress.
    pub(crate) copying: bool,
    /// It has not connected to a master since it started or was last a master itself.
    pub(crate) untouched: bool,
    /// It is `copying` or `untouched`, or an interrupted full sync has discarded its data.
    pub(crate) unsynced: bool,
    /// It started with its AOF, and has not replicated since.
    pub(crate) has_only_its_log: bool,
    pub(crate) lineage: Lineage,
    /// The replicas that a master lists.
    pub(crate) replicas: Vec<Follower>,
    /// The replica must not be announced to clients (`replica_announced:0`).
    pub(crate) hidden: bool,
    /// It supports `CLIENT PAUSE … WRITE`. `INFO` shows that only indirectly, through the state of `FAILOVER`, which
    /// Redis 6.2 also added.
    pub(crate) hands_over: bool,
    /// It is running its own `FAILOVER` command, and accepts neither writes nor a role change.
    pub(crate) fails_over: bool,
    /// A command from a replication stream has failed on it.
    pub(crate) has_skipped_commands: bool,
    /// It has since rejected `INFO` with an error that waiting will not fix.
    pub(crate) is_withheld: bool,
}

impl Info {
    /// Records an error reply to `INFO`. Our permission may have been revoked, or the command renamed.
    pub(crate) fn record_error(&mut self, error: &[u8]) {
        self.is_withheld = error.starts_with(b"NOPERM") || error.starts_with(b"ERR");
    }

    /// Handles a replica that has lost its position in the stream, but still reports the `offset` of its former data.
    ///
    /// It still has that data if it has its backlog, which a full sync discards. This happens when its link closes
    /// while writes are paused.
    fn record_lost_place(&mut self, offset: u64, has_backlog: bool) {
        if has_backlog && !self.loading {
            self.offset = offset;
        } else {
            self.unsynced = true;
        }
    }

    /// In Cluster mode, records that a Duke has detached the server. That counts as replicating from `address`.
    pub(crate) fn mark_detached(&mut self, address: SocketAddr) {
        if self.role == Role::Master {
            (self.untouched, self.unsynced) = (true, true);
            self.lineage.is_uncounted = false;
        }
        self.role = Role::Replica {
            host: address.ip().to_string(),
            port: address.port(),
            address: Some(address),
            link_up: false,
        };
    }

    /// In Cluster mode, records that the server has not finished starting as a replica. That counts as loading while
    /// replicating from `address`.
    pub(crate) fn mark_starting(&mut self, address: SocketAddr) {
        self.mark_detached(address);
        (self.loading, self.offset) = (true, NO_OFFSET);
    }

    /// In Cluster mode a replica loads its AOF as a master, and then reports an offset in a stream that no other server has.
    pub(crate) fn discard_offset_of_log(&mut self) {
        if self.untouched && self.has_only_its_log {
            self.offset = NO_OFFSET;
        }
    }

    /// Forgets the run ID.
    pub(crate) fn forget_process(&mut self) {
        self.run_id.clear();
    }

    /// Whether the server has not discarded its data for a full sync. An interrupted sync may leave it without keys,
    /// and one that has begun resets its offset.
    pub(crate) fn has_data_left(&self) -> bool {
        self.keys > 0 && self.offset > NO_OFFSET
    }

    /// Whether the server has restarted and loaded keys from an RDB file that records no offset.
    pub(crate) fn has_nameless_snapshot(&self) -> bool {
        self.role.is_blank() && !self.logs && self.keys > 0 && self.offset == NO_OFFSET
    }

    /// Whether the server has restarted, loaded keys from its AOF, and not replicated since.
    pub(crate) fn has_read_log(&self) -> bool {
        self.untouched && self.logs && self.keys > 0 && self.offset == NO_OFFSET
    }

    /// The offset, if the server has a position in the stream of its replication ID.
    pub(crate) fn place(&self) -> Option<u64> {
        Some(self.offset).filter(|offset| *offset != NO_OFFSET)
    }

    /// Whether the server is loading a full sync from `master`. It can finish that without the master.
    pub(crate) fn loads_copy_of(&self, master: SocketAddr) -> bool {
        self.loading && self.copying && self.role.follows(master)
    }

    /// Whether the server has just started and is loading from disk. Until it finishes, it reports a replication ID of
    /// its own, no offset and, in Redis 7.0, no AOF.
    pub(crate) fn loads_from_disk(&self) -> bool {
        self.loading && self.role.is_blank()
    }
}

/// A replica as listed in its master's `INFO`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Follower {
    pub(crate) host: String,
    pub(crate) port: u16,
    /// The offset that the replica acknowledges once a second. `None` until its first acknowledgement after a full
    /// sync.
    pub(crate) offset: Option<u64>,
}

/// A server's current and previous replication ID. Servers that share an ID hold parts of the same stream of writes, or
/// *history*, so their offsets can be compared.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Lineage {
    pub(crate) now: String,
    pub(crate) before: String,
    /// The offset at which the current history branched from the previous one.
    pub(crate) left: u64,
    /// The server is a master without a backlog (`repl_backlog_active:0`), as it is if it has not replicated since it
    /// started. Its offset need not advance with writes, its snapshots record no replication ID, and it changes its ID
    /// when its first replica connects.
    pub(crate) is_uncounted: bool,
}

/// How one replication history relates to another.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Novelty {
    /// It is the same history, or an older one.
    Former,
    /// No relation is known.
    Unrelated,
    /// It continues the other history.
    Successor,
}

impl Lineage {
    /// Whether the server has reported a replication ID.
    pub(crate) fn is_known(&self) -> bool {
        !self.now.is_empty()
    }

    /// How much of history `name` a server holds if its own offset is `offset`. `None` if neither of its IDs is `name`.
    pub(crate) fn part_of(&self, name: &str, offset: u64) -> Option<u64> {
        if self.now == name {
            Some(offset)
        } else {
            (self.before == name).then_some(offset.min(self.left))
        }
    }

    /// How this history relates to `former`, which indicates whether it belongs to the next master.
    pub(crate) fn novelty(&self, former: Option<&Self>) -> Novelty {
        match former {
            Some(former) if self.before == former.now => Novelty::Successor,
            Some(former) if self.now == former.now || self.now == former.before => Novelty::Former,
            Some(_) | None => Novelty::Unrelated,
        }
    }

    /// The offset up to which this history equals `former`, if their IDs show a relation.
    pub(crate) fn fork_from(&self, former: &Self) -> Option<u64> {
        if self.now == former.now {
            Some(u64::MAX)
        } else if self.now == former.before {
            Some(former.left)
        } else {
            [&former.now, &former.before]
                .contains(&&self.before)
                .then_some(self.left)
        }
    }

    /// Whether the two servers share a replication ID.
    pub(crate) fn meets(&self, other: &Self) -> bool {
        let named = |id: &&String| id.bytes().any(|byte| byte != b'0');
        let ours = [&self.now, &self.before];
        let theirs = [&other.now, &other.before];
        ours.iter().any(|id| named(id) && theirs.contains(id))
    }
}

/// Whether a run ID or replication ID can be stored as one word. Real ones have 40 characters.
pub(crate) fn is_id(name: &str) -> bool {
    (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Parses the text of an `INFO` reply, and skips unknown lines.
pub(crate) fn read(text: &[u8]) -> Info {
    // The reply is nearly always valid UTF-8, and validation is faster than the lossy conversion.
    let text = str::from_utf8(text).map_or_else(|_| String::from_utf8_lossy(text), Cow::Borrowed);
    let mut info = Info {
        priority: 100,
        ..Info::default()
    };
    let (mut host, mut port) = (String::new(), 0);
    let mut link_up = false;
    let mut role = "";
    let (mut master_offset, mut replica_offset) = (0, None);
    let mut has_backlog = None;
    let (mut has_no_rewrite, mut awaits_rewrite) = (false, false);
    for (key, value) in entries(&text) {
        match key {
            "run_id" => value.clone_into(&mut info.run_id),
            "redis_version" => value.clone_into(&mut info.version),
            // Valkey reports its own version after the Redis version that it is compatible with.
            "valkey_version" => (info.version, info.is_valkey) = (value.to_owned(), true),
            "unexpected_error_replies" => info.has_skipped_commands = value != "0",
            "config_file" => value.clone_into(&mut info.config_file),
            "role" => role = if value == "master" { "master" } else { "slave" },
            "master_host" => value.clone_into(&mut host),
            "master_port" => port = value.parse().unwrap_or(0),
            "master_link_status" => link_up = value == "up",
            "master_link_down_since_seconds" => {
                info.untouched = value == "-1";
                info.unsynced |= info.untouched;
                info.link_down_seconds = value.parse().unwrap_or(0);
            }
            // −1 while the link is down.
            "master_last_io_seconds_ago" => info.heard_seconds = value.parse().unwrap_or(0),
            "master_sync_in_progress" => {
                info.copying = value == "1";
                info.unsynced |= info.copying;
            }
            "master_replid" => value.clone_into(&mut info.lineage.now),
            "master_replid2" => value.clone_into(&mut info.lineage.before),
            // The first byte of the current history, or −1 if there is no previous one.
            "second_repl_offset" => {
                info.lineage.left = value
                    .parse()
                    .map_or(0, |first: u64| first.saturating_sub(1));
            }
            "repl_backlog_active" => has_backlog = Some(value == "1"),
            "slave_priority" => info.priority = value.parse().unwrap_or(100),
            "slave_repl_offset" => replica_offset = value.parse().ok(),
            "master_repl_offset" => master_offset = value.parse().unwrap_or(0),
            "loading" => info.loading = value == "1",
            "rdb_bgsave_in_progress" => info.is_saving = value == "1",
            "used_memory_rss" => info.resident = value.parse().unwrap_or(0),
            "maxmemory" => info.maxmemory = value.parse().unwrap_or(0),
            "aof_enabled" => info.logs = value == "1",
            "aof_rewrites" => has_no_rewrite = value == "0",
            "aof_rewrite_scheduled" => awaits_rewrite = value == "1",
            "master_failover_state" => {
                info.hands_over = true;
                info.fails_over = value != "no-failover";
            }
            "replica_announced" => info.hidden = value == "0",
            _ => {
                info.keys = info.keys.saturating_add(keys(key, value).unwrap_or(0));
                info.replicas.extend(replica(key, value));
            }
        }
    }
    // An AOF that is enabled at runtime needs a rewrite.
    info.has_only_its_log =
        info.logs && has_backlog == Some(false) && has_no_rewrite && !awaits_rewrite;
    info.lineage.is_uncounted = role == "master" && has_backlog == Some(false);
    info.offset = replica_offset.unwrap_or(master_offset);
    if replica_offset == Some(NO_OFFSET) && master_offset > NO_OFFSET && !link_up {
        info.record_lost_place(master_offset, has_backlog == Some(true));
    }
    info.role = read_role(role, host, port, link_up);
    info
}

fn read_role(role: &str, host: String, port: u16, link_up: bool) -> Role {
    match role {
        "master" => Role::Master,
        "slave" => Role::Replica {
            address: host.parse::<IpAddr>().ok().map(|ip| (ip, port).into()),
            host,
            port,
            link_up,
        },
        _ => Role::Unknown,
    }
}

/// The key and value of every line that has both. Lines are short, so a bytewise search is faster than [`str::lines`]
/// and [`str::split_once`].
fn entries(mut text: &str) -> impl Iterator<Item = (&str, &str)> {
    let lines = text.as_bytes().split_inclusive(|byte| *byte == b'\n');
    lines.filter_map(move |bytes| {
        let line;
        (line, text) = text.split_at_checked(bytes.len())?;
        let colon = bytes.iter().position(|byte| *byte == b':')?;
        let (key, value) = line.split_at_checked(colon)?;
        Some((key, value.strip_prefix(':')?.trim_end()))
    })
}

/// Parses `slave0:ip=10.0.0.2,port=6379,…`. Skips the second connection that Valkey 8 uses during a full sync, which is
/// listed as another replica under its source address.
fn replica(key: &str, value: &str) -> Option<Follower> {
    let counts = numbered(key, "slave") && field(value, "type") != Some("rdb-channel");
    counts.then_some(())?;
    let offset = field(value, "offset").and_then(|offset| offset.parse().ok());
    Some(Follower {
        host: field(value, "ip")?.to_owned(),
        port: field(value, "port")?.parse().ok()?,
        offset: offset.filter(|offset| *offset > 0),
    })
}

/// Reads `db0:keys=12,expires=3,…`.
fn keys(key: &str, value: &str) -> Option<u64> {
    numbered(key, "db").then_some(())?;
    field(value, "keys")?.parse().ok()
}

/// Whether a key is `prefix` followed by a number.
fn numbered(key: &str, prefix: &str) -> bool {
    key.strip_prefix(prefix).is_some_and(|number| {
        !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
    })
}

/// One field of a value of the form `a=1,b=2`.
fn field<'v>(value: &'v str, name: &str) -> Option<&'v str> {
    value
        .split(',')
        .find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
}
