//! Scheduled backups and the continuous archive.

use k8s_openapi::api::core::v1::ResourceRequirements;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{is_default, null_is_empty, pod::PodTemplate, store::StoreSpec};

/// The default retention, in days.
pub(crate) const KEEP_DAYS: i32 = 7;

/// Admission cannot see the default class, so a spec that relies on its store has to name it.
pub(crate) fn store_or_class() -> Rule {
    Rule::new("!has(self.spec.backup) || has(self.spec.backup.store) || has(self.spec.className)")
        .field_path(".spec.backup.store")
        .message("is required, unless className names a PipelineClass that has a store")
}

/// Backup settings.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupSpec {
    /// Where backups are kept. Each Pipeline needs its own prefix. Required, unless the class has a store.
    #[serde(default, skip_serializing_if = "is_default")]
    pub store: StoreSpec,

    /// Schedule in cron format. Defaults to `0 3 * * *`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,

    /// Time zone of the schedule, such as `Europe/Berlin`. Defaults to `Etc/UTC`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,

    /// Take backups only on request. The archive continues. Defaults to `false`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub suspend: bool,

    /// Retention in days. The newest older backup is kept too, and the last one before a loss of data.
    /// Defaults to 7.
    #[schemars(range(min = 1, max = 36_500))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_days: Option<i32>,

    /// Archive every write, for point-in-time recovery. `{}` enables it. Needs two data pods.
    #[serde(
        default,
        deserialize_with = "null_is_empty",
        skip_serializing_if = "Option::is_none"
    )]
    pub continuous: Option<ContinuousSpec>,

    /// Restore the newest state in `store` before serving, if the group is new or has lost all of its
    /// data, and continue to back up to the same prefix. Defaults to `false`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restore_when_empty: bool,

    /// Resources of the pods that use `store`. Defaults to requests of 50m CPU and 64Mi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Merged over those pods, whose container is `mover`. Node placement, pull Secrets and the
    /// security context default to those of the data pods.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pod_template: PodTemplate,
}

/// Settings of the continuous archive.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ContinuousSpec {
    /// Seconds between uploads. Defaults to 1.
    #[schemars(range(min = 1, max = 60))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval_seconds: Option<i32>,
}
