//! Bounds how much data an unreachable replica has, from the list of replicas in the master's `INFO`.
//!
//! A replica that this Duke cannot reach may be dead, or may still be replicating. Only the master knows which. The
//! offset that the replica acknowledged is a lower bound, and the master's offset when it stopped listing the replica
//! is an upper bound, unless the master lists an unknown address, which could be that replica's. If the master then
//! fails, these bounds decide whether the failover waits for that replica.

use std::net::SocketAddr;

use super::{Node, Nodes};
use crate::{
    group::history::{History, Position},
    info::{Follower, Info, Role},
};

/// A replication ID and an offset in it.
#[derive(Debug, Eq, PartialEq)]
struct Place(String, u64);

/// The most data that a server may have. A connected replica can catch up on any amount between two polls.
#[derive(Debug, Default, Eq, PartialEq)]
enum Ceiling {
    /// Everything that the master has.
    #[default]
    Everything,
    /// The master's offset when it first stopped listing this server.
    UpTo(Place),
    /// Nothing new, because there has been no master to replicate from.
    Nothing,
}

/// What a server may have received since its own last `INFO`.
#[derive(Debug, Default)]
pub(crate) struct Hearsay {
    acknowledged: Option<Place>,
    ceiling: Ceiling,
}

impl Hearsay {
    /// Resets the bounds on the server's own `INFO`. `has_master` is whether the group's master is up.
    pub(super) fn record_own_word(&mut self, info: &Info, has_master: bool) {
        if !info.loading && !info.has_read_log() {
            (self.acknowledged, self.ceiling) = (None, Ceiling::Nothing);
        }
        if has_master || info.role.is_in_touch() {
            self.ceiling = Ceiling::Everything;
        }
    }

    /// The lower bound of its position.
    pub(crate) fn acknowledged(&self, history: &History) -> Option<Position> {
        let Place(name, offset) = self.acknowledged.as_ref()?;
        history.position_in(name, *offset)
    }

    /// The upper bound of its position.
    pub(crate) fn ceiling(&self, history: &History) -> Option<Position> {
        match &self.ceiling {
            Ceiling::Everything => Some(Position::END),
            Ceiling::UpTo(Place(name, offset)) => history.position_in(name, *offset),
            Ceiling::Nothing => None,
        }
    }
}

impl Node {
    /// Whether this Duke has had no `INFO` that shows the server's data since this Duke started.
    pub(crate) fn is_unheard(&self) -> bool {
        self.last_holdings().role == Role::Unknown
    }
}

impl Nodes {
    /// Updates the bounds from the replicas in the master's `INFO`. A replica that uses TLS is listed with `tls_port`.
    ///
    /// An entry with an unknown address, as behind a proxy, could be any server, including one that had disconnected.
    /// An entry with port 0 is not a server: `redis-cli --rdb` appears that way.
    pub(super) fn record_hearsay(&mut self, master: &Info, tls_port: Option<u16>) {
        let is_at = |it: &Follower, node: SocketAddr| {
            (it.port == node.port() || Some(it.port) == tls_port)
                && it.host.parse() == Ok(node.ip())
        };
        let place = |offset| Place(master.lineage.now.clone(), offset);
        let is_stranger = |it: &Follower| it.port != 0 && !self.keys().any(|node| is_at(it, *node));
        let has_strangers = master.replicas.iter().any(is_stranger);
        let replicas = self
            .values_mut()
            .filter(|it| it.info.run_id != master.run_id);
        for Node {
            address, hearsay, ..
        } in replicas
        {
            let own = master.replicas.iter().filter(|it| is_at(it, *address));
            if let Some(offset) = own.map(|it| it.offset).max() {
                hearsay.acknowledged = offset.map(place).or_else(|| hearsay.acknowledged.take());
                hearsay.ceiling = Ceiling::Everything;
            } else if has_strangers {
                hearsay.ceiling = Ceiling::Everything;
            } else if hearsay.ceiling == Ceiling::Everything {
                hearsay.ceiling = Ceiling::UpTo(place(master.offset));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{info, time::Time};

    /// The most that the one other node may have, after the master has listed nobody but a follower with this port.
    fn ceiling_beside_stranger(port: u16) -> Ceiling {
        let (mut nodes, address) = (Nodes::default(), "10.0.0.2:6379".parse().unwrap());
        nodes.sync(Time::default(), [address].into());
        let master = format!(
            "run_id:m\r\nrole:master\r\nslave0:ip=10.0.9.9,port={port},state=online,offset=7,lag=0\r\n"
        );
        nodes.record_hearsay(&info::read(master.as_bytes()), None);
        std::mem::take(&mut nodes.get_mut(&address).unwrap().hearsay.ceiling)
    }

    #[test]
    fn a_stranger_may_be_any_node_unless_it_only_fetches_a_snapshot() {
        assert_eq!(ceiling_beside_stranger(6379), Ceiling::Everything);
        assert!(matches!(ceiling_beside_stranger(0), Ceiling::UpTo(_)));
    }
}
