//! The type of `spec.maintenance.growTo`, which bounds the automatic growth of memory and volumes.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::api::quantity;

/// The sizes up to which each data pod may grow.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct GrowTo {
    /// Largest memory limit, such as `8Gi`. Requires `pipeline.resources.limits.memory`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<String>,

    /// Largest PVC size, such as `50Gi`. Requires PVCs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage: Option<String>,
}

/// Parses a growth limit or a grown size into bytes.
#[must_use]
pub fn bytes(size: Option<&String>) -> Option<u64> {
    quantity::bytes(&Quantity(size?.clone()))
}
