//! Repoints servers that do not replicate from the master, in standalone mode.
//!
//! [`repointing`] selects the servers, with grace periods like Redis Sentinel's. They are shorter while a majority of
//! the sentinels names this Duke's master, and for ten seconds after this Duke has promoted it. No server is selected
//! unless that master is up and has recently reported itself as a master. The last stage of a failover sends its
//! commands through this module too, without these checks.

use std::time::Duration;

use crate::{
    group::{
        master_agreement::{Belief, MasterAgreement, Trust},
        master_change::transaction::Besides,
        repointing::{self, Course, Patience, Stray},
    },
    link::SendOrder,
    standalone::{Standalone, link::purpose::Purpose, master::Master},
};

/// How long the Duke that promoted the master may act without the other sentinels' agreement.
const LEADERSHIP: Duration = Duration::from_secs(10);

impl Standalone {
    /// Repoints the listed replicas that are masters themselves or replicate from another server.
    pub(crate) fn repoint(&mut self, master: &mut Master) {
        let now = self.now;
        let following = master.master_change.following().is_some();
        if (master.master_change.is_on() && !following) || !master.is_sane(now, self.periods.info) {
            return;
        }
        let confirmed = self.master_agreement(master).is_given();
        let calm = self.periods.publish.saturating_mul(4);
        let astray = if confirmed {
            calm
        } else {
            master.settings.failover_timeout
        };
        let patience = Patience {
            // A returning former master is demoted at once if a majority names the current one.
            former: if confirmed { Duration::ZERO } else { calm },
            idle: astray,
            master: calm,
            elsewhere: astray,
        };
        let places = master.syncs_to_spare(now);
        let (to, said) = (&master.server.address, &master.server.info);
        let servers = master.replicas.values_mut();
        let listening = servers.filter(|server| server.is_known() && server.next_order <= now);
        let strays = listening.filter_map(|server| {
            let seen_for = if server.reports_slave {
                server.mark_stray(now, !server.follows(to) && !following)?
            } else {
                now.since(server.role_since)
            };
            let is_steady = server.was_up_for(now, calm) || (server.is_former() && confirmed);
            is_steady.then(|| Stray {
                node: server.id,
                course: Course::of(&server.info, server.data_state, false, said),
                takes_writes: !server.reports_slave,
                continues: false,
                seen_for,
            })
        });
        for (id, name) in repointing::due(strays, patience, places, self.broken) {
            self.point(master, id);
            self.server_event(master, id, name);
        }
    }

    /// Makes a server replicate from the master, once the current state is durable.
    pub(crate) fn point(&mut self, master: &mut Master, id: u64) {
        self.point_by(SendOrder::Hold, master, id);
    }

    /// Like [`Self::point`], with an explicit send order.
    pub(super) fn point_by(&mut self, send_order: SendOrder, master: &mut Master, id: u64) {
        let by_name = self.settings.sentinel.announce_hostnames;
        let to = &master.server.address;
        let itself = master
            .server_of(id)
            .is_none_or(|server| server.address.same(to) || server.is_one_with(&master.server));
        if itself {
            // The master may be listed twice until both names are resolved. It must never replicate from itself.
            return;
        }
        let (host, port) = (to.shown(by_name), to.port.to_string());
        let besides = Besides {
            rewrite: true,
            ..Besides::CUT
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

    /// Which sentinels agree with this Duke about the master.
    pub(super) fn master_agreement<'a>(&'a self, master: &'a Master) -> MasterAgreement<'a, u64> {
        let epoch = Some(master.term.config_epoch);
        let others = master.sentinels.iter().map(|(id, witness)| Belief {
            id,
            agreed: (witness.believes == epoch).then_some(witness.last_hello),
            is_down: witness.down.is_some(),
            is_linked: self.is_reached(witness.peer),
        });
        MasterAgreement {
            now: self.now,
            id: &self.settings.sentinel.id,
            others: others.collect(),
            roster: None,
            last_promotion: &master.last_promotion,
            durable: self.outbox.durable(),
            trust: Trust {
                hello: self.periods.publish.saturating_mul(2),
                leader: Some(LEADERSHIP),
            },
            broken: self.broken,
        }
    }
}
