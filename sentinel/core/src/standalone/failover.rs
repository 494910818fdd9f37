//! Runs failovers and switchovers in standalone mode.
//!
//! The decisions are taken by [`MasterChange`]. This module gives it a snapshot of the group, turns its steps into
//! commands for the servers, and announces the new master. Redis Sentinels may be monitoring the same servers.
//!
//! Valkey 9's sentinel uses the server's own `FAILOVER` command for a switchover. That keeps writes paused for up to a
//! second, until the replica next acknowledges its offset. Duke instead pauses writes with `CLIENT PAUSE`, and polls
//! both servers' offsets.

mod courtesy;
mod following;
mod order;
mod repointing;
mod stuck;
mod switch;

use std::time::Duration;

use duke_resp::Frame;

use super::{
    Standalone,
    link::purpose::Purpose,
    master::Master,
    server::{Reconf, Server},
};
use crate::{
    group::{
        choice::{GroupView, Lag, NodeView, Order, Terms},
        history::Data,
        last_promotion::Origin,
        master_change::{
            Cause, MasterChange, ORDER_PATIENCE, SELECTS, Step,
            cut::Old,
            transaction::{Besides, NOWHERE},
        },
    },
    link::SendOrder,
    output::{Control, Output},
    time::{Time, millis},
};

/// The longest single pause of writes for a plain `SENTINEL FAILOVER`.
const HOLD_MAX: Duration = Duration::from_secs(2);
/// How long a promotion may take before another server is tried.
const PROMOTION_PATIENCE: Duration = Duration::from_secs(3);

impl Standalone {
    pub(super) fn failover_deadline(&self, master: &Master) -> Option<Time> {
        let own = master.master_change.deadline()?;
        let follows = master.master_change.following().is_some();
        let sent = master
            .replicas
            .values()
            .filter_map(|server| match server.reconf {
                Reconf::Sent(at) if follows => Some(at.after(self.periods.slave_reconf)),
                Reconf::Sent(_) | Reconf::None | Reconf::Following | Reconf::Done => None,
            });
        sent.chain([own]).min()
    }

    /// Advances a master change as far as possible.
    pub(super) fn fail_over(&mut self, master: &mut Master) {
        while master.master_change.is_on() && self.decide(master, MasterChange::advance) {}
        self.cut_off(master);
        if let Some(until) = master.master_change.following() {
            self.reconfigure(master, until);
        }
    }

    /// Runs `act` on the state machine with a current snapshot of the group, and carries out the resulting steps.
    /// Returns whether there were any.
    pub(crate) fn decide(
        &mut self,
        master: &mut Master,
        act: impl FnOnce(&mut MasterChange<u64>, Time, &GroupView<'_, u64>),
    ) -> bool {
        master.with_master_change(|master_change, master| {
            if master_change.is_on() {
                let group = self.group_view(master, master_change.cause());
                act(master_change, self.now, &group);
            }
        });
        self.carry_out(master)
    }

    pub(crate) fn group_view<'a>(&'a self, master: &'a Master, cause: Cause) -> GroupView<'a, u64> {
        let own = &master.server;
        let mut replicas = master.replicas.values();
        let leader = replicas.find(|server| server.leads(own));
        let leader = leader.map(|server| server.id);
        let is_mistaken = master.meant_instead().is_some();
        let timeout = master.settings.failover_timeout;
        let said = |server: &'a Server| {
            let said = self.node_view(master, server);
            if is_mistaken && leader != Some(server.id) {
                let data = Data::Useless("does not follow the group's master");
                return (server.id, NodeView { data, ..said });
            }
            (server.id, said)
        };
        // A pause of writes also blocks hellos, and with them a sentinel's later PINGs. It must end before any sentinel
        // considers the master down.
        let half = master
            .settings
            .down_after
            .checked_div(2)
            .unwrap_or_default();
        let (hold, catch_up) = match cause {
            Cause::Order | Cause::Outage | Cause::Unfinished => {
                (HOLD_MAX, ORDER_PATIENCE.min(timeout))
            }
            Cause::Coordination => (timeout, timeout),
        };
        let mut group = GroupView {
            master: master.server.id,
            nodes: master.servers().map(said).collect(),
            electorate: self.electorate(master),
            needed_witnesses: 0,
            agreed_down: master.agreement.is_reached(),
            durable: self.outbox.durable(),
            disk_fails: self.outbox.is_failing(),
            terms: Terms {
                hold: hold.min(half),
                catch_up,
                promotion: PROMOTION_PATIENCE.min(timeout),
                insists: !own.has_just_stepped_down(self.now),
                holds: false,
                proves: true,
                redirects: false,
            },
            order: Order::Stock(leader),
            broken: self.broken,
        };
        // A requested failover accepts the loss of data, so it does not wait.
        if cause == Cause::Outage && own.down.is_some_and(|at| self.now.since(at) <= timeout) {
            // This happens after `SENTINEL RESET`, because replicas are discovered only through their master.
            let is_forgotten = own.last_master.is_none() && master.replicas.is_empty();
            let follows = |id: &u64| {
                master
                    .server_of(*id)
                    .is_some_and(|it| it.follows(&own.address))
            };
            group.await_data(is_forgotten, follows);
        }
        group
    }

    /// A server's state as a candidate for promotion.
    fn node_view<'a>(&self, master: &Master, server: &'a Server) -> NodeView<'a> {
        let (now, own, info) = (self.now, &master.server, &server.info);
        let is_up = server.command.up().is_some() && (server.down.is_none() || server.id == own.id);
        let is_alive = now.since(server.command.answered) <= self.periods.ping.saturating_mul(5);
        let told_life = self.periods.info.saturating_mul(3);
        let has_told = server.info_at.is_some_and(|at| now.since(at) <= told_life);
        // As in Sentinel, a replica's link may have been down for ten times down-after before the master went down.
        let longest = master.settings.down_after.saturating_mul(10);
        let longest = longest.saturating_add(own.down.map_or(Duration::ZERO, |at| now.since(at)));
        let is_in_touch = Duration::from_secs(info.link_down_seconds) <= longest;
        // A replica in a full sync has neither the old data set nor the new one.
        let worth = if info.unsynced {
            Data::Doubtful
        } else {
            Data::Sure
        };
        let said = NodeView {
            info,
            is_fresh: server.is_known(),
            is_linked: server.command.up().is_some(),
            // Waiting for a replica that rejects `INFO` would be pointless.
            is_down: server.down.is_some() || (info.is_withheld && server.id != own.id),
            is_absent: server.command.is_silent(now, master.settings.down_after),
            is_spared: master
                .last_promotion
                .is_spared(now, server.id, info, own.down),
            kept: None,
            position: None,
            departure: None,
            lag: Lag::default(),
            reserve: None,
            bar: None,
            data: worth(info.offset),
        };
        said.weighed(is_up && is_alive && has_told && is_in_touch, true)
    }

    /// Carries out the pending steps. Returns whether there were any.
    pub(crate) fn carry_out(&mut self, master: &mut Master) -> bool {
        let mut any = false;
        while let Some(step) = self.leadership(master).poll() {
            any = true;
            self.take_step(master, step);
        }
        if any {
            self.run_queue.wake_master(&master.name);
        }
        any
    }

    fn take_step(&mut self, master: &mut Master, step: Step<u64>) {
        match step {
            Step::SetAside(node, mark) => {
                let [host, port] = mark.address();
                let role = ([host.as_str(), port.as_str()], Besides::CUT);
                self.order(SendOrder::Behind, master, node, &Purpose::Order, role);
            }
            Step::Ask(id) => self.request_info(master, id),
            Step::AskAnew(id) => self.request_info_anew(master, id),
            Step::Hold {
                master: id,
                span,
                epoch,
            } => self.hold(master, id, span, epoch),
            Step::Release { node, epoch: _ } => self.unpause(master, node),
            Step::Order {
                node,
                role,
                besides,
                epoch,
            } => {
                let besides = Besides {
                    rewrite: role != NOWHERE,
                    ..besides
                };
                // The command's vote or epoch is already on disk, and it does not depend on other masters' state. It
                // must not wait for that: when many masters fail, a write is always pending, and a switchover has
                // paused writes.
                self.order(
                    SendOrder::Behind,
                    master,
                    node,
                    &Purpose::Role(epoch),
                    (role, besides),
                );
            }
            Step::Follow { node, master: to } => self.follow(master, node, to),
            Step::Publish(SELECTS, _) if self.crashes.after_election => {
                self.emit(Output::Control(Control::Crash(99)));
            }
            Step::Publish(event, Some(id)) => {
                self.server_event(master, id, event);
            }
            Step::Publish(event, None) => self.master_event(master, event),
            Step::Withdraw(id) => self.withdraw_from(master, id),
            Step::Replace { by, epoch, old } => self.replace(master, by, epoch, old),
        }
    }

    /// Pauses client writes on the master.
    fn hold(&mut self, master: &mut Master, id: u64, span: Duration, epoch: u64) {
        let until = self.now.after(span);
        let words = ["CLIENT", "PAUSE", &millis(span).to_string(), "WRITE"];
        self.ask(master, id, Purpose::Hold(epoch), &words);
        // A hello's `PUBLISH` would block during the pause, and all commands behind it too. Also withdraw the hellos
        // that still wait for the disk.
        if let Some(server) = master.server_of_mut(id) {
            server.hello_at(until);
            let hellos = server.unanswered(|purpose| *purpose == Purpose::Hello);
            self.take_back(server, &hellos);
        }
    }

    /// Handles the master's reply to `CLIENT PAUSE`.
    pub(super) fn hold_answered(&mut self, master: &mut Master, epoch: u64, reply: &Frame) {
        if reply.as_error().is_some() {
            master.server.hello_at(self.now);
        }
        self.decide(master, |master_change, now, group| {
            master_change.hold_answered(now, group, epoch, reply);
        });
    }

    /// Makes one server of the group replicate from another.
    fn follow(&mut self, master: &mut Master, node: u64, to: u64) {
        let Some(to) = master.server_of(to).map(|server| server.address.clone()) else {
            return;
        };
        let by_name = self.settings.sentinel.announce_hostnames;
        let (host, port) = (to.shown(by_name), to.port.to_string());
        let role = ([host.as_str(), port.as_str()], Besides::CUT);
        self.order(SendOrder::Behind, master, node, &Purpose::Order, role);
    }

    /// Ends the pause of writes, without waiting for the disk.
    fn unpause(&mut self, master: &mut Master, id: u64) {
        self.ask(master, id, Purpose::Release, &["CLIENT", "UNPAUSE"]);
        if let Some(server) = master.server_of_mut(id) {
            server.hello_at(self.now);
        }
    }

    /// Records and announces that this Duke has promoted `by`.
    fn replace(&mut self, master: &mut Master, by: u64, epoch: u64, made_way: Option<Old<u64>>) {
        let Some(to) = master.server_of(by).map(|server| server.address.clone()) else {
            return;
        };
        let from = self.endpoint(&master.server.address);
        if self.crashes.after_promotion {
            return self.emit(Output::Control(Control::Crash(99)));
        }
        let old = master.server.id;
        self.switch(master, &to, epoch, Origin::Promoted);
        if let Some(gone) = made_way {
            master.last_promotion.defer_cut(self.now, gone);
            let cut = master
                .last_promotion
                .cut()
                .map(|cut| (cut.old.at, cut.until));
            if let Some((at, until)) = cut
                && let Some(server) = master.server_of_mut(at)
            {
                // A hello would block there during the pause, and delay the `SLAVEOF` behind it.
                server.hello_at(until);
            }
        }
        let endpoint = self.endpoint(&to);
        if old != by {
            self.run_reconfig(master, "leader", &from, &endpoint);
        }
        let until = self.now.after(master.settings.failover_timeout);
        master.master_change.follow(until);
        self.run_queue.wake_master(&master.name);
    }

    /// Abandons this Duke's attempt if another sentinel has promoted the current master again in the same or a later
    /// epoch. Its own result would be outdated.
    pub(crate) fn outdone(&mut self, master: &mut Master) {
        let epoch = master.master_change.epoch();
        if epoch.is_some_and(|epoch| epoch <= master.term.config_epoch) {
            for server in master.servers_mut() {
                self.withdraw(server);
            }
            master.master_change.outdone();
            self.carry_out(master);
        }
    }
}
