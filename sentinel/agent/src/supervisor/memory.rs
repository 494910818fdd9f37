//! The container's memory cgroup, v1 or v2: recognizes OOM kills, and stops a fork before it causes one.
//!
//! Copy-on-write can double the server's memory during a snapshot, and under cgroup v2 an OOM kill takes the whole container.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustix::process::{Signal, kill_process};
use tokio::time::sleep;

use super::process::Process;
use crate::status::{Kind, Status};

/// How often memory is sampled while a fork runs.
const PERIOD: Duration = Duration::from_millis(10);
/// A fork is stopped within a twentieth of the limit, or within this many bytes if that is more.
const MARGIN_MIN: u64 = 16 << 20;
/// Cgroup v1 reports no limit as a number above this.
const UNLIMITED: u64 = 1 << 62;
/// The files that count OOM kills in cgroup v1 and v2.
const EVENTS: [&str; 2] = ["memory.oom_control", "memory.events"];

#[derive(Debug)]
pub(super) struct Memory {
    /// `None` without a memory cgroup.
    folder: Option<PathBuf>,
    /// The OOM kills that are accounted for.
    kills: AtomicU64,
    status: Arc<Status>,
}

impl Memory {
    /// For the agent's own cgroup in the file system at `mount`.
    pub(super) fn new(mount: &Path, status: Arc<Status>) -> Self {
        let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let has_events = |folder: &PathBuf| EVENTS.iter().any(|it| folder.join(it).exists());
        let memory = Self {
            folder: candidates(mount, &membership).into_iter().find(has_events),
            kills: AtomicU64::new(0),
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

    /// Stops `fork` if memory nears the limit before it finishes. The server does not count SIGUSR1 as a failed save, so it keeps
    /// accepting writes.
    pub(super) async fn guard_fork(self: Arc<Self>, fork: Process) -> Option<()> {
        let (baseline, _) = self.usage_and_limit()?;
        while fork.is_running_fork() {
            let (usage, limit) = self.usage_and_limit()?;
            if usage > threshold(baseline, limit) {
                kill_process(fork.pid, Signal::USR1).ok()?;
                let detail = format!(
                    "stopped a snapshot, AOF rewrite or full sync at {} of {} MiB to prevent an OOM kill",
                    usage >> 20,
                    limit >> 20
                );
                self.status.record(Kind::ForkStopped, detail);
                break;
            }
            sleep(PERIOD).await;
        }
        Some(())
    }

    fn has_new_kill(&self) -> bool {
        let kills = EVENTS
            .iter()
            .find_map(|file| value(&self.read(file)?, "oom_kill"));
        kills.is_some_and(|kills| self.kills.swap(kills, Ordering::Relaxed) < kills)
    }

    /// The bytes that the kernel cannot reclaim, and their limit. `None` without a limit.
    fn usage_and_limit(&self) -> Option<(u64, u64)> {
        let stat = self.read("memory.stat")?;
        let anonymous = value(&stat, "anon").or_else(|| value(&stat, "rss"))?;
        let limit = value(&stat, "hierarchical_memory_limit")
            .or_else(|| self.read("memory.max")?.trim().parse().ok())?;
        let usage = anonymous.saturating_add(value(&stat, "shmem").unwrap_or(0));
        (limit < UNLIMITED).then_some((usage, limit))
    }

    fn read(&self, file: &str) -> Option<String> {
        fs::read_to_string(self.folder.as_ref()?.join(file)).ok()
    }
}

/// The usage at which to stop a fork that began at `baseline`. The server retries at once, so each fork may use at least half of
/// the free memory: a nearly full server would otherwise fork in a tight loop.
fn threshold(baseline: u64, limit: u64) -> u64 {
    let margin = (limit / 20).max(MARGIN_MIN);
    limit - margin.min(limit.saturating_sub(baseline) / 2)
}

/// Where the cgroup can be, given `/proc/self/cgroup`. A container usually has its own cgroup mounted as the root.
fn candidates(mount: &Path, membership: &str) -> [PathBuf; 4] {
    let path = |prefix: &str| {
        let found = membership.lines().find_map(|line| line.split_once(prefix));
        found.map_or("", |(_, path)| path)
    };
    let v1 = mount.join("memory");
    [
        v1.join(path(":memory:/")),
        v1,
        mount.join(path("0::/")),
        mount.to_owned(),
    ]
}

fn value(text: &str, name: &str) -> Option<u64> {
    let mut pairs = text.lines().filter_map(|line| line.split_once(' '));
    pairs.find(|(key, _)| *key == name)?.1.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fork_always_gets_half_of_the_free_memory() {
        for (baseline, limit, expected) in [
            (1000, 2000, 1900),
            (50, 100, 84),
            (1980, 2000, 1990),
            (101, 100, 100),
        ] {
            assert_eq!(threshold(baseline << 20, limit << 20) >> 20, expected);
        }
    }

    #[test]
    fn the_own_cgroup_comes_before_the_root() {
        let found = candidates(Path::new("/c"), "4:memory:/pod/a\n0::/pod/b\n");
        assert_eq!(
            found,
            ["/c/memory/pod/a", "/c/memory", "/c/pod/b", "/c"].map(PathBuf::from)
        );
    }
}
