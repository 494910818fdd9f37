//! How a group comes to speak TLS, and to its next certificate. Pure.
//!
//! The Secret that pods mount says what is in force, and is changed in steps. Each waits until all
//! servers and Dukes have taken the one before:
//!
//! | the Secret says | servers | Dukes | next, if the spec wants more |
//! |---|---|---|---|
//! | `offered` | listen on both ports | talk to them in clear | when all have read the certificate |
//! | `links` | replicate by TLS | use TLS for everything | when no replica follows in clear |
//! | `required` | close the plain port | serve nobody in clear | – |
//!
//! On the way back the same holds in the other direction. A certificate of another authority comes in
//! three steps: first everybody trusts both, then the certificate is changed, then the former authority
//! is dropped. Clients are asked for certificates when replicas and Dukes, which are clients as well, have
//! one that they may show.
//!
//! In a certificate's last week those who neither answer nor are ready are not waited for, and once it has expired
//! nobody who does not answer: where certificates are asked of clients,
//! servers and Dukes refuse the operator until it has a new one.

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

/// The directive by which a server, and the field by which a Duke, tells whether clients have to show a certificate.
const ASKS: &str = "tls-auth-clients";
/// The directive by which a server, and the field by which a Duke, tells which certificate it has read.
const OWN: &str = "tls-cert-file";

/// What the Secret should say now; nothing as long as there is no certificate.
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

/// How far a group relies on TLS whose pods have no Secret, or have lost it. Nothing while servers run and none of them
/// says so: those that stand go on with what they have read.
fn stage(now: &GroupView<'_>, desired_tls: &DesiredTls) -> Option<Encryption> {
    let runs = |pod: &DataPod| pod.facts.main == MainContainer::Running;
    let mut running = servers(now, desired_tls)
        .filter(|(pod, _)| runs(pod))
        .peekable();
    // Where nobody runs nobody has to be waited for.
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

/// The step after the present one.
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

/// Whether clients are to show a certificate from now on.
fn client_auth(now: &GroupView<'_>, desired_tls: &DesiredTls, present: &Bundle) -> ClientAuth {
    if !desired_tls.is_asked_for {
        return present.client_auth;
    }
    // What is offered may be shown wherever it has to be.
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

/// The certificate and the authorities after the present ones.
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
    // The next one need not be fit to be shown to those who still ask for one.
    let is_asked =
        present.client_auth != ClientAuth::None || !unaware(now, desired_tls, present).is_empty();
    let is_trusted =
        if desired_tls.client_auth == ClientAuth::None && is_asked && !desired_tls.has_expired {
            false
        } else if new.is_empty() {
            // A lone authority is that of the certificate in force.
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

/// Data pods that run and can speak TLS, with their answers.
fn servers<'a>(
    now: &GroupView<'a>,
    desired_tls: &DesiredTls,
) -> impl Iterator<Item = (&'a DataPod, Option<&'a NodeReport>)> {
    let data = now.observed.data.iter();
    data.filter(|pod| pod.facts.is_running() && desired_tls.speaking.contains(&pod.facts.uid))
        .map(|pod| (pod, pod.answer.given()))
}

/// The same of Dukes.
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

/// The pods to wait for that have not read the certificate, and the authorities that come with it, or do not say.
fn behind<'a>(now: &GroupView<'a>, desired_tls: &DesiredTls, present: &Bundle) -> Vec<&'a str> {
    let servers = servers(now, desired_tls).filter(|(_, report)| report.is_none());
    let dukes = dukes(now, desired_tls).filter(|(_, report)| report.is_none());
    let silent = servers
        .map(|(pod, _)| &pod.facts)
        .chain(dukes.map(|(pod, _)| &pod.facts))
        .chain(starting(now, desired_tls, present));
    // One that is ready may only have missed a look.
    let is_awaited =
        |facts: &&PodFacts| !desired_tls.has_expired && (facts.ready || !desired_tls.is_urgent);
    let mut behind = with_another_certificate(now, desired_tls, present);
    behind.extend(silent.filter(is_awaited).map(|facts| facts.name.as_str()));
    behind
}

/// While the certificate is being changed, the data pods that have a node and do not run yet: their servers start with the files
/// that they were given before their image was there.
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

/// The pods that answer, and have read another certificate or other authorities.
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

/// The pods that ask clients for certificates otherwise than the Secret says. Older Dukes do not tell.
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

/// The names of the pods that say that they have yet to read the Secret.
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

/// Whether all servers and Dukes are as they should be at this step.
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

/// Whether a server is no replica that copies its data in clear.
fn follows_by_tls(report: &NodeReport) -> bool {
    match &report.role {
        Role::Master => true,
        Role::Replica { port, .. } => report.is_blank() || *port == REDIS_TLS_PORT,
    }
}

/// How far a Duke relies on TLS; nothing if it speaks none.
fn relies_on(report: &DukeReport) -> Option<&str> {
    let value = report.settings.get(Encryption::OPTION)?;
    Some(value.as_str()).filter(|value| !value.is_empty())
}

/// The directives that need no files and have another value at a server.
fn differing(report: &NodeReport, desired: &Bundle) -> Vec<(String, String)> {
    let switches = desired.switches().into_iter();
    let switches = switches.filter(|(name, value)| report.config.get(*name) != Some(value));
    switches
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// Brings running servers to what the Secret says, and to the next step; then the Dukes.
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

/// The verdict on how a group is encrypted; none for one that is not to be.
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

/// What has yet to happen until the group is encrypted as wanted, as a sentence.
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
