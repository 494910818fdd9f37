//! A data server below an agent whose gate is open, as in a pod of a `Synchronous` group.
//!
//! Each pod has two loopback addresses of its own: one for other pods, and one in place of a pod's `127.0.0.1`.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use duke_proof::ticket;
use duke_resp::Frame;

use crate::address::unique_ip;
use crate::managed::{self, AGENT_PASSWORD, DUKE_PASSWORD, OPERATOR_PASSWORD, REPLICA_PASSWORD};
use crate::poll::{PATIENCE, until, until_ok};
use crate::process::{WITH_PARENT, children, send};
use crate::wire::{Wire, http_get, text};
use crate::{Folder, Process};

/// The server's port.
pub const SERVER_PORT: u16 = 6379;
/// The gate's port.
pub const GATE_PORT: u16 = 6381;
const HTTP_PORT: u16 = 26381;

/// The programs of a pod, and how its agent reaches the Dukes.
#[derive(Debug)]
pub struct Options<'a> {
    /// The agent's program.
    pub agent: &'a Path,
    /// The data server's program.
    pub server: &'a Path,
    /// The address of a Duke.
    pub dukes: SocketAddr,
    /// The agent's password.
    pub password: &'a str,
    /// More lines for the server's configuration.
    pub config: &'a str,
}

/// An agent and its server.
#[derive(Debug)]
pub struct Pod {
    /// The agent.
    pub process: Process,
    /// The address by which others know the pod.
    pub ip: Ipv4Addr,
    loopback: Ipv4Addr,
    password: String,
}

impl Pod {
    /// Starts a pod whose server is a replica without a master, and whose gate holds replies.
    pub fn start(folder: Folder, options: &Options<'_>) -> Self {
        let (ip, loopback, password) = (unique_ip(), unique_ip(), options.password);
        // Without `CONFIG SET`, the agent's relay cannot bind the server to all addresses, which the pods share here.
        let config = format!(
            "port {SERVER_PORT}\nbind {ip} {loopback}\nprotected-mode no\nsave \"\"\nrepl-diskless-sync-delay 0\n\
             replicaof 127.0.0.1 1\nreplica-announce-ip {ip}\nreplica-serve-stale-data yes\n\
             masteruser replica\nmasterauth {REPLICA_PASSWORD}\n\
             user agent on >{password} +ping +info +role +client +config|get +acl|list\n\
             user replica on >{REPLICA_PASSWORD} +psync +replconf +info\n\
             user operator on >{OPERATOR_PASSWORD} ~* &* +@all\n{}",
            options.config
        );
        folder.write("server.conf", config);
        folder.write("agent", password);
        folder.write("gate", gate_file("Holding", ""));
        let arguments = format!(
            "--announce-ip {ip} --dukes {} --server {loopback}:{SERVER_PORT} --users . --followers followers --",
            options.dukes
        );
        let mut command = Command::new(options.agent);
        command.args(arguments.split(' ')).args(WITH_PARENT);
        command.arg(options.server).arg("server.conf");
        let pod = Self {
            process: Process::spawn(&command, folder),
            ip,
            loopback,
            password: password.to_owned(),
        };
        until_ok("the server answers", || pod.ask(&["PING"]));
        until("the gate opens", || {
            pod.process.log().contains("opened the gate")
        });
        pod
    }

    /// The server's address, as Dukes know it.
    pub fn address(&self) -> SocketAddr {
        (self.ip, SERVER_PORT).into()
    }

    /// The gate's address.
    pub fn gate(&self) -> SocketAddr {
        (self.ip, GATE_PORT).into()
    }

    /// Replaces the gate's file. `fields` has further JSON fields, each after a comma.
    pub fn configure(&self, mode: &str, fields: &str) {
        let next = self.process.file("gate.next", &gate_file(mode, fields));
        fs::rename(next, self.process.folder.join("gate")).unwrap();
    }

    /// A connection to the server itself, with all rights.
    pub fn login(&self) -> Result<Wire> {
        Wire::login(
            (self.loopback, SERVER_PORT).into(),
            PATIENCE,
            "operator",
            OPERATOR_PASSWORD,
        )
    }

    /// Sends the server one command on such a connection.
    pub fn ask(&self, words: &[&str]) -> Result<Frame> {
        self.login()?.ask(words)
    }

    /// Whether the server's `INFO` contains this text.
    pub fn shows(&self, line: &str) -> bool {
        self.ask(&["INFO"])
            .is_ok_and(|info| text(&info).contains(line))
    }

    /// One of the agent's pages.
    pub fn page(&self, path: &str) -> String {
        let query = ticket::query(self.ip.into(), &[&self.password]);
        http_get((self.ip, HTTP_PORT).into(), &format!("{path}?{query}"))
    }

    /// Signals the server.
    pub fn signal_server(&self, signal: &str) {
        send(signal, children(self.process.id())[0]);
    }
}

/// Three pods and three real Dukes.
#[derive(Debug)]
pub struct Group {
    /// The pods. The first starts as master.
    pub pods: Vec<Pod>,
    /// The Dukes.
    pub dukes: managed::Group,
}

impl Group {
    /// Starts a group whose Dukes announce the servers' own ports, and waits until both replicas are in sync.
    pub fn start(agent: &Path, options: managed::Options) -> Self {
        let server = options.server.clone();
        let config = format!(
            "user duke on >{DUKE_PASSWORD} +@all\n{}",
            options.server_config
        );
        let dukes = managed::Group::with_nodes(0, Folder::new("gated"), options);
        let options = Options {
            agent,
            server: &server,
            dukes: dukes.dukes[0].address(),
            password: AGENT_PASSWORD,
            config: &config,
        };
        let start = |index| Pod::start(dukes.folder.child(&format!("pod-{index}")), &options);
        let pods: Vec<Pod> = (0..3).map(start).collect();
        pods[0].ask(&["REPLICAOF", "NO", "ONE"]).unwrap();
        dukes.set("confirmations", "1");
        dukes.seed(&pods.iter().map(Pod::address).collect::<Vec<_>>());
        dukes.set("durability", "bounded");
        dukes.set("witnesses", "2");
        for replica in &pods[1..] {
            until("a replica syncs", || replica.shows("master_link_status:up"));
        }
        Self { pods, dukes }
    }

    /// Makes the Dukes send their clients to the gates.
    pub fn announce_gates(&self) {
        self.dukes.set("client-ports", &format!("{GATE_PORT},6382"));
    }
}

fn gate_file(mode: &str, fields: &str) -> String {
    format!(r#"{{"mode":"{mode}","port":{GATE_PORT},"tlsPort":6382,"confirmations":1{fields}}}"#)
}
