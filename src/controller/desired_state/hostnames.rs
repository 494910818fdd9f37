//! The data pods' hostnames that a certificate must cover.

use std::collections::BTreeSet;

use kube::core::ObjectMeta;

use crate::{
    api::{PipelineSpec, discovery::request, names::Names, rule::DATA_REPLICAS_MAX},
    kubernetes::store::Caches,
    render::service::pod,
};

/// The hostnames that the group `names` will announce, and those that clients may still use because their Service exists.
///
/// `meta` and `spec` belong to the Pipeline, or to the `ShardedPipeline` and its template.
pub(crate) fn of_pods(
    names: &Names,
    meta: &ObjectMeta,
    spec: &PipelineSpec,
    caches: &Caches,
) -> Vec<String> {
    let namespace = meta.namespace.as_deref().unwrap_or_default();
    let services = caches.services.of_pipeline(namespace, names.pipeline());
    let live = services.iter().filter_map(|it| pod::ordinal(names, it));
    let mut ordinals: BTreeSet<u16> = live.collect();
    if spec.asks_for_hostnames() {
        // A group of one pod must not wait for a certificate whenever it borrows a replica.
        let borrowed = i32::from(spec.duke.replicas == 0);
        let replicas = spec.pipeline.replicas.min(DATA_REPLICAS_MAX) + borrowed;
        ordinals.extend(0..u16::try_from(replicas).unwrap_or_default());
    }
    let domains = request::domains(spec, namespace);
    let hosts = ordinals.into_iter().flat_map(|ordinal| {
        let service = names.pod_service(ordinal);
        domains.iter().map(move |it| format!("{service}.{it}"))
    });
    hosts.collect()
}
