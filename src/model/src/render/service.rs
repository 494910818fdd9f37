//! Renders the Services of a Pipeline.
//!
//! All of them select pods by label, so a dead pod leaves them even while no operator runs.
//!
//! `pipeline-<NAME>` selects the master by its role label, but also has ports for the Dukes and the exporters. Kubernetes
//! omits a port from its own EndpointSlices if the selected pod has no container port with the target's name. Those two
//! ports therefore target names that no pod has, and route only through the operator's slices ([`self::slice`]).

use k8s_openapi::{
    api::core::v1::{Service, ServicePort, ServiceSpec},
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::ResourceExt as _;

use super::{hash, metadata};
use crate::api::{
    DUKE_PORT, METRICS_PORT, REDIS_PORT, REDIS_TLS_PORT, ServiceOptions, ServiceTarget,
    label::{self, Component},
    resolved::Resolved,
};

pub mod alias;
pub mod external;
pub mod pod;
pub mod slice;

/// Name of the port of the data servers.
pub const REDIS: &str = "redis";
/// Name of the TLS port of the data servers.
pub const REDIS_TLS: &str = "redis-tls";
/// Name of the port of the Dukes.
pub const DUKE: &str = "duke";
/// Name of the port of the exporters.
pub const METRICS: &str = "metrics";

/// The label by which a Service selects one pod of a StatefulSet.
pub const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// The target of the Dukes' port of `pipeline-<NAME>`: a name that no container's port has.
const NO_POD_DUKE: &str = "no-pod-duke";
/// The target of the exporters' port. With the target `metrics`, the master's pod would be listed twice.
const NO_POD_METRICS: &str = "no-pod-metrics";
/// The role that a Service with hostnames selects. Without any selector, Kubernetes would keep and mirror its last endpoints.
const NO_POD_ROLE: &str = "no-pod";

/// The group's main Service, `pipeline-<NAME>`.
#[must_use]
pub fn data(resolved: &Resolved) -> Service {
    let mut ports = vec![
        to(REDIS, port(REDIS, REDIS_PORT)),
        to(NO_POD_DUKE, port(DUKE, DUKE_PORT)),
    ];
    if resolved.data.speaks_tls {
        ports.push(to(REDIS_TLS, port(REDIS_TLS, REDIS_TLS_PORT)));
    }
    if resolved.data.exporter.is_some() {
        ports.push(to(NO_POD_METRICS, port(METRICS, METRICS_PORT)));
    }
    let service = service(
        resolved,
        Component::Data,
        resolved.names.data(),
        ServiceSpec {
            ports: Some(ports),
            selector: Some(label::role_selector(
                &resolved.name,
                Component::Data,
                label::ROLE_MASTER,
            )),
            ..ServiceSpec::default()
        },
    );
    with_options(service, &resolved.services.master)
}

/// The Service that selects the replicas by their role label. A replica that is out of sync is not Ready, and so is left out.
#[must_use]
pub fn replicas(resolved: &Resolved) -> Service {
    let name = resolved.names.replicas_service();
    let service = by_role(resolved, Component::Data, name, label::ROLE_REPLICA);
    with_options(service, &resolved.services.replicas)
}

/// The Service of the Dukes. It omits Dukes without election state, which are not Ready, and those that are partitioned
/// from the group.
#[must_use]
pub fn duke(resolved: &Resolved) -> Service {
    let name = resolved.names.duke();
    let service = by_role(resolved, Component::Duke, name, label::ROLE_DUKE);
    with_options(service, &resolved.services.discovery)
}

/// The additional and the external Services, with their hashes.
///
/// An external replicas Service never falls back to the master, because it may be exposed as a read-only route.
pub(super) fn optional(resolved: &Resolved, pods: u16, reads_from_master: bool) -> Vec<Service> {
    let additional = additional(resolved).map(|it| with_fallback(it, reads_from_master));
    let all = additional.chain(external::services(resolved, pods));
    all.map(hash::stamp).collect()
}

/// Makes a Service that selects the replicas select the master, while `reads_from_master`.
pub(super) fn with_fallback(mut service: Service, reads_from_master: bool) -> Service {
    let selector = service.spec.as_mut().and_then(|it| it.selector.as_mut());
    let role = selector.and_then(|it| it.get_mut(label::ROLE));
    if let Some(role) = role.filter(|it| reads_from_master && **it == label::ROLE_REPLICA) {
        label::ROLE_MASTER.clone_into(role);
    }
    service
}

/// Makes a rendered Service ignore readiness if it selects the Dukes, and updates its hash.
pub fn publish_unready_dukes(service: &mut Service) {
    if let Some(spec) = service
        .spec
        .as_mut()
        .filter(|it| selects(it, label::ROLE_DUKE))
    {
        spec.publish_not_ready_addresses = Some(true);
        service.annotations_mut().remove(label::HASH);
        *service = hash::stamp(std::mem::take(service));
    }
}

/// Makes the Service of a single data pod select that pod only if it is labelled as the master, and updates its hash.
pub fn restrict_to_master(service: &mut Service) {
    let selector = service.spec.as_mut().and_then(|it| it.selector.as_mut());
    if let Some(selector) = selector.filter(|it| it.contains_key(POD_NAME)) {
        selector.insert(label::ROLE.to_owned(), label::ROLE_MASTER.to_owned());
        service.annotations_mut().remove(label::HASH);
        *service = hash::stamp(std::mem::take(service));
    }
}

fn selects(spec: &ServiceSpec, role: &str) -> bool {
    let selected = spec.selector.as_ref().and_then(|it| it.get(label::ROLE));
    selected.is_some_and(|it| it == role)
}

/// The Services of `spec.services.additional`.
pub fn additional(resolved: &Resolved) -> impl Iterator<Item = Service> {
    resolved.services.additional.iter().map(|entry| {
        let (component, role) = match entry.target {
            ServiceTarget::Master => (Component::Data, label::ROLE_MASTER),
            ServiceTarget::Replicas => (Component::Data, label::ROLE_REPLICA),
            ServiceTarget::Discovery => (Component::Duke, label::ROLE_DUKE),
        };
        let is_headless = !entry.hostnames.is_empty();
        let role = if is_headless { NO_POD_ROLE } else { role };
        let mut rendered = by_role(resolved, component, entry.name.clone(), role);
        let spec = rendered.spec.get_or_insert_default();
        spec.cluster_ip = is_headless.then(|| "None".to_owned());
        spec.type_.take_if(|_| entry.keep_type);
        let ports = spec.ports.get_or_insert_default();
        // Only clients use these Services, and some of them lead out of the cluster.
        ports.retain(|it| resolved.data.has_tls_clients || it.name.as_deref() != Some(REDIS_TLS));
        for port in ports.iter_mut() {
            let is_tls = port.name.as_deref() == Some(REDIS_TLS);
            let own = if is_tls { entry.tls_port } else { entry.port };
            port.port = own.map_or(port.port, i32::from);
        }
        if matches!(ports.as_slice(), [plain, tls] if plain.port == tls.port) {
            ports.remove(0);
        }
        ports.extend(
            entry
                .discovery_port
                .map(|it| to(NO_POD_DUKE, port(DUKE, it))),
        );
        rendered
    })
}

/// Whether a Service has no cluster IP, so that DNS returns its endpoints.
#[must_use]
pub fn is_headless(service: &Service) -> bool {
    let spec = service.spec.as_ref();
    spec.is_some_and(|it| it.cluster_ip.as_deref() == Some("None"))
}

fn to(target: &str, port: ServicePort) -> ServicePort {
    ServicePort {
        target_port: Some(IntOrString::String(target.to_owned())),
        ..port
    }
}

fn with_options(mut service: Service, options: &ServiceOptions) -> Service {
    let ServiceOptions {
        labels,
        annotations,
        traffic_distribution,
    } = options.clone();
    service.labels_mut().extend(labels);
    if !annotations.is_empty() {
        service.annotations_mut().extend(annotations);
    }
    if !traffic_distribution.is_empty() {
        service.spec.get_or_insert_default().traffic_distribution = Some(traffic_distribution);
    }
    service
}

/// The headless Service that gives each data pod a DNS name. It includes unready pods, so that peers can resolve a pod
/// before it is Ready.
#[must_use]
pub fn pods(resolved: &Resolved) -> Service {
    service(
        resolved,
        Component::Data,
        resolved.names.pods_service(),
        ServiceSpec {
            cluster_ip: Some("None".to_owned()),
            ports: Some(data_ports(resolved)),
            publish_not_ready_addresses: Some(true),
            selector: Some(label::selector(&resolved.name, Component::Data)),
            ..ServiceSpec::default()
        },
    )
}

/// The ports of the data servers.
fn data_ports(resolved: &Resolved) -> Vec<ServicePort> {
    let tls = resolved
        .data
        .speaks_tls
        .then(|| port(REDIS_TLS, REDIS_TLS_PORT));
    std::iter::once(port(REDIS, REDIS_PORT))
        .chain(tls)
        .collect()
}

fn by_role(resolved: &Resolved, component: Component, name: String, role: &str) -> Service {
    let ports = match component {
        Component::Data => data_ports(resolved),
        Component::Duke => vec![port(DUKE, DUKE_PORT)],
    };
    service(
        resolved,
        component,
        name,
        ServiceSpec {
            ports: Some(ports),
            selector: Some(label::role_selector(&resolved.name, component, role)),
            ..ServiceSpec::default()
        },
    )
}

fn service(
    resolved: &Resolved,
    component: Component,
    name: String,
    mut spec: ServiceSpec,
) -> Service {
    spec.ip_families = Some(resolved.ip_families.clone()).filter(|all| !all.is_empty());
    spec.ip_family_policy.clone_from(&resolved.ip_family_policy);
    // The Dukes decide whether the master serves. A failed probe could only leave its Service without any endpoint.
    if selects(&spec, label::ROLE_MASTER) && !resolved.master_requires_readiness {
        spec.publish_not_ready_addresses = Some(true);
    }
    spec.type_.get_or_insert_with(|| "ClusterIP".to_owned());
    Service {
        metadata: metadata(resolved, component, name),
        spec: Some(spec),
        ..Service::default()
    }
}

pub(super) fn port(name: &str, number: u16) -> ServicePort {
    ServicePort {
        name: Some(name.to_owned()),
        port: i32::from(number),
        protocol: Some("TCP".to_owned()),
        target_port: Some(IntOrString::Int(i32::from(number))),
        ..ServicePort::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        api::Pipeline,
        controller::resolve::{Defaults, resolve},
    };

    fn rendered(services: &Value) -> Vec<Service> {
        let external = json!({ "expose": ["Master", "Sentinel"] });
        let spec =
            json!({ "auth": {}, "networking": { "external": external }, "services": services });
        let pipeline = Pipeline::new("tea", serde_json::from_value(spec).unwrap());
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let mut all = vec![hash::stamp(data(&resolved))];
        all.extend(optional(&resolved, 1, false));
        all.extend(pod::services(&resolved, &[(0, None)].into()));
        all
    }

    #[test]
    fn only_the_masters_services_can_require_readiness() {
        let publishing = |requires: bool| {
            let additional = json!([{ "name": "old", "target": "Master" }]);
            let mut all =
                rendered(&json!({ "additional": additional, "masterRequiresReadiness": requires }));
            all.retain(|it| it.spec.as_ref().unwrap().publish_not_ready_addresses == Some(true));
            all.iter()
                .map(Service::name_any)
                .collect::<Vec<_>>()
                .join(" ")
        };
        let of_pods = "external-pod-tea-0 pod-tea-0";
        assert_eq!(
            publishing(false),
            format!("pipeline-tea old external-master-tea {of_pods}")
        );
        assert_eq!(publishing(true), of_pods);
    }

    #[test]
    fn only_the_services_of_single_pods_are_restricted_to_the_master() {
        let mut restricted = Vec::new();
        for before in rendered(&json!({})) {
            let mut after = before.clone();
            restrict_to_master(&mut after);
            if after.annotations()[label::HASH] != before.annotations()[label::HASH] {
                assert!(selects(after.spec.as_ref().unwrap(), label::ROLE_MASTER));
                restricted.push(after.name_any());
            }
        }
        assert_eq!(restricted, ["external-pod-tea-0", "pod-tea-0"]);
    }
}
