//! Who has been well, and in reach of whom, for how long: what it takes to say that a failover was needless.
//!
//! Looked at whenever a fault begins or ends, a server changes its role or comes into touch with its master: nothing
//! else changes it.

use std::net::SocketAddr;

use super::World;
use crate::{
    network::Host,
    options::Group,
    queue::{MILLI, Micros, SECOND},
    server::{Access, Role},
};

/// How long a master and who watches it have been well together.
#[derive(Clone, Copy, Debug, Default)]
struct Pair {
    /// Since when, but for connections that a firewall refuses; never, while they are not.
    well: Option<Micros>,
    /// Since when a firewall refuses them, while it does.
    rejected: Option<Micros>,
}

/// That of each Duke and each node, as watchers, with each node.
#[derive(Debug)]
pub(super) struct Health(Vec<Vec<Pair>>);

impl Health {
    pub(super) fn new(watchers: usize, nodes: usize) -> Self {
        Self(vec![vec![Pair::default(); nodes]; watchers])
    }
}

impl World {
    /// Looks who is well with whom. `shaken` if connections were cut for a moment, `jumped` the Duke whose clock was
    /// put ahead.
    pub(super) fn examine(&mut self, shaken: bool, jumped: Option<usize>) {
        if self.options.group == Group::Standalone {
            return;
        }
        for watcher in 0..self.health.0.len() {
            for node in 0..self.options.nodes {
                let well = self.are_well(watcher, node);
                let rejected = self.network.is_rejected(watcher, self.nodes[node].host);
                let now = self.now;
                let pair = &mut self.health.0[watcher][node];
                let returned = pair.rejected.is_some() && !rejected;
                let anew = shaken || jumped == Some(watcher) || returned;
                let kept = pair.well.filter(|_| !anew).unwrap_or(now);
                *pair = Pair {
                    well: well.then_some(kept),
                    rejected: rejected.then(|| pair.rejected.unwrap_or(now)),
                };
            }
        }
    }

    fn are_well(&self, watcher: Host, node: usize) -> bool {
        let server = &self.nodes[node];
        let host = server.host;
        let leads = server.alive
            && !server.loading
            && !server.denies_ping
            && server.role == Role::Master
            && server.access == Access::Ours;
        let near = self.network.lag[watcher] == 0 && self.network.lag[host] == 0;
        let is_there = match watcher.checked_sub(self.options.dukes) {
            None => self.dukes[watcher].engine.is_some(),
            Some(replica) => {
                let replica = &self.nodes[replica];
                replica.alive && replica.in_touch() == Some(server.address)
            }
        };
        leads && near && is_there && self.is_conversation_possible(watcher, host)
    }

    /// After so long a time together nothing is left of what was before.
    fn is_long(&self, since: Micros) -> bool {
        self.now - since > 5 * SECOND + 3 * self.options.down_after * MILLI
    }

    /// Whether a majority has had this master well for so long that none of its Dukes can have a reason left to
    /// replace it, but for refusals no older than `refused`. Only where it takes a majority to find a master down, and
    /// that of the same Dukes.
    fn has_majority(&self, node: usize, refused: Micros) -> bool {
        let majority = self.options.majority();
        let is_well = |pair: &Pair| {
            let recent = pair.rejected.is_none_or(|at| self.now - at < refused);
            recent && pair.well.is_some_and(|since| self.is_long(since))
        };
        let dukes = self.health.0.iter().take(self.options.dukes);
        let count = dukes.filter(|nodes| is_well(&nodes[node])).count();
        let fixed = self.options.spares == 0;
        fixed && self.options.quorum >= majority && self.options.loss == 0 && count >= majority
    }

    /// Whether a majority has had this master well and in reach for long.
    pub(super) fn is_surely_well(&self, master: SocketAddr) -> bool {
        let node = self.node_at(master);
        node.is_some_and(|node| self.has_majority(node, 0))
    }

    /// Whether this master serves its clients, as its replicas could tell this Duke, and at most a firewall has kept
    /// Dukes from it: not for so long that they may take it for silent.
    pub(super) fn is_surely_serving(&self, duke: usize, master: SocketAddr) -> bool {
        let Some(node) = self.node_at(master) else {
            return false;
        };
        let silence = self.options.down_after * MILLI / 2;
        let tells = |replica: usize| {
            let server = &self.nodes[replica];
            let well = self.health.0[self.options.dukes + replica][node].well;
            let in_reach = self.is_conversation_possible(duke, server.host)
                && !self.network.is_rejected(duke, server.host);
            in_reach
                && server.access == Access::Ours
                && well.is_some_and(|since| self.is_long(since))
        };
        let mut replicas = (0..self.options.nodes).filter(|other| *other != node);
        self.options.nodes > 1 && replicas.all(tells) && self.has_majority(node, silence)
    }
}
