//! What goes with an order is optional: a server that may not write its configuration file or cut off its clients can
//! be master all the same.
//!
//! One command that is refused costs the whole transaction. It is given again without whatever was refused, and the
//! log names the missing right, once for each server. A master that is too full for it is given it again while it holds writes.

use duke_resp::{Bytes, Frame};

use crate::{
    group::master_change::transaction::Courtesy,
    standalone::{Standalone, link::purpose::Purpose, master::Master, server::order::Given},
};

impl Standalone {
    /// A command that goes with an order was taken or not.
    pub(crate) fn courtesy_answered(master: &mut Master, id: u64, what: Courtesy, reply: &Frame) {
        // A server that is busy, loading or full refuses everything, and only for now.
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

    /// Gives an order again that came to nothing only because of what went with it. False if that was not why.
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

/// Whether an order is still what is wanted: its answer may have taken long.
fn is_meant(master: &Master, id: u64, purpose: &Purpose, given: &Given) -> bool {
    if let Purpose::Role(epoch) = purpose {
        return master.master_change.awaits(id, *epoch);
    }
    let [host, port] = &given.role;
    let port = port.parse().unwrap_or_default();
    *purpose == Purpose::Order && master.server.address.is(host, port)
}
