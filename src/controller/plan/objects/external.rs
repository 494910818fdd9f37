//! External access: when Services may be created, which addresses Dukes return, and the condition `Exposed`. Pure.

use std::{collections::BTreeMap, net::SocketAddr};

use duke_core::ExternalAddress;

use crate::{
    api::{
        ConditionStatus, ConditionType, ExternalEndpoint, Reason, Verdict, access::ClientAccess,
        external::Target,
    },
    certificate::{self, Fault, Purpose},
    controller::plan::{
        config::{hostnames::delay::delayed, settings::encryption},
        input::{mode::Change, view::GroupView},
        step::{Action, DukeCommand, Step},
    },
    kubernetes::kind::{Kind, ObjectId},
    render::{
        announcement::{BY_IP, ENDPOINT_TYPE, HOSTNAME},
        service::external::lacks_address,
    },
};

/// Why `Exposed` is false.
type Shortcoming = (Reason, String);

/// The external Services that must not be created yet, because a server accepts clients without a password.
pub(crate) fn withheld(now: &GroupView<'_>) -> Vec<ObjectId> {
    if is_passwordless(now) {
        missing_services(now)
    } else {
        Vec::new()
    }
}

fn is_passwordless(now: &GroupView<'_>) -> bool {
    let desired = now.desired.credentials.clients.as_ref();
    let mut servers = now
        .observed
        .data
        .iter()
        .filter_map(|pod| pod.answer.given());
    desired.is_some_and(|it| it.access == ClientAccess::Open)
        || servers.any(|server| {
            let logins = server.logins.as_ref();
            logins.is_none_or(|it| it.clients == ClientAccess::Open)
        })
}

fn missing_services(now: &GroupView<'_>) -> Vec<ObjectId> {
    let ids = now.desired.discovery.external.iter().map(|name| ObjectId {
        kind: Kind::Service,
        name: name.clone(),
    });
    ids.filter(|id| !now.observed.live.contains_key(id))
        .collect()
}

/// Updates the Dukes that have an external port. These steps precede the membership list, which makes a new Duke ready.
pub(crate) fn steps(now: &GroupView<'_>) -> Vec<Step> {
    let addresses = addresses(now);
    let outdated = now.answering().filter(|(_, report)| {
        let known = report.external.as_ref();
        now.may(Change::Membership) && known.is_some_and(|known| *known != addresses)
    });
    let steps = outdated.filter_map(|(pod, _)| {
        let action = Action::Duke(
            pod.address()?,
            DukeCommand::TellExternal {
                addresses: addresses.clone(),
            },
        );
        let why = format!("{} has outdated external addresses", pod.facts.name);
        Some(Step::new(action, why))
    });
    steps.collect()
}

fn addresses(now: &GroupView<'_>) -> BTreeMap<SocketAddr, ExternalAddress> {
    let entry = |endpoint: ExternalEndpoint| {
        let name = endpoint.pod?;
        let mut pods = now.observed.data.iter();
        let pod = pods.find(|pod| pod.facts.name == name && !pod.facts.is_over())?;
        let address = ExternalAddress {
            host: endpoint.host,
            port: endpoint.port,
            tls_port: endpoint.tls_port,
        };
        Some((pod.address()?, address))
    };
    now.external_endpoints()
        .into_iter()
        .filter_map(entry)
        .collect()
}

/// The condition `Exposed`, if the spec asks for external access.
pub(crate) fn verdict(now: &GroupView<'_>) -> Option<Verdict> {
    if now.desired.discovery.external.is_empty() {
        return None;
    }
    let endpoints = now.external_endpoints();
    let shortcoming = of_services(now, &endpoints)
        .or_else(|| of_certificate(now, &endpoints))
        .or_else(|| {
            Some((
                Reason::AddressPending,
                delayed(now).into_iter().next()?.message,
            ))
        })
        .or_else(|| of_dukes(now))
        .or_else(|| of_shard(now, &endpoints));
    let truth = shortcoming.is_none().into();
    let exposed = || "all external Services have an address".to_owned();
    let (reason, message) = shortcoming.unwrap_or_else(|| (Reason::AsWanted, exposed()));
    Some(Verdict {
        kind: ConditionType::Exposed,
        truth,
        reason,
        message,
    })
}

fn of_services(now: &GroupView<'_>, endpoints: &[ExternalEndpoint]) -> Option<Shortcoming> {
    if let Some(id) = missing_services(now).first() {
        let message = if is_passwordless(now) {
            format!("{id} is created once all servers require a password; see CredentialsApplied")
        } else {
            format!("{id} does not exist yet; see ObjectsApplied")
        };
        return Some((Reason::NotYet, message));
    }
    let mut desired = now.desired.discovery.external.iter();
    let name = desired.find(|name| endpoints.iter().all(|it| it.service != **name))?;
    let mut message = lacks_address(name);
    if now.desired.shard.is_none() {
        message += ", or use type NodePort if the cluster has no load balancer controller";
    }
    Some((Reason::AddressPending, message))
}

/// A shard's servers do not redirect clients to the external addresses yet.
fn of_shard(now: &GroupView<'_>, endpoints: &[ExternalEndpoint]) -> Option<Shortcoming> {
    now.desired.shard.as_ref()?;
    if now.servers().next().is_none() {
        return Some((Reason::NotYet, "no server is running".to_owned()));
    }
    let (pod, _) = now.servers().find(|(pod, report)| {
        let mut own = endpoints.iter();
        let own = own.find(|it| it.pod.as_ref() == Some(&pod.facts.name));
        own.is_some_and(|it| report.config.get(HOSTNAME) != Some(&it.host))
            || report
                .config
                .get(ENDPOINT_TYPE)
                .is_none_or(|it| it == BY_IP)
    })?;
    let name = &pod.facts.name;
    let message = format!("{name} does not announce external addresses yet; see ConfigApplied");
    Some((Reason::NotYet, message))
}

fn of_certificate(now: &GroupView<'_>, endpoints: &[ExternalEndpoint]) -> Option<Shortcoming> {
    let desired_tls = now
        .desired
        .config
        .encryption
        .as_ref()
        .filter(|it| it.is_asked_for)?;
    let mut hosts: Vec<String> = endpoints.iter().map(|it| it.host.clone()).collect();
    hosts.dedup();
    let lacks = |certificate, authorities, host: &String| {
        let purpose = Purpose {
            names: std::slice::from_ref(host),
            is_shown: false,
            at: now.observed.time,
        };
        let checked = certificate::check(certificate, authorities, &purpose);
        matches!(checked, Err(Fault::OtherName(_)))
    };
    if let Ok(offer) = &desired_tls.offer {
        hosts.retain(|host| lacks(&offer.certificate, &offer.authorities, host));
        if !hosts.is_empty() {
            let message = format!(
                "the certificate is not valid for {}; add these subject alternative names, or wait \
                 for cert-manager if it issues the certificate",
                hosts.join(", ")
            );
            return Some((Reason::CertificateUnusable, message));
        }
    }
    let is_pending = encryption::verdict(now)?.truth != ConditionStatus::True;
    let message = "waiting for TLS; see TLSReady";
    is_pending.then(|| (Reason::NotYet, message.to_owned()))
}

fn of_dukes(now: &GroupView<'_>) -> Option<Shortcoming> {
    let service = Target::Sentinel.service(&now.desired.names);
    let is_pending = now.desired.discovery.external.contains(&service)
        && now.answering().any(|(_, report)| report.external.is_none());
    let message = "the Dukes open their external port in a rolling update; see Updated";
    is_pending.then(|| (Reason::RestartPending, message.to_owned()))
}
