//! Child processes that cannot outlive their test.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::{Folder, poll, program};

/// A command prefix that has the kernel kill the program when the thread that started it ends.
pub const WITH_PARENT: [&str; 3] = ["setpriv", "--pdeathsig", "KILL"];
/// The file that receives a process's output.
const LOG: &str = "log";
/// How many lines of it a failed test prints.
const LINES_SHOWN: usize = 100;

/// A child process. It is killed on drop, and when the thread that started it ends.
#[derive(Debug)]
pub struct Process {
    child: Child,
    command: Command,
    /// Its working directory, which also holds its log.
    pub folder: Folder,
}

impl Process {
    /// Runs the program of `command`, with its arguments and environment variables, in `folder`.
    pub fn spawn(command: &Command, folder: Folder) -> Self {
        let mut options = File::options();
        let log = options.create(true).append(true).open(folder.join(LOG));
        let log = log.unwrap();
        let mut wrapped = Command::new(program::find(WITH_PARENT[0]));
        wrapped
            .args(&WITH_PARENT[1..])
            .arg(program::find(command.get_program()))
            .args(command.get_args())
            .current_dir(&folder)
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log);
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => wrapped.env(name, value),
                None => wrapped.env_remove(name),
            };
        }
        Self {
            child: wrapped.spawn().unwrap(),
            command: wrapped,
            folder,
        }
    }

    /// Runs `command` in a new temporary folder that holds these files.
    pub fn start(command: &Command, files: &[(&str, &[u8])]) -> Self {
        let folder = Folder::new("process");
        for (name, content) in files {
            folder.write(name, content);
        }
        Self::spawn(command, folder)
    }

    /// Its process ID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Its output so far, including that of earlier runs.
    pub fn log(&self) -> String {
        self.folder.read(LOG)
    }

    /// Replaces a file in its folder, and returns the path.
    pub fn file(&self, name: &str, content: &str) -> PathBuf {
        self.folder.write(name, content)
    }

    /// Sends a signal, for example `STOP`.
    pub fn signal(&self, signal: &str) {
        send(signal, self.id());
    }

    /// Sends `SIGKILL` if it still runs, and reaps it.
    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Kills it and runs the same command again.
    pub fn restart(&mut self) {
        self.kill();
        self.child = self.command.spawn().unwrap();
    }

    /// Restarts it with an environment variable that later restarts do not have.
    pub fn restart_with_env(&mut self, name: &str, value: &str) {
        self.command.env(name, value);
        self.restart();
        self.command.env_remove(name);
    }

    /// Its exit status, or `None` while it runs.
    pub fn try_wait(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// Waits until it exits.
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        poll::until_some("the process exits", || self.try_wait())
    }

    /// The same as [`Self::wait`].
    #[track_caller]
    pub fn exit(&mut self) -> ExitStatus {
        self.wait()
    }

    /// A field of `/proc/PID/status` in KiB, such as `VmRSS`. `None` once it has exited.
    pub fn status_kib(&self, field: &str) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.id())).ok()?;
        let (_, rest) = status.split_once(&format!("{field}:"))?;
        rest.split_whitespace().next()?.parse().ok()
    }

    /// Its peak resident memory. `None` once it has exited.
    pub fn peak_mib(&self) -> Option<u64> {
        Some(self.status_kib("VmHWM")?.div_ceil(1024))
    }

    /// The CPU time that it has used, in user and kernel mode.
    pub fn cpu_time(&self) -> Duration {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.id())).unwrap();
        let (_, fields) = stat.rsplit_once(')').unwrap();
        let times = fields.split_whitespace().skip(11).take(2);
        let ticks: u64 = times.map(|field| field.parse::<u64>().unwrap()).sum();
        Duration::from_millis(ticks * 1000 / rustix::param::clock_ticks_per_second())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
        if thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            let end = lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n");
            eprintln!("--- {}\n{end}", self.folder.join(LOG).display());
        }
    }
}

/// Sends a signal, for example `TERM`, to any process.
#[track_caller]
pub fn send(signal: &str, pid: u32) {
    let number = match signal {
        "ABRT" => Signal::ABORT,
        "CONT" => Signal::CONT,
        "HUP" => Signal::HUP,
        "INT" => Signal::INT,
        "KILL" => Signal::KILL,
        "SEGV" => Signal::SEGV,
        "STOP" => Signal::STOP,
        "TERM" => Signal::TERM,
        _ => panic!("add {signal} to the signals that tests can send"),
    };
    let target = Pid::from_raw(pid.try_into().unwrap()).unwrap();
    if let Err(error) = kill_process(target, number) {
        panic!("cannot send {signal} to {pid}: {error}");
    }
}

/// The children that a process has started or adopted and not yet reaped.
pub fn children(pid: u32) -> Vec<u32> {
    let listed = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap();
    let pids = listed.split_whitespace();
    pids.map(|pid| pid.parse().unwrap()).collect()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn dropping_a_process_kills_it_and_removes_its_folder() {
        let process = Process::start(Command::new("sleep").arg("600"), &[]);
        let (pid, folder) = (process.id(), process.folder.to_path_buf());
        drop(process);
        assert!(!Path::new(&format!("/proc/{pid}")).exists());
        assert!(!folder.exists());
    }

    #[test]
    fn a_failed_test_keeps_the_log() {
        let mut process = Process::start(Command::new("cat").arg("file"), &[("file", b"text")]);
        assert!(process.wait().success());
        let folder = Folder::temporary(&process.folder);
        let test = thread::spawn(move || assert_eq!(process.log(), "other text"));
        assert!(test.join().is_err());
        assert_eq!(folder.read(LOG), "text");
    }
}
