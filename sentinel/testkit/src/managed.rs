//! A managed group: three data servers and three Dukes, with the users and commands that the operator uses.
//!
//! Each process has its own loopback address and listens on the standard ports.

use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use duke_proof::User;

use crate::address::unique_ip;
use crate::authority::{Authority, Identity};
use crate::poll::until_ok;
use crate::server::{CONFIG, DATA_SERVER, REPLY_TIMEOUT};
use crate::wire::{Wire, field, text};
use crate::{Folder, Process, Server, program};

/// The master's name.
pub const NAME: &str = "mymaster";
const DATA_PORT: u16 = 6379;
const DUKE_PORT: u16 = 26379;
/// The readiness port of a Duke in a [test group](Group::start).
pub const READY_PORT: u16 = 26380;
/// Its metrics port.
pub const METRICS_PORT: u16 = 26382;

/// The password of the user `operator`, on servers and Dukes.
pub const OPERATOR_PASSWORD: &str = "operator-secret";
/// The password that Dukes prove to each other.
pub const PEER_PASSWORD: &str = "peer-secret";
/// The password of the user `replica`.
pub const REPLICA_PASSWORD: &str = "replica-secret";
pub(crate) const AGENT_PASSWORD: &str = "agent-secret";
pub(crate) const DUKE_PASSWORD: &str = "duke-secret";

/// How long a switchover may take before it is requested again.
const RETRY: Duration = Duration::from_secs(6);

/// The programs and settings of a group.
#[derive(Debug)]
pub struct Options {
    /// The data server's program.
    pub server: PathBuf,
    /// Duke's program.
    pub duke: PathBuf,
    /// The password of the data servers' default user.
    pub client_password: Option<&'static str>,
    /// More lines for each data server's configuration.
    pub server_config: String,
    /// More lines for each Duke's configuration.
    pub duke_config: String,
}

impl Options {
    /// The `redis-server` on `PATH`, no client password, and short timeouts.
    pub fn new(duke: PathBuf) -> Self {
        Self {
            server: "redis-server".into(),
            duke,
            client_password: None,
            server_config: "repl-ping-replica-period 1\n".to_owned(),
            duke_config: format!(
                "sentinel failover-timeout {NAME} 10000\nsentinel parallel-syncs {NAME} 1\n"
            ),
        }
    }
}

/// The processes of a group.
#[derive(Debug)]
pub struct Group {
    /// The data servers.
    pub nodes: Vec<Node>,
    /// The Dukes.
    pub dukes: Vec<Duke>,
    /// Holds a subfolder for each process.
    pub folder: Folder,
    options: Options,
}

/// A data server of a managed group.
pub type Node = Server;

/// A Duke of a managed group.
#[derive(Debug)]
pub struct Duke(pub Server);

impl Group {
    /// Starts the processes. The servers have no role and the Dukes no membership until [`Self::bootstrap`].
    pub fn launch(folder: Folder, options: Options) -> Self {
        Self::with_nodes(3, folder, options)
    }

    pub(crate) fn with_nodes(count: usize, folder: Folder, options: Options) -> Self {
        let mut group = Self {
            nodes: Vec::new(),
            dukes: Vec::new(),
            folder,
            options,
        };
        (0..count).for_each(|_| group.add_node());
        (0..3).for_each(|_| group.add_duke());
        group
    }

    /// Launches a group for one of Duke's integration tests.
    pub fn start(name: &str) -> Self {
        let mut options = Options::new(program::duke());
        let ports = format!("duke ready-port {READY_PORT}\nduke metrics-port {METRICS_PORT}\n");
        options.duke_config.push_str(&ports);
        Self::launch(Folder::new(name), options)
    }

    /// Starts and bootstraps such a group.
    pub fn seeded(name: &str) -> Self {
        let group = Self::start(name);
        group.bootstrap();
        group
    }

    /// Starts another data server, as a replica without a master. The Dukes are not informed.
    pub fn add_node(&mut self) {
        let (ip, options) = (unique_ip(), &self.options);
        let folder = self.folder.child(&format!("server-{ip}"));
        let password = options
            .client_password
            .map(|password| format!(">{password}"));
        let password = password.as_deref().unwrap_or("nopass");
        let users = format!(
            "user default on {password} ~* &* +@all -replicaof -slaveof -failover -shutdown -debug -acl\n\
             user duke on >{DUKE_PASSWORD} resetkeys resetchannels -@all +ping +info +multi +exec +replicaof +slaveof \
             +client|setname +client|kill +client|pause +client|unpause +auth\n\
             user replica on >{REPLICA_PASSWORD} resetkeys resetchannels -@all +ping +psync +replconf\n\
             user operator on >{OPERATOR_PASSWORD} ~* &* +@all\n"
        );
        let config = format!(
            "{DATA_SERVER}repl-diskless-sync yes\nreplicaof 127.0.0.1 1\naclfile {}\nmasteruser replica\nmasterauth {REPLICA_PASSWORD}\n{}",
            folder.write("users.acl", users).display(),
            options.server_config
        );
        // Dukes distinguish servers that swapped addresses by the names of their configuration files, which must share a folder.
        let include = format!("include {}\n", folder.join(CONFIG).display());
        let entry = self.folder.write(&format!("server-{ip}.conf"), include);
        let mut node = Server::start(
            Command::new(&options.server).arg(entry),
            folder,
            (ip, DATA_PORT),
            &config,
        );
        node.credentials = Some(("operator", OPERATOR_PASSWORD));
        self.nodes.push(node);
    }

    /// Starts another Duke, without election state. The other Dukes are not informed.
    pub fn add_duke(&mut self) {
        let ip = unique_ip();
        let folder = self.folder.child(&format!("duke-{ip}"));
        let config = duke_config(&folder) + &self.options.duke_config;
        let mut command = Command::new(&self.options.duke);
        command.args([CONFIG, "--sentinel", "announce-ip", &ip.to_string()]);
        let mut duke = Server::start(&command, folder, (ip, DUKE_PORT), &config);
        duke.credentials = Some(("operator", OPERATOR_PASSWORD));
        self.dukes.push(Duke(duke));
    }

    /// Promotes the first server, sends the Dukes the membership, and waits until the group has settled.
    pub fn bootstrap(&self) {
        until_ok("the first server is promoted", || {
            self.nodes[0].ask(&["REPLICAOF", "NO", "ONE"])
        });
        let nodes: Vec<SocketAddr> = self.nodes.iter().map(Server::address).collect();
        self.seed(&nodes);
    }

    /// Sends the Dukes the membership, with the first of these servers as master, and waits until the group has settled.
    pub(crate) fn seed(&self, nodes: &[SocketAddr]) {
        let master = nodes[0];
        let nodes: Vec<String> = nodes.iter().map(SocketAddr::to_string).collect();
        self.tell(&format!("DUKE NODES 1 {}", nodes.join(" ")));
        self.tell(&format!(
            "DUKE SEED 1 {} {DATA_PORT} 1 {}",
            master.ip(),
            self.roster()
        ));
        self.settled(master);
    }

    /// The quorum and the current Dukes.
    fn roster(&self) -> String {
        let members = self
            .dukes
            .iter()
            .map(|duke| format!("{}@{}", duke.id(), duke.address()));
        format!("2 {}", members.collect::<Vec<_>>().join(" "))
    }

    /// Sends every Duke a command, retrying while it starts.
    fn tell(&self, command: &str) {
        let words: Vec<&str> = command.split(' ').collect();
        for duke in &self.dukes {
            until_ok(command, || duke.ask(&words));
        }
    }

    /// Sends every Duke the current list of Dukes, with this version.
    pub fn replace(&self, version: u32) {
        self.tell(&format!("DUKE ROSTER 1 {version} {}", self.roster()));
    }

    /// Changes a setting on every Duke.
    pub fn set(&self, option: &str, value: &str) {
        self.tell(&format!("SENTINEL SET {NAME} {option} {value}"));
    }

    /// Sets down-after beyond any test's duration, so that silence causes no failover.
    pub fn tolerate_silence(&self) {
        self.set("down-after-milliseconds", "3600000");
    }

    /// Waits until every Duke names `master` and every other server replicates from it.
    pub fn settled(&self, master: SocketAddr) {
        for duke in &self.dukes {
            until_ok(&format!("{} names {master}", duke.ip), || {
                let named = duke.master()?;
                ensure!(named == Some(master), "{named:?}");
                Ok(())
            });
        }
        for node in &self.nodes {
            until_ok(&format!("{} follows {master}", node.ip), || {
                node.follows(master)
            });
        }
    }

    /// Waits until two Dukes agree on a master other than `old`.
    pub fn next_master(&self, old: SocketAddr) -> SocketAddr {
        until_ok("another master is elected", || {
            let named = self.dukes.iter().filter_map(|duke| duke.master().ok()?);
            let named: Vec<SocketAddr> = named.collect();
            let elected = named.iter().copied().find(|master| {
                *master != old && named.iter().filter(|other| *other == master).count() >= 2
            });
            elected.with_context(|| format!("{named:?}"))
        })
    }

    /// Requests a switchover from one Duke until it names a master other than `old`, since a switchover can be aborted.
    pub fn move_master(
        &self,
        duke: usize,
        old: SocketAddr,
        mut request: impl FnMut(&Duke) -> Result<()>,
    ) -> SocketAddr {
        let (duke, mut requested) = (&self.dukes[duke], None);
        until_ok("the master changes", || {
            // Checked first: a request whose reply was lost may have succeeded.
            let named = duke.master()?.context("no master is named")?;
            if named == old && requested.is_none_or(|at: Instant| at.elapsed() >= RETRY) {
                request(duke)?;
                requested = Some(Instant::now());
            }
            ensure!(named != old, "{named}");
            Ok(named)
        })
    }

    /// The data server at this address.
    pub fn node(&mut self, address: SocketAddr) -> &mut Node {
        let mut nodes = self.nodes.iter_mut();
        nodes.find(|node| node.address() == address).unwrap()
    }
}

/// Writes a Duke's password files into `folder`, and returns the directives for managed mode.
pub fn duke_config(folder: &Folder) -> String {
    let users = folder.child("users");
    // Duke must ignore a trailing newline.
    users.write("duke", format!("{DUKE_PASSWORD}\n"));
    users.write("operator", OPERATOR_PASSWORD);
    users.write("peer", PEER_PASSWORD);
    users.write("agent", AGENT_PASSWORD);
    let home = folder.display();
    format!(
        "duke group {NAME}\nduke state {home}/duke.state\nduke users {home}/users\nsentinel down-after-milliseconds {NAME} 1000\n"
    )
}

/// Connects to the Duke at this address as a data server's agent.
pub fn connect_as_agent(duke: SocketAddr) -> Result<Wire> {
    Wire::prove(
        duke,
        REPLY_TIMEOUT,
        (User::Agent, "127.0.0.1:6379"),
        AGENT_PASSWORD,
    )
}

impl Node {
    /// Revokes the Dukes' right to pause clients, which servers of early releases do not grant.
    pub fn forbid_pause(&self) -> Result<()> {
        self.ask(&["ACL", "SETUSER", "duke", "-client|pause", "-client|unpause"])?;
        Ok(())
    }
}

impl Duke {
    /// Its IP address and port.
    pub fn address(&self) -> SocketAddr {
        self.0.address()
    }

    /// Kills it if it still runs, and starts it with its state file.
    pub fn restart(&mut self) {
        self.0.restart();
    }

    /// Restarts it with this `DUKE_INSTANCE`.
    pub fn restart_as(&mut self, instance: &str) {
        self.process.restart_with_env("DUKE_INSTANCE", instance);
    }

    /// Restarts it with a certificate. `node_port` is the data servers' TLS port.
    pub fn speak_tls(&mut self, authority: &Authority, identity: &Identity, node_port: &str) {
        let directives = authority.directives(identity) + "tls-auth-clients no\n";
        let file = self.process.file("tls.conf", &directives);
        self.restart_with(&format!("duke tls {} {node_port}", file.display()));
    }

    /// Changes one of its password files.
    pub fn set_password(&self, user: &str, password: &str) {
        std::fs::write(self.password_file(user), password).unwrap();
    }

    /// The file with this user's password.
    pub fn password_file(&self, user: &str) -> PathBuf {
        self.process.folder.join("users").join(user)
    }

    /// Its state file.
    pub fn state(&self) -> PathBuf {
        self.process.folder.join("duke.state")
    }

    /// Starts a second Duke with the same files.
    pub fn twin(&self) -> Process {
        let folder = Folder::kept(&self.process.folder);
        Process::spawn(Command::new(program::duke()).arg(CONFIG), folder)
    }

    /// A connection as a data server's agent.
    pub fn agent(&self) -> Result<Wire> {
        connect_as_agent(self.address())
    }

    /// Waits until it answers, and returns its ID.
    pub fn id(&self) -> String {
        until_ok(&format!("{} answers", self.ip), || self.status("myid"))
    }

    /// One field of `DUKE STATUS`.
    pub fn status(&self, name: &str) -> Result<String> {
        let reply = self.ask(&["DUKE", "STATUS"])?;
        field(&reply, name).with_context(|| format!("no field {name} in {reply:?}"))
    }

    /// The master that it names to an unauthenticated client.
    pub fn master(&self) -> Result<Option<SocketAddr>> {
        let reply = self
            .anonymous()?
            .ask(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME])?;
        let Some([ip, port]) = reply.as_array() else {
            return Ok(None);
        };
        Ok(Some(format!("{}:{}", text(ip), text(port)).parse()?))
    }
}

impl Deref for Duke {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.0
    }
}

impl DerefMut for Duke {
    fn deref_mut(&mut self) -> &mut Server {
        &mut self.0
    }
}
