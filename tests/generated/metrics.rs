//! What the program tells Prometheus: by the rules of Prometheus, and all of it in the documentation.

use std::collections::{BTreeMap, BTreeSet};

use duke_core::{Engine, Secrets, Time, settings};
use pipeline_operator::{
    api::PipelineStatus,
    controller::plan::status::figures::Figures,
    metrics::{Metrics, Outcome},
};
use serde_json::json;

use crate::{check, read};

/// What the exporter beside a data server tells, as far as it is asked for here.
const EXPORTER: [&str; 11] = [
    "redis_commands_duration_seconds_total",
    "redis_commands_processed_total",
    "redis_commands_total",
    "redis_connected_clients",
    "redis_db_keys",
    "redis_evicted_keys_total",
    "redis_keyspace_hits_total",
    "redis_keyspace_misses_total",
    "redis_master_repl_offset",
    "redis_memory_max_bytes",
    "redis_memory_used_bytes",
];
/// Labels with few values, or with one for each Pipeline.
const LABELS: [&str; 14] = [
    "code",
    "condition",
    "kind",
    "le",
    "namespace",
    "outcome",
    "phase",
    "reason",
    "replica",
    "pipeline",
    "sharded_pipeline",
    "stage",
    "step",
    "version",
];
/// Names of a metric's samples may end so.
const ENDINGS: [&str; 5] = ["_bucket", "_count", "_info", "_sum", "_total"];
/// Where the documentation lists all metrics.
const DOCUMENT: &str = "docs/metrics.md";
const LIST: &str = "\n## All metrics\n";

/// Everything that the operator tells, each metric at least once.
fn of_operator() -> String {
    let metrics = Metrics::new();
    metrics.lead(true);
    metrics.api_answered(Some(200));
    metrics.reconciled(Outcome::Success, std::time::Duration::from_millis(3));
    metrics.stepped("SeedDuke", Outcome::Error);
    metrics.announced(std::time::Duration::from_millis(3));
    let status = json!({
        "conditions": [{
            "type": "Ready", "status": "False", "reason": "NotYet", "message": "",
            "lastTransitionTime": "2026-12-20T20:00:00Z",
        }, {
            "type": "Maintained", "status": "True", "reason": "Updating", "message": "",
            "lastTransitionTime": "2026-12-20T20:00:00Z",
        }],
        "failovers": [{
            "to": "pipeline-oolong-1", "epoch": 2, "kind": "Outage", "cause": "",
            "time": "2026-12-20T20:00:00Z",
            "timings": { "detection": 12, "election": 5, "selection": 2, "promotion": 3 },
        }],
        "backup": { "store": "", "backups": [{ "id": "", "time": "2026-12-20T20:00:00Z", "sizeBytes": 1 }] },
        "nodes": [{ "pod": "pipeline-oolong-0", "lagBytes": 0, "revision": "" }],
    });
    let status: PipelineStatus = serde_json::from_value(status).expect("the status is one");
    let figures = Figures {
        archive_lag_millis: Some(0),
        standby_lag_millis: Some(0),
        certificate_expiry: Some("2026-12-20T20:00:00Z".parse().expect("the time is one")),
        ..Figures::default()
    };
    metrics.show("tea", "oolong", &status, Some(figures));
    metrics.expect_backups("tea", "oolong", Some(90_000));
    let sharded = json!({ "readyShards": 1, "servedSlots": 1, "slotMap": { "shards": [] } });
    let sharded = serde_json::from_value(sharded).expect("the status is valid");
    metrics.show_sharded("tea", "sencha", 1, &sharded);
    metrics.text()
}

/// Everything that a Duke tells.
fn of_duke() -> String {
    let settings = settings::parse("duke group mymaster\nduke state /data/duke.state\n");
    let settings = settings.expect("the configuration is one");
    let duke = Engine::new(settings, Secrets::default(), None, 1, Time::default());
    duke.metrics()
        .expect("a Duke of a closed group has metrics")
}

/// Everything that an agent tells.
fn of_agent() -> String {
    read("sentinel/agent/surface/metrics.txt")
}

/// Name and labels of each sample in a text.
fn samples(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| {
        let (series, _) = line.rsplit_once(' ').expect("a sample has a value");
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        (name, labels.trim_end_matches('}'))
    })
}

/// The names of all samples that there are, the exporter's among them.
pub(crate) fn names() -> BTreeSet<String> {
    let texts = [of_operator(), of_duke(), of_agent()];
    let told = texts.iter().flat_map(|text| samples(text));
    let told = told.map(|(name, _)| name.to_owned());
    told.chain(EXPORTER.map(str::to_owned)).collect()
}

/// What stands behind `# HELP` or `# TYPE`, by name; without the full stop that the operator's library adds.
fn described<'t>(text: &'t str, word: &str) -> BTreeMap<&'t str, &'t str> {
    let begin = format!("# {word} ");
    let lines = text.lines().filter_map(|line| line.strip_prefix(&begin));
    let lines = lines.map(|line| line.trim_end_matches('.'));
    lines.filter_map(|line| line.split_once(' ')).collect()
}

#[test]
fn metrics_are_named_and_labelled_as_prometheus_wants_it() {
    for text in [of_operator(), of_duke(), of_agent()] {
        let (helps, types) = (described(&text, "HELP"), described(&text, "TYPE"));
        let mut told = BTreeSet::new();
        for (name, labels) in samples(&text) {
            let stems = ENDINGS.iter().filter_map(|end| name.strip_suffix(end));
            let mut families = std::iter::once(name).chain(stems);
            let family = families.find(|family| types.contains_key(family));
            let family = family.unwrap_or_else(|| panic!("{name} has no type"));
            told.insert(family);
            let is_counter = types[family] == "counter";
            assert_eq!(name.ends_with("_total"), is_counter, "{name}");
            let is_time = [
                "duration",
                "timestamp",
                "expiry",
                "lag_seconds",
                "hold_seconds",
                "delayed_seconds",
                "max_age",
            ];
            let is_time = is_time.iter().any(|word| family.contains(word));
            assert_eq!(family.ends_with("_seconds"), is_time, "{name}");
            for label in labels.split(',').filter(|label| !label.is_empty()) {
                let (label, _) = label.split_once('=').expect("a label has a value");
                assert!(LABELS.contains(&label), "{name} has the label {label}");
            }
        }
        for (family, help) in helps {
            assert!(
                told.contains(family),
                "{family} is not among what is tried here"
            );
            let is_sentence = help.starts_with(|first: char| first.is_uppercase() || first == '1');
            assert!(is_sentence, "{family}: {help}");
        }
    }
}

#[test]
fn the_documentation_lists_all_metrics() {
    let present = read(DOCUMENT);
    let (before, _) = present.split_once(LIST).expect("the list has its place");
    let mut wanted = vec![format!("{before}{LIST}")];
    for (who, text) in [
        ("Operator", of_operator()),
        ("Duke", of_duke()),
        ("Agent", of_agent()),
    ] {
        let types = described(&text, "TYPE");
        wanted.push(format!(
            "\n### {who}\n\n| Metric | Description |\n|---|---|\n"
        ));
        for (family, help) in described(&text, "HELP") {
            let ending = match types[family] {
                "counter" if !family.ends_with("_total") => "_total",
                "info" => "_info",
                _ => "",
            };
            wanted.push(format!("| `{family}{ending}` | {help} |\n"));
        }
    }
    check(DOCUMENT, &wanted.concat());
}
