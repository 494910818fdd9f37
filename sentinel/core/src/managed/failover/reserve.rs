//! Decides when a failover waits for a server that may have more data than the best candidate for promotion, but cannot
//! be promoted itself now. Such data is called a reserve.
//!
//! Waiting costs availability, and promoting a candidate that lags loses writes. The outcome therefore depends on the
//! candidate's [`Lag`] and on the group's [`Durability`]. In increasing order, the lag is `Slight` (up to about a
//! second of writes), `Unknown`, or `Far` (several seconds). The first matching row gives the least lag at which a
//! candidate waits:
//!
//! | The server that may have more data | `Async` | `Bounded` |
//! |---|---|---|
//! | A replica whose `INFO` is outstanding | `Slight` | `Slight` |
//! | A server that is loading a full sync or its snapshot, unless its priority is 0 | `Far` | `Unknown` |
//! | An unreachable replica | `Far`, for `failover-timeout` | `Unknown` |
//! | A replica that failed a promotion or was passed over | Never waits | `Unknown` |
//! | Any other: a current or former master, never seen, priority 0, or only its AOF | Never waits | `Far` |
//!
//! Only a candidate that is `Far` behind waits for data that another server may have received unobserved. The wait ends
//! when that server can be promoted, turns out to have no more data or leaves the group, or when a user accepts the
//! loss.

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
    /// The data that a server may have while it cannot be promoted. `None` if no candidate would wait for it.
    pub(super) fn reserve(
        &self,
        node: &Node,
        said: &NodeView<'_>,
        master: SocketAddr,
    ) -> Option<Reserve> {
        self.master_down()?;
        let is_member = self.durable.roster.nodes().contains(&node.address);
        // A replica that has only loaded its AOF has no offset to prove that it has more data, so it cannot displace
        // the candidate.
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

    /// Implements the module's table.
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

    /// The position of a server's data, from its own last report or its master's. A master that reports no position,
    /// and a replica that is loading a full sync from it, are presumed to have everything. `None` if the server has no
    /// comparable data.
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

/// Whether a server's `INFO` is current and shows how much data it has.
pub(super) fn tells_position(said: &NodeView<'_>) -> bool {
    said.is_fresh && !said.is_absent && !said.info.loading && !said.info.has_read_log()
}
