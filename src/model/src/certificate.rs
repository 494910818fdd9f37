//! Validates PEM certificates for use by a group, and issues certificates from the operator's own CA.
//!
//! Validation applies the checks of both clients and servers, so that an unusable certificate is reported before any pod
//! gets it. The module uses neither Kubernetes nor the network, and reads no clock. `Debug` output never includes a private
//! key.

use std::{fmt, sync::Arc, time::Duration};

use jiff::Timestamp;
use rustls::{
    CertificateError, Error, InconsistentKeys, RootCertStore,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject as _},
    server::{ParsedCertificate, WebPkiClientVerifier},
    sign::CertifiedKey,
};
use webpki::{EndEntityCert, KeyUsage};

use crate::api::names::Names;

pub use authority::Authority;

mod authority;

/// The first and last line of a PEM certificate.
const FRAME: (&str, &str) = ("-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----");

/// A certificate with its private key.
#[derive(Clone, Eq, PartialEq)]
pub struct Certificate {
    /// The leaf certificate, followed by any intermediate CAs.
    pub chain: String,
    /// The unencrypted private key.
    pub key: String,
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Certificate")
    }
}

impl Certificate {
    /// When the leaf certificate expires, or `None` if it cannot be parsed.
    #[must_use]
    pub fn expiry(&self) -> Option<Timestamp> {
        expiry(&self.chain)
    }
}

/// When the first certificate in a PEM text expires, or `None` if it cannot be parsed.
#[must_use]
pub fn expiry(text: &str) -> Option<Timestamp> {
    let read = CertificateDer::from_pem_slice(text.as_bytes()).ok()?;
    let read = EndEntityCert::try_from(&read).ok()?;
    // `webpki` exposes the expiry time only in its error for an expired certificate, so verify at the latest possible time.
    let (end, usage) = (Duration::from_secs(u64::MAX), KeyUsage::server_auth());
    let end = UnixTime::since_unix_epoch(end);
    let tried = read.verify_for_usage(&[], &[], &[], end, usage, None, None);
    let Err(webpki::Error::CertExpired { not_after, .. }) = tried else {
        return None;
    };
    Timestamp::from_second(i64::try_from(not_after.as_secs()).ok()?).ok()
}

/// The requirements that a certificate must meet.
#[derive(Clone, Copy, Debug)]
pub struct Purpose<'a> {
    /// It must be valid for at least one of these host names.
    pub names: &'a [String],
    /// Whether it is also used as a client certificate.
    pub is_shown: bool,
    /// The time at which it must be valid.
    pub at: Timestamp,
}

/// Why a certificate cannot be used, with the remedy.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Fault {
    /// The certificate or its CA has expired.
    #[error("tls.crt or its CA has expired; renew it")]
    Expired,
    /// The private key does not match the certificate.
    #[error("tls.key does not match tls.crt; provide the certificate's own private key")]
    KeyMismatch,
    /// The CA bundle is empty or unreadable.
    #[error("ca.crt contains no readable certificate; provide the CA certificate in PEM format")]
    NoAuthority,
    /// The certificate is missing or unreadable.
    #[error("tls.crt contains no readable certificate; provide it in PEM format")]
    NoCertificate,
    /// The private key is missing or unreadable.
    #[error("tls.key contains no readable private key; provide it unencrypted, in PEM format")]
    NoKey,
    /// The chain does not end in a self-signed root CA.
    #[error(
        "ca.crt lacks the self-signed root CA, which servers need to verify peers; add it to \
         ca.crt"
    )]
    NoRoot,
    /// The certificate is not valid for client authentication.
    #[error(
        "tls.crt is not valid for client authentication, which replicas and Dukes need with \
         spec.tls.clientAuth; reissue it with that usage"
    )]
    NotForClients,
    /// The certificate has none of the required names. Holds one of them, as a suggestion.
    #[error("tls.crt contains no DNS name that is unique to this group; reissue it with {0}")]
    OtherName(String),
    /// The certificate is self-signed, but is needed as a client certificate.
    #[error(
        "tls.crt is self-signed, so it cannot be rotated while spec.tls.clientAuth is set; \
         use a certificate issued by a CA"
    )]
    SelfSigned,
    /// The certificate is not valid yet.
    #[error("tls.crt is not valid yet; wait, or check the issuer's clock")]
    TooEarly,
    /// Any other error.
    #[error("tls.crt cannot be used ({0}); issue another one")]
    Unusable(String),
    /// No trusted CA signed the certificate.
    #[error(
        "no CA in ca.crt signed tls.crt; add the root CA to ca.crt and any intermediate CAs \
         to tls.crt"
    )]
    Untrusted,
}

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        use CertificateError as Reason;
        if matches!(
            error,
            Error::InconsistentKeys(InconsistentKeys::KeyMismatch)
        ) {
            return Self::KeyMismatch;
        }
        let Error::InvalidCertificate(reason) = &error else {
            return Self::Unusable(error.to_string());
        };
        if matches!(reason, Reason::Expired | Reason::ExpiredContext { .. }) {
            Self::Expired
        } else if matches!(
            reason,
            Reason::NotValidYet | Reason::NotValidYetContext { .. }
        ) {
            Self::TooEarly
        } else if matches!(reason, Reason::UnknownIssuer | Reason::BadSignature) {
            Self::Untrusted
        } else {
            Self::Unusable(error.to_string())
        }
    }
}

/// Splits a PEM bundle into single certificates, and drops any text between them.
#[must_use]
pub fn split(text: &str) -> Vec<String> {
    let (begin, end) = FRAME;
    let blocks = text.split(begin).skip(1);
    let bodies = blocks.filter_map(|block| Some(block.split_once(end)?.0));
    let lines = |body: &str| -> Vec<String> {
        let lines = body.lines().map(str::trim);
        lines
            .filter(|line| !line.is_empty())
            .map(str::to_owned)
            .collect()
    };
    bodies
        .map(|body| format!("{begin}\n{}\n{end}\n", lines(body).join("\n")))
        .collect()
}

/// Builds a trust store from CA certificates, one per string.
///
/// # Errors
/// If a certificate cannot be parsed, or there is none.
pub fn trust(authorities: &[String]) -> Result<RootCertStore, Fault> {
    let mut trusted = RootCertStore::empty();
    for authority in authorities {
        let read = CertificateDer::from_pem_slice(authority.as_bytes());
        let read = read.map_err(|_| Fault::NoAuthority)?;
        trusted.add(read).map_err(|_| Fault::NoAuthority)?;
    }
    if trusted.is_empty() {
        return Err(Fault::NoAuthority);
    }
    Ok(trusted)
}

/// Parses a certificate and its key into the form that rustls presents to peers.
///
/// # Errors
/// If either cannot be parsed, or the key does not match the certificate.
pub fn identity(
    certificate: &Certificate,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, Fault> {
    let chain: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(certificate.chain.as_bytes()).collect();
    let chain = chain.ok().filter(|chain| !chain.is_empty());
    let chain = chain.ok_or(Fault::NoCertificate)?;
    let key = PrivateKeyDer::from_pem_slice(certificate.key.as_bytes());
    let key = key.map_err(|_| Fault::NoKey)?;
    Ok(CertifiedKey::from_der(chain, key, provider)?)
}

/// Verifies a certificate as the group's clients and servers will.
///
/// # Errors
/// The first reason why it cannot be used.
pub fn check(
    certificate: &Certificate,
    authorities: &[String],
    purpose: &Purpose<'_>,
) -> Result<(), Fault> {
    let provider = Arc::new(ring::default_provider());
    let CertifiedKey { cert: chain, .. } = identity(certificate, &provider)?;
    let trusted = trust(authorities)?;
    let at = moment(purpose.at);
    let (own, between) = chain.split_first().ok_or(Fault::NoCertificate)?;
    let read = ParsedCertificate::try_from(own)?;
    let algorithms = provider.signature_verification_algorithms.all;
    verify_server_cert_signed_by_trust_anchor(&read, &trusted, between, at, algorithms)?;
    verify_up_to_root(&read, between, authorities, &provider, at)?;
    holds_one_of(&read, purpose.names)?;
    if purpose.is_shown {
        // Of several self-signed certificates with the same name, OpenSSL trusts only the first.
        if EndEntityCert::try_from(own).is_ok_and(|own| own.issuer() == own.subject()) {
            return Err(Fault::SelfSigned);
        }
        let clients = WebPkiClientVerifier::builder_with_provider(Arc::new(trusted), provider);
        let clients = clients.build().map_err(|_| Fault::NoAuthority)?;
        clients
            .verify_client_cert(own, between, at)
            .map_err(|_| Fault::NotForClients)?;
    }
    Ok(())
}

/// Those of `names` that a certificate is not valid for. Checks neither its issuer nor its dates.
#[must_use]
pub fn missing_names(certificate: &Certificate, names: &[String]) -> Vec<String> {
    let own = CertificateDer::from_pem_slice(certificate.chain.as_bytes()).ok();
    let Some(own) = own
        .as_ref()
        .and_then(|it| ParsedCertificate::try_from(it).ok())
    else {
        return names.to_vec();
    };
    let is_missing = |name: &&String| holds_one_of(&own, std::slice::from_ref(*name)).is_err();
    names.iter().filter(is_missing).cloned().collect()
}

/// The names by which the members of a group recognise each other while they present `certificate`.
///
/// The certificate was accepted for one of the group's hosts. If that host's Service has since been removed from the spec,
/// the certificate's other names in the namespace count too, so that the edit disconnects no member.
#[must_use]
pub fn peer_names(certificate: &Certificate, names: &Names, namespace: &str) -> Vec<String> {
    let mut hosts = names.own_hosts(namespace);
    if missing_names(certificate, &hosts).len() == hosts.len()
        && let Ok(own) = CertificateDer::from_pem_slice(certificate.chain.as_bytes())
        && let Ok(own) = EndEntityCert::try_from(&own)
    {
        let is_local = |name: &&str| name.split('.').nth(1) == Some(namespace);
        let local = own.valid_dns_names().filter(is_local);
        hosts.extend(local.map(|name| name.replacen('*', "any", 1)));
    }
    hosts
}

/// Checks that a certificate is valid for at least one of these names.
fn holds_one_of(certificate: &ParsedCertificate<'_>, names: &[String]) -> Result<(), Fault> {
    for name in names {
        let name = ServerName::try_from(name.clone())
            .map_err(|error| Fault::Unusable(error.to_string()))?;
        match verify_server_name(certificate, &name) {
            Ok(()) => return Ok(()),
            Err(error) if is_about_names(&error) => {}
            Err(error) => return Err(error.into()),
        }
    }
    let name = names.first().cloned().unwrap_or_default();
    Err(Fault::OtherName(name))
}

/// Verifies a chain as the servers' OpenSSL does, which is stricter than rustls.
///
/// OpenSSL ends a chain only at a self-signed root, also takes intermediate CAs from `ca.crt`, and rejects an expired root.
/// Clients may accept any CA in that file as a trust anchor.
fn verify_up_to_root(
    own: &ParsedCertificate<'_>,
    between: &[CertificateDer<'static>],
    authorities: &[String],
    provider: &CryptoProvider,
    at: UnixTime,
) -> Result<(), Fault> {
    let (others, roots): (Vec<String>, Vec<String>) = authorities
        .iter()
        .cloned()
        .partition(|one| is_vouched_for(one));
    let others = others.concat();
    let others = CertificateDer::pem_slice_iter(others.as_bytes()).filter_map(Result::ok);
    let between: Vec<_> = between.iter().cloned().chain(others).collect();
    let algorithms = provider.signature_verification_algorithms.all;
    let leads_to = |roots: &[String]| {
        trust(roots).is_ok_and(|roots| {
            verify_server_cert_signed_by_trust_anchor(own, &roots, &between, at, algorithms).is_ok()
        })
    };
    let is_valid = |root: &&String| expiry(root).is_none_or(|end| moment(end) >= at);
    let valid: Vec<String> = roots.iter().filter(is_valid).cloned().collect();
    if leads_to(&valid) {
        Ok(())
    } else if leads_to(&roots) {
        Err(Fault::Expired)
    } else {
        Err(Fault::NoRoot)
    }
}

/// Whether a CA certificate was issued by another CA. An X.509 v1 certificate, which cannot be parsed here, counts as a root.
fn is_vouched_for(authority: &str) -> bool {
    let read = CertificateDer::from_pem_slice(authority.as_bytes());
    read.is_ok_and(|read| {
        EndEntityCert::try_from(&read).is_ok_and(|read| read.issuer() != read.subject())
    })
}

/// Whether a certificate was rejected only because of its host names.
#[must_use]
pub fn is_about_names(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
        )
    )
}

fn moment(at: Timestamp) -> UnixTime {
    let seconds = u64::try_from(at.as_second()).unwrap_or(0);
    UnixTime::since_unix_epoch(Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests;
