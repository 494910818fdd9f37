//! Queries and parses `CLUSTER NODES`, a server's view of the cluster.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use std::net::IpAddr;

use duke_resp::cluster_nodes::{self, Node};
use redis::cmd;

use super::{Connection, Error};
use crate::api::Slots;

/// The cluster as one server knows it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct View {
    /// Without the nodes whose handshake is unfinished, whose IDs are provisional.
    pub nodes: Vec<ClusterNode>,
}

/// One line of `CLUSTER NODES`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "the server's flags")]
pub struct ClusterNode {
    pub id: String,
    pub ip: Option<IpAddr>,
    pub has_hostname: bool,
    pub is_myself: bool,
    pub is_master: bool,
    /// Whether it has been unreachable for the node timeout, or another identity answers at its address.
    pub is_failing: bool,
    pub is_connected: bool,
    /// The ID of a replica's master.
    pub master: Option<String>,
    pub epoch: u64,
    pub slots: Slots,
}

impl View {
    /// Reads the reply to `CLUSTER NODES`.
    pub fn parse(text: &str) -> Option<Self> {
        let lines = cluster_nodes::parse(text)?;
        let known = lines.iter().filter(|line| !line.has("handshake"));
        let view = Self {
            nodes: known.map(ClusterNode::read).collect::<Option<_>>()?,
        };
        view.myself().is_some().then_some(view)
    }

    #[must_use]
    pub fn myself(&self) -> Option<&ClusterNode> {
        self.nodes.iter().find(|node| node.is_myself)
    }

    /// Whether the server knows no master besides itself.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.nodes.iter().all(|it| it.is_myself || !it.is_master)
    }

    #[must_use]
    pub fn get(&self, id: &str) -> Option<&ClusterNode> {
        self.nodes.iter().find(|node| node.id == id)
    }
}

impl ClusterNode {
    fn read(line: &Node<'_>) -> Option<Self> {
        Some(Self {
            id: line.id.to_owned(),
            ip: line.ip.parse().ok(),
            has_hostname: !line.hostname.is_empty(),
            is_myself: line.has("myself"),
            is_master: line.has("master"),
            is_failing: line.has("fail") || line.has("fail?") || line.has("noaddr"),
            is_connected: line.is_connected,
            master: line.master.map(str::to_owned),
            epoch: line.epoch,
            slots: line.join_slots(",").parse().ok()?,
        })
    }
}

/// Asks a server for its view of the cluster.
///
/// # Errors
/// When the server is unreachable, refuses, or is not in the expected state.
pub async fn view(connection: &Connection) -> Result<View, Error> {
    let text: String = connection.ask(cmd("CLUSTER").arg("NODES")).await?;
    View::parse(&text).ok_or_else(|| Error::Garbled {
        address: connection.address(),
        message: "CLUSTER NODES has an unknown format".to_owned(),
    })
}

/// What a server in Cluster mode reports besides `INFO`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ClusterReport {
    pub view: View,
    /// A master's `cluster_state`.
    pub state: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_has_roles_slots_and_failures() {
        let view = View::parse(
            "a fd00::1:6379@16379,,shard-id=x myself,master - 0 0 1798900000000 connected 0-9 12 [3->-b]\n\
             b 10.0.0.2:6379@16379 slave,nofailover a 0 1 7 connected\n\
             c :0@0 master,fail?,noaddr - 5 1 2 disconnected 20\n\
             d 10.0.0.4:6379@16379 handshake - 0 0 0 disconnected\n",
        )
        .unwrap();
        let [a, b, c] = view.nodes.as_slice() else {
            panic!("{view:?}");
        };
        assert_eq!(view.myself(), Some(a));
        assert_eq!(a.ip, "fd00::1".parse().ok());
        assert_eq!(a.slots.to_string(), "0-9,12");
        assert_eq!((b.is_master, b.master.as_deref()), (false, Some("a")));
        assert_eq!((c.ip, c.is_failing, c.is_connected), (None, true, false));
        assert_eq!(View::parse("b 10.0.0.2:6379@16379 slave"), None);
    }
}
