//! Finds out what runs behind a Service, whatever deployed it. It only reads.
//!
//! The pods of the Service are asked first. Their replies name the other servers and Sentinels, and their specs lead to the
//! passwords and certificates.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail, ensure};
use futures::{StreamExt as _, stream};
use k8s_openapi::api::{
    core::v1::{PersistentVolumeClaim, Pod, Service},
    networking::v1::NetworkPolicy,
};
use kube::{ResourceExt as _, api::ListParams};

use self::{
    address::Addresses,
    client::Client,
    member::{Member, Role},
    proxy::Answer,
    route::Route,
    server::Details,
    tunnel::Connection,
};
use super::choices::Hints;
use crate::{
    api::label,
    plugin::{
        cluster::{Cluster, workload::Workload},
        output::chart::grouped,
    },
};

mod address;
mod client;
pub(crate) mod credentials;
pub(crate) mod material;
pub(crate) mod member;
mod proxy;
pub(crate) mod route;
pub(crate) mod server;
mod session;
pub(crate) mod tunnel;

/// Each connection runs a `kubectl port-forward`.
const CONNECTS_AT_ONCE: usize = 6;

/// A running deployment.
#[derive(Debug)]
pub(crate) struct Survey {
    /// The Service that the user named.
    pub(crate) service: String,
    pub(crate) namespace: String,
    /// The master with the most data comes first.
    pub(crate) members: Vec<Member>,
    /// Of that master.
    pub(crate) details: Details,
    /// The PVC of its data directory.
    pub(crate) claim: Option<PersistentVolumeClaim>,
    /// Those of the namespace.
    pub(crate) policies: Vec<NetworkPolicy>,
    /// The Services that lead to the members.
    pub(crate) routes: Vec<Route>,
    /// The separate pods that must stop with the members: their proxies, and any that keeps a Service pointed at the master.
    pub(crate) proxies: Vec<Pod>,
    clients: Vec<Client>,
}

/// The name in `service/NAME`, as kubectl reads it.
pub(crate) fn service_name(argument: &str) -> Option<&str> {
    let (kind, name) = argument.split_once('/')?;
    let is_name = !name.is_empty() && !name.contains(['.', '/']);
    (is_name && ["service", "services", "svc"].contains(&kind)).then_some(name)
}

pub(crate) async fn service(cluster: &Cluster, name: &str) -> anyhow::Result<Service> {
    let found = cluster.api::<Service>().get_opt(name).await;
    let found = found.with_context(|| format!("reading service/{name}"))?;
    found.with_context(|| {
        let namespace = &cluster.namespace;
        format!("there is no Service {name} in namespace {namespace}; correct the name, or select another namespace with -n")
    })
}

/// The name of the group that a Service leads to, if it does.
pub(crate) fn group_of(service: &Service) -> Option<&String> {
    let labels = service.labels();
    (labels.get(label::SHARDED_PIPELINE)).or_else(|| labels.get(label::PIPELINE))
}

impl Survey {
    pub(crate) async fn of(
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
        let mut search = Search::new(cluster, &objects, hints);
        Box::pin(search.follow(std::slice::from_ref(service))).await;
        if search.found.is_empty() {
            Box::pin(search.follow(&objects.behind(cluster, service).await)).await;
        }
        let mut found = Box::pin(search.finish()).await?;
        ensure!(
            !found.is_empty(),
            "service/{name} does not lead to Redis or Valkey, because none of its ports replies to PING; check the name. \
             If the server requires TLS and its pod mounts no certificate, name a Secret with one in --secret"
        );
        found.sort_by_key(|(it, _)| std::cmp::Reverse((it.role == Role::Master, it.dataset())));
        let (members, mut connections): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        check_topology(&name, &members)?;
        let mut details = Details::ask(&mut connections[0], &members[0]).await?;
        if let Some(index) = members.iter().position(|it| it.role == Role::Sentinel) {
            let users = connections[index].call(&["ACL", "LIST"]).await?;
            details.sentinel_users = users.unwrap_or_default();
        }
        let policies = cluster.api().list(&ListParams::default()).await;
        let proxies = Box::pin(proxy::find(cluster, &objects, &members)).await;
        let routes = route::all(&objects, &members, &proxies);
        ensure!(
            routes.iter().any(|it| it.entry.name == name),
            "service/{name} leads to a client of pod/{}, not to a server or its proxy; name a Service of the servers",
            members[0].name()
        );
        let mut survey = Self {
            service: name,
            namespace: cluster.namespace.clone(),
            proxies: proxy::pods(&objects, &members, &routes),
            clients: Box::pin(client::find(cluster, &objects, &members, &routes)).await,
            routes,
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

    pub(crate) fn master(&self) -> &Member {
        &self.members[0]
    }

    pub(crate) fn with_role(&self, role: Role) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(move |it| it.role == role)
    }

    /// Whether clients learn the addresses of pods, and do not only connect to a Service.
    pub(crate) fn announces_pods(&self) -> bool {
        self.master().is_cluster() || self.with_role(Role::Sentinel).next().is_some()
    }

    /// One sentence about the servers and their data.
    pub(crate) fn summary(&self) -> String {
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
            grouped(masters().map(|it| it.info.keys()).sum::<u64>()),
            masters()
                .map(Member::dataset)
                .sum::<u64>()
                .div_ceil(1 << 20),
        )
    }
}

/// Connects to the servers and Sentinels that these Services lead to, or led to, and to their peers. It omits proxies.
pub(crate) async fn connect(
    cluster: &Cluster,
    services: &[Service],
    hints: &Hints,
) -> anyhow::Result<Vec<(Member, Connection)>> {
    let objects = Objects::read(cluster).await?;
    let mut search = Search::new(cluster, &objects, hints);
    Box::pin(search.follow(services)).await;
    Box::pin(search.finish()).await
}

/// The Services and running pods of the namespace.
struct Objects {
    services: Vec<Service>,
    pods: Vec<Pod>,
    /// The pods of Pipelines, and those that are being deleted.
    ignored: Vec<Pod>,
}

impl Objects {
    async fn read(cluster: &Cluster) -> anyhow::Result<Self> {
        let running = ListParams::default().fields("status.phase=Running");
        let pods = cluster.pods.list(&running).await.context("listing pods")?;
        let (ignored, pods) = pods.items.into_iter().partition(|it| {
            it.metadata.deletion_timestamp.is_some() || it.labels().contains_key(label::PIPELINE)
        });
        let services = cluster.api().list(&ListParams::default()).await;
        Ok(Self {
            services: services.context("listing Services")?.items,
            pods,
            ignored,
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

    /// The Services whose addresses are in the configuration of a Service's pods, which may be proxies.
    async fn behind(&self, cluster: &Cluster, service: &Service) -> Vec<Service> {
        let Some((_, pod, _)) = route::targets(service, &self.pods).next() else {
            return Vec::new();
        };
        let texts = material::read_without_secrets(cluster, pod).await;
        let addresses = Addresses::of(&texts.unwrap_or_default());
        let is_named = |it: &&Service| addresses.with_port().any(|host| address::names(host, it));
        self.services.iter().filter(is_named).cloned().collect()
    }
}

/// Asks ports, and then the peers that they name.
struct Search<'a> {
    cluster: &'a Cluster,
    objects: &'a Objects,
    hints: &'a Hints,
    asked: BTreeSet<(String, u16)>,
    found: Vec<(Member, Connection)>,
    failed: Vec<(&'a Pod, u16, anyhow::Error)>,
}

impl<'a> Search<'a> {
    const fn new(cluster: &'a Cluster, objects: &'a Objects, hints: &'a Hints) -> Self {
        Self {
            cluster,
            objects,
            hints,
            asked: BTreeSet::new(),
            found: Vec::new(),
            failed: Vec::new(),
        }
    }

    async fn follow(&mut self, services: &[Service]) {
        let (cluster, objects, hints) = (self.cluster, self.objects, self.hints);
        let mut next: Vec<(&'a Pod, u16)> = Vec::new();
        for pod in &objects.pods {
            let alone = std::slice::from_ref(pod);
            let targets = services.iter().flat_map(|it| route::targets(it, alone));
            next.extend(targets.map(|(.., target)| (pod, target)));
        }
        while !next.is_empty() {
            next.retain(|(pod, port)| self.asked.insert((pod.name_any(), *port)));
            let ports = std::mem::take(&mut next);
            let asks = ports.iter();
            let asks = asks.map(|(pod, port)| Box::pin(Member::ask(cluster, pod, *port, hints)));
            let replies: Vec<_> = stream::iter(asks)
                .buffered(CONNECTS_AT_ONCE)
                .collect()
                .await;
            for ((pod, port), reply) in ports.into_iter().zip(replies) {
                match reply {
                    Ok(Some((member, connection))) => {
                        next.extend(member.peers.iter().filter_map(|(host, port)| {
                            let pod = objects.pod_at(host)?;
                            Some((pod, port.unwrap_or_else(|| member::sentinel_port(pod))))
                        }));
                        self.add(member, connection);
                    }
                    Ok(None) => {}
                    Err(error) => self.failed.push((pod, port, error)),
                }
            }
        }
    }

    fn add(&mut self, member: Member, connection: Connection) {
        if member.is_relayed {
            return;
        }
        // A server that refuses CLIENT does not reveal a proxy on the same port. Proxies are not stateful.
        let is_stateful =
            |it: &Member| Workload::of(&it.pod).is_some_and(|it| it.kind == "StatefulSet");
        let mut found = self.found.iter_mut();
        match found.find(|it| it.0.run_id() == member.run_id()) {
            None => self.found.push((member, connection)),
            Some(same) if is_stateful(&member) && !is_stateful(&same.0) => {
                *same = (member, connection);
            }
            Some(_) => {}
        }
    }

    /// A port that could not be surveyed is an error, unless it is a proxy's, whose pod need not have the password.
    async fn finish(self) -> anyhow::Result<Vec<(Member, Connection)>> {
        let members: Vec<&Member> = self.found.iter().map(|it| &it.0).collect();
        for (pod, port, error) in self.failed {
            if !matches!(
                proxy::ask(self.cluster, pod, port, &members).await,
                Answer::Member(..)
            ) {
                return Err(error);
            }
        }
        Ok(self.found)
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
pub(crate) mod tests;
