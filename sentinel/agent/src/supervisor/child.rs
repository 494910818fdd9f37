//! Starts and signals the agent's child processes, and reaps all that exit, as a container's first process must.
//!
//! Each child leads its own process group. Its descendants, such as a server's snapshot fork or a shell's server, are in that group
//! and can be signalled with it. They are reparented to the agent when the child exits.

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

/// The interval between checks for remaining processes of a group.
const LOOK: Duration = Duration::from_millis(5);
/// The offset that shells and container runtimes add to the number of a fatal signal.
const SIGNALLED: i32 = 128;

/// A process's exit code as a container reports it: 128 plus the signal's number if it was killed.
pub(super) type ExitCode = u8;

/// Starts children and reaps them. A process may have only one, because it collects every child's exit status.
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
    /// Starts reaping. The agent becomes a subreaper, so it also gets orphans when it is not a container's first process.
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

    /// Starts a child in a new process group.
    pub(super) fn spawn(&self, command: &mut Command) -> io::Result<Child> {
        // Lock first, so that the child is registered before it can be reaped.
        let mut awaited = self.awaited();
        let pid = Pid::from_child(&command.process_group(0).spawn()?);
        let (tell, end) = watch::channel(None);
        awaited.insert(pid.as_raw_pid(), tell);
        Ok(Child { pid, end })
    }

    /// Reaps all exited children, because one `SIGCHLD` may cover several.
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

    /// Signals all remaining processes of the child's group.
    pub(super) fn signal_group(&self, signal: Signal) {
        if let Err(error) = kill_process_group(self.pid, signal) {
            debug!(%error, "could not signal a child's group");
        }
    }

    /// Waits until the child itself has ended.
    pub(super) async fn ended(&self) -> ExitCode {
        let mut end = self.end.clone();
        // The sender is dropped only after it has sent the exit code.
        let told = end.wait_for(Option::is_some).await;
        told.ok().and_then(|code| *code).unwrap_or(ExitCode::MAX)
    }

    /// Signals the child's group, and waits until all its processes have exited.
    pub(super) async fn end_group(&self, signal: Signal) {
        self.signal_group(signal);
        while self.has_processes() {
            sleep(LOOK).await;
        }
    }

    /// Whether the child's group still has a process.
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
