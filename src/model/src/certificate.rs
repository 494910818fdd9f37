//! Certificates in PEM: whether one can serve a group, and how the operator issues its own.
//!
//! Knows neither Kubernetes nor the network, and reads no clock. A private key is never printed.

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

/// How the text of a certificate begins and ends.
const FRAME: (&str, &str) = ("-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----");

/// A certificate with its private key.
#[derive(Clone, Eq, PartialEq)]
pub struct Certificate {
    /// The certificate itself first, then those that lead to an authority.
    pub chain: String,
    /// The private key, not encrypted.
    pub key: String,
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Certificate")
    }
}

impl Certificate {
    /// When it stops being valid; none if that cannot be read.
    #[must_use]
    pub fn expiry(&self) -> Option<Timestamp> {
        expiry(&self.chain)
    }
}

/// When the first certificate in a text stops being valid; none if that cannot be read.
#[must_use]
pub fn expiry(text: &str) -> Option<Timestamp> {
    let read = CertificateDer::from_pem_slice(text.as_bytes()).ok()?;
    let read = EndEntityCert::try_from(&read).ok()?;
    // The library tells when a certificate ended, and at the end of time every one has.
    let (end, usage) = (Duration::from_secs(u64::MAX), KeyUsage::server_auth());
    let end = UnixTime::since_unix_epoch(end);
    let tried = read.verify_for_usage(&[], &[], &[], end, usage, None, None);
    let Err(webpki::Error::CertExpired { not_after, .. }) = tried else {
        return None;
    };
    Timestamp::from_second(i64::try_from(not_after.as_secs()).ok()?).ok()
}

/// What a certificate has to be good for.
#[derive(Clone, Copy, Debug)]
pub struct Purpose<'a> {
    /// It must hold one of these host names.
    pub names: &'a [String],
    /// Its owner also shows it to servers, as a client.
    pub is_shown: bool,
    /// When it has to be valid.
    pub at: Timestamp,
}

/// Why a certificate cannot be used, with the remedy.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Fault {
    /// It was valid once.
    #[error("tls.crt or its CA has expired; renew it")]
    Expired,
    /// It belongs to another key.
    #[error("tls.key does not match tls.crt; provide the certificate's own private key")]
    KeyMismatch,
    /// There is no authority in the text.
    #[error("ca.crt contains no readable certificate; provide the CA certificate in PEM format")]
    NoAuthority,
    /// There is no certificate in the text.
    #[error("tls.crt contains no readable certificate; provide it in PEM format")]
    NoCertificate,
    /// There is no key in the text.
    #[error("tls.key contains no readable private key; provide it unencrypted, in PEM format")]
    NoKey,
    /// The authorities lead to nobody who vouches for himself.
    #[error(
        "ca.crt lacks the self-signed root CA, which servers need to verify peers; add it to \
         ca.crt"
    )]
    NoRoot,
    /// It may not be shown by a client.
    #[error(
        "tls.crt is not valid for client authentication, which replicas and Dukes need with \
         spec.tls.clientAuth; reissue it with that usage"
    )]
    NotForClients,
    /// It is for somebody else.
    #[error("tls.crt contains no DNS name that is unique to this group; reissue it with {0}")]
    OtherName(String),
    /// It vouches for itself, and would be shown to servers.
    #[error(
        "tls.crt is self-signed, so it cannot be rotated while spec.tls.clientAuth is set; \
         use a certificate issued by a CA"
    )]
    SelfSigned,
    /// It will be valid later.
    #[error("tls.crt is not valid yet; wait, or check the issuer's clock")]
    TooEarly,
    /// Anything else.
    #[error("tls.crt cannot be used ({0}); issue another one")]
    Unusable(String),
    /// No authority in the list vouches for it.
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

/// The certificates in a text, one by one and without what stands between them.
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

/// Everybody who is trusted, from the texts of single certificates.
///
/// # Errors
/// One that cannot be read, or none at all.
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

/// A certificate as it is presented.
///
/// # Errors
/// A text that cannot be read, or a key of another certificate.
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

/// Tries a certificate as those will who connect to the group.
///
/// # Errors
/// The first reason for which it cannot be used.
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
        // Of several self-signed certificates with one name OpenSSL believes the first alone.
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

/// The names by which the members of a group recognise each other, while they present `certificate`.
///
/// It was accepted for one of the group's hosts. If that host's Service has since left the spec, the certificate's other names
/// in the namespace count too, so that the edit disconnects no member.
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

/// Whether a certificate holds one of these names.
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

/// Tries a chain as servers do, whose library ends it at a self-signed certificate only, and looks for those below in
/// `ca.crt`, too; unlike ours it minds when that one expires. Clients may be content with any authority there.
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

/// Whether an authority's certificate is of another authority. One of the oldest kind, which cannot be read here, never
/// is.
fn is_vouched_for(authority: &str) -> bool {
    let read = CertificateDer::from_pem_slice(authority.as_bytes());
    read.is_ok_and(|read| {
        EndEntityCert::try_from(&read).is_ok_and(|read| read.issuer() != read.subject())
    })
}

/// Whether a certificate was refused for the host names in it alone.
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
