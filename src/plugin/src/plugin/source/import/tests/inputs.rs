//! Runs the table in `inputs.yaml`, and the inputs that are too large for it.

use serde::Deserialize;
use serde_json::{Value, json};

use super::{refusal, request, shown, sources::contains};
use crate::plugin::source::import::{Request, documents, helm::SUBCHARTS_MAX, run};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Row {
    input: Value,
    #[serde(default)]
    follow: bool,
    shards: Option<u16>,
    #[serde(default)]
    one_pod: bool,
    has_hint: Option<bool>,
    refusal: Option<String>,
    #[serde(default)]
    spec: Value,
    #[serde(default)]
    notes: Vec<String>,
    protections: Option<Vec<String>>,
}

impl Row {
    /// What `import` prints, if it differs from the row.
    fn mismatch(&self) -> Option<String> {
        let request = Request {
            shards: self.shards,
            one_pod: self.one_pod,
            ..request("shop", self.follow)
        };
        let import = match run(&self.input.to_string(), request) {
            Ok(import) => import,
            Err(error) => {
                let message = format!("{error:#}");
                let is_expected = self.refusal.as_ref().is_some_and(|it| message.contains(it));
                return (!is_expected).then_some(message);
            }
        };
        let yaml = import.yaml().unwrap();
        let manifests: Vec<Value> = documents(&yaml).unwrap();
        let notes: Vec<String> = import.omitted.iter().map(ToString::to_string).collect();
        let report = notes.join("\n");
        let is_expected = self.spec.is_object()
            && manifests.len() == 1
            && contains(&manifests[0]["spec"], &self.spec)
            && self.has_hint.is_none_or(|it| it == import.hint.is_some())
            && self.protections.iter().all(|expected| {
                let mut pairs = import.notes.iter().zip(expected);
                import.notes.len() == expected.len() && pairs.all(|(it, part)| it.contains(part))
            })
            && notes.len() == self.notes.len()
            && self.notes.iter().all(|it| report.contains(it));
        (!is_expected).then(|| format!("{yaml}{report}\n{}", import.notes.join("\n")))
    }
}

#[test]
fn every_input_is_converted_or_refused_as_its_row_states() {
    let rows: Vec<Row> = serde_saphyr::from_str(include_str!("inputs.yaml")).unwrap();
    let mismatches: Vec<String> = rows
        .iter()
        .filter_map(|row| Some(format!("{}\n{}", row.input, row.mismatch()?)))
        .collect();
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n\n"));
}

#[test]
fn too_many_users_are_reported_with_the_limit() {
    let users: Value = (0..100)
        .map(|index| json!({ "name": format!("u{index}"), "permissions": "+get" }))
        .collect();
    let spec = json!({ "shards": 3, "replicas": 1, "users": users });
    let cluster = json!({ "apiVersion": "valkey.io/v1alpha1", "kind": "ValkeyCluster", "metadata": { "name": "shop" }, "spec": spec });
    let output = shown(&cluster.to_string());
    assert!(
        output.contains("auth.users: has 100 items, but the limit is 32"),
        "{output}"
    );
}

#[test]
fn too_many_subcharts_are_refused_with_the_limit() {
    let umbrella = |count: usize| {
        let sections =
            (0..count).map(|index| (format!("app{index}"), json!({ "redis": { "port": 1 } })));
        sections.collect::<Value>().to_string()
    };
    let (limit, half) = ("limit of 1000 subcharts", umbrella(SUBCHARTS_MAX / 2 + 1));
    assert!(!refusal(&umbrella(SUBCHARTS_MAX)).contains(limit));
    assert!(refusal(&umbrella(SUBCHARTS_MAX + 1)).contains(limit));
    assert!(refusal(&format!("{half}\n---\n{half}")).contains(limit));
}
