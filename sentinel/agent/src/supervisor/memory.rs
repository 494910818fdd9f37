//! Keeps the container below its memory limit, because on cgroup v2 an OOM kill takes the agent with the server.
//!
//! The guard has a thread of its own, so that the agent's other work cannot delay it. It sets no `RLIMIT_DATA`: that limit counts
//! address space, and would abort a server that only reserves a buffer.

mod cgroup;
mod pace;
mod policy;

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use rustix::process::Signal;
use tokio::sync::watch;
use tracing::info;

use self::cgroup::{Cgroup, Usage};
use self::policy::{Action, Policy};
use super::child::Child;
use super::process::{Family, Process};
use crate::status::{Kind, Status};

/// How often a container without a limit is checked for one. An in-place resize can add it.
const UNLIMITED_PERIOD: Duration = Duration::from_secs(2);

/// The environment that has jemalloc split a large free block for small allocations, unless the container has its own.
///
/// By default it takes new pages instead, and returns the block only within ten seconds. A server that drops its data for a
/// full sync would then hold up to two copies. The jemalloc that Redis and Valkey bundle reads the first name.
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
    /// The used mebibytes, if that is near the limit. A change of it is a reason to look at the server.
    used: u64,
    pub(crate) has_fork: bool,
    /// The end of the latest delay of writes, which may have passed. `None` while writes are not paced.
    pub(crate) delayed_until: Option<Instant>,
    /// Whether the limit is all but reached without a fork.
    pub(crate) is_exhausted: bool,
}

impl Reading {
    pub(crate) const fn is_near(self) -> bool {
        self.used > 0
    }
}

/// What the server reports of work that takes memory for a time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Activity {
    /// Whether writes are paced without a fork too, so that a full sync or defragmentation can end.
    pub(crate) needs_pacing: bool,
    /// Whether a replica may still be applying the writes that its master buffered during a full sync. No delay slows those.
    pub(crate) is_catching_up: bool,
    /// The share of its work that the fork has done.
    pub(crate) fork_progress: f64,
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

/// The guard of one run of the server.
#[derive(Debug, Default)]
pub(super) struct Guard {
    may_kill: AtomicBool,
    has_killed: AtomicBool,
}

impl Guard {
    /// Whether the guard may kill the server. It stops forks and sheds clients either way.
    pub(super) fn allow_kill(&self, may_kill: bool) {
        self.may_kill.store(may_kill, Ordering::SeqCst);
    }

    pub(super) fn has_killed(&self) -> bool {
        self.has_killed.load(Ordering::SeqCst)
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

    pub(crate) fn set_activity(&self, activity: Activity) {
        *self.activity() = activity;
    }

    fn activity(&self) -> MutexGuard<'_, Activity> {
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
    pub(super) fn guard(self: Arc<Self>, server: Child) -> io::Result<Arc<Guard>> {
        let guard = Arc::<Guard>::default();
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
        let mut pause = Duration::ZERO;
        while !guard.has_killed() {
            thread::sleep(pause);
            if !server.has_processes() {
                return;
            }
            let (mut usage, mut family) = (cgroup.usage(), None);
            if usage.is_some_and(|it| policy.needs_processes(it)) {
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
            let action = policy.decide(now, usage, pid, resident);
            let action = action.or_else(|| policy.postpone(now, usage, activity));
            let delayed_until = policy.pace(now, usage, activity);
            pause = policy.pause(usage);
            self.publish(Reading {
                limit: usage.limit,
                used: if policy::is_near(usage) {
                    usage.used >> 20
                } else {
                    0
                },
                has_fork: fork.is_some(),
                delayed_until: delayed_until.map(|it| start + it),
                is_exhausted: fork.is_none() && policy::is_exhausted(usage),
            });
            match (action, fork) {
                (Some(Action::StopFork), Some(fork)) => self.stop(fork, usage, activity),
                (Some(Action::KillServer), _)
                    if guard.may_kill.load(Ordering::SeqCst) && cgroup.is_limit_fatal() =>
                {
                    guard.has_killed.store(true, Ordering::SeqCst);
                    server.signal_group(Signal::KILL);
                    self.record(Kind::OutOfMemory, "killed the server", usage);
                }
                _ => {}
            }
        }
    }

    fn stop(&self, fork: &Process, usage: Usage, activity: Activity) {
        if !fork.is_alive() {
            return;
        }
        // The server does not count SIGUSR1 as a failed save, so it keeps accepting writes.
        fork.signal(Signal::USR1);
        if activity.is_catching_up {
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
