//! Words the remedies that depend on a group's other settings, and adapts a shard's messages to its parent. Pure.
//!
//! Messages name a Pipeline's fields and commands. [`adapt_to_shard`] rewrites them when the status is complete.

use super::Requirements;
use crate::api::{PipelineStatus, maintenance::growth::GrowTo};

/// The fields of a Pipeline's spec that a sharded Pipeline has in its template.
const TEMPLATE_FIELDS: [&str; 24] = [
    "auth",
    "automaticFailover",
    "backup",
    "binding",
    "bindings",
    "bootstrap",
    "discovery",
    "duke",
    "durability",
    "hardAntiAffinity",
    "hibernated",
    "inheritedMetadata",
    "maintenance",
    "monitoring",
    "networking",
    "noPassword",
    "nodeAffinity",
    "paused",
    "pipeline",
    "readOnly",
    "services",
    "standby",
    "tls",
    "tolerations",
];

/// A size that `spec.maintenance.growTo` can raise.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Growable {
    Memory,
    Storage,
}

impl Growable {
    /// Asks for more. Only a value above the `present` size has an effect, and a value above the bound is invalid.
    pub(crate) fn raise(self, present: Option<u64>, bounds: Option<&GrowTo>) -> String {
        let (field, name, bound) = match self {
            Self::Memory => (
                "spec.pipeline.resources.limits.memory",
                "memory",
                bounds.and_then(|it| it.memory.as_ref()),
            ),
            Self::Storage => (
                "the volume's size in spec.pipeline.storage",
                "storage",
                bounds.and_then(|it| it.storage.as_ref()),
            ),
        };
        if bound.is_none() {
            return format!("raise {field}");
        }
        let above = present.map(|it| match it.div_ceil(1 << 20) {
            size if size.is_multiple_of(1024) => format!(" above {}Gi", size / 1024),
            size => format!(" above {size}Mi"),
        });
        let above = above.unwrap_or_default();
        // Growth raises the request too. A new limit in the spec would return to the spec's small request.
        let request = match self {
            Self::Memory => ", and raise the request with it",
            Self::Storage => "",
        };
        format!(
            "raise {field}{above} and spec.maintenance.growTo.{name} to at least that size{request}"
        )
    }
}

fn bounds(wanted: &Requirements) -> Option<&GrowTo> {
    wanted.maintenance.spec.as_ref()?.grow_to.as_ref()
}

/// How to give the servers a higher memory limit.
pub(super) fn more_memory(wanted: &Requirements) -> String {
    let limit = wanted.sizing.as_ref().and_then(|it| it.limit);
    Growable::Memory.raise(limit, bounds(wanted))
}

/// How to expand volumes of this capacity.
pub(super) fn more_storage(wanted: &Requirements, capacity: Option<u64>) -> String {
    Growable::Storage.raise(capacity, bounds(wanted))
}

/// Whether the spec has a `maxmemory` directive, which then does not follow the memory limit.
pub(super) fn sets_max_memory(wanted: &Requirements) -> bool {
    let mut custom = wanted.sizing.iter().flat_map(|it| &it.custom);
    custom.any(|it| *it == "maxmemory")
}

/// How to raise `maxmemory`.
pub(super) fn more_max_memory(wanted: &Requirements) -> String {
    if sets_max_memory(wanted) {
        "raise the maxmemory directive, to at most half of the memory limit".to_owned()
    } else {
        more_memory(wanted)
    }
}

/// How to leave more of the memory limit to forks and buffers.
pub(super) fn more_headroom(wanted: &Requirements) -> String {
    let sizing = wanted.sizing.as_ref();
    let Some((sizing, limit)) = sizing.and_then(|it| Some((it, it.limit?))) else {
        return "set a memory request and limit of 2.5 times the data size in spec.pipeline.resources".to_owned();
    };
    // A `maxmemory` directive would stop growth.
    let lower = if sets_max_memory(wanted) {
        ", or lower the maxmemory directive"
    } else if sizing.max_memory(limit).is_some() {
        ", or lower spec.pipeline.memory.maxMemoryPercent"
    } else {
        ""
    };
    more_memory(wanted) + lower
}

/// Rewrites the fields of a Pipeline to those of a sharded Pipeline. Repeating it changes nothing.
pub(crate) fn in_template(message: &str) -> String {
    let mut parts = message.split("spec.");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for rest in parts {
        let field = rest.split(|it: char| !it.is_ascii_alphabetic()).next();
        let (field, after) = rest.split_at(field.map_or(0, str::len));
        // Otherwise the path belongs to a pod, to a volume, or to the source of a standby.
        let is_own = TEMPLATE_FIELDS.contains(&field)
            && !text.ends_with('.')
            && !after.starts_with(" on a source");
        text.extend([if is_own { "spec.template." } else { "spec." }, rest]);
    }
    text
}

/// Directs a shard's advice to its parent, which would revert a change of the shard.
pub(super) fn adapt_to_shard(wanted: &Requirements, status: &mut PipelineStatus) {
    let Some(shard) = &wanted.shard else {
        return;
    };
    let [own, parents] =
        [wanted.names.pipeline(), &shard.parent].map(|it| format!("kubectl pipeline restart {it}"));
    let conditions = status.conditions.iter_mut().map(|it| &mut it.message);
    let others = status.phase_reason.iter_mut();
    for message in conditions.chain(others).chain(&mut status.waiting_for) {
        *message = in_template(message).replace(&own, &parents);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::api::{crd, follow::AWAITS_FENCE};

    #[test]
    fn every_field_of_a_pipeline_moves_into_the_template_once() {
        let schema = json!(crd::definition().spec.versions[0].schema);
        let fields = &schema["openAPIV3Schema"]["properties"]["spec"]["properties"];
        for field in fields.as_object().unwrap().keys() {
            let adapted = in_template(&format!("set spec.{field}."));
            let is_moved = adapted == format!("set spec.template.{field}.");
            assert_eq!(is_moved, field != "shard", "{adapted}");
            assert_eq!(in_template(&adapted), adapted);
        }
    }

    #[test]
    fn the_fields_of_other_objects_stay() {
        for message in [
            AWAITS_FENCE,
            "spec.containers[0].image: Required value",
            "another client changes spec.template.spec.tolerations",
            "correct the spec.",
        ] {
            assert_eq!(in_template(message), message);
        }
    }
}
