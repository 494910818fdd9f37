//! Checks before an outage that the other sentinels' ACLs let this Duke request votes.
//!
//! A sentinel is checked periodically if this Duke has a password to log in with, or if that sentinel has denied a
//! request. A denial is logged, and `SENTINEL CKQUORUM` reports it.

use std::time::Duration;

use duke_resp::Frame;

use crate::standalone::{Standalone, link::purpose::Purpose, master::Master};

/// The time between two checks of one sentinel.
const PERIOD: Duration = Duration::from_secs(10);
/// A request that needs the same permission as a vote. It names no master and no candidate, so it changes nothing.
const PROBE: [&str; 6] = [
    "SENTINEL",
    "is-master-down-by-addr",
    "0.0.0.0",
    "0",
    "0",
    "*",
];
const REMEDY: &str = "grant +sentinel|is-master-down-by-addr to the user that Sentinels log in as";

impl Standalone {
    /// Checks a sentinel if that is due, and this Duke logs in there or has been denied before.
    pub(in crate::standalone) fn check_permission(&mut self, number: u64) {
        let (own, server) = (&self.settings.sentinel, &self.settings.server);
        let logs_in = !own.sentinel_pass.is_empty() || !server.requirepass.is_empty();
        if let Some(peer) = self.peers.get_mut(number)
            && (logs_in || peer.denies_votes)
            && peer.link.up().is_some()
            && peer.next_check <= self.now
        {
            peer.check_at(self.now.after(PERIOD));
            self.ask_peer(number, Purpose::Permission, &PROBE);
        }
    }

    /// Records whether a sentinel's reply to `is-master-down-by-addr` denies the permission.
    pub(in crate::standalone) fn note_permission(&mut self, number: u64, reply: &Frame) {
        let denies = reply.as_error().is_some_and(|it| it.starts_with(b"NOPERM"));
        if let Some(peer) = self.peers.get_mut(number)
            && peer.record_denial(denies)
        {
            let address = peer.address.joined(false);
            tracing::warn!(address, "a Sentinel denies vote requests: {REMEDY}");
        }
    }

    /// Names the sentinels of this master that deny vote requests and the remedy, if there are any.
    pub(in crate::standalone) fn describe_denials(&self, master: &Master) -> Option<String> {
        let witnesses = master.sentinels.values();
        let peers = witnesses.filter_map(|witness| self.peers.get(&witness.peer));
        let denying = peers.filter(|peer| peer.denies_votes);
        let addresses: Vec<String> = denying.map(|peer| peer.address.joined(false)).collect();
        (!addresses.is_empty()).then(|| {
            format!(
                "Vote requests are denied by {}: {REMEDY}",
                addresses.join(", ")
            )
        })
    }
}
