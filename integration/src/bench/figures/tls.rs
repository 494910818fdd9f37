//! What the defaults, TLS and hostnames cost: write gaps, throughput and the time of a full sync.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::{
    Api,
    api::{DeleteParams, LogParams},
};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::{
    clients::observe,
    group::{CLIENTS, Event, Group, NAME, unprotected},
    markdown::{Table, median, spread},
};
use crate::{
    bench::{
        PATIENCE,
        application::{Application, Route},
    },
    cluster::Cluster,
    process,
    scene::patiently,
    verify::clients,
};

const ROWS: [&str; 5] = [
    "Kill, gap",
    "Switchover, gap",
    "`GET` per second",
    "`SET` per second",
    "Full sync",
];

pub(super) async fn measure(cluster: &Cluster, samples: usize) -> Result<Table> {
    // The client runs on a node, which has no DNS search path.
    let networking = json!({ "clusterDomain": "cluster.local" });
    let hostnames = json!({ "discovery": { "announce": "Hostname" }, "networking": networking });
    let mut columns = Vec::new();
    for (namespace, spec) in [
        ("unprotected", unprotected()),
        ("plaintext", json!({ "internalTls": false })),
        ("defaults", json!({})),
        ("tls", json!({ "tls": {} })),
        ("hostnames", hostnames),
    ] {
        columns.push(Box::pin(column(cluster, namespace, spec, samples)).await?);
    }
    let mut table = Table::new(&[
        "Measure",
        "Unprotected",
        "No internal TLS",
        "Default",
        "TLS for clients",
        "Hostnames",
    ]);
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
            rates.push(throughput(&group, &options, &["-n", "200000", "-t", command]).await?);
        }
        cells.push(median(&rates).to_string());
    }
    let fill: Vec<_> = "-n 200000 -t set -r 1000000000 -d 1000 -P 10"
        .split(' ')
        .collect();
    throughput(&group, &options, &fill).await?;
    let mut syncs = Vec::new();
    for _ in 0..samples {
        syncs.push(full_sync(&group).await?);
    }
    cells.push(spread(&syncs));
    group.scene.removed().await?;
    Ok(cells)
}

/// Replaces a replica and its PVC, if it has one. Returns the milliseconds from the master's offer of a full sync until the data is loaded.
async fn full_sync(group: &Group<'_>) -> Result<u64> {
    let scene = &group.scene;
    let master = scene.ready(NAME, PATIENCE).await?.master;
    let mut pods = scene.pods(NAME, "pipeline").await?.into_iter();
    let replica = pods
        .find(|it| it.name != master)
        .context("there is no replica")?;
    let claims = Api::<PersistentVolumeClaim>::namespaced(scene.client.clone(), &scene.namespace);
    let claim = format!("data-{}", replica.name);
    if claims.get_opt(&claim).await?.is_some() {
        claims.delete(&claim, &DeleteParams::default()).await?;
    }
    scene.delete_pod(&replica.name, false).await?;
    let pods = Api::<Pod>::namespaced(scene.client.clone(), &scene.namespace);
    let parameters = LogParams {
        container: Some("pipeline".to_owned()),
        timestamps: true,
        ..LogParams::default()
    };
    patiently("the new replica has synced", PATIENCE, async || {
        let new = scene.pod(&replica.name).await?;
        ensure!(new.uid != replica.uid && new.ready, "{new:?}");
        let log = pods.logs(&replica.name, &parameters).await?;
        let time = |event: &str| {
            let line = log.lines().rfind(|it| it.contains(event));
            let time = line.and_then(|it| it.split(' ').next()?.parse::<Timestamp>().ok());
            time.with_context(|| format!("the log lacks {event:?}"))
        };
        let elapsed = time("Finished with success")?.duration_since(time("Full resync from")?);
        Ok(elapsed.as_millis().try_into()?)
    })
    .await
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
async fn throughput(group: &Group<'_>, options: &[&str], load: &[&str]) -> Result<u64> {
    let master = group.scene.view(NAME).await?.master;
    let container = group
        .cluster
        .container(&group.scene.namespace, &master)
        .await?;
    let mut benchmark = container.command(&["redis-benchmark", "--csv"]);
    let output = process::run(benchmark.args(options).args(load)).await?;
    let row = output.lines().last();
    let rate = row.and_then(|row| row.split('"').nth(3)?.split('.').next()?.parse().ok());
    rate.with_context(|| format!("redis-benchmark printed no rate: {output}"))
}
