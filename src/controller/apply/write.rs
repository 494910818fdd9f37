//! Executes the steps that are requests to the API server. Each response updates the caches immediately.

use jiff::Timestamp;
use kube::{
    ResourceExt as _,
    api::{Patch, PatchParams, PostParams},
    core::DeserializeGuard,
};
use serde_json::{Value, json};

use super::{Error, Executor, Reply};
use crate::{
    api::{FIELD_MANAGER, Pipeline, PipelineSpec, PipelineStatus, label},
    controller::{
        plan::step::{ApiRequest, Removal},
        state::ReconcileState,
    },
    kubernetes::{
        drift::baseline::Deviations,
        error::is_unknown_kind,
        kind::{Kind, Object, ObjectId},
        request::Api,
        write::{Creation, Writer},
    },
};

/// The metadata of a pod that is being resized. After a failure, `mark` ends in a hyphen and the failed template.
fn resize_mark(mark: &str) -> Value {
    let (state, template) = mark.split_once('-').unzip();
    json!({ "annotations": { (label::RESIZING): state.unwrap_or(mark), (label::FAILED_RESIZE): template } })
}

/// The metadata of a pod that has reached `revision` in place.
fn resized(revision: &str) -> Value {
    json!({
        "annotations": { (label::RESIZING): null, (label::FAILED_RESIZE): null },
        "labels": { "controller-revision-hash": revision },
    })
}

impl Executor<'_> {
    /// Evicts or deletes a pod, but only if it still has the observed uid.
    async fn delete_pod(&self, name: &str, uid: &str, removal: &Removal) -> Result<(), Error> {
        let writer = self.writer();
        let taken = match removal {
            Removal::Eviction => writer.evict(name, uid).await,
            Removal::Deletion {
                resource_version,
                grace_period,
            } => {
                writer
                    .delete_pod(name, uid, resource_version, *grace_period)
                    .await
            }
        };
        taken.map_err(|source| refused("DeletePod", name, source))
    }

    async fn apply(&self, object: &Object) -> Result<Deviations, Error> {
        let applied = self.writer().apply(object).await;
        applied.map_err(|source| refused("Apply", &object.id().to_string(), source))
    }

    async fn create(&self, object: &Object, state: &ReconcileState) -> Result<Deviations, Error> {
        let target = object.id().to_string();
        let was_foreign = state.outcomes.is_foreign(&object.id());
        match self.writer().create(object, was_foreign).await {
            Ok(Creation::Created(rewritten)) => Ok(rewritten),
            Ok(Creation::Adopted) => Ok(Deviations::default()),
            Ok(Creation::Foreign(why)) => Err(Error::Foreign { target, why }),
            Err(source) => Err(refused("Create", &target, source)),
        }
    }

    async fn adopt(&self, object: &Object, uid: &str, version: &str) -> Result<(), Error> {
        let adopted = self.writer().adopt(object, uid, version).await;
        adopted.map_err(|source| refused("Adopt", &object.id().to_string(), source))
    }

    async fn delete(&self, id: &ObjectId, uid: &str, version: &str) -> Result<(), Error> {
        let deleted = self.writer().delete(id, uid, version).await;
        deleted.map_err(|source| refused("DeleteObject", &id.to_string(), source))
    }

    async fn label(&self, name: &str, uid: &str, role: Option<&str>) -> Result<(), Error> {
        let labels = json!({ "labels": { (label::ROLE): role } });
        let marked = self.writer().mark_pod(name, uid, labels).await;
        marked.map_err(|source| refused("LabelPod", name, source))
    }

    pub(super) async fn request(
        &self,
        request: &ApiRequest,
        state: &ReconcileState,
    ) -> Result<Reply, Error> {
        let (writer, step) = (self.writer(), request.name());
        let target = request.target().map_or("", |it| it.name.as_str());
        let described =
            |result: kube::Result<()>| result.map_err(|source| refused(step, target, source));
        let done = match request {
            ApiRequest::Adopt {
                object,
                uid,
                resource_version,
            } => self.adopt(object, uid, resource_version).await,
            ApiRequest::Apply(object) => return self.apply(object).await.map(Reply::Rewritten),
            ApiRequest::Create(object) => {
                return self.create(object, state).await.map(Reply::Rewritten);
            }
            ApiRequest::DeleteObject {
                id,
                uid,
                resource_version,
            } => self.delete(id, uid, resource_version).await,
            ApiRequest::DeletePod { name, uid, removal } => {
                self.delete_pod(name, uid, removal).await
            }
            ApiRequest::LabelPod {
                name, uid, role, ..
            } => self.label(name, uid, *role).await,
            ApiRequest::RefreshSlice { name, emptied } => self.refresh_slice(name, emptied).await,
            ApiRequest::RenewFiles { name, uid, at } => self.renew_files(name, uid, *at).await,
            ApiRequest::RecordSeed {
                status,
                resource_version,
            } => self
                .write_status(step, status, resource_version)
                .await
                .map(drop),
            ApiRequest::MarkPod(it, mark) => {
                described(writer.mark_pod(&it.name, &it.uid, resize_mark(mark)).await)
            }
            ApiRequest::ResizePod(it, resources) => {
                described(writer.resize_pod(&it.name, &it.uid, resources).await)
            }
            ApiRequest::FinishResize(it, revision) => {
                described(writer.mark_pod(&it.name, &it.uid, resized(revision)).await)
            }
            ApiRequest::ExpandClaim(it, size) | ApiRequest::GrowClaim(it, size) => {
                described(writer.expand_claim(&it.name, &it.uid, size).await)
            }
            ApiRequest::RecordMemory(it, limit) => described(
                writer
                    .record_memory(&it.name, &it.uid, limit.as_deref())
                    .await,
            ),
            ApiRequest::MarkSuperseded(it, is_set) => {
                described(writer.mark_superseded(&it.name, &it.uid, *is_set).await)
            }
            ApiRequest::DeleteClaim(it, version) => {
                described(writer.delete_claim(&it.name, &it.uid, version).await)
            }
            ApiRequest::Orphan(it, successor) => described(writer.orphan(&it.uid, successor).await),
            ApiRequest::Redirect(it, version, master) => {
                described(writer.redirect_slice(&it.name, version, master).await)
            }
            ApiRequest::DryRun(_, trial) => match Box::pin(writer.dry_run(trial)).await {
                Ok(verdict) => return Ok(Reply::Admission(trial.key.clone(), verdict)),
                Err(error) => described(Err(error)),
            },
        };
        done.map(|()| Reply::Rewritten(Deviations::default()))
    }

    /// Annotates a pod with the time of the request. Any change to a pod causes its kubelet to refresh the mounted files.
    async fn renew_files(&self, name: &str, uid: &str, at: Timestamp) -> Result<(), Error> {
        let annotations = json!({ "annotations": { (label::FILES_REQUESTED): at.to_string() } });
        let marked = self.writer().mark_pod(name, uid, annotations).await;
        marked.map_err(|source| refused("RenewFiles", name, source))
    }

    /// Annotates a slice with the version of the emptied one, which this plan may just have written.
    async fn refresh_slice(&self, name: &str, emptied: &str) -> Result<(), Error> {
        let emptied = self.caches.slices.get(self.namespace, emptied);
        let version = emptied.and_then(|slice| slice.resource_version());
        let id = ObjectId {
            kind: Kind::EndpointSlice,
            name: name.to_owned(),
        };
        let annotations = json!({ (label::REFRESHED_AFTER): version });
        let annotated = self.writer().annotate(&id, annotations).await;
        annotated.map_err(|source| refused("RefreshSlice", &id.to_string(), source))
    }

    /// Replaces the status, conditional on `resource_version`. A patch would cost the API server 50% more.
    ///
    /// # Errors
    /// If the API server rejects the write, usually because the Pipeline has changed.
    pub async fn write_status(
        &self,
        step: &'static str,
        status: &PipelineStatus,
        resource_version: &str,
    ) -> Result<Pipeline, Error> {
        let known = self.caches.pipelines.get(self.namespace, self.name);
        let known = known.and_then(|known| known.0.clone().ok());
        // If the Pipeline is not cached, it was deleted or has changed, and the API server reports which.
        let mut whole = known.unwrap_or_else(|| Pipeline::new(self.name, PipelineSpec::default()));
        whole.metadata.resource_version = Some(resource_version.to_owned());
        whole.status = Some(status.clone());
        let parameters = PostParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PostParams::default()
        };
        let written = self
            .pipelines()
            .replace_status(self.name, &parameters, &whole)
            .await
            .map_err(|source| refused(step, self.name, source))?;
        self.caches
            .pipelines
            .remember_changed(DeserializeGuard(Ok(written.clone())));
        Ok(written)
    }

    /// Removes a request annotation from the Pipeline, if it still has the value that was answered.
    ///
    /// # Errors
    /// If the API server rejects the write, usually because the Pipeline has changed.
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
            .pipelines()
            .patch(self.name, &parameters, &Patch::Merge(&patch))
            .await
            .map_err(|source| refused("TakeOrderOff", self.name, source))?;
        self.caches
            .pipelines
            .remember_changed(DeserializeGuard(Ok(written)));
        Ok(())
    }

    fn pipelines(&self) -> Api<Pipeline> {
        Api::namespaced(self.client.clone(), self.namespace)
    }

    fn writer(&self) -> Writer<'_> {
        Writer {
            client: self.client,
            caches: self.caches,
            namespace: self.namespace,
            owner: self.owner(),
        }
    }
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
