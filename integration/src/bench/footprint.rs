//! What the agents of a group take of their nodes while nothing happens.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use tokio::time::sleep;

use crate::{cluster::Cluster, process::Identity, scene::Scene};

/// For how long processor time is counted.
const WINDOW: Duration = Duration::from_secs(20);

/// The first lines of the table.
pub(super) const HEAD: &str = "\n| at rest, the agent of | millicores | KiB of its own | with its program |\n|---|---|---|---|";

/// A line for each agent of a group that is whole; none if its servers are their containers' first processes.
pub(super) async fn of_agents(
    cluster: &Cluster,
    scene: &Scene,
    master: &str,
) -> Result<Vec<String>> {
    let mut agents = Vec::new();
    for pod in scene.pods("demo", "pipeline").await? {
        let container = cluster.container(&scene.namespace, &pod.name).await?;
        if container.server().await? == container.first {
            return Ok(Vec::new());
        }
        agents.push((pod.name, container.first, processor_time(container.first)?));
    }
    let begun = Instant::now();
    sleep(WINDOW).await;
    let line = |(pod, agent, before): (String, Identity, Duration)| {
        let used = processor_time(agent)?.saturating_sub(before);
        let millicores = used.div_duration_f64(begun.elapsed()) * 1e3;
        let (own, resident) = (kib(agent, "RssAnon:")?, kib(agent, "VmRSS:")?);
        let role = if pod == master {
            "the master"
        } else {
            "a replica"
        };
        Ok(format!("| {role} | {millicores:.2} | {own} | {resident} |"))
    };
    agents.into_iter().map(line).collect()
}

/// For how long its first thread has run. The others only wait for disks and names.
pub(super) fn processor_time(process: Identity) -> Result<Duration> {
    let told = fs::read_to_string(format!("/proc/{}/schedstat", process.pid))?;
    let nanoseconds = told.split(' ').next().and_then(|word| word.parse().ok());
    Ok(Duration::from_nanos(
        nanoseconds.context("it begins with a time")?,
    ))
}

/// A line of its status that holds KiB.
pub(super) fn kib(process: Identity, name: &str) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{}/status", process.pid))?;
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    let number = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    number.with_context(|| format!("a process has {name}"))
}
