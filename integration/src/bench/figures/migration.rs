//! How long `kubectl pipeline migrate` takes, and for how long a client on its default settings cannot write.

use std::{collections::HashSet, env, path::Path};

use anyhow::{Result, ensure};
use serde_json::json;
use tokio::{process::Command, time::Instant};

use super::{
    Setup,
    group::{CLIENTS, NAME},
    markdown::{Table, spread},
};
use crate::{
    bench::{PATIENCE, stock},
    cluster::Cluster,
    image, place, process,
    scene::{Scene, patiently},
    verify::clients::{self, longest},
};

const SIZES: [(&str, usize); 2] = [("100 MB", 100_000), ("2 GB", 2_000_000)];
const SAMPLES_MAX: usize = 3;

pub(super) async fn measure(cluster: &Cluster, setup: &Setup) -> Result<Table> {
    let plugin = if setup.is_dry_run {
        setup.operator.clone()
    } else {
        image::release_plugin().await?
    };
    let mut table = Table::new(&["Data", "Whole command", "Write gap", "Lost"]);
    for (size, keys) in SIZES {
        let (mut times, mut gaps, mut lost) = (Vec::new(), Vec::new(), 0);
        for _ in 0..setup.samples.min(SAMPLES_MAX) {
            let [time, gap, missing] = Box::pin(sample(cluster, &plugin, setup.size(keys))).await?;
            times.push(time);
            gaps.push(gap);
            lost += missing;
        }
        table.add(size, [spread(&times), spread(&gaps), lost.to_string()]);
    }
    Ok(table)
}

/// Returns its address.
async fn start_source(cluster: &Cluster, scene: &Scene, keys: usize) -> Result<String> {
    let mut set = stock::stateful_set(
        NAME,
        ("redis", 6379),
        "exec redis-server --protected-mode no --save '3600 1000000000'",
    );
    set["spec"]["replicas"] = json!(1);
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": NAME },
        "spec": { "selector": { "app": NAME }, "ports": [{ "port": 6379 }] },
    });
    scene.apply(&format!("{set}\n---\n{service}")).await?;
    let address = format!("{NAME}.{}.svc.cluster.local:6379", scene.namespace);
    patiently("the source is filled", PATIENCE, async || {
        let mut fill = cluster.command_in_node(CLIENTS, place::program()?)?;
        process::run(fill.args([
            "fill",
            &address,
            "--witnesses",
            "0",
            "--keys",
            &keys.to_string(),
        ]))
        .await
    })
    .await?;
    Ok(address)
}

/// Returns the milliseconds of the command and of the gap, and the number of lost writes.
async fn sample(cluster: &Cluster, programs: &Path, keys: usize) -> Result<[u64; 3]> {
    let scene = Scene::open(cluster, "migration").await?;
    let address = Box::pin(start_source(cluster, &scene, keys)).await?;
    let (program, log) = (
        clients::program("redis-py").await?,
        tempfile::NamedTempFile::new()?,
    );
    let mut python = cluster.command_in_node(CLIENTS, "env")?;
    python.env("LIBRARY_DEFAULTS", "1");
    let mut client =
        program
            .with_way("service")
            .start(python, &address, "write:".to_owned(), log.path())?;
    let (mut writes, _) = client.writes(Instant::now(), 20, PATIENCE).await;

    let kubectl = cluster.kubectl();
    let folder = Path::new(kubectl.as_std().get_program()).parent();
    let mut migrate = Command::new(programs.join("kubectl-pipeline"));
    migrate
        .env("KUBECONFIG", cluster.kubeconfig())
        .env("PATH", env::join_paths(folder)?);
    let began = Instant::now();
    process::run(migrate.args([
        "-n",
        &scene.namespace,
        "migrate",
        &format!("service/{NAME}"),
        "--yes",
    ]))
    .await?;
    let time = began.elapsed();
    let (later, is_writing) = client.writes(Instant::now(), 20, PATIENCE).await;
    ensure!(is_writing, "the client cannot write after the move");
    writes.extend(later.into_iter().skip(1));

    let kept = scene
        .redis(&format!("pipeline-{NAME}-0"), &["KEYS", "write:*"])
        .await?;
    let kept: HashSet<&str> = kept.lines().collect();
    let lost = writes
        .iter()
        .filter(|it| !kept.contains(client.key(**it).as_str()))
        .count();
    let gap = longest(&writes, began).unwrap_or_default();
    drop(client);
    scene.removed().await?;
    Ok([
        time.as_millis().try_into()?,
        gap.as_millis().try_into()?,
        lost.try_into()?,
    ])
}
