//! A server in the middle of its own `FAILOVER` that nobody looks after any more: the sentinel that began it died, or
//! was outvoted. Its clients' writes wait, and it takes no other role.

use crate::{
    link::SendOrder,
    standalone::{Standalone, link::purpose::Purpose, master::Master},
};

impl Standalone {
    /// Ends it before the server is given a role.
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

    /// Ends it if it takes longer than any sentinel would let it.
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
