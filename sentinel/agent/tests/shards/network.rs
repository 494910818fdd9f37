//! Partitions, made with nftables in the tests' own network namespace.

use std::fs;
use std::process::Command;

use duke_testkit::address::local;
use duke_testkit::poll::{PATIENCE, until, until_ok};
use duke_testkit::sharded::{Cluster, Pod};
use duke_testkit::wire::{Wire, text};

use crate::{assert_kept, finish, start, write};

/// The tests change packet filters, and use the standard ports.
pub(crate) fn assert_private() {
    let namespace = |pid| fs::read_link(format!("/proc/{pid}/ns/net")).unwrap();
    assert_ne!(
        namespace("self"),
        namespace("1"),
        "run `cargo testbed shards`, which creates a network namespace"
    );
}

/// Drops all packets between a pod and the rest of its cluster until it is dropped. The server stays reachable on 127.0.0.1.
struct Partition(String);

impl Partition {
    fn of(pod: &Pod) -> Self {
        let (ip, group) = (pod.ip, pod.group());
        let table = format!("pod{group}");
        nft(&format!(
            "add table ip {table}; add chain ip {table} out {{ type filter hook output priority 0; }}; \
             add rule ip {table} out ip daddr {ip} drop; add rule ip {table} out ip saddr {ip} drop; \
             add rule ip {table} out meta skgid {group} ip daddr != 127.0.0.1 drop"
        ));
        Self(table)
    }
}

impl Drop for Partition {
    fn drop(&mut self) {
        nft(&format!("delete table ip {}", self.0));
    }
}

fn nft(commands: &str) {
    let output = Command::new("nft").arg(commands).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// A client on the pod's side of a partition.
fn neighbour(pod: &Pod) -> anyhow::Result<Wire> {
    Ok(Wire::connect(local(pod.port), PATIENCE)?.impatient())
}

fn is_listed(cluster: &Cluster, id: &str) -> bool {
    let nodes = until_ok("a server answers", || cluster.shards[1].pods[0].nodes());
    nodes.iter().any(|line| line.id() == id)
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn a_partitioned_master_is_fenced_replaced_and_forgotten() {
    let cluster = start("partition", 2, 3);
    let key = finish(write(&cluster, 1)).remove(0).key;
    let clients = write(&cluster, 1);
    let (shard, old) = (&cluster.shards[0], &cluster.shards[0].pods[0]);
    let id = old.myself().unwrap().id().to_owned();
    let partition = Partition::of(old);
    until("the master pauses writes", || {
        old.logged("pausing writes") > 0 && neighbour(old).unwrap().raw(&["DEL", &key]).is_err()
    });
    shard.next_master(0);
    clients[0].wait_for_writes();
    until("the other shard forgets it", || !is_listed(&cluster, &id));
    drop(partition);
    assert_kept(&cluster, &finish(clients));
    assert_ne!(old.myself().unwrap().id(), id);
    assert_ne!(shard.master().unwrap(), 0);
}

/// The test acts as a leader that promotes a replica and dies, while a partition hides that replica from all other processes.
fn abandon_candidate(name: &str, heals_after_restart: bool) {
    let cluster = start(name, 2, 3);
    let clients = write(&cluster, 1);
    let shard = &cluster.shards[0];
    let candidate = &shard.pods[1];
    let id = candidate.myself().unwrap().id().to_owned();
    let partition = Partition::of(candidate);
    // These writes are confirmed by the other replica.
    clients[0].wait_for_writes();
    let promote = ["CLUSTER", "FAILOVER", "TAKEOVER"];
    neighbour(candidate).unwrap().ask(&promote).unwrap();
    shard.pods[0].signal_server("KILL");
    assert_eq!(shard.next_master(0), 2);
    until("the other shard forgets it", || !is_listed(&cluster, &id));
    if heals_after_restart {
        until("the candidate has a new identity", || {
            let reply = neighbour(candidate).and_then(|mut it| it.ask(&["CLUSTER", "MYID"]));
            reply.is_ok_and(|it| text(&it) != id)
        });
    }
    drop(partition);
    assert_kept(&cluster, &finish(clients));
    assert_eq!(shard.master().unwrap(), 2);
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn an_abandoned_candidate_does_not_depose_its_successor() {
    abandon_candidate("abandoned", false);
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn an_abandoned_candidate_steps_down_during_a_long_partition() {
    abandon_candidate("long", true);
}
