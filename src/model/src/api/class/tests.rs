//! How a class combines with a spec, with its former defaults and with its limits.

use serde_json::Value;

use super::*;
use crate::{api::Pipeline, kubernetes::decode::Decode as _};

fn revision(defaults: &Value) -> Revision {
    let class = json!({ "metadata": { "name": "gold" }, "spec": { "defaults": defaults } });
    PipelineClass::decode_value(&class).unwrap().revision()
}

/// The spec of the group `tea/shop` over a revision.
fn layered(revision: Option<&Revision>, spec: &Value) -> Pipeline {
    let object = json!({ "metadata": { "name": "shop", "namespace": "tea" }, "spec": spec });
    let mut pipeline = Pipeline::decode_value(&object).unwrap();
    if let Some(revision) = revision {
        pipeline.spec = revision.under(&pipeline.spec, &pipeline.metadata).unwrap();
    }
    pipeline
}

/// The documents of a table in YAML.
fn table<T: serde::de::DeserializeOwned>(text: &str) -> Vec<T> {
    serde_saphyr::from_str(text).unwrap()
}

#[test]
fn the_spec_wins_over_the_class_and_never_mixes_with_a_rival_field() {
    for [class, spec, expected] in table::<[Value; 3]>(include_str!("layers.yaml")) {
        let found = layered(Some(&revision(&class)), &spec).spec;
        assert_eq!(found, layered(None, &expected).spec, "{spec} over {class}");
    }
}

#[test]
fn a_change_takes_nothing_from_a_running_group() {
    let effective = |it: Option<&Revision>| Ok(layered(it, &json!({})).as_new_group().spec);
    for [old, new, taken] in table::<[Value; 3]>(include_str!("changes.yaml")) {
        let after = revision(&new)
            .after(Some(&revision(&old)), effective)
            .unwrap();
        assert_eq!(
            effective(Some(&after)).unwrap(),
            effective(Some(&revision(&taken))).unwrap(),
            "{old} to {new}"
        );
        assert_eq!(after.held.is_empty(), new == taken, "{old} to {new}");
        assert_eq!(after.digest, revision(&new).digest);
    }
}

#[test]
fn a_rollback_keeps_volumes_that_have_grown() {
    let effective = |it: Option<&Revision>| Ok(layered(it, &json!({})).as_new_group().spec);
    let trial = revision(&json!({ "pipeline": { "image": "typo", "storage": { "size": "8Gi" } } }));
    for (capacity, size) in [(4 << 30, "4Gi"), (8 << 30, "8Gi")] {
        let back = revision(&json!({})).instead_of(&trial, Some(capacity), effective);
        let data = effective(Some(&back.unwrap())).unwrap().pipeline;
        assert_eq!(
            (data.image, data.storage.unwrap().size.unwrap()),
            (None, size.to_owned())
        );
    }
}

#[test]
fn limits_cover_growth_unlimited_memory_and_protections() {
    let require = ["Backup", "Password", "TLS", "Volume"];
    let limits = json!({ "memory": "1Gi", "volumeSize": "8Gi", "replicas": 3, "shards": 2, "require": require });
    let limits: Limits = serde_json::from_value(limits).unwrap();
    let class = revision(&json!({ "tls": {}, "backup": { "store": { "claimName": "backups" } } }));
    for (spec, shards, words) in [
        (json!({}), 2, None),
        (json!({}), 3, Some("2 shards")),
        (
            json!({ "pipeline": { "replicas": 4 } }),
            0,
            Some("3 data pods"),
        ),
        (
            json!({ "pipeline": { "resources": { "requests": { "memory": "64Mi" } } } }),
            0,
            Some("1Gi of memory"),
        ),
        (
            json!({ "maintenance": { "growTo": { "memory": "2Gi" } } }),
            0,
            Some("1Gi of memory"),
        ),
        (
            json!({ "maintenance": { "growTo": { "storage": "9Gi" } } }),
            0,
            Some("8Gi for a volume"),
        ),
        (
            json!({ "pipeline": { "storage": { "emptyDir": {} } } }),
            0,
            Some("Volume"),
        ),
        (json!({ "noPassword": true }), 0, Some("Password")),
        (json!({ "tls": { "plaintext": "Allowed" } }), 0, Some("TLS")),
        (json!({ "backup": { "suspend": true } }), 0, Some("Backup")),
    ] {
        let usage = Limits::usage(&layered(Some(&class), &spec).as_new_group().spec, shards);
        let found = limits.exceeded(&usage, &Usage::new());
        assert_eq!(
            found.len(),
            usize::from(words.is_some()),
            "{spec}: {found:?}"
        );
        assert!(words.is_none_or(|it| found[0].contains(it)), "{found:?}");
        assert!(limits.exceeded(&usage, &usage).is_empty());
    }
}

#[test]
fn the_newest_default_class_counts() {
    let class = |name: &str, year: u16, value: &str| {
        let created = format!("{year}-01-01T00:00:00Z");
        let meta = json!({ "name": name, "creationTimestamp": created, "annotations": { (label::IS_DEFAULT_CLASS): value } });
        ObjectMeta::decode_value(&meta).unwrap()
    };
    let all = [
        class("new", 2027, "true"),
        class("old", 2026, "true"),
        class("other", 2028, "false"),
    ];
    assert_eq!(PipelineClass::default_among(all.iter()).unwrap(), "new");
    assert_eq!(PipelineClass::default_among(all[2..].iter()), None);
}
