//! What a name on the command line refers to: a Pipeline, which may be a shard, or a `ShardedPipeline`.
//!
//! A [`Group`] holds only that one object. Its shards are read on request, because the Job that `migrate` starts uses this type too,
//! and has no permission to list them.

use std::fmt;

use anyhow::Context as _;
use kube::{
    ResourceExt as _,
    api::{ListParams, ObjectMeta},
};
use serde_json::{Value, json};

use super::{Cluster, edit};
use crate::api::{Pipeline, PipelineSpec, ShardedPipeline, label, shard::SHARDS_MAX};

#[derive(Clone, Debug)]
pub(crate) enum Group {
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
    /// The group with this name, or else the namespace's only one. It has its effective spec.
    pub(crate) async fn resolve(cluster: &Cluster, name: Option<&str>) -> anyhow::Result<Self> {
        if name.is_none()
            && let Some(only) = Box::pin(Self::only(cluster)).await?
        {
            return Ok(only);
        }
        let name = cluster.name(name.map(str::to_owned)).await?;
        Ok(match Box::pin(Self::find(cluster, &name)).await {
            Ok(Some(Self::Pipeline(it))) => Self::Pipeline(it.effective().into()),
            Ok(Some(Self::Sharded(it))) => Self::Sharded(it.effective().into()),
            // The CRD of the sharded kind may be missing or unreadable, so the error is about the Pipeline.
            Ok(None) | Err(_) => Self::Pipeline(cluster.get(&name).await?.into()),
        })
    }

    /// The namespace's only Pipeline, or the parent of all its Pipelines, with its effective spec. `None` also if listing fails.
    pub(crate) async fn only(cluster: &Cluster) -> anyhow::Result<Option<Self>> {
        // This many Pipelines cannot all have the same parent.
        let enough = ListParams::default().limit(u32::from(SHARDS_MAX) + 1);
        let Ok(all) = cluster.pipelines.list_metadata(&enough).await else {
            return Ok(None);
        };
        let mut parents = all
            .iter()
            .map(|it| it.labels().get(label::SHARDED_PIPELINE));
        let first = parents.next().flatten();
        let common = first.filter(|_| parents.all(|it| it == first));
        Ok(match (common, all.items.as_slice()) {
            (Some(parent), _) => Some(Self::Sharded(cluster.parent(parent).await?.into())),
            (None, [only]) => Some(Self::Pipeline(cluster.get(&only.name_any()).await?.into())),
            (None, _) => None,
        })
    }

    /// The group of either kind that has this name, with the spec that the user wrote.
    pub(crate) async fn find(cluster: &Cluster, name: &str) -> anyhow::Result<Option<Self>> {
        let found = cluster.pipelines.get_opt(name).await;
        if let Some(pipeline) = found.with_context(|| format!("reading pipeline/{name}"))? {
            return Ok(Some(Self::Pipeline(pipeline.into())));
        }
        let found = cluster.api::<ShardedPipeline>().get_opt(name).await;
        let found = found.with_context(|| format!("reading shardedpipeline/{name}"))?;
        Ok(found.map(|it| Self::Sharded(it.into())))
    }

    /// Its present state, unless it was deleted.
    pub(crate) async fn reread(&self, cluster: &Cluster) -> kube::Result<Option<Self>> {
        let name = self.name();
        Ok(if self.is_sharded() {
            let found = cluster.api::<ShardedPipeline>().get_opt(&name).await?;
            found.map(|it| Self::Sharded(it.into()))
        } else {
            let found = cluster.pipelines.get_opt(&name).await?;
            found.map(|it| Self::Pipeline(it.into()))
        })
    }

    pub(crate) const fn is_sharded(&self) -> bool {
        matches!(self, Self::Sharded(_))
    }

    /// The name of the `ShardedPipeline` that this is, or is a shard of.
    pub(crate) fn parent(&self) -> Option<String> {
        match self {
            Self::Pipeline(it) => Some(it.spec.shard.as_ref()?.parent.clone()),
            Self::Sharded(it) => Some(it.name_any()),
        }
    }

    /// The Pipeline itself, or the shards in order, with their effective specs.
    pub(crate) async fn pipelines(&self, cluster: &Cluster) -> anyhow::Result<Vec<Pipeline>> {
        match self {
            Self::Pipeline(it) => Ok(vec![it.effective()]),
            Self::Sharded(it) => cluster.shards(&it.name_any()).await,
        }
    }

    /// The Pipeline itself, or the shard that a data pod belongs to.
    pub(crate) async fn pipeline_of(
        &self,
        cluster: &Cluster,
        pod: &str,
    ) -> anyhow::Result<Pipeline> {
        match self {
            Self::Pipeline(it) => Ok(it.effective()),
            Self::Sharded(_) => shard_of(&self.name(), self.pipelines(cluster).await?, pod),
        }
    }

    pub(crate) fn metadata(&self) -> &ObjectMeta {
        match self {
            Self::Pipeline(it) => &it.metadata,
            Self::Sharded(it) => &it.metadata,
        }
    }

    pub(crate) fn name(&self) -> String {
        self.metadata().name.clone().unwrap_or_default()
    }

    /// The effective spec or template, as a Pipeline.
    pub(crate) fn view(&self) -> Pipeline {
        match self {
            Self::Pipeline(it) => it.effective(),
            Self::Sharded(it) => it.effective().as_pipeline(),
        }
    }

    /// The spec or template that it holds, as a Pipeline.
    pub(crate) fn as_pipeline(&self) -> Pipeline {
        match self {
            Self::Pipeline(it) => (**it).clone(),
            Self::Sharded(it) => it.as_pipeline(),
        }
    }

    /// The spec of its servers.
    pub(crate) fn spec_mut(&mut self) -> &mut PipelineSpec {
        match self {
            Self::Pipeline(it) => &mut it.spec,
            Self::Sharded(it) => &mut it.spec.template,
        }
    }

    /// The path from the object to the spec of its servers.
    pub(crate) const fn root(&self) -> &'static [&'static str] {
        if self.is_sharded() {
            &["spec", "template"]
        } else {
            &["spec"]
        }
    }

    /// Merges a change into the object, unless that was replaced.
    pub(crate) async fn patch(&self, cluster: &Cluster, mut patch: Value) -> anyhow::Result<Self> {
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
    pub(crate) async fn change(&self, cluster: &Cluster, change: Value) -> anyhow::Result<Self> {
        let keys = self.root().iter().rev();
        let patch = keys.fold(change, |inner, key| json!({ *key: inner }));
        self.patch(cluster, patch).await
    }
}

fn shard_of(parent: &str, shards: Vec<Pipeline>, pod: &str) -> anyhow::Result<Pipeline> {
    let found = shards
        .into_iter()
        .find(|it| it.names().ordinal(pod).is_some());
    found.with_context(|| {
        format!("{pod} is not a data pod of {parent}; expected a name like pipeline-{parent}-s0-1")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::PipelineSpec;

    #[test]
    fn a_pod_selects_its_shard() {
        let shards =
            ["shop-s1", "shop-s10"].map(|name| Pipeline::new(name, PipelineSpec::default()));
        let found = |pod| shard_of("shop", shards.to_vec(), pod).map(|it| it.name_any());
        assert_eq!(found("pipeline-shop-s10-1").unwrap(), "shop-s10");
        assert!(found("pipeline-shop-0").is_err());
    }
}
