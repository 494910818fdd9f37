//! The CA that the operator manages for a group: creates its self-signed certificate, and issues the servers' certificates.

use std::fmt;

use jiff::{Timestamp, ToSpan as _, civil::Date, tz::TimeZone};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, Error, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, date_time_ymd,
};
use rustls::{
    crypto::ring,
    pki_types::{CertificateDer, pem::PemObject as _},
};
use sha2::{Digest as _, Sha256};
use webpki::EndEntityCert;

use super::{Certificate, identity};

/// How long a CA is valid, in years.
const AUTHORITY_YEARS: i64 = 10;
/// How long before its expiry a CA is replaced, in years.
const OVERLAP_YEARS: i64 = 1;
/// How long a certificate is valid, in days.
const CERTIFICATE_DAYS: i64 = 90;

/// A certificate authority (CA) with its private key.
#[derive(Clone, Eq, PartialEq)]
pub struct Authority {
    /// Its certificate, which peers need in order to trust it.
    pub certificate: String,
    /// Its private key.
    pub key: String,
    /// Its expiry date.
    pub expires: Date,
}

impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Authority")
    }
}

impl Authority {
    /// Creates a CA whose common name begins with `name`.
    ///
    /// # Errors
    /// If the system cannot provide random numbers.
    pub fn new(name: &str, now: Timestamp) -> Result<Self, Error> {
        let key = KeyPair::generate()?;
        let today = date(now);
        let mut params = subject(name, &key)?;
        let expires = today.saturating_add(AUTHORITY_YEARS.years());
        set_validity(&mut params, today, expires);
        let certificate = params.self_signed(&key)?.pem();
        Ok(Self {
            certificate,
            key: key.serialize_pem(),
            expires,
        })
    }

    /// Whether the key matches the certificate. A user may have overwritten either in the Secret.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        let own = Certificate {
            chain: self.certificate.clone(),
            key: self.key.clone(),
        };
        identity(&own, &ring::default_provider()).is_ok()
    }

    /// Whether the CA is due for replacement. That happens well before it expires, while peers still trust it.
    #[must_use]
    pub fn is_old(&self, now: Timestamp) -> bool {
        date(now).saturating_add(OVERLAP_YEARS.years()) > self.expires
    }

    /// Whether `certificate` was issued by any CA that was created with this `name`.
    #[must_use]
    pub fn is_issuer_named(name: &str, certificate: &Certificate) -> bool {
        let wanted = title(name);
        let read = CertificateDer::from_pem_slice(certificate.chain.as_bytes());
        read.is_ok_and(|read| {
            EndEntityCert::try_from(&read).is_ok_and(|read| {
                let mut parts = read.issuer().windows(wanted.len());
                parts.any(|part| part == wanted.as_bytes())
            })
        })
    }

    /// Issues a certificate for these host names and addresses, valid for both server and client authentication because
    /// servers connect to each other. `name` must be the one that the CA was created with.
    ///
    /// # Errors
    /// If the CA's key cannot be parsed, or a host is not valid in a certificate.
    pub fn issue(
        &self,
        name: &str,
        hosts: &[String],
        now: Timestamp,
    ) -> Result<Certificate, Error> {
        let own = KeyPair::from_pem(&self.key)?;
        let issuer = Issuer::new(subject(name, &own)?, own);
        let key = KeyPair::generate()?;
        let today = date(now);
        let mut params = CertificateParams::new(hosts.to_vec())?;
        params.distinguished_name.push(DnType::CommonName, name);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        params.use_authority_key_identifier_extension = true;
        set_validity(
            &mut params,
            today,
            today.saturating_add(CERTIFICATE_DAYS.days()),
        );
        Ok(Certificate {
            chain: params.signed_by(&key, &issuer)?.pem(),
            key: key.serialize_pem(),
        })
    }
}

/// The certificate parameters of a CA. Its common name is derived from its key, so it is the same at every issuance and
/// differs between CAs.
fn subject(name: &str, key: &KeyPair) -> Result<CertificateParams, Error> {
    let mut params = CertificateParams::new(Vec::new())?;
    let digest: [u8; 32] = Sha256::digest(key.public_key_raw()).into();
    let [one, two, three, four, ..] = digest;
    let number = u32::from_be_bytes([one, two, three, four]);
    let name = format!("{}{number:08x}", title(name));
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

/// The prefix of the common name of every CA that is created with `name`.
fn title(name: &str) -> String {
    format!("{name} CA ")
}

fn date(at: Timestamp) -> Date {
    at.to_zoned(TimeZone::UTC).date()
}

/// Sets the validity period, backdated by one day to allow for clock skew.
fn set_validity(params: &mut CertificateParams, from: Date, to: Date) {
    let day = |date: Date| {
        let [month, day] = [date.month(), date.day()].map(|part| u8::try_from(part).unwrap_or(1));
        date_time_ymd(date.year().into(), month, day)
    };
    params.not_before = day(from.saturating_sub(1.day()));
    params.not_after = day(to);
}
