//! Keeps fragmentation from using up the memory that forks need, and then the limit.
//!
//! The agent purges unused pages first, then turns on active defragmentation. If memory still grows, or the server was built
//! without that feature, it lowers `maxmemory` until there is room again.

use duke_resp::mark::{is_marked, marked};
use tracing::info;

use super::{Info, Relief};
use crate::status::Kind;

const MIB: u64 = 1 << 20;
/// A server without fragmentation has less resident memory than this beyond its allocations, or a sixteenth of the limit.
const WASTE_MIN: u64 = 24 * MIB;
/// The settings that make active defragmentation begin at once, with a quarter to half of a CPU.
const EFFORT: [(&str, &str); 4] = [
    ("active-defrag-ignore-bytes", "4mb"),
    ("active-defrag-threshold-lower", "3"),
    ("active-defrag-cycle-min", "25"),
    ("active-defrag-cycle-max", "50"),
];

/// How far a fragmented server has advanced into the memory that is kept free of data, in percent.
type Level = u64;
const RELIEVED: Level = 25;
const DEFRAGMENT: Level = 33;
/// Between these two levels, `maxmemory` falls to 1 MiB. It falls slowly at first, because a little less data usually ends the
/// growth.
const LOWER: Level = 60;
const EMPTY: Level = 90;

/// What the agent has changed in one process of the server.
#[derive(Debug, Default)]
pub(super) struct Fragmentation {
    process: u64,
    /// The last levels, newest first. `INFO` reports resident memory with a delay, so only a level that lasts counts.
    levels: [Level; 3],
    /// Whether the server accepted active defragmentation, while that is needed.
    is_defragmenting: Option<bool>,
    /// The configured `maxmemory`, while the agent has lowered it.
    configured: Option<u64>,
}

impl Fragmentation {
    /// Takes the next step. Returns whether the server is short of memory through fragmentation.
    pub(super) async fn relieve(&mut self, relief: &Relief, info: &Info, limit: u64) -> bool {
        let process = info.number("process_id");
        if self.process != process {
            *self = Self {
                process,
                ..Self::default()
            };
        }
        let newest = level(info, limit);
        self.levels.rotate_right(1);
        self.levels[0] = newest;
        let lasting = self.levels.into_iter().min().unwrap_or(0);
        if newest >= DEFRAGMENT {
            relief.purge().await;
        }
        if lasting >= DEFRAGMENT && self.is_defragmenting.is_none() {
            self.is_defragmenting = Some(defragment(relief).await);
        } else if lasting < RELIEVED && self.is_defragmenting.take() == Some(true) {
            relief.server.set("activedefrag", "no").await;
        }
        self.adjust_max_memory(relief, info.number("maxmemory"), lasting)
            .await;
        newest >= DEFRAGMENT
    }

    async fn adjust_max_memory(&mut self, relief: &Relief, present: u64, level: Level) {
        // Another value is the operator's, and replaces the remembered one.
        let remembered = self.configured.filter(|_| is_marked(present));
        let configured = remembered.unwrap_or(present);
        let desired = lowered(configured, level).unwrap_or(configured);
        self.configured = remembered;
        if desired == present || !relief.server.set("maxmemory", &desired.to_string()).await {
            return;
        }
        self.configured = (desired != configured).then_some(configured);
        if remembered.is_none() {
            let detail = "lowered maxmemory, because fragmentation fills the memory limit";
            relief
                .status
                .record(Kind::MaxMemoryLowered, detail.to_owned());
        } else if self.configured.is_none() {
            info!("restored maxmemory");
        }
    }
}

async fn defragment(relief: &Relief) -> bool {
    let is_accepted = relief.set_default("activedefrag", "yes").await;
    if is_accepted {
        info!("defragmenting the server's memory");
        for (name, value) in EFFORT {
            relief.set_default(name, value).await;
        }
    }
    is_accepted
}

/// The current level. Buffers do not count, because they are temporary and have their own limits.
fn level(info: &Info, limit: u64) -> Level {
    let passing = [
        "mem_not_counted_for_evict",
        "mem_clients_normal",
        "used_memory_vm_total",
    ];
    let passing = passing.map(|it| info.number(it)).into_iter().sum();
    let resident = info.number("used_memory_rss");
    let outside = resident.saturating_sub(info.number("used_memory"));
    let waste = outside.saturating_sub(info.number("used_memory_vm_total"));
    if limit == 0 || waste < WASTE_MIN.max(limit / 16) {
        return 0;
    }
    let reserve = (limit / 7 + 40 * MIB).min(limit / 3);
    let lasting = resident.saturating_sub(passing);
    lasting.saturating_sub(limit - reserve) * 100 / reserve
}

/// The `maxmemory` for a level, if that is less than the `configured` one.
///
/// It is one byte above a whole mebibyte. The operator recognises that, and does not set the configured value again.
fn lowered(configured: u64, level: Level) -> Option<u64> {
    let excess = level.clamp(LOWER, EMPTY) - LOWER;
    let share = configured - configured / (EMPTY - LOWER).pow(2) * excess.pow(2);
    let size = marked(share.max(MIB));
    (level > LOWER && size < configured).then_some(size)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fragmentation_near_the_limit_lowers_maxmemory() {
        // Allocated, resident and buffers in a container of 512 MiB; then the level and `maxmemory`. All in MiB.
        for (used, resident, buffers, expected) in [
            (402, 418, 0, (0, None)),
            (480, 496, 0, (0, None)),
            (150, 390, 0, (0, None)),
            (402, 440, 0, (36, None)),
            (462, 500, 60, (36, None)),
            (402, 475, 0, (67, Some(380))),
            (100, 505, 0, (93, Some(1))),
        ] {
            let [used, resident, buffers] = [used, resident, buffers].map(|it| it * MIB);
            let text = format!(
                "used_memory:{used}\r\nused_memory_rss:{resident}\r\nmem_clients_normal:{buffers}\r\n"
            );
            let level = level(&Info::parse(&text), 512 * MIB);
            let size = lowered(402 * MIB, level);
            assert!(size.is_none_or(is_marked));
            assert_eq!((level, size.map(|it| it / MIB)), expected, "{text}");
        }
    }

    #[test]
    fn a_server_without_maxmemory_gets_none() {
        assert_eq!(lowered(0, EMPTY), None);
    }
}
