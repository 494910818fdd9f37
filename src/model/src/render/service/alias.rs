//! Renders the EndpointSlice behind the `hostnames` of an additional Service, which is headless.
//!
//! After a migration, clients can thus keep using the DNS names of the former deployment's pods. The names resolve to the cluster
//! IP of one of the group's own Services, so a failover changes no DNS record.

use std::{collections::BTreeSet, net::IpAddr};

use k8s_openapi::api::{
    core::v1::Service,
    discovery::v1::{Endpoint, EndpointConditions, EndpointSlice},
};

use super::{
    DUKE, REDIS, REDIS_TLS, is_headless,
    slice::{AddressFamily, endpoint_slice},
};
use crate::api::{
    AdditionalService, DUKE_PORT, REDIS_PORT, REDIS_TLS_PORT, ServiceTarget, names::Names,
    resolved::Resolved,
};

/// The cluster IP that an entry's hostnames resolve to. `own` finds a live Service, if it belongs to the group.
///
/// Returns `None` unless the entry's Service belongs to the group, because the slice would divert the clients of another
/// owner's Service.
#[must_use]
pub fn address<S: std::ops::Deref<Target = Service>>(
    names: &Names,
    entry: &AdditionalService,
    own: impl Fn(&str) -> Option<S>,
) -> Option<IpAddr> {
    own(&entry.name).filter(|it| is_headless(it) && !entry.hostnames.is_empty())?;
    let target = own(&match entry.target {
        ServiceTarget::Master => names.data(),
        ServiceTarget::Replicas => names.replicas_service(),
        ServiceTarget::Discovery => names.duke(),
    })?;
    target.spec.as_ref()?.cluster_ip.as_ref()?.parse().ok()
}

/// The slice from which DNS answers, without its hash.
#[must_use]
pub fn slice(resolved: &Resolved, entry: &AdditionalService, address: IpAddr) -> EndpointSlice {
    let has_servers = entry.target != ServiceTarget::Discovery;
    let ports = [
        has_servers.then_some((REDIS, REDIS_PORT)),
        (has_servers && resolved.data.has_tls_clients).then_some((REDIS_TLS, REDIS_TLS_PORT)),
        entry.serves_discovery().then_some((DUKE, DUKE_PORT)),
    ];
    let ports: Vec<_> = ports.into_iter().flatten().collect();
    let endpoint = |hostname: &String| Endpoint {
        addresses: vec![address.to_string()],
        conditions: Some(EndpointConditions {
            ready: Some(true),
            ..EndpointConditions::default()
        }),
        hostname: Some(hostname.clone()),
        ..Endpoint::default()
    };
    let hostnames: BTreeSet<&String> = entry.hostnames.iter().collect();
    let name = resolved.names.additional_slice(&entry.name);
    let family = AddressFamily::of(address);
    EndpointSlice {
        endpoints: Some(hostnames.into_iter().map(endpoint).collect()),
        ..endpoint_slice(resolved, family, &entry.name, name, &ports, &[])
    }
}
