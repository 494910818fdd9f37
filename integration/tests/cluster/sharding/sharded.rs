//! A sharded Pipeline under test: its manifest, its status, its servers, and when it counts as settled.

use std::{collections::BTreeSet, fmt::Write as _};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use integration::{
    audit::acl_log,
    image,
    scene::{PodView, Scene, patiently},
};
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api,
    api::{Patch, PatchParams},
};
use pipeline_model::render::tls::SOCKET;
use serde_json::{Value, json};

use crate::bed::{Bed, SETTLE};

/// A spec with the fewest pods: two servers and one Duke for each shard.
pub(super) fn small(shards: usize) -> Value {
    json!({ "shards": shards, "template": { "pipeline": { "replicas": 2 }, "duke": { "replicas": 1 } } })
}

pub(super) fn manifest(name: &str, spec: &Value) -> Value {
    let metadata = integration::scene::without_defaults(name);
    let mut spec = spec.clone();
    // The operator has no setting for the default image of shards.
    if let Ok(Some(server)) = integration::servers::stand_in()
        && spec["template"]["pipeline"]["image"].is_null()
    {
        spec["template"]["pipeline"]["image"] = server.image.into();
    }
    json!({ "apiVersion": "kubernetes.lol/v1", "kind": "ShardedPipeline", "metadata": metadata, "spec": spec })
}

pub(super) struct Sharded<'a> {
    pub(super) bed: &'a Bed,
    pub(super) scene: Scene,
    pub(super) name: &'static str,
}

impl<'a> Sharded<'a> {
    /// Creates `demo` in a new namespace, without waiting for it.
    pub(super) async fn begin(bed: &'a Bed, namespace: &str, spec: &Value) -> Result<Self> {
        let sharded = Self {
            bed,
            scene: bed.scene(namespace).await?,
            name: "demo",
        };
        sharded.apply(spec).await?;
        Ok(sharded)
    }

    /// Another one in the same namespace, which need not exist yet.
    pub(super) fn sibling(&self, name: &'static str) -> Self {
        Self {
            bed: self.bed,
            scene: self.scene.clone(),
            name,
        }
    }

    pub(super) async fn apply(&self, spec: &Value) -> Result<()> {
        let manifest = manifest(self.name, spec).to_string();
        self.scene.apply(&manifest).await
    }

    pub(super) async fn patch(&self, spec: &Value) -> Result<()> {
        let patch = Patch::Merge(json!({ "spec": spec }));
        let api = self.scene.sharded_pipelines();
        api.patch(self.name, &PatchParams::default(), &patch)
            .await?;
        Ok(())
    }

    pub(super) async fn scale(&self, shards: usize) -> Result<()> {
        let line = format!("scale shardedpipeline {} --replicas={shards}", self.name);
        self.kubectl(&line).await.map(drop)
    }

    /// Runs kubectl in the namespace.
    pub(super) async fn kubectl(&self, line: &str) -> Result<String> {
        let mut words = vec!["-n", &self.scene.namespace];
        words.extend(line.split(' '));
        self.bed.kubectl(&words).await
    }

    /// Runs `kubectl pipeline` in the namespace.
    pub(super) async fn plugin(&self, line: &str) -> Result<String> {
        let mut words = vec!["-n", &self.scene.namespace];
        words.extend(line.split(' '));
        let programs = Box::pin(image::operator()).await?;
        self.bed.plugin(&programs, &words).await
    }

    pub(super) async fn status(&self) -> Result<Value> {
        let mut object = self.scene.sharded_pipelines().get(self.name).await?;
        Ok(object.data["status"].take())
    }

    /// Waits until the conditions, written as `TYPE=STATUS REASON: MESSAGE`, contain all of `words`.
    pub(super) async fn reports(&self, words: &[&str]) -> Result<()> {
        contain(words, async || self.status().await).await
    }

    /// The same for one shard's Pipeline.
    pub(super) async fn shard_reports(&self, shard: usize, words: &[&str]) -> Result<()> {
        contain(words, async || {
            let mut object = self.scene.pipelines().get(&self.shard(shard)).await?;
            Ok(object.data["status"].take())
        })
        .await
    }

    /// A value of the binding Secret.
    pub(super) async fn binding(&self, key: &str) -> Result<Option<String>> {
        let secrets = Api::<Secret>::namespaced(self.scene.client.clone(), &self.scene.namespace);
        let secret = secrets
            .get(&format!("pipeline-{}-binding", self.name))
            .await?;
        let value = secret.data.unwrap_or_default().remove(key);
        let value = value.filter(|it| !it.0.is_empty());
        Ok(value.map(|it| String::from_utf8(it.0)).transpose()?)
    }

    /// The name of a shard's Pipeline.
    pub(super) fn shard(&self, shard: usize) -> String {
        format!("{}-s{shard}", self.name)
    }

    /// A shard's data pods.
    pub(super) async fn pods(&self, shard: usize) -> Result<Vec<PodView>> {
        self.scene.pods(&self.shard(shard), "pipeline").await
    }

    /// The data pods of all shards.
    pub(super) async fn all_pods(&self) -> Result<Vec<PodView>> {
        let shards = self.count().await?;
        Ok(try_join_all((0..shards).map(|it| self.pods(it)))
            .await?
            .concat())
    }

    /// The number of shards that exist.
    pub(super) async fn count(&self) -> Result<usize> {
        Ok(serde_json::from_value(
            self.status().await?["shards"].take(),
        )?)
    }

    pub(super) async fn master(&self, shard: usize) -> Result<PodView> {
        let master = self.scene.view(&self.shard(shard)).await?.master;
        ensure!(!master.is_empty(), "shard {shard} has no master");
        self.scene.pod(&master).await
    }

    pub(super) async fn replica(&self, shard: usize) -> Result<PodView> {
        let master = self.master(shard).await?.name;
        let replica = self
            .pods(shard)
            .await?
            .into_iter()
            .find(|it| it.name != master);
        replica.with_context(|| format!("shard {shard} has no replica"))
    }

    /// Injects a fault into a shard's master, and waits until the shard has promoted a server.
    pub(super) async fn fail_master(
        &self,
        shard: usize,
        fault: impl AsyncFnOnce(&PodView) -> Result<()>,
    ) -> Result<()> {
        let name = self.shard(shard);
        let epoch = self.scene.view(&name).await?.epoch;
        fault(&self.master(shard).await?).await?;
        patiently(&format!("{name} fails over"), SETTLE, async || {
            let view = self.scene.view(&name).await?;
            ensure!(view.epoch > epoch && !view.master.is_empty(), "{view:?}");
            Ok(())
        })
        .await
    }

    pub(super) async fn kill_master(&self, shard: usize) -> Result<()> {
        let kill = async |pod: &PodView| self.bed.kill_server(&self.scene, &pod.name).await;
        self.fail_master(shard, kill).await
    }

    /// The options with which `redis-cli` in a data pod connects to its server as an application.
    pub(super) async fn login(&self) -> Result<Vec<String>> {
        let mut options = String::from("--no-auth-warning");
        if let Some(password) = self.binding("password").await? {
            write!(options, "\n-a\n{password}")?;
        }
        if self.is_encrypted().await? {
            options += "\n-p\n6380\n--tls\n--cacert\n/etc/pipeline-tls/ca.crt";
        }
        Ok(options.lines().map(str::to_owned).collect())
    }

    async fn is_encrypted(&self) -> Result<bool> {
        Ok(self.binding("ssl").await?.is_some_and(|it| it == "true"))
    }

    /// Sends a command to one server, without following redirects.
    pub(super) async fn ask(&self, pod: &PodView, words: &[&str]) -> Result<String> {
        self.ask_with(&self.login().await?, pod, words).await
    }

    async fn ask_with(&self, login: &[String], pod: &PodView, words: &[&str]) -> Result<String> {
        let login: Vec<&str> = login.iter().map(String::as_str).collect();
        self.scene.redis(&pod.name, &[&login, words].concat()).await
    }

    /// A server's own line of `CLUSTER NODES`, split into fields: its ID first, its slots from the ninth on.
    pub(super) async fn myself(&self, pod: &PodView) -> Result<Vec<String>> {
        let nodes = self.ask(pod, &["CLUSTER", "NODES"]).await?;
        let line = nodes.lines().find(|line| line.contains("myself"));
        let line = line.with_context(|| nodes.clone())?;
        Ok(line.split(' ').map(str::to_owned).collect())
    }

    /// Waits until the status is Ready for the current spec, and the servers agree with it.
    pub(super) async fn settled(&self) -> Result<()> {
        patiently(&format!("{} settles", self.name), 2 * SETTLE, async || {
            let object = self.scene.sharded_pipelines().get(self.name).await?;
            let status = &object.data["status"];
            let is_ready = status["observedGeneration"].as_i64() == object.metadata.generation
                && status["phase"] == "Ready"
                && status["shards"] == object.data["spec"]["shards"];
            ensure!(is_ready, "{}", conditions(status));
            Box::pin(self.check_servers()).await
        })
        .await
    }

    /// Every server knows exactly the current servers, and has the role that its label gives. `--cluster check` is clean.
    async fn check_servers(&self) -> Result<()> {
        let (pods, login) = (self.all_pods().await?, self.login().await?);
        ensure!(pods.iter().all(|pod| pod.ready), "{pods:?}");
        let addresses: BTreeSet<&str> = pods.iter().map(|pod| pod.ip.as_str()).collect();
        for pod in &pods {
            let nodes = self.ask_with(&login, pod, &["CLUSTER", "NODES"]).await?;
            let known = nodes.lines().filter_map(|it| it.split([' ', ':']).nth(1));
            let faults = ["fail", "fail?", "handshake", "noaddr", "disconnected"];
            let is_clean = nodes.lines().count() == pods.len()
                && known.collect::<BTreeSet<_>>() == addresses
                && !nodes
                    .split([' ', ',', '\n'])
                    .any(|word| faults.contains(&word))
                && nodes.contains("myself,master") == (pod.role == "master");
            ensure!(is_clean, "{} ({}):\n{nodes}", pod.name, pod.role);
        }
        let first = pods.first().context("there are no pods")?;
        let port = if self.is_encrypted().await? {
            6380
        } else {
            6379
        };
        let address = format!("{}:{port}", first.ip);
        let report = self
            .ask_with(&login, first, &["--cluster", "check", &address])
            .await?;
        let is_clean = report.contains("[OK] All 16384 slots covered")
            && !report.contains("[ERR]")
            && !report.contains("[WARNING]");
        ensure!(is_clean, "{report}");
        Ok(())
    }

    /// Fails if a server has refused one of the cluster's own users a command.
    pub(super) async fn check_rights(&self) -> Result<()> {
        let socket: &[&str] = if self.is_encrypted().await? {
            &["-s", SOCKET]
        } else {
            &[]
        };
        for shard in 0..self.count().await? {
            let password = self
                .bed
                .password(&self.scene, &self.shard(shard), "operator")
                .await?;
            let login = [
                "--user",
                "operator",
                "--pass",
                &password,
                "--no-auth-warning",
            ];
            let login = [socket, &login].concat();
            for pod in self.pods(shard).await? {
                let ask = async |words: &[&str]| {
                    self.scene.redis(&pod.name, &[&login, words].concat()).await
                };
                let log = patiently("the server returns its ACL log", SETTLE, async || {
                    ask(&acl_log::ALLOW).await?;
                    ask(&acl_log::READ).await
                });
                acl_log::check(&log.await?).context(pod.name.clone())?;
            }
        }
        Ok(())
    }

    pub(super) async fn end(self) -> Result<()> {
        let rights = Box::pin(self.check_rights()).await;
        self.scene.close().await?;
        rights
    }
}

fn conditions(status: &Value) -> String {
    let all = status["conditions"].as_array().into_iter().flatten();
    let lines = all.map(|condition| {
        let [kind, holds, reason, message] = ["type", "status", "reason", "message"]
            .map(|key| condition[key].as_str().unwrap_or_default());
        format!("{kind}={holds} {reason}: {message}")
    });
    lines.collect::<Vec<_>>().join("; ")
}

async fn contain(words: &[&str], status: impl AsyncFn() -> Result<Value>) -> Result<()> {
    patiently(&format!("the status has {words:?}"), SETTLE, async || {
        let text = conditions(&status().await?);
        ensure!(words.iter().all(|word| text.contains(word)), "{text}");
        Ok(())
    })
    .await
}
