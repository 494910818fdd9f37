//! Sends role changes to servers, and withdraws those that are no longer wanted.
//!
//! A role change may wait for the disk or be delayed in the network. If it arrived after a later failover, it could
//! demote the new master or create a second one. An outdated one is therefore removed from the outbox, and its
//! connection is reset if the attempt that sent it has been abandoned.

use std::collections::BTreeSet;

use crate::{
    group::master_change::transaction::{self, Besides, Courtesy},
    id::RequestId,
    link::SendOrder,
    standalone::{
        Standalone,
        link::purpose::Purpose,
        master::Master,
        server::{Server, order::Given},
    },
};

impl Standalone {
    /// Sends the transaction that changes a server's role, as Redis Sentinel does.
    pub(crate) fn order(
        &mut self,
        send_order: SendOrder,
        master: &mut Master,
        id: u64,
        purpose: &Purpose,
        (role, besides): ([&str; 2], Besides),
    ) {
        let mut all = transaction::commands("SLAVEOF", role, besides);
        all.push(vec!["EXEC"]);
        let last = all.len().saturating_sub(1);
        self.end_own_failover(send_order, master, id);
        let may_be_full = |server: &Server| server.order_log.was_full() && !server.reports_slave;
        if master.server_of(id).is_some_and(may_be_full) {
            self.ask_by(
                send_order,
                master,
                id,
                Purpose::Order,
                &transaction::PRELUDE,
            );
        }
        if let Some(server) = master.server_of_mut(id) {
            server.order_log.record(Given {
                send_order,
                role: role.map(str::to_owned),
                besides,
            });
        }
        for (index, words) in all.into_iter().enumerate() {
            let part = match Courtesy::of(&words) {
                Some(what) => Purpose::Courtesy(what),
                None if index == last => purpose.clone(),
                None => Purpose::Order,
            };
            self.ask_by(send_order, master, id, part, &words);
        }
    }

    /// Withdraws this server's role changes that still wait for the disk. Returns whether there were any.
    pub(crate) fn withdraw(&mut self, server: &mut Server) -> bool {
        let orders = server.orders();
        self.take_back(server, &orders)
    }

    /// Withdraws those of `requests` that still wait for the disk. Returns whether there were any.
    pub(super) fn take_back(
        &mut self,
        server: &mut Server,
        requests: &BTreeSet<RequestId>,
    ) -> bool {
        if requests.is_empty() {
            return false;
        }
        let withdrawn = self.outbox.withdraw(requests);
        server.command.cancel(&withdrawn);
        !withdrawn.is_empty()
    }

    /// Withdraws a server's role changes, and resets its connection to discard those in flight.
    pub(super) fn withdraw_from(&mut self, master: &mut Master, id: u64) {
        let now = self.now;
        let Some(server) = master.server_of_mut(id) else {
            return;
        };
        self.withdraw(server);
        if let Some(link) = server.command.up() {
            server.command.ended(now);
            server.invalidate_info(now);
            self.close_link(link);
        }
    }

    /// Withdraws all waiting role changes after a stall of this process, because they may be outdated.
    pub(crate) fn withdraw_all(&mut self) {
        if self.outbox.held() == 0 {
            return;
        }
        self.with_all(|duke, master| {
            let target = master.master_change.target();
            for server in master.servers_mut() {
                if duke.withdraw(server) {
                    server.order_withdrawn();
                }
            }
            if let Some(target) = target.filter(|id| {
                let server = master.server_of(*id);
                server.is_some_and(|server| server.orders().is_empty())
            }) {
                master.master_change.order_unsent(target);
                duke.carry_out(master);
            }
        });
    }

    /// Points the old master at the new one and disconnects its clients, once every reachable sentinel names the new
    /// master or the wait has timed out.
    ///
    /// This does not wait for the disk, because clients cannot write meanwhile. If this Duke forgets the new master in
    /// a crash, all sentinels still see that the old one is a replica.
    pub(super) fn cut_off(&mut self, master: &mut Master) {
        let Some(cut) = master.last_promotion.cut() else {
            return;
        };
        if !cut.is_due(self.now, self.master_agreement(master).is_unanimous()) {
            return;
        }
        let (now, id) = (self.now, cut.old.at);
        master.last_promotion.take_cut(|_| true);
        self.point_by(SendOrder::Behind, master, id);
        if let Some(server) = master.server_of_mut(id) {
            server.cut_off(now);
        }
        self.server_event(master, id, "+slave-reconf-sent");
    }
}
