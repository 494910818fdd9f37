//! The input to failover and switchover decisions: a snapshot of the group as this Duke sees it.
//!
//! Managed and standalone mode each build a [`GroupView`] from their own state, so that the shared rules depend on
//! neither. [`Terms`] holds the timeouts and policies in which the modes differ.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    group::{
        ballot::{Electorate, NOBODY_FIT},
        choice::{Lag, Order, Reserve},
        history::{Data, Kept, Position},
    },
    info::{Info, Role},
    mutation::{Broken, Mutant},
};

/// The timeouts and policies for the leader of a failover or switchover.
#[expect(clippy::struct_excessive_bools, reason = "independent rules")]
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Terms {
    /// The longest single pause of client writes.
    pub(crate) hold: Duration,
    /// How long a requested switchover waits for a lagging replica.
    pub(crate) catch_up: Duration,
    /// How long a promotion may take.
    pub(crate) promotion: Duration,
    /// Whether an uncoordinated request replaces an unresponsive master without the other Dukes' agreement, as
    /// `SENTINEL FAILOVER` does in Redis Sentinel.
    pub(crate) insists: bool,
    /// Whether a switchover requires the master to pause writes.
    pub(crate) holds: bool,
    /// Whether a coordinated switchover completes only once the old master replicates from the new one. The new master
    /// may reject it, which would leave it out of sync permanently.
    pub(crate) proves: bool,
    /// Whether clients reach a promoted server before any Duke announces it, as in Cluster mode. A promotion that may
    /// have happened is then never undone.
    pub(crate) redirects: bool,
}

/// A data server as this Duke sees it now.
#[expect(clippy::struct_excessive_bools, reason = "each is observed by itself")]
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeView<'a> {
    pub(crate) info: &'a Info,
    /// `info` arrived on the current connection, after the last event that invalidated earlier replies.
    pub(crate) is_fresh: bool,
    /// This Duke has a connection on which it can query the server.
    pub(crate) is_linked: bool,
    pub(crate) is_down: bool,
    /// The server is unresponsive, or its process is known to be gone. False for a master that counts as down only
    /// because of its role.
    pub(crate) is_absent: bool,
    /// The server is skipped: its promotion failed recently, or managed mode passes it over for another reason.
    pub(crate) is_spared: bool,
    /// The confirmed writes that the server holds. `None` if it may have lost any that it confirmed.
    pub(crate) kept: Option<Kept>,
    /// Where the server's data ends, even if it is not eligible. `None` if its replication ID is not one of the
    /// group's.
    pub(crate) position: Option<Position>,
    /// Where the server diverged from the group's history. Its own writes after that do not make up for those that it
    /// lacks.
    pub(crate) departure: Option<Position>,
    pub(crate) lag: Lag,
    pub(crate) reserve: Option<Reserve>,
    /// Why the server must not be promoted even if it ranks first. No other server is promoted in its place.
    pub(crate) bar: Option<&'static str>,
    pub(crate) data: Data,
}

impl NodeView<'_> {
    /// Clears `bar`, to find out which server would rank first.
    pub(crate) fn lift_bar(&mut self) {
        self.bar = None;
    }
}

/// The group as this Duke sees it now.
#[derive(Debug)]
pub(crate) struct GroupView<'a, N> {
    pub(crate) master: N,
    pub(crate) nodes: BTreeMap<N, NodeView<'a>>,
    pub(crate) electorate: Electorate<'a>,
    /// Whether enough Dukes agree that the master is down.
    pub(crate) agreed_down: bool,
    /// How many servers must reply so that every confirmed write is on one of them. 0 if clients do not rely on
    /// confirmations.
    pub(crate) needed_witnesses: usize,
    /// The newest state sequence number that is on disk.
    pub(crate) durable: u64,
    /// The last attempt to write the state failed.
    pub(crate) disk_fails: bool,
    pub(crate) terms: Terms,
    pub(crate) order: Order<N>,
    pub(crate) broken: Broken,
}

impl<'a, N: Ord> GroupView<'a, N> {
    /// A server's `INFO`, if it is fresh.
    pub(crate) fn fresh(&self, node: &N) -> Option<&'a Info> {
        let said = self.nodes.get(node).filter(|said| said.is_fresh);
        said.map(|said| said.info)
    }

    /// Whether a server is eligible only on the basis of stale `INFO`, which standalone mode accepts for a few seconds.
    /// It may have more data by now, or have discarded everything for a full sync.
    pub(crate) fn has_unheard_claim(&self) -> bool {
        let mut others = self.nodes.iter().filter(|(node, _)| **node != self.master);
        others.any(|(_, said)| !said.is_fresh && !said.is_down && said.data.obstacle().is_none())
    }

    /// Whether a reachable replica has not reported its offset yet. It may have reconnected after the leader queried
    /// the servers.
    pub(crate) fn has_latecomer(&self) -> bool {
        let mut others = self.nodes.iter().filter(|(node, _)| **node != self.master);
        others.any(|(_, said)| said.is_linked && !said.is_down && said.owes_word())
    }

    /// Whether the master last reported itself as a replica and a fresh reply is expected. An earlier leader may have
    /// promoted it again, which closes its connections.
    pub(crate) fn may_be_master_again(&self) -> bool {
        let master = self.nodes.get(&self.master);
        master.is_some_and(|it| it.is_replica() && it.owes_word() && !it.is_absent)
    }

    /// Makes empty servers ineligible while another server may return with data, which it would lose by replicating
    /// from the empty one. Used in standalone mode, which does not track replication IDs.
    ///
    /// Data is assumed to exist if any server was seen with keys or loading, if the group `is_forgotten`, or if the
    /// master has never replied. A complete copy of the master stays eligible even if it is empty. If the master has
    /// never replied, any synced replica that `follows` it counts as such a copy.
    pub(crate) fn await_data(&mut self, is_forgotten: bool, follows: impl Fn(&N) -> bool) {
        let master = self.nodes.get(&self.master).map(|master| master.info);
        let is_unheard = master.is_some_and(|it| it.role == Role::Unknown);
        let has_data = |said: &NodeView<'_>| said.info.keys > 0 || said.info.loading;
        let has_keys = is_forgotten || is_unheard || self.nodes.values().any(has_data);
        if !has_keys || self.broken.is(Mutant::PromoteHalfSynced) {
            return;
        }
        for (node, said) in &mut self.nodes {
            // A restarted server may be replicating from an empty one that its configuration file names.
            let shares = master.is_some_and(|it| it.lineage.now == said.info.lineage.now);
            let is_its_own = shares || (is_unheard && follows(node));
            let is_copy = said.is_replica() && !said.info.unsynced && is_its_own;
            if said.info.keys == 0 && !is_copy && !matches!(said.data, Data::Useless(_)) {
                said.data = Data::Withheld("is empty, and a server that has data may come back");
            }
        }
    }

    /// Why this Duke should not stand for election, as Redis Sentinel's event name. A hopeless candidacy would only use
    /// up epochs and delay the other Dukes.
    pub(crate) fn obstacle(&self) -> Option<&'static str>
    where
        N: Copy,
    {
        if self.successor(None).is_none() {
            Some(NOBODY_FIT)
        } else if self.disk_fails || !self.electorate.has_majority() {
            Some("-failover-abort-not-elected")
        } else {
            None
        }
    }

    /// Whether a leader of an epoch after `epoch` has set this server aside.
    pub(crate) fn is_taken(&self, node: &N, epoch: u64) -> bool {
        let said = self.fresh(node);
        said.is_some_and(|info| info.role.is_aside_after(epoch))
    }

    /// Whether the master is believed to be responsive and has not stepped down.
    ///
    /// A closed connection does not count against it, because disconnecting all clients also closes ours for a moment.
    /// A master that has never replied does not qualify.
    pub(crate) fn has_living_master(&self) -> bool {
        self.nodes.get(&self.master).is_some_and(|said| {
            let made_way = said.is_fresh && said.info.role != Role::Master;
            !said.is_down && !made_way && !said.info.run_id.is_empty()
        })
    }
}
