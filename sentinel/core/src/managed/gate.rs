//! Applies the [settings for the gate](crate::group::gate), the agent's proxy that holds replies until replicas have
//! confirmed the writes.
//!
//! Clients of a group with gates must connect to the gates' ports instead of the servers' own. This module substitutes
//! those ports in the addresses announced to internal clients, and publishes events when they change, so that clients
//! reconnect.

use std::net::SocketAddr;

use duke_resp::Frame;

use crate::{
    managed::{Managed, session::Transport},
    words::shortened,
};

impl Managed {
    /// Where internal clients reach a data node.
    pub(super) fn client_address(&self, transport: Transport, node: SocketAddr) -> SocketAddr {
        match (self.durable.roster.gate().client_ports, transport) {
            (Some([port, _]), Transport::Plain) | (Some([_, port]), Transport::Tls) => {
                SocketAddr::new(node.ip(), port)
            }
            (None, _) => self.at_port_for(transport, node),
        }
    }

    /// `SENTINEL SET name option value`. A Duke accepts these options before it knows a master, so that it never
    /// announces the wrong ports.
    pub(super) fn set_gate(&mut self, option: &str, value: &str) -> Frame {
        let before = self.durable.roster.gate();
        let Some(gate) = before.with(option, value) else {
            let value = shortened(value);
            return Frame::error(format!(
                "ERR Invalid argument '{value}' for SENTINEL SET '{option}'"
            ));
        };
        let announced = self.internal_announcements();
        let unsaved = self.durable.change(|state| state.roster.set_gate(gate));
        self.persist(unsaved);
        self.publish_master("+set", &format!("{option} {value}"));
        self.publish_changes(announced);
        Frame::ok()
    }
}
