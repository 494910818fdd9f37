//! Parses a server's view of the cluster from `CLUSTER NODES`.

use std::fmt;
use std::net::IpAddr;

use duke_resp::cluster_nodes;

/// The bus port that marks a placeholder. No server listens there.
pub(super) const PLACEHOLDER_BUS_PORT: u16 = 1;

/// What one server knows about the cluster.
#[derive(Clone, Debug)]
pub(super) struct View {
    pub(super) myself: Node,
    /// Without nodes in a handshake, whose IDs are temporary.
    pub(super) others: Vec<Node>,
}

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) id: String,
    /// `None` once another node has answered at its address.
    pub(super) address: Option<Address>,
    /// What it announces to clients. Empty if it has none.
    pub(super) hostname: String,
    pub(super) is_master: bool,
    /// Whether the bus link is up, and the node is not suspected to have failed.
    pub(super) is_reachable: bool,
    /// The ID of its master.
    pub(super) master: Option<String>,
    pub(super) epoch: u64,
    /// Slots and ranges, separated by spaces.
    pub(super) slots: String,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Address {
    pub(super) ip: IpAddr,
    pub(super) port: u16,
    pub(super) bus_port: u16,
}

impl View {
    /// Parses the reply of the server at `ip`, which may not know its own address.
    pub(super) fn parse(text: &str, ip: IpAddr) -> Option<Self> {
        let (mut myself, mut others) = (None, Vec::new());
        for line in cluster_nodes::parse(text)? {
            let node = Node {
                id: line.id.to_owned(),
                address: Address::of(&line, line.has("myself").then_some(ip)),
                hostname: line.hostname.to_owned(),
                is_master: line.has("master"),
                is_reachable: line.is_connected && !line.has("fail") && !line.has("fail?"),
                master: line.master.map(str::to_owned),
                epoch: line.epoch,
                slots: line.join_slots(" "),
            };
            if line.has("myself") {
                myself = Some(node);
            } else if !line.has("handshake") {
                others.push(node);
            }
        }
        Some(Self {
            myself: myself?,
            others,
        })
    }

    pub(super) fn other(&self, id: &str) -> Option<&Node> {
        self.others.iter().find(|node| node.id == id)
    }

    pub(super) fn follows_placeholder(&self) -> bool {
        let master = self.myself.master.as_deref().and_then(|id| self.other(id));
        master.is_some_and(Node::is_placeholder)
    }
}

impl Node {
    pub(super) fn is_placeholder(&self) -> bool {
        self.address
            .is_some_and(|it| it.bus_port == PLACEHOLDER_BUS_PORT)
    }
}

impl Address {
    fn of(line: &cluster_nodes::Node<'_>, ip: Option<IpAddr>) -> Option<Self> {
        Some(Self {
            ip: ip.or_else(|| line.ip.parse().ok())?,
            port: line.port,
            bus_port: line.bus_port?,
        })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}@{}", self.ip, self.port, self.bus_port)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Option<View> {
        View::parse(text, "fd00::1".parse().unwrap())
    }

    #[test]
    fn addresses_flags_and_slots_are_read() {
        let view = parse(
            "a :6379@16379 myself,master,nofailover - 0 0 1798900287688 connected 0-99 200 [7->-b]\n\
             b fd00::2:6380@16379,host,tls-port=0 slave a 0 5 3 connected\n\
             c :0@0 master,fail,noaddr - 4 5 2 disconnected 100-199\n\
             d 10.0.0.4:6379@16379 handshake - 0 0 0 connected\n\
             e 10.0.0.5:6379@16379 master,fail? - 4 5 2 connected\n",
        )
        .unwrap();
        let summary = |node: &Node| {
            let address = node.address.map(|it| it.to_string()).unwrap_or_default();
            format!("{address} {} {}", node.is_reachable, node.slots)
        };
        assert_eq!(summary(&view.myself), "fd00::1:6379@16379 true 0-99 200");
        assert_eq!(view.myself.epoch, 1_798_900_287_688);
        assert_eq!(
            view.others.iter().map(summary).collect::<Vec<_>>(),
            [
                "fd00::2:6380@16379 true ",
                " false 100-199",
                "10.0.0.5:6379@16379 false "
            ]
        );
        assert_eq!(view.other("b").unwrap().master.as_deref(), Some("a"));
    }

    #[test]
    fn an_incomplete_reply_is_no_view() {
        for text in [
            "",
            "a 10.0.0.1:1@2 master - 0 0 1 connected",
            "a 10.0.0.1:1@2 myself,master - 0 0 1 connected\nb 10.0.0.2:1@2 master",
        ] {
            assert!(parse(text).is_none(), "{text}");
        }
    }
}
