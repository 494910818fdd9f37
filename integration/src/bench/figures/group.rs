//! One Pipeline, or one shard, and the events that the benchmarks put it through.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api,
    api::{Patch, PatchParams},
};
use pipeline_model::api::label;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::{
    bench::PATIENCE,
    cluster::Cluster,
    scene::{Scene, patiently},
};

/// The name of every Pipeline and `ShardedPipeline`.
pub(super) const NAME: &str = "demo";
/// The node on which clients run.
pub(super) const CLIENTS: &str = "node-1";

/// A spec that declines the password, the volume, the memory limit and internal TLS.
pub(super) fn unprotected() -> Value {
    let resources = json!({ "requests": { "cpu": "50m", "memory": "64Mi" } });
    json!({ "noPassword": true, "internalTls": false, "pipeline": { "storage": { "emptyDir": {} }, "resources": resources } })
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Kill,
    Switchover,
    Deletion,
}

pub(super) struct Group<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) scene: Scene,
    /// The Pipeline whose master is affected.
    pipeline: String,
    /// The template of a `ShardedPipeline`.
    template: Value,
}

impl<'a> Group<'a> {
    /// Creates a Pipeline in a new namespace, and waits until it is Ready.
    pub(super) async fn create(cluster: &'a Cluster, namespace: &str, spec: Value) -> Result<Self> {
        Self::create_in(cluster, Scene::open(cluster, namespace).await?, spec).await
    }

    /// The same in a namespace that exists. It may be a standby, which has no master.
    pub(super) async fn create_in(cluster: &'a Cluster, scene: Scene, spec: Value) -> Result<Self> {
        scene.pipeline(NAME, spec).await?;
        Self::once_ready(cluster, scene).await
    }

    /// Like [`Self::create`], with the defaults of a new group. Its clients need the [binding's](Self::binding) password.
    pub(super) async fn with_defaults(
        cluster: &'a Cluster,
        namespace: &str,
        spec: Value,
    ) -> Result<Self> {
        let scene = Scene::open(cluster, namespace).await?;
        scene.default_pipeline(NAME, spec).await?;
        Self::once_ready(cluster, scene).await
    }

    pub(super) async fn once_ready(cluster: &'a Cluster, scene: Scene) -> Result<Self> {
        patiently("the Pipeline is Ready", PATIENCE, async || {
            let view = scene.view(NAME).await?;
            ensure!(view.phase == "Ready", "{view:?}");
            Ok(())
        })
        .await?;
        Ok(Self {
            cluster,
            scene,
            pipeline: NAME.to_owned(),
            template: Value::Null,
        })
    }

    /// The same for a `ShardedPipeline` with two servers and one Duke for each shard. Events affect shard 0.
    pub(super) async fn sharded(
        cluster: &'a Cluster,
        namespace: &str,
        shards: usize,
    ) -> Result<Self> {
        let scene = Scene::open(cluster, namespace).await?;
        Self::sharded_in(cluster, scene, shards, json!({})).await
    }

    /// The same in a namespace that exists, with further fields in the template.
    pub(super) async fn sharded_in(
        cluster: &'a Cluster,
        scene: Scene,
        shards: usize,
        mut template: Value,
    ) -> Result<Self> {
        template["pipeline"] = json!({ "replicas": 2 });
        template["duke"] = json!({ "replicas": 1 });
        let group = Self {
            cluster,
            scene,
            pipeline: format!("{NAME}-s0"),
            template,
        };
        group.scale(shards).await?;
        group.balanced().await?;
        Ok(group)
    }

    pub(super) async fn scale(&self, shards: usize) -> Result<()> {
        let manifest = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "ShardedPipeline", "metadata": crate::scene::without_defaults(NAME),
            "spec": {
                "shards": shards,
                // A switchover that spreads the masters would be counted in another event.
                "spreadMasters": false,
                "template": self.template,
            },
        });
        let parameters = PatchParams::apply("integration");
        self.scene
            .sharded_pipelines()
            .patch(NAME, &parameters, &Patch::Apply(manifest))
            .await?;
        Ok(())
    }

    /// Waits until the `ShardedPipeline` is Ready with the desired number of shards.
    pub(super) async fn balanced(&self) -> Result<()> {
        patiently("the shards are Ready", PATIENCE, async || {
            let object = self.scene.sharded_pipelines().get(NAME).await?;
            let status = &object.data["status"];
            let is_current = status["observedGeneration"].as_i64() == object.metadata.generation;
            let has_all = status["shards"] == object.data["spec"]["shards"];
            ensure!(
                is_current && has_all && status["phase"] == "Ready",
                "{}",
                status["conditions"]
            );
            Ok(())
        })
        .await
    }

    /// The address of the Service `pipeline-NAME` or `duke-NAME`.
    pub(super) fn address(&self, component: &str, port: u16) -> String {
        format!(
            "{component}-{NAME}.{}.svc.cluster.local:{port}",
            self.scene.namespace
        )
    }

    /// A value of the binding Secret.
    pub(super) async fn binding(&self, key: &str) -> Result<String> {
        let secrets = Api::<Secret>::namespaced(self.scene.client.clone(), &self.scene.namespace);
        let secret = secrets.get(&format!("pipeline-{NAME}-binding")).await?;
        let value = secret.data.unwrap_or_default().remove(key);
        Ok(String::from_utf8(
            value
                .with_context(|| format!("the binding has no {key}"))?
                .0,
        )?)
    }

    pub(super) async fn patch(&self, patch: Value) -> Result<()> {
        self.scene
            .pipelines()
            .patch(
                &self.pipeline,
                &PatchParams::default(),
                &Patch::Merge(patch),
            )
            .await?;
        Ok(())
    }

    /// Triggers an event, and waits until the Pipeline is Ready under another master.
    pub(super) async fn undergo(&self, event: Event) -> Result<()> {
        let (scene, name) = (&self.scene, &self.pipeline);
        let before = scene.ready(name, PATIENCE).await?;
        match event {
            Event::Kill => {
                self.cluster
                    .kill_server(&scene.namespace, &before.master)
                    .await?;
            }
            Event::Deletion => scene.delete_pod(&before.master, false).await?,
            Event::Switchover => {
                let mut pods = scene.pods(name, "pipeline").await?.into_iter();
                let target = pods
                    .find(|it| it.name != before.master)
                    .context("there is no replica")?;
                self.request_switchover(&target.name).await?;
            }
        }
        patiently("another pod is master", PATIENCE, async || {
            let view = scene.view(name).await?;
            ensure!(view.epoch > before.epoch, "{view:?}");
            Ok(())
        })
        .await?;
        // The status names the new master before it reports on the former one.
        sleep(Duration::from_secs(1)).await;
        scene.ready(name, PATIENCE).await.map(drop)
    }

    pub(super) async fn request_switchover(&self, pod: &str) -> Result<()> {
        let annotations = json!({ (label::SWITCHOVER_TO): pod });
        self.patch(json!({ "metadata": { "annotations": annotations } }))
            .await
    }

    /// Waits until the status names another master than `pod`.
    pub(super) async fn has_replaced(&self, pod: &str) -> Result<()> {
        patiently("the master is replaced", PATIENCE, async || {
            let view = self.scene.view(&self.pipeline).await?;
            ensure!(!view.master.is_empty() && view.master != pod, "{view:?}");
            Ok(())
        })
        .await
    }
}
