//! What the operator reads from `/status`: incidents since the agent started, free space in the data directory, and for how long
//! writes were delayed to stay within the memory limit.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use duke_http::{Page, StatusCode};
use prometheus_client::metrics::{counter::Counter, family::Family, gauge::Gauge};
use serde_json::{Value, json};
use tracing::warn;

use self::gate::GateStatus;
use self::memory::MemoryStatus;
use self::turns::Turns;

mod files;
pub(crate) mod gate;
mod memory;
pub(crate) mod turns;

const DISK_PERIOD: Duration = Duration::from_secs(2);
/// The files are measured once in this many samples of the free space.
const SAMPLES_PER_SIZE: u8 = 15;

/// The kind of an incident. The variant names are the wire format and the metric's label values.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Kind {
    ClientDisconnected,
    DataSetAside,
    DiskFull,
    ForkStopped,
    MasterAtMaxClients,
    MaxMemoryLowered,
    OutOfMemory,
    OutputBufferOverrun,
    ScriptsFlushed,
    StuckRestart,
    SyncFailed,
    UnreadableFormat,
    WriteFailed,
}

impl Kind {
    const ALL: [Self; 13] = [
        Self::ClientDisconnected,
        Self::DataSetAside,
        Self::DiskFull,
        Self::ForkStopped,
        Self::MasterAtMaxClients,
        Self::MaxMemoryLowered,
        Self::OutOfMemory,
        Self::OutputBufferOverrun,
        Self::ScriptsFlushed,
        Self::StuckRestart,
        Self::SyncFailed,
        Self::UnreadableFormat,
        Self::WriteFailed,
    ];

    fn labels(self) -> Labels {
        [("kind", format!("{self:?}"))]
    }
}

type Labels = [(&'static str, String); 1];

/// The size of a file system, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Disk {
    pub(crate) available: u64,
    pub(crate) total: u64,
}

impl Disk {
    pub(crate) fn of(folder: &Path) -> io::Result<Self> {
        let found = rustix::fs::statvfs(folder)?;
        Ok(Self {
            available: found.f_bavail.saturating_mul(found.f_frsize),
            total: found.f_blocks.saturating_mul(found.f_frsize),
        })
    }

    /// Reads another agent's `/status`.
    pub(crate) fn from_page(body: &str) -> Option<Self> {
        let page: Value = serde_json::from_str(body).ok()?;
        let bytes = |name| page.get("disk")?.get(name)?.as_u64();
        Some(Self {
            available: bytes("availableBytes")?,
            total: bytes("totalBytes")?,
        })
    }
}

#[derive(Debug)]
pub(crate) struct Status {
    pub(crate) counts: Family<Labels, Counter>,
    pub(crate) disk_used: Gauge,
    pub(crate) gate: GateStatus,
    pub(crate) memory: MemoryStatus,
    turns: Mutex<Turns>,
    latest: Mutex<Latest>,
}

#[derive(Debug, Default)]
struct Latest {
    incidents: BTreeMap<Kind, (Instant, String)>,
    disk: Option<Disk>,
    /// The stage of a group of one pod that is in effect.
    one_pod: Option<&'static str>,
    /// Until when a stopping master waits for a replica.
    stops_at: Option<tokio::time::Instant>,
}

impl Status {
    pub(crate) fn new() -> Self {
        let counts = Family::<Labels, Counter>::default();
        // Prometheus sees the first increase only if the series starts at zero.
        for kind in Kind::ALL {
            drop(counts.get_or_create(&kind.labels()));
        }
        Self {
            counts,
            disk_used: Gauge::default(),
            gate: GateStatus::default(),
            memory: MemoryStatus::default(),
            turns: Mutex::default(),
            latest: Mutex::default(),
        }
    }

    /// Counts an incident. The `detail` ends up in the Pipeline's status, so it must not quote the server's log, which can
    /// contain keys and values.
    pub(crate) fn record(&self, kind: Kind, detail: String) {
        warn!(incident = ?kind, "{detail}");
        let mut latest = self.latest();
        self.counts.get_or_create(&kind.labels()).inc();
        latest.incidents.insert(kind, (Instant::now(), detail));
    }

    pub(crate) fn has_seen(&self, kind: Kind) -> bool {
        self.latest().incidents.contains_key(&kind)
    }

    /// Samples the free space and the size of `folder` on its own thread, because a network volume can hang.
    pub(crate) fn watch_disk(self: Arc<Self>, folder: PathBuf) -> io::Result<()> {
        let thread = thread::Builder::new().name("disk".to_owned());
        thread.spawn(move || self.sample_disk(&folder)).map(drop)
    }

    fn sample_disk(&self, folder: &Path) -> ! {
        loop {
            for sample in 0..SAMPLES_PER_SIZE {
                let disk = Disk::of(folder).ok();
                self.latest().disk = disk;
                if sample == 0 {
                    self.disk_used.set(files::size(folder).cast_signed());
                }
                thread::sleep(DISK_PERIOD);
            }
        }
    }

    pub(crate) fn disk(&self) -> Option<Disk> {
        self.latest().disk
    }

    pub(crate) fn set_one_pod(&self, stage: Option<&'static str>) {
        self.latest().one_pod = stage;
    }

    pub(crate) fn delay_stop(&self, delay: Duration) {
        let mut latest = self.latest();
        latest.stops_at = latest
            .stops_at
            .max(Some(tokio::time::Instant::now() + delay));
    }

    pub(crate) fn stops_at(&self) -> Option<tokio::time::Instant> {
        self.latest().stops_at
    }

    pub(crate) fn one_pod_page(&self) -> Page {
        Page {
            format: "application/json",
            ..Page::line(StatusCode::OK, &json!(self.latest().one_pod).to_string())
        }
    }

    pub(crate) fn page(&self) -> Page {
        let latest = self.latest();
        let incidents = latest.incidents.iter().map(|(kind, (at, detail))| {
            json!({
                "kind": format!("{kind:?}"),
                "count": self.counts.get_or_create(&kind.labels()).get(),
                "ageSeconds": at.elapsed().as_secs(),
                "detail": detail,
            })
        });
        let disk =
            |disk: Disk| json!({ "availableBytes": disk.available, "totalBytes": disk.total });
        let body = json!({
            "incidents": incidents.collect::<Vec<_>>(),
            "disk": latest.disk.map(disk),
            "pacing": self.memory.pacing(),
        });
        Page {
            format: "application/json",
            ..Page::line(StatusCode::OK, &body.to_string())
        }
    }

    pub(crate) fn turns(&self) -> MutexGuard<'_, Turns> {
        self.turns.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn latest(&self) -> MutexGuard<'_, Latest> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
