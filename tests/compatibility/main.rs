//! What was written against a release keeps working, and what a release stored still loads.
//!
//! Each folder in `releases/` was recorded from that commit and is never edited:
//!
//! | File | Content |
//! |---|---|
//! | `surface.txt` | Public names; see [`surface`] for the format |
//! | `examples.yaml` | The Pipelines in its `example/` folder |
//! | `stored.json` | A Pipeline and its Secrets, read after a failover from a test cluster; the keys protect nothing |
//!
//! This test writes the current surface to `target/tmp/surface.txt`. To record a release, copy that file to a new folder,
//! add the other two, and extend [`RELEASES`].

use std::{fs, path::Path};

use pipeline_operator::{
    api::{Pipeline, resolved::Resolved},
    controller::resolve::{Defaults, resolve},
};
use serde_json::Value;

use self::surface::Surface;

mod current;
mod stored;
mod surface;

const RELEASES: [&str; 2] = ["33a9d1b", "a6b0c5f1"];

fn read(file: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{file}: {error}"))
}

fn recorded(release: &str, file: &str) -> String {
    read(&format!("tests/compatibility/releases/{release}/{file}"))
}

fn examples(release: &str) -> Vec<Value> {
    serde_saphyr::from_multiple(&recorded(release, "examples.yaml")).expect("examples are YAML")
}

/// Resolves a manifest as if the API server had stored it.
fn resolved(manifest: &Value) -> Resolved {
    let mut pipeline: Pipeline = serde_json::from_value(manifest.clone())
        .unwrap_or_else(|error| panic!("{manifest}: {error}"));
    let metadata = &mut pipeline.metadata;
    metadata.namespace.get_or_insert_with(|| "shop".to_owned());
    metadata.uid = Some("0b5e55ed".to_owned());
    resolve(&pipeline, &Defaults::default()).unwrap_or_else(|error| panic!("{manifest}: {error:?}"))
}

/// The paths of the values that are dropped or changed when a Pipeline is read and written again.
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
    let read: Pipeline = serde_json::from_value(written.clone()).expect("the Pipeline loads");
    compare("", written, &serde_json::json!(read))
}

#[test]
fn nothing_released_is_removed() {
    let current = current::surface();
    let copy = Path::new(env!("CARGO_TARGET_TMPDIR")).join("surface.txt");
    fs::write(copy, current.to_string()).unwrap();
    for release in RELEASES {
        let breaks = current.breaks(&Surface::parse(&recorded(release, "surface.txt")));
        assert!(
            breaks.is_empty(),
            "incompatible with release {release}; keep the old name and add the new one:\n{}",
            breaks.join("\n")
        );
    }
}

#[test]
fn released_examples_are_accepted_whole() {
    for release in RELEASES {
        let examples = examples(release);
        assert!(!examples.is_empty(), "{release}");
        for example in examples {
            assert_eq!(lost_fields(&example), [""; 0], "{release}: {example}");
            assert_eq!(example["metadata"]["name"], resolved(&example).name);
        }
    }
}
