//! Putting right who does not follow the master, and leaving alone who may have been told otherwise
//! by a leader we have not heard of yet.

use std::time::Duration;

use crate::{
    group::succession::transaction::Besides,
    link::SendOrder,
    mutation::Mutant,
    open::{Open, link::purpose::Purpose, master::Master},
};

/// How long whoever made the present master may go by that alone.
const LEADERSHIP: Duration = Duration::from_secs(10);

impl Open {
    /// Points replicas at the master that are masters themselves or follow somebody else.
    pub(crate) fn steer(&mut self, master: &mut Master) {
        let now = self.now;
        let following = master.succession.following().is_some();
        if (master.succession.is_on() && !following) || !master.is_sane(now, self.periods.info) {
            return;
        }
        let confirmed = self.is_confirmed(master);
        let calm = self.periods.publish.saturating_mul(4);
        let to = master.server.address.clone();
        let left_alone = self.broken.is(Mutant::LeaveFormerMasters);
        let patience = if confirmed {
            calm
        } else {
            master.conf.failover_timeout
        };
        let mut orders = Vec::new();
        let mut room = master.syncs_to_spare(now);
        for server in master.replicas.values_mut() {
            if server.informed.is_none() || server.command.up().is_none() || server.next_order > now
            {
                continue;
            }
            if !server.reports_slave && left_alone {
                server.mark_stray(now, false);
            } else if !server.reports_slave {
                let waited = now.since(server.role_since) > calm && server.was_up_for(now, calm);
                // Who was master before the present one, and comes back as such, knows less than a
                // majority does: every write it takes is lost.
                if waited || (server.former && confirmed) {
                    orders.push((server.id, "+convert-to-slave"));
                }
            } else if server.follows(&to) || following {
                server.mark_stray(now, false);
            } else {
                let astray = server.mark_stray(now, true);
                if astray > patience && server.was_up_for(now, calm) && room > 0 {
                    room = room.saturating_sub(1);
                    orders.push((server.id, "+fix-slave-config"));
                }
            }
        }
        for (id, name) in orders {
            self.point(master, id);
            self.server_event(master, id, name);
        }
    }

    /// Tells a server to follow the master.
    pub(crate) fn point(&mut self, master: &mut Master, id: u64) {
        self.point_by(SendOrder::Hold, master, id, false);
    }

    /// The same with this send order; a server whose writes are `held` is unpaused, too.
    pub(super) fn point_by(
        &mut self,
        send_order: SendOrder,
        master: &mut Master,
        id: u64,
        held: bool,
    ) {
        let by_name = self.conf.sentinel.announce_hostnames;
        let to = &master.server.address;
        let itself = master
            .server_of(id)
            .is_none_or(|server| server.address.same(to) || server.is_one_with(&master.server));
        if itself {
            // Known under two names or addresses until both are looked up: it must never follow itself.
            return;
        }
        let (host, port) = (to.shown(by_name), to.port.to_string());
        let besides = Besides {
            rewrite: true,
            cut: true,
            unpause: held,
        };
        self.order(
            send_order,
            master,
            id,
            &Purpose::Order,
            ([&host, &port], besides),
        );
        if let Some(server) = master.server_of_mut(id) {
            server.pointed(self.now);
        }
        self.request_info_anew(master, id);
    }

    /// Whether a majority believes in the same master just now, so that orders in its name are right.
    fn is_confirmed(&self, master: &Master) -> bool {
        let now = self.now;
        let life = self.periods.publish.saturating_mul(2);
        let made = master.tenure.is_own() && now.since(master.tenure.since()) <= LEADERSHIP;
        let agreeing = master
            .sentinels
            .values()
            .filter(|witness| {
                witness.down.is_none()
                    && witness.believes == Some(master.term.config_epoch)
                    && now.since(witness.last_hello) <= life
            })
            .count();
        made || agreeing.saturating_add(1) >= master.majority()
    }
}
