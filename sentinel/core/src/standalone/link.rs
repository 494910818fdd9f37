//! Maintains the connections of standalone mode, and schedules their periodic PING and `INFO` requests.
//!
//! Each server has one connection for commands and one that subscribes to hellos. Each other sentinel has a single
//! connection, shared by all masters. Polling speeds up while a server is suspect or a failover runs. A silent
//! connection is replaced, in case only the connection has failed.

mod login;
pub(super) mod purpose;
mod reply;
mod request;

use std::time::Duration;

use self::purpose::Purpose;
use super::{
    Standalone,
    master::Master,
    server::{INFO_UNSETTLED, Server},
    timer::{Sleeper, again},
};

use crate::{
    group::master_change::POLL, id::LinkId, input::LinkError, link::Link, output::Output,
    time::Time,
};

/// The `INFO` period during an outage or a master change.
const INFO_QUICK: Duration = Duration::from_millis(100);

/// What a connection is used for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Owner {
    /// Commands to a server, identified by its master's name and its ID.
    Command(String, u64),
    /// The hello subscription on a server, identified in the same way.
    PubSub(String, u64),
    /// Commands to another sentinel.
    Peer(u64),
}

/// How long a connection may be silent before it is replaced. As in Sentinel, this is half of down-after, so that a new
/// one is tried before the peer counts as down.
fn renewal(down_after: Duration) -> Duration {
    down_after.checked_div(2).unwrap_or_default()
}

impl Standalone {
    /// Connects to, pings and queries the master and its replicas, where that is due.
    pub(super) fn tend(&mut self, master: &mut Master) {
        let ids: Vec<u64> = master.servers().map(|server| server.id).collect();
        for id in ids {
            self.tend_command(master, id);
            self.tend_pubsub(master, id);
            let is_due = |it: &Server| it.command.up().is_some() && it.next_info <= self.now;
            if master.server_of(id).is_some_and(is_due) {
                self.request_info(master, id);
            }
        }
    }

    fn tend_command(&mut self, master: &mut Master, id: u64) {
        let now = self.now;
        let down_after = master.settings.down_after;
        let quick = master.ping_period(self.periods.ping);
        let hurries = id == master.server.id || master.is_in_doubt(now, quick);
        let slow = self.periods.ping.min(down_after);
        let ping = master.renamed("PING").to_owned();
        let Some((name, server)) = master.named_server_of_mut(id) else {
            return;
        };
        let period = if hurries || server.is_in_doubt(now, quick) {
            // The last PING may have been scheduled with the slow period.
            server.command.hurry(now, quick);
            quick
        } else {
            slow
        };
        let (links, outbox) = (&mut self.links, &mut self.outbox);
        if server.command.is_stale(now, renewal(down_after)) {
            links.renew(outbox, now, &mut server.command);
            server.invalidate_info(now);
        }
        let owner = || Owner::Command(name.to_owned(), id);
        let to = (owner, server.address.socket());
        let connects = links.connect(outbox, now, &mut server.command, to);
        let ping = (Purpose::Ping, ping.as_str());
        links.ping(outbox, now, &mut server.command, ping, again(now, period));
        if connects && server.address.is_name() {
            let host = server.address.host.clone();
            self.resolve(&host);
        }
    }

    fn tend_pubsub(&mut self, master: &mut Master, id: u64) {
        let now = self.now;
        let silence = self.periods.publish.saturating_mul(3);
        let age = self.periods.reconnect;
        let Some((name, server)) = master.named_server_of_mut(id) else {
            return;
        };
        let (links, outbox) = (&mut self.links, &mut self.outbox);
        // Our own hellos come back on this connection, so a working one is never silent.
        let silent = now.since(server.heard) > silence && server.pubsub.stood_for(now) > age;
        if server.pubsub.is_ignored(now) || (silent && server.pubsub.up().is_some()) {
            links.renew(outbox, now, &mut server.pubsub);
        }
        // Subscribe only once the command connection works.
        if server.command.up().is_some() {
            let owner = || Owner::PubSub(name.to_owned(), id);
            let to = (owner, server.address.socket());
            links.connect(outbox, now, &mut server.pubsub, to);
        }
    }

    /// Requests a server's `INFO` now, and disregards replies to earlier requests.
    pub(super) fn request_info_anew(&mut self, master: &mut Master, id: u64) {
        if let Some(server) = master.server_of_mut(id) {
            server.invalidate_info(self.now);
        }
        self.request_info(master, id);
    }

    /// Requests a server's `INFO` now.
    pub(super) fn request_info(&mut self, master: &mut Master, id: u64) {
        self.ask(master, id, Purpose::Info, &["INFO"]);
        let next = again(self.now, self.info_period(master, id));
        if let Some(server) = master.server_of_mut(id) {
            server.refresh_at(next);
        }
    }

    /// The time until a server's next `INFO`.
    fn info_period(&self, master: &Master, id: u64) -> Duration {
        let Some(server) = master.server_of(id) else {
            return self.periods.info;
        };
        let busy = master.agreement.is_reached() || master.master_change.is_on();
        let is_master = master.server.id == id;
        let settled = if is_master {
            !server.reports_slave
        } else {
            server.reports_slave && server.in_touch() && server.follows(&master.server.address)
        };
        let target = master.master_change.target();
        let period = if master.master_change.hurries(id) {
            POLL
        } else if busy && (!is_master || target == Some(id)) {
            INFO_QUICK
        } else if settled {
            self.periods.info
        } else {
            INFO_UNSETTLED
        };
        period.min(self.periods.info)
    }

    /// Connects to and pings another sentinel, where that is due.
    pub(super) fn tend_peer(&mut self, number: u64) {
        let now = self.now;
        let Some(peer) = self.peers.get(&number) else {
            return;
        };
        let masters = peer
            .masters
            .iter()
            .filter_map(|name| self.masters.get(name));
        let down_after = masters.map(|master| master.settings.down_after).min();
        let down_after = down_after.unwrap_or(self.periods.down_after);
        let period = self.periods.ping.min(down_after);
        let Some(peer) = self.peers.get_mut(number) else {
            return;
        };
        peer.tolerate(down_after);
        let (links, outbox) = (&mut self.links, &mut self.outbox);
        if peer.link.is_stale(now, renewal(down_after)) {
            links.renew(outbox, now, &mut peer.link);
        }
        let to = (|| Owner::Peer(number), peer.address.socket());
        let connects = links.connect(outbox, now, &mut peer.link, to);
        let ping = (Purpose::Ping, "PING");
        links.ping(outbox, now, &mut peer.link, ping, again(now, period));
        self.timers.set(Sleeper::Peer(number), peer.link.deadline());
        if connects && peer.address.is_name() {
            let host = peer.address.host.clone();
            self.resolve(&host);
        }
        self.check_permission(number);
    }

    /// Closes a connection and handles it as lost, so that it is reopened if it is still needed.
    pub(super) fn disconnect(&mut self, link: LinkId) {
        if self.links.owner(link).is_some() {
            self.outbox.overtake(Output::Disconnect { link });
            self.link_down(link, LinkError::Closed);
        }
    }

    /// Closes both connections to a server.
    pub(super) fn close_links(&mut self, server: &Server) {
        let both = [server.command.id(), server.pubsub.id()];
        for link in both.into_iter().flatten() {
            self.close_link(link);
        }
    }

    /// Closes a connection without informing its owner.
    pub(super) fn close_link(&mut self, link: LinkId) {
        self.links.close(&mut self.outbox, link);
    }

    pub(super) fn link_down(&mut self, id: LinkId, error: LinkError) {
        let Some(owner) = self.links.ended(id) else {
            return;
        };
        tracing::debug!(?owner, ?error, "lost a link");
        let (now, slowest) = (self.now, self.periods.ping);
        let link = self.link(&owner);
        let stood = link.is_some_and(|link| link.down(&owner, now, error, slowest));
        self.wake(&owner);
        if let Owner::Command(name, id) = owner {
            self.with(&name, |duke, master| {
                if let Some(server) = master.server_of_mut(id) {
                    server.invalidate_info(now);
                }
                duke.decide(master, |master_change, now, group| {
                    master_change.link_lost(now, group, id, stood);
                });
            });
        }
    }

    /// When a master must next be processed.
    pub(super) fn master_deadline(&self, master: &Master) -> Option<Time> {
        let down_after = master.settings.down_after;
        let expiry = |link: &Link<Purpose>, down: Option<Time>| {
            let expiry = link.silence_counts(down_after);
            expiry.filter(|_| down.is_none())
        };
        let servers = master.servers().flat_map(|server| {
            let up = server.command.up().is_some();
            [
                server.command.deadline(),
                server
                    .pubsub
                    .deadline()
                    .filter(|_| up && server.pubsub.up().is_none()),
                expiry(&server.command, server.down),
                up.then_some(server.next_info),
                up.then_some(server.next_hello),
            ]
        });
        let asks = master.consults();
        let sentinels = master.sentinels.values().flat_map(|witness| {
            let peer = self.peers.get(&witness.peer);
            let up = peer.is_some_and(|peer| peer.link.up().is_some());
            [
                peer.and_then(|peer| expiry(&peer.link, witness.down)),
                (up && asks).then(|| witness.opinion.next()),
                up.then_some(witness.next_hello),
            ]
        });
        let own = [
            Self::election_deadline(master),
            self.failover_deadline(master),
            master.last_promotion.cut().map(|cut| cut.until),
        ];
        servers.chain(sentinels).chain(own).flatten().min()
    }
}
