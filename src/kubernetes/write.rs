//! Writes a Pipeline's objects and pods, and puts each response into the caches.
//!
//! Every request is safe to repeat, and none overwrites an object that has another owner.

use k8s_openapi::{
    api::{core::v1::Pod, discovery::v1::Endpoint, policy::v1::Eviction},
    apimachinery::pkg::apis::meta::v1::{self as meta, ObjectMeta},
};
use kube::{
    Client, Resource as _,
    api::{
        DeleteParams, DynamicObject, Patch, PatchParams, PostParams, Preconditions,
        PropagationPolicy,
    },
    core::{Request, Status},
};
use serde_json::{Value, json};

use super::{
    drift::baseline::Deviations,
    error::{has_two_budgets, is_conflict, is_gone},
    kind::{Kind, Object, ObjectId},
    ownership::{Owner, Ownership},
    request::Api,
    store::Caches,
};
use crate::api::FIELD_MANAGER;

mod dry_run;
mod maintenance;

/// A resource version that no object ever has. An apply with it can only create an object, and conflicts if one exists.
pub(crate) const NEVER: &str = "1";

/// The outcome of an attempt to create an object.
pub(crate) enum Creation {
    /// It did not exist. Admission rewrote these fields.
    Created(Deviations),
    /// It existed without its labels or its owner, and has them back.
    Adopted,
    /// Another owner's object has the name; the clause explains how that is known.
    Foreign(String),
}

/// Writes on behalf of one Pipeline.
pub(crate) struct Writer<'a> {
    pub(crate) client: &'a Client,
    pub(crate) caches: &'a Caches,
    pub(crate) namespace: &'a str,
    pub(crate) owner: Owner<'a>,
}

impl Writer<'_> {
    /// Applies an owned object, taking over fields that others have changed. Returns what admission
    /// rewrote.
    pub(crate) async fn apply(&self, object: &Object) -> kube::Result<Deviations> {
        let patch = Patch::Apply(object.to_value().map_err(kube::Error::SerdeError)?);
        let applied = self.patch(&object.id(), &managed().force(), &patch).await?;
        let rewritten = Deviations::of(object, &applied);
        self.caches.remember(applied, false);
        Ok(rewritten)
    }

    /// Creates an object. If a foreign object had the name at the last attempt, checks for it before writing.
    pub(crate) async fn create(
        &self,
        object: &Object,
        was_foreign: bool,
    ) -> kube::Result<Creation> {
        let conflict = if was_foreign {
            None
        } else {
            match self.create_new(object).await {
                Err(error) if is_conflict(&error) => Some(error),
                outcome => return outcome,
            }
        };
        let id = object.id();
        // Metadata only: the operator must not read a foreign Secret.
        let found = match self.api(id.kind).get_metadata(&id.name).await {
            Err(error) if is_gone(&error) && was_foreign => return self.create_new(object).await,
            found => found?.metadata,
        };
        match (self.owner.ownership(&found), conflict) {
            (Ownership::Foreign(why), _) => Ok(Creation::Foreign(why)),
            // A later attempt creates it, once the deletion is complete.
            (_, Some(error)) if found.deletion_timestamp.is_some() => Err(error),
            (Ownership::Ours | Ownership::Lost, _) => {
                let uid = found.uid.unwrap_or_default();
                let version = found.resource_version.unwrap_or_default();
                self.adopt(object, &uid, &version).await?;
                Ok(Creation::Adopted)
            }
        }
    }

    /// Uses server-side apply, so that a later apply removes the fields that it omits.
    async fn create_new(&self, object: &Object) -> kube::Result<Creation> {
        let mut object = object.clone();
        object.meta_mut().resource_version = Some(NEVER.to_owned());
        let patch = Patch::Apply(object.to_value().map_err(kube::Error::SerdeError)?);
        let created = self.patch(&object.id(), &managed(), &patch).await?;
        let rewritten = Deviations::of(&object, &created);
        self.caches.remember(created, true);
        Ok(Creation::Created(rewritten))
    }

    /// Restores an object's labels and owner. Its content, such as passwords, is kept.
    pub(crate) async fn adopt(
        &self,
        object: &Object,
        uid: &str,
        version: &str,
    ) -> kube::Result<()> {
        let patch = Patch::Merge(json!({ "metadata": {
            "uid": uid,
            "resourceVersion": version,
            "labels": object.meta().labels,
            "ownerReferences": object.meta().owner_references,
        } }));
        let adopted = self.patch(&object.id(), &managed(), &patch).await?;
        self.caches.remember(adopted, true);
        Ok(())
    }

    /// Merges annotations into those of an object.
    pub(crate) async fn annotate(&self, id: &ObjectId, annotations: Value) -> kube::Result<()> {
        let patch = Patch::Merge(json!({ "metadata": { "annotations": annotations } }));
        let annotated = self.patch(id, &managed(), &patch).await?;
        self.caches.remember(annotated, false);
        Ok(())
    }

    /// Makes `endpoint` the only one of an EndpointSlice, if that still has this version.
    pub(crate) async fn redirect_slice(
        &self,
        name: &str,
        version: &str,
        endpoint: &Endpoint,
    ) -> kube::Result<()> {
        let id = ObjectId {
            kind: Kind::EndpointSlice,
            name: name.to_owned(),
        };
        let patch = json!({ "metadata": { "resourceVersion": version }, "endpoints": [endpoint] });
        let patched = self.patch(&id, &managed(), &Patch::Merge(patch)).await?;
        self.caches.remember(patched, false);
        Ok(())
    }

    /// Deletes an object if it still has this uid and version.
    pub(crate) async fn delete(&self, id: &ObjectId, uid: &str, version: &str) -> kube::Result<()> {
        let parameters = DeleteParams {
            // By default, deleting a Job leaves its pods.
            propagation_policy: (id.kind == Kind::Job).then_some(PropagationPolicy::Background),
            ..exactly(uid, version)
        };
        self.api(id.kind).delete(&id.name, &parameters).await?;
        self.caches.forget(self.namespace, id);
        Ok(())
    }

    /// Deletes a pod regardless of its budget, if it still has this uid and version.
    pub(crate) async fn delete_pod(
        &self,
        name: &str,
        uid: &str,
        version: &str,
        grace_period_seconds: Option<u32>,
    ) -> kube::Result<()> {
        let parameters = DeleteParams {
            grace_period_seconds,
            ..exactly(uid, version)
        };
        self.pods().delete(name, &parameters).await.map(drop)
    }

    /// Evicts a pod if its PDB allows that. If a second PDB covers the pod, the API server refuses all evictions, so there is no
    /// drain to coordinate with and the pod is deleted instead.
    pub(crate) async fn evict(&self, name: &str, uid: &str) -> Result<(), kube::Error> {
        let (pods, eviction) = (self.pods(), eviction(name, uid));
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

    /// Merges `metadata` into a pod's, unless a new pod has taken the name.
    pub(crate) async fn mark_pod(
        &self,
        name: &str,
        uid: &str,
        mut metadata: Value,
    ) -> kube::Result<()> {
        metadata["uid"] = json!(uid);
        let patch = Patch::Merge(json!({ "metadata": metadata }));
        let marked = self.pods().patch(name, &managed(), &patch).await?;
        self.caches.pods.remember_changed(marked);
        Ok(())
    }

    async fn patch(
        &self,
        id: &ObjectId,
        parameters: &PatchParams,
        patch: &Patch<Value>,
    ) -> kube::Result<Object> {
        let url = DynamicObject::url_path(&id.kind.resource(), Some(self.namespace));
        let request = Request::new(url).patch(&id.name, parameters, patch);
        let mut request = request.map_err(kube::Error::BuildRequest)?;
        // The verb for metrics and traces, as `Api::patch` sets it.
        request.extensions_mut().insert("patch");
        let response = self.client.request_text(request).await?;
        id.kind
            .parse(response.as_bytes())
            .map_err(kube::Error::SerdeError)
    }

    fn api(&self, kind: Kind) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), self.namespace, &kind.resource())
    }

    fn pods(&self) -> Api<Pod> {
        Api::namespaced(self.client.clone(), self.namespace)
    }
}

fn managed() -> PatchParams {
    PatchParams::apply(FIELD_MANAGER)
}

/// An eviction that is conditional on the pod's uid, but not its version: one that failed on the version would still use up the
/// PDB for two minutes. The evictions of `kube` are not used, because it misspells the field with the preconditions.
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

/// Turns a failure status into an error. It can arrive in a successful HTTP response.
fn accepted(answer: Status) -> Result<(), kube::Error> {
    if answer.is_failure() {
        Err(kube::Error::Api(answer.boxed()))
    } else {
        Ok(())
    }
}

/// Preconditions on the uid and version, because the object may have changed since the decision.
fn exactly(uid: &str, resource_version: &str) -> DeleteParams {
    DeleteParams {
        preconditions: Some(Preconditions {
            uid: Some(uid.to_owned()),
            resource_version: Some(resource_version.to_owned()),
        }),
        ..DeleteParams::default()
    }
}
