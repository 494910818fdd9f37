//! The steps that are requests to the API server, one each; what was written is in the caches at once.

use jiff::Timestamp;
use k8s_openapi::{
    NamespaceResourceScope,
    api::{core::v1::Pod, policy::v1::Eviction},
    apimachinery::pkg::apis::meta::v1::{self as meta, ObjectMeta},
};
use kube::{
    Api, Resource, ResourceExt as _,
    api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions},
    core::{DeserializeGuard, Status},
};
use serde_json::{Value, json};

use super::{
    Error, Executor,
    error::{has_two_budgets, is_conflict, is_gone, is_unknown_kind},
};
use crate::{
    api::{FIELD_MANAGER, Pipeline, PipelineSpec, PipelineStatus, label},
    controller::plan::step::Removal,
    kubernetes::{
        cache::Cache,
        kind::{Kind, Object, Owned},
        ownership::Ownership,
        store::Caches,
    },
};

/// A version that no object ever has: an application that names it can only make an object, and
/// meets a conflict if there is one of the name already.
const NEVER: &str = "1";

/// Runs the same method on whatever kind the object is, with the cache of that kind.
macro_rules! on_kind {
    ($executor:ident, $object:expr, $method:ident $(, $argument:expr)*) => {{
        let Caches {
            pipelines: _,
            pods: _,
            claims: _,
            ended: _,
            certificates,
            pod_monitors,
            prometheus_rules,
            config_maps,
            deployments,
            budgets,
            slices,
            network_policies,
            secrets,
            named_secrets: _,
            services,
            stateful_sets,
        } = $executor.caches;
        match $object {
            Object::Certificate(it) => $executor.$method(&certificates.cache, it.as_ref() $(, $argument)*).await,
            Object::ConfigMap(it) => $executor.$method(config_maps, it.as_ref() $(, $argument)*).await,
            Object::Deployment(it) => $executor.$method(deployments, it.as_ref() $(, $argument)*).await,
            Object::DisruptionBudget(it) => $executor.$method(budgets, it.as_ref() $(, $argument)*).await,
            Object::EndpointSlice(it) => $executor.$method(slices, it.as_ref() $(, $argument)*).await,
            Object::NetworkPolicy(it) => $executor.$method(network_policies, it.as_ref() $(, $argument)*).await,
            Object::PodMonitor(it) => $executor.$method(&pod_monitors.cache, it.as_ref() $(, $argument)*).await,
            Object::PrometheusRule(it) => $executor.$method(&prometheus_rules.cache, it.as_ref() $(, $argument)*).await,
            Object::Secret(it) => $executor.$method(secrets, it.as_ref() $(, $argument)*).await,
            Object::Service(it) => $executor.$method(services, it.as_ref() $(, $argument)*).await,
            Object::StatefulSet(it) => $executor.$method(stateful_sets, it.as_ref() $(, $argument)*).await,
        }
    }};
}

impl Executor<'_> {
    /// Takes away exactly the pod that was decided on.
    pub(super) async fn delete_pod(
        &self,
        name: &str,
        uid: &str,
        removal: &Removal,
    ) -> Result<(), Error> {
        let taken = match removal {
            Removal::Eviction => self.evict(name, uid).await,
            Removal::Deletion {
                resource_version,
                grace_period,
            } => {
                let parameters = DeleteParams {
                    grace_period_seconds: *grace_period,
                    ..exactly(uid, resource_version)
                };
                let pods = self.api::<Pod>();
                pods.delete(name, &parameters).await.map(drop)
            }
        };
        taken.map_err(|source| refused("DeletePod", name, source))
    }

    /// Evicts a pod if its budget allows it. Where somebody has made a second budget for it, the API server evicts it for
    /// nobody, so that there is nobody to wait for: it is deleted.
    async fn evict(&self, name: &str, uid: &str) -> Result<(), kube::Error> {
        let (pods, eviction) = (self.api::<Pod>(), eviction(name, uid));
        let parameters = PostParams::default();
        let evicted = pods.create_subresource("eviction", name, &parameters, &eviction);
        match evicted.await.and_then(accepted) {
            Err(source) if has_two_budgets(&source) => {
                let preconditions = Some(this_very(uid));
                let parameters = DeleteParams {
                    preconditions,
                    ..DeleteParams::default()
                };
                pods.delete(name, &parameters).await.map(drop)
            }
            outcome => outcome,
        }
    }

    /// Applies an object of ours whole, taking over fields that others have changed.
    pub(super) async fn apply(&self, object: &Object) -> Result<(), Error> {
        on_kind!(self, object, apply_to)
    }

    async fn apply_to<K: Owned>(&self, cache: &Cache<K>, wanted: &K) -> Result<(), Error> {
        let name = wanted.meta().name.clone().unwrap_or_default();
        let parameters = PatchParams::apply(FIELD_MANAGER).force();
        let applied = self
            .api::<K>()
            .patch(&name, &parameters, &Patch::Apply(wanted))
            .await
            .map_err(|source| refused("Apply", &target::<K>(&name), source))?;
        cache.remember_changed(applied);
        Ok(())
    }

    /// Makes an object. One of the name that is ours although the watch does not tell of it gets
    /// its labels back; somebody else's is an error and is never written.
    ///
    /// When it `is_foreign`, which was found out before, that is asked again first.
    pub(super) async fn create(&self, object: &Object, is_foreign: bool) -> Result<(), Error> {
        on_kind!(self, object, create_in, is_foreign)
    }

    async fn create_in<K: Owned>(
        &self,
        cache: &Cache<K>,
        wanted: &K,
        is_foreign: bool,
    ) -> Result<(), Error> {
        let name = wanted.meta().name.clone().unwrap_or_default();
        let refused = |source| refused("Create", &target::<K>(&name), source);
        let conflict = if is_foreign {
            None
        } else {
            match self.make(cache, wanted).await {
                Ok(()) => return Ok(()),
                Err(source) if is_conflict(&source) => Some(source),
                Err(source) => return Err(refused(source)),
            }
        };
        // Metadata only: what is in somebody else's Secret is none of our business.
        let found = match self.api::<K>().get_metadata(&name).await {
            Ok(found) => found.metadata,
            Err(source) if is_gone(&source) && is_foreign => {
                return self.make(cache, wanted).await.map_err(refused);
            }
            Err(source) => return Err(refused(source)),
        };
        match (self.owner().ownership(&found), conflict) {
            (Ownership::Foreign(why), _) => Err(Error::Foreign {
                target: target::<K>(&name),
                why,
            }),
            // It is going away, and is made when it is gone.
            (_, Some(source)) if found.deletion_timestamp.is_some() => Err(refused(source)),
            (Ownership::Ours | Ownership::Lost, _) => {
                let uid = found.uid.unwrap_or_default();
                let version = found.resource_version.unwrap_or_default();
                self.take_back(cache, wanted, &uid, &version).await
            }
        }
    }

    /// Makes an object that does not exist.
    ///
    /// By server-side apply, so that what is not rendered any more later is removed then.
    async fn make<K: Owned>(&self, cache: &Cache<K>, wanted: &K) -> Result<(), kube::Error> {
        let mut wanted = wanted.clone();
        wanted.meta_mut().resource_version = Some(NEVER.to_owned());
        let name = wanted.meta().name.clone().unwrap_or_default();
        let parameters = PatchParams::apply(FIELD_MANAGER);
        let made = self
            .api::<K>()
            .patch(&name, &parameters, &Patch::Apply(&wanted))
            .await?;
        cache.remember_created(made);
        Ok(())
    }

    /// Takes back an object that lost its owner. What is in it stays: passwords above all.
    pub(super) async fn adopt(
        &self,
        object: &Object,
        uid: &str,
        resource_version: &str,
    ) -> Result<(), Error> {
        on_kind!(self, object, take_back, uid, resource_version)
    }

    async fn take_back<K: Owned>(
        &self,
        cache: &Cache<K>,
        wanted: &K,
        uid: &str,
        resource_version: &str,
    ) -> Result<(), Error> {
        let name = wanted.meta().name.clone().unwrap_or_default();
        let patch = json!({ "metadata": {
            "uid": uid,
            "resourceVersion": resource_version,
            "labels": wanted.meta().labels,
            "ownerReferences": wanted.meta().owner_references,
        } });
        let parameters = PatchParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PatchParams::default()
        };
        let taken = self
            .api::<K>()
            .patch(&name, &parameters, &Patch::Merge(&patch))
            .await
            .map_err(|source| refused("Adopt", &target::<K>(&name), source))?;
        cache.remember_created(taken);
        Ok(())
    }

    pub(super) async fn delete(
        &self,
        kind: Kind,
        name: &str,
        uid: &str,
        resource_version: &str,
    ) -> Result<(), Error> {
        let caches = self.caches;
        match kind {
            Kind::Certificate => {
                self.delete_from(&caches.certificates.cache, name, uid, resource_version)
                    .await
            }
            Kind::ConfigMap => {
                self.delete_from(&caches.config_maps, name, uid, resource_version)
                    .await
            }
            Kind::Deployment => {
                self.delete_from(&caches.deployments, name, uid, resource_version)
                    .await
            }
            Kind::DisruptionBudget => {
                self.delete_from(&caches.budgets, name, uid, resource_version)
                    .await
            }
            Kind::EndpointSlice => {
                self.delete_from(&caches.slices, name, uid, resource_version)
                    .await
            }
            Kind::NetworkPolicy => {
                self.delete_from(&caches.network_policies, name, uid, resource_version)
                    .await
            }
            Kind::PodMonitor => {
                self.delete_from(&caches.pod_monitors.cache, name, uid, resource_version)
                    .await
            }
            Kind::PrometheusRule => {
                self.delete_from(&caches.prometheus_rules.cache, name, uid, resource_version)
                    .await
            }
            Kind::Secret => {
                self.delete_from(&caches.secrets, name, uid, resource_version)
                    .await
            }
            Kind::Service => {
                self.delete_from(&caches.services, name, uid, resource_version)
                    .await
            }
            Kind::StatefulSet => {
                self.delete_from(&caches.stateful_sets, name, uid, resource_version)
                    .await
            }
        }
    }

    async fn delete_from<K: Owned>(
        &self,
        cache: &Cache<K>,
        name: &str,
        uid: &str,
        resource_version: &str,
    ) -> Result<(), Error> {
        let parameters = exactly(uid, resource_version);
        self.api::<K>()
            .delete(name, &parameters)
            .await
            .map_err(|source| refused("DeleteObject", name, source))?;
        cache.forget(self.namespace, name);
        Ok(())
    }

    pub(super) async fn label(
        &self,
        name: &str,
        uid: &str,
        role: Option<&str>,
    ) -> Result<(), Error> {
        let labels = json!({ "labels": { (label::ROLE): role } });
        self.mark("LabelPod", name, uid, labels).await
    }

    /// Writes down at a pod when its files were asked for: kubelets renew the files of a pod that changes.
    pub(super) async fn renew_files(
        &self,
        name: &str,
        uid: &str,
        at: Timestamp,
    ) -> Result<(), Error> {
        let annotations = json!({ "annotations": { (label::FILES_REQUESTED): at.to_string() } });
        self.mark("RenewFiles", name, uid, annotations).await
    }

    /// Changes metadata of a pod.
    async fn mark(
        &self,
        step: &'static str,
        name: &str,
        uid: &str,
        mut metadata: Value,
    ) -> Result<(), Error> {
        // The uid makes the server refuse when a new pod has taken the name meanwhile.
        metadata["uid"] = json!(uid);
        let patch = json!({ "metadata": metadata });
        let parameters = PatchParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PatchParams::default()
        };
        let marked = self
            .api::<Pod>()
            .patch(name, &parameters, &Patch::Merge(&patch))
            .await
            .map_err(|source| refused(step, name, source))?;
        self.caches.pods.remember_changed(marked);
        Ok(())
    }

    /// Replaces the status of one version of the Pipeline. A patch would cost the API server half as much again, and leave
    /// fields standing that this version of the operator does not know.
    ///
    /// # Errors
    /// When the API server refuses, above all because the Pipeline has changed meanwhile.
    pub async fn write_status(
        &self,
        step: &'static str,
        status: &PipelineStatus,
        resource_version: &str,
    ) -> Result<Pipeline, Error> {
        let known = self.caches.pipelines.get(self.namespace, self.name);
        let known = known.and_then(|known| known.0.clone().ok());
        // What has left the cache is gone or has changed: the API server says which.
        let mut whole = known.unwrap_or_else(|| Pipeline::new(self.name, PipelineSpec::default()));
        whole.metadata.resource_version = Some(resource_version.to_owned());
        whole.status = Some(status.clone());
        let parameters = PostParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PostParams::default()
        };
        let written = self
            .api::<Pipeline>()
            .replace_status(self.name, &parameters, &whole)
            .await
            .map_err(|source| refused(step, self.name, source))?;
        self.caches
            .pipelines
            .remember_changed(DeserializeGuard(Ok(written.clone())));
        Ok(written)
    }

    /// Takes a human's order off the Pipeline, if it is still the one that was answered.
    ///
    /// # Errors
    /// When the API server refuses, above all because the Pipeline has changed meanwhile.
    pub async fn remove_order(&self, annotation: &str, value: &str) -> Result<(), Error> {
        let known = self.caches.pipelines.get(self.namespace, self.name);
        let Some(version) = known
            .as_ref()
            .and_then(|known| known.0.as_ref().ok())
            .filter(|known| {
                let order = known.annotations().get(annotation);
                order.map(String::as_str) == Some(value)
            })
            .and_then(|known| known.metadata.resource_version.as_ref())
        else {
            return Ok(());
        };
        let patch = json!({ "metadata": {
            "resourceVersion": version,
            "annotations": { (annotation): null },
        } });
        let parameters = PatchParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PatchParams::default()
        };
        let written = self
            .api::<Pipeline>()
            .patch(self.name, &parameters, &Patch::Merge(&patch))
            .await
            .map_err(|source| refused("TakeOrderOff", self.name, source))?;
        self.caches
            .pipelines
            .remember_changed(DeserializeGuard(Ok(written)));
        Ok(())
    }

    fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), self.namespace)
    }
}

/// The kind and name of an object, as people write them.
fn target<K: Resource<DynamicType = ()>>(name: &str) -> String {
    format!("{}/{name}", K::kind(&()))
}

fn refused(step: &'static str, target: &str, source: kube::Error) -> Error {
    if is_unknown_kind(&source) {
        return Error::UnknownKind {
            target: target.to_owned(),
        };
    }
    Error::Api {
        step,
        target: target.to_owned(),
        source: Box::new(source),
    }
}

/// Of this very pod, in whatever version. One that was refused for its version would have used up the budget all the
/// same, for two minutes. (`kube` has evictions of its own, whose preconditions do not arrive: it misspells their field.)
fn eviction(name: &str, uid: &str) -> Eviction {
    let Preconditions {
        uid,
        resource_version,
    } = this_very(uid);
    Eviction {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            ..ObjectMeta::default()
        },
        delete_options: Some(meta::DeleteOptions {
            preconditions: Some(meta::Preconditions {
                uid,
                resource_version,
            }),
            ..meta::DeleteOptions::default()
        }),
    }
}

fn this_very(uid: &str) -> Preconditions {
    Preconditions {
        uid: Some(uid.to_owned()),
        resource_version: None,
    }
}

/// A refusal may come as the answer to a request that succeeded.
fn accepted(answer: Status) -> Result<(), kube::Error> {
    if answer.is_failure() {
        Err(kube::Error::Api(answer.boxed()))
    } else {
        Ok(())
    }
}

/// Only this very object in this very version: what was decided on may have changed since.
fn exactly(uid: &str, resource_version: &str) -> DeleteParams {
    DeleteParams {
        preconditions: Some(Preconditions {
            uid: Some(uid.to_owned()),
            resource_version: Some(resource_version.to_owned()),
        }),
        ..DeleteParams::default()
    }
}
