//! The last stage of a failover, in which the leader points the other replicas at the new master.
//!
//! At most `parallel-syncs` replicas resync at a time, so that the rest can serve reads. A replica that does not name
//! the new master within ten seconds no longer counts against that limit. When `failover-timeout` expires, the
//! remaining ones that are connected are repointed at once.

use crate::{
    standalone::{
        Standalone,
        master::Master,
        server::{Reconf, Server},
    },
    time::Time,
};

impl Standalone {
    /// Repoints the next replicas, and ends the failover when all are done or at `until`.
    pub(super) fn reconfigure(&mut self, master: &mut Master, until: Time) {
        let now = self.now;
        let late: Vec<u64> = master
            .replicas
            .values()
            .filter(|server| {
                matches!(server.reconf, Reconf::Sent(at) if now.since(at) >= self.periods.slave_reconf)
            })
            .map(|server| server.id)
            .collect();
        for id in late {
            self.server_event(master, id, "-slave-reconf-sent-timeout");
            if let Some(server) = master.server_of_mut(id) {
                server.reconf.finish();
            }
        }
        let Master {
            server, replicas, ..
        } = master;
        for other in replicas.values_mut().filter(|it| it.is_one_with(server)) {
            // This is another address of the new master, which must not replicate from itself.
            other.reconf.finish();
        }
        let busy = |master: &Master| {
            let all = master.replicas.values();
            all.filter(|it| matches!(it.reconf, Reconf::Sent(_) | Reconf::Following))
                .count()
        };
        let most = master.syncs_at_once();
        let timed_out = now >= until;
        for id in master
            .replicas
            .values()
            .map(|server| server.id)
            .collect::<Vec<_>>()
        {
            let Some(server) = master.server_of(id) else {
                continue;
            };
            let cut = master.last_promotion.cut();
            let spared = cut.is_some_and(|cut| cut.old.at == id);
            // A server whose run ID is unknown may be the new master under another address.
            let told = server.info_at.is_some();
            let open = server.reconf == Reconf::None && !server.is_former() && !spared && told;
            if !open || server.command.up().is_none() || (busy(master) >= most && !timed_out) {
                continue;
            }
            let name = if timed_out {
                "+slave-reconf-sent-be"
            } else {
                "+slave-reconf-sent"
            };
            self.point(master, id);
            if let Some(server) = master.server_of_mut(id) {
                server.reconf.begin(now);
            }
            self.server_event(master, id, name);
        }
        let waits = |server: &Server| {
            server.reconf != Reconf::Done && server.down.is_none() && !server.is_former()
        };
        let finished = !master.replicas.values().any(|server| waits(server));
        if finished || timed_out {
            if timed_out && !finished {
                self.master_event(master, "+failover-end-for-timeout");
            }
            self.master_event(master, "+failover-end");
            master.master_change.end();
            for server in master.servers_mut() {
                server.reconf.reset();
            }
        }
    }
}
