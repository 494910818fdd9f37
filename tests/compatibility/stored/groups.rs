//! The groups that e3b53e21 and 466ab30d ran, with their StatefulSets, Secrets, config maps and PVCs.
//!
//! | Release | Name | Manifest |
//! |---|---|---|
//! | e3b53e21 | `empty` | `spec: {}` |
//! | e3b53e21 | `volume` | Only `storage.size` |
//! | e3b53e21 | `chart` | The chart `pipeline` with its default values: one pod with a password and a volume |
//! | e3b53e21 | `chart-disabled` | The same with `password.enabled` and `volume.enabled` set to false |
//! | e3b53e21 | `shards` | Two shards of two pods with volumes, and no password |
//! | 466ab30d | `default` | `spec: {}` |
//! | 466ab30d | `one` | The chart `pipeline` with its default values |
//! | 466ab30d | `cache` | Only `maxmemory-policy: allkeys-lru` |
//! | 466ab30d | `legacy` | What `kubectl pipeline migrate` created for a single server |

use std::slice;

use duke_core::settings::Encryption;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use pipeline_model::kubernetes::{decode::Decode as _, kind::Object};
use pipeline_operator::{
    api::{Pipeline, defaults::Record, label},
    render::one_pod::{self, Stage},
};
use serde_json::{Value, json};

use super::assert_users_are_kept;
use crate::{current, lost_fields, read, resolved, stored_objects, surface::fields};

/// No two of their groups have the same name.
const RELEASES: [&str; 2] = ["e3b53e21", "466ab30d"];
const FROM_THE_CHART: [&str; 3] = ["chart", "chart-disabled", "one"];

fn of(release: &str, kind: &str) -> Vec<Value> {
    stored_objects(release, "stored.json", kind)
}

fn all(kind: &str) -> Vec<Value> {
    RELEASES.map(|release| of(release, kind)).concat()
}

fn named(kind: &str, name: &str) -> Value {
    let mut objects = all(kind).into_iter();
    let found = objects.find(|it| it["metadata"]["name"] == name);
    found.unwrap_or_else(|| panic!("no release stored the {kind} {name}"))
}

#[test]
fn their_specs_and_statuses_load() {
    for object in [of("e3b53e21", "ShardedPipeline"), all("Pipeline")].concat() {
        assert_eq!(object["status"]["phase"], "Ready", "{object}");
        // The API server fills in this default, which the type omits when it is written.
        let is_defaulted = object["spec"]["auth"]["discovery"] == "Open";
        let omitted = Vec::from_iter(is_defaulted.then_some(".spec.auth.discovery"));
        assert_eq!(lost_fields(&object), omitted, "{object}");
    }
}

#[test]
fn their_users_secrets_keep_their_keys_and_passwords() {
    for release in RELEASES {
        for pipeline in of(release, "Pipeline") {
            assert_users_are_kept(release, &resolved(&pipeline));
        }
    }
}

#[test]
fn their_recorded_defaults_load_and_give_the_same_spec() {
    for kind in ["Secret", "StatefulSet", "PersistentVolumeClaim"] {
        for holder in of("466ab30d", kind) {
            let metadata = &holder["metadata"];
            let text = metadata["annotations"][label::DEFAULTS].as_str().unwrap();
            let record = Record::parse(text).expect("the record loads");
            for (key, value) in fields(&text.parse().unwrap()) {
                assert_eq!(&json!(record)[key], value, "{metadata}");
            }
            let name = metadata["labels"][label::PIPELINE].as_str().unwrap();
            let pipeline = Pipeline::decode_value(&named("Pipeline", name)).unwrap();
            let fragment = record.fragment(&pipeline.spec, None);
            assert_eq!(
                json!(fragment.under(&pipeline.spec).unwrap()),
                json!(pipeline.effective().spec),
                "{metadata}"
            );
        }
    }
}

#[test]
fn their_pod_templates_are_not_outdated() {
    for pipeline in all("Pipeline").iter().map(resolved) {
        let name = pipeline.names.data();
        let stored = named("StatefulSet", &name);
        let rendered = current::objects(&pipeline).stateful_set;
        assert_eq!(
            stored["metadata"]["annotations"][label::MADE_FOR],
            rendered.annotations()[label::MADE_FOR],
            "{name}"
        );
    }
}

/// The released agent keeps running after an operator upgrade, and reads this file.
#[test]
fn the_file_of_a_group_of_one_pod_loads_and_keeps_its_fields() {
    let file = |files: &ConfigMap| {
        let text = &files.data.as_ref().unwrap()[one_pod::KEY];
        text.parse::<Value>().unwrap()
    };
    for name in FROM_THE_CHART {
        let pipeline = resolved(&named("Pipeline", name));
        let before = named("ConfigMap", &pipeline.names.data());
        let before: ConfigMap = serde_json::from_value(before).unwrap();
        assert_eq!(one_pod::read(&before), Some(Stage::InUse), "{name}");

        let mut object = Object::from(current::objects(&pipeline).data_config);
        let objects = slice::from_mut(&mut object);
        one_pod::apply(Stage::InUse, objects, &pipeline, None, Encryption::Offered);
        let Object::ConfigMap(after) = object else {
            panic!("the ConfigMap changed its kind");
        };
        let after = file(&after);
        for (key, value) in fields(&file(&before)) {
            assert_eq!(after.get(key), Some(value), "{name}: {key}");
        }
    }
}

/// The guard is immutable, so another key would fail every upgrade. Under another name, the chart would not find it.
#[test]
fn the_chart_keeps_the_name_and_keys_of_its_guard() {
    let template = read("charts/pipeline/templates/identity.yaml");
    let (_, data) = template.split_once("\ndata:\n").unwrap();
    let keys = data.lines().filter_map(|line| line.trim().split_once(':'));
    let keys: Vec<&str> = keys.map(|(key, _)| key).collect();
    let suffix = "cannot-change-sharding-or-name";
    assert!(template.contains(&format!("\"%s-%s-{suffix}\"")));
    for name in FROM_THE_CHART {
        let guard = named("ConfigMap", &format!("{name}-pipeline-{suffix}"));
        let stored: Vec<&str> = fields(&guard["data"]).map(|(key, _)| &**key).collect();
        assert_eq!(stored, keys, "{name}");
    }
}
