//! Integrates with init systems in standalone mode: notifies systemd or Upstart of readiness and shutdown, and implements
//! `daemonize`.
//!
//! To daemonize, Duke starts a second copy of itself. The first process exits successfully once the second serves clients, or with
//! a failure status if the second could not start.

use std::env;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read as _, Write as _, stdout};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use duke_core::sentinel_conf::{ServerConf, Supervision};
use rustix::process::{Signal, getpid, kill_process, setsid};
use rustix::stdio::{dup2_stderr, dup2_stdout};
use rustix::time::{ClockId, clock_gettime};
use tracing::warn;

/// The variable that names systemd's notification socket.
const SYSTEMD: &str = "NOTIFY_SOCKET";
/// The variable that Upstart sets. Upstart treats a job as ready when it stops itself with `SIGSTOP`.
const UPSTART: &str = "UPSTART_JOB";
/// The variable that marks the second, daemonized process.
const BACKGROUND: &str = "DUKE_BACKGROUND";
/// The variables that are meant for this process only, and are removed from the environment of scripts.
pub(crate) const OWN_VARIABLES: [&str; 3] = [SYSTEMD, UPSTART, BACKGROUND];
/// Where the output of a daemon goes.
pub(crate) const NOWHERE: &str = "/dev/null";

/// How this process was started.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Place {
    /// By a supervisor, or from a terminal.
    Foreground,
    /// By another Duke, which waits until this one is ready.
    Background,
}

/// How this process was started, or `None` if it must start a daemon and exit.
pub(crate) fn place(server: &ServerConf) -> Option<Place> {
    if env::var_os(BACKGROUND).is_some() {
        return Some(Place::Background);
    }
    let is_job = |kind, variable| {
        let meant = [kind, Supervision::Auto].contains(&server.supervised);
        meant && env::var_os(variable).is_some()
    };
    let supervised = is_job(Supervision::Systemd, SYSTEMD) || is_job(Supervision::Upstart, UPSTART);
    (!server.daemonize || supervised).then_some(Place::Foreground)
}

/// Starts this program again as a daemon, and waits until that is ready. Returns false if it exited first, in which case it has
/// printed the reason.
pub(crate) fn start() -> io::Result<bool> {
    let mut words = env::args_os();
    let mut command = Command::new(env::current_exe()?);
    if let Some(name) = words.next() {
        command.arg0(name);
    }
    let mut daemon = command
        .args(words)
        .env(BACKGROUND, "yes")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut word = Vec::new();
    if let Some(mut said) = daemon.stdout.take() {
        said.read_to_end(&mut word)?;
    }
    Ok(!word.is_empty())
}

/// Tells the init system or the parent process that Duke now serves clients.
pub(crate) fn is_ready(place: Place, supervised: Supervision) {
    tell_systemd("READY=1\nSTATUS=Ready to accept connections");
    let by_upstart = matches!(supervised, Supervision::Upstart | Supervision::Auto);
    if by_upstart
        && env::var_os(UPSTART).is_some()
        && let Err(error) = kill_process(getpid(), Signal::STOP)
    {
        warn!(%error, "could not notify Upstart");
    }
    if place == Place::Background
        && let Err(error) = leave()
    {
        warn!(%error, "could not detach from the terminal");
    }
}

/// Detaches from the terminal, reports readiness to the parent, and redirects output to `/dev/null`.
fn leave() -> io::Result<()> {
    setsid()?;
    stdout().write_all(b"ready")?;
    stdout().flush()?;
    let nowhere = File::options().write(true).open(NOWHERE)?;
    dup2_stderr(&nowhere)?;
    Ok(dup2_stdout(&nowhere)?)
}

/// Tells systemd that a reload begins.
pub(crate) fn reloads() {
    let now = clock_gettime(ClockId::Monotonic);
    let micros = now.tv_sec.saturating_mul(1_000_000) + now.tv_nsec / 1000;
    tell_systemd(&format!("RELOADING=1\nMONOTONIC_USEC={micros}"));
}

/// Tells systemd that the reload has finished.
pub(crate) fn reloaded() {
    tell_systemd("READY=1");
}

/// Tells systemd that this process is shutting down.
pub(crate) fn stops() {
    tell_systemd("STOPPING=1");
}

/// Sends a notification like `sd_notify(3)`. Does nothing without systemd.
fn tell_systemd(state: &str) {
    let Some(name) = env::var_os(SYSTEMD) else {
        return;
    };
    if let Err(error) = send(&name, state) {
        warn!(%error, state, "could not notify systemd");
    }
}

fn send(name: &OsStr, state: &str) -> io::Result<()> {
    let address = match name.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(name)?,
    };
    let socket = UnixDatagram::unbound()?;
    // Do not block if the receiver is not reading.
    socket.set_nonblocking(true)?;
    socket.send_to_addr(state.as_bytes(), &address)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn systemd_is_told_by_a_path_and_by_an_abstract_name() {
        let name = format!("duke-notify-{}", std::process::id());
        let path = env::temp_dir().join(&name);
        let by_path = UnixDatagram::bind(&path).unwrap();
        let abstract_name = SocketAddr::from_abstract_name(&name).unwrap();
        let by_name = UnixDatagram::bind_addr(&abstract_name).unwrap();
        send(path.as_os_str(), "READY=1").unwrap();
        send(OsStr::new(&format!("@{name}")), "READY=1").unwrap();
        for socket in [by_path, by_name] {
            let mut said = [0; 16];
            let length = socket.recv(&mut said).unwrap();
            assert_eq!(&said[..length], b"READY=1");
        }
        std::fs::remove_file(path).unwrap();
    }
}
