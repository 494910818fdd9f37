//! A program that is started again whenever it ends, as the kubelet does with a container's.

use std::{
    fs::File,
    path::PathBuf,
    process::{ExitStatus, Stdio},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Result};
use futures::future::try_join_all;
use rustix::process::Signal;
use tokio::{sync::watch, time::sleep};
use tokio_util::task::AbortOnDropHandle;

use super::history::History;
use crate::{
    cluster::Machine,
    process::{Identity, eventually},
};

/// Between a program's end and its next start.
const PAUSE: Duration = Duration::from_millis(100);
/// What ends a program with its parent.
pub(super) const WITH_PARENT: [&str; 3] = ["setpriv", "--pdeathsig", "KILL"];

/// How a program is started.
#[derive(Debug)]
pub(super) struct Program {
    pub(super) name: String,
    pub(super) machine: Machine,
    pub(super) words: Vec<String>,
    pub(super) log: PathBuf,
}

/// A program, for as long as this lives.
#[derive(Debug)]
pub(super) struct Container {
    state: Arc<State>,
    /// How many want it to stay away.
    held: watch::Sender<u32>,
    _task: AbortOnDropHandle<()>,
}

#[derive(Debug, Default)]
struct State {
    process: Mutex<Option<Identity>>,
    /// The child that was last to be killed. On a busy machine it is listed for a while after that.
    doomed: Mutex<Option<Identity>>,
    /// Whether it is being started, or runs.
    is_on: AtomicBool,
}

impl State {
    fn doomed(&self) -> MutexGuard<'_, Option<Identity>> {
        self.doomed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, process: Option<Identity>) {
        *self.process.lock().unwrap_or_else(PoisonError::into_inner) = process;
    }
}

impl Container {
    /// Starts it.
    pub(super) fn start(program: Program, history: Arc<History>) -> Self {
        let container = Self::prepare(program, history);
        container.release();
        container
    }

    /// Has it [held](Self::hold) from the beginning.
    pub(super) fn prepare(program: Program, history: Arc<History>) -> Self {
        let state = Arc::<State>::default();
        let (held, holds) = watch::channel(1);
        let task = tokio::spawn(keep(program, Arc::clone(&state), holds, history));
        Self {
            state,
            held,
            _task: AbortOnDropHandle::new(task),
        }
    }

    /// Its process now, if it has one.
    pub(super) fn process(&self) -> Option<Identity> {
        *self
            .state
            .process
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// The child of its process, if there is one: an agent's server.
    pub(super) fn child(&self) -> Option<Identity> {
        let child = self.process()?.children().first().copied();
        child.filter(|child| *self.state.doomed() != Some(*child))
    }

    /// Returns the child to a caller that is about to kill it. For everybody else it is gone from now on.
    pub(super) fn doom_child(&self) -> Option<Identity> {
        let child = self.child()?;
        *self.state.doomed() = Some(child);
        Some(child)
    }

    /// Its process and that one's children.
    pub(super) fn processes(&self) -> Vec<Identity> {
        let children = self.process().into_iter().flat_map(Identity::children);
        self.process().into_iter().chain(children).collect()
    }

    /// Sends its process a signal, if it has one.
    pub(super) fn signal(&self, signal: Signal) -> Result<()> {
        self.process()
            .map_or(Ok(()), |process| process.signal(signal))
    }

    /// Kills it, and keeps it from being started before it is [released](Self::release).
    pub(super) async fn kill(&self) -> Result<()> {
        self.hold();
        self.doom_child();
        self.is_settled().await?;
        // No more children are started by it, and those that there are do not outlive it, as in a container.
        self.signal(Signal::STOP)?;
        try_join_all(self.processes().into_iter().map(Identity::end)).await?;
        self.is_gone(Duration::from_secs(10)).await
    }

    /// Keeps it from being started again.
    pub(super) fn hold(&self) {
        self.held.send_modify(|held| *held = held.saturating_add(1));
    }

    /// Whether it is kept from that: then it has ended, or is about to.
    pub(super) fn is_held(&self) -> bool {
        *self.held.borrow() > 0
    }

    /// Has it started again, unless somebody else keeps it away.
    pub(super) fn release(&self) {
        self.held.send_modify(|held| *held = held.saturating_sub(1));
    }

    /// Waits until it is not on its way: a process that is being started hears no signal yet.
    pub(super) async fn is_settled(&self) -> Result<()> {
        let is_on = || self.state.is_on.load(Ordering::SeqCst);
        eventually(Duration::from_secs(10), || {
            !is_on() || self.process().is_some()
        })
        .await
    }

    /// Waits until it has no process.
    pub(super) async fn is_gone(&self, within: Duration) -> Result<()> {
        eventually(within, || self.process().is_none()).await
    }
}

async fn keep(
    program: Program,
    state: Arc<State>,
    mut holds: watch::Receiver<u32>,
    history: Arc<History>,
) {
    let name = &program.name;
    // Whoever may hold it is gone only when this is, too.
    while holds.wait_for(|held| *held == 0).await.is_ok() {
        state.is_on.store(true, Ordering::SeqCst);
        // Somebody may have come between.
        if *holds.borrow() > 0 {
            state.is_on.store(false, Ordering::SeqCst);
            continue;
        }
        match program.run(&state).await {
            Ok(status) => history.note(&format!("{name} ended: {status}")),
            Err(error) => history.note(&format!("{name} cannot be run: {error:#}")),
        }
        state.set(None);
        state.is_on.store(false, Ordering::SeqCst);
        sleep(PAUSE).await;
    }
}

impl Program {
    async fn run(&self, state: &State) -> Result<ExitStatus> {
        let mut options = File::options();
        let log = options.create(true).append(true).open(&self.log);
        let log = log.with_context(|| format!("opening {}", self.log.display()))?;
        let mut child = self
            .machine
            .command(WITH_PARENT[0])
            .args(&WITH_PARENT[1..])
            .args(&self.words)
            .stdin(Stdio::null())
            .stdout(log.try_clone().context("sharing the log")?)
            .stderr(log)
            .kill_on_drop(true)
            .spawn()
            .context("starting it")?;
        let pid = child.id().and_then(|pid| i32::try_from(pid).ok());
        state.set(pid.and_then(Identity::of));
        child.wait().await.context("waiting for it")
    }
}
