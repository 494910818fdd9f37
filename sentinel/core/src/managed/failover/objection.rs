//! When a voter of a closed group refuses a candidate's nominee. A candidate that has not seen it fall behind would promote it.
//!
//! | what the voter knows | it objects to a nominee that |
//! |---|---|
//! | the master is not down | is far behind: the master still has everything |
//! | it is down, and the nominee or another replica has yet to say what it has | is far behind, while the master may have more |
//! | they have said that | it would not choose itself: one that has to wait, or is far behind and unfit or outdone |
//!
//! A voter that knows no master, or does not know the nominee as a node of record, has no objection.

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

/// The node that a candidate would promote, as this Duke sees it.
struct Nominee<'a> {
    node: &'a Node,
    said: &'a NodeView<'a>,
    /// Where its data is taken to end.
    position: Option<Position>,
    /// It lacks what the master wrote seconds before it was last heard.
    is_far: bool,
}

impl Managed {
    /// Whether this Duke keeps a candidate's nominee from a lost master's place, by the table above.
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
            // The candidate may have newer word of the nodes, but none of what the master had written.
            Some(_) => nominee.is_far && self.may_master_have_more(&nominee, &group),
        }
    }

    /// Whether the nominee has said what it has since the master went `down`, and no other replica is about to.
    fn has_heard_since(&self, down: Time, nominee: &Nominee<'_>, master: SocketAddr) -> bool {
        let node = nominee.node;
        if node.address == master {
            return tells_position(nominee.said);
        }
        let mut replicas = self.nodes.values().filter(|it| it.address != master);
        !replicas.any(Node::owes_info) && !node.is_away() && node.informed > Some(down)
    }

    /// Whether the master is back with more than the nominee has, or is still waited for.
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
    /// Whether this Duke would not choose it, because it is unfit or another node may have more.
    fn is_passed_over(&self, group: &GroupView<'_, SocketAddr>) -> bool {
        let address = self.node.address;
        let is_outdone = self.said.data.obstacle().is_some() || group.fullest(address).is_some();
        let must_wait = !group.awaited_by(address).is_empty();
        (must_wait || (self.is_far && is_outdone)) && group.successor(None) != Some(address)
    }
}
