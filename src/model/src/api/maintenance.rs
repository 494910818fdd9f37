//! The types of `spec.maintenance` and `status.maintenance`, which cover automatic updates and growth.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::class::revision::Revision;

pub mod growth;
pub mod patch;
pub mod window;

/// What the operator may change without an edit of the spec.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MaintenanceSpec {
    /// Apply operator upgrades and server patch releases by rolling update. Defaults to `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub auto_update: bool,

    /// When an automatic update may start. Defaults to any time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub window: Option<WindowSpec>,

    /// Grow memory and volumes up to these sizes before they are full, without a restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grow_to: Option<growth::GrowTo>,
}

/// A recurring period.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WindowSpec {
    /// When the window opens, in cron format, such as `0 2 * * 6`.
    pub schedule: String,

    /// How long it stays open, from 30 to 10080 minutes. Defaults to 240.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration_minutes: Option<i32>,

    /// Time zone of the schedule, such as `Europe/Berlin`. Defaults to `Etc/UTC`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

/// What the operator has changed, or is about to change, without an edit of the spec.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MaintenanceStatus {
    /// Patch release that replaces the default image, or the spec's series tag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// The pending, current or last automatic update.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub update: Option<AutomaticUpdate>,

    /// Memory limit that the servers have grown to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<String>,

    /// Size that the PVCs have grown, or are growing, to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage: Option<String>,
}

impl MaintenanceStatus {
    /// The update, if it has started and is not done.
    #[must_use]
    pub fn active_update(&self) -> Option<&AutomaticUpdate> {
        self.update.as_ref().filter(|it| it.stage.is_active())
    }
}

/// One automatic update of one group.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AutomaticUpdate {
    /// `Pending`, `Queued`, `Running`, `Settling`, `Suspended`, `Failed` or `Done`.
    #[schemars(with = "String")]
    pub stage: UpdateStage,

    /// When the update became available, changed its stage after starting, or last made progress.
    pub since: Time,

    /// When the update started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,

    /// The operator's version, and a hash of its default Duke and exporter images.
    pub operator: String,

    /// Whether the update brings that operator's pod templates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub templates: bool,

    /// Server patch release that the update brings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// Defaults of the group's class that the update brings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<Box<Revision>>,
}

impl AutomaticUpdate {
    /// A pending update.
    #[must_use]
    pub fn new(operator: &str, templates: bool, image: Option<String>, since: Time) -> Self {
        Self {
            stage: UpdateStage::Pending,
            since,
            started_at: None,
            operator: operator.to_owned(),
            templates,
            image,
            class: None,
        }
    }

    /// Whether the operator's pod templates replace the pinned ones. A change of the class alone leaves them.
    #[must_use]
    pub fn renews_templates(&self) -> bool {
        self.templates || self.class.is_none()
    }

    /// The operator version, server image and class that the update installs. Success or failure of each target applies to all
    /// groups that receive it.
    #[must_use]
    pub fn targets(&self) -> Vec<String> {
        let operator = format!("operator {}", self.operator);
        let operator = self.templates.then_some(operator);
        let class = self.class.iter();
        let class = class.map(|it| format!("PipelineClass {} (revision {})", it.name, it.digest));
        let own = operator.into_iter().chain(self.image.clone());
        own.chain(class).collect()
    }

    /// The targets, for messages. An update without targets rolls back a failed patch release.
    #[must_use]
    pub fn describe(&self) -> String {
        let targets = self.targets();
        if targets.is_empty() {
            "the previous image".to_owned()
        } else {
            targets.join(" and ")
        }
    }
}

/// How far an [`AutomaticUpdate`] has progressed.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum UpdateStage {
    /// The window is closed, or there is another obstacle.
    Pending,
    /// The group is ready to start, and waits until the operator's limit on concurrent updates allows it.
    Queued,
    Running,
    /// All pods are updated, and must now stay healthy for a while.
    Settling,
    /// The group was paused, hibernated or given an invalid spec after the start.
    Suspended,
    Failed,
    Done,
}

impl UpdateStage {
    #[must_use]
    pub fn is_waiting(self) -> bool {
        matches!(self, Self::Pending | Self::Queued)
    }

    /// Whether the update has started and is not done.
    #[must_use]
    pub fn is_active(self) -> bool {
        !self.is_waiting() && self != Self::Done
    }

    /// Whether the update counts against the operator's limit on concurrent updates.
    #[must_use]
    pub fn holds_slot(self) -> bool {
        matches!(self, Self::Running | Self::Settling)
    }
}
