//! Finds the connected clients that would lose their server when `migrate` replaces the deployment with a group.
//!
//! A server cannot see which Service a connection came through. A client is therefore judged by the Services that lead to its server,
//! and by the addresses in its own configuration.

use std::{collections::BTreeMap, net::IpAddr};

use futures::{StreamExt as _, stream};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;

use super::{
    CONNECTS_AT_ONCE, Objects, Survey,
    address::{Addresses, hostname, names},
    material::{self, Text},
    member::{Member, Role},
    route::{self, Route, workload},
    session::has_ip,
};
use crate::plugin::cluster::Cluster;

/// A pod or other host that is connected to a member.
#[derive(Debug)]
pub(super) struct Client {
    ip: IpAddr,
    /// `None` outside the namespace.
    pod: Option<String>,
    /// The member's pod, and its role.
    server: (String, Role),
    /// The member's port, if it reports that.
    port: Option<u16>,
    /// An address in its configuration that will lead nowhere.
    lost: Option<String>,
    is_new: bool,
}

/// The clients of the members, each with its pod.
pub(super) fn connected<'a>(
    objects: &'a Objects,
    members: &[Member],
) -> Vec<(Client, Option<&'a Pod>)> {
    let mut all = Vec::new();
    for member in members {
        let mut oldest = BTreeMap::new();
        for session in member
            .sessions
            .iter()
            .filter(|it| !it.is_peer && !it.ip.is_loopback())
        {
            let key = (session.ip, session.local.map(|it| it.port()));
            *oldest.entry(key).or_insert(true) &= session.is_new;
        }
        oldest.retain(|(ip, _), _| !objects.ignored.iter().any(|it| has_ip(it, *ip)));
        all.extend(oldest.into_iter().map(|((ip, port), is_new)| {
            let pod = objects.pods.iter().find(|it| has_ip(it, ip));
            let client = Client {
                ip,
                pod: pod.map(Pod::name_any),
                server: (member.name(), member.role),
                port,
                lost: None,
                is_new,
            };
            (client, pod)
        }));
    }
    all
}

/// The first address of a configuration that leads to a member now, but not after the move.
pub(super) fn lost(texts: &[Text], members: &[Member], routes: &[Route]) -> Option<String> {
    let is_lost = |host: &str| {
        let is_pod = |ip| members.iter().any(|it| has_ip(&it.pod, ip));
        host.parse().is_ok_and(is_pod)
            || routes.iter().any(|route| {
                let is_dropped = |name: &str| {
                    route.ends.iter().any(|it| it.pod == name)
                        && !route.entry.hostnames.iter().any(|it| it == name)
                };
                (route.obstacle.is_some() && names(host, &route.service))
                    || hostname(host, &route.service).is_some_and(is_dropped)
            })
    };
    let mut hosts = Addresses::of(texts).0.into_iter().map(|it| it.0);
    hosts.find(|it| is_lost(it))
}

/// Gives each client what was found in the configuration of its workload.
pub(super) fn with_lost(
    connected: Vec<(Client, Option<&Pod>)>,
    lost: &BTreeMap<String, Option<String>>,
) -> Vec<Client> {
    let clients = connected.into_iter().map(|(client, pod)| Client {
        lost: pod.and_then(|it| lost.get(&workload(it))?.clone()),
        ..client
    });
    clients.collect()
}

pub(super) async fn find(
    cluster: &Cluster,
    objects: &Objects,
    members: &[Member],
    routes: &[Route],
) -> Vec<Client> {
    let connected = connected(objects, members);
    let pods = connected.iter().filter_map(|it| it.1);
    let pods: BTreeMap<String, &Pod> = pods.map(|it| (workload(it), it)).collect();
    let has_obstacle = routes.iter().any(|it| it.obstacle.is_some());
    let reads = pods.into_iter().map(|(name, pod)| async move {
        // Applications' Secrets are read only where a Service is at stake, and the user need not be allowed to.
        let mut texts = None;
        if has_obstacle {
            texts = material::read(cluster, pod, &[]).await.ok();
        }
        if texts.is_none() {
            texts = material::read_without_secrets(cluster, pod).await.ok();
        }
        (name, lost(&texts.unwrap_or_default(), members, routes))
    });
    let lost = stream::iter(reads)
        .buffered(CONNECTS_AT_ONCE)
        .collect()
        .await;
    with_lost(connected, &lost)
}

impl Survey {
    /// The connected clients that would lose their server, each with the cause and the remedy.
    pub(crate) fn stranded(&self, is_sharded: bool) -> Vec<String> {
        let kept = self
            .routes
            .iter()
            .filter(|it| it.entry_for(is_sharded).is_some());
        let kept = kept.filter(|it| !route::is_exposed(&it.service));
        let kept: Vec<String> = kept
            .map(|it| format!("service/{}", it.entry.name))
            .collect();
        let remedy = if kept.is_empty() {
            "create a ClusterIP Service for the servers, and point the client at it".to_owned()
        } else {
            format!("point the client at {}", kept.join(" or "))
        };
        let mut refusals = BTreeMap::new();
        for client in &self.clients {
            let name = match &client.pod {
                Some(pod) => format!("pod/{pod}"),
                None => format!("the client at {}", client.ip),
            };
            let is_own = self.is_part(client);
            let refusal = if is_sharded && client.server.1 == Role::Sentinel && !is_own {
                Some(
                    "uses the Sentinels, which shards do not have; give it a cluster client"
                        .to_owned(),
                )
            } else {
                let cause = if is_own {
                    self.blocked_proxy(client)
                } else {
                    self.lost_address(client)
                };
                cause.map(|it| format!("{it}; {remedy}"))
            };
            if let Some(refusal) = refusal {
                let text = format!("{name} {refusal} or stop it, and repeat the command");
                refusals.entry(name).or_insert(text);
            }
        }
        refusals.into_values().collect()
    }

    /// Whether a client is a pod of the deployment itself.
    fn is_part(&self, client: &Client) -> bool {
        let ends = self.routes.iter().flat_map(|it| &it.ends);
        let pods = self.members.iter().map(|it| &it.pod).chain(&self.proxies);
        let mut names = pods.map(Pod::name_any).chain(ends.map(|it| it.pod.clone()));
        names.any(|it| Some(&it) == client.pod.as_ref())
    }

    /// A proxy's lasting connections are its clients'.
    fn blocked_proxy(&self, client: &Client) -> Option<String> {
        let routes = self.routes.iter().filter(|route| {
            let mut proxies = route.ends.iter().filter(|it| it.is_proxy);
            proxies.any(|it| Some(&it.pod) == client.pod.as_ref())
        });
        let causes: Option<Vec<String>> = routes.map(blocked).collect();
        let cause = causes?.into_iter().next().filter(|_| !client.is_new)?;
        Some(format!("forwards a client of {cause}"))
    }

    fn lost_address(&self, client: &Client) -> Option<String> {
        if let Some(host) = &client.lost {
            let route = self.routes.iter().find(|it| names(host, &it.service));
            return Some(match route.and_then(blocked) {
                Some(cause) => format!("is configured with {cause}"),
                None => format!("is configured with {host}, the address of an old pod"),
            });
        }
        let (server, role) = &client.server;
        let leads_there = |route: &&Route| {
            let mut ends = route.ends.iter().filter(|it| !it.is_proxy);
            ends.any(|it| {
                (&it.pod, it.role) == (server, *role)
                    && client.port.is_none_or(|port| port == it.target)
            })
        };
        let routes = || self.routes.iter().filter(leads_there);
        if client.pod.is_none() {
            // The kubelet's probes come from outside too.
            if client.is_new {
                return None;
            }
            let mut exposed = routes().filter(|it| route::is_exposed(&it.service));
            if let Some(cause) = exposed.find_map(blocked) {
                return Some(format!("is outside the namespace and may use {cause}"));
            }
        }
        // Sentinel and cluster clients ask for the servers' addresses again.
        let discovers = |it: &Route| {
            *role != Role::Sentinel && (self.master().is_cluster() || it.entry.serves_discovery())
        };
        let mut kept = self.routes.iter().filter(|it| it.obstacle.is_none());
        if kept.any(|it| leads_there(&it) || discovers(it)) {
            return None;
        }
        Some(match routes().find_map(blocked) {
            Some(cause) => format!("can only be using {cause}"),
            None => {
                format!("can only be using the IP of pod/{server}, because no Service leads there")
            }
        })
    }
}

fn blocked(route: &Route) -> Option<String> {
    let (name, why) = (&route.entry.name, route.obstacle?);
    Some(format!(
        "service/{name}, which cannot be taken over because {why}"
    ))
}
