//! All Dukes are lost at once: how soon new ones name the master, and who is waited for meanwhile.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use integration::{
    bench::cell,
    process, progress,
    scene::{PodView, eventually},
};
use serde_json::json;

use super::NODES;
use crate::{
    bed::Bed,
    support::{Group, MASTERLESS, group::CLIENTS},
};

const ROUNDS: usize = 10;
/// How long a tick of the kernel's clock is, in which it tells of processes.
const TICK_MS: u64 = 10;
/// The first lines of the table.
const HEAD: &str = "| from the start of the second Duke's process until, in ms | n | min | p50 | max |\n|---|---|---|---|---|";
/// Its rows.
const STAGES: [&str; 3] = [
    "kubelets have reported two addresses",
    "a Duke names the master",
    "the Service leads to one that does",
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn new_dukes_soon_name_the_master() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "new-dukes", &json!({})).await?;
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        lose_dukes(&group).await?;
        rounds.push(time_stages(&group).await?);
    }
    progress::print(&format!("\n{HEAD}"));
    for (index, stage) in STAGES.iter().enumerate() {
        let times: Vec<u64> = rounds.iter().map(|round| round[index]).collect();
        let cells = [0, 50, 100].map(|share| cell(&times, share)).join(" | ");
        progress::print(&format!("| {stage} | {ROUNDS} | {cells} |"));
    }
    group.end().await
}

/// No new one starts before the last one has ended.
async fn lose_dukes(group: &Group<'_>) -> Result<()> {
    let Group { bed, scene, .. } = group;
    bed.cordoned(&NODES, async || {
        for duke in group.dukes().await? {
            let process = bed.server(scene, &duke.name).await?;
            scene.delete_pod(&duke.name, true).await?;
            process.end().await?;
        }
        Ok(())
    })
    .await
}

/// When each of the [`STAGES`] is reached, in milliseconds.
async fn time_stages(group: &Group<'_>) -> Result<[u64; 3]> {
    let duke = eventually(STAGES[0], MASTERLESS, async || {
        let has_address = |duke: &PodView| !duke.ip.is_empty();
        let second = group.dukes().await?.into_iter().filter(has_address).nth(1);
        second.context("fewer have one")
    });
    let duke = format!("{}:26379", duke.await?.ip);
    let reported = ticks_now()?;
    let named = names_master(group, &duke).await?;
    let served = names_master(group, &group.host("duke", 26379)).await?;
    group.settled().await?;
    let mut starts = Vec::new();
    for duke in group.dukes().await? {
        starts.push(group.bed.server(&group.scene, &duke.name).await?.start);
    }
    starts.sort_unstable();
    Ok([reported, named, served].map(|tick| tick.saturating_sub(starts[1]) * TICK_MS))
}

/// The tick at which a master is first named at this address. No question waits for a packet that was lost.
async fn names_master(group: &Group<'_>, address: &str) -> Result<u64> {
    eventually(
        &format!("{address} names a master"),
        MASTERLESS,
        async || {
            let mut command = group.bed.program_on(CLIENTS, "timeout")?;
            command.args(["0.2", "redis-cli", "-u", &format!("redis://{address}")]);
            command.args(["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"]);
            let said = process::run(&mut command).await?;
            ensure!(said.contains("6379"), "{said}");
            ticks_now()
        },
    )
    .await
}

/// Since the machine's start, as the starts of processes are told.
fn ticks_now() -> Result<u64> {
    let uptime = fs::read_to_string("/proc/uptime")?;
    let (seconds, _) = uptime.split_once(' ').context("it has two numbers")?;
    Ok(seconds.replace('.', "").parse()?)
}
