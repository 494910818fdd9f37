//! How a scene's namespace comes and goes.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::api::{Api, DeleteParams, ListParams, PostParams};
use serde_json::json;

use super::{Scene, patiently};
use crate::cluster::Cluster;

/// How long a namespace may take to go.
const GOING: Duration = Duration::from_mins(5);

impl Scene {
    /// Recreates the namespace `name`. On an [existing](Cluster::existing) cluster that could be a user's, so the name gets a random
    /// prefix there, and nothing is removed.
    ///
    /// # Errors
    /// When the API server refuses, or a former namespace of this name does not go away.
    pub async fn open(cluster: &Cluster, name: &str) -> Result<Self> {
        let mut scene = Self {
            client: cluster.client().await?,
            namespace: name.to_owned(),
            cluster: cluster.clone(),
        };
        let namespaces: Api<Namespace> = Api::all(scene.client.clone());
        let mut labels = json!({ "pod-security.kubernetes.io/enforce": "restricted" });
        if cluster.is_existing() {
            scene.namespace = format!("test-{:04x}-{name}", rand::random::<u16>());
            labels["kubernetes.lol/test"] = "true".into();
        } else {
            scene.removed().await?;
        }
        let namespace = json!({
            "apiVersion": "v1", "kind": "Namespace",
            "metadata": { "name": scene.namespace, "labels": labels },
        });
        namespaces
            .create(&PostParams::default(), &serde_json::from_value(namespace)?)
            .await
            .with_context(|| format!("making namespace {name}"))?;
        Ok(scene)
    }

    /// Lets the namespace go, without waiting for it: the next scene is another one.
    ///
    /// What runs there is ended at once. Left to itself Kubernetes begins after five seconds, and looks again only when half
    /// of the pods' grace period is over.
    ///
    /// # Errors
    /// When the API server refuses.
    pub async fn close(&self) -> Result<()> {
        let namespaces: Api<Namespace> = Api::all(self.client.clone());
        let (deletion, all) = (DeleteParams::background(), ListParams::default());
        match namespaces.delete(&self.namespace, &deletion).await {
            Err(kube::Error::Api(refusal)) if refusal.is_not_found() => return Ok(()),
            other => other?,
        };
        for kind in [self.sharded_pipelines(), self.pipelines()] {
            match kind.delete_collection(&deletion, &all).await {
                // There is no such kind while no operator is installed.
                Err(kube::Error::Api(refusal)) if refusal.code == 404 => {}
                other => drop(other?),
            }
        }
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        pods.delete_collection(&deletion.grace_period(1), &all)
            .await?;
        Ok(())
    }

    /// Removes the namespace and waits until it is gone.
    ///
    /// # Errors
    /// When it is still there after two minutes.
    pub async fn removed(&self) -> Result<()> {
        self.close().await?;
        let namespaces: Api<Namespace> = Api::all(self.client.clone());
        patiently("the namespace goes away", GOING, async || match namespaces
            .get_opt(&self.namespace)
            .await?
        {
            None => Ok(()),
            Some(_) => bail!("namespace {} is still there", self.namespace),
        })
        .await
    }

    /// Waits until nothing runs any more in scenes that were closed: for what is said of the whole cluster.
    ///
    /// # Errors
    /// When a pod is still there after two minutes.
    pub async fn all_gone(cluster: &Cluster) -> Result<()> {
        let client = cluster.client().await?;
        let namespaces: Api<Namespace> = Api::all(client.clone());
        patiently("other scenes are empty", GOING, async || {
            for namespace in namespaces.list(&ListParams::default()).await? {
                let about = namespace.metadata;
                if let (Some(name), Some(_)) = (about.name, about.deletion_timestamp) {
                    let pods: Api<Pod> = Api::namespaced(client.clone(), &name);
                    let left = pods.list_metadata(&ListParams::default()).await?.items;
                    ensure!(left.is_empty(), "namespace {name} still has pods");
                }
            }
            Ok(())
        })
        .await
    }
}
