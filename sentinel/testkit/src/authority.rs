//! A CA for one test, the certificates that it issues, and TLS clients that trust it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

use crate::Folder;

/// The DNS name in every certificate. It does not resolve.
pub const NAME: &str = "lake.example";

/// A self-signed CA.
pub struct Authority {
    /// Holds `ca.crt`, the issued certificates, and the directory `trusted` for `tls-ca-cert-dir`.
    pub folder: Folder,
    issuer: Issuer<'static, KeyPair>,
}

/// A certificate and its key, as PEM files.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The certificate file.
    pub certificate: PathBuf,
    /// The key file.
    pub key: PathBuf,
}

impl Authority {
    /// Generates a CA, and writes its files into `folder`.
    pub fn new(folder: &Path) -> Self {
        let (folder, key) = (Folder::kept(folder), KeyPair::generate().unwrap());
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let certificate = params.self_signed(&key).unwrap().pem();
        folder.write("ca.crt", &certificate);
        // OpenSSL looks a CA up by the hash of its subject.
        folder.child("trusted").write("9d66eef0.0", &certificate);
        Self {
            folder,
            issuer: Issuer::new(params, key),
        }
    }

    /// The CA's certificate file.
    pub fn certificate(&self) -> PathBuf {
        self.folder.join("ca.crt")
    }

    /// Issues a certificate for [`NAME`], with `name` as its common name and file name.
    pub fn identity(&self, name: &str) -> Identity {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec![NAME.to_owned()]).unwrap();
        // With the default subject, which the CA has, it would count as self-signed.
        params.distinguished_name.push(DnType::CommonName, name);
        let signed = params.signed_by(&key, &self.issuer).unwrap();
        Identity {
            certificate: self.folder.write(&format!("{name}.crt"), signed.pem()),
            key: self
                .folder
                .write(&format!("{name}.key"), key.serialize_pem()),
        }
    }

    /// The directives of a server that presents `identity` and trusts this CA.
    pub fn directives(&self, identity: &Identity) -> String {
        format!(
            "tls-cert-file {}\ntls-key-file {}\ntls-ca-cert-file {}\n",
            identity.certificate.display(),
            identity.key.display(),
            self.certificate().display()
        )
    }

    /// The settings of a client that trusts this CA and presents `identity`.
    pub fn client(&self, identity: Option<&Identity>) -> Arc<ClientConfig> {
        let mut trusted = RootCertStore::empty();
        let own = CertificateDer::from_pem_file(self.certificate()).unwrap();
        trusted.add(own).unwrap();
        let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(trusted);
        let Some(identity) = identity else {
            return Arc::new(builder.with_no_client_auth());
        };
        let chain = vec![CertificateDer::from_pem_file(&identity.certificate).unwrap()];
        let key = PrivateKeyDer::from_pem_file(&identity.key).unwrap();
        Arc::new(builder.with_client_auth_cert(chain, key).unwrap())
    }
}
