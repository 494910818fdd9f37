//! The agent's children, and the duty of a container's first process: to reap whoever ends.
//!
//! Each child begins a process group. What it forks (a server for its snapshots, a shell for the server) belongs to that, is
//! signalled with it, and comes to the agent as an orphan when the child ends.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{
    Pid, RawPid, Signal, WaitOptions, WaitStatus, getpid, kill_process, kill_process_group,
    set_child_subreaper, test_kill_process_group, wait,
};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::debug;

/// From one look for the rest of a group to the next.
const LOOK: Duration = Duration::from_millis(5);
/// What is added to the number of the signal that ended a process, as shells and container runtimes do it.
const SIGNALLED: i32 = 128;

/// How a process ended, as a container tells it: its exit code, or 128 and the signal that ended it.
pub(super) type ExitCode = u8;

/// Starts children and reaps them. A process has one: it takes the ends of all.
#[derive(Debug, Default)]
pub(super) struct Reaper {
    awaited: Mutex<BTreeMap<RawPid, watch::Sender<Option<ExitCode>>>>,
}

/// A child and its process group.
#[derive(Clone, Debug)]
pub(super) struct Child {
    pub(super) pid: Pid,
    end: watch::Receiver<Option<ExitCode>>,
}

impl Reaper {
    /// Reaps from now on: orphans, too, also where this process is not the first of a container.
    pub(super) fn start() -> io::Result<Arc<Self>> {
        let mut ends = signal(SignalKind::child())?;
        set_child_subreaper(Some(getpid()))?;
        let reaper = Arc::<Self>::default();
        let reaping = Arc::clone(&reaper);
        tokio::spawn(async move {
            while ends.recv().await.is_some() {
                reaping.reap();
            }
        });
        Ok(reaper)
    }

    /// Starts a child, which writes where the agent does.
    pub(super) fn spawn(&self, command: &mut Command) -> io::Result<Child> {
        // Held from before: the child is awaited before anybody can reap it.
        let mut awaited = self.awaited();
        let pid = Pid::from_child(&command.process_group(0).spawn()?);
        let (tell, end) = watch::channel(None);
        awaited.insert(pid.as_raw_pid(), tell);
        Ok(Child { pid, end })
    }

    /// One signal may stand for many ends.
    fn reap(&self) {
        let mut awaited = self.awaited();
        while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
            if let Some(tell) = awaited.remove(&pid.as_raw_pid()) {
                tell.send_replace(Some(exit_code(status)));
            }
        }
    }

    fn awaited(&self) -> MutexGuard<'_, BTreeMap<RawPid, watch::Sender<Option<ExitCode>>>> {
        self.awaited.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Child {
    /// Sends the child itself a signal, unless it has ended.
    pub(super) fn signal(&self, signal: Signal) {
        if self.end.borrow().is_none()
            && let Err(error) = kill_process(self.pid, signal)
        {
            debug!(%error, "could not signal a child");
        }
    }

    /// Sends a signal to whoever is left of its group.
    pub(super) fn signal_group(&self, signal: Signal) {
        if let Err(error) = kill_process_group(self.pid, signal) {
            debug!(%error, "could not signal a child's group");
        }
    }

    /// Waits until the child itself has ended.
    pub(super) async fn ended(&self) -> ExitCode {
        let mut end = self.end.clone();
        // The other end is dropped only when it has told.
        let told = end.wait_for(Option::is_some).await;
        told.ok().and_then(|code| *code).unwrap_or(ExitCode::MAX)
    }

    /// Sends a signal to whoever is left of its group, and waits until nobody is.
    pub(super) async fn end_group(&self, signal: Signal) {
        self.signal_group(signal);
        while self.has_processes() {
            sleep(LOOK).await;
        }
    }

    /// Whether anybody of its group is there.
    pub(super) fn has_processes(&self) -> bool {
        test_kill_process_group(self.pid).is_ok()
    }
}

fn exit_code(status: WaitStatus) -> ExitCode {
    let signalled = status.terminating_signal().map(|signal| SIGNALLED + signal);
    let code = status.exit_status().or(signalled);
    code.and_then(|code| code.try_into().ok())
        .unwrap_or(ExitCode::MAX)
}
