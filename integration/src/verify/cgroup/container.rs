//! An agent and its server in a cgroup v2 of 256 MiB, configured as the kubelet and the operator do. Runs in the guest.

use std::{
    fs::{self, File},
    io,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    process::{Child, Command},
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use duke_testkit::wire::{Wire, http_get, texts};
use tempfile::TempDir;

pub(super) const AGENT: &str = "/bin/duke-agent";
pub(super) const CGROUPS: &str = "/sys/fs/cgroup";
const TIMEOUT: Duration = Duration::from_secs(30);
const CONFIGURATION: &str = "bind 127.0.0.1
save ''
loglevel warning
rdbcompression no
busy-reply-threshold 60000
maxmemory 128mb
maxmemory-clients 30mb
client-output-buffer-limit normal 30mb 0 0
user agent on >secret +ping +info +role +config|get +config|set +client|kill +client|list +client|no-evict +acl|list \
+client|pause +memory|purge
";

#[derive(Debug)]
pub(super) struct Container {
    agent: Child,
    folder: TempDir,
    cgroup: PathBuf,
}

impl Container {
    /// The agent looks for its cgroup below `mount`.
    pub(super) fn start(server: &Path, mount: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let cgroup = Path::new(CGROUPS).join(folder.path().file_name().unwrap_or_default());
        fs::create_dir(&cgroup)?;
        fs::write(cgroup.join("memory.max"), "256M")?;
        fs::write(cgroup.join("memory.oom.group"), "1")?;
        fs::write(folder.path().join("agent"), "secret\n")?;
        fs::write(folder.path().join("server.conf"), CONFIGURATION)?;
        let script = format!(
            "echo $$ > $0/cgroup.procs && exec unshare -pf --mount-proc {AGENT} --announce-ip 127.0.0.1 --dukes 127.0.0.1:26379 \
             --grace-period 30 --users . --cgroup {mount} -- \"$1\" server.conf"
        );
        let log = File::create(folder.path().join("log"))?;
        let agent = Command::new("sh")
            .args(["-c", &script])
            .args([&cgroup, server])
            .current_dir(&folder)
            .stderr(log.try_clone()?)
            .stdout(log)
            .spawn()?;
        Ok(Self {
            agent,
            folder,
            cgroup,
        })
    }

    pub(super) fn wait_until_ready(&self) -> Result<()> {
        self.wait_for("the agent to be ready", || {
            ask(&["PING"])?;
            let mut probe = connect_to(26381)?;
            probe.send(b"GET /ready HTTP/1.0\r\n\r\n")?;
            Ok(io::read_to_string(probe.stream)?.contains(" 200 "))
        })
    }

    /// Fails early if the container is OOM-killed.
    pub(super) fn wait_for(&self, what: &str, holds: impl Fn() -> Result<bool>) -> Result<()> {
        let start = Instant::now();
        loop {
            let result = holds();
            if matches!(result, Ok(true)) {
                return Ok(());
            }
            ensure!(
                self.oom_kills()? == 0,
                "OOM-killed while waiting for {what}"
            );
            ensure!(
                start.elapsed() < TIMEOUT,
                "timed out waiting for {what}: {result:?}"
            );
            sleep(Duration::from_millis(100));
        }
    }

    pub(super) fn oom_kills(&self) -> Result<u64> {
        self.number("memory.events", "oom_group_kill")
    }

    pub(super) fn number(&self, file: &str, name: &str) -> Result<u64> {
        let text = fs::read_to_string(self.cgroup.join(file))?;
        let value = text
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(value
            .with_context(|| format!("{file} has no {name}"))?
            .parse()?)
    }

    pub(super) fn memory(&self) -> String {
        let show = |name| {
            format!(
                "{name} {} MiB",
                self.number("memory.stat", name).unwrap_or(0) >> 20
            )
        };
        ["anon", "sock", "kernel", "file"].map(show).join(", ")
    }

    pub(super) fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        if fs::write(self.cgroup.join("cgroup.kill"), "1").is_ok() {
            drop(self.agent.wait());
            // The next case needs the ports.
            while self
                .number("cgroup.events", "populated")
                .is_ok_and(|it| it > 0)
            {
                sleep(Duration::from_millis(20));
            }
        }
    }
}

pub(super) fn connect() -> Result<Wire> {
    connect_to(6379)
}

/// Sends one command on a new connection, and returns its reply as text.
pub(super) fn ask(words: &[&str]) -> Result<String> {
    Ok(texts(&connect()?.ask(words)?).join(" "))
}

/// For how many seconds the agent has delayed writes.
pub(super) fn delayed_seconds() -> Result<f64> {
    let page = http_get(SocketAddr::from((Ipv4Addr::LOCALHOST, 26381)), "/metrics");
    let name = "duke_agent_writes_delayed_seconds_total ";
    let value = page.lines().find_map(|line| line.strip_prefix(name));
    Ok(value.context("the agent reports no delay")?.parse()?)
}

fn connect_to(port: u16) -> Result<Wire> {
    Wire::connect(SocketAddr::from((Ipv4Addr::LOCALHOST, port)), TIMEOUT)
}
