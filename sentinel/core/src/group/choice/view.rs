//! The input of a succession's decisions: the group as this Duke sees it now, and the limits of its kind of group.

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

/// What a group allows whoever leads a succession.
#[expect(clippy::struct_excessive_bools, reason = "independent rules")]
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Terms {
    /// How long clients' writes may be held at a time.
    pub(crate) hold: Duration,
    /// How long a replica that lags is waited for after an order.
    pub(crate) catch_up: Duration,
    /// How long a node may take to become master.
    pub(crate) promotion: Duration,
    /// An order that need not be coordinated replaces a master that does not answer, whatever other Dukes find. Stock:
    /// `SENTINEL FAILOVER`.
    pub(crate) insists: bool,
    /// A living master is moved only while it holds its clients' writes.
    pub(crate) holds: bool,
    /// A coordinated order is done when the old master follows the new one: a replica may refuse its former master, and
    /// would leave it out of sync for good.
    pub(crate) proves: bool,
    /// Clients reach a promoted node before any Duke names it, as in a cluster. A promotion that may have happened is not undone.
    pub(crate) redirects: bool,
}

/// A data node as this Duke sees it now.
#[expect(clippy::struct_excessive_bools, reason = "each is observed by itself")]
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeView<'a> {
    pub(crate) info: &'a Info,
    /// The INFO came on the present connection, after the last event that invalidated earlier ones.
    pub(crate) is_fresh: bool,
    /// A connection to it stands, on which it can be asked.
    pub(crate) is_linked: bool,
    pub(crate) is_down: bool,
    /// It is silent, or its process is known to be gone. A master that is down for its role alone is neither.
    pub(crate) is_absent: bool,
    /// It did not become master when it was told to, just now.
    pub(crate) is_spared: bool,
    /// What it has kept of all that it confirmed, if it lost nothing of that.
    pub(crate) kept: Option<Kept>,
    /// Where its data ends, whatever that is worth. Nothing if it is of no known history of the group.
    pub(crate) position: Option<Position>,
    /// Where it left the group's history for one of its own. What it has of that makes up for nothing that it lacks.
    pub(crate) departure: Option<Position>,
    pub(crate) lag: Lag,
    pub(crate) reserve: Option<Reserve>,
    /// Why it is not promoted even if it has the best claim. No other node takes its place then.
    pub(crate) bar: Option<&'static str>,
    pub(crate) data: Data,
}

impl NodeView<'_> {
    /// To find out which node has the best claim.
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
    /// Whether enough Dukes find the master down.
    pub(crate) agreed_down: bool,
    /// How many nodes have to be heard to know every write that replicas confirmed; 0 where nobody relies on that.
    pub(crate) needed_witnesses: usize,
    /// Everything that was to be remembered up to this sequence is on disk.
    pub(crate) durable: u64,
    /// The newest state could not be written when that was tried last.
    pub(crate) disk_fails: bool,
    pub(crate) terms: Terms,
    pub(crate) order: Order<N>,
    pub(crate) broken: Broken,
}

impl<'a, N: Ord> GroupView<'a, N> {
    /// What a node said since it was last asked anew.
    pub(crate) fn fresh(&self, node: &N) -> Option<&'a Info> {
        let said = self.nodes.get(node).filter(|said| said.is_fresh);
        said.map(|said| said.info)
    }

    /// Whether a node has a claim only by what it said before it was asked anew, as in open groups for some seconds. It may have
    /// more by now, or have thrown everything away for a new copy.
    pub(crate) fn has_unheard_claim(&self) -> bool {
        let mut others = self.nodes.iter().filter(|(node, _)| **node != self.master);
        others.any(|(_, said)| !said.is_fresh && !said.is_down && said.data.obstacle().is_none())
    }

    /// Whether a replica is in reach and has yet to say how much it has. It may have come back after the leader asked everybody.
    pub(crate) fn has_latecomer(&self) -> bool {
        let mut others = self.nodes.iter().filter(|(node, _)| **node != self.master);
        others.any(|(_, said)| said.is_linked && !said.is_down && said.owes_word())
    }

    /// Whether the master, which was a replica by its last word, is about to say what it is now. A leader before this one may have
    /// given it its role back, which ends its connections.
    pub(crate) fn may_be_master_again(&self) -> bool {
        let master = self.nodes.get(&self.master);
        master.is_some_and(|it| it.is_replica() && it.owes_word() && !it.is_absent)
    }

    /// Keeps nodes from being chosen that are empty and no whole copy of the master, if anybody was seen with keys or loading
    /// some: who comes back with them would copy the empty one. The same if the group `is_forgotten`, and anybody may have some.
    /// Of a master that was never heard it is not known what it has: whoever is in sync and `follows` it counts as its copy.
    /// For groups that know no history of their data.
    pub(crate) fn await_data(&mut self, is_forgotten: bool, follows: impl Fn(&N) -> bool) {
        let master = self.nodes.get(&self.master).map(|master| master.info);
        let is_unheard = master.is_some_and(|it| it.role == Role::Unknown);
        let has_data = |said: &NodeView<'_>| said.info.keys > 0 || said.info.loading;
        let has_keys = is_forgotten || is_unheard || self.nodes.values().any(has_data);
        if !has_keys || self.broken.is(Mutant::PromoteHalfSynced) {
            return;
        }
        for (node, said) in &mut self.nodes {
            // A server that was started anew may follow an empty one, as its file says.
            let shares = master.is_some_and(|it| it.lineage.now == said.info.lineage.now);
            let is_its_own = shares || (is_unheard && follows(node));
            let is_copy = said.is_replica() && !said.info.unsynced && is_its_own;
            if said.info.keys == 0 && !is_copy && !matches!(said.data, Data::Useless(_)) {
                said.data = Data::Withheld("is empty, and a server that has data may come back");
            }
        }
    }

    /// What keeps this Duke from standing for election, as stock's event for it: it would only burn epochs, or keep the
    /// others waiting.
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

    /// Whether this node was set aside by a leader after the one of this epoch.
    pub(crate) fn is_taken(&self, node: &N, epoch: u64) -> bool {
        let said = self.fresh(node);
        said.is_some_and(|info| info.role.is_aside_after(epoch))
    }

    /// Whether the master answers, as far as is known, and has not made way already. A connection that was cut off
    /// with those of all clients is back in a moment; who never answered is not waited for.
    pub(crate) fn has_living_master(&self) -> bool {
        self.nodes.get(&self.master).is_some_and(|said| {
            let made_way = said.is_fresh && said.info.role != Role::Master;
            !said.is_down && !made_way && !said.info.run_id.is_empty()
        })
    }
}
