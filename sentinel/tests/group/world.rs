//! A whole group on loopback: data servers and Dukes as processes, each on an address of its own.
//!
//! Every test has eight addresses in 127.0.0.0/8 derived from its process id and number, so tests
//! run side by side with the usual ports and never meet; all files stand in one temporary folder.

use std::fmt::Debug;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use duke_proof::User;
use duke_resp::Frame;

use crate::authority::{Authority, Identity};
use crate::process::Process;
use crate::wire::{Wire, text};

const REDIS: &str = "redis-server";
const DATA_PORT: u16 = 6379;
const DUKE_PORT: u16 = 26379;
pub(crate) const READY_PORT: u16 = 26380;
pub(crate) const METRICS_PORT: u16 = 26382;
/// Longest wait for a single answer.
const PATIENCE: Duration = Duration::from_secs(20);
/// Longest wait for a condition; far beyond what is needed even on a busy machine.
const LIMIT: Duration = Duration::from_mins(2);
/// How long an order may take before it is given again.
const AGAIN: Duration = Duration::from_secs(6);
pub(crate) const OPERATOR_PASSWORD: &str = "operator-secret";
pub(crate) const PEER_PASSWORD: &str = "peer-secret";
const AGENT_PASSWORD: &str = "agent-secret";
/// What lets Dukes hold clients' writes.
const PAUSE_RIGHTS: &str = "+client|pause +client|unpause";
const DUKE_PASSWORD: &str = "duke-secret";
pub(crate) const REPLICA_PASSWORD: &str = "replica-secret";

/// Three data servers and three Dukes.
#[derive(Debug)]
pub(crate) struct World {
    folder: PathBuf,
    pub(crate) nodes: Vec<Node>,
    pub(crate) dukes: Vec<Duke>,
}

/// One data server.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) ip: Ipv4Addr,
    folder: PathBuf,
    pub(crate) process: Process,
}

/// One Duke.
#[derive(Debug)]
pub(crate) struct Duke {
    pub(crate) ip: Ipv4Addr,
    folder: PathBuf,
    pub(crate) process: Process,
}

impl World {
    /// Starts everything; the Dukes know nothing yet.
    pub(crate) fn start(name: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("duke-{name}-{}", std::process::id()));
        drop(fs::remove_dir_all(&folder));
        fs::create_dir_all(&folder).unwrap();
        let mut addresses = addresses();
        let mut next = || addresses.next().unwrap();
        let nodes = (0..3)
            .map(|n| Node::start(next(), folder.join(format!("node{n}"))))
            .collect();
        let dukes = (0..3)
            .map(|n| Duke::start(next(), folder.join(format!("duke{n}"))))
            .collect();
        Self {
            folder,
            nodes,
            dukes,
        }
    }

    /// Starts everything, makes the first node master and tells the Dukes about it.
    pub(crate) fn seeded(name: &str) -> Self {
        let world = Self::start(name);
        let master = world.nodes[0].address();
        wait_for("the first node to answer", || {
            world.nodes[0].login()?.ask(&["REPLICAOF", "NO", "ONE"])
        });
        world.seed(1, master, 1);
        world.settled(master);
        world
    }

    /// The quorum and all Dukes there are now.
    fn members(&self) -> Vec<String> {
        let all = self.dukes.iter();
        let all = all.map(|duke| format!("{}@{}", duke.id(), duke.address()));
        std::iter::once("2".to_owned()).chain(all).collect()
    }

    /// Tells every Duke the same, as the operator does.
    fn tell(&self, words: &[String]) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        for duke in &self.dukes {
            // One that was just started may not listen yet.
            wait_for("a Duke to be told", || duke.ask(&words));
        }
    }

    /// Changes a setting on every Duke.
    pub(crate) fn set(&self, option: &str, value: &str) {
        self.tell(&["SENTINEL", "SET", "mymaster", option, value].map(str::to_owned));
    }

    /// Sets down-after beyond any test's duration, so that silence causes no failover.
    pub(crate) fn tolerate_silence(&self) {
        self.set("down-after-milliseconds", "3600000");
    }

    /// Tells every Duke which Dukes there are now, as another version of the list that it holds.
    pub(crate) fn replace(&self, version: u32) {
        let mut words = ["DUKE", "ROSTER", "1", &version.to_string()]
            .map(str::to_owned)
            .to_vec();
        words.extend(self.members());
        self.tell(&words);
    }

    /// Tells every Duke of the data nodes, and gives it a memory of its own to begin with.
    fn seed(&self, generation: u64, master: SocketAddr, epoch: u64) {
        let mut words = ["DUKE", "NODES", "1"].map(str::to_owned).to_vec();
        words.extend(self.nodes.iter().map(|node| node.address().to_string()));
        self.tell(&words);
        let (generation, epoch) = (generation.to_string(), epoch.to_string());
        let (ip, port) = (master.ip().to_string(), master.port().to_string());
        let mut words = ["DUKE", "SEED", &generation, &ip, &port, &epoch]
            .map(str::to_owned)
            .to_vec();
        words.extend(self.members());
        self.tell(&words);
    }

    /// Waits until every Duke names `master` and every other running node follows it.
    pub(crate) fn settled(&self, master: SocketAddr) {
        for duke in &self.dukes {
            wait_for(&format!("{} to name {master}", duke.ip), || {
                ensure!(duke.master()? == Some(master), "{:?}", duke.master());
                Ok(())
            });
        }
        for node in &self.nodes {
            wait_for(&format!("{} to follow {master}", node.ip), || {
                node.follows(master)
            });
        }
    }

    /// Waits until a majority of the Dukes agrees on a master other than `old`.
    pub(crate) fn next_master(&self, old: SocketAddr) -> SocketAddr {
        wait_for("another master", || {
            let named: Vec<SocketAddr> = self
                .dukes
                .iter()
                .filter_map(|duke| duke.master().ok().flatten())
                .collect();
            let elected = named.iter().copied().find(|master| {
                *master != old && named.iter().filter(|other| *other == master).count() >= 2
            });
            elected.context(format!("{named:?}"))
        })
    }

    /// Gives one Duke an order until it names another master than `old`: an order may be called off.
    pub(crate) fn move_master(
        &self,
        duke: usize,
        old: SocketAddr,
        mut order: impl FnMut(&Duke) -> Result<()>,
    ) -> SocketAddr {
        let (duke, mut ordered) = (&self.dukes[duke], None);
        wait_for("another master", || {
            // First of all: an order whose answer was lost may have been carried out.
            let named = duke.master()?.context("no master is named")?;
            if named == old && ordered.is_none_or(|at: Instant| at.elapsed() >= AGAIN) {
                order(duke)?;
                ordered = Some(Instant::now());
            }
            ensure!(named != old, "{named}");
            Ok(named)
        })
    }

    pub(crate) fn node(&mut self, address: SocketAddr) -> &mut Node {
        self.nodes
            .iter_mut()
            .find(|node| node.address() == address)
            .unwrap()
    }

    /// What the Dukes wrote, for the message of a failed test.
    fn print_logs(&self) {
        for duke in &self.dukes {
            let log = fs::read_to_string(duke.folder.join("log")).unwrap_or_default();
            println!("--- {} ---\n{log}", duke.ip);
        }
    }
}

impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_logs();
        }
        // The children hold no file that matters; what they still write goes nowhere.
        drop(fs::remove_dir_all(&self.folder));
    }
}

impl Node {
    fn start(ip: Ipv4Addr, folder: PathBuf) -> Self {
        fs::create_dir_all(&folder).unwrap();
        let home = folder.display();
        let users = format!(
            "user default on nopass ~* &* +@all -replicaof -slaveof -failover -shutdown -debug -acl\n\
             user duke on >{DUKE_PASSWORD} resetkeys resetchannels -@all +ping +info +multi \
             +exec +replicaof +slaveof +client|setname +client|kill {PAUSE_RIGHTS} +auth\n\
             user replica on >{REPLICA_PASSWORD} resetkeys resetchannels -@all +ping +psync \
             +replconf\n\
             user operator on >{OPERATOR_PASSWORD} ~* &* +@all\n"
        );
        fs::write(folder.join("users.acl"), users).unwrap();
        let conf = format!(
            "port {DATA_PORT}\nbind {ip}\ndir {home}\nreplicaof 127.0.0.1 1\n\
             aclfile {home}/users.acl\nmasteruser replica\nmasterauth {REPLICA_PASSWORD}\n\
             repl-diskless-sync yes\nrepl-diskless-sync-delay 0\nrepl-ping-replica-period 1\n\
             save \"\"\n"
        );
        fs::write(folder.with_added_extension("conf"), conf).unwrap();
        let process = Self::spawn(&folder);
        Self {
            ip,
            folder,
            process,
        }
    }

    /// Its configuration file, which lies beside those of the others.
    pub(crate) fn conf(&self) -> PathBuf {
        self.folder.with_added_extension("conf")
    }

    fn spawn(folder: &Path) -> Process {
        let conf = folder.with_added_extension("conf").display().to_string();
        Process::start(REDIS, &[&conf], &folder.join("log"))
    }

    pub(crate) const fn address(&self) -> SocketAddr {
        SocketAddr::new(std::net::IpAddr::V4(self.ip), DATA_PORT)
    }

    /// From their next start on each of both has the other's address.
    pub(crate) fn swap_addresses(&mut self, other: &mut Self) {
        std::mem::swap(&mut self.ip, &mut other.ip);
        for node in [self, other] {
            let conf = fs::read_to_string(node.conf()).unwrap();
            fs::write(node.conf(), format!("{conf}bind {}\n", node.ip)).unwrap();
        }
    }

    /// Kills it if it still runs, and starts it again with its configuration.
    pub(crate) fn restart(&mut self) {
        self.process.kill();
        self.process = Self::spawn(&self.folder);
    }

    /// The same without the snapshot that it was given as a replica.
    pub(crate) fn restart_empty(&mut self) {
        drop(fs::remove_file(self.folder.join("dump.rdb")));
        self.restart();
    }

    pub(crate) fn login(&self) -> Result<Wire> {
        Wire::login(self.address(), PATIENCE, "operator", OPERATOR_PASSWORD)
    }

    /// Takes the right to hold clients' writes from the Dukes, as if it was started before they had it.
    pub(crate) fn forbid_pause(&self) -> Result<()> {
        let rights: Vec<String> = PAUSE_RIGHTS
            .split(' ')
            .map(|one| one.replace('+', "-"))
            .collect();
        let words = ["ACL", "SETUSER", "duke"].into_iter();
        let words: Vec<&str> = words.chain(rights.iter().map(String::as_str)).collect();
        self.login()?.ask(&words)?;
        Ok(())
    }

    pub(crate) fn follows(&self, master: SocketAddr) -> Result<()> {
        let role = self.login()?.ask(&["ROLE"])?;
        let words: Vec<String> = role
            .as_array()
            .unwrap_or_default()
            .iter()
            .map(text)
            .collect();
        if self.address() == master {
            ensure!(words[0] == "master", "{} is {words:?}", self.ip);
        } else {
            let (ip, port) = (master.ip().to_string(), master.port().to_string());
            let follows = words[0] == "slave" && words[1] == ip && words[2] == port;
            ensure!(
                follows && words[3] == "connected",
                "{} is {words:?}",
                self.ip
            );
        }
        Ok(())
    }
}

impl Duke {
    fn start(ip: Ipv4Addr, folder: PathBuf) -> Self {
        let users = folder.join("users");
        fs::create_dir_all(&users).unwrap();
        fs::write(users.join("duke"), format!("{DUKE_PASSWORD}\n")).unwrap();
        fs::write(users.join("operator"), OPERATOR_PASSWORD).unwrap();
        fs::write(users.join("peer"), PEER_PASSWORD).unwrap();
        fs::write(users.join("agent"), AGENT_PASSWORD).unwrap();
        let home = folder.display();
        let conf = format!(
            "port {DUKE_PORT}\nbind {ip}\ndir {home}\nduke group mymaster\n\
             duke state {home}/duke.state\nduke users {home}/users\nduke ready-port {READY_PORT}\n\
             duke metrics-port {METRICS_PORT}\n\
             sentinel down-after-milliseconds mymaster 1000\n\
             sentinel failover-timeout mymaster 10000\nsentinel parallel-syncs mymaster 1\n"
        );
        fs::write(folder.join("duke.conf"), conf).unwrap();
        let process = Self::spawn(&folder, ip);
        Self {
            ip,
            folder,
            process,
        }
    }

    fn spawn(folder: &Path, ip: Ipv4Addr) -> Process {
        let conf = folder.join("duke.conf").display().to_string();
        let arguments = [conf.as_str(), "--sentinel", "announce-ip", &ip.to_string()];
        Process::start(env!("CARGO_BIN_EXE_duke"), &arguments, &folder.join("log"))
    }

    pub(crate) const fn address(&self) -> SocketAddr {
        SocketAddr::new(std::net::IpAddr::V4(self.ip), DUKE_PORT)
    }

    /// Starts it again after it was killed; its state file is as it was.
    pub(crate) fn restart(&mut self) {
        self.process.kill();
        self.process = Self::spawn(&self.folder, self.ip);
    }

    /// Restarts it with this `DUKE_INSTANCE`.
    pub(crate) fn restart_as(&mut self, instance: &str) {
        self.process.kill();
        let conf = self.folder.join("duke.conf").display().to_string();
        let arguments = [
            &format!("DUKE_INSTANCE={instance}"),
            env!("CARGO_BIN_EXE_duke"),
            &conf,
        ];
        self.process = Process::start("env", &arguments, &self.folder.join("log"));
    }

    /// Adds a line to its configuration, and restarts it.
    pub(crate) fn restart_with(&mut self, line: &str) {
        let path = self.folder.join("duke.conf");
        let conf = fs::read_to_string(&path).unwrap();
        fs::write(path, format!("{conf}{line}\n")).unwrap();
        self.restart();
    }

    /// Gives it a certificate, and starts it anew.
    pub(crate) fn speak_tls(
        &mut self,
        authority: &Authority,
        identity: &Identity,
        node_port: &str,
    ) {
        let home = self.folder.display();
        let directives = format!(
            "tls-cert-file {}\ntls-key-file {}\ntls-ca-cert-file {}\ntls-auth-clients no\n",
            identity.certificate.display(),
            identity.key.display(),
            authority.certificate().display()
        );
        fs::write(self.folder.join("tls.conf"), directives).unwrap();
        let line = format!("duke tls {home}/tls.conf {node_port}");
        self.restart_with(&line);
    }

    /// Changes one of its password files.
    pub(crate) fn set_password(&self, user: &str, password: &str) {
        fs::write(self.password_file(user), password).unwrap();
    }

    pub(crate) fn password_file(&self, user: &str) -> PathBuf {
        self.folder.join("users").join(user)
    }

    /// A second Duke with the same configuration.
    pub(crate) fn twin(&self) -> Process {
        Self::spawn(&self.folder, self.ip)
    }

    /// Its state file.
    pub(crate) fn state(&self) -> PathBuf {
        self.folder.join("duke.state")
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.folder.join("log")).unwrap_or_default()
    }

    /// A connection that may only discover.
    pub(crate) fn anonymous(&self) -> Result<Wire> {
        Wire::connect(self.address(), PATIENCE)
    }

    pub(crate) fn login(&self) -> Result<Wire> {
        Wire::login(self.address(), PATIENCE, "operator", OPERATOR_PASSWORD)
    }

    /// A connection of the agent beside a data server.
    pub(crate) fn agent(&self) -> Result<Wire> {
        let agent = (User::Agent, "127.0.0.1:6379");
        Wire::prove(self.address(), PATIENCE, agent, AGENT_PASSWORD)
    }

    /// One request as the operator, on a fresh connection.
    pub(crate) fn ask(&self, words: &[&str]) -> Result<Frame> {
        self.login()?.ask(words)
    }

    /// Its id, once it answers.
    pub(crate) fn id(&self) -> String {
        wait_for(&format!("{} to answer", self.ip), || self.status("myid"))
    }

    /// One field of DUKE STATUS.
    pub(crate) fn status(&self, field: &str) -> Result<String> {
        let reply = self.ask(&["DUKE", "STATUS"])?;
        let pairs = reply.as_array().unwrap_or_default().chunks_exact(2);
        let value = pairs
            .filter(|pair| text(&pair[0]) == field)
            .map(|pair| text(&pair[1]))
            .next();
        value.context(format!("no field {field} in {reply:?}"))
    }

    /// The master it names to anybody who asks.
    pub(crate) fn master(&self) -> Result<Option<SocketAddr>> {
        let words = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"];
        let reply = self.anonymous()?.ask(&words)?;
        let Some([ip, port]) = reply.as_array() else {
            return Ok(None);
        };
        Ok(Some(format!("{}:{}", text(ip), text(port)).parse()?))
    }
}

/// Tries until it works; fails the test with the last reason after a generous limit.
pub(crate) fn wait_for<T: Debug>(what: &str, mut attempt: impl FnMut() -> Result<T>) -> T {
    let begin = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(error) if begin.elapsed() > LIMIT => panic!("waited for {what}: {error:#}"),
            Err(_) => std::thread::sleep(Duration::from_millis(2)),
        }
    }
}

/// Six loopback addresses no other test of this machine uses.
fn addresses() -> impl Iterator<Item = Ipv4Addr> {
    static WORLDS: AtomicU32 = AtomicU32::new(0);
    let world = WORLDS.fetch_add(1, Ordering::Relaxed);
    assert!(world < 85, "more worlds than addresses");
    let block = Ipv4Addr::new(127, 1, 0, 0).to_bits() + std::process::id() % 32_000 * 512;
    (1..=6).map(move |host| Ipv4Addr::from_bits(block + world * 6 + host))
}
