//! A `ShardedPipeline` as a standby: it adopts the source's slot map, and promotes all shards or none.
//!
//! Each shard follows one master of the source, as any standby does. No shard may promote a server before the status has the
//! stage `Promoting`. That stage is written over the version of the spec that requested it, so it cannot overtake a cancellation.
//!
//! The shards then start to serve one by one. That is safe: the source is fenced for all slots, and no command spans shards.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt as _;

use super::record::{Record, StandbyData};
use crate::{
    api::{
        ConditionType, FollowStage, FollowStatus, Pipeline, PipelineSpec, Promote, Reason, Verdict,
        follow::AWAITS_FENCE,
        sharded::{ShardedPipelineStatus, ShardedStandby},
    },
    controller::plan::input::remedy::in_template,
    sharded::observation::{Observation, current},
};

/// The progress of a standby that is not promoted yet.
pub(super) fn unpromoted(status: &ShardedPipelineStatus) -> Option<&ShardedStandby> {
    let standby = status.standby.as_ref();
    standby.filter(|it| it.stage != FollowStage::Promoted)
}

/// Whether the source's slot map is still unknown, so that only shard 0 exists.
pub(super) fn is_surveying(status: &ShardedPipelineStatus) -> bool {
    unpromoted(status).is_some_and(|it| it.slot_map.is_empty())
}

/// The first value of `status.standby`. Volumes of a cluster that has served keep their data.
pub(super) fn begin(observed: &Observation, recovered: Option<&Record>) -> Option<ShardedStandby> {
    observed.parent.spec.template.standby.as_ref()?;
    let slot_map = match recovered {
        Some(record) if record.standby == Some(StandbyData::Copy) => record.shards.clone(),
        Some(_) => return None,
        None => Vec::new(),
    };
    Some(ShardedStandby {
        slot_map,
        ..ShardedStandby::default()
    })
}

fn progress(shard: &Pipeline) -> Option<&FollowStatus> {
    shard.status.as_ref()?.standby.as_ref()
}

fn stage(shard: &Pipeline) -> FollowStage {
    progress(shard).map_or(FollowStage::Pending, |it| it.stage)
}

fn has_partial_copy(observed: &Observation) -> bool {
    observed.shards.values().any(|it| stage(it).is_under_way())
}

/// Why the template must not lack `standby`. The API server checks only the stage of the parent, which may be behind.
pub(in crate::sharded) fn refusal(observed: &Observation) -> Option<String> {
    let why = "spec.template.standby: cannot be removed before promotion; add it again, and set its promote to WhenFenced or Force";
    (observed.parent.spec.template.standby.is_none() && has_partial_copy(observed))
        .then(|| why.to_owned())
}

/// Updates `status.standby`, and gives the status the source's slot map.
pub(super) fn advance(observed: &Observation, status: &mut ShardedPipelineStatus) {
    let Some(map) = &mut status.slot_map else {
        return;
    };
    if status.standby.is_none() && has_partial_copy(observed) {
        status.standby = Some(ShardedStandby {
            slot_map: map.shards.clone(),
            ..ShardedStandby::default()
        });
    }
    let Some(spec) = &observed.parent.spec.template.standby else {
        status.standby.take_if(|_| !has_partial_copy(observed));
        return;
    };
    let standby = status.standby.as_mut();
    let Some(standby) = standby.filter(|it| it.stage != FollowStage::Promoted) else {
        return;
    };
    if standby.slot_map.is_empty() {
        let found = observed.shards.get(&0).and_then(current);
        if let Some(found) = found.filter(|it| !it.source_slot_map.is_empty()) {
            standby.slot_map.clone_from(&found.source_slot_map);
            map.shards.clone_from(&found.source_slot_map);
            map.version += 1;
        }
    }
    let indexes = (0..).take(standby.slot_map.len().max(1));
    let shards: Vec<(u16, Option<&Pipeline>)> = indexes
        .map(|index| (index, observed.shards.get(&index)))
        .collect();
    standby.stage = next_stage(observed, standby.stage, spec.promote, &shards);
    let has_begun = matches!(
        standby.stage,
        FollowStage::Promoting | FollowStage::Promoted
    );
    standby.forced |= has_begun && spec.promote == Promote::Force;
    let lags = observed.shards.values().filter_map(progress);
    standby.lag_seconds = lags.filter_map(|it| it.lag_seconds).max();
    standby.waiting_for = if has_begun || spec.promote != Promote::Never {
        waiting_for(observed, &shards, has_begun)
    } else {
        Vec::new()
    };
    // The volumes get a record without `standby`, which has to outrank the earlier ones.
    map.version += i64::from(standby.stage == FollowStage::Promoted);
}

fn next_stage(
    observed: &Observation,
    before: FollowStage,
    promote: Promote,
    shards: &[(u16, Option<&Pipeline>)],
) -> FollowStage {
    let all = |holds: fn(&Pipeline) -> bool| shards.iter().all(|(_, it)| it.is_some_and(holds));
    let any = |desired: FollowStage| observed.shards.values().any(|it| stage(it) == desired);
    let template = &observed.parent.spec.template;
    let may_begin = observed.invalid.is_none()
        && template.paused != Some(true)
        && template.hibernated != Some(true);
    let is_due = match promote {
        Promote::Never => false,
        Promote::WhenFenced => all(is_at_fence),
        Promote::Force => all(|it| stage(it) == FollowStage::Following),
    };
    if all(has_finished) {
        FollowStage::Promoted
    } else if before == FollowStage::Promoting
        || (may_begin && is_due)
        || any(FollowStage::Promoting)
        || any(FollowStage::Promoted)
    {
        FollowStage::Promoting
    } else if any(FollowStage::Following) {
        FollowStage::Following
    } else {
        FollowStage::Pending
    }
}

/// Whether a shard's source is fenced, one of its servers has the last write, and its Dukes run.
fn is_at_fence(shard: &Pipeline) -> bool {
    current(shard).is_some() && progress(shard).is_some_and(|it| it.position.is_some())
}

/// Whether a shard serves, and the others can redirect clients to it.
fn has_finished(shard: &Pipeline) -> bool {
    stage(shard) == FollowStage::Promoted && current(shard).is_some_and(|it| it.joined)
}

/// Begins with [`AWAITS_FENCE`] only if nothing else is missing in any shard.
fn waiting_for(
    observed: &Observation,
    shards: &[(u16, Option<&Pipeline>)],
    has_begun: bool,
) -> Vec<String> {
    let (mut fence, mut others) = (Vec::new(), Vec::new());
    for (index, shard) in shards {
        if shard.is_some_and(|it| has_finished(it) || (!has_begun && is_at_fence(it))) {
            continue;
        }
        let name = observed.shard_name(*index);
        let status = shard.filter(|it| current(it).is_some());
        let status = status.and_then(|it| it.status.as_ref());
        let own = status.map_or(&[][..], |it| &it.waiting_for);
        let mut details = own.iter().filter_map(|it| it.strip_prefix(AWAITS_FENCE));
        if let Some(detail) = details.next().filter(|_| !has_begun) {
            if fence.is_empty() {
                fence.push(AWAITS_FENCE.to_owned());
            }
            fence.extend(detail.strip_prefix("; ").map(|it| format!("{name}: {it}")));
        } else {
            let why = own.last().or_else(|| status?.phase_reason.as_ref());
            let why = why.map_or("waiting for the operator", String::as_str);
            others.push(of_shard(&name, why));
        }
    }
    if others.is_empty() { fence } else { others }
}

/// A shard's message, with the fields that a user can change.
fn of_shard(name: &str, message: &str) -> String {
    format!("{name}: {}", in_template(message))
}

/// Completes the spec of a shard, which has the template's settings and its `shard`.
pub(super) fn adapt(spec: &mut PipelineSpec, status: &ShardedPipelineStatus) {
    let Some(progress) = unpromoted(status) else {
        spec.standby = None;
        return;
    };
    let Some((standby, shard)) = spec.standby.as_mut().zip(spec.shard.as_deref_mut()) else {
        return;
    };
    shard.surveys_source = progress.slot_map.is_empty();
    shard.may_promote = progress.stage == FollowStage::Promoting;
    standby.promote = if progress.forced {
        Promote::Force
    } else if shard.may_promote || standby.promote != Promote::Never {
        Promote::WhenFenced
    } else {
        Promote::Never
    };
}

fn following(shard: &Pipeline) -> Option<&Condition> {
    let mut conditions = shard.status.as_ref()?.conditions.iter();
    conditions.find(|it| it.type_ == ConditionType::Following.as_str())
}

/// Whether a shard is a standby whose servers all follow their source.
pub(super) fn is_following(shard: &Pipeline) -> bool {
    let has_all = shard.status.as_ref().is_some_and(|status| {
        let in_sync = status.nodes.iter().filter(|node| node.in_sync).count();
        i32::try_from(in_sync) == Ok(shard.spec.pipeline.replicas)
    });
    has_all && current(shard).is_some() && stage(shard) == FollowStage::Following
}

/// The condition `Following` of the shard that most needs attention.
pub(super) fn verdict(observed: &Observation, status: &ShardedPipelineStatus) -> Option<Verdict> {
    let is_awake = observed.parent.spec.template.hibernated != Some(true);
    let standby = unpromoted(status).filter(|_| is_awake)?;
    let own = (0..).take(standby.slot_map.len().max(1)).map(|index| {
        let shard = observed.shards.get(&index);
        match shard.and_then(|it| Some((it.name_any(), following(it)?))) {
            Some((name, it)) => (
                it.status == "True",
                Reason::of(it).unwrap_or(Reason::NotYet),
                of_shard(&name, &it.message),
            ),
            None if standby.stage == FollowStage::Promoting => (
                false,
                Reason::Promoting,
                "the shards are being promoted".to_owned(),
            ),
            None => {
                let message = format!("waiting for {}", observed.shard_name(index));
                (false, Reason::Syncing, message)
            }
        }
    });
    let routine = [Reason::Syncing, Reason::Promoting, Reason::AsWanted];
    let (holds, reason, message) =
        own.min_by_key(|(holds, reason, _)| (*holds, routine.contains(reason)))?;
    Some(Verdict::new(
        ConditionType::Following,
        holds,
        reason,
        message,
    ))
}

/// The condition `Available` of a standby that follows its source, and therefore has no masters by design.
pub(super) fn availability(
    observed: &Observation,
    status: &ShardedPipelineStatus,
) -> Option<Verdict> {
    let standby = unpromoted(status).filter(|it| it.stage == FollowStage::Following)?;
    let following = verdict(observed, status)?;
    let lag = match standby.lag_seconds.unwrap_or_default() {
        0 => "less than 1 s".to_owned(),
        seconds => format!("at least {seconds} s"),
    };
    let message = format!(
        "the standby is {lag} behind its source, and serves no clients until it is promoted"
    );
    matches!(following.reason, Reason::AsWanted | Reason::SourceWarning)
        .then(|| Verdict::new(ConditionType::Available, false, Reason::AsWanted, message))
}

/// The warning about a `standby` that has no effect.
pub(super) fn warning(observed: &Observation, status: &ShardedPipelineStatus) -> Option<String> {
    let spec = observed.parent.spec.template.standby.as_ref()?;
    let is_spent = status.standby.is_none() || spec.promote == Promote::Never;
    (status.slot_map.is_some() && unpromoted(status).is_none() && is_spent).then(|| {
        "spec.template.standby is ignored because the cluster has its own data; remove it. To follow a source, \
         create a new ShardedPipeline"
            .to_owned()
    })
}
