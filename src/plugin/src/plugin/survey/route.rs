//! Finds the Services that lead to a deployment, and what each has to lead to afterwards. Pure.

use k8s_openapi::{
    api::core::v1::{Pod, Service},
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::ResourceExt as _;

use super::member::{Member, Role};
use crate::api::{AdditionalService, DUKE_PORT, REDIS_PORT, REDIS_TLS_PORT, ServiceTarget};

/// A Service of the deployment.
#[derive(Clone, Debug)]
pub(in crate::plugin) struct Route {
    pub(in crate::plugin) service: Service,
    /// The entry of `spec.services.additional` that serves its clients.
    pub(in crate::plugin) entry: AdditionalService,
    /// Where a standby reaches its pods, as `host:port`.
    pub(in crate::plugin) address: String,
    /// Whether it selects only pods that have the role of its target.
    pub(in crate::plugin) is_exact: bool,
    /// Why a Pipeline cannot take it over.
    pub(in crate::plugin) obstacle: Option<&'static str>,
}

pub(super) fn selected<'a>(service: &'a Service, pods: &'a [Pod]) -> impl Iterator<Item = &'a Pod> {
    let selector = service.spec.as_ref().and_then(|it| it.selector.as_ref());
    let selector = selector.filter(|it| !it.is_empty());
    pods.iter().filter(move |pod| {
        selector.is_some_and(|all| {
            all.iter()
                .all(|(key, it)| pod.labels().get(key) == Some(it))
        })
    })
}

/// Each port of a Service, with the pod's port that it leads to.
pub(super) fn targets<'a>(service: &'a Service, pod: &'a Pod) -> impl Iterator<Item = (u16, u16)> {
    let ports = service.spec.iter().flat_map(|it| it.ports.iter().flatten());
    ports.filter_map(|port| {
        let target = match &port.target_port {
            None => port.port,
            Some(IntOrString::Int(number)) => *number,
            Some(IntOrString::String(name)) => {
                let containers = pod.spec.iter().flat_map(|it| &it.containers);
                let mut all = containers.flat_map(|it| it.ports.iter().flatten());
                all.find(|it| it.name.as_ref() == Some(name))?
                    .container_port
            }
        };
        Some((port.port.try_into().ok()?, target.try_into().ok()?))
    })
}

pub(in crate::plugin) fn is_headless(service: &Service) -> bool {
    let spec = service.spec.as_ref();
    spec.is_some_and(|it| it.cluster_ip.as_deref() == Some("None"))
}

/// The Services that select only pods of these members, and lead to a port of theirs.
pub(super) fn all(services: &[Service], pods: &[Pod], members: &[Member]) -> Vec<Route> {
    let routes = services.iter().filter_map(|it| route(it, pods, members));
    routes.collect()
}

/// Whether a pod runs `haproxy`, which some charts put before the master.
pub(super) fn is_proxy(pod: &Pod) -> bool {
    let first = pod
        .spec
        .as_ref()
        .and_then(|it| it.containers.first()?.image.as_ref());
    first.is_some_and(|it| it.contains("haproxy"))
}

/// Whether a pod is the proxy of a master, which has the same Helm release.
fn is_proxy_of(pod: &Pod, master: &Member) -> bool {
    let shares = |key: &&str| {
        pod.labels()
            .get(*key)
            .is_some_and(|it| master.pod.labels().get(*key) == Some(it))
    };
    is_proxy(pod)
        && master.role == Role::Master
        && ["app.kubernetes.io/instance", "release"].iter().any(shares)
}

fn route(service: &Service, pods: &[Pod], members: &[Member]) -> Option<Route> {
    let is_headless = is_headless(service);
    // The member, the port that clients connect to, and whether they use TLS.
    let mut ends: Vec<(&Member, u16, bool)> = Vec::new();
    let mut has_others = false;
    for pod in selected(service, pods) {
        let own: Vec<&Member> = members
            .iter()
            .filter(|it| it.name() == pod.name_any() || is_proxy_of(pod, it))
            .collect();
        has_others |= own.is_empty();
        for (port, target) in targets(service, pod) {
            let port = if is_headless { target } else { port };
            ends.extend(
                own.iter()
                    .filter_map(|it| Some((*it, port, *it.ports().get(&target)?))),
            );
        }
    }
    let has = |role| ends.iter().any(|(it, ..)| it.role == role);
    let (target, role) = if has(Role::Sentinel) {
        (ServiceTarget::Discovery, Role::Sentinel)
    } else if has(Role::Master) || ends.first()?.0.is_cluster() {
        (ServiceTarget::Master, Role::Master)
    } else {
        (ServiceTarget::Replicas, Role::Replica)
    };
    let is_discovery = role == Role::Sentinel;
    ends.retain(|(it, ..)| (it.role == Role::Sentinel) == is_discovery);
    let port = |is_tls| ends.iter().find(|it| it.2 == is_tls).map(|it| it.1);
    let mut entry = AdditionalService::new(service.name_any(), target);
    if is_discovery {
        entry.port = Some(ends[0].1).filter(|it| *it != DUKE_PORT);
    } else {
        entry.port = port(false).filter(|it| *it != REDIS_PORT);
        entry.tls_port = port(true).filter(|it| *it != REDIS_TLS_PORT);
    }
    let kind = service.spec.as_ref().and_then(|it| it.type_.as_deref());
    let obstacle = if kind.is_some_and(|it| it != "ClusterIP") {
        Some("it is exposed outside the cluster, for which a Pipeline has spec.networking.external")
    } else if is_headless && (entry.port.is_some() || entry.tls_port.is_some()) {
        Some("it is headless, so it cannot lead its clients to another port")
    } else {
        has_others.then_some("it also selects pods that do not replicate with the others")
    };
    // A standby uses TLS exactly if the first member was reached by it.
    let same = ends.iter().find(|it| it.2 == it.0.port.1);
    Some(Route {
        address: format!("{}:{}", entry.name, same.unwrap_or(&ends[0]).1),
        is_exact: same.is_some()
            && !has_others
            && ends
                .iter()
                .all(|(it, ..)| it.role == role || it.is_cluster()),
        service: service.clone(),
        entry,
        obstacle,
    })
}
