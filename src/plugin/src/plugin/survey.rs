//! Finds out what runs behind a Service, whatever deployed it. It only reads.
//!
//! The pods of the Service are asked first. Their replies name the other servers and Sentinels, and their specs lead to the
//! passwords and certificates.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use k8s_openapi::api::{
    core::v1::{PersistentVolumeClaim, Pod, Service},
    networking::v1::NetworkPolicy,
};
use kube::{ResourceExt as _, api::ListParams};

use self::{
    member::{Member, Role},
    route::Route,
    server::Details,
    tunnel::Connection,
};
use super::{arguments::source::Hints, cluster::Cluster};
use crate::api::label;

pub(super) mod credentials;
pub(super) mod material;
pub(super) mod member;
pub(super) mod route;
pub(super) mod server;
pub(super) mod tunnel;

/// Each connection runs a `kubectl port-forward`.
const CONNECTS_AT_ONCE: usize = 6;

/// A running deployment.
#[derive(Debug)]
pub(super) struct Survey {
    /// The Service that the user named.
    pub(super) service: String,
    pub(super) namespace: String,
    /// The master with the most data comes first.
    pub(super) members: Vec<Member>,
    /// Of that master.
    pub(super) details: Details,
    /// The PVC of its data directory.
    pub(super) claim: Option<PersistentVolumeClaim>,
    /// Those of the namespace.
    pub(super) policies: Vec<NetworkPolicy>,
    /// The Services that lead to the members.
    pub(super) routes: Vec<Route>,
}

/// The name in `service/NAME`, as kubectl reads it.
pub(super) fn service_name(argument: &str) -> Option<&str> {
    let (kind, name) = argument.split_once('/')?;
    let is_name = !name.is_empty() && !name.contains(['.', '/']);
    (is_name && ["service", "services", "svc"].contains(&kind)).then_some(name)
}

pub(super) async fn service(cluster: &Cluster, name: &str) -> anyhow::Result<Service> {
    let found = cluster.api::<Service>().get_opt(name).await;
    let found = found.with_context(|| format!("reading service/{name}"))?;
    found.with_context(|| {
        let namespace = &cluster.namespace;
        format!("there is no Service {name} in namespace {namespace}; correct the name, or select another namespace with -n")
    })
}

/// The name of the group that a Service leads to, if it does.
pub(super) fn group_of(service: &Service) -> Option<&String> {
    let labels = service.labels();
    (labels.get(label::SHARDED_PIPELINE)).or_else(|| labels.get(label::PIPELINE))
}

impl Survey {
    pub(super) async fn of(
        cluster: &Cluster,
        service: &Service,
        hints: &Hints,
    ) -> anyhow::Result<Self> {
        let name = service.name_any();
        let objects = Objects::read(cluster).await?;
        let selected = route::selected(service, &objects.pods).count();
        ensure!(
            selected > 0,
            "service/{name} selects no running pod; start its pods, or for a server outside the cluster write spec.standby yourself"
        );
        ensure!(
            !route::selected(service, &objects.pods).all(route::is_proxy),
            "service/{name} leads to HAProxy; name the Service of its servers, which moves both"
        );
        let found = Box::pin(objects.members(cluster, std::slice::from_ref(service), hints));
        let mut found = found.await?;
        ensure!(
            !found.is_empty(),
            "service/{name} does not lead to Redis or Valkey, because none of its ports replies to PING; check the name. \
             If the server requires TLS and its pod mounts no certificate, name a Secret with one in --secret"
        );
        found.sort_by_key(|(it, _)| std::cmp::Reverse((it.role == Role::Master, it.dataset())));
        let (members, mut connections): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        check_topology(&name, &members)?;
        let details = Details::ask(&mut connections[0], &members[0]).await?;
        let policies = cluster.api().list(&ListParams::default()).await;
        let mut survey = Self {
            service: name,
            namespace: cluster.namespace.clone(),
            routes: route::all(&objects.services, &objects.pods, &members),
            members,
            details,
            claim: None,
            policies: policies.context("listing NetworkPolicies")?.items,
        };
        let volume = survey.master().data_volume();
        if let Some(claim) = volume.and_then(|it| it.persistent_volume_claim.as_ref()) {
            let found = cluster.api().get(&claim.claim_name).await;
            survey.claim = Some(found.context("reading the source's PVC")?);
        }
        Ok(survey)
    }

    pub(super) fn master(&self) -> &Member {
        &self.members[0]
    }

    pub(super) fn with_role(&self, role: Role) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(move |it| it.role == role)
    }

    /// Whether clients learn the addresses of pods, and do not only connect to a Service.
    pub(super) fn announces_pods(&self) -> bool {
        self.master().is_cluster() || self.with_role(Role::Sentinel).next().is_some()
    }

    /// One sentence about the servers and their data.
    pub(super) fn summary(&self) -> String {
        let count = |role, word: &str| match self.with_role(role).count() {
            0 => None,
            1 => Some(format!("1 {word}")),
            several => Some(format!("{several} {word}s")),
        };
        let parts = [
            count(Role::Master, "master"),
            count(Role::Replica, "replica"),
            count(Role::Sentinel, "Sentinel"),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        let (master, masters) = (self.master(), || self.with_role(Role::Master));
        format!(
            "service/{} leads to {} {}{}: {}. It has {} keys in {} MiB.",
            self.service,
            if master.is_valkey() {
                "Valkey"
            } else {
                "Redis"
            },
            master.version(),
            if master.is_cluster() {
                " in Cluster mode"
            } else {
                ""
            },
            parts.join(", "),
            super::chart::grouped(masters().map(|it| it.info.keys()).sum::<u64>()),
            masters()
                .map(Member::dataset)
                .sum::<u64>()
                .div_ceil(1 << 20),
        )
    }
}

/// Connects to the servers and Sentinels that these Services lead to, or led to, and to their peers.
pub(super) async fn connect(
    cluster: &Cluster,
    services: &[Service],
    hints: &Hints,
) -> anyhow::Result<Vec<(Member, Connection)>> {
    let objects = Objects::read(cluster).await?;
    Box::pin(objects.members(cluster, services, hints)).await
}

/// The Services and running pods of the namespace, except the pods of Pipelines.
struct Objects {
    services: Vec<Service>,
    pods: Vec<Pod>,
}

impl Objects {
    async fn read(cluster: &Cluster) -> anyhow::Result<Self> {
        let running = ListParams::default().fields("status.phase=Running");
        let running = running.labels(&format!("!{}", label::PIPELINE));
        let mut pods = cluster.pods.list(&running).await.context("listing pods")?;
        pods.items
            .retain(|it| it.metadata.deletion_timestamp.is_none());
        let services = cluster.api().list(&ListParams::default()).await;
        Ok(Self {
            services: services.context("listing Services")?.items,
            pods: pods.items,
        })
    }

    /// The pod that a server or Sentinel means by an IP address or a DNS name.
    fn pod_at(&self, host: &str) -> Option<&Pod> {
        let first = host.split('.').next();
        let is_pod = |pod: &&Pod| {
            let mut ips = pod.status.iter().flat_map(|it| it.pod_ips.iter().flatten());
            ips.any(|it| it.ip == host) || pod.metadata.name.as_deref() == first
        };
        let is_service = |it: &&Service| {
            let ip = it.spec.as_ref().and_then(|it| it.cluster_ip.as_deref());
            ip == Some(host) || it.metadata.name.as_deref() == first
        };
        // A name in another namespace can begin like one of ours.
        let namespace = self.pods.first().and_then(Pod::namespace)?;
        if host.contains(".svc") && !host.contains(&format!(".{namespace}.svc")) {
            return None;
        }
        self.pods.iter().find(is_pod).or_else(|| {
            let service = self.services.iter().find(is_service)?;
            route::selected(service, &self.pods).next()
        })
    }

    async fn members(
        &self,
        cluster: &Cluster,
        services: &[Service],
        hints: &Hints,
    ) -> anyhow::Result<Vec<(Member, Connection)>> {
        let mut next: Vec<(&Pod, u16)> = Vec::new();
        for service in services {
            for pod in route::selected(service, &self.pods).filter(|it| !route::is_proxy(it)) {
                next.extend(route::targets(service, pod).map(|(_, target)| (pod, target)));
            }
        }
        let (mut asked, mut found) = (BTreeSet::new(), Vec::<(Member, Connection)>::new());
        while !next.is_empty() {
            next.retain(|(pod, port)| asked.insert((pod.name_any(), *port)));
            let asks = std::mem::take(&mut next).into_iter();
            let asks = asks.map(|(pod, port)| Box::pin(Member::ask(cluster, pod, port, hints)));
            let replies = stream::iter(asks).buffered(CONNECTS_AT_ONCE);
            let replies: Vec<_> = replies.try_collect().await?;
            for (member, connection) in replies.into_iter().flatten() {
                next.extend(member.peers.iter().filter_map(|(host, port)| {
                    let pod = self.pod_at(host)?;
                    Some((pod, port.unwrap_or_else(|| member::sentinel_port(pod))))
                }));
                match found.iter().find(|(it, _)| it.run_id() == member.run_id()) {
                    None => found.push((member, connection)),
                    Some((same, _)) => ensure!(
                        same.name() == member.name(),
                        "pod/{} and pod/{} lead to the same server, so one is a proxy; name a Service of the servers or Sentinels",
                        same.name(),
                        member.name()
                    ),
                }
            }
        }
        Ok(found)
    }
}

fn check_topology(service: &str, members: &[Member]) -> anyhow::Result<()> {
    let masters = members.iter().filter(|it| it.role == Role::Master);
    let masters: Vec<String> = masters.map(Member::name).collect();
    let first = &members[0];
    if masters.is_empty() {
        bail!(
            "service/{service} leads to no master in this namespace; repeat the command after a failover, or name the master's Service"
        );
    }
    if first.is_cluster() {
        ensure!(
            first.cluster_masters == masters.len(),
            "{} of the cluster's {} masters are running pods of this namespace; repeat the command when all are, or write \
             spec.template.standby yourself",
            masters.len(),
            first.cluster_masters
        );
    } else {
        ensure!(
            masters.len() == 1,
            "service/{service} leads to several masters with data of their own: {}; name a Service that selects one",
            masters.join(", ")
        );
    }
    Ok(())
}

#[cfg(test)]
pub(super) mod tests;
