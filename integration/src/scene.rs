//! What a cluster test stands on: a namespace of its own in a running cluster, and the questions
//! a test asks there.
//!
//! Talks to the API server and runs commands in containers; faults are the testbed's.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context, Result, bail};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Client,
    api::{
        Api, ApiResource, DeleteParams, DynamicObject, ListParams, Patch, PatchParams,
        PropagationPolicy,
    },
    core::GroupVersionKind,
    discovery,
};
use pipeline_model::api::{Pipeline, label};
use serde_json::{Value, json};

use crate::{cluster::Cluster, servers};

mod command;
mod manifest;
mod namespace;

/// How often a condition is looked at while a test waits for it.
const LOOK_PERIOD: Duration = Duration::from_millis(50);
/// How often one is looked at that takes seconds.
const PATIENT_PERIOD: Duration = Duration::from_millis(250);
/// The label that names the Pipeline an object belongs to.
const PIPELINE_LABEL: &str = "kubernetes.lol/pipeline";

/// A namespace of one test's own.
#[derive(Clone)]
pub struct Scene {
    /// Talks to the cluster as its administrator.
    pub client: Client,
    /// The namespace; it enforces Pod Security `restricted`.
    pub namespace: String,
    cluster: Cluster,
}

impl std::fmt::Debug for Scene {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Scene")
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

/// What `kubectl get pipeline` and the status say.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// The current master's pod, empty when there is none.
    pub master: String,
    /// `ready/wanted` data pods.
    pub replicas: String,
    /// `ready/wanted` Dukes.
    pub dukes: String,
    /// The STATUS column.
    pub phase: String,
    /// The epoch of the last master change.
    pub epoch: i64,
    /// The spec's generation that the status speaks of.
    pub observed_generation: i64,
    /// The spec's generation.
    pub generation: i64,
    /// Condition type → (status, reason, message).
    pub conditions: BTreeMap<String, (String, String, String)>,
}

/// What a test wants to know of a pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodView {
    /// Its name.
    pub name: String,
    /// Its address, empty while it has none.
    pub ip: String,
    /// The node it is bound to.
    pub node: String,
    /// Its identity.
    pub uid: String,
    /// The role label.
    pub role: String,
    /// Whether its Ready condition holds and it is not being deleted.
    pub ready: bool,
    /// How often its containers were restarted.
    pub restarts: i32,
}

impl PodView {
    fn of(pod: &Pod) -> Self {
        let status = pod.status.clone().unwrap_or_default();
        let labels = pod.metadata.labels.clone().unwrap_or_default();
        let ready = status
            .conditions
            .unwrap_or_default()
            .iter()
            .any(|condition| condition.type_ == "Ready" && condition.status == "True");
        Self {
            name: pod.metadata.name.clone().unwrap_or_default(),
            ip: status.pod_ip.unwrap_or_default(),
            node: pod
                .spec
                .as_ref()
                .and_then(|spec| spec.node_name.clone())
                .unwrap_or_default(),
            uid: pod.metadata.uid.clone().unwrap_or_default(),
            role: labels
                .get("kubernetes.lol/role")
                .cloned()
                .unwrap_or_default(),
            ready: ready && pod.metadata.deletion_timestamp.is_none(),
            restarts: status
                .container_statuses
                .unwrap_or_default()
                .iter()
                .map(|container| container.restart_count)
                .sum(),
        }
    }
}

/// The metadata of a group of either kind with an empty record of defaults, like one that an earlier build has created.
#[must_use]
pub fn without_defaults(name: &str) -> Value {
    json!({ "name": name, "annotations": { (label::DEFAULTS): "{}" } })
}

/// The `storage` of a group whose data is on volumes of this size, as `64Mi`.
#[must_use]
pub fn volumes(size: &str) -> Value {
    json!({ "persistentVolumeClaim": { "spec": {
        "accessModes": ["ReadWriteOnce"],
        "resources": { "requests": { "storage": size } },
    } } })
}

/// Waits until `look` finds what it looks for, looking so often that the time can be measured.
///
/// # Errors
/// When it has not within `within`; the message carries what the last look said.
pub async fn eventually<T, F>(what: &str, within: Duration, look: F) -> Result<T>
where
    F: AsyncFnMut() -> Result<T>,
{
    wait(what, within, LOOK_PERIOD, look).await
}

/// The same where a quarter of a second does not matter: looks take processors away from the cluster.
///
/// # Errors
/// As [`eventually`].
pub async fn patiently<T, F>(what: &str, within: Duration, look: F) -> Result<T>
where
    F: AsyncFnMut() -> Result<T>,
{
    wait(what, within, PATIENT_PERIOD, look).await
}

async fn wait<T, F>(what: &str, within: Duration, period: Duration, mut look: F) -> Result<T>
where
    F: AsyncFnMut() -> Result<T>,
{
    let started = tokio::time::Instant::now();
    loop {
        match look().await {
            Ok(found) => return Ok(found),
            Err(reason) if started.elapsed() >= within => {
                bail!("{what}: not within {} s: {reason:#}", within.as_secs());
            }
            Err(_) => tokio::time::sleep(period).await,
        }
    }
}

impl Scene {
    /// Any kind of object of this namespace.
    ///
    /// # Errors
    /// When the kind is not known to the API server.
    pub async fn kind(&self, group: &str, version: &str, kind: &str) -> Result<Api<DynamicObject>> {
        let kind = GroupVersionKind::gvk(group, version, kind);
        let (resource, _) = discovery::pinned_kind(&self.client, &kind).await?;
        Ok(Api::namespaced_with(
            self.client.clone(),
            &self.namespace,
            &resource,
        ))
    }

    /// The Pipelines of this namespace.
    #[must_use]
    pub fn pipelines(&self) -> Api<DynamicObject> {
        let kind = ApiResource::erase::<Pipeline>(&());
        Api::namespaced_with(self.client.clone(), &self.namespace, &kind)
    }

    /// The sharded Pipelines of this namespace.
    #[must_use]
    pub fn sharded_pipelines(&self) -> Api<DynamicObject> {
        let kind = GroupVersionKind::gvk("kubernetes.lol", "v1", "ShardedPipeline");
        let kind = ApiResource::from_gvk_with_plural(&kind, "shardedpipeline");
        Api::namespaced_with(self.client.clone(), &self.namespace, &kind)
    }

    /// Creates or changes a Pipeline that has exactly what its spec says: no password, volume or limit by default.
    ///
    /// # Errors
    /// What the API server says of it.
    pub async fn pipeline(&self, name: &str, spec: Value) -> Result<()> {
        self.apply_pipeline(name, without_defaults(name), spec)
            .await
    }

    /// Creates or changes a Pipeline as a user would, so that a new group gets the defaults.
    ///
    /// # Errors
    /// What the API server says of it.
    pub async fn default_pipeline(&self, name: &str, spec: Value) -> Result<()> {
        self.apply_pipeline(name, json!({ "name": name }), spec)
            .await
    }

    async fn apply_pipeline(&self, name: &str, metadata: Value, mut spec: Value) -> Result<()> {
        if let Some(image) = servers::given_image()
            && spec["pipeline"]["image"].is_null()
        {
            spec["pipeline"]["image"] = image.into();
        }
        let object = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
            "metadata": metadata, "spec": spec,
        });
        let mut parameters = PatchParams::apply("integration").force();
        parameters.field_validation = Some(kube::api::ValidationDirective::Strict);
        self.pipelines()
            .patch(name, &parameters, &Patch::Apply(&object))
            .await?;
        Ok(())
    }

    /// Deletes a Pipeline and everything that depends on it.
    ///
    /// # Errors
    /// When the API server refuses.
    pub async fn delete_pipeline(&self, name: &str) -> Result<()> {
        let parameters = DeleteParams {
            propagation_policy: Some(PropagationPolicy::Background),
            ..DeleteParams::default()
        };
        self.pipelines().delete(name, &parameters).await?;
        Ok(())
    }

    /// What the Pipeline's status says now.
    ///
    /// # Errors
    /// When there is no such Pipeline.
    pub async fn view(&self, name: &str) -> Result<View> {
        let object = self.pipelines().get(name).await?;
        let status = &object.data["status"];
        let text = |key: &str| status[key].as_str().unwrap_or_default().to_owned();
        let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let conditions = status["conditions"].as_array().cloned().unwrap_or_default();
        Ok(View {
            master: text("master"),
            replicas: text("replicasColumn"),
            dukes: text("dukesColumn"),
            phase: text("phase"),
            epoch: status["epoch"].as_i64().unwrap_or_default(),
            observed_generation: status["observedGeneration"].as_i64().unwrap_or_default(),
            generation: object.metadata.generation.unwrap_or_default(),
            conditions: conditions
                .iter()
                .map(|condition| {
                    let said = (
                        word(&condition["status"]),
                        word(&condition["reason"]),
                        word(&condition["message"]),
                    );
                    (word(&condition["type"]), said)
                })
                .collect(),
        })
    }

    /// Waits until the status says that the present spec is Ready, and returns it.
    ///
    /// # Errors
    /// When it does not within `within`.
    pub async fn ready(&self, name: &str, within: Duration) -> Result<View> {
        patiently(&format!("Pipeline {name} is Ready"), within, async || {
            self.is_ready(name).await
        })
        .await
    }

    /// Creates a Pipeline with the defaults; returns how long it took to be Ready.
    ///
    /// # Errors
    /// When it is refused, or not Ready within `within`.
    pub async fn time_creation(
        &self,
        name: &str,
        spec: Value,
        within: Duration,
    ) -> Result<Duration> {
        let begun = tokio::time::Instant::now();
        self.default_pipeline(name, spec).await?;
        let what = format!("Pipeline {name} is Ready");
        eventually(&what, within, async || self.is_ready(name).await).await?;
        Ok(begun.elapsed())
    }

    async fn is_ready(&self, name: &str) -> Result<View> {
        let view = self.view(name).await?;
        let ready = view
            .conditions
            .get("Ready")
            .is_some_and(|(status, ..)| status == "True");
        if ready && view.observed_generation == view.generation && !view.master.is_empty() {
            Ok(view)
        } else {
            bail!("{view:?}")
        }
    }

    /// The pods of one component (`pipeline` or `duke`) of a Pipeline, by name.
    ///
    /// # Errors
    /// When the API server does not answer.
    pub async fn pods(&self, name: &str, component: &str) -> Result<Vec<PodView>> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let selector = format!("{PIPELINE_LABEL}={name},kubernetes.lol/component={component}");
        let list = pods.list(&ListParams::default().labels(&selector)).await?;
        let mut views: Vec<PodView> = list.items.iter().map(PodView::of).collect();
        views.sort_by(|left, right| left.name.cmp(&right.name));
        Ok(views)
    }

    /// One pod.
    ///
    /// # Errors
    /// When there is none of this name.
    pub async fn pod(&self, name: &str) -> Result<PodView> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        Ok(PodView::of(&pods.get(name).await?))
    }

    /// Deletes a pod, gracefully or at once.
    ///
    /// # Errors
    /// When there is none of this name.
    pub async fn delete_pod(&self, name: &str, force: bool) -> Result<()> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let mut parameters = DeleteParams::default();
        if force {
            parameters.grace_period_seconds = Some(0);
        }
        pods.delete(name, &parameters).await?;
        Ok(())
    }

    /// Requests a pod's eviction once, as a descheduler does.
    ///
    /// # Errors
    /// When a PDB or the API server refuses it.
    pub async fn evict_pod(&self, name: &str) -> Result<()> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        pods.evict(name, &kube::api::EvictParams::default()).await?;
        Ok(())
    }

    /// The messages of all events about a Pipeline.
    ///
    /// # Errors
    /// When the API server does not answer.
    pub async fn events(&self, name: &str) -> Result<Vec<String>> {
        let events = self.kind("events.k8s.io", "v1", "Event").await?;
        let about = |event: &DynamicObject| {
            event.data["regarding"]["kind"] == "Pipeline" && event.data["regarding"]["name"] == name
        };
        let list = events.list(&ListParams::default()).await?;
        let messages = list.items.iter().filter(|event| about(event));
        Ok(messages
            .map(|event| event.data["note"].as_str().unwrap_or_default().to_owned())
            .collect())
    }

    /// Checks that the group is whole: one master, as the status says, and every other data pod
    /// replicates from it with its link up. Returns the master's pod.
    ///
    /// # Errors
    /// What is not as it should be.
    pub async fn whole(&self, name: &str, replicas: usize) -> Result<PodView> {
        let view = self.view(name).await?;
        let pods = self.pods(name, "pipeline").await?;
        anyhow::ensure!(
            pods.len() == replicas,
            "{} data pods, not {replicas}",
            pods.len()
        );
        let master = pods
            .iter()
            .find(|pod| pod.name == view.master)
            .with_context(|| format!("the status names {:?} as master", view.master))?;
        for pod in &pods {
            let role = self.redis(&pod.name, &["ROLE"]).await?;
            let lines: Vec<&str> = role.lines().collect();
            if pod.name == master.name {
                anyhow::ensure!(
                    lines.first() == Some(&"master"),
                    "{} is {lines:?}",
                    pod.name
                );
                anyhow::ensure!(
                    pod.role == "master",
                    "{} is labelled {:?}",
                    pod.name,
                    pod.role
                );
            } else {
                let follows = lines.first() == Some(&"slave")
                    && lines.get(1) == Some(&master.ip.as_str())
                    && lines.get(3) == Some(&"connected");
                anyhow::ensure!(
                    follows,
                    "{} is {lines:?}, the master {}",
                    pod.name,
                    master.ip
                );
                anyhow::ensure!(
                    pod.role == "replica",
                    "{} is labelled {:?}",
                    pod.name,
                    pod.role
                );
            }
        }
        Ok(master.clone())
    }

    /// Waits until the group is [`whole`](Self::whole) and Ready.
    ///
    /// # Errors
    /// When it is not within `within`.
    pub async fn settled(&self, name: &str, replicas: usize, within: Duration) -> Result<PodView> {
        self.ready(name, within).await?;
        patiently(&format!("group {name} is whole"), within, async || {
            // It may have been Ready by a status of before a blow.
            let master = self.whole(name, replicas).await?;
            self.is_ready(name).await?;
            Ok(master)
        })
        .await
    }
}
