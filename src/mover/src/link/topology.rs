//! Finds the servers of a source in Cluster mode, from one seed address.

use std::time::Duration;

use duke_resp::cluster_nodes::Node;
use duke_resp::slots::parse_range;
use futures::future::select_ok;
use pipeline_mover_api::connection::Access;
use pipeline_mover_api::link::{Cause, Discovery, Problem, Source};
use tokio::time::sleep;

use super::frame::text;
use super::settings::Reader;
use super::source::{join, server_problem};
use crate::client::{Client, Error};
use crate::shard::is_partition;

/// How long to wait for the seed before other known servers are queried too. The seed goes first because their addresses
/// may have been reused.
const SEED_LEAD: Duration = Duration::from_secs(1);
const ENDPOINT_TYPE: &str = "cluster-preferred-endpoint-type";

/// A server of the cluster.
#[derive(Debug)]
pub(super) struct Member {
    id: String,
    /// Where cluster clients connect, as `host:port`.
    pub(super) address: String,
    master: Option<String>,
    slots: String,
    /// Whether most masters consider it failed. A single server's suspicion does not count, because that server may be the
    /// partitioned one.
    pub(super) has_failed: bool,
}

/// One server's view of the cluster.
#[derive(Debug)]
pub(super) struct Topology {
    pub(super) members: Vec<Member>,
}

impl Topology {
    /// Reads the reply to `CLUSTER NODES` of the server at `asked`. It lists the ports for the connection's protocol.
    fn parse(nodes: &str, asked: &str, prefers_hostnames: bool) -> Option<Self> {
        let mut members = Vec::new();
        for line in nodes.lines().filter(|line| !line.is_empty()) {
            let node = Node::parse(line)?;
            let hostname = line.split(' ').nth(1)?.split(',').nth(1);
            let hostname = hostname.filter(|it| prefers_hostnames && !it.is_empty());
            let address = match hostname.unwrap_or(node.ip) {
                // A server learns its own address from its first peer.
                "" if node.has("myself") => asked.to_owned(),
                "" => continue,
                _ if node.has("handshake") || node.has("noaddr") => continue,
                host => join(host, &node.port.to_string()),
            };
            members.push(Member {
                id: node.id.to_owned(),
                address,
                master: node.master.map(str::to_owned),
                slots: node.join_slots(","),
                has_failed: node.has("fail"),
            });
        }
        Some(Self { members })
    }

    /// The slots of each master that has some, ordered by their first slot.
    pub(super) fn slot_map(&self) -> Result<Vec<String>, Problem> {
        let mut map: Vec<&str> = self.members.iter().map(|it| it.slots.as_str()).collect();
        map.retain(|slots| !slots.is_empty());
        map.sort_by_key(|slots| first_slot(slots));
        if !is_partition(&map) {
            return Err(uncovered());
        }
        Ok(map.into_iter().map(str::to_owned).collect())
    }

    /// The master that has the first of these slots.
    pub(super) fn owner(&self, slots: &str) -> Result<&Member, Problem> {
        let owns = |member: &&Member| {
            let mut ranges = member.slots.split(',').filter_map(parse_range);
            first_slot(slots).is_some_and(|slot| ranges.any(|it| (it.0..=it.1).contains(&slot)))
        };
        self.members.iter().find(owns).ok_or_else(uncovered)
    }

    /// The addresses of the replicas that could replace a master.
    pub(super) fn replicas(&self, master: &Member) -> Vec<String> {
        let mut addresses: Vec<String> = (self.members.iter())
            .filter(|it| it.master.as_ref() == Some(&master.id) && !it.has_failed)
            .map(|it| it.address.clone())
            .collect();
        // All servers then pick the same replica, where they can share one fork.
        addresses.sort();
        addresses
    }
}

fn first_slot(slots: &str) -> Option<u16> {
    Some(parse_range(slots.split(',').next()?)?.0)
}

fn uncovered() -> Problem {
    Problem {
        cause: Cause::SourceUnreachable,
        message: "some hash slots of the source have no master; if this persists, run redis-cli --cluster check there".to_owned(),
    }
}

/// The server that is asked for the topology.
struct Informant {
    address: String,
    client: Client,
    is_cluster: bool,
    prefers_hostnames: bool,
}

impl Informant {
    async fn connect(address: &str, access: &Access) -> Result<Self, Error> {
        let mut client = Client::connect(address, access).await?;
        let is_cluster = client.info().await?.number("cluster_enabled") == Some(1);
        let prefers_hostnames = match Reader::default().read(&mut client).await {
            Ok(settings) => settings
                .get(ENDPOINT_TYPE)
                .is_some_and(|it| it == "hostname"),
            Err(Error::Refused { .. }) => false,
            Err(error) => return Err(error),
        };
        Ok(Self {
            address: address.to_owned(),
            client,
            is_cluster,
            prefers_hostnames,
        })
    }

    async fn topology(&mut self) -> Result<Topology, Problem> {
        let address = &self.address;
        let reply = self.client.call(&["CLUSTER", "NODES"]).await;
        let topology = reply.and_then(|reply| {
            text(&reply)
                .and_then(|nodes| Topology::parse(nodes, address, self.prefers_hostnames))
                .ok_or_else(|| Error::Protocol("CLUSTER NODES is malformed".to_owned()))
        });
        topology.map_err(|error| {
            let mut problem = server_problem(address, &error);
            if problem.cause == Cause::PermissionDenied {
                problem.message = format!(
                    "source {address}: {error}; grant the user +cluster|nodes +cluster|info"
                );
            }
            problem
        })
    }
}

/// Keeps one connection for the topology, and remembers the cluster's servers in case the seed fails.
#[derive(Default)]
pub(super) struct Seed {
    source: Option<Source>,
    informant: Option<Informant>,
    known: Vec<String>,
}

impl Seed {
    /// `None` if the source is not in Cluster mode.
    pub(super) async fn topology(&mut self, source: &Source) -> Result<Option<Topology>, Problem> {
        let Discovery::Address(seed) = &source.master else {
            return Ok(None);
        };
        if self.source.as_ref() != Some(source) {
            *self = Self::default();
            self.source = Some(source.clone());
        }
        if let Some(informant) = self.informant.take()
            && let Ok(topology) = self.ask(informant).await
        {
            return Ok(topology);
        }
        let informant = self.connect(seed, &source.access).await;
        self.ask(informant.map_err(|error| server_problem(seed, &error))?)
            .await
    }

    /// Makes the next request start at the seed, because the last answer may have been outdated.
    pub(super) fn distrust(&mut self) {
        self.informant = None;
    }

    async fn ask(&mut self, mut informant: Informant) -> Result<Option<Topology>, Problem> {
        let mut topology = None;
        if informant.is_cluster {
            let found = informant.topology().await?;
            self.known = found.members.iter().map(|it| it.address.clone()).collect();
            topology = Some(found);
        }
        self.informant = Some(informant);
        Ok(topology)
    }

    async fn connect(&self, seed: &str, access: &Access) -> Result<Informant, Error> {
        let any_known = || async {
            let attempts = (self.known.iter()).map(|it| Box::pin(Informant::connect(it, access)));
            if self.known.is_empty() {
                return None;
            }
            let (informant, _) = select_ok(attempts).await.ok()?;
            informant.is_cluster.then_some(informant)
        };
        let after_lead = async {
            sleep(SEED_LEAD).await;
            any_known().await
        };
        let result = tokio::select! {
            result = Box::pin(Informant::connect(seed, access)) => result,
            Some(informant) = after_lead => return Ok(informant),
        };
        match result {
            Err(error @ Error::Unreachable(_)) => any_known().await.ok_or(error),
            other => other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODES: &str = "\
        b 10.0.0.2:6380@16379,b.example master - 0 0 2 connected 100-199 300-16383\n\
        a fd00::1:6380@16379,,shard-id=x myself,master - 0 0 1 connected 0-99 200-299 [7->-b]\n\
        e 10.0.0.3:6380@16379 master - 0 0 0 connected\n\
        suspected 10.0.0.5:6380@16379 slave,fail? b 0 0 2 connected\n\
        failed 10.0.0.6:6380@16379 slave,fail b 0 0 2 disconnected\n\
        gone :0@0 slave,noaddr b 0 0 2 disconnected\n\
        r 10.0.0.4:6380@16379,r.example slave b 0 0 2 connected\n";

    #[test]
    fn the_slot_map_has_the_masters_with_slots_in_order() {
        let topology = Topology::parse(NODES, "seed:1", false).unwrap();
        assert_eq!(
            topology.slot_map().unwrap(),
            ["0-99,200-299", "100-199,300-16383"]
        );
        let holed = Topology::parse(&NODES.replace(" 200-299", ""), "seed:1", false).unwrap();
        assert!(holed.slot_map().is_err() && holed.owner("200-299").is_err());
    }

    #[test]
    fn servers_are_reached_where_the_cluster_sends_its_clients() {
        for (prefers_hostnames, master, replicas) in [
            (false, "10.0.0.2:6380", ["10.0.0.4:6380", "10.0.0.5:6380"]),
            (true, "b.example:6380", ["10.0.0.5:6380", "r.example:6380"]),
        ] {
            let topology = Topology::parse(NODES, "seed:1", prefers_hostnames).unwrap();
            let owner = topology.owner("100-199,300-16383").unwrap();
            assert_eq!(owner.address, master);
            assert_eq!(topology.replicas(owner), replicas);
            assert_eq!(topology.owner("0-99").unwrap().address, "[fd00::1]:6380");
        }
        let alone = "a :6379@16379 myself,master - 0 0 0 connected 0-16383";
        let topology = Topology::parse(alone, "seed:1", false).unwrap();
        assert_eq!(topology.owner("0").unwrap().address, "seed:1");
    }
}
