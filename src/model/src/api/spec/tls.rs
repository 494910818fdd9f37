//! `spec.tls`: the source of the certificate, client certificates and plaintext access.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::is_default;
use crate::api::{PipelineSpec, names::Names, rule};

/// cert-manager's API group.
pub const CERT_MANAGER: &str = "cert-manager.io";

/// How the group is encrypted. `{}` has the operator keep an authority for it, in the Secret
/// `pipeline-<NAME>-ca`, and renew its certificate.
#[derive(Clone, Debug, Default, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::one_certificate())]
pub struct TlsSpec {
    /// Your Secret with `tls.crt`, `tls.key` and `ca.crt`. Changes are applied without restarts.
    /// Defaults to a generated certificate.
    #[schemars(length(min = 1, max = 253))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,

    /// A cert-manager issuer that issues and renews the certificate. Excludes `secretName`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issuer_ref: Option<IssuerRef>,

    /// Whether clients must present a certificate signed by a CA in `ca.crt`. Defaults to `None`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub client_auth: ClientAuth,

    /// Whether clients may also connect without TLS, for example during a migration. Defaults to
    /// `Denied`.
    #[serde(default, skip_serializing_if = "is_default")]
    // For the reason, see `AuthSpec::discovery`.
    #[schemars(extend("default" = "Denied"))]
    pub plaintext: Plaintext,
}

impl TlsSpec {
    /// The Secret into which the user or cert-manager writes the certificate. `None` if the operator issues it.
    #[must_use]
    pub fn written_by_others(&self, names: &Names) -> Option<String> {
        let issued = self.issuer_ref.as_ref().map(|_| names.issued_secret());
        self.secret_name.clone().or(issued)
    }
}

impl PipelineSpec {
    /// How the group's own processes connect to each other: as `tls` specifies, or else with a generated certificate while the
    /// plaintext port stays open for clients.
    #[must_use]
    pub fn group_tls(&self) -> Option<TlsSpec> {
        let internal = || TlsSpec {
            plaintext: Plaintext::Allowed,
            ..TlsSpec::default()
        };
        let is_internal = self.internal_tls == Some(true);
        self.tls.clone().or_else(|| is_internal.then(internal))
    }

    /// Whether clients are offered TLS. A shard with `internalTls` has `tls` only to name its parent's certificate.
    #[must_use]
    pub fn has_tls_clients(&self) -> bool {
        self.tls.is_some() && !(self.shard.is_some() && self.internal_tls == Some(true))
    }
}

/// An issuer of cert-manager, or of somebody who works with it.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct IssuerRef {
    /// Name of the issuer.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,

    /// `Issuer` (in the Pipeline's namespace), `ClusterIssuer`, or the kind of an external issuer.
    #[serde(default = "issuer")]
    pub kind: String,

    /// API group of the issuer.
    #[serde(default = "cert_manager")]
    pub group: String,
}

fn issuer() -> String {
    "Issuer".to_owned()
}

fn cert_manager() -> String {
    CERT_MANAGER.to_owned()
}

/// Whether clients show a certificate.
// No word here may be one that YAML reads as a boolean, as it does with `Off`. The strictest comes last.
#[derive(
    Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, Ord, PartialEq, PartialOrd, Serialize,
)]
pub enum ClientAuth {
    /// They are not asked for one.
    #[default]
    None,
    /// They may; one of a foreign authority is refused.
    Optional,
    /// They must.
    Require,
}

/// What becomes of clients without TLS.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum Plaintext {
    /// They are served on the usual ports.
    Allowed,
    /// They are not served.
    #[default]
    Denied,
}
