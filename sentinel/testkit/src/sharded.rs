//! A cluster of shards, each with its own Dukes, agents and passwords. This module acts as the operator.
//!
//! Needs Valkey 9 or Redis 8.4. Each process has its own loopback address.

mod pod;
mod writer;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

pub use self::pod::{Line, Place, Pod};
pub use self::writer::{Writer, Writes};
use crate::address::unique_ip;
use crate::authority::{Authority, NAME as HOST};
use crate::managed::{Duke, NAME, OPERATOR_PASSWORD, duke_config};
use crate::poll::until_ok;
use crate::server::CONFIG;
use crate::{Folder, Server, program};

const SLOT_COUNT: usize = 16_384;
const DUKE_PORT: u16 = 26379;
const TLS_PORT: u16 = 6380;
/// How long a switchover may take before it is requested again.
const RETRY: Duration = Duration::from_secs(6);

/// The programs and settings of a cluster.
#[derive(Clone, Debug)]
pub struct Options {
    /// The data server's program.
    pub server: PathBuf,
    /// Duke's program.
    pub duke: PathBuf,
    /// The agent's program.
    pub agent: PathBuf,
    /// The number of shards.
    pub shards: usize,
    /// The number of servers in each shard.
    pub pods: usize,
    /// Whether the bus, replication and Duke's links use TLS. The plaintext ports stay open for the test.
    pub tls: bool,
    /// Whether each pod runs with its own [group ID](Pod::group), which needs root.
    pub has_groups: bool,
    /// More lines for each Duke's configuration.
    pub duke_config: String,
}

impl Options {
    /// The `redis-server` on `PATH`, and the Duke and agent that Cargo built.
    pub fn new(shards: usize, pods: usize) -> Self {
        Self {
            server: program::find("redis-server"),
            duke: program::duke(),
            agent: program::agent(),
            shards,
            pods,
            tls: false,
            has_groups: false,
            duke_config: String::new(),
        }
    }
}

/// The slots of one shard among `count` equal ones, as `FIRST-LAST`.
pub fn slots(shard: usize, count: usize) -> String {
    let first = |shard| shard * SLOT_COUNT / count;
    format!("{}-{}", first(shard), first(shard + 1) - 1)
}

/// The processes of a cluster.
#[derive(Debug)]
pub struct Cluster {
    /// Its shards.
    pub shards: Vec<Shard>,
    /// Holds a subfolder for each process.
    pub folder: Folder,
    options: Options,
}

/// The processes of one shard.
#[derive(Debug)]
pub struct Shard {
    /// The agents with their servers.
    pub pods: Vec<Pod>,
    /// The Dukes.
    pub dukes: Vec<Duke>,
    /// Its slots, as `FIRST-LAST`.
    pub slots: String,
    index: usize,
}

impl Cluster {
    /// Starts a cluster, bootstraps each shard from its first server, and waits until it has [settled](Self::settled).
    pub fn start(name: &str, options: Options) -> Self {
        let folder = Folder::new(name);
        if options.tls {
            write_certificate(&folder.child("tls"));
        }
        let mut cluster = Self {
            shards: Vec::new(),
            folder,
            options,
        };
        for index in 0..cluster.options.shards {
            cluster.shards.push(Shard {
                pods: Vec::new(),
                dukes: (0..3).map(|_| cluster.start_duke(index)).collect(),
                slots: slots(index, cluster.options.shards),
                index,
            });
            for _ in 0..cluster.options.pods {
                cluster.add_pod(index, Place::new(cluster.options.tls));
            }
        }
        (0..cluster.shards.len()).for_each(|shard| cluster.bootstrap(shard, 0));
        cluster.settled();
        cluster
    }

    fn start_duke(&self, shard: usize) -> Duke {
        let ip = unique_ip();
        let folder = self.folder.child(&format!("s{shard}-duke-{ip}"));
        let mut lines = vec![duke_config(&folder), self.options.duke_config.clone()];
        lines.push("duke cluster yes".to_owned());
        if self.options.tls {
            let file = self.folder.join("tls/duke.conf");
            lines.push(format!("duke tls {} {TLS_PORT}", file.display()));
            lines.push(format!("sentinel encryption {NAME} links"));
        }
        for user in ["agent", "duke"] {
            folder.child("users").write(user, password(user, shard));
        }
        let mut command = Command::new(&self.options.duke);
        command.args([CONFIG, "--sentinel", "announce-ip", &ip.to_string()]);
        let mut duke = Server::start(&command, folder, (ip, DUKE_PORT), &lines.join("\n"));
        duke.credentials = Some(("operator", OPERATOR_PASSWORD));
        Duke(duke)
    }

    /// Starts another pod of a shard, with an empty volume. The Dukes are not informed.
    pub fn add_pod(&mut self, shard: usize, place: Place) {
        let number = self.shards[shard].pods.len();
        let folder = self.folder.child(&format!("s{shard}-pod-{number}"));
        let pod = self.start_pod(shard, folder, place);
        self.shards[shard].pods.push(pod);
    }

    /// Kills a pod if it still runs, and starts it at a new address with the same volume. The Dukes are not informed.
    pub fn reschedule(&mut self, shard: usize, number: usize) {
        let old = &mut self.shards[shard].pods[number];
        old.kill();
        let folder = Folder::kept(&old.process.folder);
        let place = Place::new(self.options.tls);
        self.shards[shard].pods[number] = self.start_pod(shard, folder, place);
    }

    fn start_pod(&self, shard: usize, folder: Folder, place: Place) -> Pod {
        let tls = self.options.tls.then(|| self.folder.join("tls"));
        Pod::start(&self.options, &self.shards[shard], folder, place, tls)
    }

    /// Promotes a server that has no master, joins it to the other shards' masters, and informs the Dukes.
    pub fn bootstrap(&self, shard: usize, number: usize) {
        let shard = &self.shards[shard];
        let master = &shard.pods[number];
        until_ok("the server is promoted", || master.promote());
        for other in self.pods().filter(|pod| pod.place != master.place) {
            if other.myself().is_ok_and(|line| line.is_master()) {
                until_ok("the masters meet", || master.meet(other));
            }
        }
        shard.tell(&format!("DUKE SLOTS 1 {}", shard.slots));
        shard.tell_servers();
        let (ip, port) = (master.ip, master.port);
        let member = |duke: &Duke| format!("{}@{}", duke.id(), duke.address());
        let members: Vec<String> = shard.dukes.iter().map(member).collect();
        let members = members.join(" ");
        // Running Dukes may elect the promoted server meanwhile, which makes the epoch stale.
        until_ok("the Dukes accept the bootstrap", || {
            let (generation, epoch) = (shard.next("generation"), shard.next("current-epoch"));
            let command = format!("DUKE SEED {generation} {ip} {port} {epoch} 2 {members}");
            let words: Vec<&str> = command.split(' ').collect();
            shard
                .dukes
                .iter()
                .try_for_each(|duke| duke.ask(&words).map(drop))
        });
    }

    /// Forgets the identities of pods that no longer exist. Every current pod must be running.
    pub fn forget_dead(&self) {
        let ids = until_ok("all servers answer", || self.ids());
        for pod in self.pods() {
            for line in until_ok("a server answers", || pod.nodes()) {
                if !ids.contains(line.id()) && !line.is_handshake() {
                    // Gossip may have been faster, and a replica refuses to forget its master.
                    drop(pod.ask(&["CLUSTER", "FORGET", line.id()]));
                }
            }
        }
    }

    /// The pods of all shards.
    pub fn pods(&self) -> impl Iterator<Item = &Pod> {
        self.shards.iter().flat_map(|shard| &shard.pods)
    }

    /// The addresses of all servers.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.pods().map(|pod| pod.address()).collect()
    }

    /// Waits until every pod is ready, and every server lists exactly the running servers and the masters that the Dukes report.
    #[track_caller]
    pub fn settled(&self) {
        until_ok("the cluster settles", || self.check());
    }

    fn ids(&self) -> Result<BTreeSet<String>> {
        let ids = self.pods().map(|pod| Ok(pod.myself()?.id().to_owned()));
        ids.collect()
    }

    fn check(&self) -> Result<()> {
        let mut owners = BTreeSet::new();
        for shard in &self.shards {
            let master = &shard.pods[shard.master()?];
            let id = master.myself()?.id().to_owned();
            for pod in &shard.pods {
                let role = pod.readiness()?;
                let follows = pod.myself()?.master() == id && role == "replica in sync";
                let is_master = pod.place == master.place && role == "master";
                ensure!(follows || is_master, "{}: {role}", pod.ip);
            }
            owners.insert((id, shard.slots.clone()));
        }
        let ids = self.ids()?;
        for pod in self.pods() {
            let nodes = pod.nodes()?;
            let listed: BTreeSet<_> = nodes.iter().map(|it| it.id().to_owned()).collect();
            let masters = nodes.iter().filter(|it| it.is_master());
            let masters = masters.map(|it| (it.id().to_owned(), it.slots()));
            let agrees = listed == ids && masters.collect::<BTreeSet<_>>() == owners;
            ensure!(agrees, "{} has another view: {nodes:#?}", pod.ip);
            let info = pod.text(&["CLUSTER", "INFO"])?;
            ensure!(info.contains("cluster_state:ok"), "{} is down", pod.ip);
        }
        Ok(())
    }
}

impl Shard {
    /// The number of the pod that all Dukes report as master.
    pub fn master(&self) -> Result<usize> {
        let named = self.dukes.iter().map(Duke::master);
        let named = named.collect::<Result<BTreeSet<_>>>()?;
        let is_named = |pod: &Pod| named == BTreeSet::from([Some(pod.address())]);
        let found = self.pods.iter().position(is_named);
        found.with_context(|| format!("the Dukes of shard {} report {named:?}", self.index))
    }

    /// Waits until the Dukes report a master other than pod `old`, and returns its number.
    #[track_caller]
    pub fn next_master(&self, old: usize) -> usize {
        until_ok("another master is elected", || {
            let master = self.master()?;
            ensure!(master != old, "shard {} keeps its master", self.index);
            Ok(master)
        })
    }

    /// Requests a switchover from one Duke until the master changes, since a switchover can be aborted. Returns the new master.
    #[track_caller]
    pub fn switch_over(&self, duke: usize) -> usize {
        let old = until_ok("the shard has a master", || self.master());
        let mut requested: Option<Instant> = None;
        until_ok("the master changes", || {
            let master = self.master()?;
            if master == old && requested.is_none_or(|at| at.elapsed() >= RETRY) {
                self.dukes[duke].ask(&["DUKE", "SWITCHOVER"])?;
                requested = Some(Instant::now());
            }
            ensure!(master != old, "shard {} keeps its master", self.index);
            Ok(master)
        })
    }

    /// Sends the Dukes the current addresses of the servers.
    pub fn tell_servers(&self) {
        let nodes = self.pods.iter().map(|pod| pod.address().to_string());
        let nodes = nodes.collect::<Vec<_>>().join(" ");
        let version = self.next("nodes-version");
        self.tell(&format!("DUKE NODES {version} {nodes}"));
    }

    /// One more than the highest value of a field of `DUKE STATUS`.
    fn next(&self, field: &str) -> u64 {
        let value = |duke: &Duke| until_ok(field, || Ok(duke.status(field)?.parse::<u64>()?));
        self.dukes.iter().map(value).max().unwrap() + 1
    }

    fn tell(&self, command: &str) {
        let words: Vec<&str> = command.split(' ').collect();
        for duke in &self.dukes {
            until_ok(command, || duke.ask(&words));
        }
    }
}

fn password(user: &str, shard: usize) -> String {
    format!("{user}-secret-{shard}")
}

/// Writes one certificate for the whole cluster, as the agent, the servers and the Dukes each expect it.
fn write_certificate(folder: &Folder) {
    let authority = Authority::new(folder);
    let directives = authority.directives(&authority.identity("tls"));
    folder.write("duke.conf", &directives);
    folder.write("duke.names", HOST);
    let switches = format!("tls-port {TLS_PORT}\ntls-cluster yes\ntls-replication yes\n");
    folder.write("server.conf", directives + &switches);
}
