//! Decides how the memory guard reacts as the container nears its limit. Does no I/O.
//!
//! The measures escalate: delay writes, disconnect stalled clients, stop a fork, and finally kill the server before the kernel
//! kills the whole container.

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
/// If memory grows by more than this during a delay, the pause does not hold the writes. A full sync allows four times as
/// much, because a suspension would hold it up.
const LEAK_MAX: u64 = 2 * MIB;
/// A suspension ends when the server's last reply is this old, so that its clients and the Dukes get their replies in time.
const SILENCE_MAX: Duration = Duration::from_millis(300);
/// A replica holds its lag four times while it applies it: as input, as new data, and twice as its AOF buffer grows.
const LAG_COPIES: u64 = 4;
/// The allocator also keeps the smaller buffers that those have outgrown, up to this size.
const OUTGROWN_MAX: u64 = 12 * MIB;
/// The pause of a replica that lags. If it expired during the fork, the whole lag would copy pages at once.
pub(crate) const LAG_PAUSE: Duration = Duration::from_millis(200);
/// For how long a replica counts as catching up after its lag has ended early.
const CATCH_UP: Duration = Duration::from_secs(1);
/// How long the master's writes wait after a replica's fork was postponed, so that the replica can catch up.
const HOLD: Duration = Duration::from_millis(100);
/// Two replicas in a full sync can fill this much.
const SOCKETS_MIN: u64 = 8 * MIB;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Action {
    StopFork,
    /// Stops the fork of a replica that has to catch up with its master first.
    Postpone,
    KillServer,
}

/// What a replica does with its master's writes during a fork.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum State {
    /// It may have many unapplied writes, which pausing the master does not slow.
    CatchingUp,
    /// Like a master, it applies them as they arrive.
    Current,
    Lagging,
}

#[derive(Debug)]
struct Fork {
    pid: i32,
    /// The used bytes before it was first seen.
    baseline: u64,
    /// The anonymous bytes when it was first seen.
    anonymous: u64,
    state: State,
    length: Duration,
    is_sync: bool,
    is_stopped: bool,
}

impl Fork {
    /// The bytes that are used now, or while the replica applies its lag after the fork, if that is more.
    fn peak(&self, usage: Usage, lag: u64) -> u64 {
        usage.used.max(self.baseline + memory_to_apply(lag))
    }
}

/// How the server's memory is kept from growing. Times count from the guard's start.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Brakes {
    /// The end of the master's latest pause, which may have passed. `None` while pauses are not used.
    pub(super) paused_until: Option<Duration>,
    /// Until when the server's process is to be stopped.
    pub(super) suspended_until: Option<Duration>,
    /// While the replica is to apply no writes, the bytes that it can use to apply them later.
    pub(super) lag_room: Option<u64>,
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

impl Pacing {
    /// By how much memory has grown during the present delay.
    fn leaked(&self, now: Duration, usage: Usage) -> u64 {
        if now < self.delayed_until {
            usage.used.saturating_sub(self.used_at_delay)
        } else {
            0
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Policy {
    /// The time and used bytes of the samples within [`WINDOW`], oldest first.
    recent: VecDeque<(Duration, u64)>,
    fork: Option<Fork>,
    pacing: Option<Pacing>,
    /// How long the next fork is expected to take: as long as the last one ran, or twice as long if that was stopped. The
    /// second is for a full sync, which also waits for the replica.
    fork_lengths: [Duration; 2],
    /// Whether memory grew during a pause since the last complete fork. The server keeps reading from a paused client, so a
    /// bulk load fills its input buffer until the server disconnects it.
    pauses_leak: bool,
    /// Whether a replica had to give up its lag since the last complete fork.
    lag_was_withdrawn: bool,
    /// Whether a fork of this server process has run out of memory.
    has_stopped_fork: bool,
    catches_up_until: Duration,
    held_until: Duration,
}

impl Policy {
    /// Whether the decision can depend on the server's processes, which are costly to list.
    pub(super) fn needs_processes(&self, usage: Usage) -> bool {
        let has_grown = self
            .recent
            .back()
            .is_none_or(|(_, used)| usage.used > *used);
        self.fork.is_some() || (is_near(usage) && has_grown)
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
        activity: Activity,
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
            let factor = 1 + u32::from(ended.is_stopped);
            self.fork_lengths[usize::from(ended.is_sync)] = ended.length * factor;
            self.pauses_leak &= ended.is_stopped;
            self.lag_was_withdrawn &= ended.is_stopped;
        }
        if let Some(pid) = fork {
            let is_behind = activity.is_catching_up || now < self.catches_up_until;
            self.fork.get_or_insert_with(|| Fork {
                pid,
                baseline: previous.min(usage.used),
                anonymous: usage.anonymous,
                state: if is_behind {
                    State::CatchingUp
                } else {
                    State::Current
                },
                length: Duration::ZERO,
                is_sync: false,
                is_stopped: false,
            });
            // The server may fit once its fork is gone.
            return self.stop_fork(now, usage, overshoot, activity);
        }
        let margin = (KILL_MARGIN_MIN + overshoot).min(kill_margin_max(usage.limit));
        // Otherwise another process in the cgroup is the cause.
        let is_largest = resident > usage.anonymous / 2;
        (usage.free() < margin && usage.used > previous && is_largest).then_some(Action::KillServer)
    }

    fn stop_fork(
        &mut self,
        now: Duration,
        usage: Usage,
        overshoot: u64,
        activity: Activity,
    ) -> Option<Action> {
        let fork = self.fork.as_mut().filter(|it| !it.is_stopped)?;
        let threshold = fork_threshold(fork.baseline, usage.limit);
        let is_full =
            usage.used + overshoot > threshold || fork.peak(usage, activity.lag) > threshold;
        let pacing = self.pacing.as_ref().filter(|it| it.fork == Some(fork.pid));
        let leaked = pacing.map_or(0, |it| it.leaked(now, usage));
        // A replica rewrites its AOF right after a full sync, and repeats that until it succeeds.
        let is_behind = leaked > usage.limit.saturating_sub(fork.baseline) / 8;
        let action = match fork.state {
            State::CatchingUp if is_behind => {
                self.held_until = now + HOLD;
                Action::Postpone
            }
            _ if is_full => Action::StopFork,
            // Applying the lag would copy pages while the fork runs.
            State::Lagging if !activity.may_lag => {
                self.lag_was_withdrawn = true;
                Action::Postpone
            }
            State::CatchingUp | State::Current | State::Lagging => return None,
        };
        if fork.state == State::Lagging {
            self.catches_up_until = now + CATCH_UP;
            // The lag grows until the replica's pause has expired.
            self.held_until = now
                + if is_full {
                    LAG_PAUSE + HOLD
                } else {
                    Duration::ZERO
                };
        }
        fork.is_stopped = true;
        self.has_stopped_fork |= action == Action::StopFork;
        Some(action)
    }

    /// Decides how to slow the server, after [`Self::decide`]. `answered` is when the server last answered the agent.
    pub(super) fn brake(
        &mut self,
        now: Duration,
        usage: Usage,
        activity: Activity,
        answered: Duration,
    ) -> Brakes {
        let Some((delayed_until, has_leaked)) = self.delay(now, usage, activity) else {
            return Brakes {
                paused_until: (now < self.held_until).then_some(self.held_until),
                ..Brakes::default()
            };
        };
        let state = self.fork.as_ref().map_or(State::Current, |it| it.state);
        let has_leaked = has_leaked && state == State::Current;
        // A buffer that is copied also grows during a pause, which is no reason to distrust later pauses.
        let is_work = self.fork.is_some() || activity.is_syncing || activity.is_fragmented;
        self.pauses_leak |= has_leaked && is_work;
        // A master passes a full sync on from its fork, so that each suspension would make the fork longer.
        let avoids_pauses = self.pauses_leak && activity.is_master && !activity.is_syncing;
        let pauses = activity.may_pause && !avoids_pauses;
        let end = delayed_until.min(answered + SILENCE_MAX);
        let lagging = self.fork.as_ref().filter(|_| state == State::Lagging);
        Brakes {
            paused_until: pauses.then_some(delayed_until.max(self.held_until)),
            suspended_until: (now < end && (has_leaked || !pauses)).then_some(end),
            lag_room: lagging
                .map(|it| (usage.limit - usage.limit / 32).saturating_sub(it.baseline)),
        }
    }

    /// The end of the latest delay, and whether memory has grown despite it. `None` if writes are not paced.
    fn delay(
        &mut self,
        now: Duration,
        usage: Usage,
        activity: Activity,
    ) -> Option<(Duration, bool)> {
        let pid = self.fork.as_ref().map(|it| it.pid);
        let needs_pacing = activity.is_syncing || activity.is_fragmented || activity.unwritten > 0;
        // A slow replica delays no write until the agent has to disconnect it, which takes several round trips.
        let awaits_disconnect = activity.has_slow_replica && is_exhausted(usage);
        let is_needed = pid.is_some() || (needs_pacing && is_near(usage)) || awaits_disconnect;
        self.pacing.take_if(|it| !is_needed || it.fork != pid);
        if !is_needed {
            return None;
        }
        let sample = Sample {
            at: now,
            used: self.peak(usage, activity),
            progress: pid.map_or(0.0, |_| activity.fork_progress),
        };
        let pacing = self.pacing.get_or_insert_with(|| {
            let fork = self.fork.as_ref();
            let first = Sample {
                used: fork.map_or(usage.used, |it| it.baseline),
                ..sample
            };
            let stop = fork_threshold(fork.map_or(0, |it| it.baseline), usage.limit);
            Pacing {
                fork: pid,
                pace: Pace::new(first, stop, usage.limit),
                delayed_until: Duration::ZERO,
                used_at_delay: usage.used,
            }
        });
        if let Some(fork) = &mut self.fork {
            if self.has_stopped_fork {
                pacing.pace.escalate();
            }
            fork.is_sync |= activity.is_syncing;
            pacing
                .pace
                .expect(self.fork_lengths[usize::from(fork.is_sync)]);
        }
        let mut delay = pacing.pace.delay(sample);
        if let Some(fork) = &mut self.fork {
            let may_lag = activity.may_lag && !self.lag_was_withdrawn && !fork.is_stopped;
            let may_lag = may_lag && fork.state != State::Lagging && now >= self.catches_up_until;
            if may_lag && delay.take().is_some() {
                fork.state = State::Lagging;
                pacing.pace.advance();
            }
            fork.length = pacing.pace.elapsed();
        }
        if let Some(delay) = delay {
            (pacing.delayed_until, pacing.used_at_delay) = (now + delay, usage.used);
        }
        let most = LEAK_MAX * if activity.is_syncing { 4 } else { 1 };
        Some((pacing.delayed_until, pacing.leaked(now, usage) > most))
    }

    /// The time until the next sample: too short for the server to use up the free memory, or the part that pacing allows.
    pub(super) fn pause(&self, usage: Usage, activity: Activity) -> Duration {
        let used = self.peak(usage, activity);
        let allowance = self.pacing.as_ref().map(|it| it.pace.allowance(used));
        let free = usage.free().min(allowance.unwrap_or(u64::MAX));
        Duration::from_millis((free / BYTES_PER_MILLISECOND).clamp(1, 100))
    }

    /// The bytes that pacing counts as used. The AOF buffer counts twice, because the server copies it to make it larger. During
    /// a fork it counts once, because the budget that it took would not return after its write.
    fn peak(&self, usage: Usage, activity: Activity) -> u64 {
        let (fork, with_copy) = (self.fork.as_ref(), usage.used + activity.unwritten);
        fork.map_or(with_copy, |it| it.peak(usage, activity.lag))
    }
}

/// The memory that a replica needs to apply this many bytes of writes at once.
pub(crate) fn memory_to_apply(lag: u64) -> u64 {
    LAG_COPIES * lag + lag.min(OUTGROWN_MAX)
}

/// Whether the guard may have to act. Pacing begins at three quarters of the limit at the earliest.
pub(super) fn is_near(usage: Usage) -> bool {
    let margins = 2 * fork_margin(usage.limit) + kill_margin_max(usage.limit);
    usage.free() < margins.max(usage.limit / 3)
}

pub(super) fn is_exhausted(usage: Usage) -> bool {
    usage.used > fork_threshold(0, usage.limit)
}

/// Whether to stop the replay of an AOF. It fills the margin within milliseconds, and has to leave the server room to run.
pub(super) fn is_too_full_to_load(usage: Usage) -> bool {
    usage.free() < 2 * fork_margin(usage.limit).min(usage.limit / 16)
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
