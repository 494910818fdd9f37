//! What becomes of Secrets that are good, bad, late or gone.

use jiff::ToSpan as _;
use k8s_openapi::ByteString;
use serde_json::json;

use super::*;
use crate::kubernetes::decode::Decode as _;

fn now() -> Timestamp {
    "2026-12-19T18:00:00Z".parse().unwrap()
}

/// The user's certificate, as cert-manager writes it.
fn brought(hosts: &[&str]) -> Vec<(&'static str, String)> {
    let authority = Authority::new("corporate", now()).unwrap();
    let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    let issued = authority.issue("corporate", &hosts, now()).unwrap();
    vec![
        ("tls.crt", issued.chain),
        ("tls.key", issued.key),
        ("ca.crt", authority.certificate),
    ]
}

fn found(data: &[(&'static str, String)]) -> Reading {
    let data = data.iter().cloned();
    let data = data.map(|(key, text)| (key.to_owned(), ByteString(text.into())));
    Reading::Found(Arc::new(Secret {
        data: Some(data.collect()),
        ..Secret::default()
    }))
}

fn decided(spec: &TlsSpec, named: &Reading, known: &mut Known, now: Timestamp) -> DesiredTls {
    let facts = Facts {
        names: &Names::new("oolong"),
        namespace: "tea",
        spec: Some(spec),
        named,
        mounted: None,
        authority: None,
        pods: &[],
        now,
    };
    decide(&facts, known).desired_tls.unwrap()
}

#[test]
fn a_certificate_that_was_made_stays_until_it_is_to_be_renewed() {
    let (spec, mut known) = (TlsSpec::default(), Known::default());
    let mut at = |days: i64| {
        let now = now() + (days * 24).hours();
        decided(&spec, &Reading::Unread, &mut known, now)
            .offer
            .unwrap()
    };
    let first = at(0);
    assert_eq!(at(0), first);
    assert_eq!(at(59), first);
    let renewed = at(61);
    assert_eq!(renewed.authorities, first.authorities);
    assert_ne!(renewed.certificate, first.certificate);
    assert_eq!(at(62), renewed);
    let years = at(9 * 366);
    assert_ne!(years.authorities, first.authorities, "authorities end, too");
}

/// What a new operator, who finds no authority, remembers of a group that has this certificate.
fn having(offer: &Offer) -> Known {
    Known {
        bundle: Some(Bundle {
            certificate: offer.certificate.clone(),
            authorities: offer.authorities.clone(),
            client_auth: ClientAuth::None,
            encryption: Encryption::Required,
        }),
        ..Known::default()
    }
}

fn own(known: &mut Known, days: i64) -> Offer {
    let now = now() + (days * 24).hours();
    let desired_tls = decided(&TlsSpec::default(), &Reading::Unread, known, now);
    desired_tls.offer.unwrap()
}

#[test]
fn clients_have_weeks_to_learn_of_the_authority_that_follows_a_lost_one() {
    let first = own(&mut Known::default(), 0);
    let mut known = having(&first);
    let both = own(&mut known, 59);
    assert_eq!(both.certificate, first.certificate);
    let [former, next] = both.authorities.as_slice() else {
        panic!("{both:?}");
    };
    assert_eq!(*former, first.authorities[0]);
    known.bundle = having(&both).bundle;
    assert_eq!(own(&mut known, 75), both);
    let renewed = own(&mut known, 77);
    assert_ne!(renewed.certificate, first.certificate);
    assert_eq!(renewed.authorities, std::slice::from_ref(next));
}

#[test]
fn both_authorities_are_trusted_when_the_mounted_secret_is_lost_between_them() {
    let [former, next] = [(); 2].map(|()| Authority::new("pipeline-oolong", now()).unwrap());
    let Reading::Found(secret) = found(&[
        (tls::CERTIFICATE, next.certificate.clone()),
        (tls::KEY, next.key.clone()),
        (
            tls::AUTHORITY,
            former.certificate.clone() + &next.certificate,
        ),
        (tls::EXPIRES, next.expires.to_string()),
    ]) else {
        unreachable!("it was found")
    };
    let facts = Facts {
        names: &Names::new("oolong"),
        namespace: "tea",
        spec: Some(&TlsSpec::default()),
        named: &Reading::Unread,
        mounted: None,
        authority: Some(&secret),
        pods: &[],
        now: now(),
    };
    let desired_tls = decide(&facts, &mut Known::default()).desired_tls.unwrap();
    let both = [next.certificate, former.certificate];
    assert_eq!(desired_tls.offer.unwrap().authorities, both);
}

#[test]
fn a_certificate_of_the_users_is_not_kept_once_the_operator_is_to_issue_one() {
    let spec = TlsSpec {
        secret_name: Some("shop".to_owned()),
        ..TlsSpec::default()
    };
    let named = found(&brought(&["duke-oolong.tea.svc"]));
    let theirs = decided(&spec, &named, &mut Known::default(), now());
    let theirs = theirs.offer.unwrap();
    assert_ne!(own(&mut having(&theirs), 0).certificate, theirs.certificate);
}

#[test]
fn a_secret_of_the_users_is_tried_before_it_is_taken() {
    let spec = TlsSpec {
        secret_name: Some("shop".to_owned()),
        ..TlsSpec::default()
    };
    let good = brought(&["duke-oolong.tea.svc", "pipeline-oolong"]);
    let without = |key: &str| -> Vec<_> {
        let others = good.iter().filter(|(known, _)| *known != key);
        others.cloned().collect()
    };
    let mixed = [&without("tls.key")[..], &brought(&["x"])[1..2]].concat();
    let foreign = [&without("ca.crt")[..], &brought(&["x"])[2..]].concat();
    for (named, words) in [
        (Reading::Missing, "does not exist; create it"),
        (Reading::Refused("forbidden".to_owned()), "(forbidden)"),
        (found(&without("tls.crt")), "key tls.crt is missing"),
        (found(&mixed), "tls.key does not match tls.crt"),
        (found(&foreign), "no CA in ca.crt signed"),
        (
            found(&brought(&["example.com"])),
            "reissue it with pipeline-oolong.tea.svc",
        ),
        // A group of another namespace may have one of the same authority with these.
        (
            found(&brought(&["pipeline-oolong", "localhost", "127.0.0.1"])),
            "reissue it with pipeline-oolong.tea.svc",
        ),
    ] {
        let desired_tls = decided(&spec, &named, &mut Known::default(), now());
        let (reason, message) = desired_tls.offer.clone().unwrap_err();
        assert_eq!(reason, Reason::CertificateUnusable);
        assert!(
            message.starts_with("Secret/shop") && message.contains(words),
            "{message}"
        );
        assert!(
            !desired_tls.belongs_in_pods(true),
            "a group that serves goes on as it is"
        );
        assert!(
            desired_tls.belongs_in_pods(false),
            "a new one never comes up in clear"
        );
    }
    let mut known = Known::default();
    let desired_tls = decided(&spec, &found(&good), &mut known, now());
    assert_eq!(desired_tls.offer.unwrap().authorities, split(&good[2].1));
    assert_eq!(desired_tls.warning, None);
    let late = decided(&spec, &found(&good), &mut known, now() + (85 * 24).hours());
    assert!(late.warning.unwrap().contains("within a week"));
    let later = decided(&spec, &found(&good), &mut known, now() + (91 * 24).hours());
    assert!(later.offer.unwrap_err().1.contains("has expired"));
}

#[test]
fn what_cert_manager_issued_for_another_issuer_is_not_taken() {
    let issuer = |name: &str| IssuerRef {
        name: name.to_owned(),
        kind: "Issuer".to_owned(),
        group: cert_manager::GROUP.to_owned(),
    };
    let Reading::Found(secret) = found(&brought(&["duke-oolong.tea.svc"])) else {
        unreachable!("it was found")
    };
    let mut secret = Arc::unwrap_or_clone(secret);
    let words = [
        ("name", "corporate"),
        ("kind", "Issuer"),
        ("group", cert_manager::GROUP),
    ];
    let annotation =
        |(name, value): (&str, &str)| (format!("cert-manager.io/issuer-{name}"), value.to_owned());
    secret.metadata.annotations = Some(words.map(annotation).into());
    let named = Reading::Found(Arc::new(secret));
    let offer = |name: &str, named: &Reading| {
        let spec = TlsSpec {
            issuer_ref: Some(issuer(name)),
            ..TlsSpec::default()
        };
        decided(&spec, named, &mut Known::default(), now()).offer
    };
    assert!(offer("corporate", &named).is_ok());
    for (name, named) in [("other", &named), ("corporate", &Reading::Missing)] {
        let (reason, why) = offer(name, named).unwrap_err();
        assert_eq!(reason, Reason::NotYet);
        assert!(
            why.contains("kubectl describe certificate pipeline-oolong -n tea"),
            "{why}"
        );
    }
}

#[test]
fn it_is_seen_when_the_certificate_in_force_has_expired() {
    let (spec, mut known) = (TlsSpec::default(), Known::default());
    let first = decided(&spec, &Reading::Unread, &mut known, now());
    let Offer {
        certificate,
        authorities,
    } = first.offer.unwrap();
    known.bundle = Some(Bundle {
        certificate,
        authorities,
        client_auth: ClientAuth::Require,
        encryption: Encryption::Required,
    });
    for (days, has_expired) in [(0_i64, false), (89, false), (91, true)] {
        let now = now() + (days * 24).hours();
        let desired_tls = decided(&spec, &Reading::Unread, &mut known, now);
        assert_eq!(desired_tls.has_expired, has_expired, "after {days} days");
    }
}

#[test]
fn pods_that_speak_tls_keep_it_when_its_secret_is_lost() {
    let pod = Pod::decode_value(&json!({
        "metadata": { "name": "pipeline-oolong-0", "uid": "u0" },
        "spec": { "containers": [], "volumes": [{ "name": tls::VOLUME }] },
        "status": { "phase": "Running", "podIP": "10.0.0.1" },
    }))
    .unwrap();
    let spec = TlsSpec {
        secret_name: Some("shop".to_owned()),
        ..TlsSpec::default()
    };
    for spec in [Some(&spec), None] {
        let facts = Facts {
            names: &Names::new("oolong"),
            namespace: "tea",
            spec,
            named: &Reading::Missing,
            mounted: None,
            authority: None,
            pods: &[Arc::new(pod.clone())],
            now: now(),
        };
        let decision = decide(&facts, &mut Known::default());
        let desired_tls = decision.desired_tls.unwrap();
        assert!(desired_tls.belongs_in_pods(true), "{spec:?}");
        // A group that has waited for it from its beginning can do without.
        assert_eq!(desired_tls.belongs_in_pods(false), spec.is_some());
        let nobody = Tls::without_certificate(BTreeSet::new());
        assert_eq!(decision.client, Some(nobody), "it is not asked in clear");
    }
}

#[test]
fn a_generated_certificate_is_reissued_once_for_new_names() {
    let mut known = Known::default();
    let mut before = own(&mut known, 0);
    for services in [vec![], vec!["rfs-oolong".to_owned()]] {
        let facts = Facts {
            names: &Names::new("oolong").with_dns(Some("corp.example".to_owned()), services),
            namespace: "tea",
            spec: Some(&TlsSpec::default()),
            named: &Reading::Unread,
            mounted: None,
            authority: None,
            pods: &[],
            now: now(),
        };
        let mut offer = || {
            decide(&facts, &mut known)
                .desired_tls
                .unwrap()
                .offer
                .unwrap()
        };
        let after = offer();
        assert_ne!(after.certificate, before.certificate);
        assert_eq!(after.authorities, before.authorities);
        assert_eq!(offer(), after);
        before = after;
    }
}
