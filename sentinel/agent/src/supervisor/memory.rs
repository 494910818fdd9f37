//! Keeps the container below its memory limit, because on cgroup v2 an OOM kill takes the agent with the server.
//!
//! The guard has a thread of its own, so that the agent's other work cannot delay it. It sets no `RLIMIT_DATA`: that limit counts
//! address space, and would abort a server that only reserves a buffer.

mod cgroup;
mod policy;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

use rustix::process::Signal;
use tokio::sync::watch;

use self::cgroup::{Cgroup, Usage};
use self::policy::{Action, Policy};
use super::child::Child;
use super::process::Family;
use crate::status::{Kind, Status};

/// How often a container without a limit is checked for one. An in-place resize can add it.
const UNLIMITED_PERIOD: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Memory {
    cgroup: Option<Cgroup>,
    /// The OOM kills that are accounted for.
    kills: AtomicU64,
    /// Whether socket buffers threaten to exhaust the limit.
    pub(super) socket_pressure: watch::Sender<bool>,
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
            status,
        };
        memory.has_new_kill();
        memory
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
                pause = UNLIMITED_PERIOD;
                continue;
            };
            pause = policy::pause(usage);
            let fork = family.as_ref().and_then(|it| it.fork.as_ref());
            let resident = family.as_ref().map_or(0, |it| it.resident_bytes);
            match policy.decide(
                start.elapsed(),
                usage,
                fork.map(|it| it.pid.as_raw_pid()),
                resident,
            ) {
                Some(Action::StopFork) => {
                    if let Some(fork) = fork.filter(|it| it.is_alive()) {
                        // The server does not count SIGUSR1 as a failed save, so it keeps accepting writes.
                        fork.signal(Signal::USR1);
                        self.record(
                            Kind::ForkStopped,
                            "stopped a snapshot, AOF rewrite, full sync or other fork",
                            usage,
                        );
                    }
                }
                Some(Action::KillServer)
                    if guard.may_kill.load(Ordering::SeqCst) && cgroup.is_limit_fatal() =>
                {
                    guard.has_killed.store(true, Ordering::SeqCst);
                    server.signal_group(Signal::KILL);
                    self.record(Kind::OutOfMemory, "killed the server", usage);
                }
                Some(Action::KillServer) | None => {}
            }
        }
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
