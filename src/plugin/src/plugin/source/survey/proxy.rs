//! Finds the proxies in front of a deployment's members, which are its servers and Sentinels. A proxy can run in a member's pod or in a
//! separate one.
//!
//! An application also connects to the members and has their Services in its configuration. Only the port sets a proxy apart: it
//! answers with a member's run ID. A port that does not answer counts too if it has the servers' port number, because a proxy without a
//! backend is silent.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, stream};
use k8s_openapi::api::core::v1::{Pod, ServicePort};
use kube::ResourceExt as _;

use super::{
    CONNECTS_AT_ONCE, Objects,
    address::{Addresses, names},
    credentials, material,
    member::{self, Member, Role},
    route::{self, Proxy, Route, workload},
    session::has_ip,
    tunnel::Connection,
};
use crate::{api::REDIS_PORT, plugin::cluster::Cluster, redis_client::info::Info};

/// What a cluster's bus adds to the server's port.
const BUS_OFFSET: u16 = 10_000;

/// How a port answers.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Answer {
    /// With the run ID of a member in this role, and whether by TLS.
    Member(Role, bool),
    /// Like a server, but not as a member.
    Other,
    Silent,
}

/// A port that a Service leads to, and that is no member's.
#[derive(Debug)]
pub(super) struct Candidate<'a> {
    pub(super) pod: &'a Pod,
    pub(super) port: u16,
    /// Whether it has the number of a server's port, in the pod or in a Service.
    has_servers_port: bool,
    is_sidecar: bool,
    /// Whether a pod of its workload is connected to a member.
    is_client: bool,
}

impl Candidate<'_> {
    /// Whether to connect to it. `refers` is whether its configuration has the address of a member.
    pub(super) const fn is_plausible(&self, refers: bool) -> bool {
        self.is_sidecar || self.is_client || refers
    }

    pub(super) fn proxy(&self, refers: bool, answer: Answer) -> Option<Proxy> {
        let (role, is_tls) = match answer {
            Answer::Member(role, is_tls) => (role, is_tls),
            // No application is silent on the servers' port, but a proxy without a backend is.
            Answer::Silent if self.has_servers_port && (refers || self.is_sidecar) => {
                (Role::Master, false)
            }
            Answer::Silent | Answer::Other => return None,
        };
        Some(Proxy {
            workload: workload(self.pod),
            port: self.port,
            role,
            is_tls,
            is_opaque: answer == Answer::Silent && (self.is_client || self.is_sidecar),
        })
    }
}

/// Whether a Service declares that a port speaks another protocol. Asking it could cost seconds.
fn is_declared_other(port: &ServicePort) -> bool {
    let mut words = port.name.iter().chain(&port.app_protocol);
    route::is_monitoring(port)
        || port.protocol.as_deref().is_some_and(|it| it != "TCP")
        || [80, 443].contains(&port.port)
        || words.any(|word| ["grpc", "http"].iter().any(|it| word.starts_with(it)))
}

/// One pod for each workload and port.
pub(super) fn candidates<'a>(objects: &'a Objects, members: &[Member]) -> Vec<Candidate<'a>> {
    let servers = members.iter().filter(|it| it.role != Role::Sentinel);
    let numbers = servers.flat_map(|it| it.ports().into_keys());
    let numbers: BTreeSet<i32> = numbers.chain([REDIS_PORT]).map(i32::from).collect();
    let sessions = members.iter().flat_map(|it| &it.sessions);
    let ips: BTreeSet<_> = sessions.filter(|it| !it.is_peer).map(|it| it.ip).collect();
    let clients = objects.pods.iter();
    let clients = clients.filter(|pod| ips.iter().any(|it| has_ip(pod, *it)));
    let clients: BTreeSet<String> = clients.map(workload).collect();
    let mut found = BTreeMap::new();
    let services = objects.services.iter();
    for (port, pod, target) in services.flat_map(|it| route::targets(it, &objects.pods)) {
        let name = workload(pod);
        let own: Vec<&Member> = members
            .iter()
            .filter(|it| workload(&it.pod) == name)
            .collect();
        let is_known = own.iter().any(|member| {
            let bus = target
                .checked_sub(BUS_OFFSET)
                .filter(|_| member.is_cluster());
            let ports = member.ports();
            ports.contains_key(&target) || bus.is_some_and(|it| ports.contains_key(&it))
        });
        if is_known || is_declared_other(port) {
            continue;
        }
        let is_client = clients.contains(&name);
        let candidate = found.entry((name, target)).or_insert_with(|| Candidate {
            pod,
            port: target,
            has_servers_port: numbers.contains(&target.into()),
            is_sidecar: !own.is_empty(),
            is_client,
        });
        candidate.has_servers_port |= numbers.contains(&port.port);
    }
    found.into_values().collect()
}

/// Whether a configuration has the host and port of a server or Sentinel.
pub(super) fn refers(addresses: &Addresses, members: &[Member], direct: &[Route]) -> bool {
    let is_member = |ip| members.iter().any(|it| has_ip(&it.pod, ip));
    addresses.with_port().any(|host| {
        host.parse().is_ok_and(is_member) || direct.iter().any(|it| names(host, &it.service))
    })
}

pub(super) async fn find(cluster: &Cluster, objects: &Objects, members: &[Member]) -> Vec<Proxy> {
    let direct = &route::all(objects, members, &[]);
    let all = &Vec::from_iter(members);
    let checks = candidates(objects, members)
        .into_iter()
        .map(|it| async move {
            let texts = material::read_without_secrets(cluster, it.pod).await;
            let refers = refers(&Addresses::of(&texts.unwrap_or_default()), members, direct);
            if !it.is_plausible(refers) {
                return None;
            }
            let answer = Box::pin(ask(cluster, it.pod, it.port, all)).await;
            it.proxy(refers, answer)
        });
    let found: Vec<_> = stream::iter(checks)
        .buffered(CONNECTS_AT_ONCE)
        .collect()
        .await;
    found.into_iter().flatten().collect()
}

/// Asks a port for its run ID. It gets the master's login only if it has answered `PING` like a server, and demands one.
pub(super) async fn ask(cluster: &Cluster, pod: &Pod, port: u16, members: &[&Member]) -> Answer {
    let Some(master) = members.iter().find(|it| it.role == Role::Master) else {
        return Answer::Silent;
    };
    let certificates = credentials::certificates(&master.texts);
    for is_tls in master.ports().into_values().collect::<BTreeSet<bool>>() {
        let tls = certificates.as_ref().filter(|_| is_tls);
        let opened = Connection::open(cluster, &pod.name_any(), port, tls).await;
        if let Ok(Some(mut connection)) = opened {
            let id = run_id(&mut connection, master).await;
            let member = members.iter().find(|it| Some(it.run_id()) == id.as_deref());
            return member.map_or(Answer::Other, |it| Answer::Member(it.role, tls.is_some()));
        }
    }
    Answer::Silent
}

async fn run_id(connection: &mut Connection, master: &Member) -> Option<String> {
    let mut reply = connection.call::<String>(&["INFO", "server"]).await.ok()?;
    if reply.is_err() && master.login.is_some() {
        member::authenticate(connection, master.login.as_ref())
            .await
            .ok()?;
        reply = connection.call(&["INFO", "server"]).await.ok()?;
    }
    Some(Info::parse(&reply.ok()?).text("run_id").to_owned())
}

/// The pods besides the members' that must stop with them: those behind the Services that move, and any that rewrites their selectors.
pub(super) fn pods(objects: &Objects, members: &[Member], routes: &[Route]) -> Vec<Pod> {
    let moving = || routes.iter().filter(|it| it.obstacle.is_none());
    let is_part = |pod: &&Pod| {
        let (name, alone) = (pod.name_any(), std::slice::from_ref(*pod));
        let is_end = moving().any(|route| route.ends.iter().any(|it| it.pod == name));
        let is_selected = moving().any(|it| route::selected(&it.service, alone).next().is_some());
        members.iter().all(|it| it.name() != name)
            && (is_end || (is_selected && writes_selectors(pod)))
    };
    objects.pods.iter().filter(is_part).cloned().collect()
}

/// Whether a pod's script keeps a Service pointed at the master. It would take that Service back from the group.
fn writes_selectors(pod: &Pod) -> bool {
    let containers = pod.spec.iter().flat_map(|it| &it.containers);
    let mut words = containers.flat_map(|it| it.command.iter().chain(&it.args).flatten());
    words.any(|it| it.contains("kubectl") && it.contains("selector"))
}
