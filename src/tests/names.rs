//! Every spec field, plugin command and flag that a message or a runbook names must exist for the user's kind.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use regex::Regex;
use serde_json::{Value, json};

use crate::{api::crd, controller::plan::input::remedy::in_template, plugin};

pub(crate) const PIPELINE: &str = "Pipeline";
pub(crate) const SHARDED: &str = "ShardedPipeline";
const CLASS: &str = "PipelineClass";

static SCHEMAS: LazyLock<Value> = LazyLock::new(|| {
    let [plain, sharded, class] = [
        crd::definition(),
        crd::sharded_definition(),
        crd::class_definition(),
    ]
    .map(|it| json!(it.spec.versions[0].schema)["openAPIV3Schema"].take());
    json!({ PIPELINE: plain, SHARDED: sharded, CLASS: class })
});
static PATH: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?:^|[^\w./{])(spec(?:\.[a-zA-Z]+)+)( on a source)?").unwrap());
static COMMAND: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"kubectl pipeline ([a-z][a-z-]*)([^,;.`\n\\]*)").unwrap());

fn exists(schema: &Value, path: &[&str]) -> bool {
    let [key, rest @ ..] = path else {
        return !schema.is_null();
    };
    if schema["properties"].is_object() {
        exists(&schema["properties"][key], rest)
    } else if schema["items"].is_object() {
        exists(&schema["items"], path)
    } else {
        schema["x-kubernetes-preserve-unknown-fields"] == true
            || (schema["additionalProperties"].is_object()
                && exists(&schema["additionalProperties"], rest))
    }
}

/// Fails if the message names a field that none of these kinds has, or a command or flag that the plugin lacks.
pub(crate) fn check(message: &str, kinds: &[&str]) -> Result<(), String> {
    for found in PATH.captures_iter(message) {
        let path: Vec<&str> = found[1].split('.').collect();
        let kinds = found.get(2).map_or(kinds, |_| &[PIPELINE]);
        // A group's message may quote a field of its class.
        let mut candidates = kinds.iter().chain(&[CLASS]);
        if !candidates.any(|kind| exists(&SCHEMAS[kind], &path)) {
            return Err(format!("{kinds:?} has no field {}", &found[1]));
        }
    }
    for found in COMMAND.captures_iter(message) {
        let (plugin, verb) = (plugin::command(), &found[1]);
        let command = plugin.find_subcommand(verb);
        let command = command.ok_or_else(|| format!("the plugin has no command {verb}"))?;
        let words = found[2].split([' ', '=']).take_while(|it| *it != "--");
        for flag in words.filter_map(|it| it.strip_prefix("--")) {
            let mut known = command.get_arguments().chain(plugin.get_arguments());
            if !known.any(|it| it.get_long() == Some(flag)) {
                return Err(format!("{verb} has no flag --{flag}"));
            }
        }
    }
    Ok(())
}

fn files(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else {
        return vec![path.to_owned()];
    };
    let paths = entries.map(|it| it.unwrap().path());
    let is_checked = |it: &PathBuf| {
        it.file_stem()
            .is_some_and(|it| it != "tests" && it != "import")
    };
    paths.filter(is_checked).flat_map(|it| files(&it)).collect()
}

/// The lines of a page, or the string literals of a source file outside its tests.
fn messages(file: &Path, literal: &Regex) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap();
    if file.extension().is_none_or(|it| it != "rs") {
        return text.lines().map(str::to_owned).collect();
    }
    let lines = text.lines().map(str::trim_start);
    let code = lines
        .take_while(|it| *it != "mod tests {")
        .filter(|it| !it.starts_with("//"));
    let code = code.collect::<Vec<_>>().join("\n").replace("\\\n", "");
    let code = code.replace("'\"'", "");
    let literals = literal.captures_iter(&code).map(|it| it[1].to_owned());
    literals.filter(|it| it.trim().contains(' ')).collect()
}

#[test]
fn messages_and_runbooks_name_only_fields_and_commands_that_exist() {
    const BOTH: &[&str] = &[PIPELINE, SHARDED];
    let literal = Regex::new(r#"(?s)"((?:[^"\\]|\\.)*)""#).unwrap();
    let (mut failures, mut count) = (Vec::new(), 0);
    // A shard shows the messages that are written for a Pipeline.
    for (path, kinds) in [
        ("src/controller", &[PIPELINE][..]),
        ("src/model/src/controller", &[PIPELINE]),
        ("src/mover/api/src", &[PIPELINE]),
        ("src/mover/src", &[PIPELINE]),
        ("src/sharded", &[SHARDED]),
        ("src/model/src/api/image.rs", &[PIPELINE]),
        ("src/model/src/api/class/limits.rs", BOTH),
        ("src/plugin/src", BOTH),
        ("docs/classes.md", BOTH),
        ("docs/conditions.md", BOTH),
        ("docs/runbooks", BOTH),
        ("docs/troubleshooting.md", BOTH),
    ] {
        for file in files(&Path::new(env!("CARGO_MANIFEST_DIR")).join(path)) {
            for message in messages(&file, &literal) {
                count += usize::from(PATH.is_match(&message) || COMMAND.is_match(&message));
                let mut checked = check(&message, kinds);
                if kinds == [PIPELINE] {
                    checked = checked.and_then(|()| check(&in_template(&message), &[SHARDED]));
                }
                let failure = checked.err();
                failures.extend(failure.map(|why| format!("{}: {why}: {message}", file.display())));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(count > 100, "only {count} messages were found");
}

#[test]
fn a_wrong_name_is_found() {
    for (message, kind) in [
        ("raise spec.pipeline.memory.percent", PIPELINE),
        ("raise spec.pipeline.replicas", SHARDED),
        ("remove spec.defaults.paused", PIPELINE),
        ("run kubectl pipeline reboot tea", PIPELINE),
        ("run kubectl pipeline restart tea --force", PIPELINE),
    ] {
        assert!(check(message, &[kind]).is_err(), "{message}");
    }
}
