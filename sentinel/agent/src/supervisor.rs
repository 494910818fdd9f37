//! Runs the server as the agent's child process: starts it, restarts it when it exits, and stops it.
//!
//! ```text
//!               exits             its clients have moved, and the back-off is over
//!  ─▶ running ─────────▶ down ─┬───────────────────────────────────────────────────▶ running
//!                              └─ it never started, or keeps exiting ──────────────▶ the agent exits with its code
//! ```
//!
//! The relay may listen at the server's address between two runs. It blocks the restart meanwhile, so that neither finds the port
//! taken by the other.

mod backoff;
mod child;
mod configuration;
mod diagnosis;
pub(crate) mod install;
mod leftovers;
mod memory;
mod modules;
mod output;
mod process;
mod reading;
mod release;
mod replay;
mod shedding;

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use rustix::process::Signal;
use tokio::sync::{Mutex as Gate, MutexGuard as Closed, OnceCell};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use tracing::{info, warn};

use self::backoff::{Backoff, Life};
use self::child::{Child, ExitCode, Reaper};
pub(crate) use self::diagnosis::Fault;
use self::diagnosis::{Finding, REJECTED_LOGIN};
use self::memory::Kill;
pub(crate) use self::memory::{LAG_PAUSE, Memory, Reading, memory_to_apply};
use self::output::Output;
pub(crate) use self::process::Process;
use self::shedding::Shedding;
use crate::link::kept::KeptLink;
use crate::metrics::Metrics;
use crate::monitor::Monitor;
use crate::persistence::stand_in;
use crate::readiness::{Contact, Knowledge, Replication, Role};
use crate::settings::Settings;

/// The interval at which `SIGTERM` is repeated. A server that cannot save its data keeps running, and does not retry by itself.
const INSIST: Duration = Duration::from_secs(5);
/// The exit code after SIGKILL.
const KILLED: ExitCode = 137;
pub(crate) const SERVE_STALE_DATA: &str = "replica-serve-stale-data";

/// Keeps one server running.
#[derive(Debug)]
pub(crate) struct Supervisor {
    command: Vec<OsString>,
    /// The output of the server's `--version`.
    version: OnceCell<String>,
    /// The server's data directory, if it is known.
    data: Option<PathBuf>,
    /// The maximum number of consecutive restarts.
    restarts: u32,
    reaper: Arc<Reaper>,
    /// Set from the server's start until its whole process group has exited.
    server: Mutex<Option<Child>>,
    output: Mutex<Option<Output>>,
    pub(crate) memory: Arc<Memory>,
    shedding: Shedding,
    /// Locked for each start, and by the relay while it has the server's address.
    gate: Gate<()>,
    metrics: Arc<Metrics>,
    is_shard: bool,
}

impl Supervisor {
    /// Creates the supervisor without starting the server.
    pub(crate) fn new(settings: &Settings, metrics: Arc<Metrics>) -> io::Result<Self> {
        let memory = Arc::new(Memory::new(&settings.cgroup, Arc::clone(&metrics.status)));
        Ok(Self {
            command: [
                settings.command.clone(),
                modules::options(&settings.modules)?,
            ]
            .concat(),
            version: OnceCell::new(),
            data: settings.data.clone(),
            restarts: settings.restarts,
            reaper: Reaper::start()?,
            server: Mutex::default(),
            output: Mutex::default(),
            shedding: Shedding {
                server: settings.server.clone(),
                users: settings.users.clone(),
                pressure: memory.socket_pressure.subscribe(),
            },
            memory,
            gate: Gate::default(),
            metrics,
            is_shard: false,
        })
    }

    /// Configures whether the server runs in Cluster mode.
    pub(crate) const fn in_cluster_mode(mut self, is_shard: bool) -> Self {
        self.is_shard = is_shard;
        self
    }

    /// Whether the server has a process, which may hold its port.
    pub(crate) fn has_server(&self) -> bool {
        self.server().as_ref().is_some_and(Child::has_processes)
    }

    /// The process `pid`, if it belongs to the server's process group.
    pub(crate) fn process(&self, pid: i32) -> Option<Process> {
        Process::open(pid, self.server().as_ref()?.pid)
    }

    /// Kills the server and its forks.
    pub(crate) fn kill(&self) {
        if let Some(server) = &*self.server() {
            server.signal_group(Signal::KILL);
        }
    }

    /// Makes the server save and exit. [`Self::keep_running`] starts it again.
    pub(crate) fn terminate(&self) {
        if let Some(server) = &*self.server() {
            server.signal(Signal::TERM);
        }
    }

    /// Kills the forks of an `exiting` server, which keep its clients' sockets open. A wrapper script is left to finish.
    pub(crate) fn kill_forks(&self, exiting: &Process) {
        if let Some(server) = self.server().as_ref().filter(|it| it.pid == exiting.pid) {
            server.signal_group(Signal::KILL);
        }
    }

    /// Whether the server's command lets the agent choose between the AOF and the RDB file.
    pub(crate) fn selects_files(&self) -> bool {
        takes_options(&self.command)
    }

    /// Whether the agent sets [`SERVE_STALE_DATA`]: the server takes options, and its configuration is known not to set that
    /// directive.
    pub(crate) fn controls_stale_reads(&self) -> bool {
        let names = [SERVE_STALE_DATA, "slave-serve-stale-data"];
        server_arguments(&self.command)
            .is_some_and(|arguments| matches!(configuration::value(arguments, &names), Ok(None)))
    }

    /// The value that the server's next start would give a directive, if its arguments or files set one.
    pub(crate) fn directive(&self, name: &str) -> io::Result<Option<String>> {
        let script =
            "the command must run redis-server or valkey-server directly, not through a script";
        let arguments = server_arguments(&self.command).ok_or_else(|| io::Error::other(script))?;
        configuration::value(arguments, &[name]).map_err(|error| {
            io::Error::other(format!("cannot read the server's configuration: {error}"))
        })
    }

    /// Blocks the server's start until the result is dropped.
    pub(crate) async fn hold_back(&self) -> Closed<'_, ()> {
        self.gate.lock().await
    }

    /// Runs and restarts the server until the back-off gives up, and returns its last exit code. Dropping the future leaves the
    /// server running.
    ///
    /// `before_start` returns more options for each start. `after_end` is awaited after each exit, with the server's last known
    /// state. The result has a [`Fault`] if the server could not load its files at startup.
    pub(crate) async fn keep_running(
        &self,
        monitor: &Monitor,
        before_start: impl AsyncFn() -> io::Result<Vec<String>>,
        after_end: impl AsyncFn(&Knowledge),
    ) -> io::Result<(ExitCode, Option<Fault>)> {
        let (mut backoff, mut folds) = (Backoff::new(self.restarts), 0);
        loop {
            let while_loading = Box::pin(self.prepare_replay(&before_start, &mut folds)).await;
            let server = self.start(before_start()).await?;
            let started = Instant::now();
            let (code, killed) = self.guard(&server, while_loading, monitor, started).await?;
            if killed == Some(Kill::Early) {
                self.clear(&server).await;
                continue;
            } else if killed.is_some() {
                backoff.excuse();
            }
            folds = 0;
            let (ended, known) = (Instant::now(), monitor.knowledge());
            self.clear(&server).await;
            if code == KILLED {
                self.memory.explain_kill("the server");
            } else {
                self.forget_replay().await;
            }
            let came_up = known.told_role >= Some(started);
            let pause = backoff.after(Life {
                length: ended - started,
                came_up,
            });
            warn!(code, starts_again = pause.is_some(), "the server exited");
            after_end(&known).await;
            let fault = self.drain_output().await.filter(|_| !came_up);
            let Some(pause) = pause else {
                return Ok((code, fault));
            };
            sleep_until(ended + pause).await;
            self.metrics.restart_server();
        }
    }

    /// Kills the remaining processes of a server that has exited. Its fork could overwrite the next server's snapshot.
    async fn clear(&self, server: &Child) {
        server.end_group(Signal::KILL).await;
        *self.server() = None;
    }

    /// Guards the memory of `server` until it exits. Also returns by which rule the guard killed it, unless that was before
    /// its first full sync had ended.
    async fn guard(
        &self,
        server: &Child,
        while_loading: Kill,
        monitor: &Monitor,
        started: Instant,
    ) -> io::Result<(ExitCode, Option<Kill>)> {
        let guard = Arc::clone(&self.memory).guard(server.clone(), while_loading)?;
        let serving = async {
            if while_loading == Kill::Early {
                self.memory.wait_until_loaded(started.into_std()).await;
                guard.allow(Kill::Never);
                self.forget_replay().await;
            }
            monitor.wait_until(|it| it.told_role >= Some(started)).await;
            loop {
                let role = monitor.knowledge().role();
                // A kill that repeats or ends the container is left to the kernel, so that the pod's status shows its cause.
                let is_loading = matches!(role, None | Some(Role::Replica(Replication::Copying)));
                let may_kill = !is_loading && self.restarts > 0;
                guard.allow(if may_kill { Kill::AtLimit } else { Kill::Never });
                if let Some(Role::Master { .. } | Role::Replica(Replication::InSync)) = role {
                    return;
                }
                monitor.wait_until(|it| it.role() != role).await;
            }
        };
        Ok(tokio::select! {
            code = server.ended() => (code, guard.killed().filter(|it| *it == Kill::Early)),
            () = serving => (server.ended().await, guard.killed()),
        })
    }

    /// Sheds clients whenever socket buffers threaten to exhaust the memory limit.
    pub(crate) async fn shed_clients(&self, link: &KeptLink) -> ! {
        let status = &self.metrics.status;
        tokio::select! {
            never = Box::pin(self.shedding.limit_replies(link, status)) => never,
            never = Box::pin(self.shedding.disconnect_stalled(status)) => never,
        }
    }

    /// Sends `SIGTERM`, and waits until the server's whole process group has exited, however long saving takes.
    pub(crate) async fn stop(&self, monitor: &Monitor) -> ExitCode {
        let Some(server) = self.server().clone() else {
            return 0;
        };
        let code = loop {
            // Once the server has gone, do not signal what a wrapper script runs afterwards.
            if monitor.knowledge().contact == Contact::Absent {
                server.signal(Signal::TERM);
            } else {
                server.signal_group(Signal::TERM);
            }
            if let Ok(code) = timeout(INSIST, server.ended()).await {
                break code;
            }
        };
        // A shell does not pass the signal on to the server that it started.
        let rest = || timeout(INSIST, server.end_group(Signal::TERM));
        while rest().await.is_err() {}
        *self.server() = None;
        info!(code, "the server has stopped");
        code
    }

    /// Waits until the log of a server that has exited is copied. Returns why it could not load its data, if it logged that.
    pub(crate) async fn drain_output(&self) -> Option<Fault> {
        let output = self.output().take()?;
        output.drain().await
    }

    /// Runs a script with the image's `/bin/sh`, and kills it at the `deadline`.
    pub(crate) async fn run_script(&self, script: &Path, deadline: Instant) {
        let child = match self.reaper.spawn(Command::new("/bin/sh").arg(script)) {
            Ok(child) => child,
            Err(error) => return warn!(%error, "cannot run the shutdown script with /bin/sh"),
        };
        match timeout_at(deadline, child.ended()).await {
            Ok(0) => info!("the shutdown script finished"),
            Ok(code) => warn!(code, "the shutdown script has failed"),
            Err(_) => {
                warn!("killing the shutdown script to leave the server time to save");
                child.end_group(Signal::KILL).await;
            }
        }
    }

    async fn start(
        &self,
        options: impl Future<Output = io::Result<Vec<String>>>,
    ) -> io::Result<Child> {
        let (program, arguments) = self.command.split_first().ok_or(io::ErrorKind::NotFound)?;
        let mut command = Command::new(program);
        command.args(arguments).envs(memory::allocator_settings());
        let _gate = self.gate.lock().await;
        self.remove_leftovers().await;
        command.args(options.await?);
        if let Some(value) = self.appendonly().await? {
            command.args(["--appendonly", value]);
        }
        if self.controls_stale_reads() {
            command.arg(format!("--{SERVE_STALE_DATA}")).arg("no");
        }
        let (log, writer) = io::pipe()?;
        command.stdout(writer);
        let server = self.reaper.spawn(&mut command).map_err(|error| {
            let text = format!("cannot start {}: {error}", program.display());
            io::Error::new(error.kind(), text)
        })?;
        *self.server() = Some(server.clone());
        *self.output() = Some(Output::follow(log, self.log_handler())?);
        Ok(server)
    }

    /// Acts on the server's log.
    fn log_handler(&self) -> impl Fn(Finding) + Send + use<> {
        let (memory, status) = (Arc::clone(&self.memory), Arc::clone(&self.metrics.status));
        let is_shard = self.is_shard;
        move |finding| match finding {
            // In Cluster mode the Dukes detach a server by giving it an invalid login.
            Finding::Incident(_, detail) if is_shard && detail == REJECTED_LOGIN => {}
            Finding::Incident(kind, detail) => status.record(kind, detail),
            Finding::ForkKilled => {
                memory.explain_kill("the server's fork for a snapshot, AOF rewrite or full sync");
            }
        }
    }

    async fn remove_leftovers(&self) {
        if let Some(folder) = self.data.clone()
            && let Ok(Err(error)) = spawn_blocking(move || leftovers::remove(&folder)).await
        {
            warn!(%error, "cannot remove stale temporary files");
        }
    }

    /// The `appendonly` value that makes the server load the newer of its AOF and RDB file, if it takes options and needs one. A
    /// server that a script starts gets a stand-in AOF instead.
    async fn appendonly(&self) -> io::Result<Option<&'static str>> {
        let Some(folder) = self.data.clone() else {
            return Ok(None);
        };
        let takes_options = takes_options(&self.command);
        // The disk may hang, and probes must be answered meanwhile.
        let selected = spawn_blocking(move || {
            stand_in::remove_unused(&folder)?;
            let value = reading::appendonly(&folder, SystemTime::now()).unwrap_or(None);
            if !takes_options && value == Some("no") {
                stand_in::create(&folder)?;
            }
            Ok(value.filter(|_| takes_options))
        });
        selected.await?.map_err(|error: io::Error| {
            let text =
                format!("cannot prepare the RDB file for a server that a script starts: {error}");
            io::Error::new(error.kind(), text)
        })
    }

    fn output(&self) -> MutexGuard<'_, Option<Output>> {
        self.output.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn server(&self) -> MutexGuard<'_, Option<Child>> {
        self.server.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether options appended to the command reach the server, and the command does not set `--appendonly` itself.
fn takes_options(command: &[OsString]) -> bool {
    let is_appendonly = |word: &OsString| word.eq_ignore_ascii_case("--appendonly");
    server_arguments(command).is_some_and(|arguments| !arguments.iter().any(is_appendonly))
}

/// The arguments of the server in a command. `None` for a script, which would interpret further arguments itself.
fn server_arguments(command: &[OsString]) -> Option<&[OsString]> {
    let words = || command.iter().map(|word| word.to_string_lossy());
    let mut from_shell = words().skip_while(|word| !word.ends_with("sh"));
    let is_shell = from_shell.any(|word| word == "-c");
    let server = words().position(|word| word.ends_with("-server"))?;
    command.get(server + 1..).filter(|_| !is_shell)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_is_given_options() {
        for (line, takes) in [
            ("redis-server /etc/pipeline/redis.conf", true),
            ("/usr/bin/valkey-server /x.conf --loadmodule /y.so", true),
            (
                "docker-entrypoint.sh redis-server /x.conf --appendfsync always",
                true,
            ),
            ("redis-server /x.conf --appendonly yes", false),
            ("/bin/sh -c redis-server", false),
            ("taskset -c 0-3 redis-server /x.conf", true),
            ("/start.sh /x.conf", false),
        ] {
            let command: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            assert_eq!(takes_options(&command), takes, "{line}");
        }
    }
}
