//! Finds out what speaks for a silent master ([`crate::group::veto`]): knocks at its host, and asks its replicas how far they are.

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

use super::Node;
use crate::{
    group::{
        evidence::Contact,
        veto::{Patience, Veto, streamed},
    },
    id::LinkId,
    managed::{Managed, link::Owner, settings::AGENT_PORT},
    mutation::Mutant,
    time::Time,
};

impl Node {
    /// Since when it has been silent, unless it was found down for that: no veto takes that back. One that is down because it
    /// is gone may still become silent, which is stronger evidence.
    pub(super) fn suspected(&self) -> Option<Time> {
        let is_judged = self.down.is_some() && !self.evidence.may_become_silence();
        self.link.silent_since().filter(|_| !is_judged)
    }

    /// For how long it may be silent.
    pub(super) fn allowance(&self, patience: Patience) -> Duration {
        match self.suspected() {
            Some(_) => self.waited(patience),
            None => self.latency.timeout(patience.down_after),
        }
    }

    /// Whether it has been silent for longer than that, or its process is gone.
    pub(crate) fn is_absent(&self, now: Time, patience: Patience) -> bool {
        self.contact.is_gone() || self.link.is_silent(now, self.allowance(patience))
    }

    /// For how long it is waited for in its present silence, or was.
    pub(crate) fn waited(&self, patience: Patience) -> Duration {
        match self.vetoes.allowance(patience) {
            (span, Some(_)) => span,
            (_, None) => self.latency.timeout(patience.down_after),
        }
    }

    /// Whether a new connection may hear what the present one does not.
    pub(crate) fn is_link_stale(&self, now: Time, patience: Patience) -> bool {
        let waited = match self.down {
            None => self.vetoes.link_patience(patience),
            Some(_) => patience.down_after,
        };
        self.link.is_stale(now, waited)
    }

    /// Whether it may only be stalled: who ends connections, or answers with refusals, is not.
    fn may_be_stalled(&self) -> bool {
        let has_spoken = self.link.refusal.is_some() || self.link.replied > self.link.answered;
        self.is_saturated || (self.contact == Contact::Usual && !has_spoken)
    }

    /// It answered PING; `master` is how long it may be silent, if it is the master. A script speaks only for that one: nobody
    /// waits for a replica that runs one, and none is missed before down-after.
    pub(crate) fn ponged(&mut self, now: Time, reply: &Frame, master: Option<Patience>) {
        let is_busy = reply
            .as_error()
            .is_some_and(|text| text.starts_with(b"BUSY"));
        let waited = now.since(self.link.silent_since().unwrap_or(now));
        if self.record_pong(now, reply) {
            if self.vetoes.is_any() {
                // It stood still, and the other answers are right behind this one: without the veto they would be overdue.
                self.link.redate_pings(now);
            }
            self.vetoes.reset();
            if let Some(patience) = master {
                self.latency.note(waited, patience.down_after);
            } else {
                self.replica_answered();
            }
        } else if let Some(since) = self.suspected().filter(|_| is_busy && master.is_some()) {
            self.vetoes.note_work(now.since(since), Veto::Busy);
        }
    }
}

impl Managed {
    /// How long data nodes may be silent.
    pub(crate) fn patience(&self) -> Patience {
        let settings = self.master_settings();
        Patience {
            down_after: settings.down_after,
            ceiling: settings.failover_timeout,
        }
    }

    /// When the master's silence is to be looked into next.
    pub(crate) fn host_probe_deadline(&self) -> Option<Time> {
        let (master, down_after) = (self.master()?, self.master_settings().down_after);
        let timeout = master.latency.timeout(down_after);
        Some(master.vetoes.next_host_probe(master.suspected()?, timeout))
    }

    /// Takes note of what speaks for a silent master, tells of it, and asks again when that is due.
    pub(crate) fn probe_host(&mut self) {
        let (now, patience) = (self.now, self.patience());
        let suspected = self
            .master()
            .and_then(|it| Some((it.address, it.suspected()?)));
        let Some((address, since)) = suspected.filter(|(_, since)| *since < now) else {
            return;
        };
        let heeds = !self.broken.is(Mutant::IgnoreVetoes);
        let is_due = self.host_probe_deadline().is_some_and(|due| due <= now);
        let replicas = self.nodes.values().filter(|node| node.address != address);
        let worked = streamed(replicas.map(|it| it.advanced.filter(|_| it.replicates(address))));
        let reached = self.reach(address);
        let Some(master) = self.nodes.get_mut(&address) else {
            return;
        };
        if let Some(at) = worked.filter(|_| heeds) {
            master
                .vetoes
                .note_work(at.since(since), Veto::StreamsAdvance);
        }
        let may_be_stalled = master.may_be_stalled() && heeds;
        if !may_be_stalled {
            master.vetoes.note_host(false);
        }
        let knocks = may_be_stalled && !master.vetoes.has_host_answered();
        let news = master.vetoes.news(now.since(since), patience);
        if is_due {
            // Clients that go on coming fill the queue of a server that stands still. Its agent has one of its own.
            let agent = SocketAddr::new(address.ip(), AGENT_PORT);
            let agent = master.vetoes.is_knock_unheard().then_some(agent);
            master.vetoes.probe_host(now);
            for door in agent.into_iter().chain([reached]).filter(|_| knocks) {
                self.links
                    .knock(&mut self.outbox, Owner::Host(address), door);
            }
            let replicas = self.nodes.values_mut().filter(|it| it.replicates(address));
            replicas.for_each(|node| node.refresh_at(now));
        }
        if let Some(veto) = news {
            self.publish_master("+veto", veto.remark());
        }
    }

    /// An agent reports that the process with this run id is computing. For the master, that counts like a `BUSY` reply.
    pub(crate) fn process_computes(&mut self, run_id: &str) {
        let master = self.durable.master.and_then(|at| self.nodes.get_mut(&at));
        if let Some(master) = master.filter(|it| !run_id.is_empty() && it.info.run_id == run_id)
            && let Some(since) = master.suspected()
        {
            master.vetoes.note_work(self.now.since(since), Veto::Busy);
        }
    }

    /// A node's host refused the connection by which it was knocked at.
    pub(crate) fn host_refused(&mut self, address: SocketAddr) {
        let is_awaited = |node: &&mut Node| node.suspected().is_some();
        if let Some(node) = self.nodes.get_mut(&address).filter(is_awaited) {
            node.vetoes.note_refusal();
        }
    }

    /// A node's host took the connection by which it was knocked at.
    pub(crate) fn host_answered(&mut self, address: SocketAddr, link: LinkId) {
        self.links.close(&mut self.outbox, link);
        let is_master = self.durable.master == Some(address);
        let is_awaited = |node: &&mut Node| is_master && node.suspected().is_some();
        if let Some(node) = self.nodes.get_mut(&address).filter(is_awaited) {
            node.vetoes.note_host(true);
        }
    }
}
