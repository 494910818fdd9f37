//! Switches the addresses that clients receive between pod IPs and hostnames, under load. Pure.
//!
//! A hostname is announced only after its Service exists and every server has a certificate for it. From then on only the
//! spec withdraws it, because clients that verify it could not use an IP address. For the same reason, a new pod waits for its name.
//!
//! ```text
//!  on:   Services and certificate ─▶ hostnames ─▶ shards: prefer them, once every server knows all of them
//!  off:  shards: prefer IPs ─▶ no hostnames, once all shards do ─▶ each Service goes with its pod
//! ```
//!
//! `status.discovery` records the stage.

use duke_core::settings::{HOSTNAMES, Hostnames as DukeHostnames};
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt as _;

use self::obstacle::{Obstacle, pending};
use super::settings;
use crate::{
    api::{
        ConditionType, Reason, Verdict,
        discovery::{Announce, DiscoveryStatus, request::Request},
        label,
    },
    controller::plan::{
        input::{mode::Change, view::GroupView},
        step::{Action, DukeCommand, Step},
    },
    render::{
        announcement,
        service::pod::{self, PodServices},
    },
};

pub(crate) mod delay;
mod external;
mod obstacle;

#[derive(Clone, Debug, Default)]
pub(crate) struct Hostnames {
    /// What Dukes or servers are to announce.
    pub(crate) announced: Option<DiscoveryStatus>,
    /// The next `status.discovery`.
    pub(crate) record: Option<DiscoveryStatus>,
    pub(crate) services: PodServices,
    /// Why the addresses are not as the spec asks.
    pub(crate) obstacle: Option<Obstacle>,
    /// How many data pods may exist, while further ones have no usable hostname.
    pods_max: Option<u16>,
}

impl Hostnames {
    pub(crate) fn plan(now: &GroupView<'_>) -> Self {
        let record = now.observed.status.discovery.clone();
        match &now.desired.discovery.hostnames {
            Some(request) => Self::enable(now, request, record),
            None => Self::disable(now, record),
        }
    }

    /// The obstacle, on the condition that reports it.
    pub(crate) fn finding(&self) -> Option<Verdict> {
        let (reason, message) = self.obstacle.as_ref()?;
        let kind = if *reason == Reason::HostnamesNotCovered {
            ConditionType::TlsReady
        } else {
            ConditionType::ConfigApplied
        };
        Some(Verdict::new(kind, false, *reason, message))
    }

    fn enable(now: &GroupView<'_>, request: &Request, mut record: Option<DiscoveryStatus>) -> Self {
        let ends = now
            .observed
            .data
            .iter()
            .map(|it| it.ordinal.saturating_add(1));
        let pods = ends.fold(now.holders_end(), u16::max);
        let mut desired = desired(now, request, pods);
        let is_external = is_exposed_shard(now);
        let mut unaddressed = None;
        if is_external {
            (desired.hosts, unaddressed) = external::hosts(now, record.as_ref(), pods);
        }
        if let Some(record) = &mut record {
            record
                .hosts
                .retain(|pod, _| desired.hosts.contains_key(pod));
            desired.announce = record.announce;
        }
        let is_complete = unaddressed.is_none() && record.as_ref() == Some(&desired);
        let is_relied_on = record.is_some() || obstacle::announcing_peer(now).is_some();
        let in_dns = if is_external { 0 } else { pods };
        let mut obstacle = unaddressed
            .or_else(|| obstacle::of_certificate(now, request, &desired))
            .or_else(|| obstacle::of_dukes(now))
            .or_else(|| {
                (!is_complete).then(|| obstacle::of_new_names(now, in_dns, is_relied_on))?
            });
        let is_held = is_relied_on && !is_complete && obstacle.is_some();
        if obstacle.is_none() {
            if desired.announce == Announce::Ip {
                obstacle = obstacle::to_preferring_names(now);
            }
            if obstacle.is_none() {
                desired.announce = Announce::Hostname;
            }
            record = Some(desired);
        }
        let named = record.as_ref().map_or(0, |it| it.hosts.len());
        let named = u16::try_from(named).unwrap_or(pods);
        let services = if request.has_pod_services {
            (0..pods).map(|ordinal| (ordinal, None)).collect()
        } else {
            let mut hosts = record.iter().flat_map(|it| it.hosts.values());
            kept_services(now, hosts.any(|it| it.ends_with(&request.domain)))
        };
        Self {
            announced: record.clone(),
            record,
            services,
            obstacle,
            pods_max: is_held.then(|| named.max(now.live_data().unwrap_or_default())),
        }
    }

    fn disable(now: &GroupView<'_>, mut record: Option<DiscoveryStatus>) -> Self {
        let mut obstacle = None;
        if let Some(record) = record.as_mut().filter(|_| now.desired.shard.is_some()) {
            obstacle = obstacle::to_preferring_ips(now);
            if obstacle.is_none() {
                record.announce = Announce::Ip;
                obstacle = obstacle::announcing_peer(now)
                    .map(|peer| pending(format!("waiting for {peer} to announce IP addresses")));
            }
        }
        record.take_if(|_| obstacle.is_none());
        let mut announced = record.clone();
        if let Some(announced) = &mut announced {
            announced.announce = Announce::Ip;
        }
        Self {
            services: kept_services(now, announced.is_some()),
            announced,
            record,
            obstacle,
            pods_max: None,
        }
    }

    /// The number of data pods that may run, of those that the group should have.
    pub(crate) fn limit(&self, pods: u16) -> u16 {
        let max = self.pods_max.filter(|max| *max > 0);
        max.map_or(pods, |max| pods.min(max))
    }

    /// Whether a new shard must not get its first pods yet.
    pub(crate) fn withholds_pods(&self) -> bool {
        self.pods_max == Some(0)
    }

    /// These steps precede the membership lists, which make a new Duke ready and a new server known.
    pub(crate) fn steps(&self, now: &GroupView<'_>) -> Vec<Step> {
        let announced = self.announced.as_ref();
        if announced.is_none() && now.desired.discovery.hostnames.is_some() {
            // The status may have been lost while the names are in use.
            Vec::new()
        } else if now.desired.shard.is_some() {
            server_steps(now, announced)
        } else {
            duke_steps(now, announced)
        }
    }
}

/// Keeps the recorded names on the current pods while the spec is not applied. A shard's servers have them in their files.
pub(crate) fn steps_while_halted(now: &GroupView<'_>) -> Vec<Step> {
    match &now.observed.status.discovery {
        Some(record) if now.desired.shard.is_none() => duke_steps(now, Some(record)),
        Some(_) | None => Vec::new(),
    }
}

/// Whether the hostnames are those of the pods' load balancers.
fn is_exposed_shard(now: &GroupView<'_>) -> bool {
    now.desired.shard.is_some() && !now.desired.discovery.external.is_empty()
}

/// The hostnames of a group with this many data pods.
fn desired(now: &GroupView<'_>, request: &Request, pods: u16) -> DiscoveryStatus {
    let names = &now.desired.names;
    let host = |ordinal| {
        (
            names.pod(ordinal),
            request.host(&names.pod_service(ordinal)),
        )
    };
    let has_sentinel_clients = now.desired.shard.is_none();
    DiscoveryStatus {
        hosts: (0..pods).map(host).collect(),
        duke_host: has_sentinel_clients.then(|| request.host(&names.duke())),
        ..DiscoveryStatus::default()
    }
}

/// Clients may keep a withdrawn hostname indefinitely. Its Service therefore lasts as long as the pod's IP address.
fn kept_services(now: &GroupView<'_>, are_announced: bool) -> PodServices {
    let keep = |service: &Service| {
        let ordinal = pod::ordinal(&now.desired.names, service)?;
        if are_announced {
            return Some((ordinal, None));
        }
        let pod = now.observed.data.iter().find(|it| it.ordinal == ordinal)?;
        let (uid, kept_for) = (&pod.facts.uid, service.annotations().get(label::KEPT_FOR));
        let is_same_pod = kept_for.is_none_or(|it| it == uid);
        is_same_pod.then(|| (ordinal, Some(uid.clone())))
    };
    let live = now.observed.live.values();
    live.filter_map(|it| keep(it.downcast()?)).collect()
}

fn server_steps(now: &GroupView<'_>, announced: Option<&DiscoveryStatus>) -> Vec<Step> {
    let mut steps = Vec::new();
    for (pod, report) in now.servers().filter(|_| now.may(Change::Settings)) {
        for (directive, value) in announcement::directives(announced, &pod.facts.name) {
            if report.config.get(directive).is_some_and(|it| it != value) {
                steps.extend(settings::set(pod, directive, value.to_owned()));
            }
        }
    }
    steps
}

fn duke_steps(now: &GroupView<'_>, announced: Option<&DiscoveryStatus>) -> Vec<Step> {
    let names = announced.map(|it| for_dukes(now, it));
    let value = names.unwrap_or_default().to_string();
    let outdated = now.answering().filter(|(_, report)| {
        let known = report.settings.get(HOSTNAMES);
        now.may(Change::Membership) && known.is_some_and(|it| *it != value)
    });
    let steps = outdated.filter_map(|(pod, _)| {
        let action = Action::Duke(
            pod.address()?,
            DukeCommand::SetDuke {
                option: HOSTNAMES.to_owned(),
                value: value.clone(),
            },
        );
        let why = format!("{} has outdated hostnames", pod.facts.name);
        Some(Step::new(action, why))
    });
    steps.collect()
}

/// A deleted pod keeps its name while the Dukes may still report it, unless a live pod has its address.
fn for_dukes(now: &GroupView<'_>, announced: &DiscoveryStatus) -> DukeHostnames {
    let status = &now.observed.status;
    let master = status.last_master.iter().map(|it| (&it.pod, &it.address));
    let nodes = status.data_nodes.iter().map(|it| (&it.pod, &it.address));
    let recorded = master.chain(nodes);
    let recorded = recorded.map(|(pod, address)| (pod, address.parse().ok()));
    let live = now.observed.data.iter().filter(|it| !it.facts.is_over());
    let all = recorded.chain(live.map(|it| (&it.facts.name, it.address())));
    let named =
        all.filter_map(|(pod, address)| Some((address?, announced.hosts.get(pod)?.clone())));
    DukeHostnames::new(announced.duke_host.clone(), named.collect())
}
