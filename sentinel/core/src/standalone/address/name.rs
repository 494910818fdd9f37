//! Resolves hostnames if `resolve-hostnames` is on, and reconnects when a name's IP address changes.
//!
//! Lookups run in the background. A failed lookup keeps the last known address, so a DNS outage does not disconnect any
//! server.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use crate::{
    output::{Errand, Output},
    standalone::Standalone,
};

/// The cached and pending lookups.
#[derive(Debug, Default)]
pub(crate) struct Resolver {
    /// The last address of each name that has ever resolved.
    names: BTreeMap<String, IpAddr>,
    /// The names that are being looked up.
    asked: BTreeSet<String>,
    /// The lookup result that has just arrived. It is set only while the commands that waited for it are resumed.
    news: Option<(String, Option<IpAddr>)>,
}

impl Resolver {
    /// Whether a name resolved, if its lookup has finished just now.
    pub(crate) fn has_address_now(&self, host: &str) -> Option<bool> {
        let (_, address) = self.news.as_ref().filter(|(name, _)| name == host)?;
        Some(address.is_some())
    }
}

impl Standalone {
    /// The last known IP address of a host. `None` if it has never resolved.
    pub(crate) fn lookup(&self, host: &str) -> Option<IpAddr> {
        crate::sentinel_conf::ip(host).or_else(|| self.resolver.names.get(host).copied())
    }

    /// Like [`Self::lookup`], and also starts a new lookup if `resolve-hostnames` is on.
    pub(crate) fn resolve(&mut self, host: &str) -> Option<IpAddr> {
        if crate::sentinel_conf::ip(host).is_none()
            && self.settings.sentinel.resolve_hostnames
            && self.resolver.asked.insert(host.to_owned())
        {
            let host = host.to_owned();
            self.tell(Output::Errand(Errand::Resolve { host }));
        }
        self.lookup(host)
    }

    pub(in crate::standalone) fn name_resolved(&mut self, host: &str, address: Option<IpAddr>) {
        self.resolver.asked.remove(host);
        if let Some(address) = address {
            self.resolver.names.insert(host.to_owned(), address);
        }
        let mut stale = Vec::new();
        let known = self.lookup(host);
        for (name, master) in &mut self.masters {
            for server in master.servers_mut() {
                if let Some(ip) = known {
                    server.learn_name(host, ip);
                }
                if known.is_some_and(|ip| server.address.resolved(host, ip)) {
                    server.command.retry(self.now);
                    server.pubsub.retry(self.now);
                    stale.extend(server.command.id());
                    stale.extend(server.pubsub.id());
                    self.run_queue.wake_master(name);
                }
            }
        }
        for (number, peer) in self.peers.iter_mut() {
            if known.is_some_and(|ip| peer.address.resolved(host, ip)) {
                peer.link.retry(self.now);
                stale.extend(peer.link.id());
                self.run_queue.wake_peer(*number);
            }
        }
        for link in stale {
            self.disconnect(link);
        }
        self.resolver.news = Some((host.to_owned(), address));
        self.resume();
        self.resolver.news = None;
    }
}
