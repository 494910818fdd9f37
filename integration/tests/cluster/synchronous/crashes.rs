//! The master fails in three ways while client libraries write by every route.

use anyhow::{Context as _, Result};
use integration::verify::clients::{self, Program};
use serde_json::json;
use tokio::time::Instant;

use super::{
    in_force,
    stall::{self, Victim},
};
use crate::{
    bed::Bed,
    clients::external::binding,
    support::{
        Group,
        diagnosis::{diagnosed, step},
        group::CLIENTS,
        writers::{Route, Writers},
    },
};

#[tokio::test(flavor = "multi_thread")]
async fn three_libraries_lose_no_write_by_any_route() -> Result<()> {
    let mut programs = Vec::new();
    for library in ["lettuce", "redis-py", "go-redis"] {
        programs.push((library, clients::program(library).await?));
    }
    let bed = Bed::alone().await?;
    let spec = json!({ "durability": "Synchronous", "tls": { "plaintext": "Allowed" } });
    let group = Group::begin(&bed, "synchronous-crashes", &spec).await?;
    diagnosed(&bed, &group.scene, fail_three_times(&group, &programs)).await?;
    group.end().await
}

async fn fail_three_times(group: &Group<'_>, programs: &[(&str, Program)]) -> Result<()> {
    step("create", in_force(group)).await?;
    let mut writers = step("start the writers", start(group, programs)).await?;
    for (event, victim) in [
        ("kill the server", Victim::Server),
        ("kill the container", Victim::Container),
    ] {
        step(event, async {
            let (master, since) = (in_force(group).await?, Instant::now());
            stall::crash(group, &master, victim).await?;
            check(group, &mut writers, since, event).await
        })
        .await?;
    }

    // Only clients on the master's side of a partition can be acknowledged a write that the next master lacks.
    let master = step("move the master to the clients", async {
        let mut pods = group.data().await?.into_iter();
        let local = pods.find(|pod| pod.node == CLIENTS);
        let local = local.context("no data pod is on the clients' node")?.name;
        if in_force(group).await?.name != local {
            group
                .plugin(&["switchover", "demo", "--to", &local])
                .await?;
        }
        in_force(group).await?;
        Ok(local)
    })
    .await?;
    let since = Instant::now();
    let replaced = step("partition the node", async {
        group.bed.cluster().delay_packets(CLIENTS, 10).await?;
        writers.resume(since, "switchover and delay").await?;
        group.bed.cut(CLIENTS).await?;
        group.has_another_master(&master).await
    })
    .await;
    group.bed.heal(CLIENTS).await?;
    replaced?;
    step("rejoin", check(group, &mut writers, since, "partition")).await
}

/// Starts each library by Service and by Sentinel, with and without TLS.
async fn start(group: &Group<'_>, programs: &[(&str, Program)]) -> Result<Writers> {
    let ca = binding(group, "certificates").await?;
    let dukes = group.host("duke", 26379);
    let mut writers = Writers::new()?;
    for (library, by_sentinel) in programs {
        let by_service = by_sentinel.with_way("service");
        for (protocol, port, ca) in [("plain", 6379, None), ("tls", 6380, Some(ca.as_str()))] {
            let service = group.host("pipeline", port);
            for (way, program, address) in [
                ("service", &by_service, &service),
                ("sentinel", by_sentinel, &dukes),
            ] {
                let route = Route {
                    address,
                    ca,
                    password: None,
                };
                let name = format!("{library}-{way}-{protocol}");
                writers.start(group.bed, &name, program, route).await?;
            }
        }
    }
    Ok(writers)
}

/// Waits until the group and all writers have recovered, and looks for every acknowledged write on the master.
async fn check(
    group: &Group<'_>,
    writers: &mut Writers,
    since: Instant,
    event: &str,
) -> Result<()> {
    let master = in_force(group).await?;
    writers.resume(since, event).await?;
    let keys = group.scene.redis(&master.name, &["KEYS", "*"]).await?;
    writers.lost_nothing(&keys.lines().map(str::to_owned).collect())
}
