//! Renders the operator's EndpointSlices for the Service `pipeline-<NAME>`: for the Dukes, the exporters and a new master.
//!
//! The [`service`] selects the master by label, so that a dead master leaves it even while no operator runs. Kubernetes'
//! own slices may lag a second behind a master change. The operator's master slice bridges that gap, and is empty
//! otherwise.
//!
//! A terminating pod is dropped at once, because another pod may soon get its address. Only a master stays for that second,
//! marked as terminating as Kubernetes would mark it, so proxies use it only while they know of no other endpoint.

use std::{net::IpAddr, slice};

use k8s_openapi::{
    api::{
        core::v1::{ObjectReference, Service},
        discovery::v1::{
            Endpoint as SliceEndpoint, EndpointConditions, EndpointPort, EndpointSlice,
        },
    },
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};

use crate::api::{
    DUKE_PORT, FIELD_MANAGER, METRICS_PORT, REDIS_PORT, REDIS_TLS_PORT,
    label::{self, Component},
    resolved::Resolved,
};
use crate::render::{hash, metadata, service};

/// The address type of a slice. It is immutable in an existing slice.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AddressFamily {
    /// Addresses like 10.0.0.1.
    V4,
    /// Addresses like `fd00::1`.
    V6,
}

impl AddressFamily {
    /// The family of an address.
    #[must_use]
    pub fn of(address: IpAddr) -> Self {
        if address.is_ipv4() {
            Self::V4
        } else {
            Self::V6
        }
    }

    /// The primary family of a live Service.
    #[must_use]
    pub fn of_service(service: &Service) -> Option<Self> {
        match service
            .spec
            .as_ref()?
            .ip_families
            .as_ref()?
            .first()?
            .as_str()
        {
            "IPv4" => Some(Self::V4),
            "IPv6" => Some(Self::V6),
            _ => None,
        }
    }

    /// The value of a slice's `addressType`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::V4 => "IPv4",
            Self::V6 => "IPv6",
        }
    }
}

/// A pod that can be an endpoint.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Endpoint {
    /// The pod's name.
    pub pod: String,
    /// The pod's UID.
    pub uid: String,
    /// The node it runs on.
    pub node: Option<String>,
    /// Its address.
    pub address: IpAddr,
    /// Its address of the other family, if it has one.
    pub second_address: Option<IpAddr>,
    /// Whether the pod is Ready.
    pub ready: bool,
    /// Whether it is being deleted.
    pub terminating: bool,
}

/// The endpoint slices of a Pipeline.
#[derive(Clone, Debug, PartialEq)]
pub struct Slices {
    /// Routes to a new master, or is empty.
    pub redis: EndpointSlice,
    /// Routes to the Dukes.
    pub duke: EndpointSlice,
    /// Routes to the exporters of all data pods, if the group has exporters.
    pub metrics: Option<EndpointSlice>,
}

/// Renders the slices for the current pods.
///
/// `family` is that of the Service ([`AddressFamily::of_service`]), and pods without such an address are left out. `master`
/// is a master that no other slice lists yet.
#[must_use]
pub fn slices(
    resolved: &Resolved,
    family: AddressFamily,
    master: Option<&Endpoint>,
    dukes: &[Endpoint],
    data: &[Endpoint],
) -> Slices {
    let names = &resolved.names;
    let make = |name: String, ports: &[(&str, u16)], pods: &[Endpoint]| {
        hash::stamp(endpoint_slice(
            resolved,
            family,
            &names.data(),
            name,
            ports,
            pods,
        ))
    };
    let exports = resolved.data.exporter.is_some();
    let redis = [
        (service::REDIS, REDIS_PORT),
        (service::REDIS_TLS, REDIS_TLS_PORT),
    ];
    let spoken = if resolved.data.speaks_tls {
        &redis[..]
    } else {
        &redis[..1]
    };
    let metrics = [(service::METRICS, METRICS_PORT)];
    Slices {
        redis: make(
            names.redis_slice(),
            spoken,
            master.map_or(&[], slice::from_ref),
        ),
        duke: make(
            names.duke_slice(),
            &[(service::DUKE, DUKE_PORT)],
            &staying(dukes),
        ),
        metrics: exports.then(|| make(names.metrics_slice(), &metrics, &staying(data))),
    }
}

/// Routes the `discoveryPort` of an additional Service to the Dukes. It has no effect until the Service has a port of that name.
#[must_use]
pub fn discovery(
    resolved: &Resolved,
    family: AddressFamily,
    service: &str,
    dukes: &[Endpoint],
) -> EndpointSlice {
    let name = resolved.names.additional_slice(service);
    let ports = [(service::DUKE, DUKE_PORT)];
    let dukes = staying(dukes);
    hash::stamp(endpoint_slice(
        resolved, family, service, name, &ports, &dukes,
    ))
}

fn staying(pods: &[Endpoint]) -> Vec<Endpoint> {
    let staying = pods.iter().filter(|pod| !pod.terminating);
    staying.cloned().collect()
}

pub(super) fn endpoint_slice(
    resolved: &Resolved,
    family: AddressFamily,
    service: &str,
    name: String,
    ports: &[(&str, u16)],
    pods: &[Endpoint],
) -> EndpointSlice {
    let mut metadata: ObjectMeta = metadata(resolved, Component::Data, name);
    let labels = metadata.labels.get_or_insert_default();
    labels.insert(label::SERVICE_NAME.to_owned(), service.to_owned());
    labels.insert(label::SLICE_MANAGER.to_owned(), FIELD_MANAGER.to_owned());
    let mut pods: Vec<&Endpoint> = pods.iter().collect();
    pods.sort_by(|left, right| left.pod.cmp(&right.pod));
    EndpointSlice {
        address_type: family.as_str().to_owned(),
        endpoints: Some(
            pods.into_iter()
                .filter_map(|pod| endpoint(&resolved.namespace, family, pod))
                .collect(),
        ),
        metadata,
        ports: Some(ports.iter().map(|port| endpoint_port(*port)).collect()),
    }
}

/// An endpoint that the operator writes into a slice of Kubernetes' controller, which then replaces it with its own.
#[must_use]
pub fn provisional(
    namespace: &str,
    slice: &EndpointSlice,
    pod: &Endpoint,
) -> Option<SliceEndpoint> {
    let mut families = [AddressFamily::V4, AddressFamily::V6].into_iter();
    let family = families.find(|it| it.as_str() == slice.address_type)?;
    let mut endpoint = endpoint(namespace, family, pod)?;
    // The controller leaves this field out, and rewrites an endpoint that has it.
    endpoint.target_ref.as_mut()?.api_version = Some("v1".to_owned());
    Some(endpoint)
}

/// Whether [`provisional`] created an endpoint.
#[must_use]
pub fn is_provisional(endpoint: &SliceEndpoint) -> bool {
    let target = endpoint.target_ref.as_ref();
    target.is_some_and(|it| it.api_version.is_some())
}

fn endpoint_port((name, number): (&str, u16)) -> EndpointPort {
    EndpointPort {
        name: Some(name.to_owned()),
        port: Some(i32::from(number)),
        protocol: Some("TCP".to_owned()),
        ..EndpointPort::default()
    }
}

fn endpoint(namespace: &str, family: AddressFamily, pod: &Endpoint) -> Option<SliceEndpoint> {
    let mut addresses = [pod.address].into_iter().chain(pod.second_address);
    let address = addresses.find(|address| AddressFamily::of(*address) == family)?;
    Some(SliceEndpoint {
        addresses: vec![address.to_string()],
        conditions: Some(EndpointConditions {
            ready: Some(pod.ready && !pod.terminating),
            serving: Some(pod.ready),
            terminating: Some(pod.terminating),
        }),
        node_name: pod.node.clone(),
        target_ref: Some(ObjectReference {
            kind: Some("Pod".to_owned()),
            name: Some(pod.pod.clone()),
            namespace: Some(namespace.to_owned()),
            uid: Some(pod.uid.clone()),
            ..ObjectReference::default()
        }),
        ..SliceEndpoint::default()
    })
}
