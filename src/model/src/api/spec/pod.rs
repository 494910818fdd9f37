//! Settings that data pods and Duke pods share.

use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{is_default, yes};
use crate::api::rule;

/// Additional labels and annotations.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Metadata {
    /// Additional labels. The operator's values win for its `app.kubernetes.io/` keys, and its other labels cannot be set.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,

    /// Additional annotations.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// A partial pod template.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PodTemplate {
    /// Labels and annotations of the pods.
    #[serde(default, skip_serializing_if = "is_default")]
    pub metadata: Metadata,

    /// A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
    /// `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
    /// `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
    /// group, make the Pipeline `Invalid`.
    #[schemars(schema_with = "pod_spec")]
    #[serde(default, skip_serializing_if = "is_default")]
    pub spec: Map<String, Value>,

    /// Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
    /// `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
    /// for new groups on OpenShift.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fixed_ids: Option<bool>,
}

/// Two full pod schemas would make the CRD too large for `kubectl apply`, so the operator
/// validates the fields. Only those that an admission rule reads are declared.
fn pod_spec(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "properties": { "hostNetwork": { "type": "boolean", "description": "Must be false." } },
        "x-kubernetes-preserve-unknown-fields": true,
        "x-kubernetes-validations": [{
            "rule": "!has(self.hostNetwork) || !self.hostNetwork",
            "fieldPath": ".hostNetwork",
            "message": rule::HOST_NETWORK,
        }],
    })
}

/// The disruption budget of one kind of pod.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DisruptionBudgetSpec {
    /// Create the budget. Without it, node drains can evict all pods at once, including the last
    /// copy of the data.
    #[serde(default = "yes")]
    pub enabled: bool,
}

impl Default for DisruptionBudgetSpec {
    fn default() -> Self {
        Self { enabled: yes() }
    }
}
