//! What a password and TLS cost: a Pipeline with both beside one without, and beside stock servers with the same certificate.
//!
//! Failovers and planned moves are seen by a client without TLS, which such a group serves while it lets clients over: whatever
//! is slower then is the group's own. How much servers get done is asked by stock's own benchmark, with TLS.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use kube::api::{Patch, PatchParams};
use pipeline_model::api::label;
use serde_json::{Value, json};

use super::{
    PATIENCE, Plan, stock,
    table::{self, Sample, percentile},
};
use crate::{
    client::{probe::Report, run::Writer},
    cluster::Cluster,
    place, progress,
    scene::{Scene, patiently},
};

/// What clients log in with everywhere.
const PASSWORD: &str = "correct-horse";
/// How large a written value is.
const BYTES: u64 = 1024;
/// How many writes one run of stock's benchmark makes.
const WRITES: u64 = 100_000;
/// What the stock servers run, configured as the Pipeline's are.
const SERVER: &str = r#"
[ "$HOSTNAME" = stock-0 ] || follows="--replicaof stock-0.stock 6380"
exec redis-server --port 0 --tls-port 6380 --tls-replication yes --tls-auth-clients no \
  --tls-cert-file /tls/tls.crt --tls-key-file /tls/tls.key --tls-ca-cert-file /tls/ca.crt \
  --requirepass correct-horse --masterauth correct-horse --dir /data --save 900 1 300 10 \
  --repl-diskless-sync yes --repl-diskless-sync-delay 0 $follows
"#;

/// What happens to a master.
#[derive(Clone, Copy)]
enum Strike {
    Kill,
    Move,
}

/// One of the two groups.
struct Group {
    scene: Scene,
    spec: Value,
    created: Sample,
    killed: Sample,
    moved: Sample,
}

impl Group {
    /// A group whose figures are told with this word.
    async fn new(cluster: &Cluster, word: &str, spec: Value) -> Result<Self> {
        let named = |what: &str| Sample::new(&format!("{what}, {word}"));
        let scene = Scene::open(cluster, &format!("bench-{word}")).await?;
        let secret = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": "app" },
            "stringData": { "password": PASSWORD },
        });
        scene.apply(&secret.to_string()).await?;
        Ok(Self {
            scene,
            spec,
            created: named("created → Ready"),
            killed: named("kill −9 of the master → next write"),
            moved: named("planned move → next write"),
        })
    }

    /// Makes the Pipeline anew.
    async fn create(&mut self) -> Result<()> {
        let creation = self
            .scene
            .time_creation("demo", self.spec.clone(), PATIENCE);
        self.created.add(creation.await?)
    }

    /// Deletes it, and waits until its pods are gone.
    async fn delete(&self) -> Result<()> {
        self.scene.delete_pipeline("demo").await?;
        patiently("its pods are gone", PATIENCE, async || {
            let mut left = self.scene.pods("demo", "pipeline").await?;
            left.extend(self.scene.pods("demo", "duke").await?);
            anyhow::ensure!(left.is_empty(), "{left:?}");
            Ok(())
        })
        .await
    }

    /// Strikes the master while somebody writes.
    async fn strike(&mut self, cluster: &Cluster, strike: Strike) -> Result<()> {
        let master = self.scene.ready("demo", PATIENCE).await?.master;
        let sentinel = format!("duke-demo.{}.svc.cluster.local:26379", self.scene.namespace);
        let mut command = cluster.command_in_node("node-1", place::program()?)?;
        command.args(["probe", "--sentinel", &sentinel]).args([
            "--settled-ms",
            "500",
            "--seconds",
            "60",
        ]);
        if self.spec["auth"].is_object() {
            command.args(["--password", PASSWORD]);
        }
        let writer = Writer::start(command).await?;
        match strike {
            Strike::Kill => cluster.kill_server(&self.scene.namespace, &master).await?,
            Strike::Move => self.move_master(&master).await?,
        }
        let Report { gap_ms, .. } = writer.ended().await?;
        let sample = match strike {
            Strike::Kill => &mut self.killed,
            Strike::Move => &mut self.moved,
        };
        sample.add(Duration::from_millis(gap_ms))
    }

    /// Orders another pod to be master.
    async fn move_master(&self, master: &str) -> Result<()> {
        let pods = self.scene.pods("demo", "pipeline").await?;
        let other = pods.iter().find(|pod| pod.name != master);
        let other = &other.context("there are replicas")?.name;
        let order = json!({ "metadata": { "annotations": { (label::SWITCHOVER_TO): other } } });
        let pipelines = self.scene.pipelines();
        pipelines
            .patch("demo", &PatchParams::default(), &Patch::Merge(&order))
            .await?;
        Ok(())
    }
}

/// Measures, and prints two tables.
pub(super) async fn measure(cluster: &Cluster, plan: &Plan) -> Result<()> {
    let secured =
        json!({ "auth": { "secret": { "name": "app" } }, "tls": { "plaintext": "Allowed" } });
    let mut groups = [
        Group::new(cluster, "open", json!({})).await?,
        Group::new(cluster, "secured", secured).await?,
    ];
    for round in 1..=plan.rounds {
        for group in &mut groups {
            group.create().await?;
            if round < plan.rounds {
                group.delete().await?;
            }
        }
        progress::say(&format!("creation {round} of {}", plan.rounds));
    }
    for round in 1..=plan.kills {
        for group in &mut groups {
            group.strike(cluster, Strike::Kill).await?;
            group.strike(cluster, Strike::Move).await?;
        }
        progress::say(&format!("kill and move {round} of {}", plan.kills));
    }
    progress::print(&table::head());
    let [open, secured] = &groups;
    for (one, other) in [
        (&open.created, &secured.created),
        (&open.killed, &secured.killed),
        (&open.moved, &secured.moved),
    ] {
        one.print();
        other.print();
    }
    throughput(&secured.scene, plan.rounds).await?;
    for group in groups {
        group.scene.removed().await?;
    }
    Ok(())
}

/// What the servers of one kind got done in each round.
struct Work {
    name: &'static str,
    /// The master's pod, and the container in it that has the server. Its benchmark runs there, too: how far pods are from each
    /// other is nobody's merit.
    master: [String; 2],
    /// Reads and writes a second, one at a time for each of fifty clients.
    rates: [Vec<u64>; 2],
    /// Megabytes a second that reached two replicas.
    copied: Vec<u64>,
}

/// Has stock's own benchmark ask our servers and stock ones in turns.
async fn throughput(scene: &Scene, rounds: usize) -> Result<()> {
    let servers = stock::servers(6380, SERVER, Some("pipeline-demo-tls"));
    scene.apply(&servers).await?;
    let ours = scene.view("demo").await?.master;
    let masters = [
        ("the Pipeline's", ours.as_str(), "pipeline"),
        ("stock", "stock-0", "redis"),
    ];
    let mut kinds = masters.map(|(name, pod, container)| Work {
        name,
        master: [pod, container].map(str::to_owned),
        rates: Default::default(),
        copied: Vec::new(),
    });
    for kind in &kinds {
        patiently("two replicas follow", PATIENCE, async || {
            let said = kind.ask(scene, &["WAIT", "2", "100"]).await?;
            anyhow::ensure!(said == "2", "{}: {said}", kind.name);
            Ok(())
        })
        .await?;
    }
    for round in 1..=rounds {
        for kind in &mut kinds {
            kind.measure(scene).await?;
        }
        progress::say(&format!("throughput {round} of {rounds}"));
    }
    progress::print(
        "\n| servers with TLS | GET a second | SET a second | MB a second to two replicas |\n|---|---|---|---|",
    );
    for kind in &kinds {
        let [reads, writes] = &kind.rates;
        let cells = [reads, writes, &kind.copied].map(|all| spread(all));
        progress::print(&format!("| {} | {} |", kind.name, cells.join(" | ")));
    }
    Ok(())
}

/// Median, and the least and the most.
fn spread(all: &[u64]) -> String {
    let [middle, least, most] = [50, 0, 100].map(|it| percentile(all, it).unwrap_or_default());
    format!("{middle} ({least}–{most})")
}

impl Work {
    /// Runs one of stock's programs beside the master.
    async fn run(&self, scene: &Scene, program: &str, words: &[&str]) -> Result<String> {
        let [pod, container] = &self.master;
        let way = [program, "--tls", "--insecure", "-p", "6380", "-a", PASSWORD];
        let said = scene.exec(pod, container, &[&way, words].concat()).await?;
        Ok(said.trim().to_owned())
    }

    async fn ask(&self, scene: &Scene, words: &[&str]) -> Result<String> {
        self.run(
            scene,
            "redis-cli",
            &[&["--no-auth-warning"], words].concat(),
        )
        .await
    }

    async fn measure(&mut self, scene: &Scene) -> Result<()> {
        for (index, test) in ["get", "set"].into_iter().enumerate() {
            let rate = self.benchmark(scene, &["-t", test]).await?;
            if let Some(rates) = self.rates.get_mut(index) {
                rates.push(rate);
            }
        }
        let begun = Instant::now();
        let size = BYTES.to_string();
        self.benchmark(scene, &["-t", "set", "-P", "16", "-d", &size])
            .await?;
        self.ask(scene, &["WAIT", "2", "0"]).await?;
        let kilobytes = WRITES.saturating_mul(BYTES) / 1000;
        let took = u64::try_from(begun.elapsed().as_millis())?.max(1);
        self.copied.push(kilobytes / took);
        Ok(())
    }

    /// Runs it once, and returns how many requests a second there were.
    async fn benchmark(&self, scene: &Scene, words: &[&str]) -> Result<u64> {
        let count = WRITES.to_string();
        let words = [&["--csv", "-n", &count], words].concat();
        benchmark_rate(&self.run(scene, "redis-benchmark", &words).await?)
    }
}

/// The commands per second in the output of `redis-benchmark --csv` for one test.
pub(super) fn benchmark_rate(output: &str) -> Result<u64> {
    let row = output.lines().last();
    let rate = row.and_then(|row| row.split('"').nth(3)?.split('.').next()?.parse().ok());
    rate.with_context(|| format!("redis-benchmark printed no rate: {output}"))
}
