//! The Service behind each data pod's hostname.
//!
//! Its name and ClusterIP outlive the pod, so a DNS cache cannot go stale. A record of the headless Service would change with
//! each pod, and be cached as missing in between.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Service, ServiceSpec};
use kube::ResourceExt as _;

use super::{POD_NAME, REDIS, REDIS_TLS, port, service};
use crate::{
    api::{
        REDIS_PORT, REDIS_TLS_PORT,
        gate::{GATE_PORT, GATE_TLS_PORT},
        label::{self, Component},
        names::Names,
        resolved::Resolved,
    },
    render::hash,
};

/// The ordinals that have a Service. One that is no longer announced has the UID of the pod that it is kept for.
pub type PodServices = BTreeMap<u16, Option<String>>;

/// The Services, with their hashes.
#[must_use]
pub fn services(resolved: &Resolved, wanted: &PodServices) -> Vec<Service> {
    let all = wanted.iter();
    all.map(|(ordinal, kept_for)| render(resolved, *ordinal, kept_for.as_deref()))
        .collect()
}

/// Selects one data pod.
pub(super) fn selector(resolved: &Resolved, ordinal: u16) -> BTreeMap<String, String> {
    let mut selector = label::selector(&resolved.name, Component::Data);
    selector.insert(POD_NAME.to_owned(), resolved.names.pod(ordinal));
    selector
}

fn render(resolved: &Resolved, ordinal: u16, kept_for: Option<&str>) -> Service {
    // The hostname replaces the pod's address on every client port, so that TLS and the gate can change without a change to
    // this Service.
    let ports = vec![
        port(REDIS, REDIS_PORT),
        port(REDIS_TLS, REDIS_TLS_PORT),
        port("gate", GATE_PORT),
        port("gate-tls", GATE_TLS_PORT),
    ];
    let spec = ServiceSpec {
        ports: Some(ports),
        // Dukes may promote a pod before Kubernetes considers it ready.
        publish_not_ready_addresses: Some(true),
        selector: Some(selector(resolved, ordinal)),
        ..ServiceSpec::default()
    };
    let name = resolved.names.pod_service(ordinal);
    let mut service = service(resolved, Component::Data, name, spec);
    if let Some(uid) = kept_for {
        let annotations = service.annotations_mut();
        annotations.insert(label::KEPT_FOR.to_owned(), uid.to_owned());
    }
    hash::stamp(service)
}

/// The ordinal of the pod, if a live Service is one of these.
#[must_use]
pub fn ordinal(names: &Names, service: &Service) -> Option<u16> {
    let selector = service.spec.as_ref()?.selector.as_ref()?;
    let ordinal = names.ordinal(selector.get(POD_NAME)?)?;
    (service.name_any() == names.pod_service(ordinal)).then_some(ordinal)
}
