//! A group of one pod beside a plain StatefulSet of one pod: write gaps, and the pod's memory.

use std::{fs, path::Path, time::Duration};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use tokio::time::sleep;

use super::{
    group::{CLIENTS, Group, NAME},
    markdown::{Table, median, ratio, spread},
};
use crate::{
    bench::{PATIENCE, stock},
    client::run::Writer,
    cluster::Cluster,
    place, process,
    scene::{Scene, patiently},
};

/// Both deployments use these names.
const WORKLOAD: &str = "pipeline-demo";
const POD: &str = "pipeline-demo-0";
const FILL: &str = "for i = 1, 5000 do redis.call('SET', 'key:' .. i, i) end";
const SAMPLES_MAX: usize = 3;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Event {
    Update,
    ServerKilled,
    Drain,
    ContainerKilled,
    Deletion,
    Eviction,
    ForcedDeletion,
}

/// Each crash follows a new pod, so that it has no restart back-off.
const EVENTS: [(&str, Event); 7] = [
    ("Update, ms", Event::Update),
    ("Server killed, ms", Event::ServerKilled),
    ("Node drained, ms", Event::Drain),
    ("Container killed, ms", Event::ContainerKilled),
    ("Pod deleted, ms", Event::Deletion),
    ("Pod evicted, ms", Event::Eviction),
    ("Pod deleted by force, ms", Event::ForcedDeletion),
];

struct Deployment<'a> {
    cluster: &'a Cluster,
    scene: Scene,
    is_plain: bool,
}

impl<'a> Deployment<'a> {
    async fn pipeline(cluster: &'a Cluster) -> Result<Self> {
        let storage = json!({ "size": "64Mi", "storageClassName": "shared" });
        let pod = json!({ "replicas": 1, "storage": storage, "config": { "appendonly": "yes" } });
        let spec = json!({ "pipeline": pod, "duke": { "replicas": 0 } });
        Ok(Self {
            cluster,
            scene: Group::create(cluster, "one-pod", spec).await?.scene,
            is_plain: false,
        })
    }

    async fn plain(cluster: &'a Cluster) -> Result<Self> {
        let scene = Scene::open(cluster, "one-pod-plain").await?;
        let [set, service] = stock::plain_pod(WORKLOAD, true);
        scene.apply(&format!("{set}\n---\n{service}")).await?;
        Ok(Self {
            cluster,
            scene,
            is_plain: true,
        })
    }

    async fn kubectl(&self, words: &[&str]) -> Result<String> {
        let mut command = self.cluster.kubectl();
        process::run(command.args(["-n", &self.scene.namespace]).args(words)).await
    }

    async fn redis(&self, words: &[&str]) -> Result<String> {
        self.kubectl(&[&["exec", POD, "--", "redis-cli", "-e"], words].concat())
            .await
    }

    /// Waits until exactly one pod exists and is ready, and it is not the one with the uid `former`.
    async fn settle(&self, former: &str) -> Result<()> {
        patiently("one pod is ready", PATIENCE, async || {
            let pods = self.kubectl(&["get", "pods", "-o", "name"]).await?;
            let pod = self.scene.pod(POD).await?;
            ensure!(
                pods.lines().count() == 1 && pod.ready && pod.uid != former,
                "{pods}"
            );
            ensure!(
                self.is_plain || self.scene.view(NAME).await?.phase == "Ready",
                "not Ready"
            );
            Ok(())
        })
        .await
    }

    async fn trigger(&self, event: Event) -> Result<()> {
        let (namespace, pod) = (&self.scene.namespace, self.scene.pod(POD).await?);
        match event {
            Event::Update if self.is_plain => {
                self.kubectl(&["rollout", "restart", "statefulset", WORKLOAD])
                    .await?;
            }
            Event::Update => {
                let annotations = json!({ "annotations": { "replaces": pod.uid } });
                let patch = json!({ "spec": { "pipeline": { "podTemplate": { "metadata": annotations } } } });
                self.kubectl(&[
                    "patch",
                    "pipeline",
                    NAME,
                    "--type=merge",
                    "-p",
                    &patch.to_string(),
                ])
                .await?;
            }
            Event::Drain => {
                let flags = ["--ignore-daemonsets", "--delete-emptydir-data"];
                self.kubectl(&[&["drain", &pod.node][..], &flags].concat())
                    .await?;
                self.settle(&pod.uid).await?;
                self.kubectl(&["uncordon", &pod.node]).await?;
            }
            Event::Deletion => self.scene.delete_pod(POD, false).await?,
            Event::Eviction => {
                let evict = async || self.scene.evict_pod(POD).await;
                patiently("the eviction is granted", PATIENCE, evict).await?;
            }
            Event::ForcedDeletion => self.scene.delete_pod(POD, true).await?,
            Event::ServerKilled => self.cluster.kill_server(namespace, POD).await?,
            Event::ContainerKilled => self.cluster.container(namespace, POD).await?.kill()?,
        }
        if matches!(event, Event::ServerKilled | Event::ContainerKilled) {
            // The kubelet reports the restart late.
            sleep(Duration::from_secs(4)).await;
            return self.settle("").await;
        }
        self.settle(&pod.uid).await
    }

    /// The longest write gap through the Service, in milliseconds, and the number of lost writes.
    async fn gap(&self, event: Event) -> Result<(u64, u64)> {
        let address = format!("{WORKLOAD}.{}.svc.cluster.local:6379", self.scene.namespace);
        let writer = patiently("a client writes", PATIENCE, async || {
            let mut command = self.cluster.command_in_node(CLIENTS, place::program()?)?;
            command.args([
                "probe",
                "--address",
                &address,
                "--period-ms",
                "5",
                "--seconds",
                "600",
            ]);
            Writer::start(command).await
        })
        .await?;
        self.trigger(event).await?;
        // kube-proxy follows a ready pod within a second.
        sleep(Duration::from_secs(2)).await;
        let report = writer.stop().await?;
        ensure!(
            self.is_plain || report.lost == 0,
            "the Pipeline lost writes in {event:?}: {report:?}"
        );
        // Each write adds a key, and the two deployments accept different numbers of writes.
        self.redis(&["FLUSHALL"]).await?;
        Ok((report.gap_ms, report.lost))
    }

    /// The anonymous memory and the working set of the pod's cgroup, in KiB.
    async fn memory(&self) -> Result<[u64; 2]> {
        self.redis(&["EVAL", FILL, "0"]).await?;
        let pid = self.cluster.server(&self.scene.namespace, POD).await?.pid;
        let groups = fs::read_to_string(format!("/proc/{pid}/cgroup"))?;
        let own = |prefix: &str| groups.lines().find_map(|it| Some(it.split_once(prefix)?.1));
        let (root, own, usage, keys) = match own(":memory:/") {
            Some(own) => (
                "/sys/fs/cgroup/memory",
                Some(own),
                "memory.usage_in_bytes",
                ["total_rss ", "total_inactive_file "],
            ),
            None => (
                "/sys/fs/cgroup",
                own("0::/"),
                "memory.current",
                ["anon ", "inactive_file "],
            ),
        };
        let pod = Path::new(root)
            .join(own.context("the server has no memory cgroup")?)
            .join("..");
        let usage: u64 = fs::read_to_string(pod.join(usage))?.trim().parse()?;
        let statistics = fs::read_to_string(pod.join("memory.stat"))?;
        let value = |key: &str| {
            statistics
                .lines()
                .find_map(|it| it.strip_prefix(key)?.parse::<u64>().ok())
        };
        let (anonymous, inactive) = value(keys[0])
            .zip(value(keys[1]))
            .context("reading memory.stat")?;
        Ok([anonymous >> 10, usage.saturating_sub(inactive) >> 10])
    }

    /// The cells of this deployment's column.
    async fn column(self, samples: usize) -> Result<Vec<String>> {
        let (mut gaps, mut memory) = (EVENTS.map(|_| Vec::new()), [Vec::new(), Vec::new()]);
        let mut lost = 0;
        self.settle("").await?;
        for _ in 0..samples.min(SAMPLES_MAX) {
            for ((_, event), gaps) in EVENTS.into_iter().zip(&mut gaps) {
                let (gap, missing) = Box::pin(self.gap(event)).await?;
                gaps.push(gap);
                lost += missing;
            }
            for (all, found) in memory.iter_mut().zip(self.memory().await?) {
                all.push(found);
            }
        }
        self.scene.removed().await?;
        let memory = memory.iter().map(|it| ratio(median(it), 1024));
        let gaps = gaps.iter().map(|it| spread(it));
        Ok(gaps.chain([lost.to_string()]).chain(memory).collect())
    }
}

pub(super) async fn measure(cluster: &Cluster, samples: usize) -> Result<Table> {
    let ours = Box::pin(Deployment::pipeline(cluster).await?.column(samples)).await?;
    let plain = Box::pin(Deployment::plain(cluster).await?.column(samples)).await?;
    let mut table = Table::new(&[
        "Write gap or memory",
        "One-pod Pipeline",
        "Plain StatefulSet",
    ]);
    let labels = EVENTS.map(|(label, _)| label).into_iter();
    let labels = labels.chain(["Lost writes", "Anonymous memory, MiB", "Working set, MiB"]);
    for (label, cells) in labels.zip(ours.into_iter().zip(plain)) {
        table.add(label, <[String; 2]>::from(cells));
    }
    Ok(table)
}
