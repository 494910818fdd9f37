//! Divides a server's memory between data, backlog and replica buffers. Sizes are in bytes.

use crate::controller::plan::input::sizing::MIB;

/// How many seconds of writes the backlog should hold: enough for a pod to restart.
const BACKLOG_SECONDS: u64 = 60;
/// The same duration for a group with an archive. A lost node stays schedulable for 50 s, so the archiver's first replacement may
/// land on it.
const ARCHIVE_BACKLOG_SECONDS: u64 = 120;
/// The smallest backlog, where the budget allows it.
const BACKLOG_MIN: u64 = 16 * MIB;
/// How many seconds of writes a replica's buffer should hold: enough for a full sync of several gigabytes.
const BUFFER_SECONDS: u64 = 120;
/// The servers' own hard limit for a replica's buffer.
pub(super) const BUFFER_DEFAULT: u64 = 256 * MIB;
/// How far a replica's buffer may grow without a memory limit, however small the data is.
const BUFFER_UNLIMITED: u64 = 1024 * MIB;

/// What the sizes depend on.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Budget {
    /// The memory available to the server, if the container has a limit.
    pub(super) limit: Option<u64>,
    /// `maxmemory`, derived or from the spec.
    pub(super) max_memory: Option<u64>,
    /// The memory that the data takes.
    pub(super) dataset: u64,
    /// The memory that the backlog takes now, in a server that cannot evict keys to make room for more.
    pub(super) store_backlog: Option<u64>,
    /// Bytes written per second.
    pub(super) write_rate: u64,
    /// Whether an archiver reads the replication stream.
    pub(super) is_archived: bool,
    /// Whether the agents pace writes, and disconnect a lagging replica at the limit.
    pub(super) is_paced: bool,
}

impl Budget {
    /// What `maxmemory` leaves of the limit, if the data has most of it because writes are paced.
    pub(super) fn small_reserve(&self) -> Option<u64> {
        let (limit, memory) = self.limit.zip(self.max_memory)?;
        (self.is_paced && memory > limit / 5 * 3).then(|| limit.saturating_sub(memory))
    }

    /// `repl-backlog-size`. It stays at its peak, because a quiet minute says nothing about the next one.
    ///
    /// The backlog counts against `maxmemory`, so it gets an eighth of that at most. Where the data has most of the limit, it
    /// has a fixed share from the start.
    pub(super) fn backlog(&self, before: u64) -> u64 {
        if let Some(limit) = self.limit.filter(|_| self.small_reserve().is_some()) {
            return (limit / if self.is_archived { 16 } else { 32 }).max(MIB);
        }
        let most = match self.max_memory.or_else(|| Some(self.limit? / 2)) {
            Some(memory) => (memory / 8).max(MIB),
            None => round_up(self.dataset / 8).max(BACKLOG_MIN).max(before),
        };
        let seconds = if self.is_archived {
            ARCHIVE_BACKLOG_SECONDS
        } else {
            BACKLOG_SECONDS
        };
        let needed = round_up(self.write_rate.saturating_mul(seconds));
        needed.max(BACKLOG_MIN).max(before).min(most)
    }

    /// The largest backlog that leaves a store room for its writes: what the backlog takes already, or half of what the data
    /// leaves. A server allocates its backlog only with its first replica, so the data may have taken that memory.
    pub(super) fn backlog_room(&self, before: u64) -> u64 {
        let Some((taken, memory)) = self.store_backlog.zip(self.max_memory) else {
            return u64::MAX;
        };
        let room = taken.max(memory.saturating_sub(self.dataset) / 2).max(MIB);
        // Powers of two keep the status from following each change of the data.
        (1 << room.ilog2()).max(if room >= before { before } else { 0 })
    }

    /// The hard limit of the replicas' output buffer, which all replicas share and which is allocated only while one lags.
    pub(super) fn replica_buffer(&self, before: u64, has_overrun: bool) -> u64 {
        let (least, most) = match self.limit {
            Some(limit) if self.is_paced => (limit / 4, limit / 2),
            Some(limit) => (limit / 4, self.spare(limit)),
            None => (
                BUFFER_DEFAULT,
                round_up(self.dataset).max(BUFFER_UNLIMITED).max(before),
            ),
        };
        if has_overrun {
            return most;
        }
        let needed = round_up(self.write_rate.saturating_mul(BUFFER_SECONDS));
        let desired = needed.max(least).min(most);
        // Data that hovers around a step must not change the status again and again.
        if desired > before + before / 2 {
            desired
        } else {
            before.min(most)
        }
    }

    /// What is left of the limit when a fork has copied half of the data, in sixteenths of the limit.
    fn spare(&self, limit: u64) -> u64 {
        let step = (limit / 16).max(1);
        let left = limit.saturating_sub(self.dataset + self.dataset / 2);
        (left / step * step).clamp((limit / 8).min(BUFFER_DEFAULT), limit / 2)
    }
}

fn round_up(size: u64) -> u64 {
    size.checked_next_power_of_two().unwrap_or(size)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget(limit: Option<u64>, dataset: u64, write_rate: u64) -> Budget {
        Budget {
            limit: limit.map(|limit| limit * MIB),
            max_memory: limit.map(|limit| limit * MIB / 2),
            dataset: dataset * MIB,
            write_rate: write_rate * MIB,
            ..Budget::default()
        }
    }

    #[test]
    fn sizes_follow_the_write_rate_within_the_budget() {
        // Limit, data and rate; then backlog, buffer, and buffer after an overrun. All in MiB.
        for (limit, dataset, rate, expected) in [
            (Some(96), 1, 0, [6, 24, 48]),
            (Some(4096), 200, 0, [16, 1024, 2048]),
            (Some(4096), 200, 1, [64, 1024, 2048]),
            (Some(4096), 1500, 10, [256, 1792, 1792]),
            (Some(4096), 2048, 10, [256, 1024, 1024]),
            (Some(4096), 3800, 10, [256, 256, 256]),
            (None, 1, 0, [16, 256, 1024]),
            (None, 1500, 10, [256, 2048, 2048]),
        ] {
            let budget = budget(limit, dataset, rate);
            let sizes = [
                budget.backlog(0),
                budget.replica_buffer(0, false),
                budget.replica_buffer(0, true),
            ];
            assert_eq!(sizes.map(|size| size / MIB), expected, "{budget:?}");
        }
    }

    #[test]
    fn a_large_share_has_a_fixed_backlog() {
        for (rate, is_archived, expected) in [(0, false, 16), (50, false, 16), (0, true, 32)] {
            let budget = Budget {
                max_memory: Some(402 * MIB),
                is_archived,
                is_paced: true,
                ..budget(Some(512), 1, rate)
            };
            assert_eq!(budget.backlog(64 * MIB), expected * MIB);
        }
    }

    #[test]
    fn a_backlog_never_takes_the_room_of_a_stores_data() {
        // Data and the backlog's present use in a `maxmemory` of 256, where the backlog is set to 24. All in MiB.
        for (dataset, taken, expected) in [
            (0, 0, 128),
            (200, 0, 24),
            (236, 0, 8),
            (255, 0, 1),
            (240, 9, 8),
            (232, 24, 24),
        ] {
            let budget = Budget {
                store_backlog: Some(taken * MIB),
                ..budget(Some(512), dataset, 0)
            };
            assert_eq!(budget.backlog_room(24 * MIB), expected * MIB, "{dataset}");
        }
    }

    #[test]
    fn the_backlog_outlasts_an_archiver_that_is_rescheduled_to_its_lost_node() {
        for (limit, expected) in [(4096, 128), (1024, 64)] {
            let budget = Budget {
                is_archived: true,
                ..budget(Some(limit), 200, 1)
            };
            assert_eq!(budget.backlog(0), expected * MIB);
        }
    }

    #[test]
    fn sizes_outlast_a_quiet_period_but_not_a_smaller_limit() {
        let (backlog, buffer) = (256 * MIB, 2048 * MIB);
        let sizes = |it: Budget| (it.backlog(backlog), it.replica_buffer(buffer, false));
        assert_eq!(sizes(budget(Some(4096), 200, 0)), (backlog, buffer));
        assert_eq!(sizes(budget(Some(1024), 200, 0)), (64 * MIB, 512 * MIB));
    }
}
