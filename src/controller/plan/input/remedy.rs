//! Words the remedies that depend on a group's other settings, and adapts messages to the manifest that the user edits. Pure.
//!
//! Messages name a Pipeline's fields and commands. [`adapt`] rewrites them for a shard or a Helm release when the status is complete.

use super::Requirements;
use crate::api::{PipelineStatus, maintenance::growth::GrowTo, share};

/// The fields of a Pipeline's spec that a sharded Pipeline has in its template.
const TEMPLATE_FIELDS: [&str; 27] = [
    "auth",
    "automaticFailover",
    "backup",
    "binding",
    "bindings",
    "bootstrap",
    "className",
    "defaultUserPermissions",
    "discovery",
    "duke",
    "durability",
    "hardAntiAffinity",
    "hibernated",
    "inheritedMetadata",
    "internalTls",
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

/// How messages name a field, the chart's value that sets it, and what that value must be.
const CHART_VALUES: [(&str, &str, &str); 9] = [
    ("spec.pipeline.resources.limits.memory", "memory", ""),
    (
        "the volume's size in spec.pipeline.storage",
        "volume.size",
        "",
    ),
    (
        "spec.pipeline.storage.storageClassName",
        "volume.storageClassName",
        "",
    ),
    (
        "spec.pipeline.storage to {emptyDir: {}}",
        "volume.enabled",
        " to false",
    ),
    ("spec.pipeline.replicas to 2", "size", " to replicated"),
    ("spec.pipeline.replicas to 3", "size", " to replicated"),
    ("spec.noPassword to true", "password.enabled", " to false"),
    ("spec.auth.secret:", "password.existingSecret", ":"),
    ("spec.shards", "shards", ""),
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
        let above = present.map(|it| format!(" above {}", share::quantity(it)));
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

fn bounds(desired: &Requirements) -> Option<&GrowTo> {
    desired.maintenance.spec.as_ref()?.grow_to.as_ref()
}

/// How to give the servers a higher memory limit.
pub(crate) fn more_memory(desired: &Requirements) -> String {
    let limit = desired.config.sizing.as_ref().and_then(|it| it.limit);
    Growable::Memory.raise(limit, bounds(desired))
}

/// How to expand volumes of this capacity.
pub(crate) fn more_storage(desired: &Requirements, capacity: Option<u64>) -> String {
    Growable::Storage.raise(capacity, bounds(desired))
}

/// Whether the spec has a `maxmemory` directive, which then does not follow the memory limit.
pub(crate) fn sets_max_memory(desired: &Requirements) -> bool {
    let mut custom = desired.config.sizing.iter().flat_map(|it| &it.custom);
    custom.any(|it| *it == "maxmemory")
}

/// How to raise `maxmemory`.
pub(crate) fn more_max_memory(desired: &Requirements) -> String {
    if sets_max_memory(desired) {
        "raise the maxmemory directive, to at most three quarters of the memory limit".to_owned()
    } else {
        more_memory(desired)
    }
}

/// How to leave more of the memory limit to forks and buffers.
pub(crate) fn more_headroom(desired: &Requirements) -> String {
    let sizing = desired.config.sizing.as_ref();
    let Some((sizing, limit)) = sizing.and_then(|it| Some((it, it.limit?))) else {
        return "set a memory request and limit of twice the data size in spec.pipeline.resources"
            .to_owned();
    };
    // A `maxmemory` directive would stop growth.
    let lower = if sets_max_memory(desired) {
        ", or lower the maxmemory directive"
    } else if sizing.max_memory(limit).is_some() {
        ", or lower spec.pipeline.memory.maxMemoryPercent"
    } else {
        ""
    };
    more_memory(desired) + lower
}

/// Replaces `spec.` before each of the group's own fields.
fn with_prefix(message: &str, prefix: &str) -> String {
    let mut parts = message.split("spec.");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for rest in parts {
        let field = rest.split(|it: char| !it.is_ascii_alphabetic()).next();
        let (field, after) = rest.split_at(field.map_or(0, str::len));
        // Otherwise the path belongs to a pod, to a volume, or to the source of a standby.
        let is_own = TEMPLATE_FIELDS.contains(&field)
            && !text.ends_with('.')
            && !after.starts_with(" on a source");
        text.extend([if is_own { prefix } else { "spec." }, rest]);
    }
    text
}

/// Rewrites the fields of a Pipeline to those of a sharded Pipeline. Repeating it changes nothing.
pub(crate) fn in_template(message: &str) -> String {
    with_prefix(message, "spec.template.")
}

/// Rewrites the fields of either kind to Helm values, given the annotation [`crate::api::label::CHART_VALUES`]. Repeating it
/// changes nothing.
pub(crate) fn in_values(message: &str, values: &str) -> String {
    let paths: Vec<&str> = values.split_whitespace().collect();
    let Some(alias) = paths.iter().find_map(|it| it.strip_suffix("spec")) else {
        return message.to_owned();
    };
    let mut text = message.to_owned();
    for field in TEMPLATE_FIELDS {
        text = text.replace(&format!("spec.template.{field}"), &format!("spec.{field}"));
    }
    for (field, value, setting) in CHART_VALUES {
        let path = format!("{alias}{value}");
        if paths.contains(&path.as_str()) {
            text = text.replace(field, &format!("the Helm value {path}{setting}"));
        }
    }
    with_prefix(&text, &format!("{alias}spec."))
}

/// Directs advice to a shard's parent or to the Helm values, either of which would revert a change of the Pipeline.
pub(crate) fn adapted(desired: &Requirements, message: &str) -> String {
    let Some(shard) = &desired.shard else {
        return in_values(message, &desired.status.chart_values);
    };
    let [own, parents] = [desired.names.pipeline(), &shard.parent]
        .map(|it| format!("kubectl pipeline restart {it}"));
    in_template(message).replace(&own, &parents)
}

/// Applies [`adapted`] to every message.
pub(crate) fn adapt(desired: &Requirements, status: &mut PipelineStatus) {
    let conditions = status.conditions.iter_mut().map(|it| &mut it.message);
    let others = status.phase_reason.iter_mut();
    for message in conditions.chain(others).chain(&mut status.waiting_for) {
        *message = adapted(desired, message);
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
            assert_eq!(in_values(message, "redis.spec redis.memory"), message);
        }
    }

    #[test]
    fn a_release_is_advised_to_change_the_value_that_is_in_effect() {
        let all = "redis.spec redis.memory redis.size redis.shards redis.volume.size";
        let [memory, storage] =
            [Growable::Memory, Growable::Storage].map(|it| it.raise(None, None));
        let in_shards = in_template(&memory);
        let [memory, storage, in_shards] = [&memory, &storage, &in_shards].map(String::as_str);
        for (message, values, expected) in [
            (memory, all, "raise the Helm value redis.memory"),
            (in_shards, all, "raise the Helm value redis.memory"),
            (memory, "spec memory", "raise the Helm value memory"),
            (
                memory,
                "redis.spec",
                "raise redis.spec.pipeline.resources.limits.memory",
            ),
            (memory, "", memory),
            (in_shards, "", in_shards),
            (storage, all, "raise the Helm value redis.volume.size"),
            (
                "raise spec.shards",
                all,
                "raise the Helm value redis.shards",
            ),
            (
                "set spec.pipeline.replicas to 2",
                all,
                "set the Helm value redis.size to replicated",
            ),
            (
                "remove spec.template.paused",
                all,
                "remove redis.spec.paused",
            ),
        ] {
            assert_eq!(in_values(message, values), expected);
            assert_eq!(in_values(expected, values), expected);
        }
    }
}
