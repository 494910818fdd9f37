//! A Duke to be attacked, and what can be seen of it from outside.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::ops::Deref;
use std::process::Command;

pub(crate) use duke_testkit::poll::{PATIENCE, until as wait_for};
use duke_testkit::server::CONFIG;
use duke_testkit::{Folder, Server, address::free_port, managed, wire::Wire};

const DUKE: &str = env!("CARGO_BIN_EXE_duke");

/// A Duke or data server that answers.
pub(crate) struct Victim(pub(crate) Server);

impl Deref for Victim {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.0
    }
}

impl Victim {
    /// A Duke with further lines of configuration.
    pub(crate) fn duke(name: &str, lines: &str) -> Self {
        Self::start(&[DUKE], Folder::new(name), free_port(), lines)
    }

    /// The same, with `prlimit --nofile` set to these, in its own notation.
    pub(crate) fn duke_with_files(name: &str, lines: &str, files: &str) -> Self {
        let words = ["prlimit", &format!("--nofile={files}"), DUKE];
        Self::start(&words, Folder::new(name), free_port(), lines)
    }

    /// A Duke in managed mode, without a membership.
    pub(crate) fn managed_duke(name: &str, lines: &str) -> Self {
        let folder = Folder::new(name);
        let config = managed::duke_config(&folder) + lines;
        Self::start(&[DUKE], folder, free_port(), &config)
    }

    /// A data server.
    pub(crate) fn server(name: &str, port: u16, lines: &str) -> Self {
        let config = format!("save \"\"\n{lines}");
        Self::start(&["redis-server"], Folder::new(name), port, &config)
    }

    fn start(words: &[&str], folder: Folder, port: u16, config: &str) -> Self {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).arg(CONFIG);
        let server = Server::start(&command, folder, (Ipv4Addr::LOCALHOST, port), config);
        wait_for("it to answer", || server.answers());
        Self(server)
    }

    pub(crate) fn wire(&self) -> Wire {
        Wire::connect(self.address(), PATIENCE).unwrap()
    }

    /// A connection on which these bytes were sent, as many as were taken.
    pub(crate) fn send(&self, bytes: &[u8]) -> TcpStream {
        let mut stream = TcpStream::connect(self.address()).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.set_write_timeout(Some(PATIENCE)).unwrap();
        // It may be closed before all is sent, which is the point.
        drop(stream.write_all(bytes));
        stream
    }

    /// How many files it may have open.
    pub(crate) fn files_max(&self) -> u64 {
        let limits = fs::read_to_string(format!("/proc/{}/limits", self.process.id())).unwrap();
        let (_, rest) = limits.split_once("Max open files").unwrap();
        rest.split_whitespace().next().unwrap().parse().unwrap()
    }

    /// Sets how many files it may have open, in the notation of `prlimit`.
    pub(crate) fn limit_files(&self, files: &str) {
        let pid = self.process.id().to_string();
        let set = Command::new("prlimit")
            .args(["--pid", &pid, &format!("--nofile={files}")])
            .status();
        assert!(set.unwrap().success(), "could not limit the files of {pid}");
    }

    /// Whether nothing waits for it in any of its clients' sockets.
    pub(crate) fn has_read_all(&self) -> bool {
        let own = format!(":{:04X}", self.port);
        let sockets = fs::read_to_string("/proc/net/tcp").unwrap();
        sockets.lines().all(|line| {
            let columns: Vec<_> = line.split_whitespace().collect();
            let (local, queues) = (columns[1], columns[4]);
            !local.ends_with(&own) || queues.ends_with(":00000000")
        })
    }
}

/// Takes places until none is left.
pub(crate) fn take_all(duke: &Victim) -> Vec<TcpStream> {
    let mut held = Vec::new();
    wait_for("all places to be taken", || {
        let mut stream = duke.send(b"PING\r\n");
        let mut first = [0; 1];
        stream.read_exact(&mut first).unwrap();
        let served = first == *b"+";
        if served {
            held.push(stream);
        }
        !served
    });
    held
}
