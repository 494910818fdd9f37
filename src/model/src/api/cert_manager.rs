//! The subset of cert-manager's `Certificate` resource that the operator writes.
//!
//! The fields are documented at <https://cert-manager.io/docs/reference/api-docs/>.

use kube::CustomResource;
use serde::{Deserialize, Serialize};

pub use super::spec::tls::CERT_MANAGER as GROUP;
use super::spec::tls::IssuerRef;

/// A certificate that cert-manager keeps in a Secret: `tls.crt`, `tls.key` and, of most issuers, `ca.crt`.
#[derive(Clone, CustomResource, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[kube(
    group = "cert-manager.io",
    version = "v1",
    kind = "Certificate",
    namespaced,
    schema = "disabled",
    derive = "PartialEq"
)]
#[serde(rename_all = "camelCase", default)]
pub struct CertificateSpec {
    /// Where it goes.
    pub secret_name: String,
    /// Who issues it.
    pub issuer_ref: Option<IssuerRef>,
    /// One of the host names, for issuers that want one.
    pub common_name: String,
    /// The host names it holds.
    pub dns_names: Vec<String>,
    /// The addresses it holds.
    pub ip_addresses: Vec<String>,
    /// What its key may be used for.
    pub usages: Vec<String>,
    /// What becomes of the key when the certificate is renewed.
    pub private_key: PrivateKey,
}

/// How cert-manager generates a certificate's private key.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PrivateKey {
    /// `Always` generates a new key at each renewal.
    pub rotation_policy: String,
}
