//! Executes the plan of a `ShardedPipeline`: writes its status, the shared objects and the shards, and sends commands to masters.
//!
//! The status is written first, so that it records each decision before the operator acts on it. Nothing else happens if that write
//! fails, or if the plan was based on an outdated version. Progress that depends on a command is recorded after that command has
//! succeeded.

use futures::future::{join, join_all};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::{
    Client, Resource as _, ResourceExt as _,
    api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions},
    core::DeserializeGuard,
    runtime::events::{EventType, Recorder},
};
use serde_json::json;
use tracing::info;

use super::{
    Guarded, eviction, functions,
    migration::{self, Shard},
    observation::{Notes, Observation},
    plan::action::{Command, Notice, Plan, Write, record_step},
};
use crate::{
    api::{
        FIELD_MANAGER, Pipeline, ShardedPipeline, label,
        reason::Event,
        sharded::{MigrationStep, SLOT_MAP, SLOT_OWNER, SPREAD_AT, ShardedPipelineStatus},
    },
    controller::report,
    kubernetes::{
        cache::Cache,
        error::{is_conflict, is_gone},
        event::{self, EventSink},
        ownership::Owner,
        request::Api,
        store::Caches,
        write::{Creation, NEVER, Writer},
    },
    metrics::{Metrics, Outcome},
    redis_client::{self, Connection},
};

/// Why a plan was not carried out completely.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("the operator could not write {target}: {source}")]
    Api {
        target: String,
        source: Box<kube::Error>,
    },
    #[error("{0} exists, and {1}; choose another name, or delete the object if nothing uses it")]
    Foreign(String, String),
    #[error("the slot migration failed: {0}")]
    Server(#[from] redis_client::Error),
    #[error("the ShardedPipeline or one of its shards changed during the reconcile")]
    Changed,
}

impl Error {
    /// Whether the plan was merely based on something that has changed.
    pub(super) fn is_stale(&self) -> bool {
        match self {
            Self::Api { source, .. } => is_conflict(source),
            Self::Changed => true,
            Self::Foreign(..) | Self::Server(_) => false,
        }
    }
}

fn refused(target: &impl ToString) -> impl FnOnce(kube::Error) -> Error {
    let target = target.to_string();
    |source| Error::Api {
        target,
        source: Box::new(source),
    }
}

fn unless_gone<T>(outcome: kube::Result<T>) -> kube::Result<()> {
    match outcome {
        Err(error) if !is_gone(&error) => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

fn with_uid(uid: &str) -> DeleteParams {
    DeleteParams::background().preconditions(Preconditions {
        uid: Some(uid.to_owned()),
        resource_version: None,
    })
}

fn managed() -> PatchParams {
    PatchParams::apply(FIELD_MANAGER)
}

fn posted() -> PostParams {
    PostParams {
        field_manager: Some(FIELD_MANAGER.to_owned()),
        ..PostParams::default()
    }
}

/// Acts on behalf of one `ShardedPipeline`.
pub(super) struct Executor<'a> {
    pub(super) client: &'a Client,
    pub(super) caches: &'a Caches,
    pub(super) parents: &'a Cache<Guarded>,
    pub(super) recorder: &'a Recorder,
    pub(super) metrics: &'a Metrics,
    pub(super) observed: &'a Observation,
}

impl Executor<'_> {
    /// `notes` get those of the plan once its commands have succeeded.
    pub(super) async fn carry_out(&self, plan: &Plan, notes: &mut Notes) -> Result<(), Error> {
        let shared = &self.observed.shared;
        let objects = [
            &shared.create,
            &shared.awaited,
            &shared.update,
            &shared.delete,
        ];
        let has_objects = plan.writes_shared && objects.iter().any(|it| !it.is_empty());
        let mut parent = self.observed.parent.clone();
        let is_news = parent.status.as_ref() != Some(&plan.status);
        if is_news {
            parent = self.write_status(parent, plan.status.clone()).await?;
        } else if has_objects || !plan.writes.is_empty() || !plan.commands.is_empty() {
            self.confirm(&parent).await?;
        }
        let notices: &[Notice] = if is_news { &plan.notices } else { &[] };
        let published = async {
            for notice in notices {
                self.publish(notice).await;
            }
        };
        let acted = Box::pin(self.act(plan, &mut parent, has_objects, notes));
        join(published, acted).await.1
    }

    async fn act(
        &self,
        plan: &Plan,
        parent: &mut ShardedPipeline,
        has_objects: bool,
        notes: &mut Notes,
    ) -> Result<(), Error> {
        let shared = if has_objects {
            self.write_shared().await
        } else {
            Ok(())
        };
        // A new shard must not read a password or certificate from a foreign Secret.
        let is_possible = |write: &&Write| shared.is_ok() || !matches!(write, Write::Create(_));
        let writes = plan.writes.iter().filter(is_possible);
        let written = join_all(writes.map(|write| self.write(write))).await;
        for command in &plan.commands {
            let outcome = self.command(command, parent).await;
            self.count(command.name(), outcome)?;
        }
        notes.clone_from(&plan.notes);
        shared?;
        written.into_iter().collect()
    }

    fn count(&self, step: &'static str, outcome: Result<(), Error>) -> Result<(), Error> {
        let counted = match outcome {
            Ok(()) => Outcome::Success,
            Err(_) => Outcome::Error,
        };
        self.metrics.stepped(step, counted);
        outcome
    }

    fn namespace(&self) -> &str {
        let namespace = self.observed.parent.metadata.namespace.as_deref();
        namespace.unwrap_or_default()
    }

    fn parents(&self) -> Api<ShardedPipeline> {
        Api::namespaced(self.client.clone(), self.namespace())
    }

    async fn publish(&self, notice: &Notice) {
        info!(reason = notice.reason.as_str(), "{}", notice.note);
        let sink = EventSink {
            recorder: self.recorder,
            subject: self.observed.parent.object_ref(&()),
        };
        let kind = if notice.reason.row().event == Event::Normal {
            EventType::Normal
        } else {
            EventType::Warning
        };
        let event = report::event::event(kind, notice.reason.as_str(), &notice.note);
        event::publish(&sink, event).await;
    }

    /// Fails unless the status is written over the version that was planned from.
    async fn write_status(
        &self,
        mut parent: ShardedPipeline,
        status: ShardedPipelineStatus,
    ) -> Result<ShardedPipeline, Error> {
        parent.status = Some(status);
        let (parents, name) = (self.parents(), parent.name_any());
        let written = parents.replace_status(&name, &posted(), &parent).await;
        let written = written.map_err(refused(&"the status"))?;
        self.parents
            .remember_changed(DeserializeGuard(Ok(written.clone())));
        Ok(written)
    }

    /// Checks that the cache is current. Otherwise the plan could follow an older slot map, or adopt
    /// the shards that a deletion with `--cascade=orphan` has just released.
    async fn confirm(&self, parent: &ShardedPipeline) -> Result<(), Error> {
        let found = self.parents().get_metadata_opt(&parent.name_any()).await;
        let found = found.map_err(refused(&"the status"))?;
        let version = found.and_then(|it| it.metadata.resource_version);
        if version == parent.metadata.resource_version {
            Ok(())
        } else {
            Err(Error::Changed)
        }
    }

    async fn write_shared(&self) -> Result<(), Error> {
        let meta = &self.observed.parent.metadata;
        let writer = Writer {
            client: self.client,
            caches: self.caches,
            namespace: self.namespace(),
            owner: Owner {
                pipeline: meta.name.as_deref().unwrap_or_default(),
                uid: meta.uid.as_deref().unwrap_or_default(),
            },
        };
        let shared = &self.observed.shared;
        for object in &shared.update {
            writer.apply(object).await.map_err(refused(&object.id()))?;
        }
        for object in &shared.create {
            let created = writer.create(object, false).await;
            if let Creation::Foreign(why) = created.map_err(refused(&object.id()))? {
                return Err(Error::Foreign(object.id().to_string(), why));
            }
        }
        for object in &shared.awaited {
            let created = writer.create(object, true).await;
            created.map_err(refused(&object.id()))?;
        }
        for object in &shared.delete {
            let (id, uid) = (object.id(), object.meta().uid.clone().unwrap_or_default());
            let deleted = writer.delete(&id, &uid, object.resource_version()).await;
            unless_gone(deleted).map_err(refused(&id))?;
        }
        Ok(())
    }

    async fn write(&self, write: &Write) -> Result<(), Error> {
        let outcome = self.send(write).await.map_err(refused(&write.target()));
        self.count(write.name(), outcome)?;
        if let Some(notice) = write.notice() {
            self.publish(&notice).await;
        }
        Ok(())
    }

    async fn send(&self, write: &Write) -> kube::Result<()> {
        let pipelines = Api::<Pipeline>::namespaced(self.client.clone(), self.namespace());
        let claims =
            Api::<PersistentVolumeClaim>::namespaced(self.client.clone(), self.namespace());
        let cache = &self.caches.pipelines;
        let annotate = |all| Patch::Merge(json!({ "metadata": { "annotations": all } }));
        match write {
            Write::Create(shard) => {
                let mut shard = shard.clone();
                shard.metadata.resource_version = Some(NEVER.to_owned());
                let (name, patch) = (shard.name_any(), Patch::Apply(&*shard));
                let created = pipelines.patch(&name, &managed(), &patch).await?;
                cache.remember_created(DeserializeGuard(Ok(created)));
            }
            Write::Update(shard) => {
                let (name, patch) = (shard.name_any(), Patch::Apply(&**shard));
                let updated = pipelines.patch(&name, &managed().force(), &patch).await?;
                cache.remember_changed(DeserializeGuard(Ok(updated)));
            }
            Write::ReportLoss(shard) => {
                let name = shard.name_any();
                let updated = pipelines.replace_status(&name, &posted(), shard).await?;
                cache.remember_changed(DeserializeGuard(Ok(updated)));
            }
            Write::Delete { shard, uid } => {
                unless_gone(pipelines.delete(shard, &with_uid(uid)).await)?;
                cache.forget(self.namespace(), shard);
            }
            Write::Switchover { shard, pod } => {
                let at = self.observed.now.to_string();
                let patch = annotate(json!({ label::SWITCHOVER_TO: pod, SPREAD_AT: at }));
                let marked = pipelines.patch(shard, &managed(), &patch).await?;
                cache.remember_changed(DeserializeGuard(Ok(marked)));
            }
            Write::MarkClaim { claim, record } => {
                let patch = annotate(json!({ SLOT_MAP: record }));
                let marked = claims.patch(claim, &managed(), &patch).await?;
                self.caches.claims.remember_changed(marked);
            }
            Write::DeleteClaim { claim, uid } => {
                unless_gone(claims.delete(claim, &with_uid(uid)).await)?;
            }
            Write::RemoveDecision => {
                let name = self.observed.parent.name_any();
                let patch = annotate(json!({ SLOT_OWNER: null }));
                let cleared = self.parents().patch(&name, &managed(), &patch).await?;
                self.parents.remember_changed(DeserializeGuard(Ok(cleared)));
            }
        }
        Ok(())
    }

    fn shard(&self, index: u16) -> Result<Shard, Error> {
        let pipeline = self.observed.shards.get(&index);
        let shard = pipeline.and_then(|pipeline| Shard::of(pipeline, self.caches));
        shard.ok_or(Error::Changed)
    }

    /// Connects to the master that the plan is based on.
    async fn master(&self, index: u16) -> Result<Connection, Error> {
        let pod = &self.observed.master(index).ok_or(Error::Changed)?.pod;
        let opened = self.shard(index)?.open(pod).await;
        Ok(opened.ok_or(Error::Changed)??)
    }

    async fn command(&self, command: &Command, parent: &mut ShardedPipeline) -> Result<(), Error> {
        match command {
            Command::CopyFunctions {
                source,
                target,
                replaces,
            } => {
                let (from, to) = (self.master(*source).await?, self.master(*target).await?);
                functions::copy(&from, &to, *replaces).await?;
            }
            Command::Evict { shard, bytes } => {
                eviction::evict(&self.master(*shard).await?, *bytes).await?;
            }
            Command::Start(MigrationStep {
                source,
                target,
                slots,
                ..
            }) => {
                let (from, to) = (self.master(*source).await?, self.master(*target).await?);
                self.shard(*source)?.start(&from, &to, slots).await?;
            }
            Command::Release(source) => migration::release(&self.master(*source).await?).await?,
            Command::Hold(source) => {
                if !migration::hold(&self.master(*source).await?).await? {
                    return Err(Error::Changed);
                }
            }
            Command::Cancel(shard) => migration::cancel(&self.master(*shard).await?).await?,
            Command::Revoke { source, target } => {
                let target = self.master(*target).await?;
                self.shard(*source)?.revoke(&target).await?;
            }
            Command::Save(shard) => migration::save(&self.master(*shard).await?).await?,
            Command::AwaitFsync(shard) => {
                migration::await_fsync(&self.master(*shard).await?).await?;
            }
            Command::Record(step) => {
                let mut status = parent.status.clone().unwrap_or_default();
                record_step(&mut status, step.clone());
                *parent = self.write_status(parent.clone(), status).await?;
            }
        }
        Ok(())
    }
}
