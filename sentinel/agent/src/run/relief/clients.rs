//! Fits `maxmemory-clients` and `maxclients` to the memory that the data leaves.
//!
//! The configured `maxmemory-clients` is meant for large requests and replies, but the server also counts each connection's fixed
//! buffers against it, and would evict ordinary clients. The agent therefore adds room for those, and has the server refuse
//! connections for which there is none. It also lowers the operator's default `maxmemory-clients` while a request of that size
//! would exhaust a replica's memory. It leaves a configured `maxclients` alone.

use std::time::Duration;

use duke_resp::mark::marked;
use tokio::time::Instant;

use super::{Info, Relief};

const MIB: u64 = 1 << 20;
const TOTAL: &str = "maxmemory-clients";
const COUNT: &str = "maxclients";
const COUNT_DEFAULT: u64 = 10_000;
/// The buffers of a connection in its first seconds, and of an active one after that.
const NEW_BYTES: u64 = 42 << 10;
const ACTIVE_BYTES: u64 = 23 << 10;
/// The limit changes in steps of this many bytes.
const BYTES_STEP: u64 = 4 * MIB;
/// Fewer connections leave `maxclients` alone.
const CROWD: u64 = 256;
/// The operator's default share of the limit. A larger one is the user's choice, and is never lowered.
const DEFAULT_PERCENT: u64 = 12;
/// A replica holds a request as input, as data and in its backlog, and twice more while it writes it to an AOF.
const COPIES: u64 = 3;
const COPIES_WITH_AOF: u64 = 5;
/// How often the agent compares the server's configuration with its own changes.
const REFRESH: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Limits {
    bytes: u64,
    count: u64,
}

#[derive(Debug, Default)]
pub(super) struct Clients {
    process: u64,
    refreshed: Option<Instant>,
    configured_bytes: Option<String>,
    configured_count: Option<String>,
    /// The number of connections at the last poll.
    connected: u64,
    /// The values that the agent has set in place of the configured ones.
    bytes: Option<u64>,
    count: Option<u64>,
    /// The last `maxclients` that the agent has sent. A busy server may have applied it without a reply in time.
    requested: Option<u64>,
}

impl Clients {
    pub(super) async fn adjust(&mut self, relief: &Relief, info: &Info, limit: u64) {
        let process = info.number("process_id");
        if self.process != process {
            *self = Self {
                process,
                ..Self::default()
            };
        }
        let is_stale = limit > 0 && self.refreshed.is_none_or(|it| it.elapsed() > REFRESH);
        if is_stale {
            let read = |name| relief.supervisor.directive(name).ok().flatten();
            (self.configured_bytes, self.configured_count) = (read(TOTAL), read(COUNT));
            self.refreshed = Some(Instant::now());
        }
        let earlier = std::mem::replace(&mut self.connected, info.number("connected_clients"));
        // The operator writes a number of bytes. A value with a unit is the user's own.
        let configured = self
            .configured_bytes
            .as_ref()
            .and_then(|it| it.parse().ok());
        let configured = configured.filter(|it| *it > 0 && limit > 0);
        let limits = configured.map(|it| limits(info, earlier, it, limit));
        // The operator recognises the extra byte, and does not revert the value.
        let bytes = limits
            .map(|it| it.bytes)
            .filter(|it| Some(*it) != configured);
        let bytes = bytes.map(marked);
        // The operator sets a new directive before the mounted file has it.
        let present = info.number(COUNT);
        self.count = [self.count, self.requested]
            .into_iter()
            .flatten()
            .find(|it| *it == present);
        let is_own = self.count.is_some() || present == COUNT_DEFAULT;
        let count = limits.map(|it| it.count).filter(|_| is_own);
        let count = count.filter(|it| *it < COUNT_DEFAULT && self.configured_count.is_none());
        self.requested = count.or(self.requested);
        let default_count = COUNT_DEFAULT.to_string();
        for (name, desired, applied, configured, default) in [
            (TOTAL, bytes, &mut self.bytes, &self.configured_bytes, "0"),
            (
                COUNT,
                count,
                &mut self.count,
                &self.configured_count,
                &*default_count,
            ),
        ] {
            if desired != *applied || (is_stale && desired.is_some()) {
                let value = desired
                    .map(|it| it.to_string())
                    .or_else(|| configured.clone());
                if relief
                    .server
                    .set(name, value.as_deref().unwrap_or(default))
                    .await
                {
                    *applied = desired;
                }
            }
        }
    }
}

/// The limits for a server that had `earlier` connections at the last poll.
fn limits(info: &Info, earlier: u64, configured: u64, limit: u64) -> Limits {
    let (count, taken) = (
        info.number("connected_clients"),
        info.number("mem_clients_normal"),
    );
    let (data, max_memory) = (
        info.counted_memory().saturating_sub(taken),
        info.number("maxmemory"),
    );
    let copies = if info.number("aof_enabled") > 0 {
        COPIES_WITH_AOF
    } else {
        COPIES
    };
    // The server refuses a write that does not fit below `maxmemory` together with its request.
    let free = (limit - limit / 32).saturating_sub(data);
    let beyond = (limit - limit / 32).saturating_sub(max_memory);
    let fits = (free / copies).max(beyond / (copies - 1));
    let is_default = configured <= limit / 100 * DEFAULT_PERCENT;
    let large = if is_default && fits < configured {
        (fits / MIB * MIB).max(configured / 4)
    } else {
        configured
    };
    // Buffers count against `maxmemory`, so they can have what the data leaves of it. A cache evicts keys for them.
    let unused = max_memory.saturating_sub(data).min(max_memory / 2);
    let room = unused.max(configured - large);
    let present = taken.clamp(count * ACTIVE_BYTES, count * NEW_BYTES);
    let expected = present + 2 * count.saturating_sub(earlier) * NEW_BYTES;
    // The server also counts its replicas and its links to the cluster.
    let open = count + info.number("connected_slaves") + info.number("cluster_connections");
    let spare = (large + room).saturating_sub(present + BYTES_STEP) / NEW_BYTES;
    let is_crowded = count >= CROWD && taken >= count * ACTIVE_BYTES / 2;
    Limits {
        bytes: large + (expected / BYTES_STEP * BYTES_STEP).min(room),
        count: if is_crowded {
            (open + spare).min(COUNT_DEFAULT)
        } else {
            COUNT_DEFAULT
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_follow_the_data_and_the_connections() {
        // A limit of 512 MiB. The MiB of data, the AOF, connections before and now, their MiB and the configured MiB.
        for (name, (data, aof), (earlier, count, taken), configured, expected) in [
            ("empty", (2, 1), (9, 9, 0), 55, (55, 10_000)),
            ("half full", (200, 1), (9, 9, 0), 55, (55, 10_000)),
            ("full", (400, 1), (9, 9, 0), 55, (23, 10_000)),
            ("a full cache", (400, 0), (9, 9, 0), 55, (47, 10_000)),
            ("the user's share", (400, 1), (9, 9, 0), 100, (100, 10_000)),
            ("one large reply", (200, 1), (9, 9, 50), 55, (55, 10_000)),
            ("busy", (200, 1), (2000, 2000, 44), 55, (99, 7048)),
            ("a storm", (200, 1), (9, 500, 20), 55, (115, 6156)),
            ("busy and full", (400, 1), (2000, 2000, 44), 55, (55, 2148)),
            (
                "idle and full",
                (400, 1),
                (5000, 5000, 10),
                55,
                (55, 10_000),
            ),
        ] {
            let (used, taken) = ((data + taken) * MIB, taken * MIB);
            let text = format!(
                "connected_clients:{count}\r\nused_memory:{used}\r\nmaxmemory:{}\r\n\
                 mem_clients_normal:{taken}\r\naof_enabled:{aof}\r\n",
                402 * MIB
            );
            let found = limits(&Info::parse(&text), earlier, configured * MIB, 512 * MIB);
            assert_eq!((found.bytes / MIB, found.count), expected, "{name}");
        }
    }
}
