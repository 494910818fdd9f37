//! Shards that lose all their servers at once, and need a bootstrap.

use anyhow::ensure;
use duke_testkit::poll::until_ok;
use duke_testkit::sharded::{Cluster, Pod};

use crate::{assert_kept, finish, start, write};

/// Saves the data of a shard's servers, and starts them at new addresses.
fn reschedule(cluster: &mut Cluster, shard: usize) {
    let pods = &mut cluster.shards[shard].pods;
    for pod in &*pods {
        pod.ask(&["SAVE"]).unwrap();
    }
    // Replicas first, so that none is promoted.
    pods.iter_mut().rev().for_each(Pod::kill);
    (0..pods.len()).for_each(|number| cluster.reschedule(shard, number));
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn all_pods_restart_at_new_addresses() {
    let mut cluster = start("all", 3, 2);
    let writes = finish(write(&cluster, 1));
    (0..3).for_each(|shard| reschedule(&mut cluster, shard));
    (0..3).for_each(|shard| cluster.bootstrap(shard, 0));
    cluster.forget_dead();
    assert_kept(&cluster, &writes);
}

/// The other shards still list the old master, with a higher epoch than the shard's first one, when the new master meets them.
#[test]
#[ignore = "run `cargo testbed shards`"]
fn a_restarted_shard_outranks_its_dead_master() {
    let mut cluster = start("one", 3, 2);
    cluster.shards[0].switch_over(0);
    cluster.settled();
    let writes = finish(write(&cluster, 1));
    cluster.shards[0].pods.reverse();
    reschedule(&mut cluster, 0);
    cluster.bootstrap(0, 0);
    assert_eq!(writes[0].lost(cluster.addresses()), 0);
    cluster.forget_dead();
    assert_kept(&cluster, &writes);
}

#[test]
#[ignore = "run `cargo testbed shards`"]
fn a_shard_that_lost_its_data_waits_alone_and_resumes_with_its_slots() {
    let mut cluster = start("lost", 3, 2);
    let mut clients = write(&cluster, 1);
    let gone = clients.remove(0).finish();
    let shard = &mut cluster.shards[0];
    shard.pods.iter_mut().rev().for_each(Pod::kill);
    for pod in &mut shard.pods {
        pod.erase();
        pod.restart();
    }
    for pod in &shard.pods {
        until_ok("the server waits for a bootstrap", || {
            let reason = pod.readiness()?;
            ensure!(reason.starts_with("waiting for the Dukes"), reason);
            Ok(())
        });
    }
    let writes = finish(clients);
    cluster.bootstrap(0, 0);
    assert_kept(&cluster, &writes);
    assert!(gone.lost(cluster.addresses()) > 0);
    assert_kept(&cluster, &finish(write(&cluster, 1)));
}
