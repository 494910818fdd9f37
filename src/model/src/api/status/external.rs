//! The addresses for clients outside the cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The address of an external Service.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ExternalEndpoint {
    /// Service name.
    pub service: String,

    /// `Master`, `Replicas`, `Sentinel` or `Pod`.
    pub target: String,

    /// Name of the data pod, if the target is `Pod`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,

    /// DNS name or IP address.
    pub host: String,

    /// Plaintext port. The `Sentinel` port serves TLS too.
    #[schemars(with = "Option<i32>")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,

    /// TLS port of the data servers.
    #[schemars(with = "Option<i32>")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_port: Option<u16>,
}

impl ExternalEndpoint {
    /// `host:port`, with an IPv6 address in brackets.
    #[must_use]
    pub fn authority(&self, port: u16) -> String {
        let host = &self.host;
        if host.contains(':') {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        }
    }
}
