//! Selects the directives of a running server that differ from the defaults, and that a Pipeline leaves to its user.
//!
//! No command reports a server's defaults. A directive therefore counts as changed if it differs from a default that we know,
//! or else if the pod's arguments or files name it.

use std::collections::{BTreeMap, BTreeSet};

use super::Running;
use crate::{
    api::directive::{self, value},
    plugin::source::import::conversion::Conversion,
};

const BUFFERS: &str = "client-output-buffer-limit";
/// The beginnings of directives about replication and the process, which the operator manages.
const MANAGED: [&str; 16] = [
    "acl",
    "always-show-logo",
    "forkless-",
    "loadmodule",
    "locale-",
    "logfile",
    "lua-time-limit",
    "min-replicas-",
    "min-slaves-",
    "oom-score-",
    "preload-file",
    "proc-title-",
    "repl",
    "set-proc-title",
    "shutdown-",
    "slave",
];
/// The directives whose value says nothing unless the user has set it: our default differs, or the server has lowered its own.
const IF_NAMED: [&str; 3] = ["appendonly", "maxclients", "save"];

pub(super) fn convert(job: &mut Conversion, source: Running<'_>) {
    let master = source.survey.master();
    let mut config = master.config.clone();
    let texts = master.texts.iter().flat_map(|it| it.content.lines());
    let mut named: BTreeSet<String> = texts.flat_map(names_in).collect();
    if config.is_empty() {
        config = from_file(job, source.config);
        named = config.keys().cloned().collect();
    }
    if master.info.flag("aof_enabled") {
        job.set("pipeline.config.appendonly", "yes");
    }
    for (name, present) in &config {
        let changed = changed(name, present, named.contains(name));
        let is_usable = name != "databases" || job.shards.is_none();
        if let Some(changed) = changed.filter(|_| is_usable) {
            // A name can contain dots.
            job.set("pipeline.config", serde_json::json!({ name: changed }));
        }
    }
    let mut policy = master.info.text("maxmemory_policy");
    if master.info.number("maxmemory") == 0 && policy != "noeviction" {
        let why = format!(
            "{policy} is not copied, because without maxmemory the source never evicts keys"
        );
        job.omit("maxmemory-policy", why);
        policy = "noeviction";
    }
    job.set("pipeline.config.maxmemory-policy", policy);
}

/// The first word of a line, and its options.
fn names_in(line: &str) -> impl Iterator<Item = String> {
    let line = Some(line).filter(|it| !it.trim_start().starts_with('#'));
    let mut words = line
        .unwrap_or_default()
        .split([' ', '\t', '"', '\''])
        .filter(|it| !it.is_empty());
    let first = words.next().map(|it| it.trim_start_matches("--"));
    let options = words.filter_map(|it| it.strip_prefix("--"));
    first.into_iter().chain(options).map(str::to_lowercase)
}

fn from_file(job: &mut Conversion, text: Option<&str>) -> BTreeMap<String, String> {
    let mut config = BTreeMap::<String, String>::new();
    let Some(text) = text else {
        let why = "the server refuses CONFIG GET, so its changed directives are unknown; pass its redis.conf with --config";
        job.omit("configuration", why);
        return config;
    };
    for (line, number) in text.trim_start_matches('\u{feff}').lines().zip(1..) {
        match directive::parse(line) {
            Ok(None) => {}
            Ok(Some(it)) => {
                let present = config.entry(it.name.clone()).or_default();
                let adds = value::CUMULATIVE.contains(&it.name.as_str()) && !it.value.is_empty();
                *present = if adds {
                    format!("{present} {}", it.value).trim().to_owned()
                } else {
                    it.value
                };
            }
            Err(error) => job.omit(&format!("--config, line {number}"), error.to_string()),
        }
    }
    config
}

/// The value to set, if any.
fn changed(name: &str, present: &str, is_named: bool) -> Option<String> {
    let is_ours = name != "save" && value::OURS.iter().any(|(ours, _)| *ours == name);
    let is_managed = MANAGED.iter().any(|it| name.starts_with(it)) || name == "maxmemory";
    if is_ours
        || is_managed
        || value::is_from_agent(name, present)
        || directive::refusal(name).is_some()
    {
        return None;
    }
    let default = value::default_value(name).or_else(|| (name == "databases").then_some("16"));
    if name == BUFFERS {
        // The operator sizes the replicas' class.
        let words: Vec<&str> = present.split_whitespace().collect();
        let classes = words
            .chunks(4)
            .filter(|it| ["normal", "pubsub"].contains(&it[0]));
        let mut classes: Vec<String> = classes.map(|it| it.join(" ")).collect();
        classes.retain(|it| !value::is_same(name, it, default.unwrap_or_default()));
        return (!classes.is_empty()).then(|| classes.join(" "));
    }
    let is_changed = match default {
        Some(default) if !IF_NAMED.contains(&name) => !value::is_same(name, default, present),
        Some(_) | None => is_named,
    };
    is_changed.then(|| present.to_owned())
}
