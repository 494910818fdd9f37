//! Finds parts of a valid spec that probably do not do what the user meant. Pure.

use kube::api::ObjectMeta;
use serde_json::Value;

use super::{Problems, config, size};
use crate::api::{FollowStage, Pipeline, PipelineSpec, Promote, follow::SPENT_STANDBY};

/// Where `kubectl apply` records the manifest, including the keys without a value that never reach the spec.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The warnings about a Pipeline, each with its remedy.
#[must_use]
pub fn of(pipeline: &Pipeline) -> Vec<String> {
    let mut warnings = of_spec(&pipeline.metadata, "spec", &pipeline.spec);
    let stage = pipeline
        .status
        .as_ref()
        .and_then(|it| Some(it.standby.as_ref()?.stage));
    let promote = pipeline.spec.standby.as_ref().map(|it| it.promote);
    if (stage, promote) == (Some(FollowStage::Promoted), Some(Promote::Never)) {
        warnings.push(SPENT_STANDBY.to_owned());
    }
    warnings
}

/// The warnings about a `spec` at the path `root` of an object.
#[must_use]
pub fn of_spec(metadata: &ObjectMeta, root: &str, spec: &PipelineSpec) -> Vec<String> {
    let sizes = size::mistakes(root, spec);
    let mut warnings: Vec<String> = sizes.iter().map(ToString::to_string).collect();
    warnings.extend(compression(root, spec));
    warnings.extend(bare_keys(metadata, root, spec));
    warnings
}

/// Reports sections that are keys without a value in the applied manifest, which `kubectl apply` drops.
///
/// A group with recorded defaults rejects such a manifest. An older group may have run with it for a long time, and only
/// gets a warning.
#[must_use]
pub fn bare_keys(metadata: &ObjectMeta, root: &str, spec: &PipelineSpec) -> Vec<String> {
    let applied = metadata.annotations.as_ref();
    let applied = applied.and_then(|it| it.get(LAST_APPLIED));
    let applied = applied.filter(|it| it.contains("null"));
    let applied: Value = applied.and_then(|it| it.parse().ok()).unwrap_or_default();
    let (backup, standby) = (spec.backup.as_ref(), spec.standby.as_ref());
    let sections = [
        (
            "auth",
            spec.auth.is_none() && !spec.no_password,
            "clients need no password",
        ),
        ("tls", spec.tls.is_none(), "traffic is not encrypted"),
        (
            "backup.continuous",
            backup.is_some_and(|it| it.continuous.is_none()),
            "writes are not archived",
        ),
        (
            "standby.source.tls",
            standby.is_some_and(|it| it.source.tls.is_none()),
            "the link is not encrypted",
        ),
    ];
    let found = sections.into_iter().filter(|(field, is_absent, _)| {
        let mut path = root.split('.').chain(field.split('.'));
        *is_absent && path.try_fold(&applied, |value, key| value.get(key)) == Some(&Value::Null)
    });
    let message = |(field, _, effect)| {
        format!(
            "{root}.{field} has no value in the applied manifest and was dropped, which means that {effect}; \
             set it to {{}} or remove the key"
        )
    };
    found.map(message).collect()
}

/// Valkey 9.2 can compress a whole RDB file, including the header that the agent reads.
fn compression(root: &str, spec: &PipelineSpec) -> Option<String> {
    let directives = config::resolve(&spec.pipeline, &mut Problems::default());
    let last = directives.iter().rfind(|it| it.name == "rdbcompression")?;
    let value = last.value.to_ascii_lowercase();
    ["lz4", "zstd"].contains(&value.as_str()).then(|| {
        format!(
            "{root}.pipeline sets rdbcompression to {value}, so the operator cannot read a snapshot's replication offset, \
             which it needs to choose the newest data after an outage; set it to yes or no"
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    #[test]
    fn a_promoted_group_whose_spec_asks_to_follow_is_reported() {
        for (stage, promote, expected) in [
            ("Promoted", "Never", true),
            ("Promoted", "WhenFenced", false),
            ("Following", "Never", false),
        ] {
            let object = json!({
                "metadata": {},
                "spec": { "standby": { "source": { "address": "old:6379" }, "promote": promote } },
                "status": { "standby": { "stage": stage } },
            });
            assert_eq!(
                of(&Pipeline::decode_value(&object).unwrap()) == [SPENT_STANDBY],
                expected,
                "{object}"
            );
        }
    }

    #[test]
    fn compression_of_the_whole_rdb_file_is_reported() {
        for (data, count) in [
            (json!({ "config": { "rdbcompression": "lz4" } }), 1),
            (json!({ "customConfig": ["RDBCompression zstd"] }), 1),
            (json!({ "customConfig": ["rdbcompression No"] }), 0),
            (json!({ "config": { "rdbcompression": "yes" } }), 0),
        ] {
            let object = json!({ "metadata": {}, "spec": { "pipeline": data } });
            let warnings = of(&Pipeline::decode_value(&object).unwrap());
            assert_eq!(warnings.len(), count, "{data}");
            assert!(warnings.iter().all(|it| it.contains("yes or no")));
        }
    }

    #[test]
    fn a_bare_key_is_reported_only_while_its_section_is_missing() {
        let bare = r#"{"spec":{"auth":null,"tls":null}}"#;
        for (applied, spec, expected) in [
            (bare, json!({}), vec!["spec.auth", "spec.tls"]),
            (bare, json!({ "auth": {} }), vec!["spec.tls"]),
            (r#"{"spec":{"paused":null}}"#, json!({}), vec![]),
            (r#"{"spec":null}"#, json!({}), vec![]),
            ("{null", json!({}), vec![]),
        ] {
            let object =
                json!({ "metadata": { "annotations": { (LAST_APPLIED): applied } }, "spec": spec });
            let warnings = of(&Pipeline::decode_value(&object).unwrap());
            let fields: Vec<_> = warnings
                .iter()
                .filter_map(|it| it.split(' ').next())
                .collect();
            assert_eq!(fields, expected, "{applied}");
        }
    }
}
