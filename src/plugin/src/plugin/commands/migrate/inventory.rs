//! Finds and names the objects that belong to a group of either kind.

use anyhow::Context as _;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::{
    ResourceExt as _,
    api::{ApiResource, DynamicObject, ListParams},
};
use serde_json::{Value, json};

use super::switchover::script::{Action, Change};
use crate::{
    api::{
        label::{self, Component},
        mover::TASK,
        shard,
    },
    kubernetes::request::Api,
    plugin::cluster::{Cluster, group::Group},
};

/// The API group of Pipelines.
pub(super) const API: &str = "kubernetes.lol";

pub(super) fn api(cluster: &Cluster, resource: &ApiResource) -> Api<DynamicObject> {
    Api::namespaced_with(cluster.client.clone(), &cluster.namespace, resource)
}

/// Counts a change to an object that no longer exists as done.
pub(super) fn ignore_missing(result: kube::Result<()>) -> kube::Result<()> {
    match result {
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
        other => other,
    }
}

const fn kind(group: &Group) -> &'static str {
    if group.is_sharded() {
        "ShardedPipeline"
    } else {
        "Pipeline"
    }
}

/// The reference with which an object is deleted together with the group.
pub(super) fn owner(group: &Group) -> Value {
    json!({ "apiVersion": format!("{API}/v1"), "kind": kind(group), "name": group.name(), "uid": group.metadata().uid })
}

pub(super) fn deletion(group: &Group) -> Change {
    Change::new(API, kind(group), &group.name(), Action::Delete(None))
}

/// The names that the Pipelines of a group can have.
pub(super) fn pipelines(group: &Group) -> Vec<String> {
    let name = group.name();
    if !group.is_sharded() {
        return vec![name];
    }
    let indexes = 0..shard::SHARDS_MAX;
    indexes.map(|it| shard::name(&name, it)).collect()
}

/// The data pods and Dukes.
pub(super) async fn pods(cluster: &Cluster, group: &Group) -> anyhow::Result<Vec<Pod>> {
    let names = pipelines(group).join(",");
    let own = ListParams::default().labels(&format!("{} in ({names}),!{TASK}", label::PIPELINE));
    Ok(cluster.pods.list(&own).await.context("listing pods")?.items)
}

pub(super) fn is_data_pod(pod: &Pod) -> bool {
    pod.labels().get(label::COMPONENT).map(String::as_str) == Some(Component::Data.as_str())
}

pub(super) async fn claims(cluster: &Cluster, group: &Group) -> anyhow::Result<Vec<String>> {
    let names = pipelines(group);
    let own =
        ListParams::default().labels(&format!("{} in ({})", label::PIPELINE, names.join(",")));
    let found = cluster
        .api::<PersistentVolumeClaim>()
        .list_metadata(&own)
        .await;
    let found = found.context("listing PVCs")?.items.into_iter();
    let found = found.filter(|it| it.metadata.deletion_timestamp.is_none());
    Ok(found.map(|it| it.name_any()).collect())
}
