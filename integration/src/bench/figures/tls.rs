//! What the defaults, TLS and hostnames cost: write gaps and throughput.

use std::fs;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::{
    clients::observe,
    group::{CLIENTS, Event, Group, NAME, unprotected},
    markdown::{Table, median, spread},
};
use crate::{
    bench::application::{Application, Route},
    cluster::Cluster,
    process,
    verify::clients,
};

const ROWS: [&str; 4] = [
    "Kill, gap",
    "Switchover, gap",
    "`GET` per second",
    "`SET` per second",
];

pub(super) async fn measure(cluster: &Cluster, samples: usize) -> Result<Table> {
    // The client runs on a node, which has no DNS search path.
    let networking = json!({ "clusterDomain": "cluster.local" });
    let hostnames = json!({ "discovery": { "announce": "Hostname" }, "networking": networking });
    let mut columns = Vec::new();
    for (namespace, spec) in [
        ("unprotected", unprotected()),
        ("defaults", json!({})),
        ("tls", json!({ "tls": {} })),
        ("hostnames", hostnames),
    ] {
        columns.push(Box::pin(column(cluster, namespace, spec, samples)).await?);
    }
    let mut table = Table::new(&["Measure", "Unprotected", "Default", "TLS", "Hostnames"]);
    for (index, label) in ROWS.into_iter().enumerate() {
        table.add(label, columns.iter().map(|it| it[index].clone()));
    }
    Ok(table)
}

/// The cells of [`ROWS`] for one group.
async fn column(
    cluster: &Cluster,
    namespace: &str,
    spec: Value,
    samples: usize,
) -> Result<Vec<String>> {
    let has_tls = spec.get("tls").is_some();
    let group = Group::with_defaults(cluster, namespace, spec).await?;
    let (password, ca) = (group.binding("password").await?, NamedTempFile::new()?);
    let path = ca.path().to_string_lossy();
    let (mut environment, mut options) = (Vec::new(), Vec::new());
    if !password.is_empty() {
        environment.push(("REDIS_PASSWORD", password.as_str()));
        options.extend(["-a", &password]);
    }
    if has_tls {
        fs::write(&ca, group.binding("certificates").await?)?;
        environment.push(("REDIS_CA", &path));
        options.extend(["--tls", "--insecure", "-p", "6380"]);
    }
    let mut cells = gaps(&group, &environment, samples).await?;
    for command in ["get", "set"] {
        let mut rates = Vec::new();
        for _ in 0..samples {
            rates.push(throughput(&group, &options, command).await?);
        }
        cells.push(median(&rates).to_string());
    }
    group.scene.removed().await?;
    Ok(cells)
}

/// The gaps of redis-py's Sentinel client in kills and in switchovers.
async fn gaps(
    group: &Group<'_>,
    environment: &[(&str, &str)],
    samples: usize,
) -> Result<Vec<String>> {
    let program = clients::program("redis-py").await?;
    let route = Route {
        node: CLIENTS,
        address: &group.address("duke", 26379),
        environment,
    };
    let (mut applications, mut cells) = (
        [Application::start(group.cluster, &program, route).await?],
        Vec::new(),
    );
    for event in [Event::Kill, Event::Switchover] {
        let records = observe(&mut applications, samples, async |_| {
            group.undergo(event).await
        })
        .await?;
        cells.extend(records.iter().map(|it| spread(&it.gaps_ms)));
    }
    Ok(cells)
}

/// Commands per second of 50 clients in the master's pod.
async fn throughput(group: &Group<'_>, options: &[&str], command: &str) -> Result<u64> {
    let master = group.scene.view(NAME).await?.master;
    let container = group
        .cluster
        .container(&group.scene.namespace, &master)
        .await?;
    let mut benchmark =
        container.command(&["redis-benchmark", "--csv", "-n", "50000", "-t", command]);
    let output = process::run(benchmark.args(options)).await?;
    let row = output.lines().last();
    let rate = row.and_then(|row| row.split('"').nth(3)?.split('.').next()?.parse().ok());
    rate.with_context(|| format!("redis-benchmark printed no rate: {output}"))
}
