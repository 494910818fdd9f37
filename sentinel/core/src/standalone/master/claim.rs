//! Whether the server a master's name stands for ever was the master: an address may be mistyped, or older than the
//! last failover.
//!
//! A master that became a replica is lost, and somebody is promoted. A replica that somebody took for the master is
//! not: its own master does well, and whoever is promoted takes half of the group away from it.

use super::Master;
use crate::info::Role;

impl Master {
    /// Whom the server follows that this name stands for, if that one is meant: nobody in the group saw the first
    /// as a master, or not this process at least, and it is in touch with the other.
    pub(crate) fn meant_instead(&self) -> Option<(&str, u16)> {
        let own = &self.server;
        let Role::Replica { host, port, .. } = &own.info.role else {
            return None;
        };
        if own.last_master.is_some() || own.info.role.is_blank() {
            return None;
        }
        // A replica that others follow is no master either.
        let mut others = self.replicas.values();
        let other = others.find(|server| server.address.is(host, *port) || server.leads(own));
        let leads = other.is_none_or(|server| !server.reports_slave);
        // What it said before it was made master tells nothing of what it is now.
        let is_new = self
            .last_promotion
            .switched()
            .is_none_or(|at| own.info_at.is_some_and(|told| told > at));
        (!self.was_made || is_new && own.in_touch() && leads).then_some((host, *port))
    }
}
