//! Parses and validates the server directives in `customConfig`, the `config` map and `modules`.

use serde_json::Value;

use super::Problems;
use crate::api::{
    DataSpec,
    directive::{self, Directive},
};

/// Where the entry points of the `redis` and `valkey-bundle` images look for modules.
const BUNDLED_MODULES: [&str; 2] = ["/usr/local/lib/redis/modules", "/usr/lib/valkey"];

pub(super) fn resolve(spec: &DataSpec, problems: &mut Problems) -> Vec<Directive> {
    let mut directives = Vec::new();
    for (index, line) in spec.custom_config.iter().enumerate() {
        let field = format!("spec.pipeline.customConfig[{index}]");
        directives.extend(parse(&field, line, problems));
    }
    for (name, value) in &spec.config {
        let field = format!("spec.pipeline.config[{name}]");
        if !name.starts_with(char::is_alphabetic) || name.contains(char::is_whitespace) {
            problems.add(field, "the key must be a directive name");
        } else if let Some(new) = parse(&field, &map_line(name, value), problems) {
            add(&mut directives, new, &field, problems);
        }
    }
    for (index, module) in spec.modules.load.iter().enumerate() {
        let field = format!("spec.pipeline.modules.load[{index}]");
        let words = std::iter::once(&module.path).chain(&module.args);
        let words: Vec<String> = words.map(|word| quote(word)).collect();
        if let Some(new) = parse(&field, &format!("loadmodule {}", words.join(" ")), problems) {
            add(&mut directives, new, &field, problems);
        }
    }
    directives
}

/// The directories that `modules.bundled` loads.
pub(super) fn module_folders(spec: &DataSpec, problems: &mut Problems) -> &'static [&'static str] {
    if !spec.modules.bundled {
        return &[];
    }
    if spec
        .command
        .first()
        .is_some_and(|word| !word.ends_with("-server"))
    {
        let why = "needs a command that starts the server directly; use modules.load instead";
        problems.add("spec.pipeline.modules.bundled", why);
    }
    &BUNDLED_MODULES
}

/// Adds a directive unless it repeats or contradicts an earlier one.
fn add(all: &mut Vec<Directive>, new: Directive, field: &str, problems: &mut Problems) {
    let is_same_setting = |old: &&Directive| {
        let [old_path, new_path] = [&old.value, &new.value].map(|value| value.split(' ').next());
        old.name == new.name && (new.name != "loadmodule" || old_path == new_path)
    };
    match all.iter().rfind(is_same_setting) {
        None => all.push(new),
        Some(old) if directive::is_same(&new.name, &new.value, &old.value) => {}
        Some(Directive { name, .. }) => problems.add(
            field,
            format!("contradicts another {name} directive in the spec; remove one"),
        ),
    }
}

/// The redis.conf line for an entry of the `config` map.
pub(super) fn map_line(name: &str, value: &Value) -> String {
    let is_list = directive::takes_several_values(&name.to_ascii_lowercase());
    match value.as_str() {
        Some(text) if is_list && !text.is_empty() => format!("{name} {text}"),
        Some(text) => format!("{name} {}", quote(text)),
        None => format!("{name} {value}"),
    }
}

/// Quotes `text` as one redis.conf argument, if necessary.
fn quote(text: &str) -> String {
    if text.is_empty() || text.contains(|c: char| c.is_whitespace() || c == '"' || c == '\'') {
        format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
    } else {
        text.to_owned()
    }
}

fn parse(field: &str, line: &str, problems: &mut Problems) -> Option<Directive> {
    let directive = directive::parse(line).unwrap_or_else(|error| {
        problems.add(field, error.to_string());
        None
    })?;
    if directive::is_redundant(&directive) {
        return None;
    }
    if let Some(problem) = directive_problem(&directive) {
        problems.add(field, problem);
    }
    Some(directive)
}

/// Why a directive is not allowed in a spec, with the remedy.
fn directive_problem(directive: &Directive) -> Option<String> {
    let name = &directive.name;
    if let Some(remedy) = directive::refusal(name) {
        return Some(format!("{name} may not be set: {remedy}; remove the line"));
    }
    if name == "replica-priority" && directive.value.trim() == "0" {
        let why = "it applies to all pods, so no data pod could become master; remove it";
        return Some(format!("{name} may not be 0: {why}"));
    }
    if directive::has_too_many_values(directive) {
        let value = &directive.value;
        return Some(format!(
            "{name} takes one value; quote it: {name} \"{value}\""
        ));
    }
    let (word, remedy) = directive::foreign_size(directive)?;
    Some(format!(
        "servers cannot read the size {word} of {name}; write {remedy}"
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{api::PipelineSpec, kubernetes::decode::Decode as _};

    #[test]
    fn directives_that_agree_with_ours_are_ignored_and_all_others_are_listed() {
        let lines = [
            "bind 127.0.0.1",
            "port 6379",
            "Daemonize No",
            "pidfile /run/a.pid",
            "dir ./",
            "appendfilename \"appendonly.aof\"",
            "slave-read-only yes",
            "aof-offload-write-timeout 1 2",
        ];
        let config = json!({ "bind": "* -::*", "port": 6379, "supervised": "systemd" });
        let spec = json!({ "pipeline": { "customConfig": lines, "config": config } });
        let spec = PipelineSpec::decode_value(&spec).unwrap().pipeline;
        let mut problems = Problems::default();
        let kept = resolve(&spec, &mut problems);
        let kept: Vec<&str> = kept.iter().map(|it| it.name.as_str()).collect();
        assert_eq!(
            kept,
            ["bind", "pidfile", "aof-offload-write-timeout", "supervised"]
        );
        let refused: Vec<&str> = problems.0.iter().map(|it| it.field.as_str()).collect();
        let expected = ["customConfig[0]", "customConfig[3]", "config[supervised]"];
        assert_eq!(refused, expected.map(|it| format!("spec.pipeline.{it}")));
    }
}
