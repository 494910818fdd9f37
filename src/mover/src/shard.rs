//! Reads the hash slots of a server in Cluster mode, written as `0-5460,6000`, and whether it is migrating any.

use duke_resp::cluster_nodes::{self, Node};
use duke_resp::slots::{COUNT, parse_range};
use pipeline_mover_api::Failure;

use crate::client::{Client, Info};
use crate::group::broken;

pub(crate) const ALL_SLOTS: &str = "0-16383";
/// Fields of Valkey's `INFO` and of Redis's `CLUSTER INFO` that are positive during a migration.
const MIGRATION_FIELDS: [&str; 4] = [
    "mem_cluster_slot_import",
    "mem_cluster_slot_export",
    "cluster_slot_migration_active_tasks",
    "cluster_slot_migration_active_trim_running",
];

pub(crate) fn is_shard(info: &Info) -> bool {
    info.get("cluster_enabled") == Some("1")
}

/// What one server reports about its shard.
///
/// A master's slots change before its stream does. A replica learns of the change by gossip, which can be earlier or later.
#[derive(Debug)]
pub(crate) struct View {
    pub(crate) slots: String,
    pub(crate) is_migrating: bool,
    pub(crate) info: Info,
}

impl View {
    pub(crate) async fn read(client: &mut Client) -> Result<Self, Failure> {
        // Read the slots last, so that a migration that ends between the commands shows in one of the replies.
        let cluster = Info::parse(&text(client, "INFO").await?);
        let info = client.info().await.map_err(broken)?;
        let nodes = text(client, "NODES").await?;
        let nodes = cluster_nodes::parse(&nodes).unwrap_or_default();
        let is_active =
            |field: &&str| cluster.number(field).or_else(|| info.number(field)) > Some(0);
        Ok(Self {
            slots: own_slots(&nodes).ok_or_else(|| broken("it does not know its master"))?,
            is_migrating: MIGRATION_FIELDS.iter().any(is_active)
                || nodes.iter().any(Node::is_migrating),
            info,
        })
    }
}

async fn text(client: &mut Client, subcommand: &str) -> Result<String, Failure> {
    let reply = client.call(&["CLUSTER", subcommand]).await;
    let reply = reply.map_err(broken)?;
    let text = reply
        .as_text()
        .ok_or_else(|| broken("a reply is not text"))?;
    Ok(String::from_utf8_lossy(text).into_owned())
}

/// The slots of the server that wrote this reply to `CLUSTER NODES`, or of its master.
pub(crate) fn own_slots(nodes: &[Node<'_>]) -> Option<String> {
    let own = nodes.iter().find(|node| node.has("myself"))?;
    let id = own.master.unwrap_or(own.id);
    Some(nodes.iter().find(|node| node.id == id)?.join_slots(","))
}

/// Whether every slot is in exactly one of the sets.
pub(crate) fn is_partition(sets: &[&str]) -> bool {
    let words = sets
        .iter()
        .flat_map(|it| it.split(','))
        .filter(|it| !it.is_empty());
    let Some(mut ranges) = words.map(parse_range).collect::<Option<Vec<_>>>() else {
        return false;
    };
    ranges.sort_unstable();
    let end = ranges.iter().try_fold(0, |next, (first, last)| {
        (*first == next).then_some(*last + 1)
    });
    end == Some(COUNT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_has_the_slots_of_its_master() {
        let others = "a 10.0.0.1:6379@16379 master - 0 0 1 connected 0-99 200\n";
        for (own, expected) in [
            (
                "myself,master - 0 0 2 connected 100-199 [7-<-a]",
                Some("100-199"),
            ),
            ("myself,master - 0 0 2 connected", Some("")),
            ("myself,slave a 0 0 1 connected", Some("0-99,200")),
            ("myself,slave forgotten 0 0 1 connected", None),
            ("myself", None),
        ] {
            let nodes = format!("{others}b 10.0.0.2:6379@16379 {own}\n");
            let nodes = cluster_nodes::parse(&nodes).unwrap_or_default();
            assert_eq!(own_slots(&nodes).as_deref(), expected, "{own}");
        }
    }

    #[test]
    fn a_partition_has_neither_holes_nor_overlaps() {
        for (sets, expected) in [
            (ALL_SLOTS, true),
            ("10-16383 0-8  9", true),
            ("0-4,9-16383 5-8", true),
            ("0-8 10-16383", false),
            ("0-9 9-16383", false),
            ("0-16382", false),
            ("0-16383 0-16383", false),
            ("0-x", false),
            ("", false),
        ] {
            assert_eq!(
                is_partition(&sets.split(' ').collect::<Vec<_>>()),
                expected,
                "{sets}"
            );
        }
    }
}
