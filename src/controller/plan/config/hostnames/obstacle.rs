//! What each stage of a switch between IP addresses and hostnames waits for. Pure.

use duke_core::settings::HOSTNAMES;
use jiff::SignedDuration;

use super::is_exposed_shard;
use crate::{
    api::{
        Reason,
        discovery::{Announce, DiscoveryStatus, request::Request},
    },
    certificate,
    controller::{
        observe::PodFacts,
        plan::{config::settings::encryption, input::view::GroupView},
    },
    kubernetes::kind::{Kind, ObjectId},
    redis_client::cluster::ClusterNode,
    render::announcement::{BY_IP, ENDPOINT_TYPE},
};

/// How long the usual CoreDNS and JVM settings cache a missing name or a former Service's address.
const DNS_CACHE: SignedDuration = SignedDuration::from_secs(30);

/// A reason and a message.
pub(crate) type Obstacle = (Reason, String);

pub(super) fn pending(message: impl Into<String>) -> Obstacle {
    (Reason::HostnamesPending, message.into())
}

/// The certificate lacks a name.
pub(super) fn of_certificate(
    now: &GroupView<'_>,
    request: &Request,
    desired: &DiscoveryStatus,
) -> Option<Obstacle> {
    let desired_tls = now.desired.config.encryption.as_ref();
    let desired_tls = desired_tls.filter(|it| it.is_asked_for)?;
    let hosts = desired.hosts.values().chain(&desired.duke_host);
    let hosts: Vec<String> = hosts.cloned().collect();
    if let Ok(offer) = &desired_tls.offer {
        let missing = certificate::missing_names(&offer.certificate, &hosts).join(", ");
        if !missing.is_empty() && request.has_own_certificate {
            let undo = if is_exposed_shard(now) {
                "remove networking.external"
            } else {
                "set discovery.announce to IP"
            };
            let message = format!(
                "the certificate is not valid for {missing}, so the operator announces no new hostname, \
                 and adds no data pod where clients already use hostnames; add these subject alternative \
                 names, or {undo}"
            );
            return Some((Reason::HostnamesNotCovered, message));
        }
        if !missing.is_empty() {
            return Some(pending(format!(
                "waiting for a certificate for {missing}; if cert-manager issues it, check the Certificate"
            )));
        }
    }
    let present = desired_tls.present.as_ref();
    let is_mounted =
        present.is_some_and(|it| certificate::missing_names(&it.certificate, &hosts).is_empty());
    (!is_mounted).then(|| pending("waiting for the certificate with the hostnames; see TLSReady"))
}

/// A Duke would announce IP addresses while the others announce names.
pub(super) fn of_dukes(now: &GroupView<'_>) -> Option<Obstacle> {
    let mut dukes = now.answering().filter(|_| now.desired.shard.is_none());
    let (pod, _) = dukes.find(|(_, report)| !report.settings.contains_key(HOSTNAMES))?;
    Some(pending(format!(
        "{} runs a release without hostnames; it is replaced unless the Pipeline is paused or its spec pins that image",
        pod.facts.name
    )))
}

/// A name that is not announced yet might not resolve, or a pod has not loaded its certificate.
///
/// DNS caches are waited for only while clients can use IP addresses instead.
pub(super) fn of_new_names(now: &GroupView<'_>, pods: u16, is_relied_on: bool) -> Option<Obstacle> {
    let has_clients = !now.is_fresh() && !now.observed.data.is_empty();
    let mut is_recent = false;
    for ordinal in 0..pods {
        let id = ObjectId {
            kind: Kind::Service,
            name: now.desired.names.pod_service(ordinal),
        };
        let live = now.observed.live.get(&id);
        let Some(live) = live.filter(|it| it.meta().deletion_timestamp.is_none()) else {
            return Some(pending(format!("waiting for {id}; see ObjectsApplied")));
        };
        let created = live.meta().creation_timestamp.as_ref();
        is_recent |= created.is_some_and(|at| now.observed.time.duration_since(at.0) < DNS_CACHE);
    }
    if let Some(pod) = encryption::with_former_files(now).next() {
        return Some(pending(format!(
            "waiting for {pod} to load the certificate"
        )));
    }
    let of_duke = now.silent().find_map(|it| of_silent_pod(&it.facts));
    let seconds = DNS_CACHE.as_secs();
    of_silent_servers(now).or(of_duke).or_else(|| {
        (is_recent && has_clients && !is_relied_on).then(|| {
            pending(format!(
                "hostnames are announced {seconds} s after their Services were created, when DNS caches have expired"
            ))
        })
    })
}

/// A server of a shard would reply `?` in place of an address.
pub(super) fn to_preferring_names(now: &GroupView<'_>) -> Option<Obstacle> {
    let mut peers = now.observed.peers.shards.iter();
    if let Some(peer) = peers.find(|it| it.announce.is_none()) {
        let name = &peer.name;
        return Some(pending(format!("waiting for the hostnames of {name}")));
    }
    let is_nameless = |it: &ClusterNode| it.is_connected && !it.is_failing && !it.has_hostname;
    let (pod, _) = now.servers().find(|(_, report)| {
        let mut views = report.cluster.iter();
        views.any(|it| it.view.nodes.iter().any(is_nameless))
    })?;
    let name = &pod.facts.name;
    Some(pending(format!(
        "waiting for {name} to learn the hostnames of all servers"
    )))
}

/// A server of this shard may still reply with hostnames.
pub(super) fn to_preferring_ips(now: &GroupView<'_>) -> Option<Obstacle> {
    let mut servers = now.servers();
    let named = servers.find(|(_, it)| it.config.get(ENDPOINT_TYPE).is_some_and(|it| it != BY_IP));
    let Some((pod, _)) = named else {
        return of_silent_servers(now);
    };
    let name = &pod.facts.name;
    Some(pending(format!(
        "waiting for {name} to announce IP addresses"
    )))
}

/// Another shard whose servers reply with hostnames.
pub(super) fn announcing_peer<'a>(now: &GroupView<'a>) -> Option<&'a str> {
    let mut peers = now.observed.peers.shards.iter();
    let peer = peers.find(|it| it.announce == Some(Announce::Hostname))?;
    Some(&peer.name)
}

fn of_silent_servers(now: &GroupView<'_>) -> Option<Obstacle> {
    let mut silent = now
        .observed
        .data
        .iter()
        .filter(|it| it.answer.given().is_none());
    silent.find_map(|it| of_silent_pod(&it.facts))
}

/// A ready pod may only have missed one request. Others are not waited for, so that a lost node does not block a scale-up.
fn of_silent_pod(pod: &PodFacts) -> Option<Obstacle> {
    (pod.ready && pod.is_living()).then(|| pending(format!("waiting for {} to respond", pod.name)))
}
