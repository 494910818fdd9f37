//! The events Sentinel publishes: names and payloads as its clients know them.

use std::{collections::BTreeSet, net::SocketAddr};

use crate::{
    closed::{Closed, session::Transport},
    subscription::{Event, published},
};

impl Closed {
    /// Publishes an event to everyone who subscribed to its name.
    pub(crate) fn publish(&mut self, name: &'static str, payload: &str) {
        tracing::info!(event = name, payload, "published");
        self.tally.count_event(name);
        self.publish_to(&Transport::ALL, name, payload);
    }

    /// Publishes an event that names data servers: once per name of the master, and to each client with the ports that it can use.
    fn publish_places(
        &mut self,
        name: &'static str,
        payload: impl Fn(&Self, &str, Transport) -> String,
    ) {
        for group in self.settings.names().cloned().collect::<Vec<_>>() {
            let plain = payload(self, &group, Transport::Plain);
            if group == self.settings.group {
                tracing::info!(event = name, payload = plain, "published");
                self.tally.count_event(name);
            }
            if self.settings.tls.is_none() {
                self.publish_to(&Transport::ALL, name, &plain);
            } else {
                self.publish_to(&[Transport::Plain], name, &plain);
                let secured = payload(self, &group, Transport::Tls);
                self.publish_to(&[Transport::Tls], name, &secured);
            }
        }
    }

    fn publish_to(&mut self, transports: &[Transport], name: &'static str, payload: &str) {
        let event = Event::new(name, payload);
        let sessions = self.sessions.values();
        let sessions = sessions.filter(|session| transports.contains(&session.transport));
        let all = sessions.map(|session| (session.id, &session.info.subscriptions));
        let all: Vec<_> = all.collect();
        for output in published(&event, &all) {
            self.emit(output);
        }
    }

    /// Publishes that `to` is master in place of `from`: `<name> <ip> <port> <ip> <port>`.
    pub(crate) fn publish_switch(&mut self, from: SocketAddr, to: SocketAddr) {
        self.publish_places("+switch-master", |duke, group, transport| {
            let (from, to) = (
                duke.announced(transport, from),
                duke.announced(transport, to),
            );
            format!(
                "{group} {} {} {} {}",
                from.ip(),
                from.port(),
                to.ip(),
                to.port()
            )
        });
    }

    /// Publishes an event about the master: `master <name> <ip> <port>` and more.
    pub(crate) fn publish_master(&mut self, name: &'static str, more: &str) {
        let Some(master) = self.durable.master else {
            return;
        };
        let space = if more.is_empty() { "" } else { " " };
        self.publish_places(name, |duke, group, transport| {
            let master = duke.announced(transport, master);
            let (ip, port) = (master.ip(), master.port());
            format!("master {group} {ip} {port}{space}{more}")
        });
    }

    /// Publishes an event about a replica: `slave <ip:port> <ip> <port> @ <master> <ip> <port>`.
    pub(crate) fn publish_node(&mut self, name: &'static str, node: SocketAddr) {
        if self.durable.master == Some(node) {
            return self.publish_master(name, "");
        }
        self.publish_places(name, |duke, group, transport| {
            let (node, at) = (duke.announced(transport, node), duke.at(group, transport));
            format!("slave {node} {} {}{at}", node.ip(), node.port())
        });
    }

    /// Publishes an event about another Duke: `sentinel <id> <ip> <port> @ <master> <ip> <port>`.
    pub(crate) fn publish_peer(&mut self, name: &'static str, id: &str) {
        let Some(address) = self.peers.get(id).map(|peer| peer.address) else {
            return;
        };
        self.publish_places(name, |duke, group, transport| {
            let at = duke.at(group, transport);
            format!("sentinel {id} {} {}{at}", address.ip(), address.port())
        });
    }

    /// Tells clients which Dukes have come.
    pub(crate) fn announce_peers(&mut self) {
        if self.durable.master.is_some() {
            for id in self.peers.take_newcomers(&self.durable.roster) {
                self.publish_peer("+sentinel", &id);
            }
        }
    }

    /// Says which replicas are not among the data nodes `known` before.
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

    fn at(&self, group: &str, transport: Transport) -> String {
        let master = self.durable.master;
        master
            .map(|master| self.announced(transport, master))
            .map(|master| format!(" @ {group} {} {}", master.ip(), master.port()))
            .unwrap_or_default()
    }
}
