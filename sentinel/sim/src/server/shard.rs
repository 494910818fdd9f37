//! A data server in Cluster mode: the commands that Dukes send there, and the role that follows from them.
//!
//! A detached server has the [`Role`] that `REPLICAOF` would have given it, so the invariants need not know of Cluster mode. Its
//! `INFO` reports the cluster's role, as a real server's does.

use std::net::SocketAddr;

use duke_resp::{Bytes, Frame};

use super::{Change, Effect, Link, Role, Server, UNKNOWN};
use crate::{
    cluster::{Cluster, RANGES},
    history::History,
    queue::Micros,
};

const PING_PERIOD: &str = "repl-ping-replica-period";

/// What a server has in Cluster mode.
#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) cluster: Cluster,
    /// Its `masteruser`.
    login: String,
    /// It has taken over, and has yet to begin its own replication stream and announce that.
    pub(crate) has_taken_over: bool,
    /// It drops all packets of the cluster bus.
    pub(crate) is_deaf: bool,
}

impl Member {
    pub(crate) fn new(cluster: Cluster) -> Self {
        Self {
            cluster,
            login: "replica".to_owned(),
            has_taken_over: false,
            is_deaf: false,
        }
    }

    pub(crate) fn take_over(&mut self) {
        self.cluster.take_over();
        self.has_taken_over = true;
    }

    pub(crate) fn is_marked(&self) -> bool {
        detachment(&self.login).is_some()
    }

    /// The address that stands for its detachment, if a Duke has detached it.
    pub(crate) fn detached_at(&self) -> Option<SocketAddr> {
        let (address, is_paused) = detachment(&self.login)?;
        (is_paused || !self.cluster.is_master()).then_some(address)
    }

    fn take(&mut self, now: Micros, words: &[&str]) -> Frame {
        let cluster = &mut self.cluster;
        let find = |cluster: &Cluster, id: &str| {
            let mut others = cluster.others().into_iter();
            others.find(|known| known.to_string() == id)
        };
        let is_done = match words {
            ["CLUSTER", "NODES"] => return Frame::bulk(cluster.print()),
            ["CONFIG", "GET", user @ "masteruser", period @ PING_PERIOD] => {
                let pairs = [*period, "1", user, &self.login].map(str::to_owned);
                return Frame::Array(pairs.map(Frame::bulk).into());
            }
            ["CONFIG", "SET", "masteruser", login] => {
                (*login).clone_into(&mut self.login);
                true
            }
            ["CLUSTER", "FAILOVER", "TAKEOVER"] if cluster.is_master() => false,
            ["CLUSTER", "FAILOVER", "TAKEOVER"] => {
                self.take_over();
                true
            }
            ["CLUSTER", "BUMPEPOCH"] => {
                cluster.bump_epoch();
                true
            }
            ["CLUSTER", "FORGET", id] => {
                find(cluster, id).is_some_and(|id| cluster.forget(id, now))
            }
            ["CLUSTER", "REPLICATE", id] => {
                find(cluster, id).is_some_and(|id| cluster.replicate(id))
            }
            ["CLUSTER", "ADDSLOTSRANGE", bounds @ ..] => change_slots(cluster, bounds, true),
            ["CLUSTER", "DELSLOTSRANGE", bounds @ ..] => change_slots(cluster, bounds, false),
            // A detached server's link and pings end with the change of its role. Agents have no connections here.
            ["CONFIG", "SET", PING_PERIOD, _]
            | ["CLIENT", "KILL", "TYPE", "master"]
            | ["CLIENT", "KILL", "USER", "agent"] => true,
            _ => return Frame::error(UNKNOWN),
        };
        if is_done {
            Frame::ok()
        } else {
            Frame::error("ERR not possible in this state of the cluster")
        }
    }
}

/// Reads a Duke's `masteruser`: the address, and whether writes are paused.
pub(crate) fn detachment(login: &str) -> Option<(SocketAddr, bool)> {
    let mut fields = login.strip_prefix("detached,")?.split(',');
    Some((fields.next()?.parse().ok()?, fields.next()? == "paused"))
}

/// Adds unassigned slots or deletes assigned ones: all of them, or none.
fn change_slots(cluster: &mut Cluster, bounds: &[&str], adds: bool) -> bool {
    let bounds: Vec<u16> = bounds.iter().filter_map(|it| it.parse().ok()).collect();
    let is_meant = |range: &usize| {
        let [first, last] = RANGES[*range];
        bounds.chunks(2).any(|it| it[0] <= first && last <= it[1])
    };
    let ranges: Vec<usize> = (0..RANGES.len()).filter(is_meant).collect();
    let is_possible = ranges.iter().all(|it| cluster.owner(*it).is_none() == adds);
    for range in ranges.into_iter().filter(|_| is_possible) {
        cluster.assign(range, adds.then_some(cluster.id));
    }
    is_possible
}

impl Server {
    /// Takes a command that differs in Cluster mode; nothing if it is another one.
    pub(super) fn take_in_cluster(&mut self, now: Micros, words: &[Bytes]) -> Option<Effect> {
        let member = self.member.as_mut()?;
        let words = words
            .iter()
            .map(|it| str::from_utf8(it).unwrap_or_default());
        let words: Vec<&str> = words.collect();
        let differs = match words[..] {
            ["CLIENT", "KILL", "USER", "duke"] => false,
            ["CLUSTER" | "CONFIG" | "REPLICAOF", ..] | ["CLIENT", "KILL", ..] => true,
            _ => false,
        };
        differs.then(|| Effect::plain(member.take(now, &words)))
    }

    /// The role in its `INFO`. While a replica loads its data at startup, it claims to be a master.
    pub(super) fn reported_role(&self) -> Role {
        match (&self.member, self.role) {
            (None, role) => role,
            (Some(member), _) if member.cluster.is_master() || self.loading => Role::Master,
            (Some(member), Role::Replica { link, .. }) => Role::Replica {
                master: member.cluster.head().address,
                link,
            },
            (Some(member), Role::Master) => Role::Replica {
                master: member.cluster.head().address,
                link: Link::Down,
            },
        }
    }

    /// Takes the role that its view and its login give it.
    pub(crate) fn apply_cluster_role(
        &mut self,
        now: Micros,
        history: &mut History,
    ) -> Option<Change> {
        let member = self.member.as_mut().filter(|_| !self.loading)?;
        let has_taken_over = std::mem::take(&mut member.has_taken_over);
        let head = Some(member.cluster.head()).filter(|head| *head != member.cluster.id);
        let followed = member.detached_at().or_else(|| Some(head?.address));
        if has_taken_over {
            self.lead(history);
        }
        match followed {
            Some(master) => self.follow(now, master).then_some(Change::Follows),
            None if self.role == Role::Master => has_taken_over.then_some(Change::Leads),
            // A master that was only paused continues its replication stream.
            None => {
                self.role = Role::Master;
                self.changed();
                Some(Change::Leads)
            }
        }
    }
}
