//! A standalone group on 127.0.0.1: a master, two replicas, and Dukes or Redis Sentinels that discover each other.

use std::env;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};

use crate::address::local;
use crate::poll::{until, until_ok, until_some};
use crate::server::DATA_SERVER;
use crate::wire::{field, texts};
use crate::{Folder, Server, program};

/// The master's name.
pub const NAME: &str = "lake";
/// Names a directory with another release's server and Sentinel. `cargo testbed stock NAME` creates one.
const RELEASE: &str = "DUKE_STOCK";

/// Which program a sentinel runs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kind {
    /// Duke.
    Duke,
    /// Redis Sentinel or Valkey Sentinel.
    Stock,
}

/// A sentinel of either kind.
#[derive(Debug)]
pub struct Sentinel {
    /// Its process and address.
    pub server: Server,
    /// Its program.
    pub kind: Kind,
}

/// The processes of a group.
#[derive(Debug)]
pub struct Group {
    /// The data servers. The first starts as master.
    pub servers: Vec<Server>,
    /// The sentinels.
    pub sentinels: Vec<Sentinel>,
    /// Holds a subfolder for each process.
    pub folder: Folder,
}

fn released(name: &str) -> PathBuf {
    let Some(directory) = env::var_os(RELEASE).map(PathBuf::from) else {
        return name.into();
    };
    let found = program::find_in(&directory, name);
    found.unwrap_or_else(|| {
        panic!(
            "{RELEASE} names {}, which has no {name}",
            directory.display()
        )
    })
}

impl Group {
    /// Starts a group for one of Duke's integration tests.
    pub fn new(name: &str, kinds: &[Kind]) -> Self {
        let (duke, stock) = (program::duke(), released("redis-sentinel"));
        let sentinels = kinds.iter().map(|kind| match kind {
            Kind::Duke => (*kind, duke.as_path()),
            Kind::Stock => (*kind, stock.as_path()),
        });
        let sentinels: Vec<_> = sentinels.collect();
        let config = format!("sentinel down-after-milliseconds {NAME} 1000");
        Self::launch(
            Folder::new(name),
            &released("redis-server"),
            &sentinels,
            &config,
        )
    }

    /// Starts these programs. `config` is added to each sentinel's file, and the quorum is a majority.
    pub fn launch(
        folder: Folder,
        server: &Path,
        sentinels: &[(Kind, &Path)],
        config: &str,
    ) -> Self {
        let master = Server::local(server, folder.child("server-0"), DATA_SERVER);
        until("the master answers", || master.answers());
        let (port, quorum) = (master.port, sentinels.len() / 2 + 1);
        let replica = format!("{DATA_SERVER}replicaof 127.0.0.1 {port}");
        let mut servers = vec![master];
        servers.extend(
            ["server-1", "server-2"]
                .map(|name| Server::local(server, folder.child(name), &replica)),
        );
        // Sentinels look for replicas when they start, and then only every ten seconds.
        until("the replicas connect", || {
            servers[0].info("connected_slaves").as_deref() == Some("2")
        });
        let config = format!(
            "sentinel monitor {NAME} 127.0.0.1 {port} {quorum}\nsentinel failover-timeout {NAME} 10000\n{config}"
        );
        let sentinels = sentinels
            .iter()
            .enumerate()
            .map(|(index, (kind, program))| Sentinel {
                server: Server::local(program, folder.child(&format!("sentinel-{index}")), &config),
                kind: *kind,
            });
        Self {
            servers,
            sentinels: sentinels.collect(),
            folder,
        }
    }

    /// The data server on this port.
    pub fn server(&mut self, port: u16) -> &mut Server {
        let mut servers = self.servers.iter_mut();
        servers.find(|server| server.port == port).unwrap()
    }

    /// Shortens Redis Sentinel's periods, so that tests do not wait for them.
    ///
    /// Sentinel demotes a master that is not announced within four publish periods, and its leader takes up to a second to
    /// see a promotion. Four periods must be well above that.
    pub fn hurry_stock(&self) {
        let command =
            "SENTINEL DEBUG info-period 300 ping-period 300 ask-period 100 publish-period 500";
        let words: Vec<&str> = command.split(' ').collect();
        for sentinel in self.sentinels.iter().filter(|it| it.kind == Kind::Stock) {
            until_ok("Sentinel accepts shorter periods", || sentinel.ask(&words));
        }
    }

    /// Waits until no failover runs and every sentinel finds all servers healthy.
    pub fn calm(&self) {
        for sentinel in &self.sentinels {
            until("a sentinel finds all servers healthy", || {
                let replicas = sentinel.ask(&["SENTINEL", "REPLICAS", NAME]);
                let words = replicas.map(|reply| texts(&reply)).unwrap_or_default();
                let count = |wanted: &str| words.iter().filter(|word| *word == wanted).count();
                // Each replica has `slave` as its flags and as its reported role.
                (count("slave"), count("ok")) == (4, 2)
                    && sentinel.master_field("flags").as_deref() == Some("master")
            });
        }
    }

    /// Waits until every sentinel knows all members and the replicas are connected. Returns the master's port.
    pub fn settled(&self) -> u16 {
        let others = (self.sentinels.len() - 1).to_string();
        for sentinel in &self.sentinels {
            until("a sentinel knows all members", || {
                sentinel.master_field("num-slaves").as_deref() == Some("2")
                    && sentinel.master_field("num-other-sentinels").as_ref() == Some(&others)
            });
        }
        let master = self.sentinels[0].master_port().unwrap();
        self.follows(master);
        master
    }

    /// Waits until all sentinels name the same master, other than `old`.
    pub fn next_master(&self, old: u16) -> u16 {
        until_some("the sentinels agree on another master", || {
            let mut named = self.sentinels.iter().map(Sentinel::master_port);
            let first = named.next()??;
            (first != old && named.all(|port| port == Some(first))).then_some(first)
        })
    }

    /// Waits until the server on this port is master and the others replicate from it.
    pub fn follows(&self, master: u16) {
        for server in &self.servers {
            until_ok("the servers follow", || server.follows(local(master)));
        }
    }
}

impl Sentinel {
    /// The port of the master that it names.
    pub fn master_port(&self) -> Option<u16> {
        let reply = self.ask(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME]);
        texts(&reply.ok()?).get(1)?.parse().ok()
    }

    /// One field of `SENTINEL MASTER`.
    pub fn master_field(&self, name: &str) -> Option<String> {
        field(&self.ask(&["SENTINEL", "MASTER", NAME]).ok()?, name)
    }
}

impl Deref for Sentinel {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

impl DerefMut for Sentinel {
    fn deref_mut(&mut self) -> &mut Server {
        &mut self.server
    }
}
