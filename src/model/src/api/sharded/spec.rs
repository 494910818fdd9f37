//! The kind `ShardedPipeline` and its spec.

use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::status::ShardedPipelineStatus;
use crate::api::{Pipeline, PipelineSpec, PipelineStatus};

/// The desired state of a sharded Pipeline. `{}` runs three shards.
#[derive(Clone, CustomResource, Debug, Deserialize, KubeSchema, PartialEq, Serialize)]
#[kube(
    group = "kubernetes.lol",
    version = "v1",
    kind = "ShardedPipeline",
    plural = "shardedpipeline",
    shortname = "spl",
    namespaced,
    status = "ShardedPipelineStatus",
    derive = "PartialEq",
    doc = "A Valkey or Redis cluster in which each shard is a highly available Pipeline.",
    scale(
        spec_replicas_path = ".spec.shards",
        status_replicas_path = ".status.shards",
        label_selector_path = ".status.selector"
    ),
    printcolumn(name = "Shards", type_ = "string", json_path = ".status.shardsColumn"),
    printcolumn(name = "Slots", type_ = "integer", json_path = ".status.servedSlots"),
    printcolumn(name = "Status", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Progress", type_ = "string", json_path = ".status.progress"),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Map",
        type_ = "integer",
        json_path = ".status.slotMap.version",
        priority = 1
    ),
    printcolumn(
        name = "Image",
        type_ = "string",
        json_path = ".status.image",
        priority = 1
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.phaseReason",
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
pub struct ShardedPipelineSpec {
    /// Number of shards, from 1 to 32. A change moves slots while the cluster serves clients.
    #[schemars(range(min = 1, max = 32))]
    #[serde(default = "default_shards")]
    pub shards: i32,

    /// Request switchovers until the masters are spread evenly over the nodes. Defaults to `true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spread_masters: Option<bool>,

    /// The spec of each shard's Pipeline. The image defaults to Valkey 9.1.
    #[serde(default)]
    pub template: PipelineSpec,

    /// The fields of a newer CRD.
    #[serde(flatten)]
    #[schemars(skip)]
    pub unknown: Map<String, Value>,
}

impl ShardedPipeline {
    /// The template as a Pipeline, with this object's metadata and conditions, for code that treats both kinds alike.
    #[must_use]
    pub fn as_pipeline(&self) -> Pipeline {
        Pipeline {
            metadata: self.metadata.clone(),
            spec: self.spec.template.clone(),
            status: self.status.clone().map(|it| PipelineStatus {
                observed_generation: it.observed_generation,
                image: it.image,
                conditions: it.conditions,
                defaults: it.defaults,
                class: it.class,
                maintenance: it.maintenance,
                ..PipelineStatus::default()
            }),
        }
    }
}

fn default_shards() -> i32 {
    3
}

impl Default for ShardedPipelineSpec {
    fn default() -> Self {
        Self {
            shards: default_shards(),
            spread_masters: None,
            template: PipelineSpec::default(),
            unknown: Map::new(),
        }
    }
}
