//! Publishes Sentinel's Pub/Sub events, such as `+switch-master`, with the names and payloads that Sentinel clients
//! expect.
//!
//! An event that contains addresses is rendered for each [`Audience`], so that every subscriber receives addresses that
//! it can reach, and is repeated for each alias of the master. Clients of the external port receive only events about
//! servers that have an external address. Events wait for earlier writes of the state file, so `+switch-master` never
//! names a master that is not on disk.

use std::{collections::BTreeSet, net::SocketAddr};

use crate::{
    managed::{Managed, address::Endpoint, session::Audience},
    subscription::{Event, published},
};

impl Managed {
    /// Publishes an event to the internal clients that subscribed to its name.
    pub(crate) fn publish(&mut self, name: &'static str, payload: &str) {
        tracing::info!(event = name, payload, "published");
        self.tally.count_event(name);
        self.publish_to(&Audience::INTERNAL, name, payload);
    }

    /// Publishes an event that names data servers: once per name of the master, and to each client with the addresses that it can
    /// use. An audience for which `payload` returns nothing is skipped.
    fn publish_places(
        &mut self,
        name: &'static str,
        payload: impl Fn(&Self, &str, Audience) -> Option<String>,
    ) {
        let logged = payload(self, &self.settings.group, Audience::PLAIN);
        tracing::info!(event = name, payload = logged, "published");
        self.tally.count_event(name);
        let mut audiences = Audience::INTERNAL.to_vec();
        if self.settings.external_port.is_some() {
            audiences.extend(Audience::EXTERNAL);
        }
        for audience in audiences {
            self.publish_for(audience, name, |duke, group| payload(duke, group, audience));
        }
    }

    /// Publishes to one audience, once per name of the master.
    fn publish_for(
        &mut self,
        audience: Audience,
        name: &'static str,
        payload: impl Fn(&Self, &str) -> Option<String>,
    ) {
        let groups = self.settings.names();
        let payloads: Vec<String> = groups.filter_map(|group| payload(self, group)).collect();
        for payload in payloads {
            self.publish_to(&[audience], name, &payload);
        }
    }

    fn publish_to(&mut self, audiences: &[Audience], name: &'static str, payload: &str) {
        let event = Event::new(name, payload);
        let sessions = self.sessions.values();
        let sessions = sessions.filter(|session| audiences.contains(&session.audience));
        let all = sessions.map(|session| (session.id, &session.info.subscriptions));
        let all: Vec<_> = all.collect();
        for output in published(&event, &all) {
            self.emit(output);
        }
    }

    /// Publishes that `to` is master in place of `from`: `<name> <ip> <port> <ip> <port>`.
    pub(crate) fn publish_switch(&mut self, from: SocketAddr, to: SocketAddr) {
        self.publish_places("+switch-master", |duke, group, audience| {
            let (from, to) = (
                duke.announced(audience, from),
                duke.announced(audience, to)?,
            );
            Some(switch_payload(group, from, &to))
        });
    }

    /// Publishes that the address of `node` has changed for this audience: `+switch-master` for the master, otherwise
    /// `+slave`.
    pub(super) fn publish_address(
        &mut self,
        audience: Audience,
        node: SocketAddr,
        old: Option<&Endpoint>,
    ) {
        if self.durable.master != Some(node) {
            self.publish_for(audience, "+slave", |duke, group| {
                duke.replica_payload(group, audience, node)
            });
        } else if let Some(new) = self.announced(audience, node) {
            self.publish_for(audience, "+switch-master", |_, group| {
                Some(switch_payload(group, old.cloned(), &new))
            });
        }
    }

    /// Publishes an event about the master: `master <name> <ip> <port>`, followed by `more`.
    pub(crate) fn publish_master(&mut self, name: &'static str, more: &str) {
        let Some(master) = self.durable.master else {
            return;
        };
        let space = if more.is_empty() { "" } else { " " };
        self.publish_places(name, |duke, group, audience| {
            let master = duke.announced(audience, master)?.words();
            Some(format!("master {group} {master}{space}{more}"))
        });
    }

    /// Publishes an event about a replica: `slave <ip:port> <ip> <port> @ <master> <ip> <port>`.
    pub(crate) fn publish_node(&mut self, name: &'static str, node: SocketAddr) {
        if self.durable.master == Some(node) {
            return self.publish_master(name, "");
        }
        self.publish_places(name, |duke, group, audience| {
            duke.replica_payload(group, audience, node)
        });
    }

    /// Publishes an event about another Duke: `sentinel <id> <ip> <port> @ <master> <ip> <port>`.
    pub(crate) fn publish_peer(&mut self, name: &'static str, id: &str) {
        let Some(address) = self.peers.get(id).map(|peer| peer.address) else {
            return;
        };
        self.publish_places(name, |duke, group, audience| {
            let (address, at) = (
                duke.announced_peer(address).words(),
                duke.at(group, audience),
            );
            (!audience.is_external).then(|| format!("sentinel {id} {address}{at}"))
        });
    }

    /// Publishes `+sentinel` for each Duke that has newly joined.
    pub(crate) fn announce_peers(&mut self) {
        if self.durable.master.is_some() {
            for id in self.peers.take_newcomers(&self.durable.roster) {
                self.publish_peer("+sentinel", &id);
            }
        }
    }

    /// Publishes `+slave` for each replica that is not in `known`, the previous list of servers.
    pub(crate) fn announce_nodes(&mut self, known: &BTreeSet<SocketAddr>) {
        let Some(master) = self.durable.master else {
            return;
        };
        let new = self.durable.roster.nodes().difference(known).copied();
        let new: Vec<SocketAddr> = new.filter(|node| *node != master).collect();
        for node in new {
            self.publish_node("+slave", node);
        }
    }

    fn replica_payload(&self, group: &str, audience: Audience, node: SocketAddr) -> Option<String> {
        let (node, at) = (self.announced(audience, node)?, self.at(group, audience));
        Some(format!("slave {node} {}{at}", node.words()))
    }

    fn at(&self, group: &str, audience: Audience) -> String {
        let Some(master) = self.durable.master else {
            return String::new();
        };
        let master = self.announced(audience, master);
        let master = master.unwrap_or_else(Endpoint::unspecified);
        format!(" @ {group} {}", master.words())
    }
}

fn switch_payload(group: &str, from: Option<Endpoint>, to: &Endpoint) -> String {
    let from = from.unwrap_or_else(Endpoint::unspecified);
    format!("{group} {} {}", from.words(), to.words())
}
