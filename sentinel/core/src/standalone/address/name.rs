//! Hosts' names, where they may stand for addresses, and what becomes of connections when they mean another one.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use crate::{
    output::{Errand, Output},
    standalone::Standalone,
};

/// What is known of hosts' names.
#[derive(Debug, Default)]
pub(crate) struct Resolver {
    /// The last address of each name that ever had one.
    names: BTreeMap<String, IpAddr>,
    /// The names that are being looked up.
    asked: BTreeSet<String>,
    /// The answer that has just come, while commands go on that have waited for one.
    news: Option<(String, Option<IpAddr>)>,
}

impl Resolver {
    /// Whether a name has an address, if that was found out in this very moment.
    pub(crate) fn has_address_now(&self, host: &str) -> Option<bool> {
        let (_, address) = self.news.as_ref().filter(|(name, _)| name == host)?;
        Some(address.is_some())
    }
}

impl Standalone {
    /// The address a host had last; none if it has none, or was never looked up.
    pub(crate) fn lookup(&self, host: &str) -> Option<IpAddr> {
        crate::sentinel_conf::ip(host).or_else(|| self.resolver.names.get(host).copied())
    }

    /// The same, and has the name looked up again where names may stand at all.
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
