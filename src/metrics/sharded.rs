//! The state of every `ShardedPipeline` as gauges. Each shard also has the metrics of a Pipeline.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric as _},
    metrics::{MetricType, gauge::ConstGauge},
};

use crate::api::{ConditionType, FollowStage, Reason, sharded::ShardedPipelineStatus};

/// Names and descriptions, in the order of [`values`].
const GAUGES: [(&str, &str); 7] = [
    (
        "sharded_ready",
        "1 if the ShardedPipeline's Ready condition is True, otherwise 0",
    ),
    ("sharded_shards_desired", "Desired shards"),
    ("sharded_shards_ready", "Shards that are ready"),
    (
        "sharded_slots_served",
        "Hash slots whose shard has a master; absent before the first master and during hibernation",
    ),
    (
        "sharded_slots_moved",
        "Slots that the current resharding has moved",
    ),
    (
        "sharded_slots_remaining",
        "Slots that the current resharding still has to move",
    ),
    (
        "sharded_resharding_blocked",
        "1 if a resharding was refused, keeps failing or needs a decision, otherwise 0",
    ),
];

type Values = [Option<i64>; GAUGES.len()];

fn values(desired: i32, status: &ShardedPipelineStatus) -> Values {
    let condition = |kind: ConditionType| kind.find(&status.conditions);
    let is_ready = condition(ConditionType::Ready).is_some_and(|it| it.status == "True");
    let unblocked = [Reason::Balanced, Reason::MovingSlots, Reason::Waiting].map(Reason::as_str);
    let is_blocked = condition(ConditionType::Resharding)
        .is_some_and(|it| !unblocked.contains(&it.reason.as_str()));
    let phase = status.phase.as_deref().unwrap_or_default();
    let is_off = ["Pending", "Hibernating", "Hibernated"].contains(&phase)
        || (status.standby.iter())
            .any(|it| matches!(it.stage, FollowStage::Pending | FollowStage::Following));
    let served = status
        .served_slots
        .filter(|_| !is_off && status.slot_map.is_some());
    let resharding = status.resharding.as_ref();
    [
        Some(is_ready.into()),
        Some(desired),
        status.ready_shards,
        served,
        Some(resharding.map_or(0, |it| it.moved_slots)),
        Some(resharding.map_or(0, |it| it.total_slots - it.moved_slots)),
        Some(is_blocked.into()),
    ]
    .map(|value| value.map(i64::from))
}

/// The values of all `ShardedPipeline`s, by namespace and name.
#[derive(Clone, Debug, Default)]
pub(super) struct Clusters(Arc<Mutex<BTreeMap<(String, String), Values>>>);

impl Clusters {
    pub(super) fn show(&self, key: (&str, &str), desired: i32, status: &ShardedPipelineStatus) {
        let key = (key.0.to_owned(), key.1.to_owned());
        self.lock().insert(key, values(desired, status));
    }

    pub(super) fn forget(&self, namespace: &str, name: &str) {
        self.lock().remove(&(namespace.to_owned(), name.to_owned()));
    }

    pub(super) fn clear(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(String, String), Values>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Collector for Clusters {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let known = self.lock();
        for (index, (name, help)) in GAUGES.iter().enumerate() {
            let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for ((namespace, name), values) in &*known {
                let labels = [
                    ("namespace", namespace.as_str()),
                    ("sharded_pipeline", name),
                ];
                if let Some(value) = values[index] {
                    ConstGauge::new(value).encode(metric.encode_family(&labels)?)?;
                }
            }
        }
        Ok(())
    }
}
