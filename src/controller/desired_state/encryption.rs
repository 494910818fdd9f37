//! Selects a group's certificate, and keeps the active one while the desired one is unusable. Pure, except that new keys are random.
//!
//! Pods never mount a user's Secret. The operator first verifies its content as a client would, and then copies it into a Secret
//! of its own. A Secret that is incomplete, expired, meant for another group or deleted therefore cannot break a working group.

use std::{collections::BTreeSet, fmt, net::IpAddr, sync::Arc};

use duke_core::settings::Encryption;
use jiff::{Timestamp, ToSpan as _};
use k8s_openapi::api::core::v1::{Pod, Secret};

use crate::{
    api::{
        ClientAuth, IssuerRef, Pipeline, Plaintext, Reason, TlsSpec, cert_manager,
        label::Component, names::Names,
    },
    certificate::{self, Authority, Certificate, Fault, Purpose, split},
    controller::observe::{self, PodFacts},
    kubernetes::store::{Caches, named_secret::Reading},
    redis_client::Tls,
    render::tls::{self, Bundle},
};

mod own;

pub use crate::controller::plan::input::tls::{DesiredTls, Offer};

/// How long before a user-supplied certificate expires the operator warns.
const WARNING_HOURS: i64 = 7 * 24;

/// The last known content of a group's TLS Secrets, in case they are deleted or damaged.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Known {
    bundle: Option<Bundle>,
    own: own::Kept,
    /// The last client configuration for connecting to servers.
    client: Option<Tls>,
}

/// The inputs of the decision.
pub struct Facts<'a> {
    /// The names of the group's objects.
    pub names: &'a Names,
    /// Its namespace.
    pub namespace: &'a str,
    /// `spec.tls`.
    pub spec: Option<&'a TlsSpec>,
    /// The Secret that the spec names.
    pub named: &'a Reading,
    /// The Secret that pods mount.
    pub mounted: Option<&'a Secret>,
    /// The Secret with the CA that the operator keeps for the group.
    pub authority: Option<&'a Secret>,
    /// The group's pods.
    pub pods: &'a [Arc<Pod>],
    /// The present time.
    pub now: Timestamp,
}

impl fmt::Debug for Facts<'_> {
    /// Leaves the Secrets out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Facts")
            .field("spec", &self.spec)
            .finish_non_exhaustive()
    }
}

/// The desired TLS state, and how to connect to the group now.
#[derive(Debug)]
pub struct Decision {
    /// The planner's input. `None` if neither the spec nor any pod uses TLS.
    pub desired_tls: Option<DesiredTls>,
    /// The CA to store, if the operator issues the certificate.
    pub authority: Option<Authority>,
    /// The cert-manager issuer, if the spec names one.
    pub issuer: Option<IssuerRef>,
    /// The client configuration for servers that already use TLS.
    pub client: Option<Tls>,
}

/// Selects the certificate. `known` holds the previous result, and is updated.
#[must_use]
pub fn decide(facts: &Facts<'_>, known: &mut Known) -> Decision {
    let (speaking, plain) = by_volume(facts.pods);
    if facts.spec.is_none() && speaking.is_empty() {
        *known = Known::default();
        return Decision {
            desired_tls: None,
            authority: None,
            issuer: None,
            client: None,
        };
    }
    let present = facts.mounted.and_then(Bundle::read);
    let present = present.or_else(|| known.bundle.clone());
    known.bundle.clone_from(&present);
    let is_lost = present.is_none() && !speaking.is_empty();
    let mut authority = None;
    let spec = facts.spec.cloned().unwrap_or_default();
    let name = spec.written_by_others(facts.names);
    let offer = match (facts.spec, &name) {
        // The group needs a certificate until no pod uses TLS any more.
        (None, _) if is_lost && facts.authority.is_some() => {
            own::issue(facts, present.as_ref(), &mut known.own)
        }
        (None, _) => Err((Reason::NotYet, String::new())),
        (Some(_), Some(name)) => read(facts, name),
        (Some(_), None) => own::issue(facts, present.as_ref(), &mut known.own)
            .inspect(|_| authority = known.own.authority()),
    };
    let offered = name.as_deref().zip(offer.as_ref().ok());
    let warning = offered.and_then(|(name, offer)| warning(facts, &spec, name, offer));
    let in_force = present.as_ref().map(|bundle| Offer {
        certificate: bundle.certificate.clone(),
        authorities: bundle.authorities.clone(),
    });
    let shown = in_force.as_ref().or_else(|| offer.as_ref().ok());
    let client =
        (in_force.is_some() || is_lost).then(|| client(facts, shown, plain, &mut known.client));
    let goal = match (facts.spec, spec.plaintext) {
        (None, _) => Encryption::Offered,
        (Some(_), Plaintext::Allowed) => Encryption::Links,
        (Some(_), Plaintext::Denied) => Encryption::Required,
    };
    let is_over = |at: Timestamp| {
        let in_force = in_force.as_ref();
        in_force.is_some_and(|it| try_out(facts, it, ClientAuth::None, at) == Err(Fault::Expired))
    };
    let desired_tls = DesiredTls {
        has_expired: is_over(facts.now),
        is_urgent: is_over(facts.now + WARNING_HOURS.hours()),
        warning,
        offer,
        client_auth: spec.client_auth,
        goal,
        present,
        is_asked_for: facts.spec.is_some(),
        speaking,
    };
    Decision {
        desired_tls: Some(desired_tls),
        authority,
        issuer: spec.issuer_ref,
        client,
    }
}

/// A warning with a remedy, if the externally managed certificate in the Secret `name` expires soon.
fn warning(facts: &Facts<'_>, spec: &TlsSpec, name: &str, offer: &Offer) -> Option<String> {
    let at = facts.now + WARNING_HOURS.hours();
    if try_out(facts, offer, spec.client_auth, at) != Err(Fault::Expired) {
        return None;
    }
    let remedy = match &spec.issuer_ref {
        Some(_) => see_certificate(facts),
        None => "renew it".to_owned(),
    };
    Some(format!(
        "tls.crt of Secret/{name}, or its CA, expires within a week; {remedy}"
    ))
}

/// The operator's TLS client for a group. Without a certificate, it can reach only the `plain` pods, which do not use TLS yet.
fn client(
    facts: &Facts<'_>,
    shown: Option<&Offer>,
    plain: BTreeSet<IpAddr>,
    known: &mut Option<Tls>,
) -> Tls {
    let Some(Offer {
        certificate,
        authorities,
    }) = shown
    else {
        return Tls::without_certificate(plain);
    };
    let hosts = certificate::peer_names(certificate, facts.names, facts.namespace);
    let same = known.take();
    let same = same.filter(|tls| tls.is_of(certificate, authorities, &hosts));
    *known = same.or_else(|| Tls::new(certificate, authorities, &hosts, BTreeSet::new()).ok());
    match known {
        Some(tls) => tls.beside(plain),
        None => Tls::without_certificate(plain),
    }
}

impl Decision {
    /// A copy of the Pipeline whose `spec.tls` is set exactly if its pods should mount a certificate now.
    #[must_use]
    pub(super) fn in_pods(&self, pipeline: &Pipeline, has_served: bool) -> Pipeline {
        let desired_tls = self.desired_tls.as_ref();
        let in_pods =
            desired_tls.is_some_and(|desired_tls| desired_tls.belongs_in_pods(has_served));
        let mut pipeline = pipeline.clone();
        if pipeline.spec.tls.is_none() || !in_pods {
            (pipeline.spec.tls, pipeline.spec.internal_tls) = (None, Some(in_pods));
        }
        pipeline
    }
}

/// Decides a Pipeline's TLS state from the mounted Secret and the Secret with the group's CA.
pub(super) fn of(
    pipeline: &Pipeline,
    caches: &Caches,
    names: &Names,
    [mounted, authority]: &[Option<Arc<Secret>>; 2],
    known: &mut Known,
    now: Timestamp,
) -> Decision {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let spec = pipeline.spec.group_tls();
    let facts = Facts {
        names,
        namespace,
        spec: spec.as_ref(),
        named: &named_certificate(pipeline, caches, names),
        mounted: mounted.as_deref(),
        authority: authority.as_deref(),
        pods: &all_pods(caches, namespace, names),
        now,
    };
    decide(&facts, known)
}

/// Reads the Secret with the certificate that a user or cert-manager provides.
fn named_certificate(pipeline: &Pipeline, caches: &Caches, names: &Names) -> Reading {
    let tls = pipeline.spec.tls.as_ref();
    let Some(name) = tls.and_then(|tls| tls.written_by_others(names)) else {
        return Reading::Unread;
    };
    let metadata = &pipeline.metadata;
    let key = [&metadata.namespace, &metadata.name].map(|part| part.clone().unwrap_or_default());
    let [namespace, pipeline] = key;
    caches.named_secrets.get(&(namespace, pipeline), &name)
}

fn all_pods(caches: &Caches, namespace: &str, names: &Names) -> Vec<Arc<Pod>> {
    let kinds = [Component::Data, Component::Duke].into_iter();
    kinds
        .flat_map(|kind| observe::pods(caches, namespace, names, kind))
        .collect()
}

/// The uids of the pods that mount the TLS volume, and the addresses of those that do not.
fn by_volume(pods: &[Arc<Pod>]) -> (BTreeSet<String>, BTreeSet<IpAddr>) {
    let has_volume = |pod: &Pod| {
        let spec = pod.spec.as_ref();
        let mut volumes = spec
            .into_iter()
            .flat_map(|spec| spec.volumes.iter().flatten());
        volumes.any(|volume| volume.name == tls::VOLUME)
    };
    let (mut speaking, mut plain) = (BTreeSet::new(), BTreeSet::new());
    for pod in pods {
        let Some(facts) = PodFacts::of(pod) else {
            continue;
        };
        if has_volume(pod) {
            speaking.insert(facts.uid);
        } else if !facts.is_over() {
            plain.extend(facts.ip);
        }
    }
    (speaking, plain)
}

/// The remedy when cert-manager does not issue or renew the certificate.
fn see_certificate(facts: &Facts<'_>) -> String {
    let (name, namespace) = (facts.names.data(), facts.namespace);
    format!("check cert-manager's progress with kubectl describe certificate {name} -n {namespace}")
}

/// Whether cert-manager wrote the Secret for this issuer. A Secret from an earlier issuer or group remains until cert-manager
/// overwrites it.
fn is_issued_by(secret: &Secret, issuer: &IssuerRef) -> bool {
    let annotations = secret.metadata.annotations.as_ref();
    let says = |name: &str, value: &String| {
        let key = format!("{}/issuer-{name}", cert_manager::GROUP);
        annotations.and_then(|all| all.get(&key)) == Some(value)
    };
    let IssuerRef { name, kind, group } = issuer;
    says("name", name) && says("kind", kind) && says("group", group)
}

/// Reads and verifies the certificate in an externally managed Secret.
fn read(facts: &Facts<'_>, name: &str) -> Result<Offer, (Reason, String)> {
    let unusable = |why: String| (Reason::CertificateUnusable, why);
    let issuer = facts.spec.and_then(|spec| spec.issuer_ref.as_ref());
    let is_awaited = issuer.is_some_and(|issuer| match facts.named {
        Reading::Missing => true,
        Reading::Found(secret) => !is_issued_by(secret, issuer),
        Reading::Unread | Reading::Refused(_) => false,
    });
    if is_awaited {
        let remedy = see_certificate(facts);
        let why =
            format!("cert-manager has not written Secret/{name} for this issuer yet; {remedy}");
        return Err((Reason::NotYet, why));
    }
    let secret = match facts.named {
        Reading::Unread => {
            return Err((
                Reason::NotYet,
                format!("the operator is reading Secret/{name}"),
            ));
        }
        Reading::Missing => {
            return Err(unusable(format!(
                "Secret/{name}, referenced by spec.tls.secretName, does not exist; create it, or \
                 correct the name"
            )));
        }
        Reading::Refused(words) => {
            return Err(unusable(format!(
                "Secret/{name} with the group's certificate cannot be read ({words}); check that the \
                 operator may list and watch Secrets"
            )));
        }
        Reading::Found(secret) => secret,
    };
    let key = |key: &str| {
        tls::text(secret, key).ok_or_else(|| {
            unusable(format!(
                "Secret/{name}: key {key} is missing or is not text; provide it in PEM format"
            ))
        })
    };
    let offer = Offer {
        certificate: Certificate {
            chain: key(tls::CERTIFICATE)?,
            key: key(tls::KEY)?,
        },
        authorities: split(&key(tls::AUTHORITY)?),
    };
    let client_auth = facts.spec.map(|spec| spec.client_auth).unwrap_or_default();
    match try_out(facts, &offer, client_auth, facts.now) {
        Ok(()) => Ok(offer),
        Err(fault) => Err(unusable(format!("Secret/{name}: {fault}"))),
    }
}

fn try_out(
    facts: &Facts<'_>,
    offer: &Offer,
    client_auth: ClientAuth,
    at: Timestamp,
) -> Result<(), Fault> {
    let purpose = Purpose {
        names: &facts.names.own_hosts(facts.namespace),
        is_shown: client_auth != ClientAuth::None,
        at,
    };
    certificate::check(&offer.certificate, &offer.authorities, &purpose)
}

#[cfg(test)]
mod tests;
