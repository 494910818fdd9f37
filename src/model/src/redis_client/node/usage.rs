//! What `INFO` reports of a server's memory, connections and full syncs.

use crate::redis_client::info::Info;

/// Counters that the group's own users leave at 0.
const SIGNS_OF_USE: [&str; 7] = [
    "expired_keys",
    "keyspace_hits",
    "keyspace_misses",
    "pubsub_channels",
    "pubsub_patterns",
    "pubsubshard_channels",
    "rdb_changes_since_last_save",
];

/// A server's use of resources. Sizes are in bytes.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Usage {
    /// The memory that counts against `maxmemory`.
    pub counted: u64,
    /// The memory in use, without the backlog and the replicas' buffers.
    pub dataset: u64,
    /// `maxmemory`; 0 if there is none.
    pub max_memory: u64,
    /// `maxmemory-policy`.
    pub policy: String,
    /// For how many milliseconds eviction has failed to get below `maxmemory`.
    pub exceeded_milliseconds: u64,
    /// Keys that this process has evicted.
    pub evicted_keys: u64,
    /// Commands that this process has refused with `OOM`.
    pub refused_writes: u64,
    /// Open connections, including those of replicas.
    pub connections: u64,
    /// `maxclients`.
    pub max_connections: u64,
    /// Clients that this process has disconnected at a buffer limit.
    pub disconnected_clients: u64,
    /// Full syncs that replicas have requested of this process.
    pub full_syncs: u64,
    /// Replicated commands that failed on this server.
    pub replication_errors: u64,
    /// Commands and logins that this process has refused for a missing or wrong password, excluding the replicas' handshakes.
    pub refused_logins: u64,
    /// Whether a client has used keys or channels on this process, as far as `INFO` shows that.
    pub has_served: bool,
    /// Progress of the running fork.
    pub fork_percent: Option<i32>,
    /// Progress of loading a file.
    pub loading_percent: Option<i32>,
    /// The names of the loaded modules.
    pub modules: Vec<String>,
}

impl Usage {
    /// Reads an `INFO` reply.
    #[must_use]
    pub fn of(info: &Info) -> Self {
        let used = info.number("used_memory");
        let percent = |field| info.text(field).split('.').next()?.parse().ok();
        Self {
            counted: used.saturating_sub(info.number("mem_not_counted_for_evict")),
            dataset: used.saturating_sub(info.number("mem_total_replication_buffers")),
            max_memory: info.number("maxmemory"),
            policy: info.text("maxmemory_policy").to_owned(),
            exceeded_milliseconds: info.number("current_eviction_exceeded_time"),
            evicted_keys: info.number("evicted_keys"),
            refused_writes: errors(info, "OOM"),
            connections: info.number("connected_clients") + info.number("connected_slaves"),
            max_connections: info.number("maxclients"),
            disconnected_clients: info.number("evicted_clients")
                + info.number("client_query_buffer_limit_disconnections")
                + info.number("client_output_buffer_limit_disconnections"),
            modules: info.modules().to_vec(),
            full_syncs: info.number("sync_full"),
            replication_errors: info.number("unexpected_error_replies"),
            refused_logins: refused_logins(info),
            has_served: info.keys() != info.number("rdb_last_load_keys_loaded")
                || SIGNS_OF_USE.iter().any(|it| info.number(it) > 0),
            fork_percent: percent("current_fork_perc")
                .filter(|_| info.flag("rdb_bgsave_in_progress")),
            loading_percent: percent("loading_loaded_perc")
                .filter(|_| info.number("loading_total_bytes") > 1),
        }
    }

    /// Whether the server may evict any key to stay below `maxmemory`.
    #[must_use]
    pub fn evicts_any_key(&self) -> bool {
        self.policy.starts_with("allkeys")
    }

    /// Whether the server uses at least `percent` of `maxclients`.
    #[must_use]
    pub fn uses_connections(&self, percent: u64) -> bool {
        self.max_connections > 0 && self.connections >= self.max_connections * percent / 100
    }
}

/// The number of error replies with this code.
fn errors(info: &Info, code: &str) -> u64 {
    let count = info
        .text(&format!("errorstat_{code}"))
        .strip_prefix("count=");
    count.and_then(|it| it.parse().ok()).unwrap_or(0)
}

/// Discounts one `NOAUTH` per replica handshake. A replica sends `PING` before it logs in, and then a `PSYNC` that is
/// either counted as a sync or refused.
fn refused_logins(info: &Info) -> u64 {
    let errors = |code: &str| errors(info, code);
    let greetings =
        info.number("sync_full") + info.number("sync_partial_ok") + errors("NOMASTERLINK");
    errors("NOAUTH").saturating_sub(greetings) + errors("WRONGPASS")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replication_buffers_are_not_data_and_replicas_are_connections() {
        let usage = Usage::of(&Info::parse(
            "used_memory:1000\nmem_not_counted_for_evict:100\nmem_total_replication_buffers:300\n\
             connected_clients:8\nconnected_slaves:2\nmaxclients:10\nevicted_keys:3\nerrorstat_OOM:count=4\n\
             rdb_bgsave_in_progress:1\ncurrent_fork_perc:47.50\n",
        ));
        assert_eq!((usage.counted, usage.dataset), (900, 700));
        assert_eq!(usage.evicted_keys, 3);
        assert_eq!(usage.refused_writes, 4);
        assert!(usage.uses_connections(100));
        assert_eq!(
            (usage.fork_percent, usage.loading_percent),
            (Some(47), None)
        );
    }
}
