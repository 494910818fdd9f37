//! The chart `pipeline`, by itself and as a dependency of `example/application`.

use anyhow::{Context as _, Result, bail, ensure};
use integration::scene::{Scene, patiently};
use pipeline_model::{
    api::{Pipeline, ShardSpec, image},
    controller::resolve::{Defaults, resolve},
};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::bed::{Bed, SETTLE};

mod life_cycle;

const CHART: &str = "charts/pipeline";
const PARENT: &str = "example/application";

/// A release `shop` of one of the two charts.
struct Release<'a> {
    bed: &'a Bed,
    scene: Scene,
    chart: &'static str,
    /// A copy of both charts, because Helm writes the dependency into the parent.
    tree: TempDir,
}

impl<'a> Release<'a> {
    async fn new(bed: &'a Bed, namespace: &str, chart: &'static str) -> Result<Self> {
        let tree = TempDir::new()?;
        let copy = format!("cp -r --parents {CHART} {PARENT} {}", tree.path().display());
        bed.shell(&copy).await?;
        let words = ["dependency", "update", "--skip-refresh", PARENT];
        bed.helm(tree.path(), &words).await?;
        let scene = bed.scene(namespace).await?;
        Ok(Self {
            bed,
            scene,
            chart,
            tree,
        })
    }

    async fn helm(&self, words: &[&str]) -> Result<String> {
        let words = [words, &["-n", &self.scene.namespace]].concat();
        self.bed.helm(self.tree.path(), &words).await
    }

    /// Installs or upgrades with `--wait`. `values` are as `--set` takes them.
    async fn deploy(&self, values: &str) -> Result<String> {
        let words = ["upgrade", "--install", "shop", self.chart, "--wait"];
        self.helm(&[&words[..], &["--set", values]].concat()).await
    }

    /// Checks that Helm fails with `reason`, and not by its timeout.
    async fn is_refused(&self, values: &str, reason: &str) -> Result<()> {
        let Err(error) = self.deploy(values).await else {
            bail!("Helm accepted {values}");
        };
        let message = format!("{error:#}");
        let is_explained = message.contains(reason) && !message.contains("deadline exceeded");
        ensure!(is_explained, "expected {reason:?} in: {message}");
        Ok(())
    }

    /// The manifests for JSON `values`.
    async fn render(&self, name: &str, values: &Value) -> Result<String> {
        std::fs::write(self.tree.path().join("values.json"), values.to_string())?;
        self.helm(&["template", name, self.chart, "-f", "values.json"])
            .await
    }

    async fn kubectl(&self, words: &[&str]) -> Result<String> {
        let words = [&["-n", &self.scene.namespace], words].concat();
        self.bed.kubectl(&words).await
    }

    /// Runs a command in the application's pod, with the address and password that the pod started with.
    async fn ask(&self, command: &str) -> Result<String> {
        let script = format!("timeout 3 redis-cli -e -h $REDIS_HOST --user default {command}");
        let words = ["exec", "deployment/shop", "--", "sh", "-c", &script];
        let reply = patiently(command, SETTLE, async || self.kubectl(&words).await).await?;
        Ok(reply.trim().to_owned())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_installs_with_one_pod_and_grows_to_three() -> Result<()> {
    let bed = Bed::get().await?;
    let release = Release::new(&bed, "parent-chart", PARENT).await?;
    let (scene, name) = (&release.scene, "shop-redis");
    let with = |values: &str| format!("image={},{values}", image::REDIS);
    let pod_counts = async || -> Result<[usize; 2]> {
        let (data, dukes) = (scene.pods(name, "pipeline"), scene.pods(name, "duke"));
        Ok([data.await?.len(), dukes.await?.len()])
    };

    let notes = release.deploy(&with("redis.size=single")).await?;
    let address = "pipeline-shop-redis.parent-chart.svc:6379";
    ensure!(notes.contains(address), "{notes}");
    ensure!(pod_counts().await? == [1, 0]);
    ensure!(release.ask("SET order paid").await? == "OK");
    let anonymous = scene
        .redis("pipeline-shop-redis-0", &["GET", "order"])
        .await;
    ensure!(format!("{anonymous:?}").contains("NOAUTH"), "{anonymous:?}");

    let grown = with("redis.size=replicated");
    release.deploy(&grown).await?;
    ensure!(pod_counts().await? == [3, 3], "Helm did not wait");
    ensure!(release.ask("GET order").await? == "paid");

    let invalid = format!("{grown},redis.spec.pipeline.resources.limits.memory=256m");
    let reason = "status: Failed, message: redis.spec.pipeline.resources";
    release.is_refused(&invalid, reason).await?;
    release.deploy(&grown).await?;

    let uid = ["get", "pipeline", name, "-o", "jsonpath={.metadata.uid}"];
    let before = release.kubectl(&uid).await?;
    let (sharded, guard) = (with("redis.size=sharded"), "cannot-change-sharding-or-name");
    release.is_refused(&sharded, guard).await?;
    ensure!(release.kubectl(&uid).await? == before, "the group is new");
    let clusters = release.kubectl(&["get", "shardedpipeline", "-o", "name"]);
    ensure!(clusters.await?.trim().is_empty(), "a cluster is left");
    ensure!(release.ask("GET order").await? == "paid");
    scene.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_runs_without_a_password_and_a_volume() -> Result<()> {
    let bed = Bed::get().await?;
    let release = Release::new(&bed, "open-chart", PARENT).await?;
    let values = format!(
        "image={},redis.password.enabled=false,redis.volume.enabled=false",
        image::REDIS
    );
    let notes = release.deploy(&values).await?;
    for words in ["It has no password", "The group has no volume"] {
        ensure!(notes.contains(words), "{notes}");
    }
    ensure!(release.ask("SET order paid").await? == "OK");
    let anonymous = release
        .scene
        .redis("pipeline-shop-redis-0", &["GET", "order"]);
    ensure!(anonymous.await? == "paid");
    let claims = release.kubectl(&["get", "pvc", "-o", "name"]).await?;
    ensure!(claims.trim().is_empty(), "{claims}");
    release.scene.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn helm_waits_for_shards_and_reports_their_invalid_spec() -> Result<()> {
    let bed = Bed::get().await?;
    let release = Release::new(&bed, "sharded-chart", CHART).await?;
    let small =
        "size=sharded,shards=1,volume.enabled=false,spec.pipeline.replicas=2,spec.duke.replicas=1";
    let invalid = format!("{small},spec.pipeline.resources.limits.memory=256m");
    let reason = "status: Failed, message: spec.pipeline.resources";
    release.is_refused(&invalid, reason).await?;

    release.deploy(small).await?;
    let served = [
        "get",
        "shardedpipeline/shop",
        "-o",
        "jsonpath={.status.servedSlots}",
    ];
    ensure!(
        release.kubectl(&served).await? == "16384",
        "Helm did not wait"
    );
    release.scene.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_in_the_refusal_finishes_a_switch_from_shards_to_one_pod() -> Result<()> {
    let bed = Bed::get().await?;
    let release = Release::new(&bed, "unsharded-chart", CHART).await?;
    let sharded = "size=sharded,shards=1,spec.pipeline.replicas=2,spec.duke.replicas=1";
    release.deploy(sharded).await?;
    let Err(error) = release.deploy("size=single").await else {
        bail!("Helm replaced the shards");
    };
    let message = format!("{error:#}");
    let (_, advice) = message
        .split_once("first run: kubectl ")
        .with_context(|| message.clone())?;
    let words = advice.lines().take(1).flat_map(str::split_whitespace);
    bed.kubectl(&words.collect::<Vec<_>>()).await?;
    release.deploy("size=single").await?;
    release.scene.ready("shop", SETTLE).await?;
    release.scene.close().await
}

/// The group among rendered manifests, once the API server and the operator have accepted it.
async fn accepted(scene: &Scene, manifests: &str) -> Result<Value> {
    scene.validate(manifests).await?;
    let objects: Vec<Value> = serde_saphyr::from_multiple(manifests)?;
    let mut objects = objects.into_iter();
    let group = objects.find(|it| it["apiVersion"] == "kubernetes.lol/v1");
    let group = group.context("the chart has no group")?;
    let template = group["spec"].get("template");
    let spec = template.unwrap_or_else(|| &group["spec"]);
    let mut pipeline: Pipeline = serde_json::from_value(json!({
        "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": group["metadata"], "spec": spec,
    }))?;
    let mut defaults = Defaults::default();
    if template.is_some() {
        let shard = ShardSpec {
            parent: pipeline.metadata.name.take().unwrap_or_default(),
            version: 1,
            ..ShardSpec::default()
        };
        pipeline.metadata.name = Some(format!("{}-s0", shard.parent));
        pipeline.spec.shard = Some(shard.into());
        image::SHARDED.clone_into(&mut defaults.redis_image);
    }
    if let Err(error) = resolve(&pipeline, &defaults) {
        bail!("{error}");
    }
    Ok(group)
}

/// A release's name and values, with either fields of the group by their JSON pointer, or a part of the error.
#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Row {
    release: Option<String>,
    values: Value,
    #[serde(default)]
    fields: serde_json::Map<String, Value>,
    refusal: Option<String>,
}

#[tokio::test(flavor = "multi_thread")]
async fn values_render_a_valid_group_or_a_clear_error() -> Result<()> {
    let bed = Bed::get().await?;
    let release = Release::new(&bed, "chart-values", PARENT).await?;
    release.helm(&["lint", "--strict", CHART, PARENT]).await?;
    let domain =
        json!({ "redis": { "spec": { "networking": { "clusterDomain": "corp.example" } } } });
    let manifests = release.render("shop", &domain).await?;
    ensure!(
        manifests.contains("pipeline-shop-redis.chart-values.svc.corp.example"),
        "{manifests}"
    );
    let rows: Vec<Row> = serde_saphyr::from_str(include_str!("group_chart.yaml"))?;
    for row in rows {
        let values = json!({ "global": { "team": "a" }, "redis": row.values });
        let name = row.release.as_deref().unwrap_or("shop");
        let rendered = release.render(name, &values).await;
        if let Some(refusal) = &row.refusal {
            let error = rendered.err().map(|it| format!("{it:#}"));
            let is_expected = error.as_ref().is_some_and(|it| it.contains(refusal));
            ensure!(is_expected, "{values}: {error:?}");
            continue;
        }
        let group = accepted(&release.scene, &rendered?).await;
        let group = group.with_context(|| values.to_string())?;
        for (pointer, expected) in &row.fields {
            let found = group.pointer(pointer).unwrap_or(&Value::Null);
            ensure!(found == expected, "{values}: {pointer} is {found}");
        }
    }
    release.scene.close().await
}
