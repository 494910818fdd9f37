//! Several shards with real Dukes, agents and servers, and no Kubernetes. Timeouts only catch hangs.
//!
//! `cargo testbed shards` runs these tests with current servers, in a network namespace of their own.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod failover;
mod network;
mod restart;

use duke_testkit::sharded::{Cluster, Options, Writer, Writes};

fn start(name: &str, shards: usize, pods: usize) -> Cluster {
    start_with(name, Options::new(shards, pods))
}

fn start_with(name: &str, mut options: Options) -> Cluster {
    network::assert_private();
    options.has_groups = true;
    options
        .duke_config
        .push_str("sentinel durability mymaster bounded\n");
    Cluster::start(name, options)
}

/// One writer for each shard, whose writes this many `replicas` confirm.
fn write(cluster: &Cluster, replicas: usize) -> Vec<Writer> {
    let shards = cluster.shards.iter();
    shards
        .map(|shard| Writer::start(cluster.addresses(), &shard.slots, replicas))
        .collect()
}

fn finish(writers: Vec<Writer>) -> Vec<Writes> {
    writers.into_iter().map(Writer::finish).collect()
}

/// Waits until the cluster has settled, and asserts that it has all these writes and has refused no internal command.
#[track_caller]
fn assert_kept(cluster: &Cluster, writes: &[Writes]) {
    cluster.settled();
    let lost: Vec<usize> = writes
        .iter()
        .map(|writes| writes.lost(cluster.addresses()))
        .collect();
    assert_eq!(lost, vec![0; writes.len()], "lost writes, by shard");
    for pod in cluster.pods() {
        assert_eq!(pod.info("errorstat_NOPERM"), None, "{}", pod.ip);
    }
}
