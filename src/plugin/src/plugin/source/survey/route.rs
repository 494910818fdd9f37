//! Finds the Services that lead to a deployment's servers and Sentinels, directly or through a proxy. For each, it derives the entry of
//! `spec.services.additional` with which a group takes the Service over, and any reason why a group cannot. Pure.

use std::collections::BTreeSet;

use k8s_openapi::{
    api::core::v1::{Pod, Service, ServicePort},
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::ResourceExt as _;

use super::{
    Objects,
    member::{Member, Role},
};
pub(crate) use crate::render::service::is_headless;
use crate::{
    api::{AdditionalService, DUKE_PORT, REDIS_PORT, REDIS_TLS_PORT, ServiceTarget},
    plugin::cluster::workload::Workload,
};

/// The directives with which a server announces another address than its pod's to clients.
const ANNOUNCED: [&str; 3] = [
    "cluster-announce-hostname",
    "cluster-announce-ip",
    "replica-announce-ip",
];

/// A Service of the deployment.
#[derive(Clone, Debug)]
pub(crate) struct Route {
    pub(crate) service: Service,
    /// The entry of `spec.services.additional` that serves its clients.
    pub(crate) entry: AdditionalService,
    /// Why a Pipeline cannot take it over.
    pub(crate) obstacle: Option<&'static str>,
    pub(super) ends: Vec<End>,
    /// Whether it also leads to pods that are neither members nor their proxies.
    has_others: bool,
}

/// Where one port of a Service arrives in one of its pods.
#[derive(Clone, Debug)]
pub(super) struct End {
    pub(super) pod: String,
    /// The port that clients connect to.
    port: u16,
    /// The pod's port.
    pub(super) target: u16,
    is_tls: bool,
    /// Of the member that answers there.
    pub(super) role: Role,
    pub(super) is_proxy: bool,
    /// Whether a standby can use it. It uses TLS exactly if the survey did.
    is_source: bool,
}

/// A port that leads to a member, in all pods of one workload.
#[derive(Debug)]
pub(super) struct Proxy {
    pub(super) workload: String,
    pub(super) port: u16,
    pub(super) role: Role,
    pub(super) is_tls: bool,
    /// Whether it may have clients that speak another protocol than the servers, such as TLS that it terminates.
    pub(super) is_opaque: bool,
}

impl Proxy {
    pub(super) fn listens(&self, pod: &Pod, port: u16) -> bool {
        self.port == port && self.workload == workload(pod)
    }
}

/// A key that the pods of one template share. Each revision of a Deployment has its own, because their settings may differ.
pub(super) fn workload(pod: &Pod) -> String {
    let owner = Workload::of(pod).map(|it| it.controller);
    owner.map_or_else(|| pod.name_any(), |it| format!("{}/{}", it.kind, it.name))
}

impl Route {
    /// The entry for a group of this kind, unless that cannot take the Service over. Sentinel clients cannot use shards.
    pub(crate) fn entry_for(&self, is_sharded: bool) -> Option<AdditionalService> {
        let is_unserved = is_sharded && self.entry.target == ServiceTarget::Discovery;
        (self.obstacle.is_none() && !is_unserved).then(|| AdditionalService {
            discovery_port: self.entry.discovery_port.filter(|_| !is_sharded),
            ..self.entry.clone()
        })
    }

    /// Where a standby reaches only members of this role, as `host:port`. For a cluster, any server will do.
    pub(crate) fn address(&self, role: Role, is_cluster: bool) -> Option<String> {
        let ends = of_kind(&self.ends, role == Role::Sentinel);
        let is_exact = ends.iter().all(|it| it.role == role || is_cluster);
        let end = ends.iter().find(|it| it.is_source)?;
        (is_exact && !self.has_others).then(|| format!("{}:{}", self.entry.name, end.port))
    }
}

fn of_kind(ends: &[End], is_sentinel: bool) -> Vec<&End> {
    let ends = ends.iter();
    ends.filter(|it| (it.role == Role::Sentinel) == is_sentinel)
        .collect()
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

/// Each port of a Service with each pod and port that it leads to. Like Kubernetes, this omits a pod that lacks a named target.
pub(crate) fn targets<'a>(
    service: &'a Service,
    pods: &'a [Pod],
) -> impl Iterator<Item = (&'a ServicePort, &'a Pod, u16)> {
    selected(service, pods).flat_map(move |pod| {
        let ports = service.spec.iter().flat_map(|it| it.ports.iter().flatten());
        ports.filter_map(move |port| {
            let target = match &port.target_port {
                None => port.port,
                Some(IntOrString::Int(number)) => *number,
                Some(IntOrString::String(name)) => {
                    let containers = pod.spec.iter().flat_map(|it| {
                        let sidecars = it.init_containers.iter().flatten();
                        it.containers.iter().chain(sidecars)
                    });
                    let mut all = containers.flat_map(|it| it.ports.iter().flatten());
                    all.find(|it| it.name.as_ref() == Some(name))?
                        .container_port
                }
            };
            Some((port, pod, target.try_into().ok()?))
        })
    })
}

/// Whether a port only serves monitoring.
pub(super) fn is_monitoring(port: &ServicePort) -> bool {
    let name = port.name.as_deref().unwrap_or_default();
    let words = ["exporter", "health", "metrics", "prom", "stats"];
    port.port == 9121 || words.iter().any(|it| name.contains(it))
}

pub(super) fn is_exposed(service: &Service) -> bool {
    let kind = service.spec.as_ref().and_then(|it| it.type_.as_deref());
    kind.is_some_and(|it| it != "ClusterIP")
}

/// The Services that lead to a port of these members, directly or through these proxies.
pub(super) fn all(objects: &Objects, members: &[Member], proxies: &[Proxy]) -> Vec<Route> {
    let deployment = Deployment {
        objects,
        members,
        proxies,
    };
    let services = objects.services.iter();
    services.filter_map(|it| deployment.route(it)).collect()
}

struct Deployment<'a> {
    objects: &'a Objects,
    members: &'a [Member],
    proxies: &'a [Proxy],
}

impl Deployment<'_> {
    fn is_member(&self, pod: &Pod) -> bool {
        self.members.iter().any(|it| it.name() == pod.name_any())
    }

    fn proxy(&self, pod: &Pod, target: u16) -> Option<&Proxy> {
        self.proxies.iter().find(|it| it.listens(pod, target))
    }

    fn end(&self, pod: &Pod, port: u16, target: u16) -> Option<End> {
        let end = |role, is_tls| End {
            pod: pod.name_any(),
            port,
            target,
            is_tls,
            role,
            is_proxy: false,
            is_source: false,
        };
        let mut own = self.members.iter().filter(|it| it.name() == pod.name_any());
        let direct = own.find_map(|member| {
            let is_tls = *member.ports().get(&target)?;
            Some(End {
                is_source: is_tls == member.port.1,
                ..end(member.role, is_tls)
            })
        });
        direct.or_else(|| {
            let proxy = self.proxy(pod, target)?;
            Some(End {
                is_proxy: true,
                ..end(proxy.role, proxy.is_tls)
            })
        })
    }

    fn route(&self, service: &Service) -> Option<Route> {
        let all: Vec<_> = targets(service, &self.objects.pods).collect();
        let (mut ends, mut unknown) = (Vec::new(), Vec::new());
        for &(port, pod, target) in &all {
            let port = if is_headless(service) {
                target
            } else {
                port.port.try_into().ok()?
            };
            let is_opaque = self.proxy(pod, target).is_some_and(|it| it.is_opaque);
            let list = if is_opaque { &mut unknown } else { &mut ends };
            list.extend(self.end(pod, port, target));
        }
        // Next to a working port, a silent one is merely unused.
        let is_opaque = ends.is_empty();
        if is_opaque {
            ends = unknown;
        }
        let is_end = |pod: &Pod| ends.iter().any(|it| it.pod == pod.name_any());
        let (pods, others): (Vec<&Pod>, Vec<&Pod>) =
            all.iter().map(|it| it.1).partition(|it| is_end(it));
        let has_others = others.iter().any(|it| !self.is_member(it));
        let entry = entry(service, &ends, &pods, self.members.first()?.is_cluster())?;
        let kinds: BTreeSet<_> = ends.iter().map(|it| (kind(it), it.port)).collect();
        let repeats_kind = |own: &(u8, u16)| kinds.iter().any(|it| it.0 == own.0 && it != own);
        let obstacles = [
            (
                is_opaque,
                "it leads to a proxy that does not answer PING like the servers",
            ),
            (
                pods.iter().any(|it| self.is_application(it)),
                "its proxy runs in pods that also serve other ports",
            ),
            (
                has_others,
                "it also selects pods that do not replicate with the others",
            ),
            (
                kinds.iter().any(repeats_kind),
                "it has several ports for the servers or for the Sentinels, and a group offers one",
            ),
            (
                is_headless(service) && !entry.has_default_ports(),
                "it is headless, so it cannot lead its clients to another port",
            ),
            (
                is_exposed(service) && self.announces_outside(),
                "its clients are given addresses outside the cluster, for which a Pipeline has spec.networking.external",
            ),
        ];
        Some(Route {
            service: service.clone(),
            entry,
            obstacle: obstacles.into_iter().find(|it| it.0).map(|it| it.1),
            ends,
            has_others,
        })
    }

    /// Whether a proxy's pod has more to do, so that the move must not stop it.
    fn is_application(&self, pod: &Pod) -> bool {
        let services = self.objects.services.iter();
        let mut ports = services.flat_map(|it| targets(it, std::slice::from_ref(pod)));
        !self.is_member(pod)
            && ports.any(|(port, _, it)| !is_monitoring(port) && self.proxy(pod, it).is_none())
    }

    fn announces_outside(&self) -> bool {
        let members = self.members.iter();
        let mut hosts =
            members.flat_map(|it| ANNOUNCED.iter().filter_map(|key| it.config.get(*key)));
        hosts.any(|it| !it.is_empty() && self.objects.pod_at(it).is_none())
    }
}

/// Which field of an entry serves a port. The Dukes have one port for plaintext and TLS.
fn kind(end: &End) -> u8 {
    if end.role == Role::Sentinel {
        2
    } else {
        end.is_tls.into()
    }
}

fn entry(
    service: &Service,
    ends: &[End],
    pods: &[&Pod],
    is_cluster: bool,
) -> Option<AdditionalService> {
    let servers = of_kind(ends, false);
    let sentinel = of_kind(ends, true).first().map(|it| it.port);
    let mut entry = AdditionalService::new(service.name_any(), ServiceTarget::Master);
    entry.keep_type = is_exposed(service);
    if servers.is_empty() {
        entry.target = ServiceTarget::Discovery;
        entry.port = Some(sentinel?).filter(|it| *it != DUKE_PORT);
    } else {
        // A Service that has both kinds of ports selects its pods whatever their present role.
        if !is_cluster && sentinel.is_none() && servers.iter().all(|it| it.role == Role::Replica) {
            entry.target = ServiceTarget::Replicas;
        }
        let port = |is_tls| {
            servers
                .iter()
                .find(|it| it.is_tls == is_tls)
                .map(|it| it.port)
        };
        // Equal ports keep the plaintext one from being exposed.
        let plaintext = port(false).or_else(|| port(true).filter(|_| entry.keep_type));
        entry.port = plaintext.filter(|it| *it != REDIS_PORT);
        entry.tls_port = port(true).filter(|it| *it != REDIS_TLS_PORT);
        entry.discovery_port = sentinel;
    }
    if is_headless(service) {
        let specs = pods.iter().filter_map(|it| it.spec.as_ref());
        let below = specs.filter(|it| it.subdomain == service.metadata.name);
        let mut hostnames: BTreeSet<String> = below.filter_map(|it| it.hostname.clone()).collect();
        // Only with hostnames does one address have both kinds of ports.
        if hostnames.is_empty() && entry.discovery_port.is_some() {
            hostnames.insert("master".to_owned());
        }
        entry.hostnames = hostnames.into_iter().collect();
    }
    Some(entry)
}
