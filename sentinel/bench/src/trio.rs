//! A managed or standalone group for the switchover benchmark. It is observed asynchronously, so that the writers keep running.

use std::{
    net::SocketAddr,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use clap::ValueEnum;
use duke_testkit::{
    Folder, Process, Server,
    managed::{self, OPERATOR_PASSWORD, Options},
    poll::PATIENCE,
    standalone::{self, Kind},
};
use tokio::time::sleep;

use crate::wire::{Wire, text};

/// How Dukes know who belongs to their group.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(crate) enum Rules {
    /// They were told, as an operator does.
    Managed,
    /// They find out, as stock Sentinel does.
    Standalone,
}

impl Rules {
    /// The master's name.
    const fn name(self) -> &'static str {
        match self {
            Self::Managed => managed::NAME,
            Self::Standalone => standalone::NAME,
        }
    }

    /// The master that a Duke names, if it names one.
    pub(crate) async fn master_of(self, duke: SocketAddr) -> Result<Option<SocketAddr>> {
        let words = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", self.name()];
        let reply = Wire::connect(duke).await?.ask(&words).await?;
        let Some([ip, port]) = reply.as_array() else {
            return Ok(None);
        };
        Ok(Some(format!("{}:{}", text(ip), text(port)).parse()?))
    }
}

/// Three data servers, and the addresses of their three Dukes.
#[derive(Debug)]
pub(crate) struct Trio {
    rules: Rules,
    pub(crate) dukes: Vec<SocketAddr>,
    servers: Vec<Server>,
    _folder: Folder,
}

impl Trio {
    /// Starts a group and waits until it has settled. Also returns the Dukes' processes, in the order of their addresses.
    pub(crate) fn start(rules: Rules, duke: &Path, server: &Path) -> (Self, Vec<Process>) {
        let (folder, name) = (Folder::new("trio"), rules.name());
        let config = format!(
            "sentinel down-after-milliseconds {name} 1000\nsentinel parallel-syncs {name} 2"
        );
        let (servers, dukes, folder): (_, Vec<Server>, _) = match rules {
            Rules::Managed => {
                let options = Options {
                    server: server.to_owned(),
                    server_config: String::new(),
                    duke_config: config,
                    ..Options::new(duke.to_owned())
                };
                let group = managed::Group::launch(folder, options);
                group.bootstrap();
                let dukes = group.dukes.into_iter().map(|duke| duke.0);
                (group.nodes, dukes.collect(), group.folder)
            }
            Rules::Standalone => {
                let group =
                    standalone::Group::launch(folder, server, &[(Kind::Duke, duke); 3], &config);
                group.settled();
                let dukes = group.sentinels.into_iter().map(|duke| duke.server);
                (group.servers, dukes.collect(), group.folder)
            }
        };
        let trio = Self {
            rules,
            dukes: dukes.iter().map(Server::address).collect(),
            servers,
            _folder: folder,
        };
        (trio, dukes.into_iter().map(|duke| duke.process).collect())
    }

    /// Asks a Duke to move the master away from `old`.
    pub(crate) async fn order(&self, duke: SocketAddr, old: SocketAddr) -> Result<()> {
        let mut wire = Wire::connect(duke).await?;
        if self.rules == Rules::Managed {
            let (ip, port) = (old.ip().to_string(), old.port().to_string());
            wire.ask(&["AUTH", "operator", OPERATOR_PASSWORD]).await?;
            wire.ask(&["DUKE", "HANDOVER", &ip, &port]).await?;
        } else if self.rules.master_of(duke).await? == Some(old) {
            wire.ask(&["SENTINEL", "FAILOVER", self.rules.name()])
                .await?;
        }
        Ok(())
    }

    /// The master, if all Dukes name the same one.
    pub(crate) async fn master(&self) -> Option<SocketAddr> {
        let mut named = None;
        for duke in &self.dukes {
            let master = self.rules.master_of(*duke).await.ok()??;
            if *named.get_or_insert(master) != master {
                return None;
            }
        }
        named
    }

    /// Waits until all Dukes name this master and all other servers replicate from it.
    pub(crate) async fn settled(&self, master: SocketAddr) -> Result<()> {
        wait_for("the group settles", async || {
            (self.master().await? == master).then_some(())?;
            self.follow(master).await.ok()
        })
        .await
    }

    async fn follow(&self, master: SocketAddr) -> Result<()> {
        let (ip, port) = (master.ip(), master.port());
        let link = format!("master_host:{ip}\r\nmaster_port:{port}\r\nmaster_link_status:up");
        for server in self.servers.iter().filter(|it| it.address() != master) {
            let mut wire = Wire::connect(server.address()).await?;
            let info = text(&wire.ask(&["INFO", "replication"]).await?);
            ensure!(info.contains(&link), "{info}");
        }
        Ok(())
    }
}

/// Retries until `attempt` returns a value.
pub(crate) async fn wait_for<T>(
    what: &str,
    mut attempt: impl AsyncFnMut() -> Option<T>,
) -> Result<T> {
    let start = Instant::now();
    loop {
        if let Some(value) = attempt().await {
            return Ok(value);
        }
        ensure!(start.elapsed() < PATIENCE, "timed out: {what}");
        sleep(Duration::from_millis(5)).await;
    }
}
