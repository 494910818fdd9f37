//! The moment another server is the master: what is kept, what is forgotten, who is told.

use std::time::Duration;

use crate::{
    group::last_promotion::Origin,
    standalone::{Standalone, address::Address, master::Master, server::Server},
};

/// How long a master that was reset is left alone. Sentinel: until its timer's next round.
const LOOK_AWAY: Duration = Duration::from_millis(100);

impl Standalone {
    /// The server at `to` is the master from now on, or anew, and was made so in this epoch.
    pub(crate) fn switch(&mut self, master: &mut Master, to: &Address, epoch: u64, origin: Origin) {
        let unsaved = master.term.change(|term| term.switch(epoch));
        for server in master.servers_mut().filter(|_| origin != Origin::Promoted) {
            // What was ordered in the name of the old one.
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
        // A master that had become a replica may be master again.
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

    /// The others have the server at `to` for the master that was made in this epoch, and this Duke goes by them.
    pub(crate) fn adopt(&mut self, master: &mut Master, to: &Address, epoch: u64) {
        let from = self.endpoint(&master.server.address);
        self.switch(master, to, epoch, Origin::Adopted);
        self.run_reconfig(master, "observer", &from, &self.endpoint(to));
    }

    /// Puts the server at `to` into the master's place, and the master among the replicas; says which server
    /// that was.
    fn exchange(&mut self, master: &mut Master, to: &Address) -> u64 {
        let by_name = self.settings.sentinel.announce_hostnames;
        // It may stand there twice, as an address and as a name.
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

    /// Forgets what was found out about a master, but its settings, epochs and address.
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
        // A client that looks right after the reset is to see that everything was forgotten.
        master.server.command.ended(self.now.after(LOOK_AWAY));
        master.server.pubsub.ended(self.now.after(LOOK_AWAY));

        self.master_event(master, "+reset-master");
    }
}
