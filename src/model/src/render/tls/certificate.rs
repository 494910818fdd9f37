//! Renders the cert-manager `Certificate` of a group.

use std::net::IpAddr;

use crate::{
    api::{
        IssuerRef,
        cert_manager::{Certificate, CertificateSpec, PrivateKey},
        label::Component,
        resolved::Resolved,
    },
    render::metadata,
};

/// The `Certificate` that cert-manager issues into [`Names::issued_secret`]. It has all of the group's names, and is valid
/// for client authentication too, because servers connect to each other.
///
/// [`Names::issued_secret`]: crate::api::names::Names::issued_secret
#[must_use]
pub fn wanted(resolved: &Resolved, issuer: &IssuerRef) -> Certificate {
    let names = &resolved.names;
    let hosts = names.hosts(&resolved.namespace).into_iter();
    let (addresses, hosts) = hosts.partition(|host| host.parse::<IpAddr>().is_ok());
    let usages = [
        "digital signature",
        "key encipherment",
        "server auth",
        "client auth",
    ];
    Certificate {
        metadata: metadata(resolved, Component::Data, names.data()),
        spec: CertificateSpec {
            secret_name: names.issued_secret(),
            issuer_ref: Some(issuer.clone()),
            common_name: names.data(),
            dns_names: hosts,
            ip_addresses: addresses,
            usages: usages.map(str::to_owned).into(),
            private_key: PrivateKey {
                rotation_policy: "Always".to_owned(),
            },
        },
    }
}
