//! The operator's Prometheus metrics.
//!
//! Label values are fixed words, HTTP statuses or object names, so the number of series is bounded by the number of objects. The
//! series of a deleted Pipeline are removed.

use std::{fmt::Write as _, time::Duration};

use prometheus_client::{
    encoding::{EncodeLabelSet, EncodeLabelValue, text::encode},
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram, info::Info},
    registry::Registry,
};

use self::{pipeline::Pipelines, sharded::Clusters};
use crate::{
    api::{PipelineStatus, sharded::ShardedPipelineStatus},
    controller::plan::status::figures::Figures,
};

mod pipeline;
mod sharded;

/// The outcome of a reconcile or step.
#[derive(Clone, Copy, Debug, EncodeLabelValue, Eq, Hash, PartialEq)]
pub enum Outcome {
    /// It failed.
    Error,
    /// It succeeded.
    Success,
}

/// How reconciles ended.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct ReconcileLabels {
    outcome: Outcome,
}

/// A step of a plan, by kind.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct StepLabels {
    step: &'static str,
    outcome: Outcome,
}

/// Answers of the API server, by HTTP status.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct ApiLabels {
    /// Empty if there was no answer.
    code: String,
}

/// The operator's version.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct BuildLabels {
    version: &'static str,
}

/// All metrics of the process.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    leading: Gauge,
    reconciles: Family<ReconcileLabels, Counter>,
    duration: Histogram,
    steps: Family<StepLabels, Counter>,
    announce: Histogram,
    api_requests: Family<ApiLabels, Counter>,
    pipelines: Pipelines,
    clusters: Clusters,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Registers all metrics with their initial values.
    #[must_use]
    pub fn new() -> Self {
        let buckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0];
        let mut metrics = Self {
            registry: Registry::with_prefix("pipeline_operator"),
            leading: Gauge::default(),
            reconciles: Family::default(),
            duration: Histogram::new(buckets),
            steps: Family::default(),
            announce: Histogram::new(buckets),
            api_requests: Family::default(),
            pipelines: Pipelines::default(),
            clusters: Clusters::default(),
        };
        metrics.register();
        metrics
    }

    fn register(&mut self) {
        let to = &mut self.registry;
        to.register(
            "leading",
            "1 on the leader, 0 on a standby",
            self.leading.clone(),
        );
        to.register(
            "reconciles",
            "Reconciles, by outcome",
            self.reconciles.clone(),
        );
        to.register(
            "reconcile_duration_seconds",
            "Reconcile duration, including queries to servers and Dukes",
            self.duration.clone(),
        );
        to.register(
            "steps",
            "Reconcile steps executed, by step and outcome",
            self.steps.clone(),
        );
        to.register(
            "announce_duration_seconds",
            "Time from +switch-master until EndpointSlices, labels and status are updated",
            self.announce.clone(),
        );
        to.register(
            "api_requests",
            "Kubernetes API requests, by HTTP status code; the code is empty if there was no response",
            self.api_requests.clone(),
        );
        let version = env!("CARGO_PKG_VERSION");
        let build = Info::new(BuildLabels { version });
        to.register("build", "Operator version", build);
        to.register_collector(Box::new(self.pipelines.clone()));
        to.register_collector(Box::new(self.clusters.clone()));
    }

    /// Records whether this replica leads. A standby exports no series of Pipelines, because its values would become stale.
    pub fn lead(&self, leads: bool) {
        self.leading.set(i64::from(leads));
        if !leads {
            self.pipelines.clear();
            self.clusters.clear();
        }
    }

    /// Counts an API request by its HTTP status, or `None` if there was no response.
    pub fn api_answered(&self, code: Option<u16>) {
        let code = code.map_or_else(String::new, |code| code.to_string());
        self.api_requests.get_or_create(&ApiLabels { code }).inc();
    }

    /// Counts a finished reconcile and its duration.
    pub fn reconciled(&self, outcome: Outcome, took: Duration) {
        self.reconciles
            .get_or_create(&ReconcileLabels { outcome })
            .inc();
        self.duration.observe(took.as_secs_f64());
    }

    /// Counts an executed step.
    pub fn stepped(&self, step: &'static str, outcome: Outcome) {
        self.steps
            .get_or_create(&StepLabels { step, outcome })
            .inc();
    }

    /// Records how long a new master took to reach the slices, labels and status.
    pub fn announced(&self, took: Duration) {
        self.announce.observe(took.as_secs_f64());
    }

    /// Counts a master change.
    pub fn master_changed(&self, namespace: &str, pipeline: &str) {
        self.pipelines.master_changed(namespace, pipeline);
    }

    /// Updates the gauges of one Pipeline. Without `figures`, the previous ones are kept.
    pub fn show(
        &self,
        namespace: &str,
        pipeline: &str,
        status: &PipelineStatus,
        figures: Option<Figures>,
    ) {
        self.pipelines.show(namespace, pipeline, status, figures);
    }

    /// The age in seconds at which a Pipeline's last backup is overdue.
    pub fn expect_backups(&self, namespace: &str, pipeline: &str, seconds: Option<i64>) {
        self.pipelines.expect_backups(namespace, pipeline, seconds);
    }

    /// Forgets a deleted Pipeline.
    pub fn forget(&self, namespace: &str, pipeline: &str) {
        self.pipelines.forget(namespace, pipeline);
    }

    /// The state of one `ShardedPipeline` that should have `shards` shards.
    pub fn show_sharded(
        &self,
        namespace: &str,
        name: &str,
        shards: i32,
        status: &ShardedPipelineStatus,
    ) {
        self.clusters.show((namespace, name), shards, status);
    }

    /// Forgets a deleted `ShardedPipeline`.
    pub(crate) fn forget_sharded(&self, namespace: &str, name: &str) {
        self.clusters.forget(namespace, name);
    }

    /// The text that Prometheus reads.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = String::new();
        if let Err(error) = encode(&mut text, &self.registry) {
            text.clear();
            let written = write!(text, "# the metrics could not be encoded: {error}");
            debug_assert!(written.is_ok(), "writing to a String cannot fail");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(json: serde_json::Value) -> PipelineStatus {
        serde_json::from_value(json).unwrap()
    }

    #[test]
    fn a_forgotten_pipeline_leaves_no_series() {
        let metrics = Metrics::new();
        metrics.show("tea", "oolong", &status(serde_json::json!({})), None);
        metrics.master_changed("tea", "oolong");
        let text = metrics.text();
        let of_it = "{namespace=\"tea\",pipeline=\"oolong\"}";
        let changes = format!("pipeline_operator_master_changes_total{of_it} 1\n");
        assert!(text.contains(&changes), "{text}");
        metrics.forget("tea", "oolong");
        assert!(!metrics.text().contains("oolong"));
    }

    /// Two replicas that tell of one Pipeline would contradict each other.
    #[test]
    fn a_replica_that_lost_the_lead_tells_of_no_pipeline() {
        let metrics = Metrics::new();
        metrics.lead(true);
        metrics.show("tea", "oolong", &status(serde_json::json!({})), None);
        assert!(metrics.text().contains("oolong"));
        metrics.lead(false);
        let text = metrics.text();
        assert!(!text.contains("oolong"), "{text}");
        assert!(text.contains("pipeline_operator_leading 0\n"), "{text}");
    }

    #[test]
    fn a_pass_that_asked_few_servers_keeps_the_figures_of_the_one_before() {
        let metrics = Metrics::new();
        let figures = Figures {
            replicas_in_sync: 2,
            ..Figures::default()
        };
        let failing = status(serde_json::json!({ "phase": "FailingOver" }));
        metrics.show("tea", "oolong", &failing, Some(figures));
        let back = status(serde_json::json!({ "phase": "Ready", "master": "pipeline-oolong-1" }));
        metrics.show("tea", "oolong", &back, None);
        let text = metrics.text();
        let value = |name: &str| {
            let mut lines = text.lines();
            let found = lines.find(|line| line.starts_with(&format!("pipeline_operator_{name}{{")));
            found
                .and_then(|line| line.rsplit_once(' '))
                .map(|(_, value)| value)
        };
        assert_eq!(value("pipeline_replicas_in_sync"), Some("2"));
        assert_eq!(value("pipeline_master_present"), Some("1"));
        assert_eq!(value("pipeline_certificate_expiry_timestamp_seconds"), None);
        assert!(text.contains("phase=\"Ready\"") && !text.contains("phase=\"FailingOver\""));
    }

    #[test]
    fn low_memory_is_exported_although_its_condition_is_true() {
        let metrics = Metrics::new();
        for (reason, value) in [("MemoryLow", " 1"), ("DiskLow", " 0")] {
            let status = status(serde_json::json!({ "conditions": [{
                "type": "ResourcesAvailable", "status": "True", "reason": reason, "message": "",
                "lastTransitionTime": "2026-12-20T20:00:00Z",
            }] }));
            metrics.show("tea", "oolong", &status, None);
            let text = metrics.text();
            let sample = text
                .lines()
                .find(|it| it.starts_with("pipeline_operator_pipeline_memory_low{"));
            assert!(sample.unwrap().ends_with(value), "{text}");
        }
    }

    #[test]
    fn a_reason_is_exported_only_while_its_condition_is_false() {
        let metrics = Metrics::new();
        let exported = |holds: &str, reason: &str| {
            let status = status(serde_json::json!({ "conditions": [{
                "type": "MemorySafe", "status": holds, "reason": reason, "message": "",
                "lastTransitionTime": "2026-12-20T20:00:00Z",
            }] }));
            metrics.show("tea", "oolong", &status, None);
            metrics.text()
        };
        let text = exported("False", "OOMKilled");
        let sample = "condition=\"MemorySafe\",reason=\"OOMKilled\"} 1\n";
        assert!(text.contains(sample), "{text}");
        let text = exported("True", "AsWanted");
        assert!(!text.contains("reason="), "{text}");
    }

    #[test]
    fn an_encoded_text_ends_as_openmetrics_wants_it() {
        assert!(Metrics::new().text().ends_with("# EOF\n"));
    }
}
