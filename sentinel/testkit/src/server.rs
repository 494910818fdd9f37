//! A process with a Redis-style configuration file and a RESP port: a data server, a Duke or a Redis Sentinel.

use std::ffi::OsStr;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use duke_resp::Frame;

use crate::address::free_port;
use crate::wire::{Wire, text, texts};
use crate::{Folder, Process};

/// The name of the configuration file in a server's folder.
pub const CONFIG: &str = "main.conf";
/// Directives for a data server that saves no snapshots and starts a full sync without delay.
pub const DATA_SERVER: &str = "save \"\"\nrepl-diskless-sync-delay 0\n";
/// The longest wait for one reply.
pub(crate) const REPLY_TIMEOUT: Duration = Duration::from_secs(20);

/// A started server, which may not be listening yet.
#[derive(Debug)]
pub struct Server {
    /// Its process.
    pub process: Process,
    /// The address that it binds.
    pub ip: Ipv4Addr,
    /// Its plaintext port.
    pub port: u16,
    /// The user and password for [`Self::login`].
    pub(crate) credentials: Option<(&'static str, &'static str)>,
}

impl Server {
    /// Writes `port`, `bind`, `dir` and then `config` to [`CONFIG`], and runs `command`, which must name that file.
    pub fn start(
        command: &Command,
        folder: Folder,
        (ip, port): (Ipv4Addr, u16),
        config: &str,
    ) -> Self {
        let dir = folder.display();
        folder.write(
            CONFIG,
            format!("port {port}\nbind {ip}\ndir {dir}\n{config}\n"),
        );
        Self {
            process: Process::spawn(command, folder),
            ip,
            port,
            credentials: None,
        }
    }

    /// Starts `program` on a free port of 127.0.0.1.
    pub fn local(program: impl AsRef<OsStr>, folder: Folder, config: &str) -> Self {
        let address = (Ipv4Addr::LOCALHOST, free_port());
        Self::start(Command::new(program).arg(CONFIG), folder, address, config)
    }

    /// Its IP address and plaintext port.
    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((self.ip, self.port))
    }

    /// Its configuration file.
    pub fn conf(&self) -> PathBuf {
        self.process.folder.join(CONFIG)
    }

    /// Its output so far.
    pub fn log(&self) -> String {
        self.process.log()
    }

    /// How often it has logged this text.
    pub fn logged(&self, text: &str) -> usize {
        self.log().matches(text).count()
    }

    /// Kills it if it still runs, and starts it with the files that it left.
    pub fn restart(&mut self) {
        self.process.restart();
    }

    /// Restarts it without its RDB file.
    pub fn restart_empty(&mut self) {
        drop(fs::remove_file(self.process.folder.join("dump.rdb")));
        self.restart();
    }

    /// Restarts it with more lines of configuration.
    pub fn restart_with(&mut self, lines: &str) {
        self.process.kill();
        self.append(lines);
        self.restart();
    }

    /// The same, after removing the lines that begin with `prefix`.
    pub fn restart_without(&mut self, prefix: &str, lines: &str) {
        self.process.kill();
        let config = self.process.folder.read(CONFIG);
        let kept: Vec<&str> = config
            .lines()
            .filter(|line| !line.starts_with(prefix))
            .collect();
        fs::write(self.conf(), kept.join("\n")).unwrap();
        self.restart_with(lines);
    }

    /// From their next start, each of the two binds the other's IP address.
    pub fn swap_addresses(&mut self, other: &mut Self) {
        std::mem::swap(&mut self.ip, &mut other.ip);
        for server in [self, other] {
            server.append(&format!("bind {}", server.ip));
        }
    }

    fn append(&self, lines: &str) {
        let config = self.process.folder.read(CONFIG);
        fs::write(self.conf(), format!("{config}\n{lines}\n")).unwrap();
    }

    /// An unauthenticated connection.
    pub fn anonymous(&self) -> Result<Wire> {
        Wire::connect(self.address(), REPLY_TIMEOUT)
    }

    /// A connection with full rights: the operator's in a managed group, otherwise the default user's.
    pub fn login(&self) -> Result<Wire> {
        match self.credentials {
            Some((user, password)) => Wire::login(self.address(), REPLY_TIMEOUT, user, password),
            None => self.anonymous(),
        }
    }

    /// Like [`Self::login`], for a server that must be listening.
    #[track_caller]
    pub fn connect(&self) -> Wire {
        self.login().unwrap()
    }

    /// Sends one command on a new connection. An error reply is an error.
    pub fn ask(&self, words: &[&str]) -> Result<Frame> {
        self.login()?.ask(words)
    }

    /// The same, with the reply as text.
    pub fn text(&self, words: &[&str]) -> Result<String> {
        Ok(text(&self.ask(words)?))
    }

    /// Whether it replies to `PING`.
    pub fn answers(&self) -> bool {
        self.ask(&["PING"]).is_ok()
    }

    /// One field of `INFO`.
    pub fn info(&self, field: &str) -> Option<String> {
        let info = self.text(&["INFO"]).ok()?;
        let mut lines = info.lines();
        let value = lines.find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        value.map(str::to_owned)
    }

    /// Succeeds if it is the master at this address, or a connected replica of it.
    pub fn follows(&self, master: SocketAddr) -> Result<()> {
        let role = texts(&self.ask(&["ROLE"])?).join(" ");
        let expected = if self.address() == master {
            "master ".to_owned()
        } else {
            format!("slave {} {} connected ", master.ip(), master.port())
        };
        ensure!(role.starts_with(&expected), "{} is {role}", self.address());
        Ok(())
    }
}
