//! Updates this Duke's state when the master changes, whether it promoted the server itself or learned of it from
//! another sentinel.
//!
//! The new master is persisted before `+switch-master` is published, and the old one is listed as a replica. This
//! module also clears a master's state for `SENTINEL RESET`.

use std::time::Duration;

use crate::{
    group::last_promotion::Origin,
    standalone::{Standalone, address::Address, master::Master, server::Server},
};

/// How long to wait before reconnecting to a master after a reset. Sentinel waits for its next timer tick.
const LOOK_AWAY: Duration = Duration::from_millis(100);

impl Standalone {
    /// Records the server at `to` as the master of `epoch`. It may be the current master, promoted again.
    pub(crate) fn switch(&mut self, master: &mut Master, to: &Address, epoch: u64, origin: Origin) {
        let unsaved = master.term.change(|term| term.switch(epoch));
        for server in master.servers_mut().filter(|_| origin != Origin::Promoted) {
            // Pending role changes were meant for the old master.
            self.withdraw(server);
        }
        let by = master.servers().find(|server| server.address.same(to));
        let by = by.map(|server| server.id);
        master.master_change.superseded(by);
        self.carry_out(master);
        let payload = format!(
            "{} {} {}",
            master.name,
            self.endpoint(&master.server.address),
            self.endpoint(to)
        );
        // The same server may have been demoted and promoted again.
        let old_id = (!master.server.address.same(to)).then(|| self.exchange(master, to));
        let saved = self.persist(unsaved);
        master.switch(self.now, origin, old_id.is_some(), saved);
        self.event(Some(master), "+switch-master", &payload);
        let replicas: Vec<u64> = master
            .replicas
            .values()
            .map(|server| server.id)
            .filter(|id| Some(*id) != old_id)
            .chain(old_id)
            .collect();
        for id in replicas {
            self.server_event(master, id, "+slave");
        }
        self.run_queue.wake_master(&master.name);
    }

    /// Adopts the master that other sentinels name for `epoch`.
    pub(crate) fn adopt(&mut self, master: &mut Master, to: &Address, epoch: u64) {
        let from = self.endpoint(&master.server.address);
        self.switch(master, to, epoch, Origin::Adopted);
        self.run_reconfig(master, "observer", &from, &self.endpoint(to));
    }

    /// Makes the server at `to` the master, and lists the old master as a replica. Returns the old master's ID.
    fn exchange(&mut self, master: &mut Master, to: &Address) -> u64 {
        let by_name = self.settings.sentinel.announce_hostnames;
        // It may be listed twice, by IP address and by name.
        let mut known = master.remove_replicas(|it| it.address.same(to)).into_iter();
        let promoted = known.next();
        for double in known {
            self.close_links(&double);
        }
        let promoted = promoted.unwrap_or_else(|| {
            Server::new(self.now, self.links.number(), to.clone(), by_name, false)
        });
        master.exchange(self.now, promoted, by_name)
    }

    /// Forgets everything about a master except its settings, epochs and address.
    pub(crate) fn reset(&mut self, master: &mut Master) {
        for server in master.servers() {
            self.close_links(server);
        }
        for witness in master.sentinels.values() {
            self.leave_peer(&master.name, witness.peer);
        }
        let address = master.server.address.clone();
        let by_name = self.settings.sentinel.announce_hostnames;
        master.reset(Server::new(
            self.now,
            self.links.number(),
            address,
            by_name,
            false,
        ));
        // A client that checks right after the reset must see that everything was forgotten.
        master.server.command.ended(self.now.after(LOOK_AWAY));
        master.server.pubsub.ended(self.now.after(LOOK_AWAY));

        self.master_event(master, "+reset-master");
    }
}
