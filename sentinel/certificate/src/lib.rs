//! Verifies the TLS certificate of a server that is contacted by IP address.
//!
//! A certificate seldom lists its server's address, so the address is not checked. The certificate must be signed by a trusted CA,
//! and callers can also require one of a few known names. Callers can accept an expired certificate where rejecting it would leave
//! no way to give the server a new one.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// Verifies a server's certificate, and ignores the server's address.
#[derive(Debug)]
pub struct ServerVerifier {
    trusted: Arc<RootCertStore>,
    algorithms: WebPkiSupportedAlgorithms,
    /// `None` if any name is accepted.
    names: Option<Vec<ServerName<'static>>>,
    forgives_age: bool,
}

impl ServerVerifier {
    /// Accepts a currently valid certificate with any name that a CA in `trusted` has signed.
    #[must_use]
    pub fn new(trusted: Arc<RootCertStore>, provider: &CryptoProvider) -> Self {
        Self {
            trusted,
            algorithms: provider.signature_verification_algorithms,
            names: None,
            forgives_age: false,
        }
    }

    /// Also requires the certificate to contain one of `names`.
    #[must_use]
    pub fn with_names(mut self, names: Vec<ServerName<'static>>) -> Self {
        self.names = Some(names);
        self
    }

    /// Also accepts a certificate that has expired or is not valid yet.
    #[must_use]
    pub fn at_any_time(mut self) -> Self {
        self.forgives_age = true;
        self
    }

    fn verify_names(&self, certificate: &ParsedCertificate<'_>) -> Result<(), Error> {
        let Some(names) = &self.names else {
            return Ok(());
        };
        let mut refusal = Error::InvalidCertificate(CertificateError::NotValidForName);
        for name in names {
            match verify_server_name(certificate, name) {
                Ok(()) => return Ok(()),
                Err(error) => refusal = error,
            }
        }
        Err(refusal)
    }
}

/// The nearest time at which a certificate is valid, if it was rejected as expired or not yet valid.
fn moment_of_validity(error: &Error) -> Option<UnixTime> {
    if let Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }) = error {
        return Some(*not_after);
    }
    if let Error::InvalidCertificate(CertificateError::NotValidYetContext { not_before, .. }) =
        error
    {
        return Some(*not_before);
    }
    None
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        let verify = |at| {
            verify_server_cert_signed_by_trust_anchor(
                &certificate,
                &self.trusted,
                intermediates,
                at,
                self.algorithms.all,
            )
        };
        if let Err(error) = verify(now) {
            let valid = moment_of_validity(&error).filter(|_| self.forgives_age);
            verify(valid.ok_or(error)?)?;
        }
        self.verify_names(&certificate)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, dss, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests;
