//! The kind `PipelineClass`, and what a group records of its class. No I/O.
//!
//! A group never follows its class directly. It keeps a [`Revision`], a copy of the class's defaults, and takes the next one as an
//! automatic update. A class that is changed, invalid or gone therefore changes no running group by itself.

use kube::{CustomResource, ResourceExt as _, api::ObjectMeta};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};

pub use self::{
    limits::{Limits, Usage},
    revision::Revision,
};
use super::{PipelineSpec, defaults::Fragment, label, maintenance::MaintenanceStatus};

mod change;
mod layer;
mod limits;
pub(super) mod revision;

/// The fields of a spec that describe a single group, and that a class therefore cannot set.
pub(super) const OF_ONE_GROUP: [&str; 7] = [
    "bootstrap",
    "className",
    "hibernated",
    "paused",
    "readOnly",
    "shard",
    "standby",
];

/// Begins the warning of a running group whose class is missing or invalid.
pub const UNUSABLE: &str = "the group keeps its settings, but the PipelineClass";

/// The defaults and limits of the groups that name this class.
#[derive(
    Clone, CustomResource, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize,
)]
#[kube(
    group = "kubernetes.lol",
    version = "v1",
    kind = "PipelineClass",
    plural = "pipelineclass",
    shortname = "plc",
    status = "PipelineClassStatus",
    derive = "PartialEq",
    doc = "Defaults and limits that Pipelines and ShardedPipelines in all namespaces can share.",
    printcolumn(
        name = "Default",
        type_ = "string",
        json_path = r".metadata.annotations.kubernetes\\.lol/is-default-class"
    ),
    printcolumn(name = "Current", type_ = "integer", json_path = ".status.current"),
    printcolumn(name = "Waiting", type_ = "integer", json_path = ".status.waiting"),
    printcolumn(
        name = "Outside Limits",
        type_ = "integer",
        json_path = ".status.outsideLimits"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(name = "Problem", type_ = "string", json_path = ".status.problem")
)]
pub struct PipelineClassSpec {
    /// Fields of a Pipeline's spec, for the groups that do not set them. The operator appends `NAMESPACE/NAME` to the backup store.
    #[serde(default)]
    pub defaults: Fragment,

    /// What a new group or an edit must not exceed or lack.
    #[serde(default)]
    pub limits: Limits,
}

/// How far the groups of a class follow it.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PipelineClassStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,

    /// Groups that have the present defaults, as far as a class may change a running group.
    pub current: i32,

    /// Groups whose update to the present defaults has not finished.
    pub waiting: i32,

    /// Groups, among those above, that run outside the limits.
    pub outside_limits: i32,

    /// Why the class is invalid, or why its update has stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

impl PipelineClass {
    /// The class of a new group that names none. Of several default classes, the newest counts.
    pub fn default_among<'a, I: Iterator<Item = &'a ObjectMeta>>(all: I) -> Option<String> {
        let is_default = |meta: &&ObjectMeta| {
            let annotations = meta.annotations.as_ref();
            let value = annotations.and_then(|it| it.get(label::IS_DEFAULT_CLASS));
            value.is_some_and(|it| it == "true")
        };
        let all = all.filter(is_default);
        let newest = all.max_by_key(|it| (&it.creation_timestamp, &it.name));
        newest?.name.clone()
    }

    /// The present defaults. Equal defaults have the same digest, also in a recreated class.
    #[must_use]
    pub fn revision(&self) -> Revision {
        let mut defaults = json!(self.spec.defaults);
        defaults.sort_all_objects();
        let defaults = defaults.to_string();
        let hash = Sha256::digest(&defaults);
        Revision {
            name: self.name_any(),
            digest: format!(
                "{:08x}",
                u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]])
            ),
            defaults,
            held: Vec::new(),
        }
    }
}

/// What a group has from its class.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupClass {
    /// The class that the group follows. Empty if the spec declines classes.
    #[serde(default)]
    pub name: String,

    /// The defaults that the group has taken. During an update, those of `maintenance.update.class` apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied: Option<Revision>,

    /// The sizes and missing protections of the last accepted spec. A stricter limit does not take them away.
    #[serde(default, skip_serializing_if = "Usage::is_empty")]
    pub usage: Usage,

    /// The limits of the class that the group exceeds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outside_limits: Vec<String>,
}

impl GroupClass {
    /// The revision that applies now: that of a running update, or else the last one that the group has taken.
    #[must_use]
    pub fn active<'a>(&'a self, state: Option<&'a MaintenanceStatus>) -> Option<&'a Revision> {
        self.on_trial(state).or(self.applied.as_ref())
    }

    /// The revision of an update that has started and is not done.
    #[must_use]
    pub fn on_trial<'a>(&self, state: Option<&'a MaintenanceStatus>) -> Option<&'a Revision> {
        let revision = state?.active_update()?.class.as_deref();
        revision.filter(|it| self.may_take(it))
    }

    /// Whether an update to `revision` continues. It does not once the user has named another class.
    #[must_use]
    pub fn may_take(&self, revision: &Revision) -> bool {
        self.name.is_empty() || self.name == revision.name
    }

    /// `spec` over the active revision, and with the name of the class.
    pub(super) fn under(
        &self,
        spec: &PipelineSpec,
        group: &ObjectMeta,
        state: Option<&MaintenanceStatus>,
    ) -> PipelineSpec {
        let layered = self.active(state).and_then(|it| it.under(spec, group).ok());
        let layered = layered.unwrap_or_else(|| spec.clone());
        let name = Fragment::of(json!({ "className": self.name }));
        name.under(&layered).unwrap_or(layered)
    }
}

#[cfg(test)]
mod tests;
