//! Changes the template of a sharded standby.

use anyhow::Context as _;
use kube::api::ObjectMeta;
use serde_json::{Value, json};

use crate::{
    api::ShardedPipeline,
    plugin::{cluster::Cluster, edit},
};

/// Merges `change` into the template, unless the object was replaced.
pub(super) async fn patch(
    cluster: &Cluster,
    parent: &ObjectMeta,
    change: Value,
) -> anyhow::Result<ShardedPipeline> {
    let name = parent.name.as_deref().unwrap_or_default();
    let patch = json!({ "metadata": { "uid": parent.uid }, "spec": { "template": change } });
    let patched = Box::pin(edit::patch(&cluster.api(), name, patch)).await;
    patched.with_context(|| format!("patching shardedpipeline/{name}"))
}
