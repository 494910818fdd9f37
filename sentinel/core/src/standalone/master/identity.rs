//! Merges the entries of a server that is reachable under several addresses.
//!
//! A server may have a virtual IP address and its own, or a Service's and a pod's. It reports the same run ID at both.
//! With two entries, it could be told to replicate from itself. They are merged once both have answered `INFO`, but not
//! during a failover, which refers to servers by their entries.

use super::Master;
use crate::standalone::{Standalone, server::Server};

impl Standalone {
    /// Merges all entries with the run ID of server `id`. The one that stays is the master's, or else the one that the
    /// master lists, or else the oldest.
    pub(crate) fn merge_aliases(&mut self, master: &mut Master, id: u64) {
        let Some(server) = master.server_of(id) else {
            return;
        };
        // A master change refers to servers by ID, so no entry may be removed during one.
        if master.master_change.is_on() {
            return;
        }
        let is_named = |server: &Server| {
            let mut named = master.server.info.replicas.iter();
            named.any(|it| server.address.is(&it.host, it.port))
        };
        let rank = |one: &Server| (one.id != master.server.id, !is_named(one), one.id);
        let same = master
            .servers()
            .filter(|one| one.is_known() && one.is_one_with(server));
        let mut same: Vec<_> = same.map(rank).collect();
        same.sort_unstable();
        let Some(((.., kept), others)) = same.split_first().filter(|(_, rest)| !rest.is_empty())
        else {
            return;
        };
        let others: Vec<u64> = others.iter().map(|(.., id)| *id).collect();
        for one in master.remove_replicas(|one| others.contains(&one.id)) {
            self.close_links(&one);
            let address = self.endpoint(&one.address);
            tracing::info!(
                name = master.name,
                address,
                "found a second address of a known server"
            );
            if let Some(server) = master.server_of_mut(*kept) {
                server.add_alias(self.now, one.address);
            }
        }
        self.save();
    }
}
