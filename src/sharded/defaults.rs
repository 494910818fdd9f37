//! Completes the template of a `ShardedPipeline` with its class and the defaults that the cluster was created with. The shards carry
//! the records of both, and get the completed template as their spec.
//!
//! A new cluster is refused if its template would ignore the data on existing PVCs.

use kube::ResourceExt as _;

use crate::{
    api::{
        ShardedPipeline,
        shard::{self, SHARDS_MAX},
    },
    controller::{
        defaults::{Completion, Holders, Subject},
        plan::input::remedy::in_template,
    },
    kubernetes::store::Caches,
};

/// The effective `ShardedPipeline`, and what completing its template has found.
pub(super) fn effective(
    parent: &ShardedPipeline,
    caches: &Caches,
) -> (ShardedPipeline, Completion) {
    let (namespace, name) = (parent.namespace().unwrap_or_default(), parent.name_any());
    let (mut shards, mut holders) = (Vec::new(), Vec::new());
    for index in 0..SHARDS_MAX {
        let shard = shard::name(&name, index);
        let found = caches.pipelines.get(&namespace, &shard);
        let found = found.as_ref().and_then(|it| it.0.as_ref().ok());
        if found.is_none_or(|it| it.spec.shard.is_some()) {
            shards.extend(found.map(|it| it.metadata.clone()));
            holders.push(Holders::of(caches, &namespace, &shard));
        }
    }
    let (status, mut effective) = (parent.status.as_ref(), parent.clone());
    let subject = Subject {
        metadata: &mut effective.metadata,
        root: "spec.template",
        spec: &mut effective.spec.template,
        reported: status.and_then(|it| it.defaults.as_ref()),
        class: status.and_then(|it| it.class.as_deref()),
        maintenance: status.and_then(|it| it.maintenance.as_deref()),
        volume_size: status.and_then(|it| it.volume_size.as_ref()),
        shards: parent.spec.shards,
        has_ready_pod: status.is_some_and(|it| it.ready_shards > Some(0)),
        has_served: status.is_some_and(|it| !it.data_holders.is_empty()),
    };
    let mut completion = subject.complete(&shards, &holders, &caches.classes);
    // A new slot map would erase the keys on those PVCs. Later, each shard checks its own.
    let is_new = shards.is_empty() && status.is_none_or(|it| it.slot_map.is_none());
    let mut ignored = holders
        .iter()
        .filter_map(|it| it.ignored_volume(&effective.spec.template));
    let objection = completion
        .objection
        .take()
        .or_else(|| ignored.next().filter(|_| is_new));
    completion.objection = objection.map(|it| in_template(&it));
    for warning in &mut completion.class.warnings {
        *warning = in_template(warning);
    }
    (effective, completion)
}
