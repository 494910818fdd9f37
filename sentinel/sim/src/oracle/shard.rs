//! In Cluster mode, gossip never deposes the Dukes' newest master in favour of a server that an earlier leader promoted.
//!
//! That includes a master that the operator has bootstrapped, and the leaders of earlier generations.

use std::net::SocketAddr;

use super::Oracle;

impl Oracle {
    /// Whether the group has ever had a master.
    pub(crate) fn has_master(&self) -> bool {
        !self.masters.is_empty()
    }

    /// A master has lost its slots to `winner`, and has become its replica.
    pub(crate) fn deposed(&mut self, loser: SocketAddr, winner: SocketAddr) {
        let newest = self.masters.last_key_value();
        let Some((epoch, _)) = newest.filter(|(_, master)| **master == loser) else {
            return;
        };
        if let Some(earlier) = self.promotions.get(&winner).filter(|it| *it < epoch) {
            self.fail(format!(
                "{winner}, which was promoted in {earlier:?}, deposes {loser}, the master of {epoch:?}"
            ));
        }
    }
}
