//! What cert-manager is asked to issue for a group.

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

/// What cert-manager is asked to issue and to keep in [`Names::issued_secret`]: a certificate with all names of the group,
/// for servers that are clients of each other, too.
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
