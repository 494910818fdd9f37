//! Polls the data servers with `INFO`, and updates the group's state from the replies.
//!
//! A server in its expected role is polled once a second, and more often while it is syncing or the master is failing
//! or being replaced. The replies reveal restarts, role changes and the replication history. What cannot be learned
//! again after the master has died is persisted: its run ID, the history and, in groups with witnesses, which replicas
//! had caught up.

use std::{net::SocketAddr, ops::Range, time::Duration};

use duke_resp::Frame;

use super::{Context, Node, Tls};
use crate::{
    group::{
        evidence::pause_of_doubt,
        master_change::POLL,
        observed_state::{DataState, Follows, Process},
    },
    info::{self, Info},
    managed::{Managed, durable::Durable, link::purpose::Purpose},
    mutation::Mutant,
    time::Time,
};

/// The `INFO` interval for a server in its expected role.
const INFO_PERIOD: Duration = Duration::from_secs(1);
/// The `INFO` interval while a server or the group is changing.
const INFO_QUICK: Duration = Duration::from_millis(100);

impl Node {
    /// The interval in which the server produced its `INFO`: from the request until `now`, as offsets from the clock's
    /// origin.
    pub(crate) fn said_before(&self, now: Time) -> Range<Duration> {
        self.asked.since(Time::default())..now.since(Time::default())
    }
}

impl Managed {
    /// Requests `INFO` from each server that is due.
    pub(crate) fn refresh_info(&mut self) {
        let is_due = |node: &Node| node.link.reached().is_some() && node.next_info <= self.now;
        for address in self.nodes.select(is_due) {
            let is_settled = self
                .nodes
                .get(&address)
                .is_some_and(|node| self.is_settled(node));
            let next = if self.master_change.hurries(address) {
                if self.postpone_poll(address) {
                    continue;
                }
                self.now.after(POLL)
            } else if is_settled {
                self.next_turn(address)
            } else {
                self.now.after(INFO_QUICK)
            };
            self.request_info(address, next);
        }
    }

    /// Whether a server has its expected role, has caught up, and no master change is running.
    fn is_settled(&self, node: &Node) -> bool {
        match self.durable.master.filter(|_| !self.master_change.is_on()) {
            Some(master) if master == node.address => node.is_master(),
            Some(master) => node.replicates(master) && node.lacks.is_none(),
            None => false,
        }
    }

    /// When to poll a settled server next. Replicas are polled sooner while the master is silent or down, because only
    /// they can show what it writes.
    fn next_turn(&self, node: SocketAddr) -> Time {
        let beat = self.now.beat(INFO_PERIOD);
        match self.master().filter(|master| master.address != node) {
            Some(master) if master.down.is_some() => self.now.after(INFO_QUICK),
            Some(master) if master.vetoes.is_probed() => self
                .host_probe_deadline()
                .map_or(beat, |next| next.min(beat)),
            Some(_) | None => beat,
        }
    }

    /// Requests `INFO` from a server now, and schedules the following request for `next`.
    pub(crate) fn request_info(&mut self, address: SocketAddr, next: Time) {
        self.request_cluster_state(address);
        self.ask_node(address, Purpose::Info(self.now), &["INFO"]);
        if let Some(node) = self.nodes.get_mut(&address) {
            node.refresh_at(next);
        }
    }

    /// Invalidates a server's `INFO`, because it predates a change.
    pub(crate) fn invalidate_info(&mut self, address: SocketAddr) {
        if let Some(node) = self.nodes.get_mut(&address) {
            node.invalidate(self.now);
        }
    }

    /// Makes an `INFO` request to the master due now.
    pub(crate) fn refresh_master(&mut self) {
        if let Some(master) = self.durable.master.and_then(|at| self.nodes.get_mut(&at)) {
            master.refresh_at(self.now);
        }
    }

    /// Handles a server's reply to the `INFO` that was requested at `asked`.
    pub(crate) fn info_answered(&mut self, address: SocketAddr, asked: Time, reply: &Frame) {
        if let Some((node, error)) = self.nodes.get_mut(&address).zip(reply.as_error()) {
            node.info.record_error(error);
        }
        let Some(text) = reply.as_text() else { return };
        let mut read = info::read(text);
        self.translate_info(address, &mut read);
        let by_tls = self.name_master(&mut read);
        let is_master = self.durable.master == Some(address);
        let context = Context {
            now: self.now,
            asked,
            master: self.durable.master,
            is_master_up: self.master_down().is_none(),
            process: &self.durable.process,
            is_aside: !is_master && self.is_aside(&read),
            has_caught_up: self.has_caught_up(address, &read),
            tls: Tls {
                by_node: by_tls,
                by_group: self.encrypts_links(),
            },
        };
        let is_chained = self.is_master_chained();
        let Some(node) = self.nodes.get_mut(&address) else {
            return;
        };
        let update = node.record_info(read, context);
        let mut needs_master = update.is_unmeasured;
        if update.tells_history && !is_chained {
            let ago = Time::from_millis(node.unheard_seconds().saturating_mul(1000));
            let (info, heard) = (&node.info, self.now.since(ago));
            let asked_again = node.next_info.max(self.now).since(Time::default());
            needs_master |=
                self.history
                    .told_by_replica(&info.lineage, info.offset, heard, asked_again);
        }
        if node.is_master() && node.data_state == DataState::Former {
            // A former master may have accepted writes that no other server has.
            self.history.told_by_former_master(&node.info);
        }
        if update.is_unmeasured
            && let Some(master) = self.durable.master.and_then(|at| self.nodes.get_mut(&at))
        {
            // A reply already in flight may predate the last write that the server confirmed before its restart.
            master.link.ignore_pending(Purpose::is_info);
        }
        if needs_master {
            self.refresh_master();
        }
        self.refresh_witness(address);
        self.follow_snapshot(address);
        if is_master {
            self.accounts.forget_hang_up();
            self.master_informed(address, update.process);
            if !self.master_role.is_lost() {
                self.last_copy.master_answered();
            }
        } else if update.process == Process::Other {
            self.publish_node("+reboot", address);
        }
        if update.role_changed {
            self.publish_node("+role-change", address);
        }
        self.remember_caught_up(address);
        self.cluster_state_recorded(address);
        self.master_change.heard(address);
    }

    /// Whether the master has become another server's replica. Its own replicas then report that server's replication
    /// ID, which must not be recorded as the group's history.
    fn is_master_chained(&self) -> bool {
        // A disconnected master may have been promoted again since its last `INFO`.
        let master = self.master().filter(|master| master.link.up().is_some());
        let follows = master.map(|master| Follows::of(&master.info.role));
        self.master_role.is_lost() && follows == Some(Follows::Another)
    }

    /// Whether the process behind this `INFO` is known to have caught up. Either that is recorded, or a leader has set
    /// it aside, which leaders do only with witnesses.
    fn has_caught_up(&self, address: SocketAddr, info: &Info) -> bool {
        let is_first = |node: &Node| node.info.run_id.is_empty() && !info.role.is_blank();
        let is_trusted = self.broken.is(Mutant::TrustUnseenProcesses)
            && self.nodes.get(&address).is_some_and(is_first);
        self.durable.has_caught_up(address, &info.run_id)
            || info.role.mark().is_some()
            || is_trusted
    }

    /// Whether a server's process, as last seen, has every write that was confirmed at its address before it started.
    pub(crate) fn is_caught_up(&self, node: &Node) -> bool {
        let is_restarted_master =
            self.durable.master == Some(node.address) && self.master_role.is_lost();
        self.is_settled(node) && !is_restarted_master
    }

    /// Persists that a process has caught up, in groups with witnesses. Skipped while the master is down, so that an
    /// election does not wait for this write.
    fn remember_caught_up(&mut self, address: SocketAddr) {
        let is_wanted = self.master_settings().witnesses > 0 && self.master_down().is_none();
        let node = self.nodes.get(&address).filter(|_| is_wanted);
        if let Some(Node { info, .. }) = node.filter(|node| self.is_caught_up(node))
            && self.durable.is_newly_caught_up(address, &info.run_id)
        {
            let run_id = &info.run_id;
            let record = |state: &mut Durable| state.record_caught_up(address, run_id);
            let unsaved = self.durable.change(record);
            self.persist(unsaved);
        }
    }

    /// Polls a replica again soon if it still reports a link to a master that is gone. It may not have noticed yet.
    fn refresh_witness(&mut self, replica: SocketAddr) {
        let soon = self
            .death_told()
            .and_then(|asked| pause_of_doubt(self.now, asked));
        if let (Some(soon), Some(master)) = (soon, self.durable.master)
            && let Some(node) = self.nodes.get_mut(&replica)
            && node.is_served_by(master)
        {
            node.refresh_at(node.next_info.min(self.now.after(soon)));
        }
    }

    /// Updates the master's role and history from its `INFO`. `process` is whether the reply came from the known
    /// process.
    fn master_informed(&mut self, address: SocketAddr, process: Process) {
        let now = self.now;
        let Some(node) = self.nodes.get(&address) else {
            return;
        };
        let was_lost = self.master_role.is_lost();
        let follows = Follows::of(&node.info.role);
        self.master_role.told(now, process, follows);
        // Every server starts as a replica. If a restarted one is a master, a leader that this Duke has not heard from
        // has promoted it again, and its current data is the group's data.
        if node.is_master() {
            let (info, said) = (&node.info.clone(), node.said_before(now));
            self.history
                .told_by_master(&info.lineage, info.offset, said);
            self.nodes.measure_lacks(info);
            let tls_port = self.settings.tls.as_ref().map(|tls| tls.node_port);
            self.nodes.record_hearsay(info, tls_port);
            if !self.master_role.is_lost() {
                self.remember_process();
                self.remember_history();
            }
        }
        // Following another server does not imply a restart.
        let has_restarted = process == Process::Other || follows != Follows::Another;
        if self.master_role.is_lost() && !was_lost && has_restarted {
            self.publish_node("+reboot", address);
        }
    }

    /// Persists the history if a restart of this Duke would otherwise lose the replication ID, or the knowledge that a
    /// replica lags. Skipped during an election, which needs the disk.
    fn remember_history(&mut self) {
        if self.master_change.is_on() || self.waits_for_another() {
            return;
        }
        let nodes = self.nodes.values();
        let positions = nodes.map(|node| self.history.extent(&node.info).unwrap_or(0));
        let saved = self.durable.history.as_ref();
        let record = self.history.record();
        if record.is_some_and(|record| saved.is_none_or(|saved| record.adds_to(saved, positions))) {
            self.persist_history();
        }
    }

    /// Persists the master's run ID and configuration file if they have changed.
    pub(crate) fn remember_process(&mut self) {
        let Some(Node { address, info, .. }) =
            self.durable.master.and_then(|at| self.nodes.get(&at))
        else {
            return;
        };
        let (run_id, file) = (&info.run_id, &info.config_file);
        if self.durable.is_other_process(run_id, file) {
            let record = |state: &mut Durable| state.record_master(*address, run_id, file);
            let unsaved = self.durable.change(record);
            self.persist(unsaved);
        }
    }
}
