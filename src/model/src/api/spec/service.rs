//! The group's Services.

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::is_default;
use crate::api::{DUKE_PORT, REDIS_PORT, REDIS_TLS_PORT, rule};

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

    /// A further port, which leads to the Dukes. Defaults to none. A headless Service also needs `hostnames` for it.
    #[schemars(with = "Option<i32>", range(min = 1, max = 65535))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub discovery_port: Option<u16>,

    /// Makes the Service headless. Its name and each `<HOSTNAME>.<SERVICE>` resolve to the cluster IP of the group's own Service
    /// for the target, so the ports must be the default ones.
    #[schemars(
        length(max = 256),
        inner(length(max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))
    )]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hostnames: Vec<String>,

    /// Keep the type and node ports of a `NodePort` or `LoadBalancer` Service that the group has taken over. A missing Service
    /// is still created as `ClusterIP`. Defaults to `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_type: bool,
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
            discovery_port: None,
            hostnames: Vec::new(),
            keep_type: false,
        }
    }

    /// Whether Sentinel clients can use it.
    #[must_use]
    pub fn serves_discovery(&self) -> bool {
        self.target == ServiceTarget::Discovery || self.discovery_port.is_some()
    }

    /// Whether each port has the number that it has in the group's own Services.
    #[must_use]
    pub fn has_default_ports(&self) -> bool {
        let first = match self.target {
            ServiceTarget::Master | ServiceTarget::Replicas => REDIS_PORT,
            ServiceTarget::Discovery => DUKE_PORT,
        };
        self.port.is_none_or(|it| it == first)
            && self.tls_port.is_none_or(|it| it == REDIS_TLS_PORT)
            && self.discovery_port.is_none_or(|it| it == DUKE_PORT)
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
