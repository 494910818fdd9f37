//! Child processes that end when they are dropped.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{self, Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use socket2::{Domain, Socket, Type};
use tempfile::TempDir;

const HANG: Duration = Duration::from_mins(3);

#[track_caller]
pub(crate) fn wait<T>(what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = probe() {
            return found;
        }
        assert!(start.elapsed() < HANG, "timed out waiting until {what}");
        thread::sleep(Duration::from_millis(25));
    }
}

#[track_caller]
pub(crate) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    wait(what, || holds().then_some(()));
}

/// A port below the ephemeral range, so that no outgoing connection takes it first.
pub(crate) fn free_port() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    wait("a port is free", || {
        let turn = process::id() * 307 + NEXT.fetch_add(1, Ordering::Relaxed);
        let address = SocketAddr::from((
            Ipv4Addr::LOCALHOST,
            u16::try_from(16_000 + turn % 3000).unwrap(),
        ));
        // The probe does not listen, so it blocks no server even if a child that is being spawned still holds it.
        let probe = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        probe.set_reuse_address(true).unwrap();
        probe
            .bind(&address.into())
            .is_ok()
            .then_some(address.port())
    })
}

/// Runs in a folder of its own. Its log is printed if the test fails.
pub(crate) struct Process {
    child: Child,
    pub(crate) folder: TempDir,
}

impl Process {
    pub(crate) fn start(command: &mut Command, files: &[(&str, &[u8])]) -> Self {
        let folder = TempDir::new().unwrap();
        for (name, content) in files {
            fs::write(folder.path().join(name), content).unwrap();
        }
        let log = File::create(folder.path().join("log")).unwrap();
        command
            .current_dir(&folder)
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log);
        let child = command
            .spawn()
            .unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
        Self { child, folder }
    }

    pub(crate) fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(self.folder.path().join("log")).unwrap()).into_owned()
    }

    pub(crate) fn signal(&self, name: &str) {
        let script = format!("kill -{name} {}", self.child.id());
        assert!(
            Command::new("sh")
                .args(["-c", &script])
                .status()
                .unwrap()
                .success()
        );
    }

    pub(crate) fn exit(&mut self) -> ExitStatus {
        wait("the process exits", || self.child.try_wait().unwrap())
    }

    /// The peak resident memory. `None` once the process has exited.
    pub(crate) fn peak_mib(&self) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id())).ok()?;
        let kib: u64 = status
            .split_once("VmHWM:")?
            .1
            .split_whitespace()
            .next()?
            .parse()
            .ok()?;
        Some(kib.div_ceil(1024))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
        if thread::panicking() {
            let log = self.log();
            eprintln!(
                "--- process {}\n{}",
                self.child.id(),
                &log[log.floor_char_boundary(log.len().saturating_sub(2000))..]
            );
        }
    }
}
