//! Decides when an AOF rewrite or a snapshot is due. Does no I/O.
//!
//! The cost of a rewrite depends on the size of the data in memory, however well that compresses. The AOF may therefore grow to a
//! multiple of that size if the volume has room. The multiple also limits the time to replay it.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::Instant;

use super::Info;

/// The operator's save points for a server without an AOF.
pub(super) const SAVE_POINTS: &str = "900 1 300 10";
/// Those save points as seconds and changes, half a minute earlier so that the servers can take turns.
const EARLY_SAVE_POINTS: [(u64, u64); 2] = [(870, 1), (270, 10)];
/// The lower bound of the AOF's largest size. It makes a rewrite due at 64 MiB, the servers' default minimum.
const LARGEST_MIN: u64 = 80 << 20;
/// The shares of the largest size, in percent, from which a rewrite is due in a quiet moment, and at any time.
const WHEN_QUIET: u64 = 60;
const DUE: u64 = 80;
/// The write rate is measured over this time.
const WINDOW: Duration = Duration::from_secs(5);
/// A moment is quiet if the write rate is this many times below its average since the last rewrite.
const QUIET_FACTOR: u128 = 4;
const RETRY_MIN: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_mins(2);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Need {
    Due,
    /// The fork cannot wait for a turn.
    Urgent,
}

#[derive(Debug, Default)]
pub(super) struct Rewrites {
    /// The time and the AOF's size when it was last seen to shrink, and when the current window began.
    first: Option<(Instant, u64)>,
    window: Option<(Instant, u64)>,
    is_quiet: bool,
    /// When the last attempt was seen running, and the time from then to the next one.
    retry: Option<(Instant, Duration)>,
}

impl Rewrites {
    /// Takes a report of a server with an AOF, whose volume has this many bytes `available`.
    pub(super) fn need(
        &mut self,
        info: &Info,
        available: Option<u64>,
        now: Instant,
    ) -> Option<Need> {
        let (size, data) = (info.number("aof_current_size"), info.counted_memory());
        self.measure(size, now);
        if is_busy(info) {
            self.retry = self.retry.map(|(_, wait)| (now, wait));
            return None;
        }
        // The rewrite and the final snapshot each need up to the size of the data.
        let room = available.map_or(0, |it| (size + it).saturating_sub(2 * data));
        let largest = (2 * info.number("aof_base_size")).max(room.min(3 * data));
        let percent = size * 100 / largest.max(LARGEST_MIN);
        if percent < if self.is_quiet { WHEN_QUIET } else { DUE } {
            self.retry = None;
            return None;
        }
        let need = if percent < 100 {
            Need::Due
        } else {
            Need::Urgent
        };
        let may_retry = self.retry.is_none_or(|(at, wait)| now >= at + wait);
        may_retry.then_some(need)
    }

    /// Doubles the time until the next attempt, in case this one fails or is stopped.
    pub(super) fn attempt(&mut self, now: Instant) {
        let wait = self
            .retry
            .map_or(RETRY_MIN, |(_, it)| (2 * it).min(RETRY_MAX));
        self.retry = Some((now, wait));
    }

    fn measure(&mut self, size: u64, now: Instant) {
        let earlier = self.first.zip(self.window);
        let Some((first, window)) = earlier.filter(|(_, (_, it))| size >= *it) else {
            *self = Self {
                first: Some((now, size)),
                window: Some((now, size)),
                ..Self::default()
            };
            return;
        };
        if now >= window.0 + WINDOW {
            let rate =
                |(at, from): (Instant, u64)| u128::from(size - from) / (now - at).as_millis();
            self.is_quiet = QUIET_FACTOR * rate(window) <= rate(first);
            self.window = Some((now, size));
        }
    }
}

/// Whether the server is about to reach one of the [`SAVE_POINTS`]. It repeats a failed snapshot itself.
pub(super) fn is_snapshot_due(info: &Info, now: SystemTime) -> bool {
    let now = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let age = now.saturating_sub(info.number("rdb_last_save_time"));
    let changes = info.number("rdb_changes_since_last_save");
    let is_reached = |(seconds, least)| age >= seconds && changes >= least;
    EARLY_SAVE_POINTS.into_iter().any(is_reached)
        && info.get("rdb_last_bgsave_status") == Some("ok")
        && !is_busy(info)
}

fn is_busy(info: &Info) -> bool {
    let flags = [
        "loading",
        "master_sync_in_progress",
        "aof_rewrite_scheduled",
    ];
    info.has_fork() || flags.into_iter().any(|it| info.number(it) > 0)
}

#[cfg(test)]
mod tests {
    use super::{Need::*, *};

    /// Sizes are in MiB.
    fn report(size: u64, base: u64, data: u64, more: &str) -> String {
        let [size, base, data] = [size, base, data].map(|it| it << 20);
        format!("aof_current_size:{size}\r\naof_base_size:{base}\r\nused_memory:{data}\r\n{more}")
    }

    #[test]
    fn an_aof_grows_with_the_data_as_far_as_its_volume_has_room() {
        for (size, base, data, available, expected) in [
            (63, 1, 2, Some(2000), None),
            (64, 1, 2, Some(2000), Some(Due)),
            (900, 60, 400, Some(3000), None),
            (960, 60, 400, Some(3000), Some(Due)),
            (1200, 60, 400, Some(3000), Some(Urgent)),
            (640, 300, 400, Some(960), Some(Due)),
            (480, 300, 400, Some(100), Some(Due)),
            (600, 300, 400, Some(100), Some(Urgent)),
            (470, 300, 400, None, None),
            (600, 300, 400, None, Some(Urgent)),
        ] {
            let (text, available) = (report(size, base, data, ""), available.map(|it| it << 20));
            let need = Rewrites::default().need(&Info::parse(&text), available, Instant::now());
            assert_eq!(need, expected, "{text}");
        }
    }

    #[test]
    fn a_quiet_moment_brings_a_rewrite_forward() {
        for (last, expected) in [(450, None), (401, Some(Due))] {
            let (mut rewrites, began) = (Rewrites::default(), Instant::now());
            let needs = [(0, 300), (10, 400), (15, last)].map(|(seconds, size)| {
                let now = began + Duration::from_secs(seconds);
                rewrites.need(&Info::parse(&report(size, 300, 400, "")), None, now)
            });
            assert_eq!(needs, [None, None, expected], "{last}");
        }
    }

    #[test]
    fn a_rewrite_that_is_stopped_is_repeated_ever_later() {
        let (mut rewrites, began) = (Rewrites::default(), Instant::now());
        let text = report(600, 300, 400, "");
        let attempts = (0..400).filter(|seconds| {
            let now = began + Duration::from_secs(*seconds);
            let need = rewrites.need(&Info::parse(&text), None, now);
            need.inspect(|_| rewrites.attempt(now)).is_some()
        });
        assert_eq!(
            attempts.collect::<Vec<_>>(),
            [0, 2, 6, 14, 30, 62, 126, 246, 366]
        );
    }

    #[test]
    fn a_busy_server_starts_no_rewrite() {
        for flag in ["rdb_bgsave_in_progress", "aof_rewrite_scheduled", "loading"] {
            let text = report(600, 300, 400, &format!("{flag}:1\r\n"));
            assert_eq!(
                Rewrites::default().need(&Info::parse(&text), None, Instant::now()),
                None
            );
        }
    }

    #[test]
    fn a_snapshot_is_due_shortly_before_a_save_point() {
        for (age, changes, status, expected) in [
            (269, 99, "ok", false),
            (270, 10, "ok", true),
            (860, 9, "ok", false),
            (870, 1, "ok", true),
            (999, 0, "ok", false),
            (999, 99, "err", false),
        ] {
            let text = format!(
                "rdb_last_save_time:1000\r\nrdb_changes_since_last_save:{changes}\r\nrdb_last_bgsave_status:{status}\r\n"
            );
            let now = UNIX_EPOCH + Duration::from_secs(1000 + age);
            assert_eq!(
                is_snapshot_due(&Info::parse(&text), now),
                expected,
                "{age} s: {text}"
            );
        }
    }
}
