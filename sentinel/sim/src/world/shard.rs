//! The group as one shard of a cluster: the bus between its servers and the master of a second shard.
//!
//! That master runs on the operator's host and never fails. A packet that cannot pass is lost; the next heartbeat repeats it.

mod agent;
mod operator;

use duke_resp::Bytes;
use rand::RngExt as _;

use self::{agent::Agent, operator::SlotMap};
use super::{Event, World};
use crate::{
    cluster::{Cluster, Flavor, Id, MOVING, Packet, PacketKind},
    network::Host,
    oracle::Order,
    queue::{MILLI, Micros, SECOND},
    server::{Change, detachment, is_aside},
};

/// Between two checks by the agents.
const TICK: Micros = 100 * MILLI;

#[derive(Debug)]
pub(crate) enum ShardEvent {
    Tick,
    Packet(Host, Box<Packet>),
}

#[derive(Debug)]
pub(super) struct Shard {
    flavor: Flavor,
    /// The master of the second shard.
    other: Cluster,
    agents: Vec<Agent>,
    map: SlotMap,
}

impl World {
    /// Starts the cluster, if the group is a shard.
    pub(super) fn begin_shard(&mut self) {
        let Some(flavor) = self.options.shard else {
            return;
        };
        let id = Id {
            number: self.rng.random(),
            address: ([10, 0, 2, 1], 6379).into(),
        };
        let mut other = Cluster::alone(id, [false, false, true], 0);
        other.bump_epoch();
        self.shard = Some(Shard {
            flavor,
            other,
            agents: self.nodes.iter().map(|_| Agent::default()).collect(),
            map: SlotMap::default(),
        });
        (0..self.nodes.len()).for_each(|node| self.create_identity(node));
        self.queue.push(TICK, Event::Shard(ShardEvent::Tick));
    }

    pub(super) fn shard_event(&mut self, event: ShardEvent) {
        match event {
            ShardEvent::Tick => {
                let next = self.now + TICK;
                self.queue.push(next, Event::Shard(ShardEvent::Tick));
                (0..self.nodes.len()).for_each(|node| self.run_agent(node));
                if self.now % SECOND < TICK {
                    let servers = self.nodes.iter().map(|server| server.host);
                    let hosts: Vec<Host> = servers.chain([self.operator_host()]).collect();
                    for host in hosts {
                        self.heartbeat(host);
                    }
                }
            }
            ShardEvent::Packet(host, packet) => self.packet_arrives(host, &packet),
        }
    }

    /// The view of the cluster node on a host, while that runs.
    fn cluster_at(&mut self, host: Host) -> Option<&mut Cluster> {
        if host == self.operator_host() {
            return Some(&mut self.shard.as_mut()?.other);
        }
        let server = &mut self.nodes[host - self.options.dukes];
        let runs = server.alive && !server.loading && !self.frozen[host];
        Some(&mut server.member.as_mut().filter(|_| runs)?.cluster)
    }

    fn host_of(&self, id: Id) -> Host {
        let host = self.host_at(id.address);
        host.unwrap_or_else(|| self.operator_host())
    }

    /// Pings every node that the one on this host knows, and forgets those whose address has another process by now.
    fn heartbeat(&mut self, host: Host) {
        let (now, flavor) = (self.now, self.shard.as_ref().map(|shard| shard.flavor));
        let Some((view, flavor)) = self.cluster_at(host).cloned().zip(flavor) else {
            return;
        };
        for to in view.others() {
            let there = self.host_of(to);
            let is_replaced = self.is_conversation_possible(host, there)
                && self.cluster_at(there).is_some_and(|it| it.id != to);
            let is_obsolete = is_replaced && !view.slots_of(to).contains(&true);
            if !to.is_placeholder() && !is_obsolete {
                self.send_packet(to, view.packet(view.heartbeat(to, flavor, now)));
            } else if let Some(cluster) = self.cluster_at(host) {
                cluster.forget(to, now);
            }
        }
    }

    /// `CLUSTER MEET` on this host.
    fn meet_node(&mut self, host: Host, other: Id) {
        let now = self.now;
        if let Some(cluster) = self.cluster_at(host) {
            cluster.add(other, now);
            let packet = cluster.packet(PacketKind::Meet);
            self.send_packet(other, packet);
        }
    }

    fn send_packet(&mut self, to: Id, packet: Packet) {
        let (from, to) = (self.host_of(packet.sender), self.host_of(to));
        let (shortest, longest) = self.options.delay;
        let lag = self.network.lag[from] + self.network.lag[to];
        let at = self.now + lag + self.rng.random_range(shortest..=longest);
        let event = ShardEvent::Packet(to, Box::new(packet));
        self.queue.push(at, Event::Shard(event));
    }

    fn packet_arrives(&mut self, host: Host, packet: &Packet) {
        let (now, from) = (self.now, self.host_of(packet.sender));
        let node = Some(host - self.options.dukes).filter(|node| *node < self.nodes.len());
        let member = node.and_then(|node| self.nodes[node].member.as_ref());
        if self.network.is_blocked(from, host) || member.is_some_and(|member| member.is_deaf) {
            return;
        }
        let Some(cluster) = self.cluster_at(host) else {
            return;
        };
        let (was_master, had_moving) = (
            cluster.is_master(),
            cluster.owner(MOVING) == Some(cluster.id),
        );
        let reply = cluster.receive(packet, now);
        let (head, is_master) = (cluster.head(), cluster.is_master());
        let thief = cluster
            .owner(MOVING)
            .filter(|owner| had_moving && *owner != cluster.id);
        if let Some(reply) = reply {
            self.send_packet(packet.sender, reply);
        }
        let Some(node) = node else {
            if let Some(thief) = thief.filter(|_| !self.owns_moving_slots()) {
                let what = format!(
                    "{} takes slots of the other shard, and erases their keys",
                    thief.address
                );
                self.oracle.fail(what);
            }
            return;
        };
        if was_master && !is_master {
            self.oracle.deposed(self.nodes[node].address, head.address);
            self.nodes[node].changed();
        }
        self.apply_cluster_role(node);
    }

    /// Gives a server the role that its view and its login have now.
    pub(super) fn apply_cluster_role(&mut self, node: usize) {
        let server = &mut self.nodes[node];
        let Some(member) = &server.member else { return };
        let is_detached_master = member.cluster.is_master() && member.detached_at().is_some();
        if is_detached_master && !server.is_paused(self.now) {
            let what = format!(
                "{} is marked as detached, and accepts writes",
                server.address
            );
            self.oracle.fail(what);
        }
        let Some(change) = server.apply_cluster_role(self.now, &mut self.history) else {
            return;
        };
        let server = &self.nodes[node];
        if change == Change::Leads {
            self.oracle
                .leads_by_order(server, &self.nodes, &mut self.history);
            self.announce(server.host);
        } else {
            let kept: Vec<_> = self.dukes.iter().filter_map(|it| it.disk.kept()).collect();
            self.oracle
                .demoted(server, &kept, &self.nodes, &mut self.history);
        }
        self.role_changed(node, change);
    }

    /// Broadcasts the slots and the epoch of the node on this host.
    fn announce(&mut self, host: Host) {
        let Some(view) = self.cluster_at(host).cloned() else {
            return;
        };
        for to in view.others().into_iter().filter(|id| !id.is_placeholder()) {
            self.send_packet(to, view.packet(PacketKind::Pong));
        }
    }

    /// What a Duke's command to this host orders in Cluster mode, if anything.
    pub(super) fn cluster_order(&self, duke: usize, to: Host, words: &[Bytes]) -> Option<Order> {
        let master = self.dukes[duke].view()?.master?;
        let word = |index: usize| str::from_utf8(words.get(index)?).ok();
        match word(1)? {
            "FAILOVER" | "BUMPEPOCH" => Some(Order::Promote),
            "REPLICATE" => Some(Order::Follow(master)),
            "SET" => Some(match detachment(word(3)?)? {
                (address, _) if is_aside(address) => Order::SetAside,
                _ if master == self.address_of(to) => Order::MakeWay,
                _ => Order::Follow(master),
            }),
            _ => None,
        }
    }

    /// Why the cluster does not agree on this master and its slots yet, if it does not.
    pub(super) fn unsettled_in_cluster(&self, master: usize) -> Option<String> {
        let other = &self.shard.as_ref()?.other;
        let view = &self.nodes[master].member.as_ref()?.cluster;
        let slots = self.shard_slots();
        if view.slots_of(view.id) != slots || other.slots_of(view.id) != slots {
            return Some(format!("n{} does not have the shard's slots", master + 1));
        }
        let mut servers = self.nodes.iter().enumerate();
        let (node, _) = servers.find(|(node, server)| {
            let is_attached = *node == master || server.in_touch().is_some();
            let member = server.member.as_ref();
            member.is_some_and(|it| {
                let is_member = view.knows(it.cluster.id) && it.cluster.slots_of(view.id) == slots;
                is_attached && !self.lost[server.host] && (it.is_marked() || !is_member)
            })
        })?;
        Some(format!("n{} has not joined the cluster", node + 1))
    }

    /// A server drops all packets of the cluster bus, or no longer.
    pub(crate) fn deafen(&mut self, host: Host, is_deaf: bool) {
        if let Some(member) = &mut self.nodes[host - self.options.dukes].member {
            member.is_deaf = is_deaf;
        }
    }
}
