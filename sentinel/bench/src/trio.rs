//! Three data servers with their users, and three Dukes, each a process of its own on loopback: a closed group, whose
//! Dukes were told of everybody, or an open one, whose Dukes found each other.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;

use crate::{
    group::{free_port, wait_for},
    process::{Folder, Process},
    wire::{Wire, ask, local, text},
};

/// The master's name.
pub(crate) const NAME: &str = "mymaster";
/// Everybody's password here.
const PASSWORD: &str = "secret";
/// How long somebody says nothing before he is held for dead.
const DOWN_AFTER_MS: u64 = 1_000;

/// How Dukes know who belongs to their group.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(crate) enum Rules {
    /// They were told, as an operator does.
    Closed,
    /// They find out, as stock Sentinel does.
    Open,
}

/// Everything of one measurement; ends when it is dropped.
#[derive(Debug)]
pub(crate) struct Trio {
    rules: Rules,
    /// Ports of the data servers.
    servers: Vec<u16>,
    /// Ports of the Dukes.
    pub(crate) dukes: Vec<u16>,
    /// The program that they run.
    duke: PathBuf,
    folder: Folder,
    /// The data servers' processes.
    _processes: Vec<Process>,
}

impl Trio {
    /// Starts everything, and gives the Dukes' processes, in the order of their ports; the first server is the master.
    pub(crate) async fn start(
        rules: Rules,
        duke: &Path,
        server: &Path,
    ) -> Result<(Self, Vec<Process>)> {
        let folder = Folder::new("trio")?;
        let (mut servers, mut processes) = (Vec::new(), Vec::new());
        for _ in 0..3 {
            let port = free_port()?;
            processes.push(start_server(server, folder.path(), port)?);
            servers.push(port);
        }
        let ports: Result<Vec<u16>> = (0..3).map(|_| free_port()).collect();
        let group = Self {
            rules,
            servers,
            dukes: ports?,
            duke: duke.to_owned(),
            folder,
            _processes: processes,
        };
        group.replicate().await?;
        let dukes: Result<Vec<Process>> = group
            .dukes
            .iter()
            .map(|port| group.start_duke(*port))
            .collect();
        let dukes = dukes?;
        for port in &group.dukes {
            wait_for("a Duke", async || Wire::connect(local(*port)).await.is_ok()).await?;
        }
        match rules {
            Rules::Closed => group.tell().await?,
            Rules::Open => group.meet().await?,
        }
        group.settled(local(group.servers[0])).await?;
        Ok((group, dukes))
    }

    /// Starts the Duke with this port, with what it remembers.
    pub(crate) fn start_duke(&self, port: u16) -> Result<Process> {
        let folder = self.folder.path().join(format!("duke-{port}"));
        let path = folder.join("duke.conf");
        // An open group's Duke keeps its memory there.
        if !path.exists() {
            fs::create_dir_all(&folder)?;
            let text = match self.rules {
                Rules::Closed => closed_conf(&folder, port)?,
                Rules::Open => open_conf(&folder, port, self.servers[0]),
            };
            fs::write(&path, text)?;
        }
        let path = path.display().to_string();
        Process::start(&self.duke, &[&path], &folder.join("log"))
    }

    /// The first server becomes master, and the others follow it.
    async fn replicate(&self) -> Result<()> {
        let master = self.servers[0].to_string();
        for port in &self.servers {
            wait_for("a data server", async || {
                log_in(*port, "operator").await.is_ok()
            })
            .await?;
            let role = if *port == self.servers[0] {
                ["REPLICAOF", "NO", "ONE"]
            } else {
                ["REPLICAOF", "127.0.0.1", &master]
            };
            log_in(*port, "operator").await?.ask(&role).await?;
        }
        Ok(())
    }

    /// What the operator does: tells the Dukes of everybody.
    async fn tell(&self) -> Result<()> {
        let master = self.servers[0].to_string();
        let seed = ["DUKE", "SEED", "1", "127.0.0.1", &master, "1", "2"];
        let mut seed = seed.map(str::to_owned).to_vec();
        for port in &self.dukes {
            let mut duke = log_in(*port, "operator").await?;
            let id = text(&duke.ask(&["SENTINEL", "MYID"]).await?);
            seed.push(format!("{id}@{}", local(*port)));
        }
        let mut nodes = vec!["DUKE".to_owned(), "NODES".into(), "1".into()];
        nodes.extend(self.servers.iter().map(|port| local(*port).to_string()));
        for port in &self.dukes {
            let mut duke = log_in(*port, "operator").await?;
            for words in [&nodes, &seed] {
                let words: Vec<&str> = words.iter().map(String::as_str).collect();
                duke.ask(&words).await?;
            }
        }
        Ok(())
    }

    /// Waits until the Dukes of an open group have found each other and the replicas.
    async fn meet(&self) -> Result<()> {
        for port in &self.dukes {
            wait_for("a Duke to know everybody", async || {
                let count = async |what: &str| {
                    let reply = ask(*port, &["SENTINEL", what, NAME]).await;
                    reply.map_or(0, |reply| reply.as_array().map_or(0, <[_]>::len))
                };
                count("SENTINELS").await == 2 && count("REPLICAS").await == 2
            })
            .await?;
        }
        Ok(())
    }

    /// Asks this Duke, if it is there, to move the master away from where it is. Refusals are for the next time.
    pub(crate) async fn order(&self, duke: u16, old: SocketAddr) {
        let (ip, port) = (old.ip().to_string(), old.port().to_string());
        match self.rules {
            // The operator may do what agents may.
            Rules::Closed => {
                if let Ok(mut operator) = log_in(duke, "operator").await {
                    drop(operator.ask(&["DUKE", "HANDOVER", &ip, &port]).await);
                }
            }
            Rules::Open => {
                if master_of(duke).await.ok().flatten() == Some(old) {
                    drop(ask(duke, &["SENTINEL", "FAILOVER", NAME]).await);
                }
            }
        }
    }

    /// The master all Dukes name; none if they do not name one, or not the same.
    pub(crate) async fn master(&self) -> Option<SocketAddr> {
        let mut named = None;
        for port in &self.dukes {
            let master = master_of(*port).await.ok().flatten()?;
            ensure_same(&mut named, master)?;
        }
        named
    }

    /// Waits until all Dukes name this master and all other servers follow it.
    pub(crate) async fn settled(&self, master: SocketAddr) -> Result<()> {
        wait_for("the group to settle", async || {
            self.master().await == Some(master) && self.follow(master).await.is_ok()
        })
        .await
    }

    async fn follow(&self, master: SocketAddr) -> Result<()> {
        for port in self.servers.iter().filter(|port| local(**port) != master) {
            let info = log_in(*port, "operator")
                .await?
                .ask(&["INFO", "replication"])
                .await?;
            let info = text(&info);
            let port = format!("master_port:{}\r", master.port());
            ensure!(
                info.contains(&port) && info.contains("master_link_status:up"),
                "{info}"
            );
        }
        Ok(())
    }
}

fn ensure_same(named: &mut Option<SocketAddr>, master: SocketAddr) -> Option<()> {
    (*named.get_or_insert(master) == master).then_some(())
}

/// The master a Duke names, if it names one.
pub(crate) async fn master_of(duke: u16) -> Result<Option<SocketAddr>> {
    let words = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME];
    let reply = Wire::connect(local(duke)).await?.ask(&words).await?;
    let Some([ip, port]) = reply.as_array() else {
        return Ok(None);
    };
    let address = format!("{}:{}", text(ip), text(port));
    Ok(Some(address.parse().context("a Duke names an address")?))
}

/// A connection of this user's.
pub(crate) async fn log_in(port: u16, user: &str) -> Result<Wire> {
    let mut wire = Wire::connect(local(port)).await?;
    wire.ask(&["AUTH", user, PASSWORD]).await?;
    Ok(wire)
}

fn start_server(program: &Path, folder: &Path, port: u16) -> Result<Process> {
    let folder = folder.join(port.to_string());
    fs::create_dir_all(&folder)?;
    let home = folder.display();
    // The rights of the Dukes are those an operator renders.
    let users = format!(
        "user default on nopass ~* &* +@all -replicaof -slaveof -failover -shutdown -debug -acl\n\
         user duke on >{PASSWORD} resetkeys resetchannels -@all +ping +info +multi +exec +replicaof \
         +client|kill +client|setname +client|pause +client|unpause\n\
         user replica on >{PASSWORD} resetkeys resetchannels -@all +ping +psync +replconf\n\
         user operator on >{PASSWORD} ~* &* +@all\n"
    );
    fs::write(folder.join("users.acl"), users)?;
    let conf = format!(
        "port {port}\nbind 127.0.0.1\ndir {home}\nreplicaof 127.0.0.1 1\naclfile {home}/users.acl\n\
         masteruser replica\nmasterauth {PASSWORD}\nrepl-diskless-sync yes\nrepl-diskless-sync-delay 0\nsave \"\"\n"
    );
    let path = folder.join("redis.conf");
    fs::write(&path, conf)?;
    let path = path.display().to_string();
    Process::start(program, &[&path], &folder.join("log"))
}

/// What an operator renders.
fn closed_conf(folder: &Path, port: u16) -> Result<String> {
    let users = folder.join("users");
    fs::create_dir_all(&users)?;
    for user in ["duke", "operator", "peer", "agent"] {
        fs::write(users.join(user), PASSWORD)?;
    }
    let home = folder.display();
    Ok(format!(
        "port {port}\nbind 127.0.0.1\nduke group {NAME}\nduke state {home}/duke.state\nduke users {home}/users\n\
         sentinel down-after-milliseconds {NAME} {DOWN_AFTER_MS}\nsentinel parallel-syncs {NAME} 2\n"
    ))
}

/// A sentinel.conf as people write it.
fn open_conf(folder: &Path, port: u16, master: u16) -> String {
    format!(
        "port {port}\nbind 127.0.0.1\ndir {}\nsentinel monitor {NAME} 127.0.0.1 {master} 2\n\
         sentinel auth-user {NAME} operator\nsentinel auth-pass {NAME} {PASSWORD}\n\
         sentinel down-after-milliseconds {NAME} {DOWN_AFTER_MS}\nsentinel failover-timeout {NAME} 10000\n\
         sentinel parallel-syncs {NAME} 2\n",
        folder.display()
    )
}
