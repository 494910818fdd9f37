//! Where data pods keep their data.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{EmptyDirVolumeSource, PersistentVolumeClaimSpec};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::yes;
use crate::api::rule;

/// Where a data pod keeps its data: on an empty directory, or on a volume of its own.
#[derive(Clone, Debug, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::one_storage(), validation = rule::storage_shorthand(), validation = rule::storage_unit())]
pub struct StorageSpec {
    /// Keep the PVCs when the Pipeline or its StatefulSet is deleted.
    #[serde(default = "yes")]
    pub keep_after_deletion: bool,

    /// Keep the data in an `emptyDir` volume, which is deleted with the pod, instead of on a PVC.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub empty_dir: Option<EmptyDirVolumeSource>,

    /// Template for one PVC per data pod, instead of `emptyDir`. Changes of size and class
    /// apply to existing PVCs, others only to new ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub persistent_volume_claim: Option<ClaimTemplate>,

    /// Size of one PVC per data pod, such as `10Gi`: a shorthand for `persistentVolumeClaim`. It
    /// can grow but not shrink. `auto` keeps the size of existing PVCs, and gives a group without any the default size.
    #[schemars(
        length(max = 32),
        regex(pattern = r"^(auto|[1-9][0-9]*(\.[0-9]+)?[MGTP]i?)$")
    )]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<String>,

    /// Storage class of the PVCs, without `persistentVolumeClaim`. A change replaces them one at a time. Defaults to the
    /// cluster's default class.
    #[schemars(length(max = 253))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage_class_name: Option<String>,
}

impl Default for StorageSpec {
    fn default() -> Self {
        Self {
            keep_after_deletion: yes(),
            empty_dir: None,
            persistent_volume_claim: None,
            size: None,
            storage_class_name: None,
        }
    }
}

/// A template for the volume claim of a data pod.
#[derive(Clone, Debug, Default, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::claim_size())]
pub struct ClaimTemplate {
    /// Name, labels and annotations of the PVCs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<ClaimMetadata>,

    /// The PVC spec. `resources.requests.storage` is required; `accessModes` is `ReadWriteOnce` if
    /// unset.
    pub spec: PersistentVolumeClaimSpec,
}

/// What a claim template may say of the claims' metadata.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ClaimMetadata {
    /// Volume name. PVCs are named `<name>-pipeline-<NAME>-<N>`. Defaults to `data`.
    #[schemars(
        length(min = 1, max = 32),
        regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$")
    )]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,

    /// Labels of the PVCs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,

    /// Annotations of the PVCs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}
