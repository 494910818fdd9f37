//! Executes failovers and switchovers in managed mode.
//!
//! [`MasterChange`] is the state machine that decides each step, and performs no I/O. This module gives it a view of
//! the group, and turns its steps into commands such as `CLIENT PAUSE` and `REPLICAOF`.
//!
//! It also records every new master, whether this Duke promoted it or learned of it from a peer or the operator. The
//! master is persisted before clients receive `+switch-master`, and queued commands that name the previous master are
//! withdrawn.

pub(super) mod account;
mod appraisal;
pub(super) mod last_copy;
mod objection;
mod repointing;
mod reserve;

use std::{net::SocketAddr, time::Duration};

use crate::{
    group::{
        choice::{GroupView, Order, Terms},
        history::Record,
        last_promotion::Origin,
        ledger::Unsaved,
        master_change::{
            Cause, MasterChange, ORDER_PATIENCE, POLL, SELECTION_PATIENCE, Step,
            cut::Old,
            transaction::{self, Besides},
        },
    },
    input::LinkError,
    managed::{Managed, link::purpose::Purpose, node::Node},
    time::millis,
};

/// The longest single pause of clients' writes during a switchover. Duke's own requests are not paused.
const HOLD: Duration = Duration::from_millis(500);
/// How long a server may take to become master.
const PROMOTION_PATIENCE: Duration = Duration::from_secs(2);

impl Managed {
    /// Advances the running master change, if any, as far as it can go now.
    pub(crate) fn fail_over(&mut self) {
        while self.master_change.is_on() && self.decide(MasterChange::advance) {}
    }

    pub(crate) fn group_view(&self, master: SocketAddr) -> GroupView<'_, SocketAddr> {
        // A Duke that has not received the list of servers cannot know whether another one has more data, so it
        // considers none.
        let is_told = !self.durable.roster.nodes().is_empty();
        let nodes = self.nodes.values().filter(|_| is_told);
        let needed_witnesses = self.master_settings().witnesses;
        let needed_witnesses = usize::try_from(needed_witnesses).unwrap_or(usize::MAX);
        GroupView {
            master,
            nodes: nodes
                .map(|node| (node.address, self.node_view(node, master)))
                .collect(),
            electorate: self.electorate(),
            agreed_down: self.agreement.is_reached(),
            needed_witnesses,
            durable: self.outbox.durable(),
            disk_fails: self.outbox.is_failing(),
            terms: Terms {
                hold: HOLD,
                catch_up: ORDER_PATIENCE.min(self.master_settings().failover_timeout),
                promotion: PROMOTION_PATIENCE,
                insists: false,
                holds: needed_witnesses > 0,
                proves: false,
                redirects: self.shard.is_some(),
            },
            order: Order::History(self.master_role),
            broken: self.broken,
        }
    }

    /// Executes the pending steps of the master change. Returns `false` if there were none.
    pub(crate) fn carry_out(&mut self) -> bool {
        self.note_candidacy();
        let mut any = false;
        while let Some(step) = self.leadership().poll() {
            any = true;
            self.take_step(step);
        }
        any
    }

    fn take_step(&mut self, step: Step<SocketAddr>) {
        match step {
            Step::SetAside(node, mark) => {
                let [host, port] = mark.address();
                self.give_role(node, [&host, &port], Besides::CUT, Purpose::Part);
            }
            Step::Ask(node) => self.ask_now(node),
            Step::AskAnew(node) => {
                self.disconnect_earlier_leaders(node);
                self.invalidate_info(node);
                self.ask_now(node);
            }
            Step::Hold {
                master,
                span,
                epoch,
            } => {
                let span = millis(span).to_string();
                let words = ["CLIENT", "PAUSE", &span, "WRITE"];
                self.ask_node(master, Purpose::Hold(epoch), &words);
            }
            Step::Release { node, epoch: _ } => {
                if self.may_unpause(node) {
                    self.ask_node(node, Purpose::Part, &["CLIENT", "UNPAUSE"]);
                }
            }
            Step::Order {
                node,
                role,
                besides,
                epoch,
            } => self.give_role(node, role, besides, Purpose::Role(epoch)),
            Step::Follow { node, master } => {
                let master = self.reach(master);
                let (ip, port) = (master.ip().to_string(), master.port().to_string());
                self.give_role(node, [&ip, &port], Besides::CUT, Purpose::Part);
            }
            Step::Publish(event, node) => self.report_progress(event, node),
            Step::Withdraw(node) => self.withdraw(node),
            Step::Replace { by, epoch, old } => self.replace(by, epoch, old),
        }
    }

    fn report_progress(&mut self, event: &'static str, node: Option<SocketAddr>) {
        self.enter_in_account(event);
        match node {
            Some(node) => self.publish_node(event, node),
            None => self.publish_master(event, ""),
        }
    }

    /// Requests `INFO` from a server. A switchover's target is polled quickly, because writes stay paused until it has
    /// caught up.
    fn ask_now(&mut self, node: SocketAddr) {
        let next = if self.master_change.hurries(node) {
            POLL
        } else {
            SELECTION_PATIENCE
        };
        self.request_info(node, self.now.after(next));
    }

    /// Changes a server's role in one transaction, and invalidates its last `INFO`.
    fn give_role(
        &mut self,
        address: SocketAddr,
        role: [&str; 2],
        besides: Besides,
        purpose: Purpose,
    ) {
        if self.shard.is_some() {
            return self.give_cluster_role(address, role, purpose);
        }
        let leads = matches!(purpose, Purpose::Role(_) | Purpose::Part);
        let part = if leads {
            Purpose::Part
        } else {
            Purpose::Nothing
        };
        // A switchover has paused writes already, if the server allows that.
        let pauses = besides.cut && role != transaction::NOWHERE;
        if pauses && self.nodes.get(&address).is_some_and(Node::is_master) {
            self.ask_node(address, part, &transaction::PRELUDE);
        }
        for words in transaction::commands("REPLICAOF", role, besides) {
            self.ask_node(address, part, &words);
        }
        self.ask_node(address, purpose, &["EXEC"]);
        self.invalidate_info(address);
    }

    /// Cancels outdated commands to a server by closing the connection, so that none that still waits for the disk is
    /// sent later.
    pub(crate) fn withdraw(&mut self, address: SocketAddr) {
        let link = self.nodes.get(&address).and_then(|node| node.link.up());
        if let Some(link) = link {
            self.disconnect(link, LinkError::Other);
        }
    }

    /// Cancels the commands to all servers that are being repointed and have not yet reported the result.
    pub(super) fn withdraw_pointing(&mut self) {
        for address in self.nodes.select(|node| node.pointing) {
            self.withdraw(address);
        }
    }

    /// Records that this Duke has promoted `by`. `old` is the master that stepped down for it, in a switchover.
    fn replace(&mut self, by: SocketAddr, epoch: u64, old: Option<Old<SocketAddr>>) {
        let configured = (self.durable.generation, epoch);
        let unsaved = self.durable.change(|state| state.configure(configured));
        self.accounts.close(by, configured);
        let node = self.nodes.get(&by);
        let process = node.map(|node| node.info.run_id.clone());
        self.switch(
            by,
            &process.unwrap_or_default(),
            Origin::Promoted,
            None,
            unsaved,
        );
        if let Some(old) = old {
            self.last_promotion.defer_cut(self.now, old);
        }
        self.publish_master("+failover-end", "");
    }

    /// Adopts a master chosen by another Duke or the operator. `unsaved` is the change to its epoch and generation, and
    /// `history` is its replication history if the sender included that.
    pub(crate) fn adopt(
        &mut self,
        address: SocketAddr,
        history: Option<&Record>,
        unsaved: Unsaved,
    ) {
        // The server's last `INFO` may date from an earlier term as master, with another replication ID.
        self.invalidate_info(address);
        self.switch(address, "", Origin::Adopted, history, unsaved);
        // Any run ID is safe to accept: a process that has restarted since the promotion is a replica without a master,
        // and cannot be mistaken for the master.
        if let Some(node) = self.nodes.get_mut(&address) {
            node.forget_process();
        }
    }

    /// Makes `address` the master, in the epoch and generation that the state already holds. `process` is its run ID if
    /// this Duke promoted it, and otherwise empty.
    fn switch(
        &mut self,
        address: SocketAddr,
        process: &str,
        origin: Origin,
        history: Option<&Record>,
        unsaved: Unsaved,
    ) {
        // Another Duke may have promoted the same server that this one is promoting. This master change then continues,
        // because the servers that it set aside follow the master only once it has finished.
        let goes_on = self
            .master_change
            .promotes(address, self.durable.config_epoch);
        if !goes_on {
            self.master_change.superseded(Some(address));
            self.carry_out();
        }
        if self.durable.master != Some(address) {
            // These commands name the previous master.
            self.withdraw_pointing();
        }
        let has_crashed = self.has_master_crashed();
        self.last_copy.master_replaced(self.now, has_crashed);
        let old = self.durable.master;
        let said = self.nodes.get(&address).map(|node| &node.info);
        let said = said.filter(|info| info.run_id == process);
        let file = said.map_or("", |info| &info.config_file);
        let changed = self
            .durable
            .change(|state| state.record_master(address, process, file));
        self.sync_roster();
        self.nodes
            .switch(self.now, old, address, self.master_role.is_lost());
        self.history.begin_term();
        let master = self.nodes.get(&address);
        if let Some(node) = master.filter(|node| node.is_known() && node.is_master()) {
            let (info, said) = (&node.info, node.said_before(self.now));
            self.history
                .told_by_master(&info.lineage, info.offset, said);
        } else if let Some(record) = history {
            self.history.told_by_duke(record);
        }
        self.master_role.reset();
        self.ballot.reset();
        self.agreement.reset();
        self.accounts.forget_hang_up();
        for peer in self.peers.values_mut() {
            peer.opinion.forget();
            peer.link.ignore_pending(|it| *it == Purpose::Opinion(None));
        }
        let saved = self.persist(unsaved.and(changed));
        self.last_promotion
            .begin(self.now, origin, old != Some(address), saved);
        self.peers.hurry_hellos(self.now);
        self.publish_switch(old.unwrap_or(address), address);
        for replica in self.nodes.select(|node| node.address != address) {
            self.publish_node("+slave", replica);
        }
    }

    /// Starts an election for a requested switchover. Returns `false` if no replica could be promoted.
    ///
    /// Whether a replica has all the data is checked later, with fresh `INFO` from every server.
    pub(crate) fn start_by_order(&mut self, cause: Cause) -> bool {
        let master = self.durable.master;
        let able =
            |node: &Node| !node.is_away() && node.info.priority > 0 && master != Some(node.address);
        let mut able = self.nodes.values().filter(|node| able(node));
        let possible = able.any(|node| self.promotion_bar(node).is_none());
        if possible {
            self.stand(cause);
        }
        possible
    }
}
