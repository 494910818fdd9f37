//! The group's Services.

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::is_default;
use crate::api::rule;

/// Settings of one Service.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceOptions {
    /// Additional labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,

    /// Additional annotations.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,

    /// `PreferClose`, `PreferSameZone` or `PreferSameNode`, as far as the cluster supports them.
    /// Defaults to no preference.
    #[schemars(regex(pattern = "^(PreferClose|PreferSameZone|PreferSameNode)?$"))]
    #[serde(default, skip_serializing_if = "is_default")]
    pub traffic_distribution: String,
}

/// An additional Service.
#[derive(Clone, Debug, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AdditionalService {
    /// Service name. It must not start with `pipeline-` or `duke-`.
    #[schemars(length(max = 63), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    #[x_kube(validation = rule::service_name())]
    pub name: String,

    /// The pods that the Service selects. `Discovery` means the Dukes.
    pub target: ServiceTarget,

    /// The Service's port. Defaults to 6379, or to 26379 for `Discovery`.
    #[schemars(with = "Option<i32>", range(min = 1, max = 65535))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,

    /// The port for TLS clients of the servers. Defaults to 6380. If it equals `port`, the Service has no plaintext port.
    #[schemars(with = "Option<i32>", range(min = 1, max = 65535))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_port: Option<u16>,
}

impl AdditionalService {
    /// A Service with the default ports.
    #[must_use]
    pub const fn new(name: String, target: ServiceTarget) -> Self {
        Self {
            name,
            target,
            port: None,
            tls_port: None,
        }
    }
}

/// The pods that the Service selects. `Discovery` means the Dukes.
#[derive(Clone, Copy, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum ServiceTarget {
    /// The master.
    Master,
    /// The replicas that are in sync.
    Replicas,
    /// The Dukes.
    Discovery,
}
