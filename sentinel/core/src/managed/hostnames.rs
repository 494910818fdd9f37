//! Applies the [DNS names](crate::group::hostnames) that internal clients receive in place of IP addresses.
//!
//! Clients cache addresses, so a server's changed name is published as `+switch-master` or `+slave`. Duke itself always
//! connects by IP address.

use std::net::SocketAddr;

use duke_resp::Frame;

use crate::{
    group::hostnames::{HOSTNAMES, Hostnames},
    managed::{Managed, address::Endpoint, session::Audience},
    words::shortened,
};

/// The address announced to each audience for each server.
type Announcements = Vec<(Audience, SocketAddr, Option<Endpoint>)>;

impl Managed {
    /// Where internal clients reach another Duke. All Dukes share one name, so a client that adds it learns no short-lived address.
    pub(super) fn announced_peer(&self, peer: SocketAddr) -> Endpoint {
        Endpoint::named(self.durable.roster.hostnames().of_dukes(), peer)
    }

    /// `SENTINEL SET name hostnames value`. A Duke accepts this before it knows a master, so that it never announces an
    /// IP address first.
    pub(super) fn set_hostnames(&mut self, value: &str) -> Frame {
        let Some(names) = Hostnames::read(value) else {
            let value = shortened(value);
            return Frame::error(format!(
                "ERR Invalid argument '{value}' for SENTINEL SET '{HOSTNAMES}'"
            ));
        };
        if names != *self.durable.roster.hostnames() {
            let before = self.internal_announcements();
            let unsaved = self
                .durable
                .change(|state| state.roster.set_hostnames(names));
            self.persist(unsaved);
            self.publish_changes(before);
        }
        Frame::ok()
    }

    pub(super) fn internal_announcements(&self) -> Announcements {
        let nodes = self.durable.roster.nodes().iter();
        let places = nodes.flat_map(|node| Audience::INTERNAL.map(|audience| (audience, *node)));
        places
            .map(|(audience, node)| (audience, node, self.announced(audience, node)))
            .collect()
    }

    /// Publishes each address that differs from `before`.
    pub(super) fn publish_changes(&mut self, before: Announcements) {
        for (audience, node, old) in before {
            if self.durable.master.is_some() && old != self.announced(audience, node) {
                self.publish_address(audience, node, old.as_ref());
            }
        }
    }
}
