//! An agent and its server in Cluster mode.

use std::fs;
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use duke_resp::cluster_nodes::Node;

use super::{Options, Shard, TLS_PORT, password};
use crate::address::{free_port, unique_ip};
use crate::managed::OPERATOR_PASSWORD;
use crate::poll::until;
use crate::process::{WITH_PARENT, children, send};
use crate::server::{CONFIG, REPLY_TIMEOUT};
use crate::wire::dial;
use crate::{Folder, Server};

const AGENT_PORT: u16 = 26381;
/// The rights that the operator grants.
const AGENT_RIGHTS: &str = "+ping +info +role +config|get +config|set +client|kill +client|list +client|pause +acl|list +acl|setuser \
    +client|no-evict +script|flush +bgsave +cluster|info +cluster|nodes +cluster|meet +cluster|replicate +cluster|forget";
const DUKE_RIGHTS: &str = "+ping +info +multi +exec +client|kill +client|setname +client|pause +client|unpause +client|no-evict \
    +bgsave +config|get +config|set +cluster|nodes +cluster|failover +cluster|forget +cluster|addslotsrange \
    +cluster|delslotsrange +cluster|bumpepoch +cluster|replicate";
const DIRECTIVES: &str = "cluster-enabled yes\ncluster-replica-no-failover yes\ncluster-allow-replica-migration no\n\
    cluster-require-full-coverage no\nprotected-mode no\nrepl-diskless-sync-delay 0\nrepl-ping-replica-period 1\n\
    repl-backlog-ttl 0\nsave 900 1\nshutdown-timeout 1\n";

/// The addresses of a pod.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Place {
    ip: Ipv4Addr,
    port: u16,
    bus_port: u16,
}

impl Place {
    /// Unused addresses. Without TLS a server also listens on 127.0.0.1 for its agent, so its ports must be unique.
    pub fn new(tls: bool) -> Self {
        Self {
            ip: unique_ip(),
            port: if tls { 6379 } else { free_port() },
            bus_port: free_port(),
        }
    }
}

/// An agent, which dereferences to its server's address.
#[derive(Debug)]
pub struct Pod {
    server: Server,
    /// Its addresses.
    pub place: Place,
}

/// One line of `CLUSTER NODES`.
#[derive(Debug)]
pub struct Line(String);

impl Line {
    fn node(&self) -> Node<'_> {
        Node::parse(&self.0).unwrap()
    }

    /// The node's ID.
    pub fn id(&self) -> &str {
        self.node().id
    }

    /// Whether it is a master.
    pub fn is_master(&self) -> bool {
        self.node().has("master")
    }

    /// Whether a `MEET` is under way. The ID is temporary until then.
    pub(super) fn is_handshake(&self) -> bool {
        self.node().has("handshake")
    }

    /// Its master's ID, or `-`.
    pub fn master(&self) -> &str {
        self.node().master.unwrap_or("-")
    }

    /// Its slots and ranges.
    pub fn slots(&self) -> String {
        self.node().join_slots(" ")
    }
}

impl Pod {
    pub(super) fn start(
        options: &Options,
        shard: &Shard,
        folder: Folder,
        place: Place,
        tls: Option<PathBuf>,
    ) -> Self {
        let Place { ip, port, bus_port } = place;
        let [agent, duke, replica] =
            ["agent", "duke", "replica"].map(|user| password(user, shard.index));
        folder.write("agent", &agent);
        let (data, dukes) = (folder.child("data"), shard.dukes[0].address());
        // Changing the group clears the parent-death signal, so one `setpriv` sets both.
        let mut command = Command::new(WITH_PARENT[0]);
        if options.has_groups {
            command.args(["--keep-groups", "--regid", &bus_port.to_string()]);
        }
        command.args(&WITH_PARENT[1..]).arg(&options.agent);
        let arguments = format!("--announce-ip {ip} --dukes {dukes} --users . --data data");
        command
            .args(arguments.split(' '))
            .env("DUKE_AGENT_SHARD_ID", format!("{:040x}", shard.index + 1))
            .env("DUKE_AGENT_SLOTS", folder.write("slots", &shard.slots));
        let access = if let Some(tls) = tls {
            let socket = folder.join("socket");
            command.arg("--server").arg(&socket).arg("--tls").arg(&tls);
            command.args(["--tls-port", &TLS_PORT.to_string()]);
            let (socket, tls) = (socket.display(), tls.display());
            format!("unixsocket {socket}\ninclude {tls}/server.conf")
        } else {
            command.args(["--server", &format!("127.0.0.1:{port}")]);
            format!("bind {ip} 127.0.0.1")
        };
        command.arg("--").args(WITH_PARENT);
        command.arg(&options.server).arg(CONFIG);
        let config = format!(
            "{DIRECTIVES}{access}\ndir {}\ncluster-config-file {}\ncluster-port {bus_port}\n\
             bind-source-addr {ip}\ncluster-announce-ip {ip}\nreplica-announce-ip {ip}\n\
             masteruser replica\nmasterauth {replica}\n\
             user agent on >{agent} {AGENT_RIGHTS}\nuser duke on >{duke} {DUKE_RIGHTS}\n\
             user replica on >{replica} +ping +psync +sync +replconf\nuser operator on >{OPERATOR_PASSWORD} ~* &* +@all",
            data.display(),
            folder.join("nodes.conf").display()
        );
        let mut server = Server::start(&command, folder, (ip, port), &config);
        server.credentials = Some(("operator", OPERATOR_PASSWORD));
        Self { server, place }
    }

    /// The group ID of its processes, by which a packet filter recognizes the agent's connections.
    pub const fn group(&self) -> u16 {
        self.place.bus_port
    }

    /// The server's view of the cluster.
    pub fn nodes(&self) -> Result<Vec<Line>> {
        let text = self.text(&["CLUSTER", "NODES"])?;
        Ok(text.lines().map(|line| Line(line.to_owned())).collect())
    }

    /// The server's own line in that view.
    pub fn myself(&self) -> Result<Line> {
        let mut lines = self.nodes()?.into_iter();
        let found = lines.find(|line| line.node().has("myself"));
        found.context("the view has no line for the server itself")
    }

    /// The agent's reply to a readiness probe.
    pub fn readiness(&self) -> Result<String> {
        let mut stream = dial(SocketAddr::from((self.ip, AGENT_PORT)), REPLY_TIMEOUT)?;
        stream.write_all(b"GET /ready HTTP/1.0\r\n\r\n")?;
        let response = io::read_to_string(stream)?;
        let (_, body) = response.split_once("\r\n\r\n").context("no HTTP reply")?;
        Ok(body.trim().to_owned())
    }

    /// Promotes the server, and forgets its master, in one transaction.
    pub fn promote(&self) -> Result<()> {
        ensure!(self.info("loading").as_deref() == Some("0"), "not loaded");
        let myself = self.myself()?;
        if !myself.is_master() {
            let mut wire = self.login()?;
            wire.ask(&["MULTI"])?;
            wire.ask(&["CLUSTER", "FAILOVER", "TAKEOVER"])?;
            wire.ask(&["CLUSTER", "FORGET", myself.master()])?;
            wire.ask(&["EXEC"])?;
        }
        ensure!(self.myself()?.is_master(), "the server is still a replica");
        Ok(())
    }

    pub(super) fn meet(&self, other: &Self) -> Result<()> {
        let Place { ip, port, bus_port } = other.place;
        let (ip, port, bus_port) = (ip.to_string(), port.to_string(), bus_port.to_string());
        self.ask(&["CLUSTER", "MEET", &ip, &port, &bus_port])?;
        Ok(())
    }

    /// Sends a signal, for example `KILL`, to the server alone.
    pub fn signal_server(&self, signal: &str) {
        send(signal, children(self.process.id())[0]);
    }

    /// Kills the agent and the server.
    pub fn kill(&mut self) {
        let is_running = self.process.try_wait().is_none();
        self.process.kill();
        let bus = SocketAddr::from((self.ip, self.place.bus_port));
        until("the server exits", || {
            !is_running || dial(bus, REPLY_TIMEOUT).is_err()
        });
    }

    /// Deletes the data of a pod that is not running.
    pub fn erase(&self) {
        fs::remove_dir_all(self.process.folder.join("data")).unwrap();
        drop(self.process.folder.child("data"));
    }
}

impl Deref for Pod {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

impl DerefMut for Pod {
    fn deref_mut(&mut self) -> &mut Server {
        &mut self.server
    }
}
