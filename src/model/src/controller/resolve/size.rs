//! Finds sizes with a mistaken unit, such as `256m`, which Kubernetes reads as a quarter of a byte. Pure.

use serde_json::{Value, json};

use super::{Problem, Problems, Resolved};
use crate::api::{PipelineSpec, quantity};

/// The path suffixes of fields that hold sizes.
const SIZES: [&str; 7] = [
    ".limits.memory",
    ".requests.memory",
    ".limits.ephemeral-storage",
    ".requests.ephemeral-storage",
    ".requests.storage",
    ".storage.size",
    ".emptyDir.sizeLimit",
];

/// Refuses the limits under which data pods or Dukes cannot start. A group can run with the other mistakes, so those only warn.
pub(super) fn check(spec: &PipelineSpec, resolved: &Resolved, problems: &mut Problems) {
    let is_fatal = |Problem { field, .. }: &Problem| {
        let pods = [
            ("spec.pipeline.", &resolved.data.exporter),
            ("spec.duke.", &resolved.duke.exporter),
        ];
        let runs = pods.iter().any(|(root, exporter)| {
            let rest = field.strip_prefix(root);
            rest.is_some_and(|rest| exporter.is_some() || !rest.starts_with("exporter."))
        });
        runs && field.ends_with(SIZES[0])
    };
    problems
        .0
        .extend(mistakes("spec", spec).into_iter().filter(is_fatal));
}

/// All implausible sizes of a `spec` at the path `root`.
pub(super) fn mistakes(root: &str, spec: &PipelineSpec) -> Vec<Problem> {
    search(root, &json!(spec))
}

fn search(path: &str, value: &Value) -> Vec<Problem> {
    match value {
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(key, it)| search(&format!("{path}.{key}"), it))
            .collect(),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .flat_map(|(index, it)| search(&format!("{path}[{index}]"), it))
            .collect(),
        Value::String(text) => Vec::from_iter(mistake(path, text)),
        Value::Number(number) => Vec::from_iter(mistake(path, &number.to_string())),
        Value::Null | Value::Bool(_) => Vec::new(),
    }
}

fn mistake(path: &str, text: &str) -> Option<Problem> {
    SIZES.iter().find(|end| path.ends_with(**end))?;
    let (number, unit) = text
        .strip_suffix('m')
        .map_or((text, "bytes"), |it| (it, "thousandths of a byte"));
    let is_tiny = (1..i128::from(quantity::PLAUSIBLE) * 1000).contains(&quantity::milli(text)?);
    (is_tiny && number.ends_with(|it: char| it.is_ascii_digit())).then(|| Problem {
        field: path.to_owned(),
        message: format!("{text} means {number} {unit}; for mebibytes, write {number}Mi"),
    })
}
