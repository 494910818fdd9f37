//! The kind `PipelineClass`: what new groups get from it, its limits, and how a change reaches running groups.

use anyhow::{Context as _, Result, ensure};
use futures::future::LocalBoxFuture;
use integration::{
    place,
    scene::{Scene, patiently},
};
use jiff::{Timestamp, tz::Offset};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use pipeline_model::api::label;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{
        TOLD,
        diagnosis::{diagnosed, step},
    },
};

mod backups;
mod changes;
mod limits;

/// A namespace, and the one class that its test owns.
struct Team<'a> {
    bed: &'a Bed,
    scene: Scene,
    class: &'static str,
    is_default: bool,
}

impl<'a> Team<'a> {
    async fn new(bed: &'a Bed, class: &'static str) -> Result<Self> {
        Ok(Self {
            bed,
            scene: bed.scene(&format!("class-{class}")).await?,
            class,
            is_default: false,
        })
    }

    /// Runs a test's steps, and removes the class and the namespace whatever their outcome.
    async fn run(&self, steps: LocalBoxFuture<'_, Result<()>>) -> Result<()> {
        let outcome = diagnosed(self.bed, &self.scene, steps).await;
        let removed = self.delete_class().await;
        outcome.and(removed)?;
        self.scene.close().await
    }

    async fn kubectl(&self, line: &str) -> Result<String> {
        let mut words = vec!["-n", self.scene.namespace.as_str()];
        words.extend(line.split(' '));
        self.bed.kubectl(&words).await
    }

    async fn get(&self, object: &str) -> Result<Value> {
        let text = self.kubectl(&format!("get {object} -o json")).await?;
        Ok(text.parse()?)
    }

    /// Applies the class, and waits until the operator has read it.
    async fn apply_class(&self, spec: &Value) -> Result<()> {
        let annotations = json!({ (label::IS_DEFAULT_CLASS): self.is_default.to_string() });
        let metadata = json!({ "name": self.class, "annotations": annotations });
        let class = json!({ "apiVersion": "kubernetes.lol/v1", "kind": "PipelineClass", "metadata": metadata, "spec": spec });
        self.scene.apply(&class.to_string()).await?;
        step("the operator reads the class", self.counts(&[])).await
    }

    async fn delete_class(&self) -> Result<()> {
        let line = format!("delete --ignore-not-found pipelineclass {}", self.class);
        self.kubectl(&line).await.map(drop)
    }

    /// The status of the class, if it describes the present spec.
    async fn class_status(&self) -> Result<Value> {
        let mut class = self.get(&format!("pipelineclass/{}", self.class)).await?;
        let status = class["status"].take();
        let is_fresh = status["observedGeneration"] == class["metadata"]["generation"];
        ensure!(is_fresh, "the status is outdated: {status}");
        Ok(status)
    }

    /// Waits until the status of the class has these numbers.
    async fn counts(&self, expected: &[(&str, usize)]) -> Result<()> {
        patiently(
            &format!("the class counts {expected:?}"),
            SETTLE,
            async || {
                let status = self.class_status().await?;
                for (field, count) in expected {
                    ensure!(status[*field] == *count, "{status}");
                }
                Ok(())
            },
        )
        .await
    }

    /// Applies a group with no field but those in `spec`.
    async fn apply(&self, kind: &str, name: &str, spec: &Value) -> Result<()> {
        let group = json!({ "apiVersion": "kubernetes.lol/v1", "kind": kind, "metadata": { "name": name }, "spec": spec });
        self.scene.apply(&group.to_string()).await
    }

    /// Applies a Pipeline that only names the class.
    async fn join(&self, name: &str) -> Result<()> {
        let spec = json!({ "className": self.class });
        self.apply("Pipeline", name, &spec).await
    }

    /// Installs the chart `pipeline` with further `options`.
    async fn install(&self, release: &str, options: &[&str]) -> Result<()> {
        let namespace = self.scene.namespace.as_str();
        let words = ["install", release, "charts/pipeline", "-n", namespace];
        let words = [&words[..], options].concat();
        self.bed.helm(place::workspace(), &words).await.map(drop)
    }

    /// Waits until the status of a Pipeline contains all of `words`.
    async fn reports(&self, name: &str, words: &[&str]) -> Result<()> {
        patiently(&format!("{name} reports {words:?}"), TOLD, async || {
            let status = self.scene.pipelines().get(name).await?.data["status"].to_string();
            ensure!(words.iter().all(|it| status.contains(it)), "{status}");
            Ok(())
        })
        .await
    }

    /// Waits until a Pipeline is Ready with so many data pods and Dukes.
    async fn has_pods(&self, name: &str, expected: [usize; 2]) -> Result<()> {
        self.scene.ready(name, SETTLE).await?;
        patiently(
            &format!("{name} has {expected:?} pods"),
            SETTLE,
            async || {
                let data = self.scene.pods(name, "pipeline").await?;
                let dukes = self.scene.pods(name, "duke").await?;
                let is_whole =
                    [data.len(), dukes.len()] == expected && data.iter().all(|it| it.ready);
                ensure!(is_whole, "{data:?} {dukes:?}");
                Ok(())
            },
        )
        .await
    }

    /// The server's container in the first pod of a Pipeline.
    async fn server(&self, name: &str) -> Result<Value> {
        let pod = self.get(&format!("pod/pipeline-{name}-0")).await?;
        let mut containers = pod["spec"]["containers"].as_array().into_iter().flatten();
        let server = containers.find(|it| it["name"] == "pipeline");
        server.cloned().context("the pod has no server")
    }

    async fn has_memory(&self, name: &str, expected: &str) -> Result<()> {
        let server = self.server(name).await?;
        let limit = &server["resources"]["limits"]["memory"];
        ensure!(limit == expected, "{name} has {limit}");
        Ok(())
    }

    /// A value in the binding Secret of a group.
    async fn binding(&self, name: &str, key: &str) -> Result<String> {
        let secrets = Api::<Secret>::namespaced(self.scene.client.clone(), &self.scene.namespace);
        let secret = secrets.get(&format!("pipeline-{name}-binding")).await?;
        let value = secret.data.unwrap_or_default().remove(key);
        let value = value.with_context(|| format!("the binding has no {key}"))?;
        Ok(String::from_utf8(value.0)?)
    }

    /// Sends a command to the master of `pipeline`, as the binding Secret of `group` directs. The two differ for a shard.
    async fn ask(&self, group: &str, pipeline: &str, command: &[&str]) -> Result<String> {
        let master = self.scene.ready(pipeline, SETTLE).await?.master;
        let password = self.binding(group, "password").await?;
        let mut words = vec!["--no-auth-warning", "-a", password.as_str()];
        if self.binding(group, "ssl").await? == "true" {
            words.extend("-p 6380 --tls --cacert /etc/pipeline-tls/ca.crt".split(' '));
        }
        words.extend_from_slice(command);
        self.scene.redis(&master, &words).await
    }
}

/// The defaults of a group of one pod.
fn one_pod(memory: &str) -> Value {
    let resources =
        json!({ "requests": { "cpu": "10m", "memory": memory }, "limits": { "memory": memory } });
    json!({ "pipeline": { "replicas": 1, "resources": resources }, "duke": { "replicas": 0 } })
}

/// A window that does not open during a test.
fn closed_window() -> Value {
    let hour = Offset::UTC.to_datetime(Timestamp::now()).hour();
    json!({ "schedule": format!("0 {} * * *", (hour + 12) % 24) })
}
