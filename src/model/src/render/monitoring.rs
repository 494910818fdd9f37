//! Renders a group's `PodMonitor` and `PrometheusRule`.
//!
//! The alerts are the chart's alerts for all groups, with their queries restricted to this one.

use std::{collections::BTreeMap, sync::LazyLock};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use serde_json::{Value, json};

use super::{agent, metadata, pod::exporter, service};
use crate::api::{
    label::{self, Component},
    prometheus::{PodMonitor, PodMonitorSpec, PrometheusRule, PrometheusRuleSpec},
    resolved::Resolved,
};

/// The chart's alerts.
static ALERTS: LazyLock<Value> = LazyLock::new(|| {
    let text = include_str!("../../../../charts/pipelineoperator/files/alerts.yaml");
    serde_saphyr::from_str(text).unwrap_or_default()
});

/// The name prefixes of metrics whose series each belong to one group.
const OF_GROUPS: [&str; 3] = [
    "duke_",
    "pipeline_operator_master_",
    "pipeline_operator_pipeline_",
];

/// The `PodMonitor` for the group's pods, if the spec enables it.
pub(super) fn pod_monitor(resolved: &Resolved) -> Option<PodMonitor> {
    let wanted = Some(&resolved.monitoring.pod_monitor).filter(|it| it.enabled)?;
    let endpoints = [agent::NAME, exporter::NAME, service::METRICS].map(|port| {
        let named =
            json!({ "action": "replace", "replacement": resolved.name, "targetLabel": "pipeline" });
        let mut endpoint = json!({ "port": port, "relabelings": [named] });
        if let Some(interval) = &wanted.interval {
            endpoint["interval"] = json!(interval);
        }
        endpoint
    });
    Some(PodMonitor {
        metadata: labelled(resolved, &wanted.labels),
        spec: PodMonitorSpec {
            selector: LabelSelector {
                match_labels: Some([(label::PIPELINE.to_owned(), resolved.name.clone())].into()),
                ..LabelSelector::default()
            },
            pod_metrics_endpoints: endpoints.into(),
        },
    })
}

/// The `PrometheusRule` with the group's alerts, if the spec enables it.
pub(super) fn prometheus_rule(resolved: &Resolved) -> Option<PrometheusRule> {
    let wanted = Some(&resolved.monitoring.prometheus_rule).filter(|it| it.enabled)?;
    let own = format!(
        "namespace={:?},pipeline={:?}",
        resolved.namespace, resolved.name
    );
    let all = ALERTS["groups"][0]["rules"]
        .as_array()
        .into_iter()
        .flatten();
    let rules = all.filter_map(|rule| {
        let mut rule = rule.clone();
        rule["expr"] = narrowed(rule["expr"].as_str()?, &own)?.into();
        Some(rule)
    });
    let group = json!({ "name": resolved.names.data(), "rules": rules.collect::<Value>() });
    Some(PrometheusRule {
        metadata: labelled(resolved, &wanted.labels),
        spec: PrometheusRuleSpec {
            groups: vec![group],
        },
    })
}

/// Adds `matchers` to every per-group metric in a query. Returns `None` if the query has no such metric.
fn narrowed(query: &str, matchers: &str) -> Option<String> {
    let ends_name = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let words = query.split_inclusive(ends_name).map(|word| {
        let (name, behind) = word.split_at(word.find(ends_name).unwrap_or(word.len()));
        match behind {
            _ if !OF_GROUPS.iter().any(|begin| name.starts_with(begin)) => word.to_owned(),
            "{" => format!("{name}{{{matchers},"),
            _ => format!("{name}{{{matchers}}}{behind}"),
        }
    });
    Some(words.collect::<String>()).filter(|narrowed| narrowed != query)
}

/// The metadata with the user's labels added. The operator's own labels take precedence.
fn labelled(resolved: &Resolved, labels: &BTreeMap<String, String>) -> ObjectMeta {
    let mut metadata = metadata(resolved, Component::Data, resolved.names.data());
    let all = metadata.labels.get_or_insert_default();
    all.extend(labels.clone());
    all.extend(label::all(&resolved.name, Component::Data));
    metadata
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_metric_of_a_group_is_narrowed_and_no_other() {
        for (query, then) in [
            ("duke_memory", Some("duke_memory{it}")),
            (
                "max(duke_a{b='c'}) < duke_d[1h]",
                Some("max(duke_a{it,b='c'}) < duke_d{it}[1h]"),
            ),
            ("absent(pipeline_operator_leading)", None),
        ] {
            assert_eq!(narrowed(query, "it").as_deref(), then);
        }
    }
}
