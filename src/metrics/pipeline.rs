//! The state of every Pipeline as gauges, recorded after each reconcile and encoded on each scrape.
//!
//! One entry holds all series of a Pipeline, so they appear together. They also disappear together, when the Pipeline is deleted
//! or another operator replica takes over.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric as _},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
};

use crate::{
    api::{ConditionType, Phase, PipelineStatus, Reason, StoredBackup, Timings, condition::Role},
    controller::plan::status::figures::Figures,
};

/// One Pipeline.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, Ord, PartialEq, PartialOrd)]
struct Name {
    namespace: String,
    pipeline: String,
}

impl Name {
    /// Its labels, and one more.
    fn with<'a>(&'a self, label: &'a str, value: &'a str) -> [(&'a str, &'a str); 3] {
        [
            ("namespace", &self.namespace),
            ("pipeline", &self.pipeline),
            (label, value),
        ]
    }
}

/// The exported values of one Pipeline.
#[derive(Clone, Debug, Default)]
struct State {
    phase: Phase,
    /// The known conditions that the status has, and whether they hold.
    conditions: Vec<(&'static str, bool)>,
    /// The reasons of the conditions that are False.
    reasons: Vec<(&'static str, String)>,
    /// The reason of the condition `Maintained`.
    maintenance: Option<Reason>,
    is_memory_low: bool,
    has_master: bool,
    epoch: i64,
    dukes_ready: i64,
    /// Unix time, in seconds.
    last_failover: Option<i64>,
    /// The duration of each stage of the last master change.
    timings: Option<Timings>,
    /// How many bytes each replica is behind, by its pod.
    lags: Vec<(String, i64)>,
    last_backup: Option<StoredBackup>,
    /// In seconds.
    backup_age_max: Option<i64>,
    figures: Option<Figures>,
    master_changes: u64,
}

/// A gauge with one series per Pipeline. A value of `None` omits the series, as for the expiry of a missing certificate.
struct Gauge {
    name: &'static str,
    help: &'static str,
    value: fn(&State) -> Option<i64>,
}

const GAUGES: [Gauge; 15] = [
    Gauge {
        name: "pipeline_ready",
        help: "1 if the Ready condition is True, otherwise 0",
        value: |state| {
            let ready = (ConditionType::Ready.as_str(), true);
            Some(i64::from(state.conditions.contains(&ready)))
        },
    },
    Gauge {
        name: "pipeline_master_present",
        help: "1 if the Pipeline has a master, otherwise 0; absent during hibernation",
        value: |state| {
            let is_awake = !matches!(state.phase, Phase::Hibernating | Phase::Hibernated);
            is_awake.then_some(i64::from(state.has_master))
        },
    },
    Gauge {
        name: "pipeline_memory_low",
        help: "1 if the ResourcesAvailable condition has the reason MemoryLow, otherwise 0",
        value: |state| Some(i64::from(state.is_memory_low)),
    },
    Gauge {
        name: "pipeline_replicas_in_sync",
        help: "Replicas in sync with the master",
        value: |state| Some(state.figures?.replicas_in_sync.into()),
    },
    Gauge {
        name: "pipeline_replicas_wanted",
        help: "Desired replicas, excluding the master",
        value: |state| Some(state.figures?.replicas_wanted.into()),
    },
    Gauge {
        name: "pipeline_dukes_ready",
        help: "Ready Dukes",
        value: |state| Some(state.dukes_ready),
    },
    Gauge {
        name: "pipeline_dukes_wanted",
        help: "Desired Dukes",
        value: |state| Some(state.figures?.dukes_wanted.into()),
    },
    Gauge {
        name: "pipeline_epoch",
        help: "Epoch in which the current master was elected",
        value: |state| Some(state.epoch),
    },
    Gauge {
        name: "pipeline_last_failover_timestamp_seconds",
        help: "Unix time of the last master change",
        value: |state| state.last_failover,
    },
    Gauge {
        name: "pipeline_certificate_expiry_timestamp_seconds",
        help: "Unix time at which the active TLS certificate expires",
        value: |state| Some(state.figures?.certificate_expiry?.as_second()),
    },
    Gauge {
        name: "pipeline_last_backup_timestamp_seconds",
        help: "Unix time at which the last verified backup began",
        value: |state| Some(state.last_backup.as_ref()?.time.0.as_second()),
    },
    Gauge {
        name: "pipeline_backup_max_age_seconds",
        help: "Age at which the last verified backup is overdue; absent while suspended or hibernated",
        value: |state| state.backup_age_max,
    },
    Gauge {
        name: "pipeline_last_backup_size_bytes",
        help: "Size of the last verified backup",
        value: |state| Some(state.last_backup.as_ref()?.size_bytes),
    },
    Gauge {
        name: "pipeline_archive_lag_seconds",
        help: "Age of the oldest write that is not archived, rounded up",
        value: |state| {
            state
                .figures?
                .archive_lag_millis?
                .div_ceil(1000)
                .try_into()
                .ok()
        },
    },
    Gauge {
        name: "pipeline_standby_lag_seconds",
        help: "How far a standby is behind its source, rounded up",
        value: |state| {
            state
                .figures?
                .standby_lag_millis?
                .div_ceil(1000)
                .try_into()
                .ok()
        },
    },
];

/// The exported values of all Pipelines.
#[derive(Clone, Debug, Default)]
pub(super) struct Pipelines(Arc<Mutex<BTreeMap<Name, State>>>);

impl Pipelines {
    /// Records the result of a reconcile. One that queried too few servers has no figures, and keeps the previous ones.
    pub(super) fn show(
        &self,
        namespace: &str,
        pipeline: &str,
        status: &PipelineStatus,
        figures: Option<Figures>,
    ) {
        let known = status.conditions.iter();
        let known = known.filter_map(|it| Some((ConditionType::of(it)?, it)));
        let conditions = known
            .clone()
            .map(|(kind, it)| (kind.as_str(), it.status == "True"));
        let conditions = conditions.collect();
        let unmet =
            known.filter(|(kind, it)| it.status == "False" && kind.row().role != Role::Notice);
        let reasons = unmet
            .map(|(kind, it)| (kind.as_str(), it.reason.clone()))
            .collect();
        let maintained = ConditionType::Maintained.find(&status.conditions);
        let resources = ConditionType::ResourcesAvailable.find(&status.conditions);
        let last_failover = status.failovers.first();
        let mut known = self.lock();
        let state = known.entry(name(namespace, pipeline)).or_default();
        *state = State {
            phase: status.phase.unwrap_or_default(),
            conditions,
            reasons,
            maintenance: maintained
                .filter(|it| it.status != "Unknown")
                .and_then(Reason::of),
            is_memory_low: resources.and_then(Reason::of) == Some(Reason::MemoryLow),
            has_master: status.master.is_some(),
            epoch: status.epoch.unwrap_or(0),
            dukes_ready: status.ready_dukes.unwrap_or(0).into(),
            last_failover: last_failover.map(|last| last.time.0.as_second()),
            timings: last_failover.and_then(|last| last.timings),
            lags: status
                .nodes
                .iter()
                .filter_map(|node| Some((node.pod.clone(), node.lag_bytes?)))
                .collect(),
            last_backup: (status.backup.as_ref()).and_then(|it| it.backups.first().cloned()),
            backup_age_max: state.backup_age_max,
            figures: figures.or(state.figures),
            master_changes: state.master_changes,
        };
    }

    pub(super) fn expect_backups(&self, namespace: &str, pipeline: &str, seconds: Option<i64>) {
        if let Some(state) = self.lock().get_mut(&name(namespace, pipeline)) {
            state.backup_age_max = seconds;
        }
    }

    /// Counts a change of master.
    pub(super) fn master_changed(&self, namespace: &str, pipeline: &str) {
        let mut known = self.lock();
        let state = known.entry(name(namespace, pipeline)).or_default();
        state.master_changes = state.master_changes.saturating_add(1);
    }

    /// Forgets a deleted Pipeline.
    pub(super) fn forget(&self, namespace: &str, pipeline: &str) {
        self.lock().remove(&name(namespace, pipeline));
    }

    /// Forgets all Pipelines, because another replica exports them from now on.
    pub(super) fn clear(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Name, State>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Collector for Pipelines {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let known = self.lock();
        for Gauge { name, help, value } in &GAUGES {
            let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (pipeline, state) in &*known {
                if let Some(value) = value(state) {
                    ConstGauge::new(value).encode(metric.encode_family(pipeline)?)?;
                }
            }
        }
        encode_phases(&mut encoder, &known)?;
        encode_conditions(&mut encoder, &known)?;
        encode_reasons(&mut encoder, &known)?;
        encode_maintenance(&mut encoder, &known)?;
        encode_timings(&mut encoder, &known)?;
        encode_lags(&mut encoder, &known)?;
        let (name, help) = (
            "master_changes",
            "Master changes, including failovers and switchovers",
        );
        let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        for (pipeline, state) in &*known {
            ConstCounter::new(state.master_changes).encode(metric.encode_family(pipeline)?)?;
        }
        Ok(())
    }
}

fn encode_phases(
    encoder: &mut DescriptorEncoder<'_>,
    known: &BTreeMap<Name, State>,
) -> fmt::Result {
    let help = "1 for the current phase; other phases have no series";
    let mut metric = encoder.encode_descriptor("pipeline_phase", help, None, MetricType::Gauge)?;
    for (pipeline, state) in known {
        let phase = state.phase.as_str();
        let labels = pipeline.with("phase", phase);
        ConstGauge::new(1_i64).encode(metric.encode_family(&labels)?)?;
    }
    Ok(())
}

fn encode_conditions(
    encoder: &mut DescriptorEncoder<'_>,
    known: &BTreeMap<Name, State>,
) -> fmt::Result {
    let help = "1 if the condition is True, otherwise 0";
    let name = "pipeline_condition";
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (pipeline, state) in known {
        for (kind, holds) in &state.conditions {
            let labels = pipeline.with("condition", kind);
            ConstGauge::new(i64::from(*holds)).encode(metric.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_reasons(
    encoder: &mut DescriptorEncoder<'_>,
    known: &BTreeMap<Name, State>,
) -> fmt::Result {
    let help = "1 for each False condition, by condition and reason, such as OOMKilled or DiskFull";
    let name = "pipeline_condition_reason";
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (pipeline, state) in known {
        for (kind, reason) in &state.reasons {
            let mut labels = pipeline.with("condition", kind).to_vec();
            labels.push(("reason", reason));
            ConstGauge::new(1_i64).encode(metric.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_maintenance(
    encoder: &mut DescriptorEncoder<'_>,
    known: &BTreeMap<Name, State>,
) -> fmt::Result {
    let help =
        "1 for the current reason of the Maintained condition, such as UpdatePending or Updating";
    let name = "pipeline_maintenance";
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (pipeline, state) in known {
        if let Some(reason) = state.maintenance {
            let labels = pipeline.with("reason", reason.as_str());
            ConstGauge::new(1_i64).encode(metric.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_timings(
    encoder: &mut DescriptorEncoder<'_>,
    known: &BTreeMap<Name, State>,
) -> fmt::Result {
    let help = "Duration of the last master change, by stage";
    let name = "pipeline_last_failover_duration_seconds";
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (pipeline, state) in known {
        for (stage, took) in state.timings.iter().flat_map(Timings::stages) {
            let labels = pipeline.with("stage", stage);
            let took = took.as_secs_f64();
            ConstGauge::new(took).encode(metric.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_lags(encoder: &mut DescriptorEncoder<'_>, known: &BTreeMap<Name, State>) -> fmt::Result {
    let help = "Replication lag, rounded to a power of two; 0 below 1 MiB, absent if the replication ID differs";
    let name = "pipeline_replica_lag_bytes";
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (pipeline, state) in known {
        for (pod, lag) in &state.lags {
            let labels = pipeline.with("replica", pod);
            ConstGauge::new(*lag).encode(metric.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn name(namespace: &str, pipeline: &str) -> Name {
    Name {
        namespace: namespace.to_owned(),
        pipeline: pipeline.to_owned(),
    }
}
