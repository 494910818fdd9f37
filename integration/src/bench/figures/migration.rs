//! How long `kubectl pipeline migrate` takes in each direction, and for how long a client on its default settings cannot write.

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
    bench::{PATIENCE, group::Group, stock},
    cluster::Cluster,
    image, place, process,
    scene::{Scene, patiently},
    verify::clients::{self, longest},
};

/// Each source, with its keys, whether it has Sentinels, and its most samples.
const SOURCES: [(&str, usize, bool, usize); 3] = [
    ("One server, 100 MB", 100_000, false, 3),
    ("One server, 2 GB", 2_000_000, false, 2),
    ("Sentinel, 100 MB", 100_000, true, 2),
];

/// An old deployment.
struct Source {
    /// The Service that the client uses, and its port.
    service: (&'static str, u16),
    /// How the client uses it.
    way: &'static str,
    /// The master's pod, and its name in the namespace.
    master: (String, String),
}

pub(super) async fn measure(cluster: &Cluster, setup: &Setup) -> Result<Table> {
    let plugin = if setup.is_dry_run {
        setup.operator.clone()
    } else {
        image::release_plugin().await?
    };
    let titles = ["Source", "Move", "Write gap", "Return", "Write gap", "Lost"];
    let mut table = Table::new(&titles);
    for (name, keys, has_sentinels, samples_max) in SOURCES {
        let (mut columns, mut lost) = ([const { Vec::new() }; 4], 0);
        for _ in 0..setup.samples.min(samples_max) {
            let scene = Scene::open(cluster, "migration").await?;
            let source = if has_sentinels {
                Box::pin(start_sentinels(&scene)).await?
            } else {
                Box::pin(start_server(&scene)).await?
            };
            Box::pin(fill(cluster, &scene, &source, setup.size(keys))).await?;
            let (figures, missing) = Box::pin(sample(cluster, &scene, &plugin, &source)).await?;
            for (column, figure) in columns.iter_mut().zip(figures) {
                column.push(figure);
            }
            lost += missing;
            scene.removed().await?;
        }
        let cells = columns.iter().map(|it| spread(it));
        table.add(name, cells.chain([lost.to_string()]));
    }
    Ok(table)
}

async fn start_server(scene: &Scene) -> Result<Source> {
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
    Ok(Source {
        service: (NAME, 6379),
        way: "service",
        master: (format!("{NAME}-0"), NAME.to_owned()),
    })
}

async fn start_sentinels(scene: &Scene) -> Result<Source> {
    let pod = Group::stock(scene.clone()).await?.settled(PATIENCE).await?;
    let host = format!("{pod}.stock");
    Ok(Source {
        service: ("sentinel", 26379),
        way: "",
        master: (pod, host),
    })
}

async fn fill(cluster: &Cluster, scene: &Scene, source: &Source, keys: usize) -> Result<()> {
    let (host, namespace) = (&source.master.1, &scene.namespace);
    let address = format!("{host}.{namespace}.svc.cluster.local:6379");
    let keys = keys.to_string();
    let filled = patiently("the source is filled", PATIENCE, async || {
        let mut fill = cluster.command_in_node(CLIENTS, place::program()?)?;
        process::run(fill.args(["fill", &address, "--witnesses", "0", "--keys", &keys])).await
    });
    filled.await.map(drop)
}

/// Returns the milliseconds of the command and of the gap in each direction, and the number of lost writes.
async fn sample(
    cluster: &Cluster,
    scene: &Scene,
    programs: &Path,
    source: &Source,
) -> Result<(Vec<u64>, usize)> {
    let (service, port) = source.service;
    let address = format!("{service}.{}.svc.cluster.local:{port}", scene.namespace);
    let program = clients::program("redis-py").await?.with_way(source.way);
    let log = tempfile::NamedTempFile::new()?;
    let mut python = cluster.command_in_node(CLIENTS, "env")?;
    python.env("LIBRARY_DEFAULTS", "1");
    let mut client = program.start(python, &address, "write:".to_owned(), log.path())?;
    let (mut writes, _) = client.writes(Instant::now(), 20, PATIENCE).await;

    let kubectl = cluster.kubectl();
    let folder = Path::new(kubectl.as_std().get_program()).parent();
    let mut figures = Vec::new();
    for direction in [&["--name", NAME][..], &["--undo"]] {
        let mut migrate = Command::new(programs.join("kubectl-pipeline"));
        migrate
            .env("KUBECONFIG", cluster.kubeconfig())
            .env("PATH", env::join_paths(folder)?)
            .args(["-n", &scene.namespace, "migrate", service, "--yes"]);
        let began = Instant::now();
        process::run(migrate.args(direction)).await?;
        let time = began.elapsed();
        let (later, is_writing) = client.writes(Instant::now(), 20, PATIENCE).await;
        ensure!(is_writing, "the client cannot write after the move");
        writes.extend(later.into_iter().skip(1));
        for figure in [time, longest(&writes, began).unwrap_or_default()] {
            figures.push(figure.as_millis().try_into()?);
        }
    }

    let kept = scene.redis(&source.master.0, &["KEYS", "write:*"]).await?;
    let kept: HashSet<&str> = kept.lines().collect();
    let lost = writes
        .iter()
        .filter(|it| !kept.contains(client.key(**it).as_str()));
    Ok((figures, lost.count()))
}
