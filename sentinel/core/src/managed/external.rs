//! The external port: Sentinel discovery for clients that have no route to the data servers' own addresses, such as
//! those outside Kubernetes.
//!
//! The operator supplies an external address for each server with `DUKE EXTERNAL`. These addresses appear only in
//! replies and events. Elections, replication and monitoring never use them.

use std::{collections::BTreeMap, net::SocketAddr};

use duke_resp::Frame;

use crate::{
    id::ClientId,
    managed::{
        Managed,
        address::{Endpoint, ExternalAddress},
        session::{Audience, Transport},
    },
    session::report::row,
    words::{Words, shortened},
};

/// The most external addresses that a Duke stores.
const ADDRESSES_MAX: usize = 256;

impl Managed {
    /// Whether a client connected to the external port.
    pub(crate) fn is_external(&self, client: ClientId) -> bool {
        self.audience(client).is_external
    }

    /// The address at which this audience reaches a server. External clients never receive an internal address, so the
    /// result is `None` for a server that is not exposed to them.
    pub(crate) fn announced(&self, audience: Audience, node: SocketAddr) -> Option<Endpoint> {
        if !audience.is_external {
            let name = self.durable.roster.hostnames().of_node(node);
            let address = self.client_address(audience.transport, node);
            return Some(Endpoint::named(name, address));
        }
        endpoint(self.durable.external.get(&node), audience)
    }

    /// `DUKE EXTERNAL [ip:port host,port,tls-port] …`: replaces all external addresses.
    pub(super) fn take_external(&mut self, words: Words<'_>) -> Frame {
        if self.settings.external_port.is_none() {
            return Frame::error("ERR this Duke has no external port: set 'duke external-port'");
        }
        let addresses = match read_addresses(words) {
            Ok(addresses) => addresses,
            Err(error) => return Frame::error(error),
        };
        if addresses != self.durable.external {
            let before = self.durable.external.clone();
            let unsaved = self.durable.change(|state| state.expose(addresses));
            self.persist(unsaved);
            self.announce_changes(&before);
        }
        Frame::ok()
    }

    /// Many clients cache addresses until an event arrives, so a new address is published like a new node.
    fn announce_changes(&mut self, before: &BTreeMap<SocketAddr, ExternalAddress>) {
        for node in self.durable.roster.nodes().clone() {
            for audience in Audience::EXTERNAL {
                let old = endpoint(before.get(&node), audience);
                if old != self.announced(audience, node) {
                    self.publish_address(audience, node, old.as_ref());
                }
            }
        }
    }

    /// The external addresses for `DUKE STATUS`.
    pub(super) fn external_rows(&self) -> Vec<Frame> {
        let all = self.durable.external.iter();
        all.map(|(node, address)| row([&node.to_string(), &address.to_string()]))
            .collect()
    }
}

fn endpoint(address: Option<&ExternalAddress>, audience: Audience) -> Option<Endpoint> {
    let address = address?;
    let port = match audience.transport {
        Transport::Plain => address.port?,
        Transport::Tls => address.tls_port?,
    };
    let host = address.host.clone();
    Some(Endpoint { host, port })
}

fn read_addresses(words: Words<'_>) -> Result<BTreeMap<SocketAddr, ExternalAddress>, String> {
    let pairs = (2..words.len()).step_by(2);
    if pairs.len() > ADDRESSES_MAX {
        return Err("ERR too many nodes".to_owned());
    }
    let mut addresses = BTreeMap::new();
    for index in pairs {
        let (node, address) = (words.text(index), words.text(index.saturating_add(1)));
        let Ok(node) = node.parse() else {
            let node = shortened(node);
            return Err(format!("ERR invalid node '{node}': expected <ip>:<port>"));
        };
        let invalid = |error| format!("ERR invalid address '{}': {error}", shortened(address));
        addresses.insert(node, address.parse().map_err(invalid)?);
    }
    Ok(addresses)
}
