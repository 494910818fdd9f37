//! Decides what to give up as memory nears the limit: the pace of writes, stalled clients, a fork, and last the server. Pure.

use std::collections::VecDeque;
use std::time::Duration;

use super::Activity;
use super::cgroup::Usage;
use super::pace::{Pace, Sample};

#[cfg(test)]
mod tests;

const MIB: u64 = 1 << 20;
/// More than one thread can fill with new pages in a millisecond.
const BYTES_PER_MILLISECOND: u64 = 4 * MIB;
/// Growth is measured over two periods of a CPU quota, so that throttling does not hide it.
const WINDOW: Duration = Duration::from_millis(200);
/// With less free memory than this, the code of the server and the agent no longer fits into the page cache.
const KILL_MARGIN_MIN: u64 = 2 * MIB;
const KILL_MARGIN_MAX: u64 = 32 * MIB;
const FORK_MARGIN_MIN: u64 = 16 * MIB;
/// For how long writes wait after a fork is stopped. The time doubles with each stop in a row.
const HOLD_MIN: Duration = Duration::from_millis(64);
const HOLD_MAX: Duration = Duration::from_secs(1);
/// Two replicas in a full sync can fill this much.
const SOCKETS_MIN: u64 = 8 * MIB;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Action {
    StopFork,
    KillServer,
}

#[derive(Debug)]
struct Fork {
    pid: i32,
    /// The used bytes before it was first seen.
    baseline: u64,
    /// The anonymous bytes when it was first seen.
    anonymous: u64,
    is_stopped: bool,
}

/// The pacing of one fork, or of the time between two.
#[derive(Debug)]
struct Pacing {
    fork: Option<i32>,
    pace: Pace,
    delayed_until: Duration,
    /// The used bytes when that delay began.
    used_at_delay: u64,
}

#[derive(Debug, Default)]
pub(super) struct Policy {
    /// The time and used bytes of the samples within [`WINDOW`], oldest first.
    recent: VecDeque<(Duration, u64)>,
    fork: Option<Fork>,
    pacing: Option<Pacing>,
    /// How long the next fork is expected to take: as long as the last one ran, or twice as long if that was stopped.
    fork_length: Duration,
    /// The length and the end of the delay after the last stop of a fork. A replica that lags applies its pending writes
    /// meanwhile, which no delay slows and which would stop each new fork too.
    hold: Duration,
    held_until: Duration,
}

impl Policy {
    /// Whether the decision can depend on the server's processes, which are costly to list.
    pub(super) fn needs_processes(&self, usage: Usage) -> bool {
        let has_grown = self
            .recent
            .back()
            .is_none_or(|(_, used)| usage.used > *used);
        is_near(usage) && (has_grown || self.fork.is_some())
    }

    /// Leaves out copy-on-write near the limit. That is a reason to stop the fork, not to shed clients.
    pub(super) fn without_fork(&self, usage: Usage) -> Usage {
        let copied = self
            .fork
            .as_ref()
            .map_or(0, |it| usage.anonymous.saturating_sub(it.anonymous));
        Usage {
            used: usage.used.saturating_sub(copied),
            ..usage
        }
    }

    /// Takes a sample, with the process ID of the server's `fork` and the server's `resident` bytes.
    pub(super) fn decide(
        &mut self,
        now: Duration,
        usage: Usage,
        fork: Option<i32>,
        resident: u64,
    ) -> Option<Action> {
        let previous = self.recent.back().map_or(usage.used, |(_, used)| *used);
        while self
            .recent
            .front()
            .is_some_and(|(at, _)| *at + WINDOW < now)
        {
            self.recent.pop_front();
        }
        let oldest = self.recent.front().map_or(previous, |(_, used)| *used);
        self.recent.push_back((now, usage.used));
        // What the present growth would add while the scheduler keeps the guard waiting.
        let overshoot = (usage.used.saturating_sub(oldest) / 8).min(kill_margin_max(usage.limit));

        if let Some(ended) = self.fork.take_if(|it| Some(it.pid) != fork) {
            self.hold = if ended.is_stopped {
                (2 * self.hold).clamp(HOLD_MIN, HOLD_MAX)
            } else {
                Duration::ZERO
            };
            self.held_until = now + self.hold;
        }
        if let Some(pid) = fork {
            let fork = self.fork.get_or_insert_with(|| Fork {
                pid,
                baseline: previous.min(usage.used),
                anonymous: usage.anonymous,
                is_stopped: false,
            });
            let is_due = !fork.is_stopped
                && usage.used + overshoot > fork_threshold(fork.baseline, usage.limit);
            fork.is_stopped |= is_due;
            // The server may fit once its fork is gone.
            return is_due.then_some(Action::StopFork);
        }
        let margin = (KILL_MARGIN_MIN + overshoot).min(kill_margin_max(usage.limit));
        // Otherwise another process in the cgroup is the cause.
        let is_largest = resident > usage.anonymous / 2;
        (usage.free() < margin && usage.used > previous && is_largest).then_some(Action::KillServer)
    }

    /// Stops the fork of a replica early if delays have no effect yet. A replica rewrites its AOF right after a full sync,
    /// and repeats that until it succeeds. A fork that began with most of its memory used would delay writes for long.
    pub(super) fn postpone(
        &mut self,
        now: Duration,
        usage: Usage,
        activity: Activity,
    ) -> Option<Action> {
        let (fork, pacing) = self.fork.as_mut().zip(self.pacing.as_ref())?;
        let room = usage.limit.saturating_sub(fork.baseline);
        let is_due = activity.is_catching_up
            && !fork.is_stopped
            && pacing.fork == Some(fork.pid)
            && now < pacing.delayed_until
            && usage.used > pacing.used_at_delay + room / 8;
        fork.is_stopped |= is_due;
        is_due.then_some(Action::StopFork)
    }

    /// Follows [`Self::decide`]. Returns the end of the latest delay, or `None` if writes are not paced.
    pub(super) fn pace(
        &mut self,
        now: Duration,
        usage: Usage,
        activity: Activity,
    ) -> Option<Duration> {
        let fork = self.fork.as_ref();
        let pid = fork.map(|it| it.pid);
        let is_needed = is_near(usage) && (fork.is_some() || activity.needs_pacing);
        self.pacing.take_if(|it| !is_needed || it.fork != pid);
        if !is_needed {
            return (now < self.held_until).then_some(self.held_until);
        }
        let sample = Sample {
            at: now,
            used: usage.used,
            progress: fork.map_or(0.0, |_| activity.fork_progress),
        };
        let pacing = self.pacing.get_or_insert_with(|| {
            let limit = usage.limit;
            let (used, least, stop) = fork.map_or_else(
                || (usage.used, Duration::ZERO, exhausted(limit)),
                |it| {
                    (
                        it.baseline,
                        self.fork_length,
                        fork_threshold(it.baseline, limit),
                    )
                },
            );
            Pacing {
                fork: pid,
                pace: Pace::new(Sample { used, ..sample }, least, stop, limit),
                delayed_until: Duration::ZERO,
                used_at_delay: used,
            }
        });
        if let Some(delay) = pacing.pace.delay(sample) {
            (pacing.delayed_until, pacing.used_at_delay) = (now + delay, usage.used);
        }
        if let Some(fork) = fork {
            self.fork_length = pacing.pace.elapsed() * (1 + u32::from(fork.is_stopped));
        }
        Some(pacing.delayed_until.max(self.held_until))
    }

    /// The time until the next sample: too short to use up the free memory, or what pacing has handed out of it.
    pub(super) fn pause(&self, usage: Usage) -> Duration {
        let allowance = self.pacing.as_ref().map(|it| it.pace.allowance(usage.used));
        let free = usage.free().min(allowance.unwrap_or(u64::MAX));
        Duration::from_millis((free / BYTES_PER_MILLISECOND).clamp(1, 100))
    }
}

/// Whether the guard may have to act. Pacing begins at three quarters of the limit at the earliest.
pub(super) fn is_near(usage: Usage) -> bool {
    let margins = 2 * fork_margin(usage.limit) + kill_margin_max(usage.limit);
    usage.free() < margins.max(usage.limit / 3)
}

pub(super) fn is_exhausted(usage: Usage) -> bool {
    usage.used > exhausted(usage.limit)
}

fn exhausted(limit: u64) -> u64 {
    fork_threshold(0, limit)
}

/// Pressure begins when sockets hold more than is free, in the last quarter of the limit. It ends well short of that.
pub(super) fn has_socket_pressure(usage: Usage, had_pressure: bool) -> bool {
    let free = if had_pressure {
        usage.free() / 2
    } else {
        usage.free()
    };
    usage.sockets > free.max(SOCKETS_MIN) && free < usage.limit / 4
}

fn kill_margin_max(limit: u64) -> u64 {
    (limit / 16).min(KILL_MARGIN_MAX)
}

fn fork_margin(limit: u64) -> u64 {
    (limit / 20).max(FORK_MARGIN_MIN)
}

/// The usage at which to stop a fork that began at `baseline`. The server retries at once, so each fork may use at least half of
/// the free memory: a nearly full server would otherwise fork in a tight loop.
fn fork_threshold(baseline: u64, limit: u64) -> u64 {
    limit - fork_margin(limit).min(limit.saturating_sub(baseline) / 2)
}
