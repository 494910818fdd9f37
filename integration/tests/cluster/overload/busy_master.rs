//! A master that is alive but busy, or out of connections, loses no acknowledged write.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, with_config},
};

/// Writes a key, then spins for `ARGV[1]` milliseconds.
const SLOW_WRITE: &str = "redis.call('SET', KEYS[1], 'written') \
    local from = redis.call('TIME') \
    repeat local to = redis.call('TIME') \
    until (to[1] - from[1]) * 1000 + (to[2] - from[2]) / 1000 > tonumber(ARGV[1]) \
    return 'done'";

#[tokio::test(flavor = "multi_thread")]
async fn a_long_script_keeps_its_write_and_a_stuck_master_is_replaced() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "long-script", &json!({})).await?;
    let (scene, master) = (&group.scene, group.settled().await?.name);
    let run = async |key: &str, milliseconds: &str| {
        let command = ["EVAL", SLOW_WRITE, "1", key, milliseconds];
        scene.redis(&master, &command).await
    };
    ensure!(run("long", "4500").await? == "done");
    scene.replicated("long", SETTLE).await?;
    ensure!(group.settled().await?.name == master, "the master changed");

    // This script outlasts the failover timeout. Its write is discarded, so it must not be acknowledged.
    let reply = run("stuck", "25000").await;
    ensure!(reply.is_err(), "a deposed master replied {reply:?}");
    group.has_another_master(&master).await?;
    group.settled().await?;
    scene.replicated("long", SETTLE).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_master_at_maxclients_survives_a_rolling_update_of_the_dukes() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "maxclients", &json!({})).await?;
    let master = group.settled().await?.name;
    let load = group.load(200).await?;
    // With more idle clients than the limit, a Duke that disconnects frees no slot for its replacement.
    let leak = group.spawn("redis-benchmark", "-I -c 120")?;
    group
        .info_reaches(&master, "connected_clients", 120)
        .await?;
    group.change(&with_config(&["maxclients 100"])).await?;
    let cause = ["Degraded", "ConnectionsExhausted", "maxclients"];
    group.says(&cause, SETTLE).await?;

    let old: Vec<String> = group.dukes().await?.into_iter().map(|it| it.uid).collect();
    bed.kubectl(&["-n", "maxclients", "rollout", "restart", "deploy/duke-demo"])
        .await?;
    patiently("all Dukes are replaced", SETTLE, async || {
        for duke in group.dukes().await? {
            ensure!(duke.ready && !old.contains(&duke.uid), "{duke:?}");
        }
        Ok(())
    })
    .await?;
    // Gives the new Dukes longer than the failover timeout to make a wrong decision.
    bed.lease_is_renewed(7).await?;

    drop(leak);
    ensure!(group.settled().await?.name == master, "the master changed");
    let report = load.stop().await?;
    ensure!(report.lost == 0, "{report:?}");
    ensure!(report.gap.is_zero(), "the client reconnected: {report:?}");
    group.end().await
}
