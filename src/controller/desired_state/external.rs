//! Adds the addresses of the live external Services to the inputs of certificates and binding Secrets.

use std::sync::Arc;

use jiff::SignedDuration;
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt as _;

use super::hostnames;
use crate::{
    api::{
        Pipeline,
        external::{External, Target},
        label,
        names::Names,
        resolved::{Auth, Resolved},
    },
    controller::resolve::{self, Defaults, Unresolvable},
    kubernetes::{
        ownership::{Owner, Ownership},
        store::Caches,
    },
    render::service::external::{endpoint, host},
};

/// The Pipeline's names, including its external hosts and the hostnames of its pods.
pub(super) fn names(pipeline: &Pipeline, caches: &Caches) -> Names {
    let services = services(pipeline, caches);
    let hosts = services.iter().filter_map(|service| host(service));
    let hosts = hosts.map(str::to_owned).collect();
    let names = pipeline.names();
    let of_pods = hostnames::of_pods(&names, &pipeline.metadata, &pipeline.spec, caches);
    names.with_external_hosts(hosts).with_pod_hosts(of_pods)
}

/// Resolves `pipeline`, whose `spec.tls` reflects what the pods can do now.
///
/// The exposed ports follow the spec as written instead, so that a missing certificate does not expose the plaintext port.
pub(super) fn resolve(
    as_written: Result<Resolved, Unresolvable>,
    pipeline: &Pipeline,
    defaults: &Defaults,
    caches: &Caches,
) -> Result<Resolved, Unresolvable> {
    let external = as_written?.external.map(|external| {
        let mut services = services(pipeline, caches);
        services.extend(seed(pipeline, caches));
        External {
            endpoints: services.iter().filter_map(|it| endpoint(it)).collect(),
            ..external
        }
    });
    Ok(Resolved {
        names: names(pipeline, caches),
        external,
        ..resolve::resolve(pipeline, defaults)?
    })
}

/// The names of the external Services that the spec asks for.
pub(super) fn desired(resolved: &Resolved) -> Vec<String> {
    let external = resolved.external.iter();
    let is_shard = resolved.shard.is_some();
    let targets = external.flat_map(|it| it.targets_of(is_shard, resolved.data.replicas));
    targets.map(|it| it.service(&resolved.names)).collect()
}

/// How long a new external address is not used, if the spec sets that.
pub(super) fn delay(pipeline: &Pipeline) -> Option<SignedDuration> {
    let seconds = pipeline.spec.discovery.as_ref()?.external_delay_seconds?;
    Some(SignedDuration::from_secs(seconds.into()))
}

/// Why authentication cannot be turned off yet. A deleted Service routes traffic until its load balancer is gone.
pub(super) fn why_password_stays(resolved: &Resolved, caches: &Caches) -> Option<String> {
    if resolved.auth != Auth::Open {
        return None;
    }
    // The seed Service of a shard's parent leads to its master too.
    let parent = resolved.shard.iter().map(|it| &it.parent);
    let owners = parent.chain([&resolved.name]);
    let mut services = owners.flat_map(|it| caches.services.of_pipeline(&resolved.namespace, it));
    let external = services.find(|it| it.labels().contains_key(label::EXTERNAL))?;
    let name = external.name_any();
    Some(format!("waiting for Service/{name} to be deleted"))
}

/// The external seed Service of a shard's parent. The first shard writes its address into the users' bindings.
fn seed(pipeline: &Pipeline, caches: &Caches) -> Option<Arc<Service>> {
    let parent = &pipeline.spec.shard.as_ref()?.parent;
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let name = Target::Master.service(&Names::new(parent));
    let service = caches.services.get(namespace, &name);
    service.filter(|it| it.labels().get(label::SHARDED_PIPELINE) == Some(parent))
}

fn services(pipeline: &Pipeline, caches: &Caches) -> Vec<Arc<Service>> {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let owner = Owner::of(pipeline);
    let mut services = caches.services.of_pipeline(namespace, owner.pipeline);
    services.retain(|it| !matches!(owner.ownership(&it.metadata), Ownership::Foreign(_)));
    services
}
