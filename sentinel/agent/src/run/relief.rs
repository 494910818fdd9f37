//! Keeps a server within its memory limit by sending it commands.
//!
//! It schedules forks, delays writes, limits client buffers, disconnects a lagging replica and reduces fragmentation. The memory
//! guard in the supervisor measures the container, decides on the delays, and as a last resort stops a fork or the server.

mod clients;
mod forks;
mod fragmentation;
pub(super) mod lag;
mod pauses;

use std::sync::Arc;
use std::time::Duration;

use duke_resp::info::{Info, attribute};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::debug;

use self::clients::Clients;
pub(super) use self::forks::Forks;
use self::fragmentation::Fragmentation;
pub(super) use self::pauses::Pauses;
use crate::beat;
use crate::link::kept::KeptLink;
use crate::status::{Kind, Status};
use crate::supervisor::{Reading, Supervisor};

/// The shortest and the longest interval between polls of the server.
const PERIOD: Duration = Duration::from_millis(50);
const IDLE_PERIOD: Duration = Duration::from_secs(1);
/// A replica that has been silent for longer, in seconds, is not worth a delay of writes.
const LAG_MAX: u64 = 3;
/// A replica that is less far behind, in bytes, has caught up.
const CAUGHT_UP: u64 = 1 << 20;
/// How long after its full sync a replica counts as catching up.
const CATCH_UP: Duration = Duration::from_secs(30);
const INFO: [&str; 6] = [
    "INFO",
    "server",
    "clients",
    "memory",
    "persistence",
    "replication",
];

#[derive(Debug)]
pub(super) struct Relief {
    pub(super) server: Arc<KeptLink>,
    pub(super) supervisor: Arc<Supervisor>,
    pub(super) status: Arc<Status>,
    pub(super) is_ephemeral: bool,
    /// The latest reply to [`INFO`].
    pub(super) info: watch::Sender<Info>,
}

impl Relief {
    pub(super) async fn run(&self) -> ! {
        let memory = &self.supervisor.memory;
        let mut readings = memory.reading.subscribe();
        let (mut fragmentation, mut is_syncing) = (Fragmentation::default(), false);
        let (mut clients, mut prepared, mut was_busy) = (Clients::default(), None, false);
        let (mut synced, mut uncompressed) = (None, None);
        loop {
            let reply = self.server.order(&INFO).await.ok();
            let text = reply.as_ref().and_then(|it| it.as_text());
            let info = text.and_then(|it| str::from_utf8(it).ok()).map(Info::parse);
            let Some(info) = &info else {
                sleep(2 * PERIOD).await;
                continue;
            };
            let reading = *readings.borrow_and_update();
            is_syncing = has_full_sync(info, is_syncing);
            if info.number("master_sync_in_progress") > 0 {
                synced = Some(Instant::now());
            }
            let is_new = synced.is_some_and(|it| it.elapsed() < CATCH_UP);
            memory.activity().is_catching_up = is_new && !info.is_master();
            self.report(info, reading, is_syncing).await;
            let run_id = info.get("run_id").map(str::to_owned);
            if reading.limit > 0 && prepared != run_id && self.prepare(info, reading).await {
                prepared.clone_from(&run_id);
            }
            if uncompressed != run_id && self.should_not_compress(info, reading) {
                self.set_default("rdbcompression", "no").await;
                uncompressed.clone_from(&run_id);
            }
            clients.adjust(self, info, reading.limit).await;
            let is_fragmented = fragmentation.relieve(self, info, reading.limit).await;
            memory.activity().is_fragmented = is_fragmented;
            if reading.is_exhausted && replica_buffers(info) > large(reading) {
                self.disconnect_replica(large(reading)).await;
            }
            let is_busy = reading.has_fork || is_syncing || reading.is_exhausted;
            // Buffers freed by the fork or sync would otherwise take the memory that the next fork needs.
            if std::mem::replace(&mut was_busy, is_busy) && !is_busy && reading.is_near {
                self.purge().await;
            }
            let earliest = Instant::now() + PERIOD;
            if !(reading.has_fork || is_syncing) {
                drop(timeout(beat::until_next(IDLE_PERIOD), readings.changed()).await);
            }
            sleep_until(earliest).await;
        }
    }

    /// Passes what the server has reported on to the guard, the metrics and the schedule of forks.
    async fn report(&self, info: &Info, reading: Reading, is_syncing: bool) {
        let (memory, gauges) = (&self.supervisor.memory, &self.status.memory);
        let (reported, survives_pauses) = (Instant::now(), !pauses::hangs_clients(info));
        gauges.set(
            info.counted_memory(),
            info.number("maxmemory"),
            reading.limit,
        );
        gauges.set_can_pace(memory.is_measured() && survives_pauses);
        let mut server = pauses::Master::Own(&self.server);
        let is_migrating = reading.is_near && server.is_migrating(info).await;
        let mut activity = memory.activity();
        activity.reported = Some(reported.into_std());
        activity.is_master = info.is_master();
        activity.is_loading = info.number("loading") > 0;
        activity.is_syncing = is_syncing;
        activity.unwritten = unwritten(info, large(reading));
        activity.has_slow_replica = replica_buffers(info) > large(reading);
        activity.fork_progress = fork_progress(info);
        activity.may_pause = survives_pauses && !is_migrating;
        self.info.send_modify(|it| it.clone_from(info));
    }

    /// Keeps a replica from holding more than one copy of the data in a full sync, unless there is room for two. Returns
    /// whether that was needed.
    async fn prepare(&self, info: &Info, reading: Reading) -> bool {
        let is_needed = info.number("maxmemory") > reading.limit / 2;
        if is_needed {
            self.set_default("replica-lazy-flush", "no").await;
            // Since Redis 8, a replica buffers the writes that arrive while it loads. Beyond this size the master does.
            let buffer = (reading.limit / 64).to_string();
            self.set_default("replica-full-sync-buffer-limit", &buffer)
                .await;
        }
        is_needed
    }

    /// Whether a fork cannot afford to compress. That takes time, and a buffer of the largest value's size. From 8.1 to 9.1,
    /// Valkey's fork also copies every value of 8 to 32 KiB that it compresses.
    fn should_not_compress(&self, info: &Info, reading: Reading) -> bool {
        let (version, data) = (info.get("valkey_version"), info.counted_memory());
        let copies = version.is_some_and(|it| {
            ["8.1.", "9.0.", "9.1."]
                .iter()
                .any(|series| it.starts_with(series))
        });
        let has_room = || self.disk_space().is_some_and(|it| it > 3 * data);
        let is_large = reading.limit > 0 && data > reading.limit / 8 * 3;
        is_large && (self.status.has_seen(Kind::ForkStopped) || (copies && has_room()))
    }

    /// The free bytes of the volume. The kubelet may limit an `emptyDir` to less than its file system has.
    fn disk_space(&self) -> Option<u64> {
        let disk = self.status.disk().filter(|_| !self.is_ephemeral);
        disk.map(|it| it.available)
    }

    /// Sets a directive, unless the server's configuration has it. Returns whether the server accepted it.
    async fn set_default(&self, name: &str, value: &str) -> bool {
        let is_configured = matches!(self.supervisor.directive(name), Ok(Some(_)));
        !is_configured && self.server.set(name, value).await
    }

    /// Disconnects the replica that is furthest behind, by more than `least` bytes, before its buffer gets the master killed.
    async fn disconnect_replica(&self, least: u64) -> Option<()> {
        let request = ["CLIENT", "LIST", "TYPE", "replica"];
        let reply = self.server.order(&request).await.ok()?;
        let found = furthest_behind(str::from_utf8(reply.as_text()?).ok()?);
        let (buffer, id) = found.filter(|(buffer, _)| *buffer > least)?;
        let request = ["CLIENT", "KILL", "ID", id];
        self.server.order(&request).await.ok()?;
        let detail = format!(
            "disconnected a replica whose {} MiB of pending writes would have exceeded the memory limit",
            buffer >> 20
        );
        self.status.record(Kind::OutputBufferOverrun, detail);
        // Memory would still look exhausted, which would cost the next replica its link.
        self.purge().await;
        Some(())
    }

    /// Returns the allocator's unused pages to the kernel, which otherwise takes ten seconds.
    async fn purge(&self) {
        if let Err(error) = self.server.order(&["MEMORY", "PURGE"]).await {
            debug!(%error, "cannot purge the server's memory");
        }
    }
}

/// The size from which a buffer matters to the memory limit.
const fn large(reading: Reading) -> u64 {
    reading.limit / 64
}

/// The bytes of an AOF buffer of more than `least` bytes, which the server holds back for up to two seconds while an `fsync` runs.
/// A buffer that a full disk has refused does not count, because a delay of writes would not empty it.
fn unwritten(info: &Info, least: u64) -> u64 {
    let is_held = info.number("aof_pending_bio_fsync") > 0;
    let is_writable = info.text("aof_last_write_status") == "ok";
    let bytes = Some(info.number("aof_buffer_length"));
    bytes
        .filter(|it| is_held && is_writable && *it > least)
        .unwrap_or(0)
}

/// The bytes of the replicas' buffers that exceed the backlog.
fn replica_buffers(info: &Info) -> u64 {
    info.number("mem_clients_slaves")
}

/// The share of its keys that the fork has written. Its first report, after one key, does not indicate its speed.
fn fork_progress(info: &Info) -> f64 {
    let percent = info.text("current_fork_perc").parse::<f64>().ok();
    let has_begun = info.number("current_save_keys_processed") > 1;
    percent.filter(|_| has_begun).unwrap_or(0.0) / 100.0
}

/// Whether the master buffers writes for a replica in a full sync. That lasts until the replica has caught up.
fn has_full_sync(info: &Info, was_syncing: bool) -> bool {
    let values = || info.fields().map(|(_, value)| value);
    let replicas = || values().filter(|it| it.contains(",state="));
    let is_responsive = |line: &str| {
        let lag = attribute(line, ',', "lag");
        lag.and_then(|it| it.parse().ok()) <= Some(LAG_MAX)
    };
    // A replica acknowledges no offset while it loads. A mover, which has no port, never does.
    let is_loading = |line: &str| line.contains(",offset=0,") && !line.contains(",port=0,");
    let is_behind = was_syncing && replica_buffers(info) > CAUGHT_UP;
    replicas().all(is_responsive)
        && replicas().any(|it| is_behind || is_loading(it) || !it.contains(",state=online,"))
}

/// The largest output buffer in a `CLIENT LIST`, and the ID of its client.
fn furthest_behind(clients: &str) -> Option<(u64, &str)> {
    let read = |line| {
        let buffer = attribute(line, ' ', "omem")?.parse().ok()?;
        Some((buffer, attribute(line, ' ', "id")?))
    };
    clients.lines().filter_map(read).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_sync_lasts_until_a_responsive_replica_has_caught_up() {
        let in_sync = "slave0:ip=a,port=1,state=online,offset=9,lag=0\r\n";
        for (other, buffers, begins, continues) in [
            ("wait_bgsave,offset=0,lag=0", 0, true, true),
            ("online,offset=0,lag=1", 9 << 20, true, true),
            ("online,offset=5,lag=1", 9 << 20, false, true),
            ("online,offset=9,lag=0", 0, false, false),
            ("online,port=0,offset=0,lag=0", 0, false, false),
            ("online,offset=0,lag=8", 9 << 20, false, false),
            ("online,offset=5,lag=8", 9 << 20, false, false),
        ] {
            let text = format!(
                "mem_clients_slaves:{buffers}\r\nslave_priority:100\r\n{in_sync}slave1:ip=b,port=1,state={other}\r\n"
            );
            let found = [false, true].map(|was| has_full_sync(&Info::parse(&text), was));
            assert_eq!(found, [begins, continues], "{other}");
        }
    }

    #[test]
    fn only_a_large_aof_buffer_that_waits_for_an_fsync_is_unwritten() {
        for (syncs, status, bytes, expected) in [
            (1, "ok", 900, 900),
            (1, "ok", 90, 0),
            (0, "ok", 900, 0),
            (1, "err", 900, 0),
        ] {
            let text = format!(
                "aof_pending_bio_fsync:{syncs}\r\naof_last_write_status:{status}\r\naof_buffer_length:{bytes}\r\n"
            );
            assert_eq!(unwritten(&Info::parse(&text), 100), expected, "{text}");
        }
    }

    #[test]
    fn the_first_key_of_a_fork_is_no_progress() {
        for (keys, expected) in [(1, false), (1025, true)] {
            let text = format!("current_fork_perc:10.00\r\ncurrent_save_keys_processed:{keys}\r\n");
            assert_eq!(fork_progress(&Info::parse(&text)) > 0.0, expected, "{keys}");
        }
    }

    #[test]
    fn the_replica_with_the_largest_buffer_is_furthest_behind() {
        let clients = "id=4 omem=900 tot-mem=9999\nid=7 omem=12000 tot-mem=1\nid=9 omem=0\n";
        assert_eq!(furthest_behind(clients), Some((12_000, "7")));
        assert_eq!(furthest_behind(""), None);
    }
}
