//! Gives the group the certificate of a running server, so that its clients keep their CA.

use serde_json::json;

use super::{Needs, NewSecret, Running};
use crate::{
    api::names::Names,
    certificate::{self, Fault, Purpose},
    plugin::source::{
        import::{conversion::Conversion, tree},
        survey::{
            credentials::{self, Certificates},
            member::Role,
        },
    },
    render::tls::{AUTHORITY, CERTIFICATE, KEY},
};

pub(super) fn convert(job: &mut Conversion, source: Running<'_>, needs: &mut Needs) {
    let (survey, master) = (source.survey, source.survey.master());
    let ports = master.ports();
    if !ports.values().any(|is_tls| *is_tls) {
        return;
    }
    let Some(found) = credentials::certificates(&master.texts) else {
        let why = "the source serves TLS, but its pods mount no Secret with the certificate; name one with --secret";
        return needs.obstacles.push(why.to_owned());
    };
    let group = tree::text(&job.metadata["name"]);
    let mut name = found.secret.clone();
    if !found.is_standard {
        name = format!("{group}-certificate");
        let data = [
            (CERTIFICATE, found.certificate.chain.clone()),
            (KEY, found.certificate.key.clone()),
            (AUTHORITY, found.authorities.concat()),
        ];
        needs.secrets.push(NewSecret {
            name: name.clone(),
            data: data.map(|(key, it)| (key.to_owned(), it)).into(),
            description: format!(
                "the keys tls.crt, tls.key and ca.crt with the certificate from Secret {}",
                found.secret
            ),
        });
    }
    let client_auth = match master.config.get("tls-auth-clients").map(String::as_str) {
        Some("yes") => "Require",
        Some("optional") => "Optional",
        Some(_) | None => "None",
    };
    job.set(
        "tls",
        json!({ "secretName": name, "clientAuth": client_auth }),
    );
    if ports.values().any(|is_tls| !is_tls) {
        job.set("tls.plaintext", "Allowed");
    }
    let first = survey.with_role(Role::Sentinel).next().unwrap_or(master);
    if first.port.1 {
        job.endpoints.source["tls"] = json!({ "secretName": name });
    }
    check(job, source, &found, needs);
}

/// Adds what would keep the operator or the clients from accepting the certificate.
fn check(job: &Conversion, source: Running<'_>, found: &Certificates, needs: &mut Needs) {
    let (survey, group) = (source.survey, tree::text(&job.metadata["name"]));
    if survey.members.iter().any(|it| it.announces_hostnames) {
        let why = "the source announces hostnames, which TLS clients may verify; create the standby with import --follow, \
                   spec.discovery.announce: Hostname and a certificate for its pods";
        needs.obstacles.push(why.to_owned());
    }
    let services = job
        .result("services.additional")
        .and_then(|it| it.as_array());
    let services = services
        .into_iter()
        .flatten()
        .map(|it| tree::text(&it["name"]));
    let names = Names::new(&group).with_dns(None, services.collect());
    let purpose = Purpose {
        names: &names.own_hosts(&survey.namespace),
        is_shown: job.result("tls.clientAuth").is_some_and(|it| it != "None"),
        at: source.now,
    };
    if let Err(fault) = certificate::check(&found.certificate, &found.authorities, &purpose) {
        let same = if matches!(fault, Fault::OtherName(_)) {
            " from the same CA"
        } else {
            ""
        };
        needs.obstacles.push(format!(
            "a Pipeline cannot use Secret {}: {fault}{same}. Name the new Secret with --secret",
            found.secret
        ));
    }
}
