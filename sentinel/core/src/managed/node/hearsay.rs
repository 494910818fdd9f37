//! What a master tells of its replicas. One that is out of a Duke's sight may be dead, or may go on with the master: only that knows.

use std::net::SocketAddr;

use super::{Node, Nodes};
use crate::{
    group::history::{History, Position},
    info::{Follower, Info, Role},
};

/// An offset in the history of this name.
#[derive(Debug, Eq, PartialEq)]
struct Place(String, u64);

/// The most that a node may have got. One that is connected can catch up on anything between two questions.
#[derive(Debug, Default, Eq, PartialEq)]
enum Ceiling {
    /// Whatever the master has.
    #[default]
    Everything,
    /// What the master had when it first said that it does not serve this node.
    UpTo(Place),
    /// There has been no master to get anything from.
    Nothing,
}

/// What a node has got since it last told this Duke what it has.
#[derive(Debug, Default)]
pub(crate) struct Hearsay {
    acknowledged: Option<Place>,
    ceiling: Ceiling,
}

impl Hearsay {
    /// The node says this of itself, while its group `has_master` or has none.
    pub(super) fn record_own_word(&mut self, info: &Info, has_master: bool) {
        if !info.loading && !info.has_read_log() {
            (self.acknowledged, self.ceiling) = (None, Ceiling::Nothing);
        }
        if has_master || info.role.is_in_touch() {
            self.ceiling = Ceiling::Everything;
        }
    }

    /// How far it has got at least.
    pub(crate) fn acknowledged(&self, history: &History) -> Option<Position> {
        let Place(name, offset) = self.acknowledged.as_ref()?;
        history.position_in(name, *offset)
    }

    /// How far it has got at most.
    pub(crate) fn ceiling(&self, history: &History) -> Option<Position> {
        match &self.ceiling {
            Ceiling::Everything => Some(Position::END),
            Ceiling::UpTo(Place(name, offset)) => history.position_in(name, *offset),
            Ceiling::Nothing => None,
        }
    }
}

impl Node {
    /// Whether it has never told this process of the Duke what it has.
    pub(crate) fn is_unheard(&self) -> bool {
        self.last_holdings().role == Role::Unknown
    }
}

impl Nodes {
    /// The `master` has listed its replicas, which give their `tls_port` for their own if they use TLS.
    ///
    /// One at an address that is no node's, as behind a proxy, may be any node, also one that had left. One without a port is
    /// no server: `redis-cli --rdb` is listed so.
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
