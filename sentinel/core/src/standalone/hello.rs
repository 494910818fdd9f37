//! Sends and handles hello messages, through which sentinels discover each other and learn of failovers.
//!
//! Hellos are published on every monitored server, and sent directly to the known sentinels. As in Redis Sentinel, any
//! sender joins the group, and a master with a higher configuration epoch replaces the known one. Hellos with an
//! invalid address or ID, and implausibly high epochs, are ignored. While this Duke's master is down, it may also adopt
//! a [rival](crate::group::rival) that others name for the same epoch.

pub(super) mod duplicate;
pub(super) mod repeat;

use super::{
    Standalone,
    address::{Address, is_host},
    link::purpose::Purpose,
    master::{Master, Term},
    peer::Witness,
    timer::again,
};
use crate::{
    group::{
        hello::{CHANNEL, Hello},
        rival::{Condition, Deadlock, Rival},
    },
    id::LinkId,
    mutation::Mutant,
    outbox::BACKLOG_PAUSE,
};
use duke_resp::Bytes;

/// Whether this can be a sentinel's ID. Redis Sentinel's have forty hexadecimal digits.
fn is_id(text: &str) -> bool {
    !text.is_empty() && text.len() <= 64 && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// The observed state of a rival master while this Duke's own is down.
fn condition(master: &Master, rival: &Address) -> Condition {
    let own = &master.server;
    match master.replicas.values().find(|it| it.address.same(rival)) {
        Some(known) if own.reports_slave && known.reports_slave => Condition::Demoted,
        _ if own.reports_slave && own.follows(rival) => Condition::Followed,
        Some(known) if known.down.is_none() => Condition::Up,
        Some(_) | None => Condition::Down,
    }
}

impl Standalone {
    /// Sends the hellos that are due to this master's servers and sentinels.
    pub(crate) fn send_hellos(&mut self, master: &mut Master) {
        let now = self.now;
        let next = again(now, self.periods.publish);
        if self.outbox.is_backed_up() {
            let switched = master.last_promotion.switched().map(|at| now.since(at));
            let is_news = switched.is_some_and(|since| since <= self.periods.publish);
            let next = if is_news {
                now.after(BACKLOG_PAUSE)
            } else {
                next
            };
            for server in master.servers_mut() {
                server.hello_at(server.next_hello.max(next));
            }
            for witness in master.sentinels.values_mut() {
                witness.hello_at(witness.next_hello.max(next));
            }
            return;
        }
        let by_name = self.settings.sentinel.announce_hostnames;
        let due: Vec<u64> = master
            .servers()
            .filter(|server| server.next_hello <= now && server.command.up().is_some())
            .map(|server| server.id)
            .collect();
        for id in due {
            let local = master.server_of(id).and_then(|server| server.command.up());
            let text = self.hello_text(master, local, by_name);
            let Some(server) = master.server_of_mut(id) else {
                continue;
            };
            server.hello_at(next);
            // During the server's own `FAILOVER`, `PUBLISH` would block, and all commands behind it too.
            let Some(text) = text.filter(|_| !server.info.fails_over) else {
                continue;
            };
            self.ask(master, id, Purpose::Hello, &["PUBLISH", CHANNEL, &text]);
        }
        let mut due = Vec::new();
        for witness in master
            .sentinels
            .values_mut()
            .filter(|it| it.next_hello <= now)
        {
            witness.hello_at(next);
            due.push(witness.peer);
        }
        for peer in due {
            let local = self.peers.get(&peer).and_then(|peer| peer.link.up());
            if let Some(text) = local.and_then(|_| self.hello_text(master, local, by_name)) {
                self.ask_peer(peer, Purpose::Hello, &["PUBLISH", CHANNEL, &text]);
            }
        }
    }

    fn hello_text(
        &mut self,
        master: &Master,
        link: Option<LinkId>,
        by_name: bool,
    ) -> Option<String> {
        let own = &self.settings.sentinel;
        let host = if own.announce_ip.is_empty() {
            self.links.local(link?)?.to_string()
        } else if own.announce_hostnames {
            own.announce_ip.clone()
        } else {
            self.lookup(&own.announce_ip)
                .map_or_else(|| own.announce_ip.clone(), |ip| ip.to_string())
        };
        let current = &master.server.address;
        let hello = Hello {
            host,
            port: self.announced_port(),
            id: own.id.clone(),
            current_epoch: *self.current_epoch,
            name: master.name.clone(),
            master_host: current.shown(by_name),
            master_port: current.port,
            config_epoch: master.term.config_epoch,
        };
        let text = hello.to_string();
        self.announced.record(&text);
        Some(text)
    }

    /// The port that this Duke announces.
    pub(crate) fn announced_port(&self) -> u16 {
        let server = &self.settings.server;
        let tls = server.tls_port != 0
            && (self
                .settings
                .server
                .tls
                .get("tls-replication")
                .is_some_and(|word| word == "yes")
                || server.port == 0);
        match (self.settings.sentinel.announce_port, tls) {
            (0, true) => server.tls_port,
            (0, false) => server.port,
            (port, _) => port,
        }
    }

    /// Queues a received hello, unless it is invalid, a repeat or our own.
    pub(crate) fn take_hello(&mut self, text: &Bytes) {
        if self.knows_hello(text) {
            return;
        }
        let read = str::from_utf8(text).ok().and_then(Hello::read);
        if let Some((hello, mut more)) = read
            && more.next().is_none()
            && hello.id != self.settings.sentinel.id
        {
            self.run_queue.push_hello(hello, text.clone());
        }
    }

    /// Handles another sentinel's `hello`, which was parsed from `text`.
    pub(crate) fn hear(&mut self, master: &mut Master, hello: &Hello, text: &Bytes) {
        let now = self.now;
        let names = self.settings.sentinel.resolve_hostnames;
        let sound = is_host(&hello.host, names)
            && is_host(&hello.master_host, names)
            && is_id(&hello.id)
            && hello.master_port != 0;
        if !sound {
            tracing::warn!(
                ?hello,
                "ignored a hello with an invalid address; host names need resolve-hostnames"
            );
            return;
        }
        let ip = self.resolve(&hello.host);
        let address = Address::new(&hello.host, hello.port, ip);
        self.discover_sentinel(master, &hello.id, &address);
        if let Some(witness) = master.sentinels.get_mut(&hello.id) {
            witness.record_epoch(hello.current_epoch);
        }
        if !self.hear_epoch(master, hello.current_epoch) {
            return;
        }
        let newer = hello.config_epoch > master.term.config_epoch
            || (self.broken.is(Mutant::HearOlderMasters)
                && hello.config_epoch != master.term.config_epoch);
        // Resolve even for the same epoch, because the sender may use a name where this Duke has an IP address.
        let ip = self.resolve(&hello.master_host);
        let to = Address::new(&hello.master_host, hello.master_port, ip);
        if newer && hello.config_epoch <= *self.current_epoch {
            let witness = self.at_sentinel(master, &hello.id);
            if to.same(&master.server.address) {
                let made = |term: &mut Term| term.renew(hello.config_epoch);
                let unsaved = master.term.change(made);
                self.persist(unsaved);
                self.outdone(master);
                if hello.config_epoch >= master.term.leader_epoch {
                    master.ballot.stop_waiting();
                }
                // The server was promoted again, so its earlier `INFO` and its silence no longer count.
                master.server.invalidate_info(now);
                master.server.command.restart_silence(now);
            } else {
                self.event(Some(master), "+config-update-from", &witness);
                self.adopt(master, &to, hello.config_epoch);
            }
        }
        let told_less = hello.config_epoch < master.term.config_epoch;
        let told = to.same(&master.server.address);
        if let Some(witness) = master.sentinels.get_mut(&hello.id) {
            // Two `SENTINEL FAILOVER` commands can create two masters in one epoch.
            let other = (!told).then(|| Address::new(&hello.master_host, hello.master_port, None));
            witness.record_hello(now, hello.config_epoch, other);
            if told_less && now.since(witness.next_hello) < self.periods.publish {
                // Update a sentinel with an older configuration now, ahead of the next period.
                witness.hello_at(now);
            }
        }
        self.note_hello(master, hello, text);
        self.join_majority(master);
    }

    /// Adopts a [rival](crate::group::rival) master, if one prevails.
    fn join_majority(&mut self, master: &mut Master) {
        let master_change = &master.master_change;
        let idle = master_change.leads().is_none() && master_change.following().is_none();
        // Keep a healthy master. It may come from a `SENTINEL MONITOR` that the others have not received yet.
        let Some(down) = master.server.down.filter(|_| idle) else {
            return;
        };
        let now = self.now;
        let life = self.periods.publish.saturating_mul(2);
        let (own, epoch) = (&master.server.address, master.term.config_epoch);
        let witnesses = master.sentinels.values();
        let fresh = witnesses.filter(|it| now.since(it.last_hello) <= life);
        let allies = fresh
            .clone()
            .filter(|it| it.believes == Some(epoch))
            .count();
        let named = |witness: &Witness| {
            let (made, address) = witness.differs.clone()?;
            (made == epoch).then_some(address)
        };
        let all: Vec<Address> = fresh.filter_map(named).collect();
        let agreed = all.iter().find(|one| {
            let rival = Rival {
                named_by: all.iter().filter(|other| other.same(one)).count(),
                majority: master.majority(),
                deadlock: Some(Deadlock {
                    condition: condition(master, one),
                    is_first: (&one.host, one.port) < (&own.host, own.port),
                    heard: all.len().saturating_add(allies),
                    allies,
                    is_overdue: now.since(down) > master.settings.failover_timeout,
                }),
            };
            rival.prevails()
        });
        if let Some(to) = agreed.cloned() {
            let ip = self.resolve(&to.host);
            let to = Address::new(&to.host, to.port, ip);
            self.adopt(master, &to, epoch);
        }
    }

    /// Adds the sentinel `id`, or updates its address. A new ID replaces any other sentinel at that address.
    pub(crate) fn discover_sentinel(&mut self, master: &mut Master, id: &str, address: &Address) {
        let known = master.sentinels.get(id).map(|witness| witness.peer);
        let at = known.and_then(|peer| self.peers.get(&peer));
        if at.is_some_and(|peer| peer.address.same(address)) {
            return;
        }
        if let Some(peer) = known {
            let payload = format!(
                "{} ip {} port {} for {id}",
                self.at_master(master),
                self.host(address),
                address.port
            );
            self.event(Some(master), "+sentinel-address-switch", &payload);
            let old = self.peers.get_mut(peer).map(|peer| {
                peer.relocate(self.now, address.clone());
                peer.link.id()
            });
            if let Some(Some(link)) = old {
                self.disconnect(link);
            }
            self.save();
            return;
        }
        self.displace(master, id, address);
        let peer = self.join_peer(&master.name, id, address);
        master.add_sentinel(self.now, id, peer);
        let payload = self.at_sentinel(master, id);
        self.event(Some(master), "+sentinel", &payload);
        self.save();
    }

    /// Removes the sentinels that were known at this address under another ID.
    fn displace(&mut self, master: &mut Master, id: &str, address: &Address) {
        let stale: Vec<(u64, String)> = self
            .peers
            .iter()
            .filter(|(_, peer)| peer.id != id && peer.address.same(address))
            .map(|(number, peer)| (*number, peer.id.clone()))
            .collect();
        for (number, stale) in stale {
            if master.sentinels.contains_key(&stale) {
                let payload = self.at_sentinel(master, &stale);
                self.event(Some(master), "+sentinel-invalid-addr", &payload);
                master.remove_sentinel(&stale);
            }
            for other in self.masters.values_mut() {
                other.remove_sentinel(&stale);
            }
            self.drop_peer(number);
        }
    }
}
