//! Decides when this Duke refuses its vote because of the server that a candidate would promote, the nominee.
//!
//! A candidate that has just restarted, or was partitioned, may not have seen a replica fall behind, and would lose
//! data by promoting it. Each voter therefore checks the nominee against its own observations:
//!
//! - If the master is up, the voter objects to a nominee that is far behind, since the master still has all the data.
//! - If the master is down, but the voter lacks current `INFO` from the nominee or awaits it from another replica, it
//!   objects to a nominee that is far behind if the master has returned with more data, or is still being waited for.
//! - If the master is down and the voter has that `INFO`, it accepts the server that it would choose itself. It objects
//!   to another nominee that must [wait for a server with more data](super::reserve), and to one that is far behind and
//!   either cannot be promoted or has less data than another server.
//!
//! A voter has no objection if it knows no master, or if the nominee is not among its servers.

use std::net::SocketAddr;

use super::reserve::tells_position;
use crate::{
    group::{
        choice::{GroupView, NodeView},
        history::{Data, MasterData, Position},
    },
    managed::{Managed, node::Node},
    time::Time,
};

/// The server that a candidate would promote, as this Duke sees it.
struct Nominee<'a> {
    node: &'a Node,
    said: &'a NodeView<'a>,
    /// The presumed position of its data.
    position: Option<Position>,
    /// Whether it lacks writes that the master made seconds before it was last heard from.
    is_far: bool,
}

impl Managed {
    /// Whether this Duke objects to promoting `nominee`. The module's documentation gives the rules.
    pub(crate) fn objects_to(&self, nominee: SocketAddr) -> bool {
        let Some(group) = self.durable.master.map(|master| self.group_view(master)) else {
            return false;
        };
        let Some((node, said)) = self.nodes.get(&nominee).zip(group.nodes.get(&nominee)) else {
            return false;
        };
        let position = self.presumed_position(node, said, group.master);
        let position = position.or(said.position);
        let nominee = Nominee {
            node,
            said,
            position,
            is_far: position.is_some_and(|at| self.history.is_outdated(&node.info, at.offset)),
        };
        match self.master_down() {
            None => nominee.is_far,
            Some(down) if self.has_heard_since(down, &nominee, group.master) => {
                nominee.is_passed_over(&group)
            }
            // The candidate may have newer `INFO` from the replicas, but no newer knowledge of what the master had
            // written.
            Some(_) => nominee.is_far && self.may_master_have_more(&nominee, &group),
        }
    }

    /// Whether the nominee has reported since the master went `down`, and no other replica's `INFO` is outstanding.
    fn has_heard_since(&self, down: Time, nominee: &Nominee<'_>, master: SocketAddr) -> bool {
        let node = nominee.node;
        if node.address == master {
            return tells_position(nominee.said);
        }
        let mut replicas = self.nodes.values().filter(|it| it.address != master);
        !replicas.any(Node::owes_info) && !node.is_away() && node.informed > Some(down)
    }

    /// Whether the master has returned with more data than the nominee, or is still being waited for.
    fn may_master_have_more(
        &self,
        nominee: &Nominee<'_>,
        group: &GroupView<'_, SocketAddr>,
    ) -> bool {
        let master = group.master;
        let returned = group.nodes.get(&master).filter(|it| it.could_lead());
        let is_ancient = self.worth(nominee.node, master) == Data::ANCIENT;
        returned.is_some_and(|it| it.position > nominee.position)
            || group.awaited_by(nominee.node.address).contains(&master)
            || self.master_data(master) != MasterData::Settled
            || (is_ancient && !self.is_beyond_hope(master))
    }
}

impl Nominee<'_> {
    /// Whether this Duke would reject the nominee, because it is unfit or another server may have more data.
    fn is_passed_over(&self, group: &GroupView<'_, SocketAddr>) -> bool {
        let address = self.node.address;
        let is_outdone = self.said.data.obstacle().is_some() || group.fullest(address).is_some();
        let must_wait = !group.awaited_by(address).is_empty();
        (must_wait || (self.is_far && is_outdone)) && group.successor(None) != Some(address)
    }
}
