//! Certificates that are good, and each way in which they are not.

use jiff::ToSpan as _;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

use super::*;

const HOST: &str = "pipeline-oolong.tea.svc";

fn now() -> Timestamp {
    "2026-12-19T18:00:00Z".parse().unwrap()
}

fn days(days: i64) -> Timestamp {
    now() + (days * 24).hours()
}

fn hosts() -> Vec<String> {
    vec![
        HOST.to_owned(),
        "*.pods.tea.svc".to_owned(),
        "127.0.0.1".to_owned(),
    ]
}

fn authority() -> Authority {
    Authority::new("pipeline-oolong", now()).unwrap()
}

fn tried(
    certificate: &Certificate,
    authorities: &[String],
    name: &str,
    at: Timestamp,
) -> Result<(), Fault> {
    let purpose = Purpose {
        names: &[name.to_owned()],
        is_shown: true,
        at,
    };
    check(certificate, authorities, &purpose)
}

#[test]
fn an_authority_vouches_for_what_it_issues_and_for_nothing_else() {
    let (ours, other) = (authority(), authority());
    let certificate = ours.issue("pipeline-oolong", &hosts(), now()).unwrap();
    let [trusted, foreign] = [&ours, &other].map(|one| vec![one.certificate.clone()]);
    for name in [HOST, "pipeline-oolong-2.pods.tea.svc", "127.0.0.1"] {
        assert_eq!(tried(&certificate, &trusted, name, now()), Ok(()), "{name}");
    }
    let both = [foreign.clone(), trusted.clone()].concat();
    assert_eq!(tried(&certificate, &both, HOST, now()), Ok(()));
    assert_eq!(
        tried(&certificate, &foreign, HOST, now()),
        Err(Fault::Untrusted)
    );
    let wrong = tried(&certificate, &trusted, "pipeline-sencha.tea.svc", now());
    assert_eq!(
        wrong,
        Err(Fault::OtherName("pipeline-sencha.tea.svc".to_owned()))
    );
    assert_eq!(tried(&certificate, &trusted, HOST, days(89)), Ok(()));
    assert_eq!(
        tried(&certificate, &trusted, HOST, days(91)),
        Err(Fault::Expired)
    );
    assert_eq!(
        tried(&certificate, &trusted, HOST, days(-3)),
        Err(Fault::TooEarly)
    );
}

#[test]
fn servers_need_the_upper_end_of_a_chain() {
    let named = |name: &str| {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
    };
    let [top, middle, key] = [(), (), ()].map(|()| KeyPair::generate().unwrap());
    let root = named("root").self_signed(&top).unwrap().pem();
    let top = Issuer::new(named("root"), top);
    let between = named("between").signed_by(&middle, &top).unwrap().pem();
    let middle = Issuer::new(named("between"), middle);
    let own = CertificateParams::new(vec![HOST.to_owned()]).unwrap();
    let own = own.signed_by(&key, &middle).unwrap().pem();
    let certificate = |chain: String| Certificate {
        chain,
        key: key.serialize_pem(),
    };
    let (short, whole) = (
        certificate(own.clone()),
        certificate(format!("{own}{between}")),
    );
    let [root, between] = [[root], [between]];
    for certificate in [&short, &whole] {
        let lacking = tried(certificate, &between, HOST, now());
        assert_eq!(lacking, Err(Fault::NoRoot));
        let both = [&between[..], &root].concat();
        assert_eq!(tried(certificate, &both, HOST, now()), Ok(()));
    }
    assert_eq!(tried(&whole, &root, HOST, now()), Ok(()));
    assert_eq!(tried(&short, &root, HOST, now()), Err(Fault::Untrusted));
}

#[test]
fn a_certificate_ends_with_its_authority() {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.distinguished_name.push(DnType::CommonName, "root");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = rcgen::date_time_ymd(2026, 12, 29);
    let [top, key] = [(), ()].map(|()| KeyPair::generate().unwrap());
    let root = [params.self_signed(&top).unwrap().pem()];
    let own = CertificateParams::new(vec![HOST.to_owned()]).unwrap();
    let own = Certificate {
        chain: own
            .signed_by(&key, &Issuer::new(params, top))
            .unwrap()
            .pem(),
        key: key.serialize_pem(),
    };
    assert_eq!(tried(&own, &root, HOST, days(9)), Ok(()));
    assert_eq!(tried(&own, &root, HOST, days(10)), Err(Fault::Expired));
}

#[test]
fn what_is_signed_by_itself_is_not_shown_to_servers() {
    let made = rcgen::generate_simple_self_signed([HOST.to_owned()]).unwrap();
    let own = Certificate {
        chain: made.cert.pem(),
        key: made.signing_key.serialize_pem(),
    };
    let trusted = [own.chain.clone()];
    assert_eq!(tried(&own, &trusted, HOST, now()), Err(Fault::SelfSigned));
}

#[test]
fn half_written_texts_are_told_apart() {
    let ours = authority();
    let [one, other] = [(), ()].map(|()| ours.issue("pipeline-oolong", &hosts(), now()).unwrap());
    let trusted = [ours.certificate];
    let with = |chain: &str, key: &str| Certificate {
        chain: chain.to_owned(),
        key: key.to_owned(),
    };
    for (certificate, fault) in [
        (with("", &one.key), Fault::NoCertificate),
        (with(&one.chain[..200], &one.key), Fault::NoCertificate),
        (with(&one.chain, ""), Fault::NoKey),
        (with(&one.chain, &one.key[..60]), Fault::NoKey),
        (with(&one.chain, &other.key), Fault::KeyMismatch),
    ] {
        assert_eq!(tried(&certificate, &trusted, HOST, now()), Err(fault));
    }
    assert_eq!(tried(&one, &[], HOST, now()), Err(Fault::NoAuthority));
}

#[test]
fn certificates_are_found_between_other_text() {
    let (one, other) = (authority().certificate, authority().certificate);
    let text = format!(
        "Subject: one\r\n{}\n\nand\n{other}",
        one.replace('\n', "\r\n")
    );
    let found = split(&text);
    assert_eq!(found.len(), 2);
    assert_eq!(split(&found.concat()), found);
    assert!(trust(&found).is_ok());
    assert_eq!(split("none"), [""; 0]);
}

#[test]
fn no_key_is_printed() {
    let ours = authority();
    let issued = ours.issue("pipeline-oolong", &hosts(), now()).unwrap();
    assert_eq!(format!("{ours:?} {issued:?}"), "Authority Certificate");
}

#[test]
fn a_certificate_tells_when_it_ends() {
    let certificate = authority().issue("pipeline-oolong", &hosts(), now());
    let certificate = certificate.unwrap();
    // It begins with the day on which it is made.
    let end = "2027-03-19T00:00:00Z".parse().unwrap();
    assert_eq!(certificate.expiry(), Some(end));
    let none = Certificate {
        chain: "no certificate".to_owned(),
        key: String::new(),
    };
    assert_eq!(none.expiry(), None);
}

#[test]
fn members_know_each_other_by_a_certificate_whose_service_has_left_the_spec() {
    let names = Names::new("oolong");
    let own = names.own_hosts("tea");
    let peers = |hosts: [&str; 2]| {
        let certificate = authority().issue("old", &hosts.map(str::to_owned), now());
        peer_names(&certificate.unwrap(), &names, "tea")
    };
    assert_eq!(peers([HOST, "old.tea.svc"]), own);
    let widened = peers(["old.tea.svc", "old.coffee.svc"]);
    assert_eq!(widened, [own, vec!["old.tea.svc".to_owned()]].concat());
}
