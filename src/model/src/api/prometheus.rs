//! The subset of the Prometheus Operator's resources that this operator writes.
//!
//! The fields are documented at <https://prometheus-operator.dev/docs/api-reference/api/>. List items are untyped JSON, so
//! that unexpected content in one object cannot make a whole list of objects unreadable.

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
