//! Supports the shards' automatic maintenance: marks a default image as open to patch releases, gives a new shard the largest
//! memory limit that the others have grown to, and summarises their `Maintained` conditions. Each shard otherwise maintains itself,
//! like any other Pipeline.

use kube::ResourceExt as _;

use crate::{
    api::{
        ConditionStatus, ConditionType, Pipeline, PipelineSpec, Reason, ShardedPipeline, Verdict,
        label, maintenance::growth,
    },
    sharded::observation::Observation,
};

/// The annotation that lets a shard get patch releases of an image that the template does not name.
///
/// It outlasts `maintenance`, so that the shard keeps its patch release.
pub(super) fn default_image(
    parent: &ShardedPipeline,
    spec: &PipelineSpec,
    live: Option<&Pipeline>,
) -> Option<(String, String)> {
    let is_needed = parent.spec.template.maintenance.is_some()
        || live.is_some_and(|it| it.annotations().contains_key(label::DEFAULT_IMAGE));
    let is_default = parent.spec.template.pipeline.image.is_none();
    let image = spec.pipeline.image.as_ref();
    let image = image.filter(|_| is_needed && is_default)?;
    Some((label::DEFAULT_IMAGE.to_owned(), image.clone()))
}

/// The annotation that starts a new shard with the largest grown memory limit, so that its share of the keys fits.
pub(super) fn initial_memory(
    observed: &Observation,
    live: Option<&Pipeline>,
) -> Option<(String, String)> {
    let limit = if let Some(live) = live {
        live.annotations().get(label::GROWN_MEMORY).cloned()
    } else {
        let shards = observed.shards.values();
        let grown =
            shards.filter_map(|it| it.status.as_ref()?.maintenance.as_ref()?.memory.clone());
        grown.max_by_key(|it| growth::bytes(Some(it)))
    };
    Some((label::GROWN_MEMORY.to_owned(), limit?))
}

/// The most urgent `Maintained` condition among the shards. One that is `Unknown` is the least urgent.
pub(super) fn verdict(observed: &Observation) -> Option<Verdict> {
    let kind = ConditionType::Maintained;
    let all = observed.shards.values().rev().filter_map(|shard| {
        let found = kind.find(&shard.status.as_ref()?.conditions)?;
        let reason = Reason::of(found).filter(|_| found.status != "Unknown");
        Some((reason, shard, found))
    });
    let (reason, shard, found) = all.max_by_key(|(reason, ..)| *reason)?;
    Some(Verdict {
        kind,
        truth: reason.map_or(ConditionStatus::Unknown, |it| it.is_maintained().into()),
        reason: reason.unwrap_or(Reason::NotYet),
        message: format!("{}: {}", shard.name_any(), found.message),
    })
}
