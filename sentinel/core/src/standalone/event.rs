//! Logs and publishes Sentinel events such as `+sdown`, and runs the notification script for warnings.
//!
//! Payloads have Redis Sentinel's format. Subscribers receive an event only once the state before it is durable.

use super::{Standalone, address::Address, master::Master, server::Server};
use crate::subscription::{Event, published};

/// The events that Redis Sentinel does not treat as warnings. They are published, but do not run the notification
/// script.
const NOTICES: &[&str] = &[
    "+convert-to-slave",
    "+failover-state-send-slaveof-noone",
    "+failover-state-wait-promotion",
    "+fix-slave-config",
    "+reboot",
    "+role-change",
    "-role-change",
    "+sentinel",
    "+sentinel-address-switch",
    "+sentinel-invalid-addr",
    "+slave",
    "+slave-reconf-done",
    "+slave-reconf-inprog",
    "+slave-reconf-sent",
    "+slave-reconf-sent-be",
    "-slave-reconf-sent-timeout",
];

impl Standalone {
    /// Publishes an event, and runs the master's notification script if it is a warning.
    pub(crate) fn event(&mut self, master: Option<&Master>, name: &str, payload: &str) {
        let is_warning = !NOTICES.contains(&name);
        if is_warning {
            tracing::warn!(target: "duke::event", "{name} {payload}");
        } else {
            tracing::info!(target: "duke::event", "{name} {payload}");
        }
        let event = Event::new(name, payload);
        let subscribers = self.sessions.subscribers.iter().filter_map(|client| {
            let session = self.sessions.get(client)?;
            Some((*client, &session.info.subscriptions))
        });
        let subscribers: Vec<_> = subscribers.collect();
        for output in published(&event, &subscribers) {
            self.emit(output);
        }
        let script = master.map(|master| master.settings.notification_script.clone());
        if let Some(script) = script.filter(|path| is_warning && !path.is_empty()) {
            self.schedule(vec![script, name.to_owned(), payload.to_owned()]);
        }
    }

    /// A host as it is announced to clients and peers.
    pub(crate) fn host(&self, address: &Address) -> String {
        address.shown(self.settings.sentinel.announce_hostnames)
    }

    /// `ip port`
    pub(crate) fn endpoint(&self, address: &Address) -> String {
        format!("{} {}", self.host(address), address.port)
    }

    /// `master <name> <ip> <port>`
    pub(crate) fn at_master(&self, master: &Master) -> String {
        format!(
            "master {} {}",
            master.name,
            self.endpoint(&master.server.address)
        )
    }

    /// Like [`Self::at_master`] for the master, and otherwise `slave <name> <ip> <port> @ <master> <ip> <port>`.
    pub(crate) fn at_server(&self, master: &Master, server: &Server) -> String {
        if server.id == master.server.id {
            return self.at_master(master);
        }
        let own = self.endpoint(&server.address);
        format!("slave {} {own}{}", server.name, self.at(master))
    }

    /// `sentinel <id> <ip> <port> @ <master> <ip> <port>`
    pub(crate) fn at_sentinel(&self, master: &Master, id: &str) -> String {
        let peer = master
            .sentinels
            .get(id)
            .and_then(|witness| self.peers.get(&witness.peer));
        let own = peer
            .map(|peer| self.endpoint(&peer.address))
            .unwrap_or_default();
        format!("sentinel {id} {own}{}", self.at(master))
    }

    fn at(&self, master: &Master) -> String {
        format!(
            " @ {} {}",
            master.name,
            self.endpoint(&master.server.address)
        )
    }

    /// Publishes an event about the master.
    pub(crate) fn master_event(&mut self, master: &Master, name: &str) {
        let payload = self.at_master(master);
        self.event(Some(master), name, &payload);
    }

    /// Publishes an event about one of the master's servers.
    pub(crate) fn server_event(&mut self, master: &Master, server: u64, name: &str) {
        if let Some(server) = master.server_of(server) {
            let payload = self.at_server(master, server);
            self.event(Some(master), name, &payload);
        }
    }
}
