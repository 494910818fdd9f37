//! One server's view of the cluster, parsed from `CLUSTER NODES`: its own role, its shard's slots and the other nodes.
//!
//! Views spread by gossip and can be outdated. A promoted replica claims the slots in its own view, so Duke checks that
//! view before it promotes the replica.

use duke_resp::cluster_nodes::{self, Node};

use crate::group::slots::Slots;

/// Marks a placeholder. A server starts as the replica of a placeholder, on whose bus port nothing listens.
const PLACEHOLDER_BUS_PORT: u16 = 1;

/// One line of `CLUSTER NODES`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct ClusterNode {
    pub(super) id: String,
    /// The ID of its master, if it is a replica.
    pub(super) master_id: Option<String>,
    pub(super) slots: Slots,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct ClusterView {
    pub(super) myself: ClusterNode,
    pub(super) others: Vec<ClusterNode>,
    pub(super) is_master: bool,
    /// Whether it is a replica of a placeholder, or of no node at all.
    pub(super) is_unjoined: bool,
    /// Its own slots, or its master's.
    pub(super) shard_slots: Slots,
    /// The slots that have any owner.
    pub(super) assigned_slots: Slots,
}

impl ClusterNode {
    fn new(line: &Node<'_>) -> Option<Self> {
        Some(Self {
            id: line.id.to_owned(),
            master_id: line.master.map(str::to_owned),
            slots: Slots::read(line.slot_words())?,
        })
    }
}

impl ClusterView {
    pub(super) fn read(text: &str) -> Option<Self> {
        let lines = cluster_nodes::parse(text)?;
        let myself = lines.iter().find(|line| line.has("myself"))?;
        let is_master = myself.has("master");
        let head_id = if is_master {
            Some(myself.id)
        } else {
            myself.master
        };
        let head = lines.iter().find(|line| Some(line.id) == head_id);
        let others = lines.iter().filter(|line| line.id != myself.id);
        Some(Self {
            myself: ClusterNode::new(myself)?,
            others: others.map(ClusterNode::new).collect::<Option<_>>()?,
            is_master,
            is_unjoined: head.is_none_or(|head| head.bus_port == Some(PLACEHOLDER_BUS_PORT)),
            shard_slots: Slots::read(head.into_iter().flat_map(Node::slot_words))?,
            assigned_slots: Slots::read(lines.iter().flat_map(Node::slot_words))?,
        })
    }

    pub(super) fn lists(&self, id: &str) -> bool {
        self.myself.id == id || self.others.iter().any(|node| node.id == id)
    }

    /// The ID of the shard's master in this view.
    pub(super) fn head_id(&self) -> &str {
        self.myself.master_id.as_ref().unwrap_or(&self.myself.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_has_its_masters_slots() {
        let text = "a 10.0.0.1:6379@16379,host master,nofailover - 0 1798900285274 1798900281629 connected 0-99 200 [7->-c]\n\
                    b 10.0.0.2:6379@16379 myself,slave a 0 0 2 connected\n\
                    c 10.0.0.3:6379@16379 master - 0 0 3 connected 100-199\n\
                    d :0@0 slave,fail,noaddr - 0 0 0 disconnected\n";
        let view = ClusterView::read(text).unwrap();
        assert!(!view.is_master && !view.is_unjoined);
        assert_eq!((view.head_id(), view.others.len()), ("a", 3));
        assert_eq!(view.shard_slots.to_string(), "0-99,200");
        assert_eq!(view.assigned_slots.to_string(), "0-200");
    }

    #[test]
    fn a_replica_of_a_placeholder_or_of_no_node_has_not_joined() {
        for master in ["p", "-"] {
            let text = format!(
                "p 127.0.0.1:1@1 master,fail - 0 0 0 disconnected 0-99\nb 10.0.0.2:6379@16379 myself,slave {master} 0 0 0 connected\n"
            );
            assert!(ClusterView::read(&text).unwrap().is_unjoined, "{master}");
        }
    }

    #[test]
    fn other_text_is_no_view() {
        let bad_slots = "a :1@2 myself,master - 0 0 0 connected 99999";
        for text in ["", "OK", "a :1@2 master - 0 0 0 connected", bad_slots] {
            assert_eq!(ClusterView::read(text), None, "{text}");
        }
    }
}
