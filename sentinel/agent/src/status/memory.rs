//! How full the server is, and for how long the agent has delayed writes.

use std::collections::VecDeque;
use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use prometheus_client::metrics::{counter::Counter, gauge::Gauge};
use prometheus_client::registry::Registry;
use serde_json::{Value, json};

const RECENT: Duration = Duration::from_hours(1);
const MINUTE: Duration = Duration::from_mins(1);

#[derive(Debug, Default)]
pub(crate) struct MemoryStatus {
    used: Gauge,
    peak: Gauge,
    max_memory: Gauge,
    limit: Gauge,
    delayed: Counter<f64, AtomicU64>,
    /// `None` until the server has reported its version.
    can_pace: Mutex<Option<bool>>,
    /// The delays of the last [`RECENT`], summed up for each minute in which one began.
    recent: Mutex<VecDeque<(Instant, Duration)>>,
}

impl MemoryStatus {
    pub(crate) fn register(&self, to: &mut Registry) {
        to.register(
            "memory_used_bytes",
            "The server's memory that counts against maxmemory",
            self.used.clone(),
        );
        to.register(
            "memory_peak_bytes",
            "The highest memory use since the agent started",
            self.peak.clone(),
        );
        to.register(
            "maxmemory_bytes",
            "The server's maxmemory, or 0 if it has none",
            self.max_memory.clone(),
        );
        to.register(
            "memory_limit_bytes",
            "The container's memory limit, or 0 if it has none",
            self.limit.clone(),
        );
        to.register(
            "writes_delayed_seconds",
            "Time for which the agent delayed the master's writes to keep this server within its memory limit",
            self.delayed.clone(),
        );
    }

    pub(crate) fn set(&self, used: u64, max_memory: u64, limit: u64) {
        self.used.set(used.cast_signed());
        self.peak.set(self.peak.get().max(used.cast_signed()));
        self.max_memory.set(max_memory.cast_signed());
        self.limit.set(limit.cast_signed());
    }

    pub(crate) fn set_can_pace(&self, can_pace: bool) {
        *self.can_pace() = Some(can_pace);
    }

    pub(crate) fn add_delay(&self, time: Duration) {
        self.delayed.inc_by(time.as_secs_f64());
        let mut recent = self.recent();
        match recent.back_mut().filter(|(at, _)| at.elapsed() < MINUTE) {
            Some((_, sum)) => *sum += time,
            None => recent.push_back((Instant::now(), time)),
        }
    }

    /// The field `pacing` of `/status`.
    pub(super) fn pacing(&self) -> Value {
        let recent = self.recent();
        json!({
            "possible": *self.can_pace(),
            "delayedSeconds": self.delayed.get(),
            "lastHourSeconds": recent.iter().map(|(_, time)| time.as_secs_f64()).sum::<f64>(),
            "lastHourMinutes": recent.len(),
        })
    }

    fn recent(&self) -> MutexGuard<'_, VecDeque<(Instant, Duration)>> {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.retain(|(at, _)| at.elapsed() < RECENT);
        recent
    }

    fn can_pace(&self) -> MutexGuard<'_, Option<bool>> {
        self.can_pace.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
