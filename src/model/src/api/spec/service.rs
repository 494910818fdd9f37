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
