//! The steps of a promotion that are the same for a Pipeline and a `ShardedPipeline`.

use kube::ResourceExt as _;
use serde_json::json;

use super::progress::{self, Progress};
use crate::{
    api::{FollowStage, Promote, shard},
    plugin::cluster::{Cluster, group::Group},
};

impl Group {
    /// The Pipeline whose link can reach all servers of the source.
    pub(super) fn with_link(&self) -> String {
        match self {
            Self::Pipeline(it) => it.name_any(),
            Self::Sharded(it) => shard::name(&it.name_any(), 0),
        }
    }

    pub(crate) fn stage(&self) -> Option<FollowStage> {
        Some(match self {
            Self::Pipeline(it) => progress::standby(it)?.stage,
            Self::Sharded(it) => it.status.as_ref()?.standby.as_ref()?.stage,
        })
    }

    /// Whether the promotion can no longer be withdrawn.
    pub(crate) fn has_begun(&self) -> bool {
        self.stage().is_some_and(progress::is_final)
    }

    pub(super) fn progress(&self) -> anyhow::Result<Progress> {
        match self {
            Self::Pipeline(it) => Progress::of(&it.effective()),
            Self::Sharded(it) => Progress::of_shards(it),
        }
    }

    pub(crate) async fn request(
        &self,
        cluster: &Cluster,
        promote: Promote,
    ) -> anyhow::Result<Self> {
        // The positions of an earlier attempt would count as a fence.
        let standby = json!({ "promote": promote, "fencedAt": null });
        self.change(cluster, json!({ "standby": standby })).await
    }

    /// Returns whether that was in time. The reply shows whether the operator was faster.
    pub(crate) async fn withdraw(&self, cluster: &Cluster) -> anyhow::Result<bool> {
        let never = json!({ "standby": { "promote": Promote::Never } });
        Ok(!self.has_begun() && !self.change(cluster, never).await?.has_begun())
    }
}
