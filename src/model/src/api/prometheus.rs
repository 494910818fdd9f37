//! The kinds of Prometheus' operator, as far as ours writes them.
//!
//! Fields and meanings are those of <https://prometheus-operator.dev/docs/api-reference/api/>. Items of lists are plain
//! JSON, so that nothing which somebody writes into one object keeps all others from being read.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::CustomResource;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Pods that Prometheus scrapes.
#[derive(Clone, CustomResource, Debug, Default, Deserialize, PartialEq, Serialize)]
#[kube(
    group = "monitoring.coreos.com",
    version = "v1",
    kind = "PodMonitor",
    namespaced,
    schema = "disabled",
    derive = "PartialEq"
)]
#[serde(rename_all = "camelCase", default)]
pub struct PodMonitorSpec {
    /// Which ones.
    pub selector: LabelSelector,
    /// At which ports, and how.
    pub pod_metrics_endpoints: Vec<Value>,
}

/// Alerts that Prometheus raises.
#[derive(Clone, CustomResource, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[kube(
    group = "monitoring.coreos.com",
    version = "v1",
    kind = "PrometheusRule",
    namespaced,
    schema = "disabled",
    derive = "PartialEq"
)]
#[serde(rename_all = "camelCase", default)]
pub struct PrometheusRuleSpec {
    /// As in Prometheus' own files.
    pub groups: Vec<Value>,
}
