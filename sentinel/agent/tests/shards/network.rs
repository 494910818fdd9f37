//! Partitions, made with nftables in the tests' own network namespace.

use std::env;
use std::process::Command;

use duke_testkit::address::local;
use duke_testkit::poll::{PATIENCE, until, until_ok, until_some};
use duke_testkit::sharded::{Cluster, Pod, Writer};
use duke_testkit::wire::{Wire, text};

use crate::{assert_kept, finish, start, write};

const MY_ID: [&str; 2] = ["CLUSTER", "MYID"];
/// The first 12 bytes of that command.
const MULTI: &str = "0x2a310d0a24350d0a4d554c54";

/// The tests change packet filters, and use the standard ports.
pub(crate) fn assert_private() {
    assert!(
        env::var_os("DUKE_PRIVATE_NETWORK").is_some(),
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

    /// Cuts off the first of these pods that is sent a transaction, directly after that packet.
    fn at_promotion(pods: &[Pod]) -> Self {
        let table = format!("trap{}", pods[0].group());
        let ips: Vec<String> = pods.iter().map(|pod| pod.ip.to_string()).collect();
        let (ips, rule) = (ips.join(","), format!("add rule ip {table} out"));
        nft(&format!(
            "add table ip {table}; add set ip {table} caught {{ type ipv4_addr; flags dynamic; }}; \
             add chain ip {table} out {{ type filter hook output priority 0; }}; \
             {rule} ip daddr @caught drop; {rule} ip saddr @caught drop; \
             {rule} ip daddr {{ {ips} }} meta l4proto tcp @ih,0,96 {MULTI} \
             limit rate 1/hour burst 1 packets add @caught {{ ip daddr }}"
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

/// The leader promotes a replica and dies, while a partition hides that replica from all other processes.
fn abandon_candidate(name: &str, heals_after_restart: bool) {
    let mut cluster = start(name, 2, 3);
    let clients = write(&cluster, 2);
    let trap = Partition::at_promotion(&cluster.shards[0].pods[1..]);
    cluster.shards[0].pods[0].signal_server("KILL");
    let is_promoted = |pod: &Pod| pod.logged("Taking over") > 0;
    let abandoned = until_some("a replica is promoted", || {
        (1..3).find(|number| is_promoted(&cluster.shards[0].pods[*number]))
    });
    let dukes = &mut cluster.shards[0].dukes;
    let leader = until_some("the leader logs its choice", || {
        dukes.iter().position(|it| it.logged("+selected-slave") > 0)
    });
    dukes[leader].process.kill();
    let (candidate, successor) = (&cluster.shards[0].pods[abandoned], 3 - abandoned);
    let partition = Partition::of(candidate);
    drop(trap);
    let id = text(&neighbour(candidate).unwrap().ask(&MY_ID).unwrap());
    until("the other replica is promoted", || {
        is_promoted(&cluster.shards[0].pods[successor])
    });
    let later = Writer::start(cluster.addresses(), &cluster.shards[0].slots, 0).finish();
    until("the other shard forgets it", || !is_listed(&cluster, &id));
    if heals_after_restart {
        until("the candidate has a new identity", || {
            let reply = neighbour(candidate).and_then(|mut it| it.ask(&MY_ID));
            reply.is_ok_and(|it| text(&it) != id)
        });
    }
    drop(partition);
    for duke in &mut cluster.shards[0].dukes {
        if duke.process.try_wait().is_some() {
            duke.restart();
        }
    }
    assert_kept(&cluster, &[finish(clients), vec![later]].concat());
    assert_eq!(cluster.shards[0].master().unwrap(), successor);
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
