//! A group comes to speak TLS, to its next certificate, and back: step by step, each behind the last.

use std::{collections::BTreeMap, sync::Arc};

use duke_core::settings::Encryption;

use super::scene::{Scene, node};
use crate::{
    api::{ClientAuth, ConditionType, Phase, Reason},
    certificate::Certificate,
    controller::plan::{
        config::settings::encryption,
        input::{
            tls::{DesiredTls, Offer},
            view::GroupView,
        },
        step::{Action, DukeCommand, ServerCommand},
    },
    kubernetes::kind::{Kind, Object, ObjectId},
    redis_client::node::Role,
    render::tls::Bundle,
};

mod stragglers;

fn offer(name: &str, authorities: &[&str]) -> Offer {
    Offer {
        certificate: Certificate {
            chain: format!("{name}.crt"),
            key: format!("{name}.key"),
        },
        authorities: authorities.iter().map(|one| (*one).to_owned()).collect(),
    }
}

fn bundle(offer: &Offer, encryption: Encryption) -> Bundle {
    Bundle {
        certificate: offer.certificate.clone(),
        authorities: offer.authorities.clone(),
        client_auth: ClientAuth::None,
        encryption,
    }
}

/// A group whose pods can speak TLS, with a Secret that says `present`.
fn group(present: Option<Bundle>, offered: Offer, goal: Encryption) -> Scene {
    let mut scene = Scene::settled(3, 3);
    let data = scene.observed.data.iter().map(|pod| pod.facts.uid.clone());
    let dukes = scene.observed.dukes.iter().map(|pod| pod.facts.uid.clone());
    let speaking = data.chain(dukes).collect();
    scene.desired.config.encryption = Some(DesiredTls {
        offer: Ok(offered),
        warning: None,
        client_auth: ClientAuth::None,
        goal,
        present,
        has_expired: false,
        is_urgent: false,
        is_asked_for: true,
        speaking,
    });
    scene
}

fn desired_tls(scene: &mut Scene) -> &mut DesiredTls {
    scene.desired.config.encryption.as_mut().unwrap()
}

/// The Secret that the plan wants.
fn desired(scene: &Scene) -> Option<Bundle> {
    encryption::decide(&GroupView::of(&scene.desired, &scene.observed))
}

/// All servers and Dukes are as the Secret says.
fn obey(scene: &mut Scene, bundle: &Bundle) {
    let (files, switches) = (bundle.files(), bundle.switches());
    let config: BTreeMap<String, String> = files
        .iter()
        .chain(&switches)
        .map(|(name, value)| ((*name).to_owned(), value.clone()))
        .collect();
    let followed = if bundle.encryption == Encryption::Offered {
        6379
    } else {
        6380
    };
    for ordinal in 0..3 {
        let mut report = scene.pod(ordinal).answer.given().cloned().unwrap();
        report.config.extend(config.clone());
        if let Role::Replica { port, .. } = &mut report.role {
            *port = followed;
        }
        scene.data(ordinal, report);
    }
    for index in 0..3 {
        let report = scene.report(index);
        report.certificate.clone_from(&config["tls-cert-file"]);
        let option = Encryption::OPTION.to_owned();
        let value = bundle.encryption.as_str().to_owned();
        report.settings.insert(option, value);
    }
}

/// What servers and Dukes are told, each with its values.
fn told(scene: &mut Scene) -> Vec<String> {
    let steps = scene.plan().steps.into_iter();
    let told = steps.filter_map(|step| {
        if let Action::Server(node, ServerCommand::SetTls { directives }) = &step.action {
            let words = directives
                .iter()
                .map(|(name, value)| format!("{name}={value}"));
            let words: Vec<String> = words.collect();
            return Some(format!("{} {}", node.ip(), words.join(" ")));
        }
        if let Action::Duke(_, DukeCommand::SetDuke { option, value }) = &step.action {
            return Some(format!("duke {option}={value}"));
        }
        None
    });
    told.collect()
}

/// The same words to every server.
fn each(words: &str) -> Vec<String> {
    let lines = (0..3).map(|ordinal| format!("{} {words}", node(ordinal).ip()));
    lines.collect()
}

#[test]
fn the_plaintext_port_stays_open_until_the_users_certificate_is_usable() {
    let generated = offer("generated", &["ours"]);
    let present = bundle(&generated, Encryption::Links);
    let mut scene = group(Some(present.clone()), generated, Encryption::Required);
    obey(&mut scene, &present);
    assert_eq!(told(&mut scene), each("port=0"));
    desired_tls(&mut scene).offer = Err((Reason::CertificateUnusable, String::new()));
    assert_eq!(told(&mut scene), [""; 0]);
}

#[test]
fn only_a_group_that_never_started_drops_tls_at_once() {
    let generated = offer("generated", &["ours"]);
    let present = bundle(&generated, Encryption::Links);
    let mut served = group(Some(present), generated, Encryption::Offered);
    desired_tls(&mut served).is_asked_for = false;
    let mut fresh = Scene::fresh(3, 3);
    fresh.desired.config.encryption = Some(desired_tls(&mut served).clone());
    for (mut scene, expected) in [(served, Encryption::Links), (fresh, Encryption::Offered)] {
        (0..3).for_each(|ordinal| scene.crash(ordinal));
        assert_eq!(desired(&scene).unwrap().encryption, expected);
    }
}

#[test]
fn a_group_without_tls_hears_nothing_of_it() {
    let mut scene = Scene::settled(3, 3);
    let plan = scene.plan();
    let kind = ConditionType::TlsReady.as_str();
    assert!(
        plan.status
            .conditions
            .iter()
            .all(|known| known.type_ != kind)
    );
    assert_eq!(told(&mut scene), [""; 0]);
    assert_eq!(desired(&scene), None);
}

#[test]
fn a_new_group_is_encrypted_from_the_beginning_and_one_that_serves_is_not_at_once() {
    let offered = offer("one", &["a"]);
    let mut scene = Scene::fresh(3, 3);
    scene.observed.data.clear();
    scene.observed.dukes.clear();
    let mut serving = group(None, offered.clone(), Encryption::Required);
    scene.desired = serving.desired.clone();
    desired_tls(&mut serving).speaking.clear();
    let all = bundle(&offered, Encryption::Required);
    assert_eq!(desired(&scene), Some(all));
    let first = bundle(&offered, Encryption::Offered);
    assert_eq!(desired(&serving), Some(first));
}

#[test]
fn a_lost_secret_is_written_again_as_far_as_servers_rely_on_it() {
    let offered = offer("one", &["a"]);
    let mut scene = group(None, offered.clone(), Encryption::Required);
    for encryption in [Encryption::Links, Encryption::Required] {
        let before = bundle(&offered, encryption);
        obey(&mut scene, &before);
        assert_eq!(desired(&scene), Some(before));
    }
    // One says it for all; while all are silent those that stand keep what they have.
    scene.mute_data(0);
    assert!(desired(&scene).is_some());
    scene.mute_data(1);
    scene.mute_data(2);
    assert_eq!(desired(&scene), None);
    assert!(
        scene
            .said(ConditionType::TlsReady)
            .1
            .contains("Secret/pipeline-tea-tls is missing")
    );
    for ordinal in 0..3 {
        scene.crash(ordinal);
    }
    assert_eq!(
        desired(&scene),
        Some(bundle(&offered, Encryption::Required))
    );
}

#[test]
fn a_silent_server_is_waited_for_before_dukes_rely_on_tls() {
    let offered = offer("one", &["a"]);
    let present = bundle(&offered, Encryption::Links);
    let mut scene = group(Some(present), offered.clone(), Encryption::Required);
    obey(&mut scene, &bundle(&offered, Encryption::Required));
    for index in 0..3 {
        let value = Encryption::Links.as_str().to_owned();
        let option = Encryption::OPTION.to_owned();
        scene.report(index).settings.insert(option, value);
    }
    assert_eq!(told(&mut scene), ["duke encryption=required"; 3]);
    scene.mute_data(2);
    assert_eq!(told(&mut scene), [""; 0]);
}

#[test]
fn a_group_that_serves_is_encrypted_step_by_step() {
    let offered = offer("one", &["a"]);
    let at = |encryption| bundle(&offered, encryption);
    let mut scene = group(
        Some(at(Encryption::Offered)),
        offered.clone(),
        Encryption::Required,
    );
    // A pod without a certificate keeps all others back.
    obey(&mut scene, &at(Encryption::Offered));
    let without = scene.pod(1).facts.uid.clone();
    desired_tls(&mut scene).speaking.remove(&without);
    assert_eq!(told(&mut scene), [""; 0]);
    assert_eq!(
        scene.said(ConditionType::TlsReady).0,
        Reason::NotYet.as_str()
    );
    desired_tls(&mut scene).speaking.insert(without);

    // Servers first, then the Dukes, and the Secret last.
    assert_eq!(told(&mut scene), each("tls-replication=yes"));
    assert_eq!(desired(&scene), Some(at(Encryption::Offered)));
    obey(&mut scene, &at(Encryption::Links));
    for index in 0..3 {
        let value = Encryption::Offered.as_str().to_owned();
        let option = Encryption::OPTION.to_owned();
        scene.report(index).settings.insert(option, value);
    }
    assert_eq!(told(&mut scene), ["duke encryption=links"; 3]);
    assert_eq!(desired(&scene), Some(at(Encryption::Offered)));
    obey(&mut scene, &at(Encryption::Links));
    assert_eq!(desired(&scene), Some(at(Encryption::Links)));

    desired_tls(&mut scene).present = Some(at(Encryption::Links));
    assert_eq!(told(&mut scene), each("port=0"));
    obey(&mut scene, &at(Encryption::Required));
    assert_eq!(desired(&scene), Some(at(Encryption::Required)));
    desired_tls(&mut scene).present = Some(at(Encryption::Required));
    assert_eq!(told(&mut scene), [""; 0]);
    let (reason, message, phase) = scene.said(ConditionType::TlsReady);
    assert_eq!((reason.as_str(), phase), ("AsWanted", Phase::Ready));
    assert_eq!(message, "all connections use TLS");

    // And back, as clients are moved back.
    desired_tls(&mut scene).goal = Encryption::Links;
    assert_eq!(told(&mut scene), each("port=6379"));
}

#[test]
fn dukes_admit_plaintext_as_soon_as_any_agent_may_return_to_it() {
    let offered = offer("one", &["a"]);
    let required = bundle(&offered, Encryption::Required);
    let mut scene = group(Some(required.clone()), offered, Encryption::Required);
    obey(&mut scene, &required);
    let without = scene.pod(1).facts.uid.clone();
    desired_tls(&mut scene).speaking.remove(&without);
    scene.mute_data(2);
    let mut told = told(&mut scene);
    told.retain(|it| it.starts_with("duke"));
    assert_eq!(told, ["duke encryption=links"; 3]);
}

#[test]
fn another_authority_is_trusted_by_all_before_anybody_shows_its_certificate() {
    let (old, new) = (offer("one", &["a"]), offer("two", &["b"]));
    let mut present = bundle(&old, Encryption::Required);
    let mut scene = group(Some(present.clone()), new, Encryption::Required);
    let mut certificates = Vec::new();
    for _ in 0..4 {
        obey(&mut scene, &present);
        present = desired(&scene).unwrap();
        desired_tls(&mut scene).present = Some(present.clone());
        certificates.push((
            present.certificate.chain.clone(),
            present.authorities.concat(),
        ));
        // Nothing goes on before everybody has read it.
        assert_eq!(desired(&scene).as_ref(), Some(&present));
        let (reason, ..) = scene.said(ConditionType::TlsReady);
        let is_last = certificates.len() == 4;
        assert_eq!(reason, if is_last { "AsWanted" } else { "NotYet" });
    }
    let expected = [
        ("one.crt", "ab"),
        ("two.crt", "ab"),
        ("two.crt", "b"),
        ("two.crt", "b"),
    ];
    let expected = expected.map(|(one, other)| (one.to_owned(), other.to_owned()));
    assert_eq!(certificates, expected);
}

#[test]
fn an_authority_that_comes_together_with_its_certificate_is_trusted_first_as_well() {
    let (old, new) = (offer("one", &["a"]), offer("two", &["a", "b"]));
    let first = bundle(&old, Encryption::Required);
    let mut scene = group(Some(first.clone()), new, Encryption::Required);
    obey(&mut scene, &first);
    let joined = desired(&scene).unwrap();
    assert_eq!(joined.certificate.chain, "one.crt");
    assert_eq!(joined.authorities.concat(), "ab");
    desired_tls(&mut scene).present = Some(joined.clone());
    assert_eq!(
        desired(&scene).as_ref(),
        Some(&joined),
        "nobody has read it"
    );
    obey(&mut scene, &joined);
    assert_eq!(desired(&scene).unwrap().certificate.chain, "two.crt");
}

#[test]
fn an_expired_certificate_is_replaced_although_those_who_ask_for_it_answer_nobody() {
    let (old, new) = (offer("one", &["a"]), offer("two", &["b"]));
    let present = Bundle {
        client_auth: ClientAuth::Require,
        ..bundle(&old, Encryption::Required)
    };
    let mut scene = group(Some(present.clone()), new, Encryption::Required);
    desired_tls(&mut scene).client_auth = ClientAuth::Require;
    obey(&mut scene, &present);
    for index in 0..3 {
        scene.mute_data(index);
        scene.mute_duke(index.into());
    }
    assert_eq!(desired(&scene).unwrap().certificate.chain, "one.crt");
    desired_tls(&mut scene).has_expired = true;
    desired_tls(&mut scene).is_urgent = true;
    let next = desired(&scene).unwrap();
    assert_eq!(next.certificate.chain, "two.crt");
    assert_eq!(next.authorities.concat(), "ab");
}

#[test]
fn clients_are_asked_for_certificates_when_replicas_and_dukes_have_one_to_show() {
    let (old, new) = (offer("one", &["a"]), offer("two", &["a"]));
    let first = bundle(&old, Encryption::Required);
    let mut scene = group(Some(first.clone()), new.clone(), Encryption::Required);
    obey(&mut scene, &first);
    desired_tls(&mut scene).client_auth = ClientAuth::Require;
    let why = "Secret/app: tls.crt may not be shown to servers".to_owned();
    desired_tls(&mut scene).offer = Err((Reason::CertificateUnusable, why));
    assert_eq!(desired(&scene).as_ref(), Some(&first));
    assert_eq!(told(&mut scene), [""; 0]);

    desired_tls(&mut scene).offer = Ok(new.clone());
    let second = desired(&scene).unwrap();
    assert_eq!(second, bundle(&new, Encryption::Required));
    desired_tls(&mut scene).present = Some(second.clone());
    assert_eq!(
        desired(&scene).as_ref(),
        Some(&second),
        "nobody has read it"
    );
    obey(&mut scene, &second);
    assert_eq!(told(&mut scene), each("tls-auth-clients=yes"));
    let third = desired(&scene).unwrap();
    assert_eq!(third.client_auth, ClientAuth::Require);

    // That is not so before the last Duke has read it.
    desired_tls(&mut scene).present = Some(third.clone());
    assert_eq!(scene.said(ConditionType::TlsReady).0, "NotYet");
    obey(&mut scene, &third);
    let asks = "tls-auth-clients".to_owned();
    scene
        .report(1)
        .settings
        .insert(asks.clone(), "no".to_owned());
    let (reason, message, _) = scene.said(ConditionType::TlsReady);
    assert_eq!(reason, "NotYet");
    assert!(
        message.starts_with("waiting for duke-tea-1 to"),
        "{message}"
    );
    scene.report(1).settings.insert(asks, "yes".to_owned());
    assert_eq!(scene.said(ConditionType::TlsReady).0, "AsWanted");

    // Nobody has to be ready for the way back.
    desired_tls(&mut scene).client_auth = ClientAuth::None;
    desired_tls(&mut scene).offer = Err((Reason::CertificateUnusable, String::new()));
    assert_eq!(desired(&scene), Some(second));
}

#[test]
fn a_renewed_certificate_is_read_without_a_restart_and_tried_again_until_it_is_there() {
    let (old, new) = (offer("one", &["a"]), offer("two", &["a"]));
    let mut scene = group(
        Some(bundle(&old, Encryption::Required)),
        new.clone(),
        Encryption::Required,
    );
    obey(&mut scene, &bundle(&old, Encryption::Required));
    let renewed = bundle(&new, Encryption::Required);
    assert_eq!(desired(&scene).as_ref(), Some(&renewed));
    desired_tls(&mut scene).present = Some(renewed.clone());
    let lines = told(&mut scene);
    assert_eq!(lines.len(), 3);
    for line in &lines {
        let id = renewed.id();
        assert!(
            line.contains(&format!("tls-cert-file=/etc/pipeline-tls/{id}.crt")),
            "{line}"
        );
    }
    let now = scene.observed.at;
    scene.state.outcomes.told_of_tls = (0..3).map(|ordinal| (node(ordinal), now)).collect();
    assert_eq!(told(&mut scene), [""; 0], "the kubelet takes its time");
    scene.wait(std::time::Duration::from_secs(5));
    assert_eq!(told(&mut scene).len(), 3);
}

#[test]
fn a_certificate_that_cannot_be_used_changes_nothing_and_says_so() {
    let old = offer("one", &["a"]);
    let present = bundle(&old, Encryption::Required);
    let mut scene = group(Some(present.clone()), old, Encryption::Required);
    obey(&mut scene, &present);
    let why = "Secret/app: tls.key does not match tls.crt".to_owned();
    desired_tls(&mut scene).offer = Err((Reason::CertificateUnusable, why));
    assert_eq!(desired(&scene), Some(present));
    assert_eq!(told(&mut scene), [""; 0]);
    let (reason, message, phase) = scene.said(ConditionType::TlsReady);
    assert_eq!(
        (reason.as_str(), phase),
        ("CertificateUnusable", Phase::Degraded)
    );
    assert!(message.ends_with("remains in use"), "{message}");
}

/// What a group is kept with while its spec is refused: its budget, and its certificate.
fn kept(scene: &mut Scene) -> (String, String) {
    let names = scene.desired.names.clone();
    let live = [
        Object::DisruptionBudget(Arc::default()),
        Object::Secret(Arc::default()),
    ];
    for (object, name) in live.into_iter().zip([names.data(), names.tls_secret()]) {
        let kind = object.kind();
        scene.observed.live.insert(ObjectId { kind, name }, object);
    }
    let steps = scene.refuse().steps;
    let text = |kind: Kind, place: &str| {
        let mut objects = steps.iter().filter_map(|step| step.action.object());
        let object = objects.find(|object| object.kind() == kind).unwrap();
        let value = object.to_value().unwrap();
        value.pointer(place).unwrap().as_str().unwrap().to_owned()
    };
    (
        text(Kind::DisruptionBudget, "/metadata/annotations/open"),
        text(Kind::Secret, "/stringData/tls.crt"),
    )
}

#[test]
fn a_group_whose_spec_is_refused_can_be_drained_and_gets_its_next_certificate() {
    let (old, next) = (offer("old", &["ca"]), offer("next", &["ca"]));
    let present = bundle(&old, Encryption::Required);
    let mut scene = group(Some(present.clone()), next, Encryption::Required);
    obey(&mut scene, &present);
    assert_eq!(
        kept(&mut scene),
        ("Some(true)".to_owned(), "next.crt".to_owned())
    );
    // What else the spec asks for is not followed: another authority, or no TLS.
    desired_tls(&mut scene).offer = Ok(offer("other", &["other"]));
    desired_tls(&mut scene).goal = Encryption::Offered;
    assert_eq!(kept(&mut scene).1, "old.crt");
    let told = |scene: &mut Scene, kind: &str| {
        let conditions = scene.refuse().status.conditions;
        let found = conditions.into_iter().find(|known| known.type_ == kind);
        found.unwrap().status
    };
    assert_eq!(told(&mut scene, "TLSReady"), "True");
    assert_eq!(told(&mut scene, "Updated"), "Unknown");
    // That there is no next one is said.
    desired_tls(&mut scene).has_expired = true;
    assert_eq!(told(&mut scene, "TLSReady"), "False");
    desired_tls(&mut scene).has_expired = false;
    desired_tls(&mut scene).offer = Err((Reason::CertificateUnusable, "it is gone".to_owned()));
    assert_eq!(told(&mut scene, "TLSReady"), "False");
    assert_eq!(kept(&mut scene).1, "old.crt");
}

#[test]
fn a_change_of_authority_is_hurried_and_not_called_done_between_its_steps() {
    let first = bundle(&offer("one", &["old"]), Encryption::Required);
    let mut scene = group(
        Some(first.clone()),
        offer("two", &["new"]),
        first.encryption,
    );
    let mut present = first;
    for _ in 0..3 {
        obey(&mut scene, &present);
        assert_eq!(scene.said(ConditionType::TlsReady).0, "NotYet");
        present = desired(&scene).unwrap();
        desired_tls(&mut scene).present = Some(present.clone());
        assert!(!scene.renewals_within(11).is_empty());
    }
    obey(&mut scene, &present);
    assert_eq!(scene.said(ConditionType::TlsReady).0, "AsWanted");
    scene.renewals_within(120);
    scene.mute_duke(1);
    assert_eq!(scene.renewals_within(600), [0; 0], "silence is no reason");
}
