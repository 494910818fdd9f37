//! The memory guard: measures the container, and acts before it reaches its memory limit, because on cgroup v2 an OOM kill takes
//! the agent with the server.
//!
//! The guard has a thread of its own, so that the agent's other work cannot delay it. It sets no `RLIMIT_DATA`: that limit counts
//! address space, and would abort a server that only reserves a buffer.

mod cgroup;
mod pace;
mod policy;

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use rustix::process::Signal;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::info;

use self::cgroup::{Cgroup, Usage};
use self::policy::{Action, Policy};
pub(crate) use self::policy::{LAG_PAUSE, memory_to_apply};
use super::child::Child;
use super::process::{Family, Process};
use crate::status::{Kind, Status};

/// How often a container without a limit is checked for one. An in-place resize can add it.
const UNLIMITED_PERIOD: Duration = Duration::from_secs(2);
const LOADING_PERIOD: Duration = Duration::from_millis(20);
/// How often a suspension checks whether the fork has ended.
const SUSPENSION_STEP: Duration = Duration::from_millis(2);

/// The environment that makes jemalloc split a large free block for small allocations, unless the container sets its own.
///
/// By default it takes new pages instead, and needs up to ten seconds to return the block. A server that drops its data for a full
/// sync would then hold up to two copies. The jemalloc that Redis and Valkey bundle reads the first variable.
pub(super) fn allocator_settings() -> impl Iterator<Item = (&'static str, &'static str)> {
    let names = ["JE_MALLOC_CONF", "MALLOC_CONF"].into_iter();
    let unset = names.filter(|it| env::var_os(it).is_none());
    unset.map(|name| (name, "lg_extent_max_active_fit:63"))
}

/// What the guard has measured and decided, for the tasks that send commands to the server.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Reading {
    /// The limit in bytes, or 0.
    pub(crate) limit: u64,
    /// The used mebibytes. A change wakes the tasks that poll the server.
    used: u64,
    pub(crate) is_near: bool,
    /// Known only near the limit.
    pub(crate) has_fork: bool,
    /// The end of the master's latest pause, which may have passed. `None` while pauses are not used.
    pub(crate) paused_until: Option<Instant>,
    /// While the replica is to apply no writes, the bytes that it can use to apply them later.
    pub(crate) lag_room: Option<u64>,
    /// Whether memory is almost at the limit without a fork.
    pub(crate) is_exhausted: bool,
}

/// The server's reported activities that need temporary memory, and the permitted ways to slow it down.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Activity {
    /// When the server reported this.
    pub(crate) reported: Option<Instant>,
    pub(crate) is_master: bool,
    pub(crate) is_loading: bool,
    /// Whether the server buffers writes for a replica in a full sync.
    pub(crate) is_syncing: bool,
    /// Whether a replica may still be applying the writes that its master buffered during a full sync.
    pub(crate) is_catching_up: bool,
    /// The bytes that a replica has received and not applied while it lags.
    pub(crate) lag: u64,
    /// The bytes of the AOF buffer, if it is large and waits for a slow `fsync`. Otherwise 0.
    pub(crate) unwritten: u64,
    /// Whether the master holds so many writes for a replica that disconnecting it would free memory.
    pub(crate) has_slow_replica: bool,
    /// Whether the server needs time to defragment.
    pub(crate) is_fragmented: bool,
    /// The share of its work that the fork has done.
    pub(crate) fork_progress: f64,
    /// Whether `CLIENT PAUSE` does no harm on this server.
    pub(crate) may_pause: bool,
    /// Whether the master's agent lets this replica lag.
    pub(crate) may_lag: bool,
}

#[derive(Debug)]
pub(crate) struct Memory {
    cgroup: Option<Cgroup>,
    /// The OOM kills that are accounted for.
    kills: AtomicU64,
    /// Whether socket buffers threaten to exhaust the limit.
    pub(super) socket_pressure: watch::Sender<bool>,
    pub(crate) reading: watch::Sender<Reading>,
    activity: Mutex<Activity>,
    status: Arc<Status>,
}

/// When the guard kills the server. It stops forks and sheds clients in any case.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Kill {
    Never,
    /// Just before the kernel would.
    AtLimit,
    /// While the server replays an AOF that the agent can shorten.
    Early,
}

/// The guard of one run of the server.
#[derive(Debug)]
pub(super) struct Guard {
    kill: Mutex<Kill>,
    killed: OnceLock<Kill>,
}

impl Guard {
    pub(super) fn allow(&self, kill: Kill) {
        *self.kill() = kill;
    }

    /// The rule by which the guard has killed the server.
    pub(super) fn killed(&self) -> Option<Kill> {
        self.killed.get().copied()
    }

    fn kill(&self) -> MutexGuard<'_, Kill> {
        self.kill.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Memory {
    /// For the agent's own cgroup in the file system at `mount`.
    pub(super) fn new(mount: &Path, status: Arc<Status>) -> Self {
        let memory = Self {
            cgroup: Cgroup::find(mount),
            kills: AtomicU64::new(0),
            socket_pressure: watch::Sender::new(false),
            reading: watch::Sender::default(),
            activity: Mutex::default(),
            status,
        };
        memory.has_new_kill();
        memory
    }

    /// Whether the agent has found its cgroup.
    pub(crate) const fn is_measured(&self) -> bool {
        self.cgroup.is_some()
    }

    pub(super) fn has_limit(&self) -> bool {
        self.cgroup.as_ref().and_then(Cgroup::usage).is_some()
    }

    /// Waits until the server that was `started` at that time has loaded its files. A replica reports its role earlier.
    pub(super) async fn wait_until_loaded(&self, started: Instant) {
        let is_loaded = || {
            let activity = self.activity();
            activity.reported > Some(started) && !activity.is_loading
        };
        while !is_loaded() {
            sleep(LOADING_PERIOD).await;
        }
    }

    pub(crate) fn activity(&self) -> MutexGuard<'_, Activity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records an incident if the SIGKILL that `victim` just received came from the OOM killer.
    pub(super) fn explain_kill(&self, victim: &str) {
        if self.has_new_kill() {
            self.status
                .record(Kind::OutOfMemory, format!("{victim} was OOM-killed"));
        }
    }

    /// Guards `server` until it has exited.
    pub(super) fn guard(self: Arc<Self>, server: Child, kill: Kill) -> io::Result<Arc<Guard>> {
        let guard = Arc::new(Guard {
            kill: Mutex::new(kill),
            killed: OnceLock::new(),
        });
        let shared = Arc::clone(&guard);
        let thread = thread::Builder::new().name("memory".to_owned());
        thread.spawn(move || self.watch(&server, &shared))?;
        Ok(guard)
    }

    fn watch(&self, server: &Child, guard: &Guard) {
        let Some(cgroup) = &self.cgroup else {
            return;
        };
        let (mut policy, start) = (Policy::default(), Instant::now());
        let (mut pause, mut family) = (Duration::ZERO, None);
        while guard.killed().is_none() {
            thread::sleep(pause);
            if !server.has_processes() {
                return;
            }
            let mut usage = cgroup.usage();
            family = family.filter(Family::has_fork);
            if family.is_none() && usage.is_some_and(|it| policy.needs_processes(it)) {
                family = Family::of(server.pid);
                // The first sample can include the memory of a fork that is no longer listed.
                usage = cgroup.usage();
            }
            self.socket_pressure.send_if_modified(|pressure| {
                let earlier = *pressure;
                *pressure = usage.is_some_and(|it| {
                    policy::has_socket_pressure(policy.without_fork(it), earlier)
                });
                *pressure != earlier
            });
            let Some(usage) = usage else {
                self.publish(Reading::default());
                pause = UNLIMITED_PERIOD;
                continue;
            };
            let fork = family.as_ref().and_then(|it| it.fork.as_ref());
            let pid = fork.map(|it| it.pid.as_raw_pid());
            let resident = family.as_ref().map_or(0, |it| it.resident_bytes);
            let (now, activity) = (start.elapsed(), *self.activity());
            let action = policy.decide(now, usage, pid, resident, activity);
            let answered = activity.reported.unwrap_or(start).duration_since(start);
            let brakes = policy.brake(now, usage, activity, answered);
            pause = policy.pause(usage, activity);
            self.publish(Reading {
                limit: usage.limit,
                used: usage.used >> 20,
                is_near: policy::is_near(usage),
                has_fork: fork.is_some(),
                paused_until: brakes.paused_until.map(|it| start + it),
                lag_room: brakes.lag_room,
                is_exhausted: fork.is_none() && policy::is_exhausted(usage),
            });
            let kill = *guard.kill();
            let must_kill = match kill {
                Kill::Never => false,
                Kill::AtLimit => action == Some(Action::KillServer) && cgroup.is_limit_fatal(),
                Kill::Early => fork.is_none() && policy::is_too_full_to_load(usage),
            };
            if must_kill {
                guard.killed.get_or_init(|| kill);
                server.signal_group(Signal::KILL);
                if kill == Kill::AtLimit {
                    self.record(Kind::OutOfMemory, "killed the server", usage);
                }
            } else if let Some((action, fork)) = action.zip(fork) {
                self.stop(fork, action, usage);
            } else if let Some((family, end)) = family.as_ref().zip(brakes.suspended_until) {
                suspend(family, start + end);
                if activity.is_master && brakes.paused_until.is_none() {
                    self.status
                        .memory
                        .add_delay(start.elapsed().saturating_sub(now));
                }
                pause = Duration::ZERO;
            }
        }
    }

    fn stop(&self, fork: &Process, action: Action, usage: Usage) {
        if !fork.is_alive() {
            return;
        }
        // The server does not count SIGUSR1 as a failed save, so it keeps accepting writes.
        fork.signal(Signal::USR1);
        if action == Action::Postpone {
            info!("stopped a fork until the replica has caught up with its master");
        } else {
            let action = "stopped a snapshot, AOF rewrite, full sync or other fork";
            self.record(Kind::ForkStopped, action, usage);
        }
    }

    fn publish(&self, reading: Reading) {
        self.reading
            .send_if_modified(|it| std::mem::replace(it, reading) != reading);
    }

    fn record(&self, kind: Kind, action: &str, usage: Usage) {
        let (used, limit) = (usage.used >> 20, usage.limit >> 20);
        self.status.record(
            kind,
            format!("{action} at {used} of {limit} MiB to prevent an OOM kill of the container"),
        );
    }

    fn has_new_kill(&self) -> bool {
        let kills = self.cgroup.as_ref().and_then(Cgroup::oom_kills);
        kills.is_some_and(|kills| self.kills.swap(kills, Ordering::Relaxed) < kills)
    }
}

/// Stops the server's process until the `end`, or until its fork has finished. The fork keeps running.
fn suspend(family: &Family, end: Instant) {
    let _suspension = family.server.suspend();
    while Instant::now() < end && family.fork.as_ref().is_none_or(Process::is_alive) {
        thread::sleep(SUSPENSION_STEP);
    }
}
