//! Detects that the configured master is really a replica, because its address was mistyped or predates the last
//! failover.
//!
//! A master that becomes a replica has failed, and needs a failover. A replica that was configured by mistake does not.
//! Its own master is healthy, and promoting another server would split the group.

use super::Master;
use crate::info::Role;

impl Master {
    /// The address of the real master, if the configured one appears to be its replica by mistake.
    ///
    /// This Duke must never have seen the configured server as a master. If the group is known to have had a master,
    /// the server must also be connected to one that is not known to be a replica.
    pub(crate) fn meant_instead(&self) -> Option<(&str, u16)> {
        let own = &self.server;
        let Role::Replica { host, port, .. } = &own.info.role else {
            return None;
        };
        if own.last_master.is_some() || own.info.role.is_blank() {
            return None;
        }
        // The server that it replicates from may itself be a replica.
        let mut others = self.replicas.values();
        let other = others.find(|server| server.address.is(host, *port) || server.leads(own));
        let leads = other.is_none_or(|server| !server.reports_slave);
        // An `INFO` from before its promotion does not show its current role.
        let is_new = self
            .last_promotion
            .switched()
            .is_none_or(|at| own.info_at.is_some_and(|told| told > at));
        (!self.was_made || is_new && own.in_touch() && leads).then_some((host, *port))
    }
}
