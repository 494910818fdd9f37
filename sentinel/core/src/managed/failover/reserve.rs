//! Which data nodes of a closed group are waited for when its master is down, and by whom.
//!
//! | the node that may have more | is waited for from this [`Lag`] on | where loss is bounded |
//! |---|---|---|
//! | a replica that is about to answer | `Slight` | `Slight` |
//! | one that loads a copy or its snapshot | `Far` | `Unknown` |
//! | a replica that is out of reach | `Far`, for `failover-timeout` | `Unknown` |
//! | one that did not obey | – | `Unknown` |
//! | the master or a former one; one that was never heard, has the priority 0, or has only its append-only file | – | `Far` |
//!
//! Only a node that is `Far` behind waits for what another one may have got unseen.
//! A wait ends when that node can be master, turns out to have no more, or leaves the group, or when a person accepts the loss.

use std::net::SocketAddr;

use crate::{
    group::{
        choice::{Lag, NodeView, Reserve},
        history::Position,
        observed_state::DataState,
    },
    managed::{Managed, node::Node, settings::Durability},
    mutation::Mutant,
};

impl Managed {
    /// What a node may have that it cannot be master with just now, if anybody waits for that.
    pub(super) fn reserve(
        &self,
        node: &Node,
        said: &NodeView<'_>,
        master: SocketAddr,
    ) -> Option<Reserve> {
        self.master_down()?;
        let is_member = self.durable.roster.nodes().contains(&node.address);
        // A replica's append-only file cannot be shown to have more, so it takes nobody's place.
        let can_step_in =
            said.could_lead() && (node.address == master || !node.info.has_read_log());
        if !is_member || can_step_in {
            return None;
        }
        Some(Reserve {
            awaited_from: self.awaited_from(node, said, master)?,
            presumed: self.presumed_position(node, said, master),
            ceiling: node
                .hearsay
                .ceiling(&self.history)
                .filter(|_| !tells_position(said)),
        })
    }

    /// The table above.
    fn awaited_from(&self, node: &Node, said: &NodeView<'_>, master: SocketAddr) -> Option<Lag> {
        let is_bounded = self.master_settings().durability == Durability::Bounded
            && !self.broken.is(Mutant::PromoteLeftBehind);
        let was_master = node.address == master || node.data_state == DataState::Former;
        let is_replica = !was_master && !node.is_unheard();
        let loads = node.info.loads_copy_of(master) || node.reads_snapshot();
        if is_replica && node.owes_info() {
            Some(Lag::Slight)
        } else if loads && node.info.priority > 0 && node.down.is_none() {
            Some(if is_bounded { Lag::Unknown } else { Lag::Far })
        } else if is_replica && (node.is_away() || said.is_spared) {
            let may_return = node.is_away() && self.is_in_time(node.link.silent_since());
            if is_bounded {
                Some(Lag::Unknown)
            } else {
                may_return.then_some(Lag::Far)
            }
        } else {
            is_bounded.then_some(Lag::Far)
        }
    }

    /// How far a node's data goes by its own last word, or by its master's. A master that does not tell, and a whole copy of its
    /// data, are presumed to have everything. Nothing if it has none that could be compared.
    pub(super) fn presumed_position(
        &self,
        node: &Node,
        said: &NodeView<'_>,
        master: SocketAddr,
    ) -> Option<Position> {
        let info = &node.info;
        if tells_position(said) {
            return said.position.filter(|_| info.keys > 0);
        }
        if node.address == master || info.loads_copy_of(master) {
            return Some(Position::END);
        }
        let own = self.history.shared_position(node.last_holdings());
        own.max(node.hearsay.acknowledged(&self.history))
    }
}

/// Whether a node says just now how much it has.
pub(super) fn tells_position(said: &NodeView<'_>) -> bool {
    said.is_fresh && !said.is_absent && !said.info.loading && !said.info.has_read_log()
}
