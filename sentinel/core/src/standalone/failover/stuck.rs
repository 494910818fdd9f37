//! Aborts a server's own `FAILOVER` command when it has lasted longer than `failover-timeout`, or before this Duke
//! changes the server's role.
//!
//! The sentinel that started it may have died or been outvoted. Until it is aborted, the server blocks client writes
//! and rejects role changes.

use crate::{
    link::SendOrder,
    standalone::{Standalone, link::purpose::Purpose, master::Master},
};

impl Standalone {
    /// Aborts a running `FAILOVER`, before the server's role is changed.
    pub(super) fn end_own_failover(&mut self, send_order: SendOrder, master: &mut Master, id: u64) {
        let fails_over = |id| master.server_of(id).is_some_and(|it| it.info.fails_over);
        if fails_over(id) {
            self.ask_by(
                send_order,
                master,
                id,
                Purpose::Nothing,
                &["FAILOVER", "ABORT"],
            );
        }
    }

    /// Aborts a `FAILOVER` that has lasted longer than `failover-timeout`.
    pub(crate) fn abort_stuck_failover(&mut self, master: &mut Master, id: u64) {
        let patience =
            Some(master.settings.failover_timeout).filter(|_| !master.master_change.is_on());
        let Some(server) = master.server_of_mut(id) else {
            return;
        };
        if server.is_stuck(self.now, patience) {
            tracing::warn!(
                name = server.name,
                "a server is stuck in FAILOVER; aborting it"
            );

            self.end_own_failover(SendOrder::Behind, master, id);
        }
    }
}
