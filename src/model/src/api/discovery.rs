//! Whether clients receive the data pods' IP addresses or stable hostnames.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub mod request;

/// How Sentinel and cluster clients find the data pods.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct DiscoverySpec {
    /// What clients receive as a server's address: the pod's `IP`, or a `Hostname` that outlives the
    /// pod and that the certificate covers. `Hostname` adds one Service per data pod. Defaults to `IP`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub announce: Option<Announce>,

    /// Seconds that a load balancer of `networking.external` gets to start working, from the creation of its Service. Until then
    /// `Exposed` is False, and shards do not announce the address. Defaults to 300 for a load balancer with a hostname, as on
    /// AWS, that is added to a running cluster of shards, and otherwise to 0.
    #[schemars(range(min = 0, max = 3600))]
    #[serde(
        rename = "externalDelaySeconds",
        skip_serializing_if = "Option::is_none"
    )]
    pub external_delay_seconds: Option<i32>,
}

/// The kind of address that clients receive.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum Announce {
    /// The pod's IP address.
    #[default]
    #[serde(rename = "IP")]
    Ip,
    /// The name of the pod's own Service.
    Hostname,
}

/// The hostnames that are ready for clients.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DiscoveryStatus {
    /// What clients receive. A shard announces `IP` until all servers know each other's hostnames.
    #[serde(default)]
    pub announce: Announce,
    /// The hostname of each data pod.
    #[serde(default)]
    pub hosts: BTreeMap<String, String>,
    /// The hostname by which the Dukes list each other. Absent in a shard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duke_host: Option<String>,
}
