//! Observes the server or one of its forks through `/proc`.
//!
//! The kernel frees a dead process's memory before it closes its sockets and notifies its parent, which takes hundreds of
//! milliseconds per gigabyte. It sets `PF_EXITING` first, and a thread with that flag never runs user code again.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use rustix::fs::OFlags;
use rustix::param::page_size;
use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open};
use tokio::net::unix::pipe::Receiver;
use tokio::time::sleep;
use tracing::debug;

use crate::beat;

const PF_EXITING: u32 = 0x4;
const PF_FORKNOEXEC: u32 = 0x40;
/// Available since Linux 6.9.
const PIDFD_THREAD: PidfdFlags = PidfdFlags::from_bits_retain(OFlags::EXCL.bits());
/// A smaller process is torn down within about one [`POLL_PERIOD`], so watching it gains nothing.
const LARGE_BYTES: usize = 64 << 20;
const SIZE_PERIOD: Duration = Duration::from_secs(1);
const POLL_PERIOD: Duration = Duration::from_millis(10);
/// The clock ticks between two samples that count as computing. Rounding alone can add one each to user and system time.
const TICKS_MIN: u64 = 3;

#[derive(Debug)]
pub(crate) struct Process {
    pub(super) pid: Pid,
    /// Stays bound to this process when its id is reused.
    stat: File,
}

#[derive(Debug, Eq, PartialEq)]
struct Stat {
    state: char,
    parent: i32,
    group: i32,
    threads: u32,
    flags: u32,
    /// User and system time.
    ticks: u64,
    resident_pages: usize,
}

impl Stat {
    fn parse(text: &str) -> Option<Self> {
        // The command name can contain spaces and parentheses. Fields are numbered as in proc_pid_stat(5).
        let (_, rest) = text.rsplit_once(") ")?;
        let field = |number: usize| rest.split(' ').nth(number - 3);
        let ticks = |number| field(number)?.parse::<u64>().ok();
        Some(Self {
            state: field(3)?.parse().ok()?,
            ticks: ticks(14)?.saturating_add(ticks(15)?),
            parent: field(4)?.parse().ok()?,
            threads: field(20)?.parse().ok()?,
            group: field(5)?.parse().ok()?,
            flags: field(9)?.parse().ok()?,
            resident_pages: field(24)?.parse().ok()?,
        })
    }
}

/// The server and its fork, whatever that is for. A server has one fork at a time.
#[derive(Debug)]
pub(super) struct Family {
    pub(super) server: Process,
    pub(super) resident_bytes: u64,
    /// Includes a fork that is exiting, until its memory is free.
    pub(super) fork: Option<Process>,
}

impl Family {
    /// Whether the fork still holds memory. The family needs no new search until then.
    pub(super) fn has_fork(&self) -> bool {
        let stat = self.fork.as_ref().and_then(Process::stat);
        stat.is_some_and(|it| it.state != 'Z')
    }

    /// Searches the process `group`. The server is its largest process with threads, which rules out a wrapper script's shells.
    pub(super) fn of(group: Pid) -> Option<Self> {
        let member = |entry: fs::DirEntry| {
            let process = Process::open(entry.file_name().to_str()?.parse().ok()?, group)?;
            Some((process.stat().filter(|it| it.state != 'Z')?, process))
        };
        let mut members: Vec<_> = fs::read_dir("/proc")
            .ok()?
            .flatten()
            .filter_map(member)
            .collect();
        let is_fork = |stat: &Stat| stat.flags & PF_FORKNOEXEC != 0;
        let stats = members.iter().map(|(stat, _)| stat).enumerate();
        let servers = stats.filter(|(_, stat)| stat.threads > 1 && !is_fork(stat));
        let (index, _) = servers.max_by_key(|(_, stat)| stat.resident_pages)?;
        let (stat, server) = members.swap_remove(index);
        let fork = members
            .into_iter()
            .find(|(stat, _)| is_fork(stat) && stat.parent == server.pid.as_raw_pid());
        Some(Self {
            server,
            resident_bytes: (stat.resident_pages * page_size()) as u64,
            fork: fork.map(|(_, process)| process),
        })
    }
}

/// Keeps a process stopped until it is dropped.
#[derive(Debug)]
pub(crate) struct Suspension<'a>(&'a Process);

impl Drop for Suspension<'_> {
    fn drop(&mut self) {
        self.0.signal(Signal::CONT);
    }
}

impl Process {
    /// Opens the process `pid`, if it belongs to the process `group`.
    pub(super) fn open(pid: i32, group: Pid) -> Option<Self> {
        let process = Self {
            stat: File::open(format!("/proc/{pid}/task/{pid}/stat")).ok()?,
            pid: Pid::from_raw(pid)?,
        };
        (process.stat()?.group == group.as_raw_pid()).then_some(process)
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.stat().is_some_and(|it| it.flags & PF_EXITING == 0)
    }

    /// Whether the main thread is runnable, as it also is under CPU throttling, or has run since the sample that stored `ticks`.
    /// A thread that is stopped, frozen or waiting for a disk is neither.
    pub(crate) fn is_computing(&self, ticks: &mut Option<u64>) -> bool {
        let Some(stat) = self.stat().filter(|it| it.flags & PF_EXITING == 0) else {
            return false;
        };
        let earlier = ticks.replace(stat.ticks);
        stat.state == 'R' || earlier.is_some_and(|it| stat.ticks.saturating_sub(it) >= TICKS_MIN)
    }

    /// Stops the process. `None` if it is gone, or was stopped already and is not the agent's to continue.
    pub(crate) fn suspend(&self) -> Option<Suspension<'_>> {
        self.stat().filter(|it| it.state != 'T')?;
        self.signal(Signal::STOP);
        Some(Suspension(self))
    }

    pub(super) fn signal(&self, signal: Signal) {
        if self.is_alive()
            && let Err(error) = kill_process(self.pid, signal)
        {
            debug!(%error, "cannot signal the server");
        }
    }

    /// Waits until the process is large enough for [`Self::exiting`] to pay off. `None` if it is gone first.
    pub(crate) async fn large(&self) -> Option<()> {
        while self.stat()?.resident_pages < LARGE_BYTES / page_size() {
            sleep(beat::until_next(SIZE_PERIOD)).await;
        }
        Some(())
    }

    /// Waits until the main thread begins to exit. `None` if its state cannot be read, which proves nothing.
    pub(crate) async fn exiting(&self) -> Option<()> {
        self.thread_exit().await;
        let mut pause = Duration::from_millis(1);
        while self.stat()?.flags & PF_EXITING == 0 {
            sleep(pause).await;
            pause = (pause * 2).min(POLL_PERIOD);
        }
        Some(())
    }

    /// Waits, without polling, until one of two background threads exits. Only the last thread of a process frees its memory, so
    /// at least one of them exits at once. Returns `None` immediately if the kernel cannot watch threads.
    async fn thread_exit(&self) -> Option<()> {
        let tasks = fs::read_dir(format!("/proc/{}/task", self.pid.as_raw_pid())).ok()?;
        let [first, second] = {
            let mut threads = tasks
                .filter_map(|task| Pid::from_raw(task.ok()?.file_name().to_str()?.parse().ok()?))
                .filter(|thread| *thread != self.pid)
                .filter_map(|thread| pidfd_open(thread, PIDFD_THREAD).ok())
                // Only readiness is used, and `AsyncFd` has no safe constructor.
                .filter_map(|pidfd| Receiver::from_owned_fd_unchecked(pidfd).ok());
            [threads.next()?, threads.next()?]
        };
        tokio::select! {
            _ = first.readable() => Some(()),
            _ = second.readable() => Some(()),
        }
    }

    fn stat(&self) -> Option<Stat> {
        let mut buffer = [0; 1024];
        let length = self.stat.read_at(&mut buffer, 0).ok()?;
        Stat::parse(&String::from_utf8_lossy(buffer.get(..length)?))
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use rustix::process::getpgrp;
    use tokio::time::timeout;

    use super::*;

    #[test]
    fn a_command_name_does_not_shift_the_fields() {
        let text = "7 (a) b) S 1 6 1 0 -1 4194308 9 0 0 0 1 1 0 0 20 0 5 0 100 5000 321 0";
        let expected = Stat {
            state: 'S',
            ticks: 2,
            parent: 1,
            threads: 5,
            group: 6,
            flags: 4_194_308,
            resident_pages: 321,
        };
        assert_eq!(Stat::parse(text), Some(expected));
    }

    /// A single-threaded process is polled, like any process on an older kernel.
    #[tokio::test(start_paused = true)]
    async fn polling_reports_a_killed_process_but_not_a_stopped_one() {
        let mut child = Command::new("sleep").arg("600").spawn().unwrap();
        let pid = Pid::from_child(&child);
        let process = Process::open(pid.as_raw_pid(), getpgrp()).unwrap();
        assert!(Process::open(pid.as_raw_pid(), pid).is_none());
        kill_process(pid, Signal::STOP).unwrap();
        let stopped = timeout(SIZE_PERIOD, process.exiting()).await;
        child.kill().unwrap();
        assert!(stopped.is_err());
        assert_eq!(process.exiting().await, Some(()));
        child.wait().unwrap();
        assert_eq!(process.exiting().await, None);
    }
}
