//! Where backups are written and read.

use kube::{KubeSchema, core::Rule};
use serde::{Deserialize, Serialize};

pub(crate) const ONE_LOCATION: &str = "set exactly one of url and claimName";
pub(crate) const NEEDS_CREDENTIALS: &str = "url needs secretName or serviceAccountName";

/// A prefix in a bucket, or a directory on a PVC.
#[derive(Clone, Debug, Default, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = one_location(), validation = credentials())]
pub struct StoreSpec {
    /// `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://CONTAINER/PREFIX`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,

    /// HTTP or HTTPS URL of a compatible service. Defaults to the provider's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,

    /// S3 region.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,

    /// Secret whose `ca.crt` is trusted for the endpoint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_secret: Option<String>,

    /// Secret with the credentials, such as `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,

    /// ServiceAccount of the pods. Without `secretName`, they use its workload identity.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_account_name: Option<String>,

    /// An existing PVC to use instead of `url`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim_name: Option<String>,

    /// Directory on the PVC. Defaults to its root.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
}

impl StoreSpec {
    /// The location as one line, for messages and for comparing stores.
    #[must_use]
    pub fn location(&self) -> String {
        let text = |field: &Option<String>| {
            let text = field.as_deref().unwrap_or_default();
            text.trim_matches('/').to_owned()
        };
        match &self.claim_name {
            Some(claim) => format!("pvc/{claim}/{}", text(&self.path)),
            None if text(&self.endpoint).is_empty() => text(&self.url),
            None => format!("{} at {}", text(&self.url), text(&self.endpoint)),
        }
    }
}

fn one_location() -> Rule {
    Rule::new("has(self.url) != has(self.claimName)").message(ONE_LOCATION)
}

fn credentials() -> Rule {
    Rule::new("!has(self.url) || has(self.secretName) || has(self.serviceAccountName)")
        .message(NEEDS_CREDENTIALS)
}
