//! The groups that e3b53e21 ran, each with its StatefulSet, Secrets, config maps and PVCs.
//!
//! | Name | Manifest |
//! |---|---|
//! | `empty` | `spec: {}` |
//! | `volume` | Only `storage.size` |
//! | `chart` | The chart `pipeline` with its default values: one pod with a password and a volume |
//! | `chart-disabled` | The same with `password.enabled` and `volume.enabled` set to false |
//! | `shards` | Two shards of two pods with volumes, and no password |

use std::slice;

use duke_core::settings::Encryption;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use pipeline_model::kubernetes::kind::Object;
use pipeline_operator::{
    api::label,
    render::one_pod::{self, Stage},
};
use serde_json::Value;

use super::assert_users_are_kept;
use crate::{current, lost_fields, read, resolved, stored_objects, surface::fields};

const RELEASE: &str = "e3b53e21";
const FROM_THE_CHART: [&str; 2] = ["chart", "chart-disabled"];

fn all(kind: &str) -> Vec<Value> {
    stored_objects(RELEASE, "stored.json", kind)
}

fn named(kind: &str, name: &str) -> Value {
    let mut objects = all(kind).into_iter();
    let found = objects.find(|it| it["metadata"]["name"] == name);
    found.unwrap_or_else(|| panic!("{RELEASE} stored no {kind} {name}"))
}

#[test]
fn their_specs_and_statuses_load() {
    for object in [all("ShardedPipeline"), all("Pipeline")].concat() {
        assert_eq!(object["status"]["phase"], "Ready", "{object}");
        // The API server fills in this default, which the type omits when it is written.
        let is_defaulted = object["spec"]["auth"]["discovery"] == "Open";
        let omitted = Vec::from_iter(is_defaulted.then_some(".spec.auth.discovery"));
        assert_eq!(lost_fields(&object), omitted, "{object}");
    }
}

#[test]
fn their_users_secrets_keep_their_keys_and_passwords() {
    for pipeline in all("Pipeline") {
        assert_users_are_kept(RELEASE, &resolved(&pipeline));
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
