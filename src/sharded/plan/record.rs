//! The copy of the slot map on Pipelines and PVCs, and how a new `ShardedPipeline` finds its map.
//!
//! A status does not survive the deletion of its object, but retained volumes do. Starting them with
//! another map would erase keys, so the map is recovered from them and never guessed.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;
use serde::{Deserialize, Serialize};

use super::layout;
use crate::{
    api::{
        FollowStage, Pipeline, Slots,
        shard::{SHARDS_MAX, ShardStep},
        sharded::{MigrationStep, Resharding, SLOT_MAP, ShardedPipelineStatus, SlotMap, StepStage},
    },
    sharded::observation::Observation,
};

/// The value of the annotation [`SLOT_MAP`].
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Record {
    #[serde(default)]
    pub(super) version: i64,
    pub(super) shards: Vec<Slots>,
    /// The cut-over in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) step: Option<ShardStep>,
    /// Present until a standby is promoted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) standby: Option<StandbyData>,
}

/// What the volumes of a standby hold.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum StandbyData {
    /// Nothing, because the source's slot map is not known yet.
    Empty,
    Copy,
}

impl Record {
    pub(super) fn of(status: &ShardedPipelineStatus) -> Self {
        let map = status.slot_map.clone().unwrap_or_default();
        let step = status.resharding.as_ref().and_then(|it| it.step.as_ref());
        let step = step.filter(|step| step.stage == StepStage::CuttingOver);
        let standby = status.standby.as_ref();
        let standby = standby.filter(|it| it.stage != FollowStage::Promoted);
        Self {
            standby: standby.map(|it| {
                if it.slot_map.is_empty() {
                    StandbyData::Empty
                } else {
                    StandbyData::Copy
                }
            }),
            version: map.version,
            shards: map.shards,
            step: step.map(|step| ShardStep {
                slots: step.slots.clone(),
                from: step.source,
                to: step.target,
            }),
        }
    }

    pub(super) fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let record: Self = serde_json::from_str(text).ok()?;
        let has = |index: u16| usize::from(index) < record.shards.len();
        let is_valid = layout::is_complete(&record.shards)
            && !has(SHARDS_MAX)
            && record.step.iter().all(|it| has(it.from) && has(it.to));
        is_valid.then_some(record)
    }

    /// Makes it the map of `status`.
    pub(super) fn install(self, status: &mut ShardedPipelineStatus, now: &Time) {
        let shards = i32::try_from(self.shards.len()).unwrap_or_default();
        status.resharding = self.step.map(|step| {
            let mut resharding = Resharding::new(shards, shards, now.clone());
            resharding.step = Some(MigrationStep::new(
                step.from,
                step.to,
                step.slots,
                StepStage::CuttingOver,
                now.clone(),
            ));
            resharding
        });
        status.slot_map = Some(SlotMap {
            version: self.version.saturating_add(1),
            shards: self.shards,
        });
    }
}

/// Whether the garbage collector has yet to delete shards or volumes of a predecessor. Their map
/// would describe data that is about to disappear.
pub(super) fn has_garbage(observed: &Observation) -> bool {
    let is_garbage = |shard: &Pipeline| {
        let mut owners = shard.owner_references().iter();
        shard.metadata.deletion_timestamp.is_some()
            || owners.any(|owner| Some(&owner.uid) != observed.parent.metadata.uid.as_ref())
    };
    let unused = observed
        .claims
        .iter()
        .filter(|(index, _)| !observed.shards.contains_key(index));
    let mut unused = unused.flat_map(|(_, claims)| claims);
    observed.shards.values().any(is_garbage) || unused.any(|it| it.is_dependent && !it.is_deleted)
}

/// The newest map that a predecessor left behind. `None` if it left no data.
///
/// # Errors
/// The remedy, if there are volumes or shards without a map.
pub(super) fn recover(observed: &Observation) -> Result<Option<Record>, String> {
    let claims = || {
        observed
            .claims
            .values()
            .flatten()
            .filter(|it| !it.is_deleted)
    };
    let shards = || observed.shards.values();
    let copies = claims().filter_map(|claim| claim.record.as_ref());
    let copies = copies.chain(shards().filter_map(|shard| shard.annotations().get(SLOT_MAP)));
    let newest = copies.filter_map(|text| Record::parse(text));
    if let Some(newest) = newest.max_by_key(|record| record.version) {
        return Ok(Some(newest));
    }
    // The annotation describes existing volumes. Without them, it must not keep a restore from running.
    let template = &observed.parent.spec.template;
    let restores = template.bootstrap.is_some()
        || template.standby.is_some()
        || template.backup.iter().any(|it| it.restore_when_empty);
    let is_leftover = restores && claims().next().is_none() && observed.shards.is_empty();
    if let Some(given) = observed
        .parent
        .annotations()
        .get(SLOT_MAP)
        .filter(|_| !is_leftover)
    {
        return Record::parse(given).map(Some).ok_or_else(|| {
            format!(
                "annotation {SLOT_MAP} must give each slot from 0 to 16383 to exactly one shard, as in {}",
                example(observed)
            )
        });
    }
    let claim = claims().map(|claim| format!("PVC {}", claim.name));
    let shard = shards().map(|shard| format!("Pipeline {}", shard.name_any()));
    match claim.chain(shard).next() {
        Some(object) => Err(format!(
            "{object} exists but has no slot map, and a wrong map would erase keys. Delete it, or \
             set the annotation {SLOT_MAP} to the map that the data was written with; for empty volumes \
             that is {}",
            example(observed)
        )),
        None => Ok(None),
    }
}

fn example(observed: &Observation) -> String {
    serde_json::json!({ "shards": layout::even(observed.desired_shards()) }).to_string()
}
