//! Orders to servers: how they are sent, past the disk or behind it, and taken back.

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
    /// Sends stock's transaction that gives a server another role.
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

    /// An order that still waits for the disk must not leave once it is no longer meant. Says whether one did
    /// wait.
    pub(crate) fn withdraw(&mut self, server: &mut Server) -> bool {
        let orders = server.orders();
        self.take_back(server, &orders)
    }

    /// Takes back those of these requests that still wait for the disk. Says whether there were any.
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

    /// Sees that no order that was given to a server arrives late: its connection goes with what is under way.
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

    /// This process did not run for a while: what it decided before and did not get done may no longer be
    /// right.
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

    /// The clients of the master before are cut off once everybody in reach names the new one, and it is told to
    /// follow that one with the same words. The disk is not waited for, since their writes are refused: if this Duke
    /// forgets the new master in a crash, all see that the old one is none any more.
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
