//! The status of a Pipeline. Many released functions take [`PipelineStatus`], so it stays one part and later fields are another.

use std::ops::{Deref, DerefMut};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::api::{
    PipelineStatus, defaults::Fragment, discovery::DiscoveryStatus, maintenance::MaintenanceStatus,
};

/// The observed state of a Pipeline.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
pub struct Status {
    #[serde(flatten)]
    pub base: PipelineStatus,
    #[serde(flatten)]
    pub added: AddedStatus,
}

/// The fields that [`PipelineStatus`] cannot gain.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AddedStatus {
    /// What the operator has changed, or is about to change, without an edit of the spec.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Box<MaintenanceStatus>>,

    /// The hostnames of `spec.discovery`, once they resolve and the certificate covers them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub discovery: Option<DiscoveryStatus>,

    /// The defaults that apply because the spec does not set these fields. Absent in a group that was created without defaults.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-kubernetes-preserve-unknown-fields" = true))]
    pub defaults: Option<Fragment>,

    /// The fields of a newer CRD.
    #[serde(flatten)]
    #[schemars(skip)]
    pub unknown: Map<String, Value>,
}

impl Deref for Status {
    type Target = PipelineStatus;

    fn deref(&self) -> &PipelineStatus {
        &self.base
    }
}

impl DerefMut for Status {
    fn deref_mut(&mut self) -> &mut PipelineStatus {
        &mut self.base
    }
}

impl From<PipelineStatus> for Status {
    fn from(base: PipelineStatus) -> Self {
        let added = AddedStatus::default();
        Self { base, added }
    }
}

impl From<Status> for PipelineStatus {
    fn from(status: Status) -> Self {
        status.base
    }
}
