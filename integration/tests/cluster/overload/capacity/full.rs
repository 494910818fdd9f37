//! A Pipeline or a shard that is filled to its `maxmemory`, the client that overwrites its keys, and the watch for OOM kills.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::{FutureExt as _, future::LocalBoxFuture};
use integration::{
    client::load::Load,
    process,
    scene::{PodView, patiently},
};
use serde_json::{Value, json};
use tokio::{process::Command, time::sleep};

use crate::{
    bed::SETTLE,
    support::{
        Group, counter,
        diagnosis::step,
        figure,
        group::{CLIENTS, GATE_PORT},
    },
};

const AGENT_PORT: u16 = 26381;
const OOM_KILLS: &str = r#"duke_agent_incidents_total{kind="OutOfMemory"}"#;
/// The hash tag puts every key into the first shard.
const PREFIX: &str = "{b}";

/// A group and its data.
pub(super) struct Case {
    pub(super) namespace: &'static str,
    mebibytes: u64,
    /// The spec of the Pipeline, or the template of two shards.
    pub(super) spec: Value,
    pub(super) is_sharded: bool,
    /// The lengths of the values, separated by commas.
    pub(super) sizes: &'static str,
    /// The share of `maxmemory` that is filled.
    pub(super) percent: u8,
    /// Overwrites a second, or 0 for as many as possible.
    pub(super) rate: u32,
}

impl Case {
    /// A group with this memory limit and every default but the password, for values of 1 KB.
    pub(super) fn new(namespace: &'static str, mebibytes: u64) -> Self {
        let resources = json!({ "limits": { "memory": format!("{mebibytes}Mi") } });
        Self {
            namespace,
            mebibytes,
            spec: json!({ "noPassword": true, "pipeline": { "replicas": 3, "resources": resources } }),
            is_sharded: false,
            sizes: "1000",
            rate: 0,
            percent: 99,
        }
    }

    pub(super) fn pods(&self) -> usize {
        let replicas = self.spec["pipeline"]["replicas"].as_u64();
        replicas.and_then(|it| it.try_into().ok()).unwrap_or(3)
    }

    pub(super) fn is_synchronous(&self) -> bool {
        self.spec["durability"] == "Synchronous"
    }

    fn is_cache(&self) -> bool {
        self.spec["pipeline"]["config"]["maxmemory-policy"] == "allkeys-lru"
    }

    fn kind(&self) -> &'static str {
        if self.is_sharded {
            "ShardedPipeline"
        } else {
            "Pipeline"
        }
    }

    /// The Pipeline that has the data.
    fn pipeline(&self) -> &'static str {
        if self.is_sharded { "demo-s0" } else { "demo" }
    }
}

pub(super) struct Full<'a> {
    pub(super) group: &'a Group<'a>,
    pub(super) case: Case,
    keys: usize,
}

impl<'a> Full<'a> {
    /// Creates the group and fills it.
    pub(super) async fn create(group: &'a Group<'a>, case: Case) -> Result<Self> {
        let mut full = Self::empty(group, case).await?;
        let keys = step("fill", full.fill()).await?;
        full.keys = keys;
        Ok(full)
    }

    /// Creates the group, for a caller that fills it.
    pub(super) async fn empty(group: &'a Group<'a>, case: Case) -> Result<Self> {
        let full = Self {
            group,
            case,
            keys: 0,
        };
        step("create", full.start()).await?;
        Ok(full)
    }

    async fn start(&self) -> Result<()> {
        let Self { group, case, .. } = self;
        self.apply(&case.spec).await?;
        let object = format!("{}/demo", case.kind().to_lowercase());
        let backup = case.spec.get("backup").map(|_| "--for=condition=BackedUp");
        for condition in ["--for=condition=Ready"].into_iter().chain(backup) {
            let words = [
                "-n",
                &group.scene.namespace,
                "wait",
                &object,
                condition,
                "--timeout=4m",
            ];
            group.bed.kubectl(&words).await?;
        }
        patiently("every server has the default share", SETTLE, async || {
            for pod in self.pods().await? {
                let maxmemory = group.info(&pod.name, "maxmemory").await?;
                ensure!(
                    maxmemory > case.mebibytes << 19,
                    "{}: {maxmemory}",
                    pod.name
                );
            }
            Ok(())
        })
        .await
    }

    async fn fill(&self) -> Result<usize> {
        let (Self { group, case, .. }, master) = (self, self.whole().await?);
        let port = if case.is_synchronous() {
            GATE_PORT
        } else {
            6379
        };
        let mut command = self.client("fill-up", &format!("{}:{port}", master.ip))?;
        command.args(["--witnesses", &(case.pods() - 1).to_string()]);
        command.args(["--percent", &case.percent.to_string()]);
        let keys = process::run(&mut command).await?.trim().parse()?;
        let buffers = group
            .info(&master.name, "mem_total_replication_buffers")
            .await?;
        let data = group
            .info(&master.name, "used_memory")
            .await?
            .saturating_sub(buffers);
        let share = data * 100 / (case.mebibytes << 20);
        figure(&format!("{}: data, % of the limit", case.namespace), share);
        Ok(keys)
    }

    fn client(&self, verb: &str, address: &str) -> Result<Command> {
        let words = [
            verb,
            address,
            "--prefix",
            PREFIX,
            "--sizes",
            self.case.sizes,
        ];
        self.group.bed.client_program(CLIENTS, &words)
    }

    pub(super) async fn apply(&self, spec: &Value) -> Result<()> {
        let spec = if self.case.is_sharded {
            json!({ "shards": 2, "spreadMasters": false, "template": spec })
        } else {
            spec.clone()
        };
        let manifest = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": self.case.kind(), "metadata": { "name": "demo" }, "spec": spec,
        });
        self.group.scene.apply(&manifest.to_string()).await
    }

    pub(super) async fn pods(&self) -> Result<Vec<PodView>> {
        self.group
            .scene
            .pods(self.case.pipeline(), "pipeline")
            .await
    }

    pub(super) async fn replica(&self, master: &str) -> Result<String> {
        let replica = self.pods().await?.into_iter().find(|it| it.name != master);
        Ok(replica.context("there is no replica")?.name)
    }

    /// Waits until every replica is in sync, and returns the master. A full store need not be Ready.
    pub(super) async fn whole(&self) -> Result<PodView> {
        let Self { group, case, .. } = self;
        patiently("the group is whole", SETTLE, async || {
            let pods = self.pods().await?;
            ensure!(pods.iter().all(|it| it.ready), "{pods:?}");
            group.scene.whole(case.pipeline(), case.pods()).await
        })
        .await
    }

    /// Runs `work` under overwrites at full speed, until the group is whole again. Returns how many acknowledged writes are lost.
    pub(super) fn loaded<'b>(
        &'b self,
        what: &'b str,
        work: impl Future<Output = Result<()>> + 'b,
    ) -> LocalBoxFuture<'b, Result<u32>> {
        let work = work.boxed_local();
        step(what, async move {
            let case = &self.case;
            let dukes = format!(
                "duke-{}.{}.svc.cluster.local:26379",
                case.pipeline(),
                self.group.scene.namespace
            );
            // A cache has room for only half of these keys.
            let keys = if case.is_cache() {
                2 * self.keys
            } else {
                self.keys
            };
            let mut command = self.client("load", &dukes)?;
            command.args(["--sentinel", "--keys", &keys.to_string()]);
            command.args(["--rate", &case.rate.to_string()]);
            let load = Load::start(command).await?;
            let recovery = async {
                work.await?;
                self.whole().await
            };
            tokio::select! {
                master = Box::pin(recovery) => drop(master?),
                Err(error) = Box::pin(self.watch_kills()) => return Err(error),
            }
            let report = load.stop().await?;
            self.check_kills().await?;
            let name = format!("{}: {what}", case.namespace);
            figure(
                &format!("{name}: slowest write, ms"),
                report.longest_pause.as_millis(),
            );
            figure(
                &format!("{name}: longest refusal or reconnect, ms"),
                report.gap.as_millis(),
            );
            figure(&format!("{name}: writes"), report.acknowledged);
            figure(&format!("{name}: lost"), report.lost);
            ensure!(report.acknowledged > 0, "no write was acknowledged");
            Ok(report.lost)
        })
    }

    /// The same for a change that must lose no write.
    pub(super) fn planned<'b>(
        &'b self,
        what: &'b str,
        work: impl Future<Output = Result<()>> + 'b,
    ) -> LocalBoxFuture<'b, Result<()>> {
        let loaded = self.loaded(what, work);
        Box::pin(async move {
            let lost = loaded.await?;
            ensure!(lost == 0, "{what}: {lost} acknowledged writes are lost");
            Ok(())
        })
    }

    /// A replaced pod takes its counters with it, so they are read throughout.
    async fn watch_kills(&self) -> Result<()> {
        loop {
            self.check_kills().await?;
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// The kernel's kill restarts the container. The agent counts its own.
    pub(super) async fn check_kills(&self) -> Result<()> {
        for pod in self.pods().await? {
            ensure!(pod.restarts == 0, "a container has restarted: {pod:?}");
            // A pod that starts or stops may have no agent.
            if let Ok(page) = self.metrics(&pod).await
                && sample(&page, OOM_KILLS)? >= 1.0
            {
                let log = self.log_until_kill(&pod.name).await;
                bail!("{} was OOM-killed:\n{}", pod.name, log.unwrap_or_default());
            }
        }
        Ok(())
    }

    /// The last lines of a pod's log that lead up to the incident.
    async fn log_until_kill(&self, pod: &str) -> Option<String> {
        let words = ["-n", &self.group.scene.namespace, "logs", pod];
        let log = self.group.bed.kubectl(&words).await.ok()?;
        let lines: Vec<_> = log.lines().collect();
        let kill = lines.iter().position(|it| it.contains("OutOfMemory"))?;
        Some(lines[kill.saturating_sub(15)..=kill].join("\n"))
    }

    async fn metrics(&self, pod: &PodView) -> Result<String> {
        ensure!(!pod.ip.is_empty(), "{} has no address", pod.name);
        self.group
            .bed
            .fetch_from(&pod.ip, AGENT_PORT, "/metrics")
            .await
    }

    /// A metric of a pod's agent.
    pub(super) async fn metric(&self, pod: &str, name: &str) -> Result<f64> {
        let pod = self.group.scene.pod(pod).await?;
        sample(&self.metrics(&pod).await?, name)
    }

    /// Every server of a store has the keys that were filled in. A cache has at least half as many.
    pub(super) async fn has_every_key(&self) -> Result<()> {
        let expected = if self.case.is_cache() {
            self.keys / 2
        } else {
            self.keys
        };
        for pod in self.pods().await? {
            let ask = async || {
                anyhow::Ok(
                    self.group
                        .scene
                        .redis(&pod.name, &["DBSIZE"])
                        .await?
                        .parse::<usize>()?,
                )
            };
            let keys = patiently("the server counts its keys", SETTLE, ask).await?;
            ensure!(
                keys >= expected,
                "{} has {keys} of {expected} keys",
                pod.name
            );
        }
        Ok(())
    }
}

fn sample(page: &str, name: &str) -> Result<f64> {
    Ok(counter::sample(page, name)?.parse()?)
}
