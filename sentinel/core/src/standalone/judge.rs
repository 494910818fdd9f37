//! Failure detection in standalone mode, and the handling of servers' `INFO` replies.
//!
//! An instance is subjectively down (`S_DOWN`) if it has been silent for `down-after-milliseconds`. So is a master that
//! keeps reporting itself as a replica. While a master is subjectively down, this Duke asks the other sentinels, and
//! the master is objectively down (`O_DOWN`) once a quorum agrees. `INFO` replies also reveal restarts, role changes
//! and new replicas.

use std::time::Duration;

use duke_resp::Frame;

use super::{
    Standalone,
    address::{Address, is_host},
    link::purpose::Purpose,
    master::Master,
    server::Server,
};
use crate::{group::evidence::OPINION_PERIOD, info::Follower};

impl Standalone {
    /// Updates which servers and sentinels are down, and publishes the changes.
    pub(super) fn judge(&mut self, master: &mut Master) {
        let now = self.now;
        let is_master = master.server.id;
        for (id, name) in master.judge(now) {
            self.server_event(master, id, name);
            if id == is_master && name == "+sdown" {
                for witness in master.sentinels.values_mut() {
                    witness.opinion.ask_at(now);
                }
            }
        }
        self.judge_sentinels(master);
    }

    fn judge_sentinels(&mut self, master: &mut Master) {
        let now = self.now;
        let down_after = master.settings.down_after;
        let mut changed = Vec::new();
        for (id, witness) in &mut master.sentinels {
            let peer = self.peers.get(&witness.peer);
            let is_silent = peer.is_some_and(|peer| peer.link.is_silent(now, down_after));
            let news = witness.judge(now, is_silent);
            changed.extend(news.map(|name| (id.clone(), name)));
        }
        for (id, name) in changed {
            let payload = self.at_sentinel(master, &id);
            self.event(Some(master), name, &payload);
            if name == "+sdown" {
                // The sentinel may have died in a switchover after demoting the master, which need not close our
                // connection.
                self.refresh_master(master);
            }
        }
    }

    /// Asks the other sentinels whether the master is down, and updates `O_DOWN`.
    pub(super) fn consult(&mut self, master: &mut Master) {
        let now = self.now;
        if master.consults() {
            let due: Vec<u64> = master
                .sentinels
                .values()
                .filter(|witness| witness.opinion.next() <= now)
                .map(|witness| witness.peer)
                .collect();
            let epoch = master.master_change.candidacy().map(|it| it.epoch);
            for peer in due {
                self.ask_opinion(master, peer, epoch);
            }
        }
        let life = self.opinion_life();
        let others = master.sentinels.values();
        let others = others.filter(|witness| witness.opinion.finds_down(now, life));
        let (own, others, quorum) = (
            master.server.down.is_some(),
            others.count(),
            master.quorum(),
        );
        let Some((event, more)) = master.agreement.conclude(now, own, others, quorum) else {
            return;
        };
        let at = self.at_master(master);
        let payload = [at.as_str(), more.as_str()].join(" ");
        self.event(Some(master), event, payload.trim_end());
        if master.agreement.is_reached() {
            for server in master.servers_mut() {
                server.refresh_at(now);
            }
            self.run_queue.wake_master(&master.name);
        }
    }

    /// How long another sentinel's opinion stays valid. As in Sentinel, this is five times `ask-period`.
    pub(super) fn opinion_life(&self) -> Duration {
        self.periods.ask.saturating_mul(5)
    }

    /// Asks one sentinel whether it considers the master down, and for its vote if `epoch` is given.
    pub(super) fn ask_opinion(&mut self, master: &mut Master, peer: u64, epoch: Option<u64>) {
        let by_name = self.settings.sentinel.announce_hostnames;
        let address = &master.server.address;
        let (host, port) = (address.shown(by_name), address.port.to_string());
        let current = epoch.unwrap_or(*self.current_epoch).to_string();
        let id = epoch.map_or_else(|| "*".to_owned(), |_| self.settings.sentinel.id.clone());
        let words = [
            "SENTINEL",
            "is-master-down-by-addr",
            &host,
            &port,
            &current,
            &id,
        ];
        let renamed = master.renamed("SENTINEL").to_owned();
        let words = [&[renamed.as_str()][..], &words[1..]].concat();
        let purpose = Purpose::Opinion(master.name.clone(), epoch);
        self.ask_peer(peer, purpose, &words);
        let next = self.now.after(OPINION_PERIOD.min(self.periods.ask));
        for witness in master.sentinels.values_mut() {
            if witness.peer == peer {
                witness.opinion.ask_at(next);
            }
        }
    }

    /// Records another sentinel's opinion and, if one was requested, its vote.
    pub(super) fn opinion(
        &mut self,
        master: &mut Master,
        peer: u64,
        epoch: Option<u64>,
        reply: &Frame,
    ) {
        let now = self.now;
        let mut known = master.sentinels.values_mut();
        if let Some(witness) = known.find(|witness| witness.peer == peer) {
            witness.opinion.answered(now, reply, epoch.is_some());
        }
    }

    /// Handles a server's reply to `INFO`.
    pub(super) fn info_answered(&mut self, master: &mut Master, id: u64, reply: &Frame) {
        if let Some((server, error)) = master.server_of_mut(id).zip(reply.as_error()) {
            server.info.record_error(error);
        }
        let Some(text) = reply.as_text() else { return };
        let Some(update) = master.record_info(self.now, id, text) else {
            return;
        };
        let (is_master, changed) = (master.server.id == id, update.role_changed);
        let slave = master.server_of(id).is_some_and(|it| it.reports_slave);
        if update.restarted {
            self.server_event(master, id, "+reboot");
        }
        if changed {
            let word = if slave { "slave" } else { "master" };
            let sign = if slave == is_master { "-" } else { "+" };
            if let Some(server) = master.server_of(id) {
                let at = self.at_server(master, server);
                let payload = format!("{at} new reported role is {word}");
                self.event(Some(master), &format!("{sign}role-change"), &payload);
            }
        }
        if let Some(server) = master.server_of_mut(id)
            && let Some(host) = server.followed_name().map(|(host, _)| host.to_owned())
            && let Some(ip) = self.resolve(&host)
        {
            server.learn_name(&host, ip);
        }
        if is_master && !slave {
            self.find_replicas(master);
        }
        if changed && let Some((host, port)) = master.meant_instead().filter(|_| is_master) {
            let (name, address) = (&master.name, self.endpoint(&master.server.address));
            tracing::warn!(
                name,
                address,
                "is a replica of {host} {port}; was {host} {port} meant?"
            );
        }
        self.check_history(master, id);
        master.master_change.heard(id);
        self.reconf_seen(master, id);
        self.abort_stuck_failover(master, id);
        self.merge_aliases(master, id);
    }

    /// Queries the master again if a connected replica reports another replication ID. A master changes its ID when its
    /// first replica connects, and with the old ID that replica would not be recognised as its copy.
    fn check_history(&mut self, master: &mut Master, id: u64) {
        let own = &master.server;
        let knows_better = |replica: &Server| {
            let is_served = replica.follows(&own.address) && replica.in_touch();
            is_served && replica.info.lineage.now != own.info.lineage.now
        };
        if own.id != id && master.server_of(id).is_some_and(knows_better) {
            self.refresh_master(master);
        }
    }

    /// Schedules an immediate `INFO` for the master.
    fn refresh_master(&mut self, master: &mut Master) {
        master.server.refresh_at(self.now);
        self.run_queue.wake_master(&master.name);
    }

    /// Adds the new replicas that the master's `INFO` lists.
    fn find_replicas(&mut self, master: &mut Master) {
        let by_name = self.settings.sentinel.announce_hostnames;
        let mut found = false;
        let names = self.settings.sentinel.resolve_hostnames;
        for Follower { host, port, .. } in master.server.info.replicas.clone() {
            if !is_host(&host, names) {
                continue;
            }
            let ip = self.resolve(&host);
            let address = Address::new(&host, port, ip);
            let known = master
                .servers()
                .any(|server| server.is_at(&address, self.now));
            if known || port == 0 {
                continue;
            }
            let server = Server::new(self.now, self.links.number(), address, by_name, true);
            let id = server.id;
            master.add_replica(server);
            self.server_event(master, id, "+slave");
            found = true;
        }
        if found {
            self.save();
            self.run_queue.wake_master(&master.name);
        }
    }

    /// Updates the progress of a replica that was pointed at the new master.
    fn reconf_seen(&mut self, master: &mut Master, id: u64) {
        let to = master.server.address.clone();
        let Some(server) = master.server_of_mut(id) else {
            return;
        };
        let (follows, in_touch) = (server.follows(&to), server.in_touch());
        for event in server.reconf.advance(follows, in_touch) {
            self.server_event(master, id, event);
        }
    }
}
