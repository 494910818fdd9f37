//! A set of public names, and the comparison of two such sets.
//!
//! The text form has one line for each subject, `subject: word word`. Words may be added but not removed. The opposite holds
//! for a word that ends in `!`, which marks a field or an argument as required.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use clap::Command;
use serde_json::Value;

#[derive(Debug, Default)]
pub(crate) struct Surface(BTreeMap<String, BTreeSet<String>>);

/// The fields of a JSON object; none for any other value.
pub(crate) fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// The items of a JSON array; none for any other value.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// A JSON value without quotes.
pub(crate) fn word(value: &Value) -> String {
    value.to_string().replace('"', "")
}

impl Surface {
    pub(crate) fn parse(text: &str) -> Self {
        let mut surface = Self::default();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (subject, words) = line.split_once(':').expect("a line has a subject");
            surface.add(subject, words.split_whitespace());
        }
        surface
    }

    pub(crate) fn add(&mut self, subject: &str, words: impl IntoIterator<Item: AsRef<str>>) {
        let known = self.0.entry(subject.to_owned()).or_default();
        known.extend(words.into_iter().map(|it| it.as_ref().replace(' ', "_")));
    }

    /// Adds the fields of a JSON schema as `name:type`, `name=EnumValue` and `name!`.
    pub(crate) fn add_schema(&mut self, path: &str, schema: &Value) {
        for (name, field) in fields(&schema["properties"]) {
            self.add_field(path, name, field);
        }
        for name in items(&schema["required"]) {
            self.add(path, [format!("{}!", word(name))]);
        }
    }

    fn add_field(&mut self, path: &str, name: &str, field: &Value) {
        for (key, suffix) in [("items", "[]"), ("additionalProperties", "{}")] {
            if field[key].is_object() {
                return self.add_field(path, &format!("{name}{suffix}"), &field[key]);
            }
        }
        let kind = field["type"].as_str().unwrap_or("any");
        self.add(path, [format!("{name}:{kind}")]);
        let values = items(&field["enum"]).filter_map(Value::as_str);
        self.add(path, values.map(|value| format!("{name}={value}")));
        self.add_schema(&format!("{path}.{name}"), field);
    }

    /// Adds the series of a Prometheus page with their label names.
    pub(crate) fn add_metrics(&mut self, page: &str) {
        for line in page.lines().filter(|line| !line.starts_with('#')) {
            let (name, rest) = line.split_once(['{', ' ']).expect("a sample has a value");
            let labels = rest.split(',').filter_map(|it| it.split_once('='));
            self.add(&format!("metric {name}"), labels.map(|(label, _)| label));
        }
    }

    /// Adds a command line: flags, environment variables, positional arguments and subcommands.
    pub(crate) fn add_command(&mut self, path: &str, command: &Command) {
        let mut words = Vec::new();
        let positional = command.get_positionals().zip(1..);
        let positional = positional.map(|(it, position)| (it, format!("<{position}>")));
        let flags = command.get_arguments().flat_map(|it| {
            let aliases = it.get_all_aliases().into_iter().flatten();
            let long = aliases.chain(it.get_long()).map(|name| format!("--{name}"));
            let short = it.get_short().map(|name| format!("-{name}"));
            let variable = it.get_env().map(|name| format!("${}", name.display()));
            long.chain(short)
                .chain(variable)
                .map(move |name| (it, name))
        });
        for (argument, name) in positional.chain(flags) {
            if argument.get_action().takes_values() {
                let values = argument.get_possible_values().into_iter();
                words.extend(values.map(|value| format!("{name}={}", value.get_name())));
            }
            words.extend(argument.is_required_set().then(|| format!("{name}!")));
            words.push(name);
        }
        self.add(path, words);
        for inner in command.get_subcommands() {
            for name in inner.get_all_aliases().chain([inner.get_name()]) {
                self.add_command(&format!("{path} {name}"), inner);
            }
        }
    }

    /// The differences that break users of `released`.
    pub(crate) fn breaks(&self, released: &Self) -> Vec<String> {
        let mut breaks = Vec::new();
        for (subject, before) in &released.0 {
            let Some(now) = self.0.get(subject) else {
                breaks.push(format!("{subject} was removed"));
                continue;
            };
            let removed = before.difference(now).filter(|it| !it.ends_with('!'));
            breaks.extend(removed.map(|word| format!("{subject} lost {word}")));
            let required = now.difference(before).filter_map(|it| it.strip_suffix('!'));
            breaks.extend(required.map(|word| format!("{subject} now requires {word}")));
        }
        breaks
    }
}

impl fmt::Display for Surface {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (subject, words) in &self.0 {
            write!(f, "{subject}:")?;
            words.iter().try_for_each(|word| write!(f, " {word}"))?;
            writeln!(f)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{current, recorded};

    /// Compares `part` with the released subjects that begin with `prefix`.
    fn breaks_with(prefix: &str, part: &Surface) -> Vec<String> {
        let mut released = Surface::parse(&recorded("a6b0c5f1", "surface.txt"));
        released.0.retain(|subject, _| subject.starts_with(prefix));
        part.breaks(&released)
    }

    fn breaks_with_spec(edit: impl FnOnce(&mut Value)) -> Vec<String> {
        let mut schema = current::crd_version()["schema"]["openAPIV3Schema"].take();
        edit(&mut schema["properties"]["spec"]);
        let mut surface = Surface::default();
        surface.add_schema("Pipeline", &schema);
        breaks_with("Pipeline", &surface)
    }

    #[test]
    fn a_crd_field_may_be_added_but_not_removed() {
        let add = |spec: &mut Value| spec["properties"]["extra"] = json!({ "type": "string" });
        assert_eq!(breaks_with_spec(add), [""; 0]);
        let removed = breaks_with_spec(|spec| {
            let duke = spec["properties"]["duke"]["properties"].as_object_mut();
            duke.unwrap().remove("replicas");
        });
        assert_eq!(removed, ["Pipeline.spec.duke lost replicas:integer"]);
    }

    #[test]
    fn a_crd_field_may_not_be_narrowed() {
        let narrowed = breaks_with_spec(|spec| {
            spec["required"] = json!(["duke"]);
            spec["properties"]["duke"]["properties"]["image"]["type"] = json!("object");
            let values = spec["properties"]["durability"]["enum"].as_array_mut();
            values.unwrap().retain(|value| value != "Async");
        });
        let expected = [
            "Pipeline.spec lost durability=Async",
            "Pipeline.spec now requires duke",
            "Pipeline.spec.duke lost image:string",
        ];
        assert_eq!(narrowed, expected);
    }

    #[test]
    fn a_metric_may_be_added_but_not_removed() {
        let breaks = |page: &str| {
            let mut surface = Surface::default();
            surface.add_metrics(page);
            breaks_with("metric", &surface)
        };
        let page = current::metrics();
        assert_eq!(breaks(&format!("{page}extra_total 1\n")), [""; 0]);
        let renamed = page.replace("pipeline_epoch", "pipeline_term");
        let expected = "metric pipeline_operator_pipeline_epoch was removed";
        assert_eq!(breaks(&renamed), [expected]);
    }
}
