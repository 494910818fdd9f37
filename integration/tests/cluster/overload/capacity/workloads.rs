//! A default Pipeline survives the workloads of `cargo testbed capacity`, and loads its data again after every server has crashed.

use anyhow::{Result, ensure};
use integration::{process, scene::patiently};
use rustix::process::Signal;

use super::{
    full::{Case, Full},
    rewrite_aof,
};
use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group,
        diagnosis::{diagnosed, step},
        figure,
        group::CLIENTS,
    },
};

const LIMIT_MIB: u64 = 256;

#[tokio::test(flavor = "multi_thread")]
async fn a_default_group_loads_its_data_again_after_seeded_workloads() -> Result<()> {
    let bed = Bed::alone().await?;
    // The value sizes of the first seed drift.
    for (seed, namespace) in [(0, "workload-0"), (1, "workload-1"), (2, "workload-2")] {
        let group = Group::of(&bed, bed.scene(namespace).await?);
        diagnosed(&bed, &group.scene, async {
            let full = Box::pin(Full::empty(&group, Case::new(namespace, LIMIT_MIB))).await?;
            step("write", write(&full, seed)).await?;
            step("crash", crash(&full)).await?;
            step("rewrite", rewrite_aof(&full)).await?;
            full.check_kills().await
        })
        .await?;
        group.end().await?;
    }
    Ok(())
}

async fn write(full: &Full<'_>, seed: u32) -> Result<()> {
    full.whole().await?;
    let (seed, limit) = (seed.to_string(), LIMIT_MIB.to_string());
    let words = ["capacity-writes", "--seed", &seed, "--limit-mib", &limit];
    let mut command = full.group.bed.client_program(CLIENTS, &words)?;
    command.args(
        full.pods()
            .await?
            .iter()
            .map(|it| format!("{}:6379", it.ip)),
    );
    figure(
        full.case.namespace,
        process::run(&mut command).await?.trim(),
    );
    full.check_kills().await
}

/// Kills all servers once they have every write.
async fn crash(full: &Full<'_>) -> Result<()> {
    let (Group { bed, scene, .. }, before) = (full.group, lasting_keys(full).await?);
    let mut servers = Vec::new();
    for pod in full.pods().await? {
        servers.push(bed.server(scene, &pod.name).await?);
    }
    servers.iter().try_for_each(|it| it.signal(Signal::KILL))?;
    process::eventually(SETTLE, || !servers.iter().any(|it| it.alive())).await?;
    let after = lasting_keys(full).await?;
    ensure!(after == before, "{before} keys became {after}");
    Ok(())
}

/// The number of keys without a TTL, once every server has written its AOF and has the same number.
async fn lasting_keys(full: &Full<'_>) -> Result<u64> {
    full.whole().await?;
    patiently("the servers have the same keys", SETTLE, async || {
        let mut counts = Vec::new();
        for pod in full.pods().await? {
            let info = full.group.scene.redis(&pod.name, &["INFO"]).await?;
            ensure!(
                info.contains("aof_buffer_length:0"),
                "{} has unwritten data",
                pod.name
            );
            let keyspace = info.split_once("db0:").unwrap_or_default().1;
            let count = |name: &str| {
                let mut counts = keyspace.split(',');
                counts
                    .find_map(|it| it.strip_prefix(name)?.parse().ok())
                    .unwrap_or(0_u64)
            };
            counts.push(count("keys=") - count("expires="));
        }
        counts.dedup();
        ensure!(counts.len() == 1, "{counts:?}");
        Ok(counts[0])
    })
    .await
}
