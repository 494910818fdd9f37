//! Supports the shards' automatic maintenance: marks a default image as open to patch releases, gives a new shard the largest
//! memory limit that the others have grown to, and summarises their `Maintained` conditions. Each shard otherwise maintains itself,
//! like any other Pipeline. Only a changed class updates the cluster as a whole, because it changes the template.

use kube::ResourceExt as _;
use pipeline_mover_api::RdbFormat;

use crate::{
    api::{
        ConditionStatus, ConditionType, MasterUpdateStrategy, Phase, Pipeline, PipelineSpec,
        Reason, ShardedPipeline, Verdict, label,
        maintenance::{AutomaticUpdate, MaintenanceStatus, UpdateStage, growth},
        quantity,
        sharded::ShardedPipelineStatus,
    },
    controller::plan::{
        input::remedy::in_template,
        maintenance::{Finding, update},
        pods::progress::STALL,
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

/// The update to a changed class, if the stored status shows it as started.
pub(super) fn active(observed: &Observation) -> Option<&AutomaticUpdate> {
    let state = observed.parent.status.as_ref()?.maintenance.as_ref()?;
    state.active_update()
}

/// Whether that update has started, or may start at any moment.
pub(super) fn is_due(status: &ShardedPipelineStatus) -> bool {
    let mut update = status.maintenance.iter().flat_map(|it| &it.update);
    update.any(|it| it.stage == UpdateStage::Queued || it.stage.is_active())
}

/// Advances that update by at most one stage.
pub(super) fn update(
    observed: &Observation,
    is_ready: bool,
    status: &mut ShardedPipelineStatus,
) -> Option<Finding> {
    let mut state = status.maintenance.take().unwrap_or_default();
    let template = &observed.parent.spec.template;
    let (is_asleep, is_paused) = (
        template.hibernated == Some(true),
        template.paused == Some(true),
    );
    let strategy = template.pipeline.master_update_strategy;
    let mut nodes = observed
        .shards
        .values()
        .flat_map(|it| &it.status)
        .flat_map(|it| &it.nodes);
    let group = update::Group {
        request: &observed.maintenance,
        name: observed.parent.metadata.name.as_deref().unwrap_or_default(),
        time: observed.now,
        is_ready,
        is_behind: false,
        is_asleep,
        is_paused,
        may_update: !is_asleep && !is_paused,
        is_stalled: active(observed).is_some_and(|it| is_stalled(observed, it)),
        is_busy: status.resharding.is_some() || nodes.any(|it| it.sync.is_some()),
        crash: None,
        blocker: (strategy == Some(MasterUpdateStrategy::Supervised)).then_some(update::SUPERVISED),
        misfit: misfit(observed, status),
        server_version: None,
        phase_reason: status.phase_reason.as_deref(),
    };
    let finding = if observed.invalid.is_none() {
        group.plan(&mut state, status.class.as_deref_mut())
    } else {
        state
            .update
            .iter_mut()
            .for_each(|it| update::suspend(observed.now, it));
        None
    };
    status.maintenance = Some(state).filter(|it| **it != MaintenanceStatus::default());
    finding.map(|(reason, message)| (reason, in_template(&message)))
}

/// Why the offered class may not fit the shards' data, whose size this controller does not know.
fn misfit(observed: &Observation, status: &ShardedPipelineStatus) -> Option<String> {
    let offered = observed.maintenance.class.offer.as_ref()?.sizing.as_ref()?;
    let resources = observed.parent.spec.template.pipeline.resources.as_ref();
    let limit = resources.and_then(|it| quantity::memory(it.limits.as_ref()));
    let running = status.image.as_deref().and_then(RdbFormat::of_image);
    let formats = RdbFormat::of_image(&offered.image).zip(running);
    if offered
        .limit
        .is_some_and(|new| limit.is_none_or(|old| new < old))
    {
        Some("a class does not lower the memory limit of shards".to_owned())
    } else {
        let is_unreadable = formats.is_some_and(|(new, old)| !new.reads(old));
        is_unreadable.then(|| format!("{} cannot read the shards' RDB format", offered.image))
    }
}

/// Whether no shard has become ready or unready for too long. A degraded shard shortens that time.
fn is_stalled(observed: &Observation, update: &AutomaticUpdate) -> bool {
    let statuses = || observed.shards.values().flat_map(|it| &it.status);
    let settling = observed.maintenance.offer.settling;
    let is_stuck = statuses().any(|it| matches!(it.phase, Some(Phase::Degraded | Phase::Invalid)));
    let changes = statuses().filter_map(|it| ConditionType::Ready.find(&it.conditions));
    let progress = changes.fold(update.since.0, |latest, it| {
        latest.max(it.last_transition_time.0)
    });
    observed.now.duration_since(progress)
        >= if is_stuck {
            settling
        } else {
            settling.max(STALL)
        }
}

/// The most urgent `Maintained` condition among the shards and the cluster's `own` update. One that is `Unknown` is the least urgent.
pub(super) fn verdict(observed: &Observation, own: Option<Finding>) -> Option<Verdict> {
    let kind = ConditionType::Maintained;
    let all = observed.shards.values().rev().filter_map(|shard| {
        let found = kind.find(&shard.status.as_ref()?.conditions)?;
        let reason = Reason::of(found).filter(|_| found.status != "Unknown");
        Some((reason, format!("{}: {}", shard.name_any(), found.message)))
    });
    let own = own.map(|(reason, message)| (Some(reason), message));
    let (reason, message) = all.chain(own).max_by_key(|(reason, _)| *reason)?;
    Some(Verdict {
        kind,
        truth: reason.map_or(ConditionStatus::Unknown, |it| it.is_maintained().into()),
        reason: reason.unwrap_or(Reason::NotYet),
        message,
    })
}
