//! Looks for signs that a silent master is still running, and delays its failover if there are any.
//!
//! A server answers nothing while it forks or runs a slow command, and replacing it would cost more than waiting. While
//! the master is silent, this Duke therefore opens TCP connections to its host, polls the replicas to see whether their
//! offsets still advance, and records `BUSY` replies and the agent's reports that the process is using CPU. Each such
//! sign is a [veto](crate::group::veto), which extends the timeout by a bounded amount.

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
    /// Since when it has been silent. `None` once it is down for silence or a lost role, which no veto reverses. A
    /// server that is down because its process is gone is still timed, because silence is the stronger evidence.
    pub(super) fn suspected(&self) -> Option<Time> {
        let is_judged = self.down.is_some() && !self.evidence.may_become_silence();
        self.link.silent_since().filter(|_| !is_judged)
    }

    /// How long it may be silent before it is marked as down.
    pub(super) fn allowance(&self, patience: Patience) -> Duration {
        match self.suspected() {
            Some(_) => self.waited(patience),
            None => self.latency.timeout(patience.down_after),
        }
    }

    /// Whether its silence has exceeded the allowance, or its process is gone.
    pub(crate) fn is_absent(&self, now: Time, patience: Patience) -> bool {
        self.contact.is_gone() || self.link.is_silent(now, self.allowance(patience))
    }

    /// The timeout for its current or most recent silence, including vetoes.
    pub(crate) fn waited(&self, patience: Patience) -> Duration {
        match self.vetoes.allowance(patience) {
            (span, Some(_)) => span,
            (_, None) => self.latency.timeout(patience.down_after),
        }
    }

    /// Whether the link has been silent for so long that a new connection should be tried.
    pub(crate) fn is_link_stale(&self, now: Time, patience: Patience) -> bool {
        let waited = match self.down {
            None => self.vetoes.link_patience(patience),
            Some(_) => patience.down_after,
        };
        self.link.is_stale(now, waited)
    }

    /// Whether it may merely be stalled. A server that closes connections or returns errors is not, unless it is at
    /// `maxclients`.
    fn may_be_stalled(&self) -> bool {
        let has_spoken = self.link.refusal.is_some() || self.link.replied > self.link.answered;
        self.is_saturated || (self.contact == Contact::Usual && !has_spoken)
    }

    /// Handles a reply to `PING`. `master` holds the timeouts if this server is the master. Only the master gets a
    /// longer timeout for a running script, or a shorter one for fast replies.
    pub(crate) fn ponged(&mut self, now: Time, reply: &Frame, master: Option<Patience>) {
        let is_busy = reply
            .as_error()
            .is_some_and(|text| text.starts_with(b"BUSY"));
        let waited = now.since(self.link.silent_since().unwrap_or(now));
        if self.record_pong(now, reply) {
            if self.vetoes.is_any() {
                // The server was stalled, and its other replies are about to arrive. Without the veto they would count
                // as overdue.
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
    /// The limits on a server's silence.
    pub(crate) fn patience(&self) -> Patience {
        let settings = self.master_settings();
        Patience {
            down_after: settings.down_after,
            ceiling: settings.failover_timeout,
        }
    }

    /// When to probe the silent master's host next.
    pub(crate) fn host_probe_deadline(&self) -> Option<Time> {
        let (master, down_after) = (self.master()?, self.master_settings().down_after);
        let timeout = master.latency.timeout(down_after);
        Some(master.vetoes.next_host_probe(master.suspected()?, timeout))
    }

    /// Records the vetoes for a silent master, publishes `+veto`, and starts the next probe when it is due.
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
            // New clients can fill the listen queue of a stalled server. Its agent has a separate queue, so later
            // probes try that too.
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

    /// Handles a probe that the server's host refused.
    pub(crate) fn host_refused(&mut self, address: SocketAddr) {
        let is_awaited = |node: &&mut Node| node.suspected().is_some();
        if let Some(node) = self.nodes.get_mut(&address).filter(is_awaited) {
            node.vetoes.note_refusal();
        }
    }

    /// Handles a probe that the server's host accepted.
    pub(crate) fn host_answered(&mut self, address: SocketAddr, link: LinkId) {
        self.links.close(&mut self.outbox, link);
        let is_master = self.durable.master == Some(address);
        let is_awaited = |node: &&mut Node| is_master && node.suspected().is_some();
        if let Some(node) = self.nodes.get_mut(&address).filter(is_awaited) {
            node.vetoes.note_host(true);
        }
    }
}
