//! A set of public names, and the comparison of two such sets.
//!
//! The text form has one line for each subject, `subject: word word`. Words may be added but not removed. The opposite holds
//! for a word that ends in `!`, which marks a field or an argument as required.
//! Defaults, limits and CEL rules may be added only for new fields.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use clap::Command;
use serde_json::Value;

/// The keywords of a JSON schema that refuse values.
const LIMITS: [&str; 9] = [
    "maxItems",
    "maxLength",
    "maxProperties",
    "maximum",
    "minItems",
    "minLength",
    "minProperties",
    "minimum",
    "pattern",
];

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
            let parts = line
                .split_once(": ")
                .or_else(|| Some((line.strip_suffix(':')?, "")));
            let (subject, words) = parts.expect("a line has a subject");
            surface.add(subject, words.split_whitespace());
        }
        surface
    }

    pub(crate) fn add(&mut self, subject: &str, words: impl IntoIterator<Item: AsRef<str>>) {
        let known = self.0.entry(subject.to_owned()).or_default();
        known.extend(words.into_iter().map(|it| it.as_ref().replace(' ', "_")));
    }

    /// Adds the fields of a JSON schema as `name:type`, `name=EnumValue` and `name!`, with their defaults and limits.
    pub(crate) fn add_schema(&mut self, path: &str, schema: &Value) {
        self.add_limits(path, schema);
        for (name, field) in fields(&schema["properties"]) {
            if let Some(default) = field.get("default") {
                self.add_values(&format!("{path} defaults"), name, default);
            }
            self.add_field(path, name, field);
        }
        for name in items(&schema["required"]) {
            self.add(path, [format!("{}!", word(name))]);
        }
    }

    fn add_field(&mut self, path: &str, name: &str, field: &Value) {
        for (key, suffix) in [("items", "[]"), ("additionalProperties", "{}")] {
            if field[key].is_object() {
                self.add_limits(&format!("{path}.{name}"), field);
                return self.add_field(path, &format!("{name}{suffix}"), &field[key]);
            }
        }
        let kind = field["type"].as_str().unwrap_or("any");
        self.add(path, [format!("{name}:{kind}")]);
        let values = items(&field["enum"]).filter_map(Value::as_str);
        self.add(path, values.map(|value| format!("{name}={value}")));
        self.add_schema(&format!("{path}.{name}"), field);
    }

    fn add_limits(&mut self, path: &str, schema: &Value) {
        let limits = LIMITS
            .iter()
            .filter_map(|key| Some(format!("{key}={}", word(schema.get(key)?))));
        let rules = items(&schema["x-kubernetes-validations"]).filter_map(|it| it["rule"].as_str());
        let rules = rules.map(|rule| format!("rule={}", rule.replace(char::is_whitespace, "")));
        for limit in limits.chain(rules) {
            self.add(&format!("{path} limits"), [limit]);
        }
    }

    /// Adds a value as `name=value`. Each field of an object is a word of its own, so that the object may gain fields.
    pub(crate) fn add_values(&mut self, subject: &str, name: &str, value: &Value) {
        let shown = if value.is_object() {
            "{}".to_owned()
        } else {
            word(value)
        };
        self.add(subject, [format!("{name}={shown}")]);
        for (key, inner) in fields(value) {
            self.add_values(subject, &format!("{name}.{key}"), inner);
        }
    }

    /// Adds the shape of a JSON document as `.path:type`.
    pub(crate) fn add_shape(&mut self, subject: &str, path: &str, value: &Value) {
        let kind = match value {
            Value::Null => return,
            Value::Bool(_) => "boolean",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            Value::Object(_) => "object",
        };
        self.add(subject, [format!("{path}:{kind}")]);
        for (key, inner) in fields(value) {
            self.add_shape(subject, &format!("{path}.{key}"), inner);
        }
        for inner in items(value) {
            self.add_shape(subject, &format!("{path}[]"), inner);
        }
    }

    /// Adds the series of a Prometheus page with their label names.
    pub(crate) fn add_metrics(&mut self, page: &str) {
        for line in page.lines().filter(|line| !line.starts_with('#')) {
            let (name, rest) = line.split_once(['{', ' ']).expect("a sample has a value");
            let labels = rest.split(',').filter_map(|it| it.split_once('='));
            self.add(&format!("metric {name}"), labels.map(|(label, _)| label));
        }
    }

    /// Adds a command line: flags, environment variables, defaults, positional arguments and subcommands.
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
                // Each release has its own default images.
                if !argument.get_id().as_str().ends_with("_image") {
                    let defaults = argument.get_default_values().iter();
                    words.extend(
                        defaults.map(|value| format!("{name}(default={})", value.display())),
                    );
                }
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
        breaks.extend(self.new_constraints(released));
        breaks
    }

    /// The defaults, limits and rules that were added to released fields. A rule passes if it names something new in its object.
    fn new_constraints(&self, released: &Self) -> Vec<String> {
        if !released.0.keys().any(|it| it.ends_with(" limits")) {
            // That release was recorded without them.
            return Vec::new();
        }
        let mut breaks = Vec::new();
        for subject in self.0.keys() {
            for word in self.added(released, subject) {
                let is_break = match subject.rsplit_once(' ') {
                    Some((path, "defaults")) => {
                        let (name, _) = word.split_once('=').unwrap_or_default();
                        released.has_field(&format!("{path}.{name}"))
                    }
                    Some((path, "limits")) if released.has_field(path) => {
                        let new_names = self.new_names(released, path);
                        let mut names = word.split(|it: char| !it.is_alphanumeric());
                        !names.any(|name| new_names.contains(name))
                    }
                    _ => false,
                };
                if is_break {
                    breaks.push(format!("{subject} gained {word}"));
                }
            }
        }
        breaks
    }

    /// The words of `subject` that `released` lacks.
    fn added(&self, released: &Self, subject: &str) -> Vec<&str> {
        let before = released.0.get(subject);
        let now = self
            .0
            .get(subject)
            .into_iter()
            .flatten()
            .map(String::as_str);
        now.filter(|word| before.is_none_or(|it| !it.contains(*word)))
            .collect()
    }

    /// The fields and enum values that were added to released objects at or below `path`.
    fn new_names(&self, released: &Self, path: &str) -> BTreeSet<&str> {
        let mut names = BTreeSet::new();
        for subject in released.0.keys() {
            let is_inside = subject.strip_prefix(path).is_some_and(|rest| {
                rest.is_empty() || (rest.starts_with(['.', '[', '{']) && !rest.contains(' '))
            });
            if is_inside {
                let words = self.added(released, subject).into_iter();
                names.extend(
                    words.filter_map(|word| word.rsplit('=').next()?.split([':', '[', '{']).next()),
                );
            }
        }
        names
    }

    fn has_field(&self, path: &str) -> bool {
        let Some((parent, name)) = path.rsplit_once('.') else {
            return self.0.contains_key(path);
        };
        let words = self.0.get(parent).into_iter().flatten();
        let mut rests = words.filter_map(|word| word.strip_prefix(name));
        rests.any(|rest| rest.starts_with([':', '[', '{']))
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

    /// Compares an edited `spec.duke` with today's, which gets a default that an edit can change.
    fn breaks_with_duke(edit: impl FnOnce(&mut Value)) -> Vec<String> {
        let mut schema = current::crd_version()["schema"]["openAPIV3Schema"].take();
        let duke = &mut schema["properties"]["spec"]["properties"]["duke"];
        duke["properties"]["replicas"]["default"] = json!(3);
        let (mut before, mut after) = (Surface::default(), Surface::default());
        before.add_schema("Pipeline", &schema);
        edit(&mut schema["properties"]["spec"]["properties"]["duke"]);
        after.add_schema("Pipeline", &schema);
        after.breaks(&Surface::parse(&before.to_string()))
    }

    fn add_rule(schema: &mut Value, rule: &str) {
        let rules = schema["x-kubernetes-validations"].as_array_mut();
        rules.unwrap().push(json!({ "rule": rule }));
    }

    #[test]
    fn a_new_field_may_have_defaults_limits_and_rules() {
        let breaks = breaks_with_duke(|duke| {
            duke["properties"]["extra"] = json!({ "type": "integer", "default": 1, "maximum": 5 });
            duke["default"]["extra"] = json!(1);
            add_rule(duke, "!has(self.extra) || self.extra <= self.replicas");
        });
        assert_eq!(breaks, [""; 0]);
    }

    #[test]
    fn a_released_field_keeps_its_default_limits_and_rules() {
        let breaks = breaks_with_duke(|duke| {
            duke["properties"]["replicas"]["default"] = json!(5);
            duke["properties"]["replicas"]["x-kubernetes-validations"] =
                json!([{ "rule": "self >= 3" }]);
            duke["properties"]["quorum"]["maximum"] = json!(7);
            duke["properties"]["quorum"]["default"] = json!(1);
            add_rule(duke, "has(self.quorum)");
        });
        let expected = [
            "Pipeline.spec.duke defaults lost replicas=3",
            "Pipeline.spec.duke.replicas limits lost rule=self>=0&&self<=9&&self!=2",
            "Pipeline.spec.duke defaults gained quorum=1",
            "Pipeline.spec.duke defaults gained replicas=5",
            "Pipeline.spec.duke limits gained rule=has(self.quorum)",
            "Pipeline.spec.duke.quorum limits gained maximum=7",
            "Pipeline.spec.duke.replicas limits gained rule=self>=3",
        ];
        assert_eq!(breaks, expected);
    }

    #[test]
    fn a_new_field_excuses_no_rule_of_another_object() {
        let breaks = breaks_with_duke(|duke| {
            duke["properties"]["extra"] = json!({ "type": "integer" });
            duke["properties"]["quorum"]["x-kubernetes-validations"] =
                json!([{ "rule": "self.extra" }]);
        });
        assert_eq!(
            breaks,
            ["Pipeline.spec.duke.quorum limits gained rule=self.extra"]
        );
    }

    #[test]
    fn a_json_field_may_be_added_but_not_removed_or_retyped() {
        let shape = |value: Value| {
            let mut surface = Surface::default();
            surface.add_shape("output", "", &value);
            surface
        };
        let released = shape(json!({ "pods": [{ "name": "a", "ready": true }] }));
        let extended = shape(json!({ "pods": [{ "name": "b", "ready": false, "zone": "c" }] }));
        assert_eq!(extended.breaks(&released), [""; 0]);
        let changed = shape(json!({ "pods": [{ "ready": "yes" }] }));
        let expected = [
            "output lost .pods[].name:string",
            "output lost .pods[].ready:boolean",
        ];
        assert_eq!(changed.breaks(&released), expected);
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
