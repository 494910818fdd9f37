//! What was written against a release keeps working, and what a release stored still loads.
//!
//! Each folder in `releases/` was recorded from that commit and is never edited:
//!
//! | File | Content |
//! |---|---|
//! | `surface.txt` | Public names; see [`surface`] for the format |
//! | `examples.yaml` | The manifests of both kinds in its `example/` folder |
//! | `stored.json` | Objects from a test cluster; the keys protect nothing. 85a70445 and e64697aa have none |
//! | `resharding.json` | Only e84b0af0: a `ShardedPipeline` at each stage of a step, and a shard and its PVC during the cut-over |
//! | `planned.json` | Only e64697aa: what its planners wrote for maintenance, hostnames and a standby, in modelled clusters |
//!
//! `accepted.txt` lists the differences that are allowed, each by name. Other tests with `released` in their name cover Duke's
//! command line and state, the agent's gate file and data directory, the slot map, the plugin's migration record, and the mover's
//! command line and stores.
//!
//! This test writes the current `surface.txt` to `target/tmp`. To record a release, copy it to a new folder, add the other files,
//! and extend [`RELEASES`].

use std::{fs, path::Path};

use pipeline_model::kubernetes::decode::Decode as _;
use pipeline_operator::{
    api::{Pipeline, ShardedPipeline, image, resolved::Resolved},
    controller::resolve::{Defaults, resolve},
};
use serde_json::{Value, json};

use self::surface::Surface;

mod agent;
mod current;
mod plugin_output;
mod stored;
mod surface;

const RELEASES: [&str; 7] = [
    "33a9d1b", "a6b0c5f1", "85a70445", "e84b0af0", "e64697aa", "e3b53e21", "466ab30d",
];

fn read(file: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{file}: {error}"))
}

fn recorded(release: &str, file: &str) -> String {
    read(&format!("tests/compatibility/releases/{release}/{file}"))
}

fn examples(release: &str, kind: &str) -> Vec<Value> {
    let all = serde_saphyr::from_multiple(&recorded(release, "examples.yaml"));
    let all: Vec<Value> = all.expect("examples are YAML");
    all.into_iter().filter(|it| it["kind"] == kind).collect()
}

fn stored_objects(release: &str, file: &str, kind: &str) -> Vec<Value> {
    let mut objects: Vec<Value> =
        serde_json::from_str(&recorded(release, file)).expect("the fixture is JSON");
    objects.retain(|it| it["kind"] == kind);
    assert!(!objects.is_empty(), "{release}/{file} has no {kind}");
    objects
}

/// Resolves a manifest as if the API server had stored it, with the defaults that its status reports.
fn resolved(manifest: &Value) -> Resolved {
    let mut pipeline = Pipeline::decode_value(manifest)
        .unwrap_or_else(|error| panic!("{manifest}: {error}"))
        .effective();
    let metadata = &mut pipeline.metadata;
    metadata.namespace.get_or_insert_with(|| "shop".to_owned());
    metadata.uid = Some("0b5e55ed".to_owned());
    resolve(&pipeline, &Defaults::default()).unwrap_or_else(|error| panic!("{manifest}: {error:?}"))
}

/// The paths of the values that are dropped or changed when an object of either kind is read and written again.
fn lost_fields(written: &Value) -> Vec<String> {
    fn compare(path: &str, before: &Value, after: &Value) -> Vec<String> {
        if let Some(fields) = before.as_object() {
            let field = |(key, value)| compare(&format!("{path}.{key}"), value, &after[key]);
            return fields.iter().flat_map(field).collect();
        }
        if let Some(items) = before.as_array() {
            let item = |(at, value)| compare(&format!("{path}[{at}]"), value, &after[at]);
            return items.iter().enumerate().flat_map(item).collect();
        }
        Vec::from_iter((before != after).then(|| path.to_owned()))
    }
    let read = if written["kind"] == "ShardedPipeline" {
        ShardedPipeline::decode_value(written).map(|it| json!(it))
    } else {
        Pipeline::decode_value(written).map(|it| json!(it))
    };
    compare("", written, &read.expect("the object loads"))
}

#[test]
fn nothing_released_is_removed() {
    let current = current::surface();
    let copy = Path::new(env!("CARGO_TARGET_TMPDIR")).join("surface.txt");
    fs::write(copy, current.to_string()).expect("the copy is written");
    let accepted = read("tests/compatibility/accepted.txt");
    for release in RELEASES {
        let record = recorded(release, "surface.txt");
        assert!(record.contains(':'), "{release} records nothing");
        let mut breaks = current.breaks(&Surface::parse(&record));
        breaks.retain(|found| !accepted.lines().any(|line| line == found));
        assert!(
            breaks.is_empty(),
            "incompatible with release {release}; keep the old name or value and add the new one. If a changed rule accepts all \
            that it did before, copy its lines to tests/compatibility/accepted.txt:\n{}",
            breaks.join("\n")
        );
    }
}

#[test]
fn released_examples_are_accepted_whole() {
    for release in RELEASES {
        let examples = examples(release, "Pipeline");
        assert!(!examples.is_empty(), "{release}");
        for example in examples {
            assert_eq!(lost_fields(&example), [""; 0], "{release}: {example}");
            assert_eq!(example["metadata"]["name"], resolved(&example).name);
        }
    }
}

#[test]
fn released_sharded_examples_are_accepted_whole() {
    for release in &RELEASES[3..] {
        let examples = examples(release, "ShardedPipeline");
        assert!(!examples.is_empty(), "{release}");
        for example in examples {
            assert_eq!(lost_fields(&example), [""; 0], "{release}: {example}");
            let mut spec = example["spec"]["template"].clone();
            spec["shard"] = json!({ "parent": "shop", "index": 0, "version": 1 });
            spec["pipeline"]["image"] = json!(image::SHARDED);
            let shard = json!({ "metadata": { "name": "shop-s0" }, "spec": spec });
            assert_eq!(resolved(&shard).name, "shop-s0");
        }
    }
}
