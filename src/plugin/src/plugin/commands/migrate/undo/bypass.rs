//! For `migrate --undo`, points the Service of an old proxy straight at the master, until the proxy has found that master. Pure.
//!
//! A proxy that started during the undo has looked up its servers while their names led to the group. It keeps those addresses until
//! its DNS cache expires, and then needs a few health checks.

use std::net::SocketAddr;

use k8s_openapi::{
    api::core::v1::{Pod, Service},
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use crate::{
    api::{AdditionalService, REDIS_PORT, REDIS_TLS_PORT, ServiceTarget},
    plugin::{
        commands::migrate::{
            record::Record,
            switchover::script::{self, Bypass},
        },
        source::survey::{member::Member, route},
    },
    render::service::POD_NAME,
};

/// Returns the Services as the switchover writes them, and what restores them. `pods` are those of the old deployment.
pub(super) fn plan(
    record: &Record,
    pods: &[Pod],
    members: &[&Member],
    master: &Member,
) -> anyhow::Result<(Vec<Value>, Vec<Bypass>)> {
    let (mut services, mut bypasses) = (record.services.clone(), Vec::new());
    let all = record.entries.iter().zip(record.old_services()?);
    for ((entry, old), written) in all.zip(&mut services) {
        let proxies = proxies(entry, &old, pods, members, master);
        if let Some(direct) = direct(entry, old, master).filter(|_| !proxies.is_empty()) {
            let service = std::mem::replace(written, json!(direct));
            bypasses.push(Bypass { service, proxies });
        }
    }
    Ok((services, bypasses))
}

fn port(entry: &AdditionalService, is_tls: bool) -> i32 {
    let port = if is_tls {
        entry.tls_port.unwrap_or(REDIS_TLS_PORT)
    } else {
        entry.port.unwrap_or(REDIS_PORT)
    };
    port.into()
}

/// Where the Service arrives at a program that is no server.
fn proxies(
    entry: &AdditionalService,
    service: &Service,
    pods: &[Pod],
    members: &[&Member],
    master: &Member,
) -> Vec<SocketAddr> {
    let is_server = |pod: &Pod, target| {
        let mut own = members.iter().filter(|it| it.name() == pod.name_any());
        own.any(|it| it.ports().contains_key(&target))
    };
    route::targets(service, pods)
        .filter(|(it, pod, target)| {
            it.port == port(entry, master.port.1) && !is_server(pod, *target)
        })
        .filter_map(|(_, pod, target)| Some(SocketAddr::new(script::ip(pod).ok()?, target)))
        .collect()
}

fn direct(entry: &AdditionalService, mut service: Service, master: &Member) -> Option<Service> {
    let is_plain = entry.target == ServiceTarget::Master
        && entry.discovery_port.is_none()
        && !route::is_headless(&service);
    let name = master.pod.labels().get(POD_NAME).filter(|_| is_plain)?;
    let spec = service.spec.as_mut()?;
    spec.selector = Some([(POD_NAME.to_owned(), name.clone())].into());
    for (target, is_tls) in master.ports() {
        let mut ports = spec.ports.iter_mut().flatten();
        if let Some(own) = ports.find(|it| it.port == port(entry, is_tls)) {
            own.target_port = Some(IntOrString::Int(target.into()));
        }
    }
    Some(service)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        kubernetes::decode::Decode as _,
        plugin::source::survey::{member::Role, tests::member},
    };

    #[test]
    fn only_the_service_of_a_proxy_to_the_master_is_bypassed() {
        let mut master = member("shop-0", Role::Master, "");
        let label = (POD_NAME.to_owned(), "shop-0".to_owned());
        master.pod.labels_mut().extend([label]);
        let mut record = Record::default();
        for (name, target, port) in [
            ("servers", ServiceTarget::Master, 6379),
            ("readers", ServiceTarget::Replicas, 6391),
            ("proxy", ServiceTarget::Master, 6390),
        ] {
            let spec = json!({ "selector": { "app": "shop" }, "ports": [{ "port": 6379, "targetPort": port }] });
            let service = Service::decode_value(&json!({ "metadata": {}, "spec": spec })).unwrap();
            record.add_service(&service, AdditionalService::new(name.to_owned(), target));
        }
        let pods = [master.pod.clone()];
        let (services, bypasses) = plan(&record, &pods, &[&master], &master).unwrap();
        assert_eq!(services[..2], record.services[..2]);
        let direct = json!({ "selector": { POD_NAME: "shop-0" }, "ports": [{ "port": 6379, "targetPort": 6379 }] });
        assert_eq!(services[2]["spec"], direct);
        let [bypass] = &bypasses[..] else {
            panic!("one bypass is expected");
        };
        assert_eq!(bypass.service, record.services[2]);
        assert_eq!(bypass.proxies, ["10.0.0.1:6390".parse().unwrap()]);
    }
}
