//! Runs the engine's slow side effects, called errands, outside the event loop: DNS lookups, file access and scripts.
//!
//! No errand blocks the loop. Each result returns to the engine as an input.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use duke_core::{ErrandInput, ScriptEnd, ScriptId};
use tokio::process::Command;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tracing::warn;

use crate::daemon::OWN_VARIABLES;
use crate::store::{Rewriter, recover};

/// The size limit for an ACL file.
const TEXT_BYTES_MAX: u64 = 16 << 20;

/// The errands in progress.
#[derive(Debug)]
pub(crate) struct Errands {
    done: mpsc::UnboundedSender<ErrandInput>,
    /// The kill signal of each running script.
    scripts: HashMap<ScriptId, oneshot::Sender<()>>,
    /// Each running script holds a clone.
    running: mpsc::Sender<()>,
    /// Limits concurrent DNS lookups. Each takes a blocking thread, and disk writes need some too.
    lookups: Arc<Semaphore>,
    /// The number of file writes requested so far.
    writes: u64,
    /// The number of the last completed write. The lock is held during a write.
    written: Arc<Mutex<u64>>,
}

/// The maximum number of concurrent DNS lookups.
const LOOKUPS_MAX: usize = 16;

/// A handle for waiting until all scripts have ended.
#[derive(Debug)]
pub(crate) struct Scripts(mpsc::Receiver<()>);

impl Scripts {
    /// Returns when no script is running and none can be started.
    pub(crate) async fn ended(mut self) {
        // Nothing is ever sent: the channel closes with the last sender.
        while self.0.recv().await.is_some() {}
    }
}

impl Errands {
    pub(crate) fn new(done: mpsc::UnboundedSender<ErrandInput>) -> (Self, Scripts) {
        let (running, scripts) = mpsc::channel(1);
        let errands = Self {
            done,
            scripts: HashMap::new(),
            running,
            lookups: Arc::new(Semaphore::new(LOOKUPS_MAX)),
            writes: 0,
            written: Arc::default(),
        };
        (errands, Scripts(scripts))
    }

    /// Checks whether a file is executable.
    pub(crate) fn check(&self, path: String) {
        let done = self.done.clone();
        tokio::spawn(async move {
            let found = tokio::task::spawn_blocking({
                let path = path.clone();
                move || is_executable(&path)
            });
            let executable = found.await.unwrap_or(false);
            drop(done.send(ErrandInput::Checked { path, executable }));
        });
    }

    /// Reads a text file.
    pub(crate) fn read(&self, path: String) {
        self.beside(move || {
            let text = read_text(&path).map_err(|error| error.to_string());
            ErrandInput::FileRead { path, text }
        });
    }

    /// Replaces the content of a file. The engine writes only one file this way, so of two concurrent requests the later one wins.
    pub(crate) fn write(&mut self, path: String, text: String) {
        self.writes = self.writes.saturating_add(1);
        let (number, written) = (self.writes, Arc::clone(&self.written));
        self.beside(move || {
            let mut last = written.lock().unwrap_or_else(PoisonError::into_inner);
            let mut outcome = Ok(());
            if number > *last {
                outcome = Rewriter::new(Path::new(&path)).write(text.as_bytes());
            }
            if outcome.is_ok() {
                *last = number.max(*last);
            }
            let error = outcome.err().map(|error| error.to_string());
            ErrandInput::FileWritten { error }
        });
    }

    /// Measures the process's CPU time.
    pub(crate) fn measure(&self) {
        self.beside(|| {
            let (user, system) = usage().unwrap_or_default();
            ErrandInput::Measured { user, system }
        });
    }

    /// Runs an errand on a blocking thread.
    fn beside(&self, errand: impl FnOnce() -> ErrandInput + Send + 'static) {
        let done = self.done.clone();
        tokio::task::spawn_blocking(move || drop(done.send(errand())));
    }

    /// Resolves a host to its lowest address, which prefers IPv4 as most configurations expect. The choice must be stable: DNS
    /// servers rotate their answers, and a changed address closes connections.
    pub(crate) fn resolve(&self, host: String) {
        let (done, lookups) = (self.done.clone(), Arc::clone(&self.lookups));
        tokio::spawn(async move {
            // The semaphore is never closed.
            let _turn = lookups.acquire().await;
            let found = tokio::net::lookup_host((host.as_str(), 0)).await;
            let address = found.into_iter().flatten().map(|found| found.ip()).min();
            drop(done.send(ErrandInput::Resolved { host, address }));
        });
    }

    /// Runs a script with Duke's environment and an empty standard input.
    pub(crate) fn run(&mut self, script: ScriptId, words: Vec<String>) {
        self.scripts.retain(|_, kill| !kill.is_closed());
        let (kill, killed) = oneshot::channel();
        self.scripts.insert(script, kill);
        let (done, running) = (self.done.clone(), self.running.clone());
        tokio::spawn(async move {
            let _running = running;
            let end = run(script, &words, killed, &done).await;
            drop(done.send(ErrandInput::ScriptEnded { script, end }));
        });
    }

    /// Kills a script's process.
    pub(crate) fn kill(&mut self, script: ScriptId) {
        if let Some(kill) = self.scripts.remove(&script) {
            // The script may already have ended.
            let _ended = kill.send(());
        }
    }
}

/// Reads a UTF-8 file of less than 16 MiB, and recovers from an interrupted rewrite.
pub(crate) fn read_text(path: &str) -> io::Result<String> {
    let mut text = Vec::new();
    let read = File::open(path)?
        .take(TEXT_BYTES_MAX)
        .read_to_end(&mut text)?;
    if u64::try_from(read).is_ok_and(|read| read < TEXT_BYTES_MAX) {
        String::from_utf8(recover(text)).map_err(io::Error::other)
    } else {
        Err(io::Error::other("it is larger than 16 MiB"))
    }
}

/// The process's user and system CPU time, to a hundredth of a second.
fn usage() -> Option<(Duration, Duration)> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The program's name is in parentheses and may contain any character. The times are the 14th and 15th fields.
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11);
    let ticks = rustix::param::clock_ticks_per_second().max(1);
    let mut next = || {
        let count: u64 = fields.next()?.parse().ok()?;
        Some(Duration::from_millis(count.saturating_mul(1000) / ticks))
    };
    Some((next()?, next()?))
}

async fn run(
    script: ScriptId,
    words: &[String],
    killed: oneshot::Receiver<()>,
    done: &mpsc::UnboundedSender<ErrandInput>,
) -> ScriptEnd {
    let Some((program, arguments)) = words.split_first() else {
        return ScriptEnd::NotStarted;
    };
    // As in Redis Sentinel, a bare name refers to the working directory, and `PATH` is not searched.
    let mut command = Command::new(Path::new(".").join(program));
    command.args(arguments).stdin(Stdio::null());
    for own in OWN_VARIABLES {
        command.env_remove(own);
    }
    let spawned = command.spawn();
    let mut child = match spawned {
        Ok(child) => child,
        Err(error) => {
            warn!(%program, %error, "could not start a script");
            return ScriptEnd::NotStarted;
        }
    };
    if let Some(pid) = child.id() {
        drop(done.send(ErrandInput::ScriptStarted { script, pid }));
    }
    let status = tokio::select! {
        status = child.wait() => status,
        Ok(()) = killed => {
            // The script may just have exited.
            drop(child.start_kill());
            child.wait().await
        }
    };
    status.map_or(ScriptEnd::NotStarted, ended)
}

fn ended(status: ExitStatus) -> ScriptEnd {
    match (status.code(), status.signal()) {
        (Some(code), _) => ScriptEnd::Exited(code),
        (None, Some(signal)) => ScriptEnd::Killed(signal),
        (None, None) => ScriptEnd::NotStarted,
    }
}

/// Whether a path is a regular file with any execute permission bit.
pub(crate) fn is_executable(path: &str) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn outcome(words: &[&str], kill: bool) -> ScriptEnd {
        let (done, mut inputs) = mpsc::unbounded_channel();
        let (mut errands, _scripts) = Errands::new(done);
        let words = words.iter().map(|word| (*word).to_owned()).collect();
        errands.run(ScriptId(7), words);
        loop {
            let input = inputs.recv().await.unwrap();
            if let ErrandInput::ScriptEnded { script, end } = input {
                assert_eq!(script, ScriptId(7));
                return end;
            }
            if let ErrandInput::ScriptStarted { script, .. } = input
                && kill
            {
                errands.kill(script);
            }
        }
    }

    #[tokio::test]
    async fn a_script_is_told_to_have_ended_as_it_did() {
        assert_eq!(
            outcome(&["/bin/sh", "-c", "exit 3"], false).await,
            ScriptEnd::Exited(3)
        );
        assert_eq!(
            outcome(&["/bin/sh", "-c", "exec sleep 600"], true).await,
            ScriptEnd::Killed(9)
        );
        assert_eq!(
            outcome(&["/nonexistent"], false).await,
            ScriptEnd::NotStarted
        );
        let sought = outcome(&["true"], false).await;
        assert_eq!(sought, ScriptEnd::NotStarted, "it is not in this folder");
    }

    #[tokio::test]
    async fn hosts_and_files_are_looked_up() {
        let (done, mut inputs) = mpsc::unbounded_channel();
        let (errands, _scripts) = Errands::new(done);
        errands.resolve("localhost".to_owned());
        let Some(ErrandInput::Resolved { address, .. }) = inputs.recv().await else {
            panic!("nothing was resolved");
        };
        assert!(address.unwrap().is_loopback());
        errands.check("/bin/sh".to_owned());
        let checked = inputs.recv().await;
        assert!(
            matches!(
                checked,
                Some(ErrandInput::Checked {
                    executable: true,
                    ..
                })
            ),
            "{checked:?}"
        );
        assert!(!is_executable("/etc/passwd"));
    }

    #[tokio::test]
    async fn files_are_read_and_written_and_time_is_measured() {
        let (done, mut inputs) = mpsc::unbounded_channel();
        let (mut errands, _scripts) = Errands::new(done);
        let path = std::env::temp_dir().join(format!("duke-errand-{}", std::process::id()));
        let name = path.display().to_string();
        errands.write(name.clone(), "user ops off\n".to_owned());
        let written = inputs.recv().await;
        assert_eq!(written, Some(ErrandInput::FileWritten { error: None }));
        errands.read(name);
        let read = inputs.recv().await;
        assert!(
            matches!(&read, Some(ErrandInput::FileRead { text: Ok(text), .. }) if text == "user ops off\n"),
            "{read:?}"
        );
        fs::remove_file(path).unwrap();
        errands.read("/nonexistent".to_owned());
        let read = inputs.recv().await;
        assert!(
            matches!(&read, Some(ErrandInput::FileRead { text: Err(_), .. })),
            "{read:?}"
        );
        let begin = std::time::Instant::now();
        while usage().unwrap().0.is_zero() {
            assert!(begin.elapsed() < Duration::from_mins(1), "time is counted");
        }
        errands.measure();
        let measured = inputs.recv().await;
        assert!(
            matches!(&measured, Some(ErrandInput::Measured { user, .. }) if !user.is_zero()),
            "{measured:?}"
        );
    }

    #[tokio::test]
    async fn of_files_that_are_replaced_at_once_the_last_one_stays() {
        let (done, mut inputs) = mpsc::unbounded_channel();
        let (mut errands, _scripts) = Errands::new(done);
        let path = std::env::temp_dir().join(format!("duke-replaced-{}", std::process::id()));
        let name = path.to_str().unwrap().to_owned();
        let texts: Vec<String> = (0..40_u32)
            .map(|number| format!("user u{number}\n"))
            .collect();
        for text in &texts {
            errands.write(name.clone(), text.clone());
        }
        for _ in &texts {
            let written = inputs.recv().await;
            assert!(
                matches!(written, Some(ErrandInput::FileWritten { error: None })),
                "{written:?}"
            );
        }
        assert_eq!(fs::read_to_string(&path).unwrap(), *texts.last().unwrap());
        fs::remove_file(path).unwrap();
    }
}
