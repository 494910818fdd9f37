//! The writes that resize pods and change volumes.

use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::PersistentVolumeClaim};
use kube::{
    ResourceExt as _,
    api::{DeleteParams, Patch, PostParams},
    core::Status,
};
use serde_json::json;

use super::{Writer, exactly, managed, this_very};
use crate::{
    api::label,
    kubernetes::{
        error::{exceeded_quota, is_conflict},
        request::Api,
        resources::Resources,
    },
};

impl Writer<'_> {
    /// Changes the CPU and memory of a running pod.
    pub(crate) async fn resize_pod(
        &self,
        name: &str,
        uid: &str,
        resources: &Resources,
    ) -> kube::Result<()> {
        let pods = self.pods();
        let containers = resources.patch(&pods.get(name).await?.spec.unwrap_or_default());
        let patch = json!({ "metadata": { "uid": uid }, "spec": { "containers": containers } });
        let pod = pods
            .patch_subresource("resize", name, &managed(), &Patch::Strategic(patch))
            .await?;
        let accepted = pod.spec.as_ref().map(Resources::requested);
        self.caches.pods.remember_changed(pod);
        if accepted.is_some_and(|accepted| accepted.includes(resources)) {
            return Ok(());
        }
        let status = Status::failure("admission control rewrote the resources", "Invalid");
        Err(kube::Error::Api(status.boxed()))
    }

    /// Sets the size that a PVC requests.
    pub(crate) async fn expand_claim(&self, name: &str, uid: &str, size: &str) -> kube::Result<()> {
        let patch = Patch::Merge(json!({
            "metadata": { "uid": uid },
            "spec": { "resources": { "requests": { "storage": size } } },
        }));
        let claim = self.claims().patch(name, &managed(), &patch).await?;
        self.caches.claims.remember_changed(claim);
        Ok(())
    }

    /// Sets or removes the grown memory limit on a PVC.
    pub(crate) async fn record_memory(
        &self,
        name: &str,
        uid: &str,
        limit: Option<&str>,
    ) -> kube::Result<()> {
        let annotations = json!({ (label::GROWN_MEMORY): limit });
        let patch = Patch::Merge(json!({ "metadata": { "uid": uid, "annotations": annotations } }));
        let claim = self.claims().patch(name, &managed(), &patch).await?;
        self.caches.claims.remember_changed(claim);
        Ok(())
    }

    /// Sets or removes the mark of a PVC that a scale-down has left.
    pub(crate) async fn mark_superseded(
        &self,
        name: &str,
        uid: &str,
        is_set: bool,
    ) -> kube::Result<()> {
        let annotations = json!({ (label::SUPERSEDED): is_set.then_some("true") });
        let patch = Patch::Merge(json!({ "metadata": { "uid": uid, "annotations": annotations } }));
        let claim = self.claims().patch(name, &managed(), &patch).await?;
        self.caches.claims.remember_changed(claim);
        Ok(())
    }

    /// Deletes a PVC if it still has this uid and version. Kubernetes keeps it while a pod uses it.
    pub(crate) async fn delete_claim(
        &self,
        name: &str,
        uid: &str,
        version: &str,
    ) -> kube::Result<()> {
        let deleted = self.claims().delete(name, &exactly(uid, version)).await?;
        if let Some(terminating) = deleted {
            self.caches.claims.remember_changed(terminating);
        }
        Ok(())
    }

    /// Deletes a StatefulSet without its pods and PVCs, if the API server would accept its successor.
    pub(crate) async fn orphan(&self, uid: &str, successor: &StatefulSet) -> kube::Result<()> {
        let api = Api::<StatefulSet>::namespaced(self.client.clone(), self.namespace);
        let dry_run = PostParams {
            dry_run: true,
            ..PostParams::default()
        };
        // The name and the quota are checked last, and the deletion frees both.
        if let Err(error) = api.create(&dry_run, successor).await
            && !is_conflict(&error)
            && exceeded_quota(&error.to_string()).is_none()
        {
            return Err(error);
        }
        let parameters = DeleteParams {
            preconditions: Some(this_very(uid)),
            ..DeleteParams::orphan()
        };
        let deleted = api.delete(&successor.name_any(), &parameters).await?;
        if let Some(terminating) = deleted {
            self.caches.stateful_sets.remember_changed(terminating);
        }
        Ok(())
    }

    fn claims(&self) -> Api<PersistentVolumeClaim> {
        Api::namespaced(self.client.clone(), self.namespace)
    }
}
