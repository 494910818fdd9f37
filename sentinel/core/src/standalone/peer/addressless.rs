//! Sentinels without an address. Redis Sentinel sets a peer's port to 0 when another ID announces its address, and keeps it in
//! sentinel.conf. Such entries raise the majority without ever voting.
//!
//! The peer may be running elsewhere, so it is removed only when nothing suggests a partition: it has sent no hello for three
//! periods while this Duke was subscribed, and the remaining sentinels are all reachable and form a quorum.

use crate::standalone::{Standalone, master::Master};

/// The number of publish periods for which a hello is awaited.
const PERIODS: u32 = 3;

impl Standalone {
    /// The IDs of this master's sentinels that have port 0.
    fn addressless<'a>(&self, master: &'a Master) -> Vec<&'a str> {
        let has_none = |peer| self.peers.get(peer).is_some_and(|it| it.address.port == 0);
        let all = master.sentinels.iter();
        let all = all.filter(|(_, witness)| has_none(&witness.peer));
        all.map(|(id, _)| id.as_str()).collect()
    }

    /// Names those sentinels and the remedy, if there are any.
    pub(in crate::standalone) fn describe_addressless(&self, master: &Master) -> Option<String> {
        let ids = self.addressless(master);
        (!ids.is_empty()).then(|| {
            format!(
                "Sentinels without an address (port 0) count towards the majority: {}. Duke removes them once all other \
                 Sentinels are reachable and form a quorum. To remove them now, run SENTINEL RESET while the master is up",
                ids.join(", ")
            )
        })
    }

    /// Removes those sentinels once that is safe.
    pub(in crate::standalone) fn prune_addressless(&mut self, master: &mut Master) {
        let ids = self.addressless(master);
        if ids.is_empty() || master.master_change.is_on() {
            return;
        }
        let (now, patience) = (self.now, self.periods.publish.saturating_mul(PERIODS));
        let has_listened = master.servers().any(|server| {
            let is_subscribed = server.down.is_none() && server.pubsub.up().is_some();
            is_subscribed && server.pubsub.stood_for(now) >= patience
        });
        let is_settled = master.sentinels.iter().all(|(id, witness)| {
            if ids.contains(&id.as_str()) {
                now.since(witness.last_hello) >= patience
            } else {
                witness.down.is_none() && self.is_reached(witness.peer)
            }
        });
        let others = master.sentinels.len().saturating_sub(ids.len());
        if !has_listened || !is_settled || others.saturating_add(1) < master.quorum() {
            return;
        }
        for id in ids.into_iter().map(str::to_owned).collect::<Vec<_>>() {
            tracing::warn!(
                master = master.name,
                id,
                "removed a Sentinel that has no address and sends no hello"
            );
            if let Some(witness) = master.sentinels.get(&id) {
                self.leave_peer(&master.name, witness.peer);
            }
            master.remove_sentinel(&id);
        }
        self.save();
    }
}
