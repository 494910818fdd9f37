//! A Pipeline or a `ShardedPipeline`, for the steps of a promotion that are the same for both.

use std::fmt;

use anyhow::Context as _;
use kube::{ResourceExt as _, api::ObjectMeta};
use serde_json::{Value, json};

use super::progress::{self, Progress};
use crate::{
    api::{FollowStage, Pipeline, Promote, ShardedPipeline, shard},
    plugin::{cluster::Cluster, edit},
};

#[derive(Clone, Debug)]
pub(in crate::plugin) enum Group {
    Pipeline(Box<Pipeline>),
    Sharded(Box<ShardedPipeline>),
}

/// As kubectl names it.
impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.is_sharded() {
            "shardedpipeline"
        } else {
            "pipeline"
        };
        write!(f, "{kind}/{}", self.name())
    }
}

impl Group {
    /// The group of either kind that has this name, with the spec that the user wrote.
    pub(in crate::plugin) async fn find(
        cluster: &Cluster,
        name: &str,
    ) -> anyhow::Result<Option<Self>> {
        let found = cluster.pipelines.get_opt(name).await;
        if let Some(pipeline) = found.with_context(|| format!("reading pipeline/{name}"))? {
            return Ok(Some(Self::Pipeline(pipeline.into())));
        }
        let found = cluster.api::<ShardedPipeline>().get_opt(name).await;
        let found = found.with_context(|| format!("reading shardedpipeline/{name}"))?;
        Ok(found.map(|it| Self::Sharded(it.into())))
    }

    /// Its present state, unless it was deleted.
    pub(in crate::plugin) async fn reread(&self, cluster: &Cluster) -> kube::Result<Option<Self>> {
        let name = self.name();
        Ok(if self.is_sharded() {
            let found = cluster.api::<ShardedPipeline>().get_opt(&name).await?;
            found.map(|it| Self::Sharded(it.into()))
        } else {
            let found = cluster.pipelines.get_opt(&name).await?;
            found.map(|it| Self::Pipeline(it.into()))
        })
    }

    pub(in crate::plugin) const fn is_sharded(&self) -> bool {
        matches!(self, Self::Sharded(_))
    }

    pub(in crate::plugin) fn metadata(&self) -> &ObjectMeta {
        match self {
            Self::Pipeline(it) => &it.metadata,
            Self::Sharded(it) => &it.metadata,
        }
    }

    pub(in crate::plugin) fn name(&self) -> String {
        self.metadata().name.clone().unwrap_or_default()
    }

    /// The effective spec or template, as a Pipeline.
    pub(in crate::plugin) fn view(&self) -> Pipeline {
        match self {
            Self::Pipeline(it) => it.effective(),
            Self::Sharded(it) => it.effective().as_pipeline(),
        }
    }

    /// The path from the object to the spec of its servers.
    pub(in crate::plugin) const fn root(&self) -> &'static [&'static str] {
        if self.is_sharded() {
            &["spec", "template"]
        } else {
            &["spec"]
        }
    }

    /// The Pipeline whose link can reach all servers of the source.
    pub(super) fn with_link(&self) -> String {
        match self {
            Self::Pipeline(it) => it.name_any(),
            Self::Sharded(it) => shard::name(&it.name_any(), 0),
        }
    }

    pub(in crate::plugin) fn stage(&self) -> Option<FollowStage> {
        Some(match self {
            Self::Pipeline(it) => progress::standby(it)?.stage,
            Self::Sharded(it) => it.status.as_ref()?.standby.as_ref()?.stage,
        })
    }

    /// Whether the promotion can no longer be withdrawn.
    pub(in crate::plugin) fn has_begun(&self) -> bool {
        self.stage().is_some_and(progress::is_final)
    }

    pub(super) fn progress(&self) -> anyhow::Result<Progress> {
        match self {
            Self::Pipeline(it) => Progress::of(&it.effective()),
            Self::Sharded(it) => Progress::of_shards(it),
        }
    }

    /// Merges a change into the object, unless that was replaced.
    pub(in crate::plugin) async fn patch(
        &self,
        cluster: &Cluster,
        mut patch: Value,
    ) -> anyhow::Result<Self> {
        let name = self.name();
        patch["metadata"]["uid"] = json!(self.metadata().uid);
        let patched = if self.is_sharded() {
            let patched =
                Box::pin(edit::patch(&cluster.api::<ShardedPipeline>(), &name, patch)).await;
            patched.map(|it| Self::Sharded(it.into()))
        } else {
            let patched = Box::pin(edit::patch(&cluster.pipelines, &name, patch)).await;
            patched.map(|it| Self::Pipeline(it.into()))
        };
        patched.with_context(|| format!("patching {self}"))
    }

    /// Merges a change into the spec of its servers.
    pub(in crate::plugin) async fn change(
        &self,
        cluster: &Cluster,
        change: Value,
    ) -> anyhow::Result<Self> {
        let keys = self.root().iter().rev();
        let patch = keys.fold(change, |inner, key| json!({ *key: inner }));
        self.patch(cluster, patch).await
    }

    pub(in crate::plugin) async fn request(
        &self,
        cluster: &Cluster,
        promote: Promote,
    ) -> anyhow::Result<Self> {
        // The positions of an earlier attempt would count as a fence.
        let standby = json!({ "promote": promote, "fencedAt": null });
        self.change(cluster, json!({ "standby": standby })).await
    }

    /// Returns whether that was in time. The reply shows whether the operator was faster.
    pub(in crate::plugin) async fn withdraw(&self, cluster: &Cluster) -> anyhow::Result<bool> {
        let never = json!({ "standby": { "promote": Promote::Never } });
        Ok(!self.has_begun() && !self.change(cluster, never).await?.has_begun())
    }
}
