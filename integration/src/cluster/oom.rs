//! Extends each OOM kill to the whole container on cgroup v1, as `memory.oom.group` does on cgroup v2.
//!
//! The kernel logs every OOM kill, so the watcher sleeps on its log. It signals only processes in the cluster's own cgroups.

use std::{
    fs::{self, File},
    io::{ErrorKind, Read as _, Seek as _, SeekFrom},
    path::Path,
};

use anyhow::{Context, Result};
use rustix::process::Signal;

use super::{cgroup, name::ClusterName};
use crate::{process::Identity, progress};

/// Runs until the cluster is removed.
///
/// # Errors
/// When the kernel's log or the mount table cannot be read.
pub fn watch(cluster: &ClusterName) -> Result<()> {
    let mut log = File::open("/dev/kmsg").context("opening the kernel's log")?;
    log.seek(SeekFrom::End(0))?;
    let mut record = [0; 8192];
    loop {
        let may_be_kill = match log.read(&mut record) {
            Ok(length) => String::from_utf8_lossy(&record[..length]).contains("Killed process"),
            // The kernel has overwritten unread records.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => true,
            Err(error) => return Err(error).context("reading the kernel's log"),
        };
        if may_be_kill {
            for node in cgroup::memory_groups(&cluster.prefix())? {
                kill_survivors(&node)?;
            }
        }
    }
}

/// The kernel counts a kill in the victim's own cgroup, and a restarted container gets a new one.
fn kill_survivors(group: &Path) -> Result<()> {
    // A cgroup can vanish at any time.
    let read = |file| fs::read_to_string(group.join(file)).unwrap_or_default();
    let control = read("memory.oom_control");
    let kills = control
        .lines()
        .find_map(|line| line.strip_prefix("oom_kill "));
    if kills.is_some_and(|count| count != "0") {
        let pids = read("cgroup.procs");
        for process in pids
            .lines()
            .filter_map(|pid| Identity::of(pid.parse().ok()?))
        {
            process.signal(Signal::KILL)?;
            progress::say(&format!("killed {} in {}", process.pid, group.display()));
        }
    }
    let entries = fs::read_dir(group).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_type().is_ok_and(|it| it.is_dir()))
        .try_for_each(|entry| kill_survivors(&entry.path()))
}
