//! Validates `spec.services`.

use super::{Problems, metadata};
use crate::api::{
    AdditionalService, REDIS_PORT, REDIS_TLS_PORT, ServiceTarget, ServicesSpec, rule,
};

pub(super) fn resolve(spec: &ServicesSpec, problems: &mut Problems) -> ServicesSpec {
    let ServicesSpec {
        master,
        replicas,
        discovery,
        additional,
        master_requires_readiness: _,
    } = spec;
    for (name, options) in [
        ("master", master),
        ("replicas", replicas),
        ("discovery", discovery),
    ] {
        let field = format!("spec.services.{name}");
        metadata::check(&field, &options.labels, &options.annotations, problems);
    }
    for service in additional {
        check(service, problems);
    }
    spec.clone()
}

fn check(service: &AdditionalService, problems: &mut Problems) {
    let (name, discovery) = (&service.name, service.discovery_port);
    let is_headless = !service.hostnames.is_empty();
    let servers = [
        service.port.unwrap_or(REDIS_PORT),
        service.tls_port.unwrap_or(REDIS_TLS_PORT),
    ];
    for (is_refused, why) in [
        (
            name.starts_with("pipeline-") || name.starts_with("duke-"),
            rule::SERVICE_NAME,
        ),
        (
            discovery.is_some() && service.target == ServiceTarget::Discovery,
            "the target Discovery has only one port; set port instead of discoveryPort",
        ),
        (
            discovery.is_some_and(|it| servers.contains(&it)),
            "discoveryPort must differ from port and tlsPort",
        ),
        (
            is_headless && !service.has_default_ports(),
            "hostnames resolve to the group's own Service; use the ports 6379, 6380 and 26379",
        ),
        (
            is_headless && discovery.is_some() && service.target == ServiceTarget::Replicas,
            "hostnames resolve to the replicas' Service, which has no port for the Dukes; use the target Master",
        ),
        (
            is_headless && service.keep_type,
            "a Service with hostnames is headless; remove keepType",
        ),
    ] {
        if is_refused {
            problems.add(format!("spec.services.additional[{name}]"), why);
        }
    }
}
