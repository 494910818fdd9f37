//! Stands in for the operator of a managed group whose servers and Dukes are plain processes: gives it its beginning, tells
//! it who belongs to it, and looks whether it is at rest.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use futures::future::try_join_all;
use pipeline_model::{
    api::{
        MASTER_NAME,
        gate::{GATE_PORT, GATE_TLS_PORT},
    },
    redis_client::{
        Connection, Credentials, Error,
        duke::{self, DukeReport, Member, Roster, Seed},
        node::{self, NodeReport, Role},
    },
};
use redis::{FromRedisValue, Value, cmd};

use crate::{audit::acl_log, scene::eventually};

mod shard;

/// How many Dukes must agree that the master is down, of the three that every group here has.
const QUORUM: u32 = 2;
/// How long a group may take to come to rest.
pub(super) const PATIENCE: Duration = Duration::from_mins(2);
/// How long a server or Duke may take for an answer.
const ANSWER: Duration = Duration::from_millis(250);

/// Who asks and orders.
#[derive(Debug, Clone)]
pub(super) struct Operator(pub(super) Credentials);

/// Where a group's processes listen.
#[derive(Debug, Clone, Default)]
pub(super) struct Addresses {
    pub(super) servers: Vec<SocketAddr>,
    pub(super) dukes: Vec<SocketAddr>,
}

impl Operator {
    /// Makes the first server master, and gives every Duke its memory of the group.
    pub(super) async fn seed(&self, group: &Addresses) -> Result<()> {
        let master = *group.servers.first().context("there are servers")?;
        let seed = Seed {
            generation: 1,
            master,
            epoch: 1,
        };
        self.begin(group, seed).await
    }

    /// Gives the first Dukes the settings of a `Synchronous` group. Later ones recover them from these.
    pub(super) async fn announce_gates(&self, group: &Addresses, confirmations: u16) -> Result<()> {
        let ports = format!("{GATE_PORT},{GATE_TLS_PORT}");
        for (option, value) in [
            ("confirmations", confirmations.to_string()),
            ("client-ports", ports),
        ] {
            for address in &group.dukes {
                let set = async || Ok(duke::set(*address, &self.0, option, &value, ANSWER).await?);
                eventually("a Duke takes the gate's settings", PATIENCE, set).await?;
            }
        }
        Ok(())
    }

    /// What a server has refused since it was started, as [`acl_log`] reads it.
    pub(super) async fn acl_log(&self, server: SocketAddr) -> Result<String> {
        eventually("a server tells what it refused", PATIENCE, async || {
            self.ask::<()>(server, &acl_log::ALLOW).await?;
            let entries: Vec<Vec<String>> = self.ask(server, &acl_log::READ).await?;
            Ok(entries.concat().join("\n"))
        })
        .await
    }

    /// Makes the first server master of a group of stock Sentinels, and waits until these know each other.
    pub(super) async fn begin_stock(&self, group: &Addresses) -> Result<()> {
        let master = *group.servers.first().context("there are servers")?;
        eventually("the first server is master", PATIENCE, async || {
            self.ask::<Value>(master, &["REPLICAOF", "NO", "ONE"])
                .await?;
            self.ask::<Value>(master, &["CONFIG", "REWRITE"]).await
        })
        .await?;
        let all = format!("OK {} usable", group.dukes.len());
        for sentinel in &group.dukes {
            eventually("a Sentinel knows the others", PATIENCE, async || {
                let said: String = self
                    .ask(*sentinel, &["SENTINEL", "CKQUORUM", MASTER_NAME])
                    .await?;
                ensure!(said.starts_with(&all), "{said}");
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    /// Has a group go on whose Dukes make nobody master, because too few are left that confirmed writes: the last master is
    /// back, maybe at another address, and its log has them all. Fails if the Dukes have gone on by themselves meanwhile.
    pub(super) async fn go_on_with_log(
        &self,
        group: &Addresses,
        heir: impl Fn(SocketAddr) -> Option<SocketAddr>,
    ) -> Result<()> {
        let reports = self.reports(group).await?;
        let is_stuck = reports.iter().any(|report| !report.reason.is_empty());
        let newest = reports
            .iter()
            .map(|report| (report.generation, report.current_epoch, report.master));
        let Some((generation, epoch, Some(master))) = newest.max().filter(|_| is_stuck) else {
            return Ok(());
        };
        let Some(master) = heir(master) else {
            return Ok(());
        };
        let seed = Seed {
            generation: generation + 1,
            master,
            epoch: epoch + 1,
        };
        self.begin(group, seed).await
    }

    async fn begin(&self, group: &Addresses, seed: Seed) -> Result<()> {
        eventually("the chosen server answers", PATIENCE, async || {
            self.promote(seed.master).await
        })
        .await?;
        self.tell_servers(group).await?;
        let members = self.members(&group.dukes).await?;
        for member in &members {
            let tell = async || {
                let told = duke::seed(member.address, &self.0, seed, (QUORUM, &members), ANSWER);
                match told.await {
                    Err(Error::Answered { message, .. }) if message.starts_with("STALE") => {
                        Ok(Some(message))
                    }
                    told => Ok(told.map(|()| None)?),
                }
            };
            if let Some(refusal) =
                eventually("a Duke takes the group's beginning", PATIENCE, tell).await?
            {
                bail!("{} knows better: {refusal}", member.address);
            }
        }
        Ok(())
    }

    /// What all Dukes say.
    async fn reports(&self, group: &Addresses) -> Result<Vec<DukeReport>> {
        let report = async |duke: &SocketAddr| {
            eventually("a Duke answers", PATIENCE, async || {
                let connection = Connection::open(*duke, &self.0, ANSWER).await?;
                Ok(duke::fetch_report(&connection).await?)
            })
            .await
        };
        try_join_all(group.dukes.iter().map(report)).await
    }

    /// Tells every Duke which data servers there are now.
    pub(super) async fn tell_servers(&self, group: &Addresses) -> Result<()> {
        let reports = self.reports(group).await?;
        let newest = reports.iter().map(|report| report.nodes_version).max();
        let next = newest.unwrap_or(0) + 1;
        let tell = async |duke: &SocketAddr| {
            eventually("a Duke takes the list of servers", PATIENCE, async || {
                self.tell_slots(*duke).await?;
                let told = duke::tell_nodes(*duke, &self.0, next, &group.servers, ANSWER);
                Ok(told.await?)
            })
            .await
        };
        try_join_all(group.dukes.iter().map(tell)).await?;
        Ok(())
    }

    /// Tells every Duke which Dukes there are now, and waits until new ones know the master.
    pub(super) async fn replace_roster(&self, group: &Addresses) -> Result<()> {
        self.tell_servers(group).await?;
        let reports = self.reports(group).await?;
        let newest = reports.into_iter().map(|report| report.version).max();
        let newest = newest.context("there are Dukes")?;
        let roster = Roster {
            generation: newest.generation,
            number: newest.number + 1,
            quorum: QUORUM,
            members: self.members(&group.dukes).await?,
        };
        for member in &roster.members {
            eventually("a Duke takes the next list", PATIENCE, async || {
                let told = duke::tell_roster(member.address, &self.0, &roster, ANSWER);
                Ok(told.await?)
            })
            .await?;
        }
        for member in &roster.members {
            eventually("a Duke knows the master", PATIENCE, async || {
                self.master(member.address).await
            })
            .await?;
        }
        Ok(())
    }

    /// The Dukes by the names that they give themselves.
    async fn members(&self, dukes: &[SocketAddr]) -> Result<Vec<Member>> {
        let mut members = Vec::new();
        for address in dukes {
            let id = eventually("a Duke answers", PATIENCE, async || {
                self.ask(*address, &["SENTINEL", "MYID"]).await
            });
            members.push(Member {
                id: id.await?,
                address: *address,
            });
        }
        Ok(members)
    }

    /// Waits until the group is [at rest](Self::at_rest); says who is master.
    pub(super) async fn settled(&self, group: &Addresses) -> Result<IpAddr> {
        let at_rest = async || self.at_rest(group).await;
        eventually("the group is at rest", PATIENCE, at_rest).await
    }

    /// The master, if every Duke names the same one and everybody else has its data.
    pub(super) async fn at_rest(&self, group: &Addresses) -> Result<IpAddr> {
        let mut named = Vec::new();
        for duke in &group.dukes {
            named.push(self.master(*duke).await?);
        }
        let master = *named.first().context("there are Dukes")?;
        ensure!(named.iter().all(|other| *other == master), "{named:?}");
        for server in &group.servers {
            let report = self.report(*server).await?;
            let has_all = has_all_of(&report, server.ip(), master);
            ensure!(has_all, "{server} does not follow {master}");
        }
        Ok(master)
    }

    /// What a server says of itself.
    pub(super) async fn report(&self, server: SocketAddr) -> Result<NodeReport> {
        let (connection, none) = (
            Connection::open(server, &self.0, ANSWER).await?,
            BTreeSet::new(),
        );
        Ok(node::fetch_report(&connection, &none).await?)
    }

    /// The master that a Duke names.
    pub(super) async fn master(&self, duke: SocketAddr) -> Result<IpAddr> {
        let words = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME];
        let (ip, _port): (String, u16) = self.ask(duke, &words).await?;
        ip.parse().context("an address")
    }

    /// Asks a server or Duke.
    pub(super) async fn ask<T: FromRedisValue>(
        &self,
        address: SocketAddr,
        words: &[&str],
    ) -> Result<T> {
        let connection = Connection::open(address, &self.0, ANSWER).await?;
        let (verb, arguments) = words.split_first().context("a command has a verb")?;
        let answer = connection.ask(cmd(verb).arg(arguments)).await?;
        Ok(answer)
    }
}

/// Whether a server at `own` is the `master`, or has all that one has.
pub(super) fn has_all_of(report: &NodeReport, own: IpAddr, master: IpAddr) -> bool {
    if own == master {
        report.role == Role::Master
    } else {
        report.is_in_sync_with(master)
    }
}
