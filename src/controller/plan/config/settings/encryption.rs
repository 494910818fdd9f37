//! Turns TLS on and off, and rotates certificates, without breaking the group's connections. Pure.
//!
//! The Secret that pods mount records the active mode. It advances one stage at a time, and only after all servers and Dukes have
//! applied the previous stage:
//!
//! | Mode | Servers | Dukes | Advances, if the spec asks for more |
//! |---|---|---|---|
//! | `offered` | listen on both ports | connect to servers in plaintext | when all have loaded the certificate |
//! | `links` | replicate over TLS | use TLS for all connections | when no replica uses plaintext |
//! | `required` | close the plaintext port | refuse plaintext clients | – |
//!
//! Turning TLS off takes the same stages in reverse. A certificate from another CA takes three steps: all pods trust both CAs,
//! the certificate is replaced, and the old CA is dropped. Client certificates are required only once replicas and Dukes, which
//! are clients too, have one that they can present.
//!
//! In a certificate's last week, the operator does not wait for pods that are neither responding nor Ready. After its expiry it
//! waits for no unresponsive pod, because servers and Dukes that require client certificates reject the operator until it has a
//! new one.

use duke_core::settings::Encryption;

use crate::{
    api::{ClientAuth, ConditionStatus, ConditionType, REDIS_TLS_PORT, Reason, Verdict},
    certificate::Certificate,
    controller::{
        observe::{DataPod, DukePod, MainContainer, Phase, PodFacts},
        plan::{
            input::{tls::DesiredTls, view::GroupView},
            step::{Action, DukeCommand, ServerCommand, Step},
        },
        state::ReconcileState,
    },
    redis_client::{
        duke::DukeReport,
        node::{NodeReport, Role},
    },
    render::tls::{self, Bundle},
};

/// The server directive, and the Duke field, that shows whether clients must present a certificate.
const ASKS: &str = "tls-auth-clients";
/// The server directive that shows which certificate is loaded.
const OWN: &str = "tls-cert-file";

/// The desired content of the mounted Secret. `None` while there is no certificate.
#[must_use]
pub fn decide(now: &GroupView<'_>) -> Option<Bundle> {
    let desired_tls = now.desired.config.encryption.as_ref()?;
    let Some(present) = &desired_tls.present else {
        return desired_tls.first(stage(now, desired_tls)?);
    };
    // No pod relies on TLS in a new group whose servers do not start, and their image may be unable to use it.
    let is_unused = now.is_fresh() && servers(now, desired_tls).all(|(_, report)| report.is_none());
    if is_unused && !desired_tls.is_asked_for {
        return Some(at(present, Encryption::Offered));
    }
    let next = next(now, desired_tls, present);
    let (certificate, authorities) = rotate(now, desired_tls, present);
    Some(Bundle {
        certificate,
        authorities,
        client_auth: client_auth(now, desired_tls, present),
        encryption: if is_in_force(now, desired_tls, next) {
            next
        } else {
            present.encryption
        },
    })
}

/// The mode for a group whose mounted Secret is missing. `None` while servers are running and none reports its mode, because they
/// keep using what they have loaded.
fn stage(now: &GroupView<'_>, desired_tls: &DesiredTls) -> Option<Encryption> {
    let runs = |pod: &DataPod| pod.facts.main == MainContainer::Running;
    let mut running = servers(now, desired_tls)
        .filter(|(pod, _)| runs(pod))
        .peekable();
    // With no server running, there is nothing to wait for.
    if now.is_fresh() || running.peek().is_none() {
        let all = everybody_speaks(now, desired_tls);
        return Some(if all {
            desired_tls.goal
        } else {
            Encryption::Offered
        });
    }
    let relied_on = running.filter_map(|(_, report)| {
        let config = &report?.config;
        let [port, replication] = ["port", "tls-replication"].map(|name| config.get(name));
        Some(tls::relied_on(port?, replication?))
    });
    relied_on.max()
}

/// The mode that follows the present one.
fn next(now: &GroupView<'_>, desired_tls: &DesiredTls, present: &Bundle) -> Encryption {
    if !everybody_speaks(now, desired_tls) {
        return Encryption::Offered;
    }
    match (present.encryption, desired_tls.goal) {
        (Encryption::Offered, Encryption::Links | Encryption::Required)
            if have_read(now, desired_tls, present) =>
        {
            Encryption::Links
        }
        // Clients cannot verify the generated certificate that serves while the user's own is missing.
        (Encryption::Links, Encryption::Required) if desired_tls.offer.is_ok() => {
            Encryption::Required
        }
        (Encryption::Links, Encryption::Offered) => Encryption::Offered,
        (Encryption::Required, Encryption::Links | Encryption::Offered) => Encryption::Links,
        (present, _) => present,
    }
}

/// The client authentication to apply now.
fn client_auth(now: &GroupView<'_>, desired_tls: &DesiredTls, present: &Bundle) -> ClientAuth {
    if !desired_tls.is_asked_for {
        return present.client_auth;
    }
    // Only the offered certificate was verified for use as a client certificate.
    let offer = desired_tls.offer.as_ref().ok();
    let is_shown = offer.is_some_and(|offer| offer.certificate == present.certificate);
    if desired_tls.client_auth <= present.client_auth
        || (is_shown && have_read(now, desired_tls, present))
    {
        desired_tls.client_auth
    } else {
        present.client_auth
    }
}

/// The certificate and CAs for the next step of a rotation.
fn rotate(
    now: &GroupView<'_>,
    desired_tls: &DesiredTls,
    present: &Bundle,
) -> (Certificate, Vec<String>) {
    let Bundle {
        certificate,
        authorities,
        ..
    } = present.clone();
    let Ok(offer) = &desired_tls.offer else {
        return (certificate, authorities);
    };
    let new: Vec<String> = offer
        .authorities
        .iter()
        .filter(|one| !authorities.contains(one))
        .cloned()
        .collect();
    // The next certificate may be unusable as a client certificate, so wait until no pod requires one.
    let is_asked =
        present.client_auth != ClientAuth::None || !unaware(now, desired_tls, present).is_empty();
    let is_trusted =
        if desired_tls.client_auth == ClientAuth::None && is_asked && !desired_tls.has_expired {
            false
        } else if new.is_empty() {
            // A single CA is the issuer of the active certificate, so all pods trust it already.
            authorities.len() == 1 || have_read(now, desired_tls, present)
        } else {
            desired_tls.has_expired && !does_anybody_answer(now, desired_tls)
        };
    let authorities = [authorities, new].concat();
    if !is_trusted {
        return (certificate, authorities);
    }
    if certificate != offer.certificate {
        return (offer.certificate.clone(), authorities);
    }
    (certificate, offer.authorities.clone())
}

fn serving<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a PodFacts> {
    let (data, dukes, time) = (
        now.observed.data.iter(),
        now.observed.dukes.iter(),
        now.observed.time,
    );
    let all = data
        .map(|pod| &pod.facts)
        .chain(dukes.map(|pod| &pod.facts));
    all.filter(move |facts| facts.may_serve(time))
}

fn everybody_speaks(now: &GroupView<'_>, desired_tls: &DesiredTls) -> bool {
    serving(now).all(|facts| desired_tls.speaking.contains(&facts.uid))
}

/// The running data pods that mount the certificate, with their reports.
fn servers<'a>(
    now: &GroupView<'a>,
    desired_tls: &DesiredTls,
) -> impl Iterator<Item = (&'a DataPod, Option<&'a NodeReport>)> {
    let data = now.observed.data.iter();
    data.filter(|pod| pod.facts.is_running() && desired_tls.speaking.contains(&pod.facts.uid))
        .map(|pod| (pod, pod.answer.given()))
}

/// The running Dukes that mount the certificate, with their reports.
fn dukes<'a>(
    now: &GroupView<'a>,
    desired_tls: &DesiredTls,
) -> impl Iterator<Item = (&'a DukePod, Option<&'a DukeReport>)> {
    let dukes = now.observed.dukes.iter();
    dukes
        .filter(|pod| pod.facts.is_running() && desired_tls.speaking.contains(&pod.facts.uid))
        .map(|pod| (pod, pod.answer.given()))
}

fn does_anybody_answer(now: &GroupView<'_>, desired_tls: &DesiredTls) -> bool {
    servers(now, desired_tls).any(|(_, report)| report.is_some())
        || dukes(now, desired_tls).any(|(_, report)| report.is_some())
}

/// The pods to wait for: those that have not loaded the present certificate and CAs, or do not respond.
fn behind<'a>(now: &GroupView<'a>, desired_tls: &DesiredTls, present: &Bundle) -> Vec<&'a str> {
    let servers = servers(now, desired_tls).filter(|(_, report)| report.is_none());
    let dukes = dukes(now, desired_tls).filter(|(_, report)| report.is_none());
    let silent = servers
        .map(|(pod, _)| &pod.facts)
        .chain(dukes.map(|(pod, _)| &pod.facts))
        .chain(starting(now, desired_tls, present));
    // A Ready pod may only have missed one query.
    let is_awaited =
        |facts: &&PodFacts| !desired_tls.has_expired && (facts.ready || !desired_tls.is_urgent);
    let mut behind = with_another_certificate(now, desired_tls, present);
    behind.extend(silent.filter(is_awaited).map(|facts| facts.name.as_str()));
    behind
}

/// The data pods that are scheduled but not running, during a certificate change. Their servers may start with files that were
/// mounted before the image was pulled.
fn starting<'a>(
    now: &GroupView<'a>,
    desired_tls: &DesiredTls,
    present: &Bundle,
) -> Vec<&'a PodFacts> {
    let is_changed = desired_tls.offer.as_ref().is_ok_and(|offer| {
        offer.certificate != present.certificate || offer.authorities != present.authorities
    });
    let is_starting = |facts: &&PodFacts| {
        let has_files = facts.node.is_some() && desired_tls.speaking.contains(&facts.uid);
        is_changed && has_files && facts.phase == Phase::Pending && !facts.terminating
    };
    let all = now.observed.data.iter().map(|pod| &pod.facts);
    all.filter(is_starting).collect()
}

/// The responding pods that have loaded another certificate or other CAs.
fn with_another_certificate<'a>(
    now: &GroupView<'a>,
    desired_tls: &DesiredTls,
    present: &Bundle,
) -> Vec<&'a str> {
    let files = present.files();
    let path = files.iter().find(|(name, _)| *name == OWN);
    let path = path.map(|(_, path)| path);
    let servers = servers(now, desired_tls)
        .filter(|(_, report)| report.is_some_and(|report| report.config.get(OWN) != path))
        .map(|(pod, _)| pod.facts.name.as_str());
    let dukes = dukes(now, desired_tls)
        .filter(|(_, report)| report.is_some_and(|report| Some(&report.certificate) != path))
        .map(|(pod, _)| pod.facts.name.as_str());
    servers.chain(dukes).collect()
}

/// The pods whose client authentication differs from the Secret. Older Dukes do not report theirs.
fn unaware<'a>(now: &GroupView<'a>, desired_tls: &DesiredTls, present: &Bundle) -> Vec<&'a str> {
    let switches = present.switches();
    let desired = switches.iter().find(|(name, _)| *name == ASKS);
    let differs = |told: Option<&String>| {
        told.is_some_and(|told| !told.is_empty() && desired.is_some_and(|(_, value)| value != told))
    };
    let servers =
        servers(now, desired_tls).filter_map(|(pod, report)| Some((&pod.facts, &report?.config)));
    let dukes =
        dukes(now, desired_tls).filter_map(|(pod, report)| Some((&pod.facts, &report?.settings)));
    let all = servers
        .chain(dukes)
        .filter(|(_, told)| differs(told.get(ASKS)));
    all.map(|(facts, _)| facts.name.as_str()).collect()
}

/// The names of the pods that report that they have not loaded the current Secret.
pub fn with_former_files<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a str> {
    let desired_tls = now.desired.config.encryption.as_ref();
    let found = desired_tls.and_then(|desired_tls| {
        let present = desired_tls.present.as_ref()?;
        let told = with_another_certificate(now, desired_tls, present);
        Some([told, unaware(now, desired_tls, present)])
    });
    found.into_iter().flatten().flatten()
}

fn have_read(now: &GroupView<'_>, desired_tls: &DesiredTls, present: &Bundle) -> bool {
    behind(now, desired_tls, present).is_empty()
}

/// Whether all servers and Dukes have applied this mode.
fn is_in_force(now: &GroupView<'_>, desired_tls: &DesiredTls, step: Encryption) -> bool {
    let Some(present) = &desired_tls.present else {
        return false;
    };
    let at_step = at(present, step);
    let (mut servers, mut dukes) = (
        servers(now, desired_tls).peekable(),
        dukes(now, desired_tls).peekable(),
    );
    let needs_dukes = !now.is_following() && !now.is_dukeless();
    let are_there = servers.peek().is_some() && (dukes.peek().is_some() || !needs_dukes);
    are_there
        && servers.all(|(_, report)| {
            report.is_some_and(|report| {
                differing(report, &at_step).is_empty()
                    && (step == Encryption::Offered || follows_by_tls(report))
            })
        })
        && dukes.all(|(_, report)| {
            report.is_some_and(|report| relies_on(report) == Some(step.as_str()))
        })
}

fn at(present: &Bundle, encryption: Encryption) -> Bundle {
    Bundle {
        encryption,
        ..present.clone()
    }
}

/// Whether a server does not replicate in plaintext.
fn follows_by_tls(report: &NodeReport) -> bool {
    match &report.role {
        Role::Master => true,
        Role::Replica { port, .. } => report.is_blank() || *port == REDIS_TLS_PORT,
    }
}

/// A Duke's TLS mode. `None` if it does not use TLS.
fn relies_on(report: &DukeReport) -> Option<&str> {
    let value = report.settings.get(Encryption::OPTION)?;
    Some(value.as_str()).filter(|value| !value.is_empty())
}

/// The TLS directives, other than file paths, whose values differ on a server.
fn differing(report: &NodeReport, desired: &Bundle) -> Vec<(String, String)> {
    let switches = desired.switches().into_iter();
    let switches = switches.filter(|(name, value)| report.config.get(*name) != Some(value));
    switches
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// The commands that apply the Secret and the next mode, first to the running servers and then to the Dukes.
#[must_use]
pub fn steps(now: &GroupView<'_>, state: &ReconcileState) -> Vec<Step> {
    let Some(desired_tls) = &now.desired.config.encryption else {
        return Vec::new();
    };
    let Some(present) = &desired_tls.present else {
        return Vec::new();
    };
    let desired = Bundle {
        client_auth: client_auth(now, desired_tls, present),
        ..at(present, next(now, desired_tls, present))
    };
    let mut steps = Vec::new();
    let mut are_ready = true;
    for (pod, report) in servers(now, desired_tls) {
        let (Some(report), Some(server)) = (report, pod.address()) else {
            are_ready = false;
            continue;
        };
        let mut tell = |directives: Vec<(String, String)>, what: &str| {
            let action = Action::Server(server, ServerCommand::SetTls { directives });
            steps.push(Step::new(action, format!("{} has {what}", pod.facts.name)));
        };
        let files = present.files();
        let has_files = files
            .iter()
            .all(|(name, path)| report.config.get(*name) == Some(path));
        let switches = differing(report, &desired);
        are_ready &= switches.is_empty();
        if !state.outcomes.may_tell_of_tls(server, now.observed.at) {
            continue;
        }
        if !has_files {
            let files = files.map(|(name, path)| (name.to_owned(), path));
            tell(files.to_vec(), "an outdated certificate");
        }
        if !switches.is_empty() {
            tell(switches, "outdated TLS settings");
        }
    }
    // An agent speaks plaintext as soon as its server does, so the Dukes have to admit that without waiting for the other servers.
    let admits_agents = !are_ready && desired.encryption == Encryption::Offered;
    let value = if admits_agents {
        Encryption::Links.as_str()
    } else {
        desired.encryption.as_str()
    };
    let is_due = |known: &str| {
        (are_ready && known != value) || (admits_agents && known == Encryption::Required.as_str())
    };
    for (pod, report) in dukes(now, desired_tls) {
        let relies_on = report.and_then(relies_on);
        if let Some(duke) = pod.address().filter(|_| relies_on.is_some_and(is_due)) {
            let action = Action::Duke(
                duke,
                DukeCommand::SetDuke {
                    option: Encryption::OPTION.to_owned(),
                    value: value.to_owned(),
                },
            );
            let why = format!("{} has an outdated TLS mode", pod.facts.name);
            steps.push(Step::new(action, why));
        }
    }
    steps
}

/// The condition `TLSReady`. `None` for a group without TLS.
#[must_use]
pub fn verdict(now: &GroupView<'_>) -> Option<Verdict> {
    let desired_tls = now.desired.config.encryption.as_ref()?;
    let (truth, reason, message) = if desired_tls.is_asked_for {
        judge(now, desired_tls)
    } else if desired_tls.present.is_none() && desired_tls.offer.is_err() {
        let message = format!(
            "Secret/{} is missing, and the operator needs it to disable TLS; restore it, or set \
             spec.tls again",
            now.desired.names.tls_secret()
        );
        (ConditionStatus::False, Reason::CertificateUnusable, message)
    } else {
        let message = "the operator is disabling TLS".to_owned();
        (ConditionStatus::False, Reason::NotYet, message)
    };
    Some(Verdict {
        kind: ConditionType::TlsReady,
        truth,
        reason,
        message,
    })
}

fn judge(now: &GroupView<'_>, desired_tls: &DesiredTls) -> (ConditionStatus, Reason, String) {
    let no = |reason, message| (ConditionStatus::False, reason, message);
    let offer = match &desired_tls.offer {
        Ok(offer) => offer,
        Err((reason, why)) => {
            let meanwhile = match &desired_tls.present {
                Some(_) => "until then the current certificate remains in use",
                None if now.is_fresh() => "until then no pod can start",
                None if !desired_tls.speaking.is_empty() => {
                    "until then no new pod can start, and the operator cannot connect to running pods"
                }
                None => "until then connections remain unencrypted",
            };
            return no(*reason, format!("{why}; {meanwhile}"));
        }
    };
    let Some(present) = &desired_tls.present else {
        let message = match stage(now, desired_tls) {
            Some(_) => "the operator is writing the certificate".to_owned(),
            None => format!(
                "Secret/{} is missing, and the operator cannot connect to any server with the new \
                 certificate; restore the Secret or its CA",
                now.desired.names.tls_secret()
            ),
        };
        return no(Reason::NotYet, message);
    };
    if let Some(warning) = &desired_tls.warning {
        return no(Reason::CertificateUnusable, warning.clone());
    }
    if desired_tls.has_expired && offer.certificate == present.certificate {
        let message = "the current certificate has expired; provide a new one".to_owned();
        return no(Reason::CertificateUnusable, message);
    }
    if let Some(message) = under_way(now, desired_tls, present) {
        return no(Reason::NotYet, message);
    }
    let message = match desired_tls.goal {
        Encryption::Offered | Encryption::Links => {
            "internal connections use TLS, and clients may connect without it"
        }
        Encryption::Required => "all connections use TLS",
    };
    (ConditionStatus::True, Reason::AsWanted, message.to_owned())
}

/// A message on what is still pending before TLS matches the spec.
fn under_way(now: &GroupView<'_>, desired_tls: &DesiredTls, present: &Bundle) -> Option<String> {
    if !everybody_speaks(now, desired_tls) {
        return Some("the operator is replacing pods that have no certificate".to_owned());
    }
    let behind = behind(now, desired_tls, present).join(", ");
    if !behind.is_empty() {
        return Some(format!(
            "waiting for the certificate to be loaded by {behind}"
        ));
    }
    if rotate(now, desired_tls, present)
        != (present.certificate.clone(), present.authorities.clone())
    {
        return Some("the operator is rotating the certificate or its CA".to_owned());
    }
    if present.encryption != desired_tls.goal {
        return Some("connections are switching to the new TLS mode".to_owned());
    }
    let who = match unaware(now, desired_tls, present).as_slice() {
        [] if present.client_auth == desired_tls.client_auth => return None,
        [] => "servers and Dukes".to_owned(),
        pods => pods.join(", "),
    };
    Some(format!("waiting for {who} to apply spec.tls.clientAuth"))
}
