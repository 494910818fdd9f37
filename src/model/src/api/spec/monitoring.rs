//! `spec.monitoring`: the objects that a group gets for the Prometheus Operator.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::is_default;

/// Objects for Prometheus' operator, which has to be installed.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MonitoringSpec {
    /// The `PodMonitor` `pipeline-<NAME>`, which scrapes Dukes, agents and exporters.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pod_monitor: ScrapingSpec,

    /// The `PrometheusRule` `pipeline-<NAME>`, with this group's alerts. Most also need the
    /// operator's metrics.
    #[serde(default, skip_serializing_if = "is_default")]
    pub prometheus_rule: AlertingSpec,
}

/// Whether and how a group's pods are scraped.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct ScrapingSpec {
    /// Create the `PodMonitor`. `false` deletes it.
    #[serde(default)]
    pub enabled: bool,

    /// Scrape interval, such as `30s`. Defaults to the global Prometheus interval.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^[1-9][0-9]*(ms|s|m|h)$"))]
    pub interval: Option<String>,

    /// Labels that match the `podMonitorSelector` of your Prometheus.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}

/// Whether there are alerts about a group.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct AlertingSpec {
    /// Create the `PrometheusRule`. `false` deletes it.
    #[serde(default)]
    pub enabled: bool,

    /// Labels that match the `ruleSelector` of your Prometheus.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}
