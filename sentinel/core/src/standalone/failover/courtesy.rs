//! Retries a role change without the optional commands that the server rejects.
//!
//! A server that denies `CONFIG REWRITE` or `CLIENT KILL` can still be promoted, but one rejected command aborts the
//! whole transaction. The transaction is then sent again without it if the role change is still needed, and the missing
//! permission is logged once per server and command. If a master rejects the transaction for lack of memory, it is sent
//! again with writes paused.

use duke_resp::{Bytes, Frame};

use crate::{
    group::master_change::transaction::Courtesy,
    standalone::{Standalone, link::purpose::Purpose, master::Master, server::order::Given},
};

impl Standalone {
    /// Handles the reply to an optional command of the transaction.
    pub(crate) fn courtesy_answered(master: &mut Master, id: u64, what: Courtesy, reply: &Frame) {
        // A busy, loading or full server rejects every command, but only temporarily.
        let is_lasting = |text: &&Bytes| text.starts_with(b"NOPERM") || text.starts_with(b"ERR");
        if let Some(refusal) = reply.as_error().filter(is_lasting)
            && let Some(server) = master.server_of_mut(id)
            && server.order_log.refuse(what)
        {
            let address = server.address.joined(false);
            let refusal = String::from_utf8_lossy(refusal);
            let command = what.words().join(" ");
            tracing::warn!(address, command, %refusal, "a server denies this command; changing its role without it");
        }
    }

    /// Resends a role change that was aborted only by an optional command or by lack of memory. Returns whether it did.
    pub(crate) fn insist(
        &mut self,
        master: &mut Master,
        id: u64,
        purpose: &Purpose,
        reply: &Frame,
    ) -> bool {
        let (Some(refusal), Some(server)) = (reply.as_error(), master.server_of_mut(id)) else {
            return false;
        };
        if refusal.starts_with(b"OOM") {
            server.order_log.found_full();
        }
        let is_aborted = refusal.starts_with(b"EXECABORT");
        let Some(given) = is_aborted.then(|| server.order_log.take_retry()).flatten() else {
            return false;
        };
        if !is_meant(master, id, purpose, &given) {
            return false;
        }
        let [host, port] = &given.role;
        self.order(
            given.send_order,
            master,
            id,
            purpose,
            ([host, port], given.besides),
        );
        self.request_info(master, id);
        true
    }
}

/// Whether a role change is still wanted. Its reply may have taken a long time.
fn is_meant(master: &Master, id: u64, purpose: &Purpose, given: &Given) -> bool {
    if let Purpose::Role(epoch) = purpose {
        return master.master_change.awaits(id, *epoch);
    }
    let [host, port] = &given.role;
    let port = port.parse().unwrap_or_default();
    *purpose == Purpose::Order && master.server.address.is(host, port)
}
