//! What a data server says of itself in INFO.

pub(crate) mod aside;
#[cfg(test)]
mod tests;

use std::{
    borrow::Cow,
    net::{IpAddr, SocketAddr},
};

use self::aside::Mark;

/// What a replica tells for its offset that has no place in any stream.
const NO_OFFSET: u64 = 1;

/// A server's part in replication, in its own words.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) enum Role {
    /// It has not said yet.
    #[default]
    Unknown,
    /// It takes writes.
    Master,
    /// It follows another.
    Replica {
        /// The host it was told to follow, as text.
        host: String,
        /// The port.
        port: u16,
        /// Both together, if the host is no name. It is compared at every turn.
        address: Option<SocketAddr>,
        /// Whether it is in touch with it.
        link_up: bool,
    },
}

impl Role {
    /// Sentinel's word for it.
    pub(crate) fn word(&self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Master => "master",
            Self::Replica { .. } => "slave",
        }
    }

    /// Whether it is a replica of nothing, as every server starts.
    pub(crate) fn is_blank(&self) -> bool {
        matches!(self, Self::Replica { host, port, .. } if host == "127.0.0.1" && *port == 1)
    }

    /// Whether it is a replica whose link to its master is up.
    pub(crate) fn is_in_touch(&self) -> bool {
        matches!(self, Self::Replica { link_up: true, .. })
    }

    /// Whether it was told to follow nothing, or never told to follow anybody.
    pub(crate) fn follows_nothing(&self) -> bool {
        self.is_blank() || self.mark().is_some()
    }

    /// In which epoch it was set aside, if it follows nothing for that reason.
    pub(crate) fn mark(&self) -> Option<Mark> {
        match self {
            Self::Replica { address, .. } => Mark::read((*address)?),
            Self::Unknown | Self::Master => None,
        }
    }

    /// Whether it was set aside in an epoch after this one.
    pub(crate) fn is_aside_after(&self, epoch: u64) -> bool {
        self.mark().is_some_and(|mark| mark.after(epoch).is_some())
    }

    /// Whether it follows `master`.
    pub(crate) fn follows(&self, master: SocketAddr) -> bool {
        matches!(self, Self::Replica { address: Some(address), .. } if *address == master)
    }

    /// The master that it follows is known by this address: the same host, another port.
    pub(crate) fn readdress(&mut self, master: SocketAddr) {
        if let Self::Replica { port, address, .. } = self {
            (*port, *address) = (master.port(), Some(master));
        }
    }
}

/// What was read from one INFO.
#[expect(clippy::struct_excessive_bools, reason = "each is a field of INFO")]
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Info {
    pub(crate) run_id: String,
    /// The path of the file that it was started with.
    pub(crate) config_file: String,
    pub(crate) version: String,
    pub(crate) is_valkey: bool,
    pub(crate) role: Role,
    pub(crate) offset: u64,
    pub(crate) priority: u32,
    pub(crate) loading: bool,
    /// It keeps a log of every write (`aof_enabled`), and reads that when it starts.
    pub(crate) logs: bool,
    /// It is writing a snapshot in the background.
    pub(crate) is_saving: bool,
    /// Its resident memory, in bytes.
    pub(crate) resident: u64,
    /// Its `maxmemory`, in bytes; 0 if it has none.
    pub(crate) maxmemory: u64,
    /// How many keys it holds, in all its databases; it names none that is empty.
    pub(crate) keys: u64,
    /// Seconds the link to the master has been down.
    pub(crate) link_down_seconds: u64,
    /// Seconds since it last heard its master, while its link stands.
    pub(crate) heard_seconds: u64,
    /// It is being given a whole new data set by its master.
    pub(crate) copying: bool,
    /// It has not been in touch with any master since it started, or was master itself.
    pub(crate) untouched: bool,
    /// One of both, or a copy was broken off after it had given up what it had.
    pub(crate) unsynced: bool,
    /// It started with its AOF, and has not replicated since.
    pub(crate) has_only_its_log: bool,
    pub(crate) lineage: Lineage,
    /// The replicas a master names.
    pub(crate) replicas: Vec<Follower>,
    /// A replica that is not to be told of.
    pub(crate) hidden: bool,
    /// It is as new as Redis 6.2: it can hold its clients' writes (`CLIENT PAUSE … WRITE`), and has the
    /// command `FAILOVER`, the only part of this that shows in its INFO.
    pub(crate) hands_over: bool,
    /// It is in the middle of its own `FAILOVER`, takes no writes, and no other role.
    pub(crate) fails_over: bool,
    /// A command of a replication stream has failed on it.
    pub(crate) has_skipped_commands: bool,
    /// It has refused to say more since, which waiting does not change.
    pub(crate) is_withheld: bool,
}

impl Info {
    /// Takes an error as the next answer: the right may have been taken from us, or the command renamed.
    pub(crate) fn record_error(&mut self, error: &[u8]) {
        self.is_withheld = error.starts_with(b"NOPERM") || error.starts_with(b"ERR");
    }

    /// A replica has lost its place in the stream, and tells the `offset` of what it had. It has that still if it has its backlog,
    /// which goes when a copy takes the data's place: so it is when its link ends while it holds its clients' writes.
    fn record_lost_place(&mut self, offset: u64, has_backlog: bool) {
        if has_backlog && !self.loading {
            self.offset = offset;
        } else {
            self.unsynced = true;
        }
    }

    /// In Cluster mode a Duke has detached it, which counts as following this address.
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

    /// In Cluster mode it has not finished starting as a replica, which counts as loading while following this address.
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

    /// Its run id counts as not known.
    pub(crate) fn forget_process(&mut self) {
        self.run_id.clear();
    }

    /// Whether it has not given up its data for a copy. One that was broken off may have left it nothing, and one that has begun
    /// leaves it no offset but the first.
    pub(crate) fn has_data_left(&self) -> bool {
        self.keys > 0 && self.offset > NO_OFFSET
    }

    /// Whether it was started anew, and has read keys from a snapshot that tells no offset.
    pub(crate) fn has_nameless_snapshot(&self) -> bool {
        self.role.is_blank() && !self.logs && self.keys > 0 && self.offset == NO_OFFSET
    }

    /// Whether it was started anew, has read keys from its append-only file, and has got nothing since.
    pub(crate) fn has_read_log(&self) -> bool {
        self.untouched && self.logs && self.keys > 0 && self.offset == NO_OFFSET
    }

    /// Its offset, if it has a place in the stream that it names.
    pub(crate) fn place(&self) -> Option<u64> {
        Some(self.offset).filter(|offset| *offset != NO_OFFSET)
    }

    /// Whether it has received a whole new data set from `master`, and reads that. It needs nobody for the rest.
    pub(crate) fn loads_copy_of(&self, master: SocketAddr) -> bool {
        self.loading && self.copying && self.role.follows(master)
    }

    /// Whether it was just started, and reads what it has on its disk. Until that is done it names a history of its own, no
    /// offset, and no append-only file (Redis 7.0).
    pub(crate) fn loads_from_disk(&self) -> bool {
        self.loading && self.role.is_blank()
    }
}

/// A replica, as its master tells of it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Follower {
    pub(crate) host: String,
    pub(crate) port: u16,
    /// How much it has acknowledged, which it does once a second. Nothing until it has done so after a copy.
    pub(crate) offset: Option<u64>,
}

/// The names of a stream of writes: the present one, and the one it was continued from. Servers that
/// share a name hold parts of the same history, so that their offsets can be compared.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Lineage {
    pub(crate) now: String,
    pub(crate) before: String,
    /// Where the present stream left the one before it.
    pub(crate) left: u64,
    /// It is that of a master without a backlog (`repl_backlog_active:0`), as one is that has replicated with nobody since its start.
    /// Its offset need not move whatever is written, its snapshots name no history, and it takes another name for its first replica.
    pub(crate) is_uncounted: bool,
}

/// What one history is to another.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Novelty {
    /// The same, or an older one.
    Former,
    /// Nothing is known.
    Unrelated,
    /// It goes on from the other.
    Successor,
}

impl Lineage {
    /// Whether the server named its history at all.
    pub(crate) fn is_known(&self) -> bool {
        !self.now.is_empty()
    }

    /// How much of the stream `name` a server holds that has `offset` of its own, if any.
    pub(crate) fn part_of(&self, name: &str, offset: u64) -> Option<u64> {
        if self.now == name {
            Some(offset)
        } else {
            (self.before == name).then_some(offset.min(self.left))
        }
    }

    /// How likely this is the history of the master that came after the one with the history `former`: it
    /// goes on from that, has nothing to do with it, or is that very history or an older one.
    pub(crate) fn novelty(&self, former: Option<&Self>) -> Novelty {
        match former {
            Some(former) if self.before == former.now => Novelty::Successor,
            Some(former) if self.now == former.now || self.now == former.before => Novelty::Former,
            Some(_) | None => Novelty::Unrelated,
        }
    }

    /// Up to which offset a master's stream is the same as that of the `former` one, if their names show that.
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

    /// Whether two servers hold parts of one history.
    pub(crate) fn meets(&self, other: &Self) -> bool {
        let named = |id: &&String| id.bytes().any(|byte| byte != b'0');
        let ours = [&self.now, &self.before];
        let theirs = [&other.now, &other.before];
        ours.iter().any(|id| named(id) && theirs.contains(id))
    }
}

/// Whether a server's name for its process or its history can be kept as one word. Real ones have 40 characters.
pub(crate) fn is_id(name: &str) -> bool {
    (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Reads INFO's text; unknown lines are skipped.
pub(crate) fn read(text: &[u8]) -> Info {
    // Nearly always it is text; finding that out is quicker than mending it.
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
            // Valkey's own follows the one that it is compatible with.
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
            // The first byte of the present stream; without one before it, −1.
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

/// Key and value of every line that has both. Lines are short, so that searching byte by byte is quicker than
/// [`str::lines`] and [`str::split_once`].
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

/// Reads `slave0:ip=10.0.0.2,port=6379,…`. During a full synchronization Valkey 8 has a second connection to a replica,
/// which shows as one more, and under whatever address it comes from.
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

/// Whether a line's key is `prefix` with a number behind it.
fn numbered(key: &str, prefix: &str) -> bool {
    key.strip_prefix(prefix).is_some_and(|number| {
        !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
    })
}

/// One field of a value that has several.
fn field<'v>(value: &'v str, name: &str) -> Option<&'v str> {
    value
        .split(',')
        .find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
}
