//! What the servers truly hold, whatever Dukes were told of it.

use super::World;
use crate::{history::Place, server::Role, world::duke::Duke};

/// One server's data.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Holding {
    /// Where it ends; of a dead server, where that on its disk does. A disk is lost only with the next start.
    pub(crate) place: Place,
    pub(crate) is_master: bool,
    /// The server has read it and has room on its disk, and every Duke can connect to the server.
    pub(crate) is_in_sight: bool,
}

impl World {
    pub(crate) fn holding(&self, node: usize) -> Holding {
        let server = &self.nodes[node];
        let is_reached = |duke| self.is_conversation_possible(duke, server.host);
        Holding {
            place: server.surviving_place(),
            is_master: server.alive && server.role == Role::Master,
            is_in_sight: server.alive
                && !server.loading
                && !server.is_full
                && (0..self.options.dukes).all(is_reached),
        }
    }

    /// The node that takes writes, if all Dukes with memory name it and all other living nodes are in touch with it.
    pub(crate) fn sole_master(&self) -> Option<usize> {
        let living = || self.nodes.iter().filter(|it| it.alive);
        let master = living().find(|it| it.role == Role::Master)?.address;
        let mut views = self.dukes.iter().filter_map(Duke::view);
        let is_named = views.all(|view| !view.memory || view.master == Some(master));
        let is_followed = living().all(|it| it.address == master || it.in_touch() == Some(master));
        self.node_at(master).filter(|_| is_named && is_followed)
    }
}
